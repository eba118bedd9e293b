//! The routes' certificates.

pub(crate) mod handlers;
pub(crate) mod routes;
