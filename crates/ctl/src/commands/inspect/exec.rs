//! `ekiden exec`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::client::stdio::{self, Input};
use crate::error::{Error, Kind, Result};
use crate::platform::{self, RawMode};
use crate::text;
use clap::Args;
use wire::v2;
use wire::v3::TerminalSize;

/// Run a command in a container. The default command is a shell.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Exec {
    /// An app, to use its newest healthy instance, or a task ID or its suffix
    #[arg(value_name = "APP|TASK", value_parser = text::id)]
    pub(crate) id: String,
    /// The container, for a pod
    #[arg(short, long, value_name = "NAME")]
    container: Option<String>,
    /// Run as this user in the container: a name, a UID or UID:group
    #[arg(short, long, value_name = "USER")]
    user: Option<String>,
    /// Allocate a terminal; the default if stdin and stdout are terminals
    #[arg(short, long)]
    tty: bool,
    /// Do not allocate a terminal
    #[arg(short = 'T', long, conflicts_with = "tty")]
    no_tty: bool,
    /// Do not forward stdin, for scripts that read it themselves
    #[arg(short, long)]
    no_stdin: bool,
    /// Accepted for compatibility with `docker exec` and `kubectl exec`; stdin is forwarded by default
    #[arg(short, long, hide = true)]
    interactive: bool,
    /// The command and its arguments, preferably after `--`
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, value_name = "COMMAND")]
    command: Vec<String>,
}

const AFTER_HELP: &str = "\
Exits with the command's exit code. Enable it with `ekiden cluster settings set --exec`. Each session is recorded as \
an event; see `ekiden cluster events --type instance-entered`.

  ekiden exec /pay/api                         open a shell
  ekiden exec /pay/db -- psql -U pay < a.sql   pipe a file to a command
";

impl Exec {
    /// Returns `ekiden exec APP -- COMMAND`.
    pub(crate) fn of(app: String, command: Vec<String>) -> Self {
        let (container, user) = (None, None);
        Self { id: app, container, user, tty: false, no_tty: false, no_stdin: false, interactive: false, command }
    }

    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let instance = instance(session, &self.id).await?;
        let is_terminal = session.is_interactive() && session.draws_data_in_place();
        let tty = self.tty || (is_terminal && !self.no_tty);
        let size = platform::terminal_size().filter(|_| is_terminal);
        let mut socket = session.socket(&self.request(&instance, tty, size)).await?;
        let raw = if tty && is_terminal { RawMode::enable() } else { None };
        let mut input = Input::read(if self.no_stdin { Box::new(std::io::empty()) } else { session.take_stdin() });
        let print = |is_stderr, bytes: &[u8]| if is_stderr { session.raw_error(bytes) } else { session.raw(bytes) };
        let ended = stdio::relay(&mut socket, &mut input, raw.is_some(), print).await;
        drop(raw);
        let ended = ended.map_err(|it| it.fail_on_closed_pipe("the command is stopped if it was still running"))?;
        match (ended.exit_code, ended.message) {
            (Some(0), _) => Ok(()),
            (Some(code), _) => Err(Error::new(Kind::ChildExit(code.clamp(1, 255) as u8), "")),
            (None, why) => {
                Err(Error::new(Kind::Unreachable, why.unwrap_or_else(|| "the connection was lost".to_owned()))
                    .hint("the command was terminated"))
            }
        }
    }

    fn request(&self, instance: &str, tty: bool, size: Option<TerminalSize>) -> Request {
        let request = Request::get(format!("/v3/instances/{instance}/exec")).with_flag("tty", tty);
        let request = self.command.iter().fold(request, |it, word| it.with("command", word));
        let size = size.map(|it| [("width", it.width), ("height", it.height)]).into_iter().flatten();
        let request = size.fold(request, |it, (name, n)| it.with(name, n.to_string()));
        let named = [("container", &self.container), ("user", &self.user)];
        let named = named.into_iter().filter_map(|(name, value)| Some((name, value.as_ref()?)));
        named.fold(request, |it, (name, value)| it.with(name, value))
    }
}

/// Resolves an app or the end of a task ID to an instance ID.
pub(super) async fn instance(session: &Session<'_>, typed: &str) -> Result<String> {
    let (tasks, _) = session.request::<v2::TaskList>(Request::get("/v2/tasks")).await?;
    let app = text::app_id(typed);
    // A name such as `db` can also be the suffix of an unrelated task's ID.
    if !typed.starts_with('/') && !tasks.tasks.iter().any(|it| it.app_id == app) {
        let ids = || tasks.tasks.iter().map(|it| &it.id).filter(|it| it.ends_with(typed));
        match (ids().next(), ids().count()) {
            (Some(id), 1) => return Ok(id.clone()),
            (Some(_), n) => {
                return Err(Error::new(Kind::Usage, format!("`{typed}` is ambiguous: it matches {n} tasks")));
            }
            (None, _) => {}
        }
    }
    let running = tasks.tasks.iter().filter(|it| it.app_id == app && it.state == "TASK_RUNNING");
    let is_healthy = |it: &v2::Task| it.health_check_results.iter().flatten().all(|it| it.alive);
    let best = running.max_by_key(|it| (is_healthy(it), it.started_at.clone()));
    if let Some(best) = best {
        return Ok(best.id.clone());
    }
    let pod = Request::get(format!("/v2/pods{app}::status"));
    if let Some((pod, _)) = session.request_optional::<v2::PodStatus>(pod).await? {
        let best = pod.instances.iter().filter(|it| matches!(it.status.as_str(), "STABLE" | "DEGRADED"));
        if let Some(best) = best.max_by_key(|it| (it.status == "STABLE", it.status_since.clone())) {
            return Ok(best.id.clone());
        }
    }
    super::logs::ensure_exists(session, &app).await?;
    if super::status::is_sleeping(session, &app).await {
        let err = Error::new(Kind::NotFound, format!("{app} is sleeping"));
        return Err(err.hint(format!("wake it with `ekiden app start {app} --wait`")));
    }
    let err = Error::new(Kind::NotFound, format!("{app} has no running instances"));
    Err(err
        .hint(format!("run `ekiden explain {app}` for the cause, or `ekiden logs {app}` for the last instance's logs")))
}
