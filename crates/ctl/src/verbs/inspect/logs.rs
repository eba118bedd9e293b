//! `ekiden logs`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::client::sse::Event;
use crate::client::stream::Stream;
use crate::error::{Error, Kind, Result};
use crate::output::table::Tone;
use crate::text;
use clap::Args;
use serde_json::{Value, json};
use wire::v3::{LogLines, LoggedLine};

/// Who follows sees so many lines from before.
const TAIL_WHEN_FOLLOWING: &str = "100";

/// Instances are told apart by these, in turns.
const TONES: [Tone; 4] = [Tone::Good, Tone::Busy, Tone::Bad, Tone::Plain];

/// Print what containers wrote, also those that are gone, in the order of time.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Logs {
    /// The app, pod or group, such as /demo/web
    #[arg(value_parser = text::id, required_unless_present_any = ["deployment", "instances"])]
    pub(crate) id: Option<String>,
    /// Also print what comes from now on, until Ctrl-C
    #[arg(short, long)]
    follow: bool,
    /// Only the last lines; 100 with --follow, otherwise all
    #[arg(short = 'n', long, value_name = "N")]
    tail: Option<String>,
    /// Only what was written then or later: 10m, 2h, or 2026-11-28T12:00:00Z
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// Only what was written before that
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    /// Only lines in which this regular expression is found
    #[arg(short = 'e', long, value_name = "REGEX")]
    grep: Option<String>,
    /// Only lines in which it is not found
    #[arg(short = 'v', long, requires = "grep")]
    invert: bool,
    /// Only what was written there
    #[arg(long, value_parser = ["stdout", "stderr"])]
    stream: Option<String>,
    /// Only of this instance, by its task's id; may be given more than once
    #[arg(short, long = "instance", value_name = "TASK")]
    instances: Vec<String>,
    /// Of a pod: only of this container
    #[arg(short, long, value_name = "NAME")]
    container: Option<String>,
    /// Of the apps that a deployment changes, since it began
    #[arg(long, value_name = "ID", conflicts_with = "id")]
    deployment: Option<String>,
    /// Begin each line with its time
    #[arg(short, long)]
    times: bool,
    /// Do not say which instance a line is of
    #[arg(long)]
    no_names: bool,
    /// Leave lines as they are, with all that moves a terminal
    #[arg(long)]
    raw: bool,
}

const AFTER_HELP: &str = "\
What an instance wrote is kept on its node for a day after its end, or as long as the agent's [evidence] says. A stream \
that breaks is opened again behind the last line that came. `-o json` prints each line as one line of JSON.";

impl Logs {
    /// All that a deployment's instances write.
    pub(crate) fn of_deployment(id: &str) -> Self {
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
            times: false,
            no_names: true,
            raw: false,
        }
    }

    /// Prints what has come since the last time.
    pub(crate) async fn print_new(&self, session: &mut Session<'_>, lines: &mut Stream) -> Result<()> {
        let tell = |session: &mut Session<'_>, event: &Event| {
            let lines: LogLines = serde_json::from_str(&event.data).unwrap_or_default();
            self.print(session, &lines, &mut Vec::new())
        };
        lines.read(session, &self.request(), tell).await
    }

    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let request = Self { instances: self.full_task_ids(session).await?, ..self.clone() }.request();
        let (mut known, mut n_lines) = (Vec::new(), 0);
        let tell = |session: &mut Session<'_>, event: &Event| {
            let lines: LogLines = serde_json::from_str(&event.data).unwrap_or_default();
            n_lines += lines.lines.len();
            self.print(session, &lines, &mut known)
        };
        Stream::new(self.follow, None).read(session, &request, tell).await?;
        if n_lines > 0 {
            return Ok(());
        }
        if let Some(id) = &self.id {
            exists(session, id).await?;
        }
        session.note("no lines");
        Ok(())
    }

    /// The requested instances. A short id, as printed before each line, is completed from the running tasks.
    async fn full_task_ids(&self, session: &Session<'_>) -> Result<Vec<String>> {
        let mut ids = self.instances.clone();
        for id in ids.iter_mut().filter(|it| !it.contains('-')) {
            *id = crate::verbs::apps::task::find(session, id).await?.0.id;
        }
        Ok(ids)
    }

    fn request(&self) -> Request {
        let tail = self.tail.as_deref().or_else(|| self.follow.then_some(TAIL_WHEN_FOLLOWING));
        let some = [
            // An app or a pod is all that there is in the group of its name.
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
            if self.times {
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

    /// The source of a line: its instance, after the app's name unless only that app was requested.
    fn prefix(&self, session: &Session<'_>, line: &LoggedLine) -> String {
        let instance = name(session, line);
        let app = match self.id.as_deref().map(text::app_id) {
            // A full task id starts with the app's id.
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

/// Which instance a line is of.
fn name(session: &Session<'_>, it: &LoggedLine) -> String {
    let id = if session.is_wide() { it.instance.as_str() } else { text::short_id(&it.instance) };
    match &it.container {
        Some(container) => format!("{id}/{container}"),
        None => id.to_owned(),
    }
}

/// The same for all lines of an instance.
fn tone(known: &mut Vec<String>, it: &LoggedLine) -> Tone {
    let at = known.iter().position(|known| *known == it.instance).unwrap_or_else(|| {
        known.push(it.instance.clone());
        known.len() - 1
    });
    TONES[at % TONES.len()]
}

/// Says so where nothing of this name is there, whose lines or measurements they might have been.
pub(crate) async fn exists(session: &Session<'_>, id: &str) -> Result<()> {
    let id = text::app_id(id);
    for kind in ["apps", "pods", "groups"] {
        if session.ask_if_there::<Value>(Request::get(format!("/v2/{kind}{id}"))).await?.is_some() {
            return Ok(());
        }
    }
    let err = Error::new(Kind::NotFound, format!("there is no app, pod or group {id}, and nothing of one"));
    Err(err.hint("`ekiden app list` shows what there is"))
}
