//! Checks that a read reflects every write that was acknowledged before it started.

use super::{Check, SimEvent};

/// Stateless: the simulation tracks acknowledgements.
#[derive(Default)]
pub(super) struct Freshness;

impl Check for Freshness {
    fn name(&self) -> &'static str {
        "freshness"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        match fact {
            SimEvent::Read { member, known, seen, .. } if seen < known => {
                Err(format!("server {member} served a read at index {seen}, but {known} was already acknowledged"))
            }
            _ => Ok(()),
        }
    }
}
