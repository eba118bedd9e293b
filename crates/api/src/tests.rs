//! Requests and answers, as data, through the whole API over a control plane in memory.

mod apps;
pub(crate) mod auth;
mod cluster;
mod conformance;
mod data;
mod deployments;
mod documented;
mod draining;
pub(crate) mod input;
pub(crate) mod observability;
mod raml;
mod rebalance;
pub(crate) mod transport;
mod volumes;
mod world;
