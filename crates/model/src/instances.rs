//! Instances, and what is known about them after they have failed or lost their assignment.

pub mod catalog;
mod closed_port;
mod diagnostics;
mod image_pull;
mod instance;
mod orphan;
mod status_history;

pub use closed_port::ClosedPort;
pub use diagnostics::{Diagnostics, HealthCheckFailure, LogLine, Stream, signal};
pub use image_pull::{ImagePull, ImagePulls, PROTOCOL_REVISION, PROTOCOL_REVISION_KEY, PullStatus};
pub use instance::{Condition, Goal, Instance, Since, StopReason, Termination, TerminationKind};
pub use orphan::{Footprint, Orphan, OrphanReason, UnassignedContainer};
pub use status_history::FailedInstance;
pub use status_history::{STABLE_MS, StatusHistory, Streak};
