//! Tests of events, logs and metrics.

pub(crate) mod annotations;
pub(crate) mod cluster_events;
pub(crate) mod cost;
mod events;
pub(crate) mod exec;
pub(crate) mod live;
pub(crate) mod logging;
pub(crate) mod logs;
pub(crate) mod stats;
pub(crate) mod subscriptions;
