//! The control plane servers: membership, leadership, backups and log levels.

pub(crate) mod info;
pub(crate) mod logging;
pub(crate) mod members;
pub(crate) mod routes;
