//! Persistent volumes, data snapshots and imports.

pub(crate) mod data;
pub(crate) mod imports;
pub(crate) mod routes;
pub(crate) mod volumes;
