//! Attaches to a job's container before it starts, and stores its output in a [`Capture`].

use super::output::{LossDetector, split};
use super::{Docker, Error, READ_DEADLINE};
use crate::capture::{Capture, Captures, OutputError};
use bollard::container::LogOutput;
use bollard::errors::Error as Bollard;
use bollard::query_parameters::AttachContainerOptions;
use futures::{Stream, StreamExt};
use model::protocol::Assignment;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

/// How many of Docker's messages are written to the file at once.
const BATCH: usize = 64;

/// Docker closes the output of a container shortly before it reports the exit.
const EXIT_REPORTED_WITHIN: Duration = Duration::from_secs(5);

/// Why a capture could not start.
#[derive(Debug, thiserror::Error)]
enum AttachError {
    #[error("the data directory is unresponsive")]
    DiskUnresponsive,
    #[error(transparent)]
    File(#[from] std::io::Error),
    #[error(transparent)]
    Docker(#[from] Error),
}

impl Docker {
    /// The captured output of this node's jobs.
    pub(crate) fn captures(&self) -> &Captures {
        &self.inner.captures
    }

    /// Starts to capture the output of a container that is about to start, if it belongs to a job. A failure does not
    /// prevent the start: clients then get the container's log instead.
    pub(super) async fn capture_job(&self, assignment: &Assignment, container: &str) {
        let instance = assignment.instance;
        let is_job = assignment.spec.as_ref().is_some_and(|it| it.policy.is_job() && it.run.pod.is_none());
        if !is_job || self.captures().get(instance).is_some() {
            return;
        }
        if let Err(error) = self.attach(assignment, container).await {
            tracing::warn!(%instance, %error, "cannot capture the job's output");
        }
    }

    async fn attach(&self, assignment: &Assignment, container: &str) -> Result<(), AttachError> {
        let (app, instance, version) = (assignment.app.clone(), assignment.instance, assignment.version);
        let dir = self.inner.place.dirs.cache().with_file_name("output");
        let created = self.inner.place.pool.run(move || Capture::create(&dir, app, instance, version)).await;
        let created = created.map_err(|_| AttachError::DiskUnresponsive)?;
        let capture = Arc::new(created?);
        let options = AttachContainerOptions { stream: true, stdout: true, stderr: true, ..Default::default() };
        let attached = self.call("attach", READ_DEADLINE, |it| it.attach_container(container, Some(options))).await;
        let output = attached?.output;
        self.captures().insert(Arc::clone(&capture));
        let (docker, container) = (self.clone(), container.to_owned());
        tokio::spawn(async move {
            let record = async {
                let end = match store(output, &capture).await {
                    Ok(()) => docker.confirm_exit(&container).await,
                    failed => failed,
                };
                capture.finish(end);
                std::future::pending::<()>().await;
            };
            tokio::select! {
                () = record => {}
                () = capture.expired() => {}
            }
            docker.captures().remove(instance);
        });
        Ok(())
    }

    /// Checks that the output ended because the container exited, and not because the Docker daemon restarted.
    async fn confirm_exit(&self, container: &str) -> Result<(), OutputError> {
        let deadline = Instant::now() + EXIT_REPORTED_WITHIN;
        loop {
            let is_running = match self.call("inspect", READ_DEADLINE, |it| it.inspect_container(container, None)).await
            {
                Ok(seen) => seen.state.and_then(|it| it.running) == Some(true),
                Err(Error::Refused { status: 404, .. }) => false,
                Err(error) => return Err(OutputError::DockerLost { cause: error.to_string() }),
            };
            if !is_running {
                return Ok(());
            }
            if Instant::now() >= deadline {
                return Err(OutputError::ClosedEarly);
            }
            sleep(Duration::from_millis(20)).await;
        }
    }
}

/// Copies output into a capture until it ends.
async fn store(
    output: impl Stream<Item = Result<LogOutput, Bollard>> + Unpin,
    capture: &Arc<Capture>,
) -> Result<(), OutputError> {
    let mut batches = output.ready_chunks(BATCH);
    let mut loss = LossDetector::default();
    while let Some(batch) = batches.next().await {
        let batch: Result<Vec<_>, _> = batch.into_iter().map(|it| it.map(split)).collect();
        let batch = batch.map_err(|error| OutputError::DockerLost { cause: error.to_string() })?;
        loss.received(batch.iter().map(|it| it.1.len()).sum());
        let (began, capture) = (Instant::now(), Arc::clone(capture));
        spawn_blocking(move || capture.append(&batch))
            .await
            .map_err(|error| OutputError::Write { cause: error.to_string() })??;
        loss.paused(began.elapsed());
    }
    loss.verdict()
}
