//! Checks that in a mixed-version cluster no server receives an entry or snapshot that its binary cannot read.

use super::{Check, SimEvent};
use cluster::State;
use std::collections::BTreeMap;

/// The format version that each server's binary really supports, regardless of what it announced.
#[derive(Default)]
pub(super) struct Formats {
    reads: BTreeMap<u64, u32>,
}

impl Check for Formats {
    fn name(&self) -> &'static str {
        "formats"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        match fact {
            SimEvent::Started { member, level, state } => {
                self.reads.insert(*member, *level);
                self.check_readable(*member, state.level(), state)
            }
            SimEvent::SnapshotInstalled { member, state } => self.check_readable(*member, state.level(), state),
            SimEvent::Applied { member, taken, .. } => {
                self.check_readable(*member, taken.entry.command.level().max(taken.after.level()), &taken.after)
            }
            _ => Ok(()),
        }
    }
}

impl Formats {
    fn check_readable(&self, member: u64, level: u32, state: &State) -> Result<(), String> {
        let reads = self.reads[&member];
        // Removed servers do not hold back the format version.
        if level <= reads || state.is_former_member(member) {
            return Ok(());
        }
        Err(format!(
            "server {member} supports format version {reads}, but has version {level} at entry {}",
            state.index()
        ))
    }
}
