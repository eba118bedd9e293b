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
            SimEvent::Started { member, format_version, state } => {
                self.reads.insert(*member, *format_version);
                self.check_readable(*member, state.format_version(), state)
            }
            SimEvent::SnapshotInstalled { member, state } => {
                self.check_readable(*member, state.format_version(), state)
            }
            SimEvent::Applied { member, taken, .. } => self.check_readable(
                *member,
                taken.entry.command.format_version().max(taken.after.format_version()),
                &taken.after,
            ),
            _ => Ok(()),
        }
    }
}

impl Formats {
    fn check_readable(&self, member: u64, format_version: u32, state: &State) -> Result<(), String> {
        let reads = self.reads[&member];
        // Removed servers do not hold back the format version.
        if format_version <= reads || state.is_former_member(member) {
            return Ok(());
        }
        Err(format!(
            "server {member} supports format version {reads}, but has version {format_version} at entry {}",
            state.index()
        ))
    }
}
