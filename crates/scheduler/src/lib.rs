//! A control plane server: Raft, storage, peer transport, the leader loop and agent sessions.
//!
//! ```text
//!   api ──▶ control ──submit, read──▶ replica ──▶ member ──▶ machine (cluster::State)
//!              │                      (thread)   (raft-rs)
//!              ▼                        │   │
//!  leader, sessions (pure), hub      log   peers
//! ```
//!
//! | Module | Purpose |
//! |---|---|
//! | [`machine`], [`state_machine`] | The replicated state machine and its entry format |
//! | [`member`] | A Raft member without I/O: inputs in, effects out |
//! | [`log`] | Durable storage: segments, snapshots, recovery and a simulated disk |
//! | [`peers`] | Transport between servers |
//! | [`replica`] | The thread that drives those three, and its handle |
//! | [`leader`], [`control`] | The leader loop |
//! | [`sessions`] | Agent admission and the messages sent to each agent |
//! | [`hub`] | Agent connections |
//! | `blobs` | Relaying uploaded images to and between agents |
//! | [`gateways`] | Gateway connections: the routing table and traffic reports |
//! | `outcomes` | The latest results of the agents' and gateways' probes |
//! | [`certificates`] | Certificate issuance |
//! | `route_certificates` | Obtaining and renewing the routes' certificates |
//! | `api_certificate` | The certificate of the API's host under the cluster's domain |
//! | `keys` | Synchronization of keys kept outside the log |
//! | `vault` | Secret encryption |
//! | [`recovery`], [`restoring`] | Recovery from quorum loss, and restore from a backup |
//! | [`mod@start`] | Server startup |
//!
//! Replication is private to this crate: no other crate depends on `raft`.

mod api_certificate;
mod blobs;
pub mod certificates;
pub mod control;
pub mod gateways;
pub mod hub;
mod keys;
pub mod leader;
pub mod log;
pub mod machine;
pub mod member;
mod outcomes;
pub mod peers;
pub mod recovery;
pub mod replica;
pub mod restoring;
mod route_certificates;
mod route_logins;
pub mod sessions;
pub mod start;
pub mod state_machine;
mod vault;

pub use api_certificate::api_certificate;
pub use certificates::Enrollment;
pub use cluster::{MEMBERS_MAX, Member, PortRange, Settings};
pub use control::Control;
pub use route_certificates::CertificateConfig;
pub use route_logins::offer_route_logins;
pub use start::{Config, start};
