//! Runs the scheduler on a copy of the state to predict the effect of a change.

pub mod adoption;
pub mod consolidation;
pub mod evacuation;
pub mod prediction;
pub mod rebalancing;
pub mod simulator;
pub mod suggestion;
