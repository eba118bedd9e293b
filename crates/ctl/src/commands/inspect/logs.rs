//! `ekiden logs`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::client::sse::Event;
use crate::client::stream::Stream;
use crate::commands::short_names;
use crate::error::{Error, Kind, Result};
use crate::output::table::Tone;
use crate::text;
use clap::Args;
use serde_json::{Value, json};
use wire::v3::{LogLines, LoggedLine};

/// The number of past lines to print with `--follow`.
const TAIL_WHEN_FOLLOWING: &str = "100";

/// The colors that distinguish instances.
const TONES: [Tone; 4] = [Tone::Good, Tone::Busy, Tone::Bad, Tone::Plain];

/// Print container logs in time order, including those of exited containers.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Logs {
    /// The app, pod or group, such as /demo/web [default: the project in this directory]
    #[arg(value_parser = text::id)]
    pub(crate) id: Option<String>,
    /// Stream new lines until Ctrl-C
    #[arg(short, long)]
    follow: bool,
    /// Show only the last N lines [default: 100 with --follow, otherwise all]; without N, the same as --follow
    #[arg(short = 'n', long, value_name = "N", num_args = 0..=1, default_missing_value = "")]
    tail: Option<String>,
    /// Show only lines since this time: 10m, 2h or 2026-11-28T12:00:00Z
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// Show only lines before this time
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    /// Show only lines that match this regular expression
    #[arg(short = 'e', long, value_name = "REGEX")]
    grep: Option<String>,
    /// Show only lines that do not match --grep
    #[arg(short = 'v', long, requires = "grep")]
    invert: bool,
    /// Show only this stream
    #[arg(long, value_parser = ["stdout", "stderr"])]
    stream: Option<String>,
    /// Show only this instance, by task ID; repeatable
    #[arg(short, long = "instance", value_name = "TASK")]
    instances: Vec<String>,
    /// Show only this container of a pod
    #[arg(short, long, value_name = "NAME")]
    container: Option<String>,
    /// Show the apps that this deployment changes, since it started
    #[arg(long, value_name = "ID", conflicts_with = "id")]
    deployment: Option<String>,
    /// Prefix each line with its timestamp
    #[arg(short, long, alias = "times")]
    timestamps: bool,
    /// Do not prefix lines with their instance
    #[arg(long)]
    no_names: bool,
    /// Do not escape terminal control characters
    #[arg(long)]
    raw: bool,
}

const AFTER_HELP: &str = "\
A node keeps an instance's logs for a week after it exits, or as configured in the agent's [diagnostics] section. A \
broken stream reconnects and resumes after the last line. `-o json` prints each line as one line of JSON.";

impl Logs {
    /// Selects all logs of a deployment's instances.
    pub(crate) fn for_deployment(id: &str) -> Self {
        Self {
            id: None,
            follow: false,
            tail: None,
            since: None,
            until: None,
            grep: None,
            invert: false,
            stream: None,
            instances: Vec::new(),
            container: None,
            deployment: Some(id.to_owned()),
            timestamps: false,
            no_names: true,
            raw: false,
        }
    }

    /// Prints the lines that arrived since the last call.
    pub(crate) async fn print_new(&self, session: &mut Session<'_>, lines: &mut Stream) -> Result<()> {
        let print = |session: &mut Session<'_>, event: &Event| {
            let lines: LogLines = serde_json::from_str(&event.data).unwrap_or_default();
            self.print(session, &lines, &mut Vec::new())
        };
        lines.read(session, &self.request(), print).await
    }

    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let is_bare_tail = self.tail.as_deref() == Some("");
        let logs = if is_bare_tail { Self { follow: true, tail: None, ..self.clone() } } else { self.clone() };
        if self.id.is_some() || self.deployment.is_some() || !self.instances.is_empty() {
            return logs.print_all(session).await;
        }
        let id = short_names::local_scope(session).ok_or_else(|| {
            Error::new(Kind::Usage, "no app given, and this directory has no app file with a project")
                .hint("name an app or group, as in `ekiden logs /demo/web`; `ekiden app list` lists them")
        })?;
        Self { id: Some(id), ..logs }.print_all(session).await
    }

    async fn print_all(&self, session: &mut Session<'_>) -> Result<()> {
        let request = Self { instances: self.full_task_ids(session).await?, ..self.clone() }.request();
        let (mut known, mut n_lines) = (Vec::new(), 0);
        let print = |session: &mut Session<'_>, event: &Event| {
            let lines: LogLines = serde_json::from_str(&event.data).unwrap_or_default();
            n_lines += lines.lines.len();
            self.print(session, &lines, &mut known)
        };
        Stream::new(self.follow, None).read(session, &request, print).await?;
        if n_lines > 0 {
            return Ok(());
        }
        if let Some(id) = &self.id {
            ensure_exists(session, id).await?;
        }
        session.note("no log lines");
        Ok(())
    }

    /// Returns the requested instances, expanding short IDs from the running tasks.
    async fn full_task_ids(&self, session: &Session<'_>) -> Result<Vec<String>> {
        let mut ids = self.instances.clone();
        for id in ids.iter_mut().filter(|it| !it.contains('-')) {
            *id = crate::commands::apps::task::find(session, id).await?.0.id;
        }
        Ok(ids)
    }

    fn request(&self) -> Request {
        let tail = self.tail.as_deref().or_else(|| self.follow.then_some(TAIL_WHEN_FOLLOWING));
        let some = [
            // As a group, the ID of an app or pod selects only that app or pod.
            ("group", self.id.as_deref()),
            ("deployment", self.deployment.as_deref()),
            ("container", self.container.as_deref()),
            ("since", self.since.as_deref()),
            ("until", self.until.as_deref()),
            ("tail", tail),
            ("stream", self.stream.as_deref()),
            ("grep", self.grep.as_deref()),
        ];
        let given = some.into_iter().filter_map(|(name, value)| Some((name, value?)));
        let request = given.fold(Request::get("/v3/logs"), |it, (name, value)| it.with(name, value));
        let request = self.instances.iter().fold(request, |it, id| it.with("instance", id));
        request.with_flag("follow", self.follow).with_flag("invert", self.invert)
    }

    fn print(&self, session: &mut Session<'_>, lines: &LogLines, known: &mut Vec<String>) -> Result<()> {
        let mut out = String::new();
        if session.is_json() {
            return print_json(session, lines);
        }
        for it in &lines.lines {
            let row = [&*it.time, &it.instance, &it.node, &it.stream, &it.text];
            if session.csv_row(&["time", "instance", "node", "stream", "text"], &row)? {
                continue;
            }
            if self.timestamps {
                out += &session.paint(Tone::Muted, &format!("{} ", it.time));
            }
            if !self.no_names {
                out += &session.paint(tone(known, it), &format!("{} ", self.prefix(session, it)));
            }
            out += &if self.raw { it.text.clone() } else { printable(&it.text) };
            out.push('\n');
        }
        session.data(&out)?;
        for it in &lines.notices {
            session.note(&it.message);
        }
        Ok(())
    }

    /// Returns a line's prefix: its instance, preceded by the app unless only that app was requested.
    fn prefix(&self, session: &Session<'_>, line: &LoggedLine) -> String {
        let instance = name(session, line);
        let app = match self.id.as_deref().map(text::app_id) {
            // A full task ID starts with the app's ID.
            _ if session.is_wide() => None,
            Some(id) => line.app.strip_prefix(id.trim_end_matches('/')).and_then(|it| it.strip_prefix('/')),
            None => (self.instances.len() != 1).then_some(line.app.as_str()),
        };
        match app {
            Some(app) => format!("{app} {instance}"),
            None => instance,
        }
    }
}

/// Escapes the control characters of a line, except tabs.
fn printable(line: &str) -> String {
    line.split('\t').map(text::line).collect::<Vec<_>>().join("\t")
}

fn print_json(session: &mut Session<'_>, lines: &LogLines) -> Result<()> {
    session.json_lines(&lines.lines)?;
    session.json_lines(lines.notices.iter().map(|it| json!({ "notice": it })))
}

/// Returns the name of a line's instance.
fn name(session: &Session<'_>, it: &LoggedLine) -> String {
    let id = if session.is_wide() { it.instance.as_str() } else { text::short_id(&it.instance) };
    match &it.container {
        Some(container) => format!("{id}/{container}"),
        None => id.to_owned(),
    }
}

/// Returns a stable color for a line's instance.
fn tone(known: &mut Vec<String>, it: &LoggedLine) -> Tone {
    let at = known.iter().position(|known| *known == it.instance).unwrap_or_else(|| {
        known.push(it.instance.clone());
        known.len() - 1
    });
    TONES[at % TONES.len()]
}

/// Fails unless an app, pod or group has this ID.
pub(crate) async fn ensure_exists(session: &Session<'_>, id: &str) -> Result<()> {
    let id = text::app_id(id);
    for kind in ["apps", "pods", "groups"] {
        if session.request_optional::<Value>(Request::get(format!("/v2/{kind}{id}"))).await?.is_some() {
            return Ok(());
        }
    }
    let err = Error::new(Kind::NotFound, format!("no app, pod or group named {id}, and no data for one"));
    Err(err.hint("list apps with `ekiden app list`"))
}
