//! Passes a client's input to a job, and the output of the job's terminal back.
//!
//! Docker closes the job's input when the connection that carries it ends. So that connection opens only with the first
//! input, and a job whose client disappears is killed before it can take a part of its input for the whole.

use super::exec::{TERM, end_input, write_input};
use super::spec::ContainerRequest;
use super::{Docker, Error, READ_DEADLINE};
use crate::capture::OutputError;
use bollard::container::AttachContainerResults;
use bollard::models::ContainerCreateBody;
use bollard::query_parameters::{AttachContainerOptions, ResizeContainerTTYOptions};
use model::protocol::{FromExec, TerminalSize, ToExec};
use model::{AppSpec, InstanceId};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

/// Docker cannot disable its key sequence for detaching, and the default would hold back every Ctrl-P.
const DETACH_KEYS: &str = "ctrl-^,ctrl-@,ctrl-^,ctrl-_,ctrl-@,ctrl-]";

/// How often a terminal's output is read. It delays the echo of a key.
const OUTPUT_INTERVAL: Duration = Duration::from_millis(10);

const EXIT_INTERVAL: Duration = Duration::from_secs(1);

/// Why a client's session with a job failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StdinError {
    #[error("the job is not running")]
    NotRunning,
    #[error("the node no longer has the job's output")]
    OutputExpired,
    #[error(transparent)]
    Output(#[from] OutputError),
    #[error(transparent)]
    Docker(#[from] Error),
    #[error(transparent)]
    Task(#[from] tokio::task::JoinError),
}

/// Keeps the input of a container open if its job expects a client.
pub(super) fn keep_open(body: &mut ContainerCreateBody, spec: &AppSpec) {
    let settings = &spec.policy.settings;
    if !settings.is_job() || !settings.job_stdin() {
        return;
    }
    (body.open_stdin, body.stdin_once) = (Some(true), Some(true));
    if spec.run.tty {
        body.env.get_or_insert_default().extend((!spec.run.env.contains_key("TERM")).then(|| TERM.to_owned()));
        let host = body.host_config.get_or_insert_default();
        host.console_size = Some(vec![settings.terminal_height() as usize, settings.terminal_width() as usize]);
        // Process 1 ignores the signals that it does not handle, including that of Ctrl-C.
        host.init = Some(true);
    }
}

impl Docker {
    /// Passes input to a job until it exits or, without a terminal, until the input ends.
    pub(crate) async fn attach_stdin(
        &self,
        instance: InstanceId,
        is_terminal: bool,
        mut messages: mpsc::Receiver<ToExec>,
        client: &mpsc::Sender<FromExec>,
    ) -> Result<(), StdinError> {
        let running = self.main_pid(instance, "").await?;
        let (container, _) = running.ok_or(StdinError::NotRunning)?;
        let _ = client.send(FromExec::Started).await;
        let disconnected = || Err(StdinError::Output(OutputError::ClientDisconnected));
        let mut connection: Option<AttachContainerResults> = None;
        let forward = async {
            while let Some(message) = messages.recv().await {
                if let ToExec::Resize(size) = message {
                    self.resize_terminal(&container, size).await;
                    continue;
                }
                let open = match connection.take() {
                    Some(open) => open,
                    None => self.open_stdin(&container).await?,
                };
                let input = &mut connection.insert(open).input;
                if let ToExec::Input(bytes) = message {
                    write_input(input, &bytes).await;
                    continue;
                }
                end_input(input, is_terminal).await;
                if !is_terminal {
                    return Ok(());
                }
            }
            disconnected()
        };
        let result = tokio::select! {
            result = forward => result,
            result = self.send_output(instance, client), if is_terminal => result,
            () = self.exited(&container), if !is_terminal => Ok(()),
            // Notice a disconnect even while a write is blocked.
            () = client.closed() => disconnected(),
        };
        if let Some(connection) = connection {
            if result.is_err()
                && let Err(error) = self.kill(instance).await
            {
                tracing::warn!(%instance, %error, "cannot stop a job whose input is incomplete");
            }
            // Docker may discard the input that the job has not read when the connection closes.
            let docker = self.clone();
            tokio::spawn(async move {
                docker.exited(&container).await;
                drop(connection);
            });
        }
        result
    }

    /// Gives a container that has just started its terminal's size, which Docker before version 23 ignores at creation.
    pub(super) async fn size_terminal(&self, container: &ContainerRequest) {
        if let Some(&[height, width]) =
            container.body.host_config.as_ref().and_then(|host| host.console_size.as_deref())
        {
            self.resize_terminal(&container.name, TerminalSize { width: width as u16, height: height as u16 }).await;
        }
    }

    pub(super) async fn open_stdin(&self, container: &str) -> Result<AttachContainerResults, Error> {
        let detach_keys = Some(DETACH_KEYS.to_owned());
        let options = AttachContainerOptions { stream: true, stdin: true, detach_keys, ..Default::default() };
        self.call("attach", READ_DEADLINE, |docker| docker.attach_container(container, Some(options))).await
    }

    async fn resize_terminal(&self, container: &str, size: TerminalSize) {
        let options = ResizeContainerTTYOptions { w: size.width.into(), h: size.height.into() };
        let _ = self.call("attach", READ_DEADLINE, |docker| docker.resize_container_tty(container, options)).await;
    }

    /// Sends a job's captured output, from its first byte to its last.
    async fn send_output(&self, instance: InstanceId, client: &mpsc::Sender<FromExec>) -> Result<(), StdinError> {
        let capture = self.captures().get(instance).ok_or(StdinError::OutputExpired)?;
        let mut offset = 0;
        loop {
            let capture = Arc::clone(&capture);
            let read = spawn_blocking(move || capture.read(offset)).await?;
            if let Some(end) = read.end {
                return end.map_err(StdinError::Output);
            }
            if read.chunks.is_empty() {
                sleep(OUTPUT_INTERVAL).await;
            }
            for (stream, bytes, next) in read.chunks {
                client.send(FromExec::Output(stream, bytes)).await.map_err(|_| OutputError::ClientDisconnected)?;
                offset = next;
            }
        }
    }

    /// Completes when Docker confirms that a container no longer runs.
    pub(super) async fn exited(&self, container: &str) {
        loop {
            sleep(EXIT_INTERVAL).await;
            match self.call("inspect", READ_DEADLINE, |docker| docker.inspect_container(container, None)).await {
                Ok(seen) if seen.state.as_ref().and_then(|state| state.running) != Some(true) => return,
                Err(Error::Refused { status: 404, .. }) => return,
                _ => {}
            }
        }
    }
}
