//! The control plane's decision logic, as a pure state machine.
//!
//! Desired state (apps) and observed state (agent reports) enter as [`Command`]s. [`State::apply`] applies one log
//! entry, and [`plan()`] compares desired with observed state to choose the next steps. This crate performs no I/O,
//! reads no clock, uses no randomness and never iterates in an unspecified order. Its `clippy.toml` and the workspace's
//! tidy test enforce this. It re-exports the data types of [`model`].
//!
//! | Module | Purpose |
//! |---|---|
//! | [`command`], [`event`], `rejected` | The state machine's inputs, outputs and errors |
//! | [`state`] | The replicated state, its indexes and its queries |
//! | [`mod@apply`] | State transitions |
//! | [`scheduling`] | Planning, rolling updates, placement, app status and explanations |
//! | [`liveness`] | Failure detection and the node-loss circuit breaker |
//! | [`dry_run`] | Predicted effects of deploys, drains, rebalancing and adoption |
//! | [`certificates`] | Which certificates the routes need, and when to renew them |
//! | [`autoscale`] | Instance counts from CPU use and traffic |
//! | [`idleness`] | When idle environments and apps go to sleep |
//! | [`copies`] | Copying apps into environments |
//! | [`cost`] | What apps cost, and budgets |
//! | [`routing_table`] | The table that gateways serve |
//! | [`edge_dns`] | Which edges belong in DNS |
//! | [`restored`] | Restoring the state from a backup |
//! | [`recovery`] | Data that apps cannot reach, and how to get it back |
//! | [`node_loss`] | Restoring an app whose node stays lost |
//! | [`backups`] | Scheduled backups of apps' data |
//! | [`volume_moves`] | Where a volume moves, and the next step of a move |
//! | [`image_copies`] | Which nodes store each uploaded image |
//! | [`replication`] | The roles of a replicated service, and its failovers |
//! | [`release_stats`] | Release lead times |
//! | `work` | Work counters for complexity tests |

pub mod command;
pub mod dry_run;
pub mod event;
pub mod scheduling;

pub mod apply;
pub mod state;

pub mod autoscale;
pub mod backups;
pub mod copies;
pub mod cost;
pub mod edge_dns;
pub mod idleness;
pub mod image_copies;
pub mod liveness;
pub mod node_loss;
pub mod rebuilt;
pub mod recovery;
mod rejected;
pub mod release_stats;
pub mod replication;
pub mod restored;
pub mod routing_table;
pub mod volume_moves;
mod work;

#[cfg(any(test, feature = "testing"))]
pub mod testing;

pub use command::{
    AccessDenied, Adoption, Applied, Command, DeployCommand, DeploymentOptions, Entry, Expect, LockConflict,
    OrphanToAdopt, PolicyViolation, Principal, Rejected, Scaling, SharedService, Step, UnresolvedService, VolumeNotice,
};
pub use command::{ApplyCommand, DesiredPolicy, DesiredSecret};
pub use event::Event;
pub use model::*;
pub use scheduling::plan::{Plan, WorkQueue, plan};
pub use state::certificates;
pub use state::{InstanceCounts, State, Tally};
