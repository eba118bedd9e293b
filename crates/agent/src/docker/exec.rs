//! Interactive commands in containers.

use super::exec_tracker::ZOMBIE_HINT;
use super::output::forward;
use super::{Docker, Error, READ_DEADLINE};
use crate::processes;
use bollard::exec::{CreateExecOptions, ResizeExecOptions, StartExecOptions, StartExecResults};
use model::protocol::{ExecQuery, FromExec, TerminalSize, ToExec, is_container_name};
use std::time::Duration;
use tokio::io::{AsyncWrite, AsyncWriteExt as _};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

/// Docker closes a command's output a few milliseconds before it has the exit code.
const EXIT_CODE_TIMEOUT: Duration = Duration::from_secs(2);

/// A terminal type that all programs and the web UI support.
pub(super) const TERM: &str = "TERM=xterm-256color";

/// Ctrl-D, which signals end of input on a terminal.
const END_OF_INPUT: u8 = 4;

impl Docker {
    /// Returns what the node's own configuration allows.
    pub(crate) fn grants(&self) -> &model::Grants {
        &self.inner.place.grants
    }

    /// Runs a command in a container until it exits or the client disconnects, then kills any remaining processes.
    /// Returns the exit code, or `None` if the client disconnected.
    pub(crate) async fn exec(
        &self,
        query: &ExecQuery,
        mut said: mpsc::Receiver<ToExec>,
        tell: &mpsc::Sender<FromExec>,
    ) -> Result<Option<i64>, Error> {
        let instance = query.instance;
        if !is_container_name(&query.container) {
            return Err(Error::Refused { status: 404, message: "no container has this name".to_owned() });
        }
        if self.inner.inside.has_too_many_zombies(instance) {
            let message = format!("too many zombie processes remain from earlier commands; {ZOMBIE_HINT}");
            return Err(Error::Refused { status: 409, message });
        }
        let marked = self.inner.inside.new_tag();
        let tty = query.terminal.is_some();
        let mut env = vec![format!("{}={}", processes::TAG_VAR, marked.tag)];
        env.extend(tty.then(|| TERM.to_owned()));
        let config = CreateExecOptions {
            cmd: Some(query.command.clone()),
            env: Some(env),
            user: query.user.clone(),
            tty: Some(tty),
            attach_stdin: Some(true),
            attach_stdout: Some(true),
            attach_stderr: Some(true),
            ..CreateExecOptions::default()
        };
        let permit = self.start_permit(instance).await;
        let exec = self.create_exec_in(instance, &query.container, config).await?;
        let options = StartExecOptions { detach: false, tty, output_capacity: None };
        let started = self.start_exec(&exec, Some(options), permit).await?;
        let StartExecResults::Attached { output, mut input } = started else { return Ok(None) };
        if let Some(size) = query.terminal {
            self.resize(&exec, size).await;
        }
        let _ = tell.send(FromExec::Started).await;
        let hear = async {
            while let Some(word) = said.recv().await {
                match word {
                    ToExec::Input(bytes) => write_input(&mut input, &bytes).await,
                    ToExec::InputEnds => end_input(&mut input, tty).await,
                    ToExec::Resize(size) => self.resize(&exec, size).await,
                }
            }
        };
        let is_running = || async {
            let seen = self.call("exec", READ_DEADLINE, |it| it.inspect_exec(&exec)).await;
            seen.is_ok_and(|it| it.running == Some(true))
        };
        let forwarded = tokio::select! {
            forwarded = forward(output, tell, is_running) => Some(forwarded),
            () = hear => None,
            // Notice a disconnect even while a write to stdin is blocked.
            () = tell.closed() => None,
        };
        let (code, pid) = self.exec_result(&exec, matches!(forwarded, Some(Ok(())))).await;
        self.kill_tagged(instance, &marked.tag, pid).await;
        match forwarded {
            Some(Err(reason)) => Err(Error::Unavailable(format!("the output is incomplete: {reason}"))),
            _ => Ok(code),
        }
    }

    /// Resizes the terminal, ignoring errors.
    async fn resize(&self, exec: &str, TerminalSize { width, height }: TerminalSize) {
        let size = ResizeExecOptions { width, height };
        let _ = self.call("exec", READ_DEADLINE, |it| it.resize_exec(exec, size)).await;
    }

    /// Returns the exit code, if the command has exited, and its PID.
    async fn exec_result(&self, exec: &str, has_ended: bool) -> (Option<i64>, Option<i32>) {
        let deadline = Instant::now() + EXIT_CODE_TIMEOUT;
        loop {
            let seen = self.call("exec", READ_DEADLINE, |it| it.inspect_exec(exec)).await.unwrap_or_default();
            let pid = seen.pid.and_then(|it| i32::try_from(it).ok()).filter(|it| *it > 0);
            if !has_ended || seen.running != Some(true) || Instant::now() > deadline {
                return (seen.exit_code.filter(|_| has_ended && seen.running == Some(false)), pid);
            }
            sleep(Duration::from_millis(10)).await;
        }
    }
}

/// Ignores errors, because a command may stop reading and keep running.
pub(super) async fn write_input(input: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) {
    let _ = input.write_all(bytes).await;
    let _ = input.flush().await;
}

pub(super) async fn end_input(input: &mut (impl AsyncWrite + Unpin), is_terminal: bool) {
    // Closing a terminal would kill the command and lose its remaining output.
    if is_terminal {
        write_input(input, &[END_OF_INPUT]).await;
    } else {
        let _ = input.shutdown().await;
    }
}
