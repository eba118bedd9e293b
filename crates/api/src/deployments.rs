//! Deployments, dry runs and locks.

pub(crate) mod deploy;
pub(crate) mod history;
pub(crate) mod locks;
pub(crate) mod manage;
pub(crate) mod plan;
pub(crate) mod routes;
