//! Decides what is wrong with a cluster. Every view of problems renders this crate's result.
//!
//! [`problems()`] runs the checks on the state and the leader's [`Observations`]. A [`Tracker`] turns successive
//! [`Findings`] into the [`List`]: it waits out short conditions, folds effects under their causes and applies mutes.
//! Nothing here performs I/O or reads a clock. [`wire::problem_kinds`] declares the kinds.

pub mod announcements;
mod checks;
mod findings;
mod fix;
mod list;
mod observations;
mod problem;
mod tracker;

#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(test)]
mod tests;

pub use checks::{is_one_off_command, needs_store_test, problems};
pub use findings::Findings;
pub use fix::{Action, Fix};
pub use list::{List, render_mute};
pub use observations::{Observations, Observed};
pub use problem::{Problem, Subject};
pub use tracker::Tracker;
pub use wire::problem_kinds::Kind;
pub use wire::v3::Severity;
