//! Ekiden's decision logic, as a pure state machine.
//!
//! Desired state (apps) and observed state (agent reports) enter as [`Command`]s. [`State::apply`] applies one log
//! entry, and [`plan()`] compares desired with observed state to choose the next steps. This crate performs no I/O,
//! reads no clock, uses no randomness and never iterates in an unspecified order. Its `clippy.toml` and the workspace's
//! tidy test enforce this.
//!
//! | Module | Contents |
//! |---|---|
//! | [`model`] | data types: app, instance, node, deployment, constraint, health check |
//! | [`command`], [`event`] | inputs and outputs of the state machine |
//! | [`mod@apply`] | state transitions |
//! | [`mod@plan`], [`rollout`], [`place`] | planning, rolling updates and placement |
//! | [`relief`] | throttling the replacement of unhealthy instances |
//! | [`pattern`] | regular expressions for LIKE and UNLIKE |
//! | [`status`] | app status |
//! | [`secrets`] | secret access and versions |
//! | [`explain`] | explanations of waiting apps and deployments |
//! | [`remedy`], [`rehearsal`] | placement suggestions and the dry-run engine |
//! | [`foresight`] | predicted effects of a change |
//! | [`release_stats`] | release statistics |
//! | [`gain`], [`rebalancing`] | rebalancing |
//! | [`copies`] | copying apps into environments |
//! | [`wait_queue`] | the queue of blocked changes |
//! | [`restored`] | restoring from a backup |
//! | [`adoption`] | adopting orphans |
//! | [`agent`] | the agent state machine |
//! | [`catalog`] | Consul registrations |

pub mod command;
pub mod dry_run;
pub mod event;
pub mod scheduling;

pub mod apply;
pub mod state;

pub mod copies;
pub mod liveness;
mod rejected;
pub mod release_stats;
pub mod restored;
mod work;

#[cfg(any(test, feature = "testing"))]
pub mod testing;

pub use command::{
    AccessDenied, Adoption, Applied, Command, DeployCommand, DeploymentOptions, Entry, Expect, LockConflict,
    OrphanToAdopt, PolicyViolation, Principal, Rejected, Scaling, SharedService, Step, UnresolvedService, VolumeNotice,
};
pub use event::Event;
pub use model::*;
pub use scheduling::plan::{Plan, WorkQueue, plan};
pub use state::{DEREGISTER_AFTER_LABEL, InstanceCounts, MIN_HEALTHY_TIME_LABEL, State, Tally};
