//! A deterministic simulation of servers, agents, Docker daemons and users, driven by one seed.
//!
//! | Module | Contents |
//! |---|---|
//! | [`world`] | the clock, the event queue and the convergence check |
//! | [`faults`] | fault kinds and rates |
//! | [`time_scale`] | the time scale of short and long runs |
//! | [`network`], [`disk`], [`docker`] | the simulated environment |
//! | `servers`, `leader`, `sessions`, `nodes`, `agent_io`, `users`, `reachability` | drivers that run the real state machines and perform their I/O |
//! | `identity` | faults of node and container identity |
//! | [`client`] | the default user workload |
//! | [`jobs`] | a separate scenario for exactly-once scheduled jobs |
//! | [`autoscale`] | a separate scenario for autoscaling |
//! | [`canaries`] | a scenario and a workload for canary releases |
//! | [`stack`] | the workload with release commands, jobs and previews |
//! | [`operations`] | the workload with overlapping operations, and a model of the data |
//! | [`trace`] | the trace and its hash |

pub mod autoscale;
pub mod canaries;
pub mod client;
pub mod directories;
pub mod disk;
pub mod docker;
pub mod faults;
pub mod jobs;
pub mod machine;
mod membership;
pub mod network;
pub mod operations;
pub mod rng;
pub mod stack;
pub mod time_scale;
pub mod trace;
pub mod world;

mod agent_io;
mod chaos;
mod identity;
mod leader;
mod nodes;
mod reachability;
mod servers;
pub mod services;
mod sessions;
mod users;

/// The initial wall-clock time, realistically far from zero.
pub const EPOCH: u64 = 1_700_000_000_000;
