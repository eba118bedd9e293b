//! The data types that servers, agents and clients share, grouped by feature.
//!
//! The crate root re-exports them, and `docs/reference/glossary.md` defines the terms. This crate performs no I/O. Many
//! of its types are stored in the Raft log or sent over cluster RPC, so their serialized names must not change.
//!
//! | Module | Purpose |
//! |---|---|
//! | `apps` | Apps: their definitions, settings and checks, and the groups that contain them |
//! | `instances` | Instances, and what is known about them after they have failed or lost their assignment |
//! | `nodes` | Nodes, their conditions and their cordons |
//! | `storage` | Volumes, data snapshots, backups and backing services |
//! | `delivery` | Deployments, and the records of how changes reach the cluster |
//! | `access` | Tokens, secrets and the rules that limit what users and apps may do |
//! | `cost` | Node prices and the cost history |
//! | `servers` | The servers of the control plane, and the settings that they share |
//! | [`operation`] | The records of long-running changes, and the table that decides their conflicts |
//! | [`outcomes`] | The results of the probes that agents and gateways run |
//! | [`notification`] | Notification channels, and the record of their messages |
//! | [`protocol`] | The messages between servers and agents, and their limits and timing |
//! | [`gateway`] | Routes, service names and the gateway's messages |

mod access;
mod apps;
mod cost;
mod delivery;
pub mod gateway;
mod id;
mod instances;
mod nodes;
pub mod notification;
pub mod operation;
pub mod outcomes;
pub mod protocol;
mod servers;
mod shared;
mod storage;
mod time;

pub use access::*;
pub use apps::*;
pub use cost::*;
pub use delivery::*;
pub use id::{AppId, ClusterId, DeploymentId, IdError, InstanceId, LockId, NodeId, OperationId, PathId};
pub use instances::*;
pub use nodes::*;
pub use operation::{Operation, OperationKind};
pub use servers::*;
pub use shared::Shared;
pub use storage::*;
pub use time::{ClusterTime, ParseTimestampError, Timestamp, Version};

#[cfg(any(test, feature = "testing"))]
pub mod testing;
