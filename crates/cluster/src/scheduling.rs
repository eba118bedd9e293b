//! Decides which instances to start and stop, and on which nodes.

pub mod explain;
pub mod gain;
pub mod place;
pub mod plan;
pub mod relief;
pub mod rollout;
pub mod status;
