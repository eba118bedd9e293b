//! Agreement: members that have applied as much have the same state, and applied the same entries.

use super::{Check, Fact};
use cluster::{Entry, State};
use std::collections::BTreeMap;

/// The first member to get somewhere says what the others must come to.
#[derive(Default)]
pub(super) struct Agreement {
    entries: BTreeMap<u64, Entry>,
    states: BTreeMap<u64, State>,
}

/// So many entries back a world remembers: who is further behind is judged again when it has caught up.
const KEPT: usize = 5_000;

/// What differs stays different. In a world that lives for hours the states after these first entries are compared now and
/// then: to compare all takes a third of its time.
const EACH: u64 = 1_000;
const NOW_AND_THEN: u64 = 8;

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
        if self.states.len() > KEPT {
            self.states.pop_first();
        }
        if known {
            Ok(())
        } else {
            Err(format!("member {member} has another state at {index} than the first that came there"))
        }
    }
}

impl Check for Agreement {
    fn name(&self) -> &'static str {
        "agreement"
    }

    fn see(&mut self, fact: &Fact<'_>) -> Result<(), String> {
        match fact {
            Fact::Applied { member, taken, .. } => {
                let (index, entry) = (taken.entry.index, &taken.entry);
                let known = self.entries.entry(index).or_insert_with(|| entry.clone());
                if known != entry {
                    return Err(format!("member {member} applied at {index}: {entry:?}; another one: {known:?}"));
                }
                if self.entries.len() > KEPT {
                    self.entries.pop_first();
                }
                if index > EACH && !index.is_multiple_of(NOW_AND_THEN) {
                    return Ok(());
                }
                self.compare(*member, &taken.after)
            }
            Fact::Replaced { member, state } | Fact::Started { member, state, .. } if state.index() > 0 => {
                self.compare(*member, state)
            }
            _ => Ok(()),
        }
    }
}
