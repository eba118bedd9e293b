//! Images that users upload to the cluster instead of a registry.

mod build;
mod listing;
mod manifest;
pub(crate) mod routes;
mod session;
mod upload;
