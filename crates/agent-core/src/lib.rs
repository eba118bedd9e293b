//! The agent's half: what a scheduler and an agent tell each other, and what an agent decides.
//!
//! A scheduler sends [`Assignment`]s, an agent answers with [`Observation`]s. What an agent does about its
//! assignments is decided here, pure: [`Agent`] takes an [`Input`] and the time, and leaves [`Output`]s to perform;
//! [`next`] is the one place that decides about a container. `crates/agent` carries it out on a real Docker engine,
//! the simulator on a made-up one.

mod dial;
mod effect;
mod engine;
mod health;
pub mod images;
mod known;
mod machine;
mod parts;
mod plan;
mod pod;
mod readiness;
mod reporter;
mod volumes;

#[cfg(test)]
mod tests;

pub use dial::{Call, DETOUR_MS, Dialer, Ended, GOOD_FOR_MS};
pub use effect::{Done, Get, Input, Keeping, Kept, Listed, Listing, Maker, Note, Output, Probe, Saved, SavedInstance};
pub use health::{Answer, Checks, Outcome};
pub use machine::{Agent, Counts, Runs, Settings};
pub use parts::Parts;
pub use plan::{Container, Exit, Next, Wanted, end_of, next};
pub use pod::{Part, Role, fold, fold_list};
pub use volumes::{Fate, SANDBOX, dir_name, fate, mount_point};
