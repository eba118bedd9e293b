//! Passes stdin to a one-off command, and gives the command a terminal.
//!
//! A pipe connects only once it has something to send. A CI job whose stdin stays open therefore needs no WebSocket,
//! and outlasts a leader change.

use super::output::Output;
use crate::client::remote::{Request, Socket};
use crate::client::session::Session;
use crate::client::stdio::{self, Input};
use crate::error::{Error, Kind, Result};
use crate::output::table::Tone;
use crate::platform::{self, RawMode};
use clap::Args;
use serde_json::{Map, Value};
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};
use wire::settings::{self, AppSettings};
use wire::v3::ExecResult;
use wire::{v2, v3};

/// How many polls a slow program gets to write to the pipe before a cluster that cannot pass input runs without it.
const INPUT_POLLS: u32 = 30;

/// How often attaching may fail. It also fails between the command's exit and the report of that.
const FAILURES_MAX: u32 = 50;

const UNSUPPORTED: &str = "the cluster has servers or agents that are too old to pass input to the command";

/// How a one-off command gets its input.
#[derive(Clone, Debug, Args)]
pub(super) struct InputOptions {
    /// Allocate a terminal; the default if stdin and stdout are terminals
    #[arg(short, long, requires = "command", conflicts_with_all = ["detach", "no_stdin"])]
    tty: bool,
    /// Do not allocate a terminal
    #[arg(short = 'T', long, conflicts_with = "tty")]
    no_tty: bool,
    /// Do not forward stdin, for scripts that read it themselves
    #[arg(short, long)]
    no_stdin: bool,
    /// Fail if the cluster is too old to forward stdin, even if there is no input yet
    #[arg(short, long, requires = "command", conflicts_with_all = ["detach", "no_stdin"])]
    interactive: bool,
}

/// The input of a run.
#[derive(Default)]
pub(super) struct Attachment {
    /// The input, until a connection has taken it.
    input: Option<Input>,
    is_supported: bool,
    has_terminal: bool,
    upload: Option<JoinHandle<Result<ExecResult>>>,
    n_failures: u32,
}

impl InputOptions {
    /// Starts to read stdin. Fails if there is input that the cluster cannot pass on.
    pub(super) async fn open(&self, session: &mut Session<'_>) -> Result<Attachment> {
        let is_required = self.tty || self.interactive;
        if self.no_stdin || (session.is_interactive() && platform::is_in_background() && !is_required) {
            return Ok(Attachment::default());
        }
        let input = Input::read(session.take_stdin());
        let is_supported = is_supported(session).await?;
        if !is_supported {
            let deadline = Instant::now() + session.intervals().poll * INPUT_POLLS;
            while input.is_idle() && !session.is_interactive() && Instant::now() < deadline {
                sleep(Duration::from_millis(5)).await;
            }
            if is_required || input.has_data() {
                return Err(unsupported().detail("the command was not run"));
            }
            if input.is_idle() {
                session.note_toned("warning: ", Tone::Busy, &format!("{UNSUPPORTED}, so it runs without stdin"));
            }
        }
        let has_terminal = self.tty || (is_supported && is_terminal(session) && !self.no_tty);
        let is_needed = has_terminal || (!input.has_ended() && (is_supported || !session.is_interactive()));
        Ok(Attachment { input: is_needed.then_some(input), is_supported, has_terminal, ..Attachment::default() })
    }

    /// Warns if a run that takes no input was given some.
    pub(super) fn warn_if_ignored(&self, session: &mut Session<'_>) {
        if !self.no_stdin && !session.is_interactive() && platform::has_unread_input() {
            let warning = "stdin is ignored; only `ekiden run APP -- COMMAND` without `--detach` passes input on";
            session.note_toned("warning: ", Tone::Busy, warning);
        }
    }
}

impl Attachment {
    /// Makes a job wait for this input.
    pub(super) fn prepare(&self, job: &mut Map<String, Value>) {
        if self.input.is_none() || !self.is_supported {
            return;
        }
        let declared = AppSettings::DECLARED;
        settings::set(job, &declared.job_stdin, "true");
        job.insert("tty".to_owned(), self.has_terminal.into());
        if let Some(size) = platform::terminal_size().filter(|_| self.has_terminal) {
            settings::set(job, &declared.terminal_width, size.width.to_string());
            settings::set(job, &declared.terminal_height, size.height.to_string());
        }
    }

    /// Returns whether output must wait for the session, in which the user's terminal is in raw mode.
    pub(super) const fn awaits_terminal(&self) -> bool {
        self.has_terminal && self.input.is_some() && self.n_failures == 0
    }

    /// Connects if the job runs. A pipe is then sent in the background, and a terminal is served until it closes.
    pub(super) async fn poll(
        &mut self,
        session: &mut Session<'_>,
        job: &str,
        output: Option<&mut Output>,
    ) -> Result<()> {
        if let Some(upload) = self.upload.take_if(|upload| upload.is_finished()) {
            return confirm(upload.await.unwrap_or_else(|_| Ok(ExecResult::default()))?);
        }
        let is_idle = self.input.as_ref().is_none_or(Input::is_idle);
        let shows_terminal = self.has_terminal && self.n_failures < FAILURES_MAX;
        if self.input.is_none() || !self.is_supported || (is_idle && !shows_terminal) {
            return Ok(());
        }
        let mut socket = match connect(session, job).await {
            Ok(Some(socket)) => socket,
            Ok(None) => return Ok(()),
            Err(err) if matches!(err.kind, Kind::Unreachable | Kind::Temporary) => return Ok(()),
            Err(err) if self.n_failures >= FAILURES_MAX => return Err(err.detail("the command cannot get its input")),
            Err(_) => {
                self.n_failures += 1;
                return Ok(());
            }
        };
        let Some(mut input) = self.input.take() else { return Ok(()) };
        let Some(output) = output.filter(|_| self.has_terminal) else {
            self.upload =
                Some(tokio::spawn(async move { stdio::relay(&mut socket, &mut input, false, |_, _| Ok(())).await }));
            return Ok(());
        };
        let raw = is_terminal(session).then(RawMode::enable).flatten();
        let mut offset = 0;
        let print = |_, bytes: &[u8]| session.raw(output.printed.rest_of(&mut offset, bytes));
        let ended = stdio::relay(&mut socket, &mut input, raw.is_some(), print).await?;
        if ended.exit_code.is_none() && !input.is_used {
            // No input was lost, so the command continues.
            self.n_failures += 1;
            self.input = Some(input);
            return Ok(());
        }
        confirm(ended)
    }

    /// Fails if the finished command could not have read its input. A command may exit without reading it.
    pub(super) async fn finish(self, session: &Session<'_>) -> Result<()> {
        if let Some(upload) = self.upload {
            if upload.is_finished() {
                return confirm(upload.await.unwrap_or_else(|_| Ok(ExecResult::default()))?);
            }
            upload.abort();
        }
        // A node with an older agent may have joined since the start.
        if self.input.is_some_and(|input| input.has_data()) && !(self.is_supported && is_supported(session).await?) {
            return Err(unsupported().detail("the command ran without its input"));
        }
        Ok(())
    }
}

fn is_terminal(session: &Session<'_>) -> bool {
    session.is_interactive() && session.draws_data_in_place() && session.is_human_readable()
}

async fn is_supported(session: &Session<'_>) -> Result<bool> {
    let caller = session.request_optional::<v3::Session>(Request::get("/v3/session")).await?;
    // For a caller without access, the next request has the better error.
    Ok(caller.is_some_and(|(caller, _)| caller.can_attach || (caller.needs_token && caller.role.is_none())))
}

fn unsupported() -> Error {
    Error::new(Kind::Unexpected, UNSUPPORTED)
        .hint("upgrade the cluster, use `ekiden exec`, or pass `--no-stdin` if the command needs no input")
}

/// Returns `None` while the job has no running container.
async fn connect(session: &Session<'_>, job: &str) -> Result<Option<Socket>> {
    let (list, _) = session.request::<v2::TaskList>(Request::get(format!("/v2/apps{job}/tasks"))).await?;
    let Some(task) = list.tasks.iter().find(|task| task.state == "TASK_RUNNING") else { return Ok(None) };
    session.socket(&Request::get(format!("/v3/instances/{}/attach", task.id))).await.map(Some)
}

fn confirm(ended: ExecResult) -> Result<()> {
    if ended.exit_code == Some(0) {
        return Ok(());
    }
    let why = ended.message.unwrap_or_else(|| "the connection was lost".to_owned());
    let err = Error::new(Kind::Unexpected, format!("the command's input is incomplete: {why}"));
    Err(err.hint("the command is stopped; check what it has done before you run it again"))
}
