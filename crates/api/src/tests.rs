//! End-to-end tests of the API against an in-memory control plane.

mod apps;
pub(crate) mod auth;
mod cluster;
mod conformance;
mod data;
mod deployments;
mod documented;
mod draining;
mod harness;
pub(crate) mod input;
pub(crate) mod observability;
mod raml;
mod rebalance;
mod reference;
pub(crate) mod transport;
mod volumes;
