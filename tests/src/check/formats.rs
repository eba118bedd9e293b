//! Checks that in a mixed-version cluster no server receives an entry or snapshot that its binary cannot read.

use super::{Check, Fact};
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

    fn see(&mut self, fact: &Fact<'_>) -> Result<(), String> {
        match fact {
            Fact::Started { member, level, state } => {
                self.reads.insert(*member, *level);
                self.is_read(*member, state.level(), state)
            }
            Fact::Replaced { member, state } => self.is_read(*member, state.level(), state),
            Fact::Applied { member, taken, .. } => {
                self.is_read(*member, taken.entry.command.level().max(taken.after.level()), &taken.after)
            }
            _ => Ok(()),
        }
    }
}

impl Formats {
    fn is_read(&self, member: u64, level: u32, state: &State) -> Result<(), String> {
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
