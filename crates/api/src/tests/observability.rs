//! Tests of events, logs and metrics.

pub(crate) mod events;
pub(crate) mod exec;
pub(crate) mod happenings;
pub(crate) mod live;
pub(crate) mod logging;
pub(crate) mod logs;
pub(crate) mod marks;
pub(crate) mod stats;
pub(crate) mod subscriptions;
