//! Checks that all servers apply the same entries and have the same state at the same index.

use super::{Check, SimEvent};
use cluster::{Entry, State};
use std::collections::BTreeMap;

/// The first server to reach an index sets the expected entry and state.
#[derive(Default)]
pub(super) struct Agreement {
    entries: BTreeMap<u64, Entry>,
    states: BTreeMap<u64, State>,
}

/// How many entries are retained. A server that lags further is checked again once it catches up.
const HISTORY_LEN: usize = 5_000;

/// After this many entries, states are only compared periodically. Divergence persists, and comparing every state would
/// take a third of a long run's time.
const COMPARE_ALL_UNTIL: u64 = 1_000;
const COMPARE_INTERVAL: u64 = 8;

impl Agreement {
    fn compare(&mut self, member: u64, state: &State) -> Result<(), String> {
        let index = state.index();
        let oldest = self.states.first_key_value().map_or(0, |it| *it.0);
        let known = match self.states.get(&index) {
            Some(known) => known == state,
            None if index < oldest => true,
            None => {
                self.states.insert(index, state.clone());
                true
            }
        };
        if self.states.len() > HISTORY_LEN {
            self.states.pop_first();
        }
        if known {
            Ok(())
        } else {
            Err(format!("server {member} has a different state at index {index} than the first server to reach it"))
        }
    }
}

impl Check for Agreement {
    fn name(&self) -> &'static str {
        "agreement"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        match fact {
            SimEvent::Applied { member, taken, .. } => {
                let (index, entry) = (taken.entry.index, &taken.entry);
                let known = self.entries.entry(index).or_insert_with(|| entry.clone());
                if known != entry {
                    return Err(format!(
                        "server {member} applied {entry:?} at index {index}, but another server applied {known:?}"
                    ));
                }
                if self.entries.len() > HISTORY_LEN {
                    self.entries.pop_first();
                }
                if index > COMPARE_ALL_UNTIL && !index.is_multiple_of(COMPARE_INTERVAL) {
                    return Ok(());
                }
                self.compare(*member, &taken.after)
            }
            SimEvent::SnapshotInstalled { member, state } | SimEvent::Started { member, state, .. }
                if state.index() > 0 =>
            {
                self.compare(*member, state)
            }
            _ => Ok(()),
        }
    }
}
