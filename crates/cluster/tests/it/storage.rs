//! Tests of persistent volumes.

mod backing_services;
mod backups;
pub(crate) mod imports;
pub(crate) mod residents;
pub(crate) mod volumes;
