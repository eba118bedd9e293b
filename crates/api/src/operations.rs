//! Operations: the long-running changes of every kind.

mod handlers;
pub(crate) mod routes;
