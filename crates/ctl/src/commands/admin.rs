//! Commands that administer nodes and servers.

pub(crate) mod breaker;
pub(crate) mod cluster;
pub(crate) mod hosts;
pub(crate) mod leader;
pub(crate) mod migrate;
pub(crate) mod node;
pub(crate) mod notification;
pub(crate) mod orphan;
mod prometheus;
pub(crate) mod rebalance;
mod recovery_key;
pub(crate) mod server;
pub(crate) mod settings;
mod settings_change;
pub(crate) mod snapshot;
mod store_access;
