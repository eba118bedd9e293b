//! Commands that create, pause and roll back deployments.

mod autoscale;
mod backing_services;
mod canaries;
mod canary_changes;
pub(crate) mod deploy;
pub(crate) mod deploy_request;
mod directory;
mod dropped_settings;
pub(crate) mod groups;
pub(crate) mod handover;
pub(crate) mod pause;
mod removals;
pub(crate) mod rollback;
mod service_data;
mod stages;
mod takeover;
pub(crate) mod tree;
pub(crate) mod versions;
