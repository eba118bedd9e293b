//! Obtains TLS certificates: from an ACME CA, from a local CA, or from a user's PEM. It stores nothing in the cluster.
//!
//! | Module | Purpose |
//! |---|---|
//! | `config`, `error` | Settings and failures |
//! | `client`, `order` | ACME accounts and orders, on `instant-acme` |
//! | `transport` | HTTP to the CA |
//! | `dns` | DNS-01 records and the edges' address records, by RFC 2136 or a hook |
//! | `local` | The CA of `ekiden dev` |
//! | `pem` | Checks on a chain and its key |

mod client;
mod config;
mod dns;
mod error;
mod local;
mod order;
mod pem;
mod transport;

pub use client::{Account, Client, RenewalAdvice};
pub use config::{AcmeConfig, ChallengeKind, DEFAULT_DIRECTORY};
pub use dns::{DnsConfig, DnsProvider, Hook, Rfc2136};
pub use error::{Error, ErrorKind};
pub use local::{LOCAL_CA_FILE, LocalCa};
pub use order::Order;
pub use pem::{Certified, check_pem};
