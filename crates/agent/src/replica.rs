//! Runs a replicated service's replica command in an instance, for the leader.

use crate::docker::Docker;
use model::Stream;
use model::protocol::{ExecQuery, FromExec, ReplicaQuery, ToExec};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

/// The command is killed after this long.
const TIMEOUT: Duration = Duration::from_secs(8);

/// The command is killed if it writes more than this to one stream.
const OUTPUT_BYTES_MAX: usize = 16 * 1024;

/// Returns the command's standard output, or why it failed.
pub(crate) async fn probe(docker: &Docker, query: ReplicaQuery) -> Result<String, String> {
    let ReplicaQuery { instance, command, arguments, password } = query;
    let command =
        ["/bin/sh".to_owned(), "-c".to_owned(), command, "sh".to_owned()].into_iter().chain(arguments).collect();
    let exec = ExecQuery { instance, container: String::new(), command, user: None, terminal: None };
    let (input, input_receiver) = mpsc::channel(2);
    for message in
        password.map(|password| ToExec::Input(password.expose().to_vec())).into_iter().chain([ToExec::InputEnds])
    {
        let _ = input.try_send(message);
    }
    let (sender, receiver) = mpsc::channel(1);
    let run = async move { docker.exec(&exec, input_receiver, &sender).await };
    let (exit, (stdout, stderr)) = tokio::join!(run, collect(receiver));
    match exit {
        Ok(Some(0)) => Ok(stdout),
        Ok(Some(code)) => {
            Err(format!("the replica command exited with code {code}: {}", stderr.lines().last().unwrap_or_default()))
        }
        Ok(None) => Err(format!("the replica command did not finish within {} s", TIMEOUT.as_secs())),
        Err(error) => Err(format!("cannot run the replica command: {error}")),
    }
}

/// Returns the standard output and error. Dropping the receiver at a limit ends the command.
async fn collect(mut output: mpsc::Receiver<FromExec>) -> (String, String) {
    let (deadline, mut stdout, mut stderr) = (Instant::now() + TIMEOUT, Vec::new(), Vec::new());
    while stdout.len().max(stderr.len()) <= OUTPUT_BYTES_MAX
        && let Ok(Some(message)) = timeout_at(deadline, output.recv()).await
    {
        match message {
            FromExec::Output(Stream::Stderr, bytes) => stderr.extend(bytes),
            FromExec::Output(_, bytes) => stdout.extend(bytes),
            _ => {}
        }
    }
    (String::from_utf8_lossy(&stdout).into_owned(), String::from_utf8_lossy(&stderr).into_owned())
}
