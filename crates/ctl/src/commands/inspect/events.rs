//! `ekiden cluster events`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::client::sse::Event;
use crate::client::stream::Stream;
use crate::error::Result;
use crate::text;
use clap::Args;
use serde_json::Value;
use wire::v3;

/// Print cluster events, one per line.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Events {
    /// Show only events for this app, pod or group and its contents
    #[arg(value_parser = text::id)]
    pub(crate) id: Option<String>,
    /// Stream new events until Ctrl-C, instead of printing past ones
    #[arg(short, long)]
    follow: bool,
    /// Show only the last N past events; with --follow, then stream new ones
    #[arg(short = 'n', long, value_name = "N")]
    tail: Option<u32>,
    /// Show only events since this time: 10m, 2h or 2026-11-28T12:00:00Z
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// Show only events on this node
    #[arg(long, value_name = "NODE", value_parser = text::id)]
    node: Option<String>,
    /// Show only events of this type, such as `node-lost`; repeatable
    #[arg(short, long = "type", value_name = "TYPE")]
    types: Vec<String>,
    /// Start after the event with this ID; `-o wide` prints IDs
    #[arg(long, value_name = "ID")]
    after: Option<String>,
}

const AFTER_HELP: &str = "\
With --follow, a broken stream reconnects to any available server and resumes after the last event. `-o json` prints \
each event as one line of JSON. For Marathon's events, use `GET /v2/events`.";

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
    let reported: v3::ClusterEvent = serde_json::from_value(data).unwrap_or_default();
    let id = event.id.as_deref().unwrap_or("-");
    let about = describe(&reported);
    if session.csv_row(&["id", "time", "event", "about"], &[id, &reported.at, &reported.kind, &about])? {
        return Ok(());
    }
    let id = if session.is_wide() { format!("{id}  ") } else { String::new() };
    let line = format!("{id}{}  {}  {about}", session.format_time(&reported.at), reported.kind);
    session.data(&(text::line(&line).into_owned() + "\n"))
}

/// Formats an event's subject, node, message and user.
fn describe(it: &v3::ClusterEvent) -> String {
    let subject = it.instance.as_ref().or(it.app.as_ref()).or(it.deployment.as_ref());
    let node = it.node.as_ref().map(|node| if subject.is_some() { format!("on {node}") } else { node.clone() });
    let by = it.by.as_ref().map(|by| format!("by {by}"));
    let parts = [subject.cloned(), node, Some(it.message.clone()), by];
    parts.into_iter().flatten().filter(|it| !it.is_empty()).collect::<Vec<_>>().join("  ")
}
