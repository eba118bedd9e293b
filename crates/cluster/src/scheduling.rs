//! Decides which instances to start and stop, and on which nodes.

pub mod diagnosis;
pub mod explain;
pub mod failing;
pub mod launch_hold;
pub mod move_benefit;
pub mod place;
pub mod plan;
pub mod pull_first;
pub mod replacement_throttle;
pub mod replica_status;
pub(crate) mod replica_stops;
pub mod rollout;
pub mod status;
