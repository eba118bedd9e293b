//! Runs a database's own client in its container, where it has the password, to find out whether it accepts writes.

use crate::docker::Docker;
use agent_core::ProbeOutcome;
use model::outcomes::DatabaseFailure;
use model::{InstanceId, Redactor};
use std::time::Duration;
use tokio::time::Instant;

const SCRIPT: &str = include_str!("session.sh");

/// This includes the time that Docker takes to start the command.
const DEADLINE: Duration = Duration::from_secs(15);

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Passed,
    Failed(DatabaseFailure),
    /// The command did not run or finish, which says more about Docker and the node than about the database.
    Unknown,
}

/// `client` selects a branch of the script.
pub(super) async fn probe(docker: &Docker, instance: InstanceId, client: &str) -> Verdict {
    let (began, command) = (Instant::now(), ["/bin/sh", "-c", SCRIPT, "probe", client].map(str::to_owned));
    // The script prints only errors that contain no secret.
    let outcome = docker.run_check_command(instance, "", &command, DEADLINE, Some(&Redactor::default())).await;
    if docker.was_paused_since(instance, began) { Verdict::Passed } else { judge(instance, &outcome) }
}

pub(super) fn judge(instance: InstanceId, outcome: &ProbeOutcome) -> Verdict {
    let message = match outcome {
        ProbeOutcome::Success => return Verdict::Passed,
        ProbeOutcome::Failure(message) => message,
        _ => return Verdict::Unknown,
    };
    let failure = [("read-only: ", true), ("refusing: ", false)].into_iter().find_map(|(marker, is_read_only)| {
        Some(DatabaseFailure { instance, is_read_only, reason: message.split_once(marker)?.1.to_owned() })
    });
    failure.map_or(Verdict::Unknown, Verdict::Failed)
}
