//! Converts app files for the web UI.

mod handlers;
pub(crate) mod routes;
