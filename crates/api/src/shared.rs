//! Long-lived services that the handlers of several features share.

pub(crate) mod audit;
pub(crate) mod callbacks;
pub(crate) mod definition_cache;
pub(crate) mod event_cache;
pub mod logging;
pub mod metrics;
pub(crate) mod stats_query;
pub(crate) mod wait_queue;
