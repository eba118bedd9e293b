//! Formats: while members are of several versions none is given an entry or a state that its program does not read.

use super::{Check, Fact};
use cluster::State;
use std::collections::BTreeMap;

/// Knows what each member's program reads, whatever it has said.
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
        // Nobody waits for one that was removed.
        if level <= reads || state.is_former_member(member) {
            return Ok(());
        }
        Err(format!("member {member} reads formats up to level {reads}, and has {level} at entry {}", state.index()))
    }
}
