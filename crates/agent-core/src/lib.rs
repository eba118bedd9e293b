//! The agent's decision logic and its protocol with the scheduler.
//!
//! The scheduler sends [`Assignment`]s and the agent responds with [`Observation`]s. [`Agent`] is a pure state machine
//! that turns an [`Input`] and the time into [`Output`]s, and [`next`] makes every decision about a container.
//! `crates/agent` executes the outputs against Docker, and the simulator against a fake.

mod assembler;
mod daemon_status;
mod dial;
mod effect;
mod health;
pub mod images;
mod machine;
mod plan;
mod pod;
mod readiness;
mod reporter;
mod tracked_instance;
mod volumes;

#[cfg(test)]
mod tests;

pub use assembler::AssignmentAssembler;
pub use dial::{DialAttempt, DialOutcome, Dialer, RELAY_RECHECK_MS, STABLE_SESSION_MS};
pub use effect::{
    ContainerOrigin, HttpGet, Input, ListedContainer, ListedState, Note, OperationResult, Output, Probe,
    SaveDiagnosticsResult, SavedDiagnostics, SavedInstance, SavedState,
};
pub use health::{FailedResponse, HealthChecker, ProbeOutcome};
pub use machine::{Agent, Counts, RunningInstance, Settings};
pub use plan::{Container, ContainerAction, DesiredState, Exit, classify_exit, next};
pub use pod::{ContainerRole, InstanceContainer, fold, fold_list};
pub use volumes::{SANDBOX, VolumeDirAction, dir_name, mount_point, volume_dir_action};
