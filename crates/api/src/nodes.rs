//! Nodes: cordons, drains, rebalancing, consolidation and orphaned containers.

pub(crate) mod breaker;
pub(crate) mod consolidation;
pub(crate) mod cordons;
mod domain;
mod edge_dns;
pub(crate) mod inventory;
mod notifications;
pub(crate) mod orphans;
pub(crate) mod rebalance;
mod recovery_key;
pub(crate) mod routes;
pub(crate) mod settings;
