//! Long-lived services that the handlers of several features share.

pub(crate) mod audit;
pub mod backups;
pub(crate) mod callbacks;
pub mod converter;
pub(crate) mod cost_meter;
pub(crate) mod data_backups;
pub(crate) mod definition_cache;
pub(crate) mod deployment_archive;
pub(crate) mod event_cache;
pub(crate) mod journal;
pub mod logging;
pub mod metrics;
pub(crate) mod stats_query;
pub(crate) mod wait_queue;
