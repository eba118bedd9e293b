//! The gateway: a proxy on every node that serves apps' public routes and their service addresses.
//!
//! It gets the routing table from the leader and its node's instances from the agent. It saves both, so it keeps
//! serving, and can restart, while they are down.
//!
//! | Module | Purpose |
//! |---|---|
//! | `config`, `daemon` | The configuration, and the process around the other two modules: [`Gateway`] |
//! | [`proxy`] | Forwarding requests and connections |
//! | [`names`] | Service names and addresses |

mod config;
mod daemon;
pub mod names;
pub mod proxy;

pub use config::{AGENT_SOCKET, Config, Edge, ServiceNames};
pub use daemon::{Error, Gateway, Purpose, SOCKET_PATH_MAX, Sockets, create_data_dir, running_pid};
