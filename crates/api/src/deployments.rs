//! Deployments, dry runs and locks.

mod apply;
mod consul_ports;
pub(crate) mod deploy;
pub(crate) mod locks;
pub(crate) mod manage;
pub(crate) mod plan;
mod rollback;
pub(crate) mod routes;
