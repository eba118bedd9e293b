//! Tests of persistent volumes.

mod backing_services;
mod backups;
pub(crate) mod imports;
mod moves;
mod node_loss;
mod replicas;
pub(crate) mod residents;
mod resizing;
pub(crate) mod sharing;
mod sharing_rules;
pub(crate) mod volumes;
