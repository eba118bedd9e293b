//! End-to-end tests of the API against an in-memory control plane.

mod apps;
pub(crate) mod auth;
mod certificates;
mod cluster;
mod cluster_backups;
mod conformance;
mod conversions;
mod cost_history;
mod data;
mod deployments;
mod documented;
mod draining;
mod harness;
mod ingress;
pub(crate) mod input;
mod moves;
mod notifications;
pub(crate) mod observability;
mod operations;
mod raml;
mod rebalance;
mod reference;
mod right_sizing;
mod settings;
pub(crate) mod transport;
mod uploads;
mod volumes;
