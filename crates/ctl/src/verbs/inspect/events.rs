//! `ekiden events`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::client::sse::Event;
use crate::client::stream::Stream;
use crate::error::Result;
use crate::text;
use clap::Args;
use serde_json::Value;
use wire::v3;

/// Print what happened, one event a line.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Events {
    /// Only what is about this app, pod or group, or about what is in it
    #[arg(value_parser = text::id)]
    pub(crate) id: Option<String>,
    /// Print what happens from now on, until Ctrl-C; without it, what is remembered
    #[arg(short, long)]
    follow: bool,
    /// Only the last so many; with --follow, and then what comes
    #[arg(short = 'n', long, value_name = "N")]
    tail: Option<u32>,
    /// Only what happened then or later: 10m, 2h, or 2026-11-28T12:00:00Z
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// Only what happened on this node
    #[arg(long, value_name = "NODE", value_parser = text::id)]
    node: Option<String>,
    /// Only events of this type, such as `node-lost`; may be given more than once
    #[arg(short, long = "type", value_name = "TYPE")]
    types: Vec<String>,
    /// Begin behind the event of this id; `-o wide` prints ids
    #[arg(long, value_name = "ID")]
    after: Option<String>,
}

const AFTER_HELP: &str = "\
With --follow a stream that breaks is opened again, on whichever server answers, behind the last event that came. \
`-o json` prints each event as one line of JSON. Marathon's events are at `GET /v2/events`.";

impl Events {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let id = self.id.as_ref().map(|it| text::app_id(it));
        let tail = self.tail.map(|it| it.to_string());
        let some = [("app", &id), ("node", &self.node), ("since", &self.since), ("tail", &tail)];
        let given = some.into_iter().filter_map(|(name, value)| Some((name, value.as_ref()?)));
        let request = given.fold(Request::get("/v3/events"), |it, (name, value)| it.with(name, value));
        let request = self.types.iter().fold(request, |it, kind| it.with("type", kind));
        let request = request.with_flag("follow", self.follow);
        Stream::new(self.follow, self.after.clone()).read(session, &request, print).await
    }
}

fn print(session: &mut Session<'_>, event: &Event) -> Result<()> {
    let data: Value = serde_json::from_str(&event.data).unwrap_or_default();
    if event.name == "reset" {
        session.note(data["message"].as_str().unwrap_or_default());
        return Ok(());
    }
    if session.is_json() {
        return session.json_lines([data]);
    }
    let told: v3::ClusterEvent = serde_json::from_value(data).unwrap_or_default();
    let id = event.id.as_deref().unwrap_or("-");
    let about = about(&told);
    if session.csv_row(&["id", "time", "event", "about"], &[id, &told.at, &told.kind, &about])? {
        return Ok(());
    }
    let id = if session.is_wide() { format!("{id}  ") } else { String::new() };
    let line = format!("{id}{}  {}  {about}", session.moment(&told.at), told.kind);
    session.data(&(text::line(&line).into_owned() + "\n"))
}

/// What it is about, and what became of it: `/web  on vm-1  it runs`.
fn about(it: &v3::ClusterEvent) -> String {
    let subject = it.instance.as_ref().or(it.app.as_ref()).or(it.deployment.as_ref());
    let node = it.node.as_ref().map(|node| if subject.is_some() { format!("on {node}") } else { node.clone() });
    let by = it.by.as_ref().map(|by| format!("by {by}"));
    let parts = [subject.cloned(), node, Some(it.message.clone()), by];
    parts.into_iter().flatten().filter(|it| !it.is_empty()).collect::<Vec<_>>().join("  ")
}
