//! Sets up, upgrades and uninstalls hosts over SSH.
//!
//! A command first gathers [`facts`] from all its hosts, and decides everything from them. Each step then checks the
//! host before it acts, so running a command again is the recovery from any interruption.
//!
//! | Module | Purpose |
//! |---|---|
//! | `target`, `ssh`, `script` | Running the shell functions in `scripts` on a host, as root |
//! | `facts`, `host` | What is known about a host |
//! | `checks`, `warnings`, `network`, `plan`, `replacement`, `config` | The decisions, as pure functions |
//! | `catalog`, `package`, `download` | Choosing, fetching and sending the package |
//! | `setup` | Carrying out a plan |
//! | `consul` | Installing or joining Consul |
//! | `public_ports` | Trying the edges' ports from this machine |
//! | `inventory` | The hosts of a running cluster, and their health |

pub(crate) mod catalog;
pub(crate) mod checks;
pub(crate) mod config;
pub(crate) mod consul;
mod download;
pub(crate) mod facts;
pub(crate) mod host;
pub(crate) mod inventory;
pub(crate) mod network;
pub(crate) mod package;
pub(crate) mod plan;
pub(crate) mod public_ports;
pub(crate) mod replacement;
pub(crate) mod script;
pub(crate) mod setup;
pub(crate) mod ssh;
pub(crate) mod target;
mod warnings;

/// The port of a server's API.
pub(crate) const API_PORT: u16 = 8080;
/// The port of a server's cluster RPC.
pub(crate) const RPC_PORT: u16 = 4800;
/// An edge's HTTP and HTTPS ports.
pub(crate) const EDGE_PORTS: [u16; 2] = [80, 443];
/// The port on which a gateway accepts other gateways.
pub(crate) const PEER_PORT: u16 = 4801;
