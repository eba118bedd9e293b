//! Matches requests to routes, runs them and describes them in OpenAPI.

pub(crate) mod about;
pub(crate) mod dispatch;
pub(crate) mod openapi;
pub mod routes;
pub(crate) mod service;
