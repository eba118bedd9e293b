//! Runs the scheduler on a copy of the state to predict the effect of a change.

pub mod adoption;
pub mod evacuation;
pub mod foresight;
pub mod rebalancing;
pub mod rehearsal;
pub mod remedy;
