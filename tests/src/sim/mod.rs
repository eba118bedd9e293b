//! A deterministic simulation of servers, agents, Docker daemons and users, driven by one seed.
//!
//! | Module | Contents |
//! |---|---|
//! | [`world`] | the clock, the event queue and the convergence check |
//! | [`faults`] | fault kinds and rates |
//! | [`life`] | the time scale of short and long runs |
//! | [`network`], [`disk`], [`docker`] | the simulated environment |
//! | `servers`, `leader`, `sessions`, `nodes`, `agent_io`, `users`, `reachability` | drivers that run the real state machines and perform their I/O |
//! | `identity` | faults of node and container identity |
//! | [`client`] | the default user workload |
//! | [`jobs`] | a separate scenario for exactly-once scheduled jobs |
//! | [`stack`] | the workload with release commands, jobs and previews |
//! | [`trace`] | the trace and its hash |

pub mod client;
pub mod disk;
pub mod docker;
pub mod faults;
mod group;
pub mod jobs;
pub mod life;
pub mod machine;
pub mod network;
pub mod rng;
pub mod stack;
pub mod trace;
pub mod world;

mod chaos;
mod errands;
mod identity;
mod nodes;
mod office;
mod seats;
mod sessions;
mod users;
mod ways;

/// The initial wall-clock time, realistically far from zero.
pub const EPOCH: u64 = 1_700_000_000_000;
