//! Tests of scheduling.

pub(crate) mod autoscaling;
pub(crate) mod consolidation;
pub(crate) mod diagnoses;
pub(crate) mod draining;
pub(crate) mod dry_run;
pub(crate) mod failing;
pub(crate) mod placing;
pub(crate) mod rebalancing;
pub(crate) mod replacement_throttle;
mod returning;
pub(crate) mod right_sizing;
pub(crate) mod start_failures;
pub(crate) mod status;
pub(crate) mod suggestions;
