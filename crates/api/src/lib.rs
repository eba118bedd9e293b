//! The wires.
//!
//! Users speak HTTP and JSON: Marathon's `/v2`, Ekiden's own `/v3`. Members and agents speak MessagePack in frames.
//! This crate knows both forms and how they map to [`cluster`]'s types; it decides nothing.
//!
//! | read | to learn |
//! |---|---|
//! | [`control`] | what the API may ask of the control plane |
//! | [`routes`] | every route |
//! | [`from_wire`], [`to_wire`] | JSON to the cluster's types and back |
//! | [`v2`], [`v3`] | the JSON types |
//! | [`codes`], `problem` | how `/v3` says no |
//! | [`definition`] | how definitions are read without a cluster |
//! | [`ui`] | how the web UI's files reach browsers |
//! | [`user`], `access`, `scoped` | who a request is from, what he may do, what there is for him |
//! | [`limits`] | how much of everything a request may bring |
//! | [`server`], `proxy` | how requests arrive, and how a stand-by passes them on |
//! | [`outbound`] | how outbound HTTP requests use a proxy |
//! | `audit`, `archive` | what is written down for months |
//! | [`snapshot`], [`backups`] | all that is known in one file, and who writes it when |
//! | `line` | who waits for what others hold |
//! | [`link`] | the wire between the parts |

mod apps;
mod auth;
mod context;
mod delivery;
mod deployments;
mod images;
pub mod login;
mod nodes;
mod observability;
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
