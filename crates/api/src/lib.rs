//! The HTTP API and the cluster RPC transport.
//!
//! Clients use JSON over HTTP: the Marathon-compatible `/v2` and the native `/v3`. Servers and agents exchange
//! MessagePack frames. This crate maps both to [`cluster`]'s types and makes no scheduling decisions.
//!
//! | Module | Contents |
//! |---|---|
//! | [`control`] | The interface to the control plane |
//! | [`routes`] | The route table |
//! | [`parse`], [`render`] | Conversion between JSON and cluster types |
//! | [`v2`], [`v3`] | JSON types |
//! | [`codes`], `problem` | `/v3` error responses |
//! | [`definition`] | Offline parsing of definitions |
//! | [`ui`] | Static files of the web UI |
//! | [`user`], `access`, `scoped` | Authentication, authorization and scoped views |
//! | [`limits`] | Request size limits |
//! | [`server`], `proxy` | The HTTP server, and forwarding to the leader |
//! | [`outbound`] | Proxy settings for outbound HTTP requests |
//! | `audit`, `archive` | The audit log and the deployment archive |
//! | [`snapshot`], [`backups`] | Snapshots and scheduled backups |
//! | `wait_queue` | Requests that wait for locks and deployments |
//! | [`link`] | Cluster RPC framing |

mod apps;
mod auth;
mod context;
mod delivery;
mod deployments;
mod images;
pub mod login;
mod nodes;
mod observability;
pub mod route;
pub mod router;
mod scoped;
mod secrets;
mod servers;
pub mod shared;
mod storage;
pub mod transport;

pub mod server;

#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(test)]
mod tests;

pub use context::{Api, Config, Grafana};
