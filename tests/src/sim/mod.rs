//! A world of members, agents, engines and users, in which one seed decides everything.
//!
//! | read | to learn |
//! |---|---|
//! | [`world`] | the clock, the queue of what comes next, the end |
//! | [`faults`] | what can go wrong, and how often |
//! | [`life`] | how time passes: in most worlds fast, in some for hours |
//! | [`network`], [`disk`], [`docker`] | what lies below: simulated |
//! | `seats`, `office`, `sessions`, `nodes`, `errands`, `users`, `ways` | the shells: the real cores, and what they want done |
//! | `identity` | who nodes and containers are |
//! | [`client`] | what users ask for |
//! | [`jobs`] | a world of its own, for what is to happen once each time |
//! | [`stack`] | the workload with release commands, jobs and previews |
//! | [`trace`] | the story, and its hash |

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

/// Where the wall clocks start: far from zero, as they are.
pub const EPOCH: u64 = 1_700_000_000_000;
