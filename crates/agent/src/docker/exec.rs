//! A command inside of a container that somebody talks to.

use super::inside::UNREAPED;
use super::output::forward;
use super::{Docker, Error, READ_DEADLINE};
use crate::processes;
use bollard::exec::{CreateExecOptions, ResizeExecOptions, StartExecOptions, StartExecResults};
use model::protocol::{ExecQuery, FromExec, TerminalSize, ToExec, is_container_name};
use std::time::Duration;
use tokio::io::AsyncWriteExt as _;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

/// The engine closes the output of a command before it knows its exit code, some milliseconds.
const CODE_WITHIN: Duration = Duration::from_secs(2);

/// Terminals that are like this are understood by all programs, and by the web UI.
const TERM: &str = "TERM=xterm-256color";

/// What Ctrl-D types: to who reads a terminal, that nothing more comes.
const END_OF_INPUT: u8 = 4;

impl Docker {
    /// Whether the operator lets users run commands inside of containers.
    pub(crate) fn allows_exec(&self) -> bool {
        self.inner.place.grants.allow_exec()
    }

    /// Runs a command inside of a container until it ends, or until nobody talks to it any more; then it is ended, with all
    /// that came of it. Returns its exit code; none where nobody waited for it.
    pub(crate) async fn exec(
        &self,
        query: &ExecQuery,
        mut said: mpsc::Receiver<ToExec>,
        tell: &mpsc::Sender<FromExec>,
    ) -> Result<Option<i64>, Error> {
        let instance = query.instance;
        if !is_container_name(&query.container) {
            return Err(Error::Refused { status: 404, message: "there is no container of this name".to_owned() });
        }
        if self.inner.inside.has_no_room(instance) {
            let message = format!("too many processes of earlier commands are left in it; {UNREAPED}");
            return Err(Error::Refused { status: 409, message });
        }
        let marked = self.inner.inside.mark();
        let tty = query.terminal.is_some();
        let mut env = vec![format!("{}={}", processes::MARK, marked.mark)];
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
        let exec = self.make_inside(instance, &query.container, config).await?;
        let options = StartExecOptions { detach: false, tty, output_capacity: None };
        let started = self.call("exec", READ_DEADLINE, |it| it.start_exec(&exec, Some(options))).await?;
        let StartExecResults::Attached { output, mut input } = started else { return Ok(None) };
        if let Some(size) = query.terminal {
            self.resize(&exec, size).await;
        }
        let _ = tell.send(FromExec::Started).await;
        let hear = async {
            while let Some(word) = said.recv().await {
                match word {
                    // A program may stop to read, and go on.
                    ToExec::Input(bytes) => {
                        let _ = input.write_all(&bytes).await;
                        let _ = input.flush().await;
                    }
                    // A terminal that is hung up ends what runs in it; nobody is there to read the rest.
                    ToExec::InputEnds if tty => {
                        let _ = input.write_all(&[END_OF_INPUT]).await;
                        let _ = input.flush().await;
                    }
                    ToExec::InputEnds => drop(input.shutdown().await),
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
            // Also while it takes no input, and what is there for it waits.
            () = tell.closed() => None,
        };
        let (code, pid) = self.end_of_exec(&exec, matches!(forwarded, Some(Ok(())))).await;
        self.clear_inside(instance, &marked.mark, pid).await;
        match forwarded {
            Some(Err(reason)) => Err(Error::Away(format!("the output is incomplete: {reason}"))),
            _ => Ok(code),
        }
    }

    /// What cannot be resized goes on as it is.
    async fn resize(&self, exec: &str, TerminalSize { width, height }: TerminalSize) {
        let size = ResizeExecOptions { width, height };
        let _ = self.call("exec", READ_DEADLINE, |it| it.resize_exec(exec, size)).await;
    }

    /// The exit code of what has ended, and the number of its first process.
    async fn end_of_exec(&self, exec: &str, has_ended: bool) -> (Option<i64>, Option<i32>) {
        let deadline = Instant::now() + CODE_WITHIN;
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
