//! Persistent volumes, data snapshots, scheduled backups and imports.

pub(crate) mod backups;
pub(crate) mod data;
pub(crate) mod imports;
mod moves;
pub(crate) mod pinned_snapshots;
pub(crate) mod recovery;
mod recovery_windows;
mod replicas;
pub(crate) mod routes;
pub(crate) mod verifications;
pub(crate) mod volumes;
