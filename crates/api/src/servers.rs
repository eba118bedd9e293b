//! The control plane servers: membership, leadership, backups and log levels.

pub(crate) mod cluster;
pub(crate) mod logging;
pub(crate) mod members;
pub(crate) mod routes;
pub(crate) mod saving;
