//! Messages that applying an entry stores in the state, and whose wording depends on the format version.
//!
//! Servers compare checksums of their whole state, and a server that disagrees with the majority stops. During a
//! rolling upgrade, old and new binaries apply the same entries, so both must store the same bytes. Never change the
//! wording of a released format version.
//!
//! Add no message here. Store a new reason as a code with its data, such as [`model::FailureCode`], and word it for
//! display. The test `stored_text` pins the sentences that releases store.
//!
//! This does not apply to text that arrives in a command, or to rejections that are only returned to the caller.

use crate::command::Rejected;
use crate::state::State;
use crate::state::format_version::REWORDED_MESSAGES;

/// A message to store in the state.
#[derive(Clone, Copy, Debug)]
pub(super) enum StoredText<'a> {
    /// A user killed a job's instance.
    KilledByUser,
    /// A job's attempt exceeded its timeout.
    AttemptTimedOut,
    /// A run was stopped because its deployment ended.
    DeploymentEnded,
    /// A run was stopped because a later deployment started another one.
    RunRestarted,
    /// A scheduled run was skipped because run number `busy` had not finished.
    RunInProgress { busy: u64 },
    /// A container disappeared without a reported exit.
    ContainerRemoved,
    /// An instance exited with `message` after a health check failed with `cause`.
    ExitedUnhealthy { message: &'a str, cause: &'a str },
    /// An instance of a failed deployment was failing its health checks.
    NeverHealthy { cause: &'a str },
    /// An instance of a failed deployment was stopped without a failed health check.
    StoppedWithDeployment,
    /// A deployment failed for `reason`, and its rollback was rejected.
    NotRolledBack { reason: &'a str, conflict: &'a Rejected },
}

impl StoredText<'_> {
    /// Returns the wording for the cluster's current format version.
    pub(super) fn render(self, state: &State) -> String {
        if state.supports(REWORDED_MESSAGES) { self.since_version_11() } else { self.since_version_1() }
    }

    fn since_version_1(self) -> String {
        match self {
            Self::KilledByUser => "somebody killed it".to_owned(),
            Self::AttemptTimedOut => "it took longer than a try may take".to_owned(),
            Self::DeploymentEnded => "its deployment has ended".to_owned(),
            Self::RunRestarted => "another deployment runs it anew".to_owned(),
            Self::RunInProgress { busy } => format!("run {busy} was still under way"),
            Self::ContainerRemoved => "the container is gone, and Ekiden did not remove it".to_owned(),
            Self::ExitedUnhealthy { message, cause } => format!("{message}; its last health check: {cause}"),
            Self::NeverHealthy { cause } => format!("it ran and was not healthy: {cause}"),
            Self::StoppedWithDeployment => "it ran, and was stopped when its deployment had failed".to_owned(),
            Self::NotRolledBack { reason, conflict } => {
                format!("{reason}; it is not rolled back: {}", conflict_since_version_1(conflict))
            }
        }
    }

    fn since_version_11(self) -> String {
        match self {
            Self::KilledByUser => "it was killed by a user".to_owned(),
            Self::AttemptTimedOut => "the attempt timed out".to_owned(),
            Self::DeploymentEnded => "its deployment ended".to_owned(),
            Self::RunRestarted => "another deployment restarted it".to_owned(),
            Self::RunInProgress { busy } => format!("run {busy} was still in progress"),
            Self::ContainerRemoved => "the container was removed outside Ekiden".to_owned(),
            Self::ExitedUnhealthy { message, cause } => format!("{message}; last health check: {cause}"),
            Self::NeverHealthy { cause } => format!("it was running but unhealthy: {cause}"),
            Self::StoppedWithDeployment => "it was stopped because its deployment failed".to_owned(),
            // This makes the messages of the errors of `rollback_targets` part of the format.
            Self::NotRolledBack { reason, conflict } => format!("{reason}; not rolled back: {conflict}"),
        }
    }
}

/// Returns why a rollback was rejected, as format versions 1 to 10 store it.
fn conflict_since_version_1(conflict: &Rejected) -> String {
    match conflict {
        Rejected::Nested { app, other } => format!(
            "App '{app}' cannot be created: its path lies inside, or around, that of app '{other}'. Choose another id."
        ),
        Rejected::OtherKind { path, existing } => format!(
            "'{path}' is {existing}: an app and a pod cannot have the same path. Choose another id, or delete it first."
        ),
        Rejected::PathIsApp { path } => format!("An app with the path {path} already exists."),
        Rejected::PathIsGroup { path } => {
            format!("'{path}' is a group: an app and a group cannot have the same path. Choose another id.")
        }
        Rejected::VolumeTaken { volume, app } => {
            format!("External volume '{volume}' is used by app '{app}' already, and is not shared.")
        }
        // These versions reject a rollback for no other reason.
        other => other.to_string(),
    }
}
