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
pub(crate) mod server;
pub(crate) mod settings;
pub(crate) mod snapshot;
