//! The list of problems, their mutes and their runbooks.

mod handlers;
pub(crate) mod routes;
