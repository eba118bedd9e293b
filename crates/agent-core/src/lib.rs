//! The agent's decision logic and its protocol with the scheduler.
//!
//! The scheduler sends [`Assignment`]s and the agent responds with [`Observation`]s. [`Agent`] is a pure state machine
//! that turns an [`Input`] and the time into [`Output`]s, and [`next`] makes every decision about a container.
//! `crates/agent` executes the outputs against Docker, and the simulator against a fake.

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
