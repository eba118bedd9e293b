//! Tests of scheduling.

pub(crate) mod draining;
pub(crate) mod failing;
pub(crate) mod foresight;
pub(crate) mod learning;
pub(crate) mod placing;
pub(crate) mod rebalancing;
pub(crate) mod relieving;
pub(crate) mod remedies;
pub(crate) mod status;
