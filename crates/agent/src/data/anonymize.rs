//! Anonymizing a preview's copy of the data before the app starts.
//!
//! The raw data is only ever mounted in a container without a network. No app can reach it there, and the command cannot
//! reach the base. The instance's real container starts after that one has been removed.

use super::Data;
use super::command::{self, Tail, WAITING_MAX};
use crate::docker::Docker;
use agent_core::OperationResult;
use model::protocol::{Assignment, FromExec, ToExec};
use model::{HealthKind, InstanceId};
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

/// A command that takes longer fails. Progress reports keep the launch from timing out, so it needs its own limit.
const COMMAND_TIMEOUT: Duration = Duration::from_hours(6);

/// The least time that the app gets to save the anonymized data. The default grace period is only a few seconds.
const GRACE_MS_MIN: u64 = 30_000;

/// How often progress is reported.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// The interval between health checks while the app starts on the raw data.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

impl Data {
    /// Runs the anonymize command in the instance's offline container, once the app in it is ready.
    pub(super) async fn anonymize(
        docker: &Docker,
        assignment: &Assignment,
        line: &str,
        progress: &(dyn Fn(String) + Send + Sync),
    ) -> Result<(), String> {
        let mut work = Box::pin(async {
            wait_until_healthy(docker, assignment).await;
            run(docker, assignment.instance, line).await
        });
        let started = Instant::now();
        while started.elapsed() < COMMAND_TIMEOUT {
            progress(format!("anonymizing the data: {} s so far", started.elapsed().as_secs()));
            if let Ok(result) = timeout(PROGRESS_INTERVAL, &mut work).await {
                return result;
            }
        }
        Err(format!("the anonymize command did not finish within {} hours", COMMAND_TIMEOUT.as_secs() / 3600))
    }

    /// Stops the offline container gracefully, so that the app saves its changes, and accepts the volumes.
    pub(super) async fn finish_anonymizing(
        &self,
        docker: &Docker,
        assignment: &Assignment,
        reservation: InstanceId,
    ) -> Result<(), String> {
        succeeded("stop", docker.stop(assignment.instance, assignment.kill_grace_ms.max(GRACE_MS_MIN)).await)?;
        succeeded("remove", docker.remove(assignment.instance).await)?;
        self.on_disk(move |dirs| dirs.finish_restore(reservation)).await
    }
}

/// Converts the result of an operation on the offline container.
pub(super) fn succeeded(action: &str, result: OperationResult) -> Result<(), String> {
    let cause = match result {
        OperationResult::Succeeded(_) => return Ok(()),
        OperationResult::Cancelled => "cancelled".to_owned(),
        OperationResult::Unavailable { message }
        | OperationResult::Rejected { message, .. }
        | OperationResult::DiskFull { message, .. } => message,
    };
    Err(format!("cannot {action} the container that anonymizes the data: {cause}"))
}

/// Waits until the app's command health checks pass, each for at most its grace period. A check that needs the network
/// never passes here, so the anonymize command runs in any case.
async fn wait_until_healthy(docker: &Docker, assignment: &Assignment) {
    for check in assignment.spec.iter().flat_map(|it| &it.policy.health_checks) {
        let HealthKind::Command { value, .. } = &check.kind else { continue };
        let passes = async {
            // An error or a missing exit code means that the container is gone.
            while matches!(execute(docker, assignment.instance, value).await.0, Ok(Some(1..))) {
                sleep(CHECK_INTERVAL).await;
            }
        };
        let _ = timeout(Duration::from_millis(check.grace_ms), passes).await;
    }
}

async fn run(docker: &Docker, instance: InstanceId, line: &str) -> Result<(), String> {
    let (exit, tail) = execute(docker, instance, line).await;
    command::check_exit("anonymize", exit, &tail)
}

/// Runs a shell line without input, and returns its exit code and the end of its output.
async fn execute(
    docker: &Docker,
    instance: InstanceId,
    line: &str,
) -> (Result<Option<i64>, crate::docker::Error>, Tail) {
    let (input, input_receiver) = mpsc::channel(1);
    let (output_sender, mut output) = mpsc::channel(WAITING_MAX);
    let _ = input.send(ToExec::InputEnds).await;
    let run = async move { docker.exec(&command::plain(instance, line), input_receiver, &output_sender).await };
    let listen = async {
        let mut tail = Tail::default();
        while let Some(message) = output.recv().await {
            if let FromExec::Output(_, bytes) = message {
                tail.push(&bytes);
            }
        }
        tail
    };
    tokio::join!(run, listen)
}
