//! The agent's decision logic, as a pure state machine.
//!
//! The leader sends [`model::protocol::Assignment`]s and the agent responds with [`model::protocol::Observation`]s.
//! [`Agent`] turns an [`Input`] and the time into [`Output`]s. The `agent` crate executes the outputs against Docker,
//! and the simulation against a fake.
//!
//! | Module | Purpose |
//! |---|---|
//! | `machine`, `effect` | The state machine, and its inputs and outputs |
//! | `plan` | [`next`], the decision table for one container |
//! | `tracked_instance`, `pod` | The state of an instance and of its containers |
//! | `health`, `readiness`, `port_wait` | Scheduling and evaluating checks |
//! | `assembler`, `reporter` | Receiving assignments and building reports |
//! | `drain` | The wait before a stop signal |
//! | `dial` | Choosing the server to connect to |
//! | `daemon_status` | The Docker daemon's availability |
//! | `volumes`, [`images`] | Volume directories and image garbage collection |

mod assembler;
mod daemon_status;
mod dial;
mod drain;
mod effect;
mod health;
pub mod images;
mod machine;
mod plan;
mod pod;
mod port_wait;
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
pub use machine::{Agent, Counts, GatewayAccess, MountedVolumes, RunningInstance, Settings};
pub use plan::{Container, ContainerAction, DesiredState, Exit, classify_exit, next};
pub use pod::{ContainerRole, InstanceContainer, fold, fold_list};
pub use volumes::{SANDBOX, VolumeDirAction, dir_name, mount_point, volume_dir_action};
