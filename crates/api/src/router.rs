//! Matches requests to routes, runs them and describes them in OpenAPI.

pub(crate) mod about;
pub(crate) mod about_routes;
pub(crate) mod openapi;
pub mod routes;
pub(crate) mod service;
