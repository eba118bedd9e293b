//! `ekiden explain`.

use super::problem::report;
use super::status;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change::failure_lines;
use crate::error::{Error, Kind, Result};
use crate::follow::{diagnosis_lines, repeats};
use crate::text;
use clap::Args;
use serde_json::{Value, json};
use std::fmt::Write as _;
use wire::codes::Code;
use wire::v3::{AppStatus, Autoscaling, Explanation, FailureDiagnostics, StatusExplanation};

/// The number of nodes to list. The others are rejected for the same reasons.
const NODES_MAX: usize = 10;

/// The number of past scalings to list.
const SCALINGS_MAX: usize = 5;

/// Explain the status of an app, deployment, instance or node, or the meaning of an error or problem code.
#[derive(Clone, Debug, Args)]
pub struct Explain {
    /// An app or pod such as /demo/web, a deployment or instance ID, a node name, or a code such as E0142 or
    /// node-lost, which works offline
    #[arg(value_name = "WHAT", value_parser = text::id)]
    pub(crate) id: String,
}

/// The API paths that an argument may refer to.
enum Subject {
    /// An app or pod.
    App(String),
    /// Candidates, of which the first that exists is used.
    Any(Vec<String>),
}

impl Subject {
    fn of(typed: &str) -> Self {
        let app = format!("/v3/apps{}/explain", text::app_id(typed));
        // A task ID starts with the app's path, with underscores for slashes, and a dot.
        let is_id = |it: &str| it.len() == 36 && it.bytes().all(|it| it.is_ascii_hexdigit() || it == b'-');
        let (_, last) = typed.rsplit_once('.').unwrap_or(("", typed));
        if typed.starts_with('/') {
            Self::App(app)
        } else if is_id(last) {
            let kinds = ["deployments", "instances"];
            Self::Any(kinds.iter().map(|kind| format!("/v3/{kind}/{typed}/explain")).collect())
        } else {
            Self::Any(vec![format!("/v3/nodes/{typed}/explain"), app])
        }
    }
}

impl Explain {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        if let Some(code) = Code::parse(&self.id) {
            return error(session, code);
        }
        if let Some(kind) = wire::problem_kinds::Kind::parse(&self.id) {
            let page = kind.declaration().runbook;
            let value = json!({ "code": kind.code(), "title": kind.title(), "page": page });
            return if session.is_json() { session.json(&value) } else { session.data(page) };
        }
        if self.id.strip_prefix('E').is_some_and(|it| it.parse::<u32>().is_ok()) {
            let err = Error::new(Kind::NotFound, format!("unknown error code {}", self.id));
            return Err(err.hint(
                "if a server returned it, this CLI is older than the server; compare them with `ekiden version`",
            ));
        }
        let paths = match Subject::of(&self.id) {
            Subject::App(path) => vec![path],
            Subject::Any(paths) => paths,
        };
        for path in paths {
            let Some((response, _)) = session.request_optional::<Value>(Request::get(path)).await? else { continue };
            if session.is_json() {
                return session.json(&response);
            }
            let subject = response.get(if response["kind"] == "node" { "id" } else { "app" });
            let subject = subject.and_then(Value::as_str).map(str::to_owned);
            let text = match serde_json::from_value::<Explanation>(response.clone()) {
                Ok(it) => app(session, &it),
                Err(_) => format_explanation(
                    session,
                    &serde_json::from_value(response).map_err(|err| unexpected_response(&err))?,
                ),
            };
            let mut page = Page(text);
            if let Some(id) = subject {
                let list = report::fetch_or_unchecked(session, if id.starts_with('/') { &id } else { "/" }).await;
                page.problems(list, &id);
            }
            return session.data(&page.0);
        }
        let what = format!("no app, pod, deployment, instance or node named `{}`", self.id);
        Err(Error::new(Kind::NotFound, what).hint("run `ekiden status` for an overview"))
    }
}

fn unexpected_response(err: &serde_json::Error) -> Error {
    Error::new(Kind::Unexpected, format!("unexpected response from the server: {err}"))
        .hint("check that this is an Ekiden server, and compare versions with `ekiden version`")
}

/// Prints the documentation of an error code.
fn error(session: &mut Session<'_>, code: Code) -> Result<()> {
    if session.is_json() {
        let (title, hint, page) = (code.title(), code.hint(), code.page());
        return session.json(&json!({ "code": code.name(), "title": title, "hint": hint, "page": page }));
    }
    session.data(code.page())
}

/// Formats an app's status, its causes and suggested fixes.
pub(crate) fn app(session: &Session<'_>, it: &Explanation) -> String {
    let how = session.paint(status::tone(&it.how.status), &status::status_text(&it.how));
    let since = text::age(session.now_ms(), &it.how.since);
    let mut page = Page(format!("{}  {how}  for {since}\n", text::line(&it.app)));
    if let Some(restarts) = status::restarts(session, &it.how) {
        page.line(&format!("restarts: {restarts}"));
    }
    let prefix = format!("{}: ", it.app);
    for line in diagnosis_lines(it.diagnosis.as_slice(), false) {
        page.line(&line);
    }
    let is_repeated = |sentence: &str| it.evidence.as_ref().is_some_and(|failure| repeats(sentence, failure));
    for sentence in it.waiting.iter().filter(|it| !is_repeated(it)) {
        page.line(sentence.strip_prefix(&prefix).unwrap_or(sentence));
    }
    for step in &it.recovery {
        let subject = if step.id == it.app { String::new() } else { format!("{}: ", step.id) };
        page.line(&format!("{subject}{}", step.message));
        page.line(&format!("next: {}", step.advice));
    }
    for certificate in &it.certificates {
        let reason = certificate.message.as_ref().map(|message| format!(": {message}")).unwrap_or_default();
        page.line(&format!("the certificate for {} is {}{reason}", certificate.name, certificate.status));
    }
    for node in it.nodes.iter().take(NODES_MAX) {
        page.line(&format!("{}: {}", node.node, node.detail));
    }
    if it.nodes.len() > NODES_MAX {
        page.line(&format!("and {} more nodes", it.nodes.len() - NODES_MAX));
    }
    if let Some(closest) = &it.closest {
        page.line(&format!("closest: {} lacks {}", closest.node, closest.lacks.join(", ")));
    }
    match &it.evidence {
        Some(failure) if failure.app == it.app && !causes_status(failure, &it.how) => {
            let FailureDiagnostics { at, node, message, task, .. } = failure;
            page.line(&format!("earlier failure, {} ago on {node}: {message}", text::age(session.now_ms(), at)));
            if !failure.lines.is_empty() {
                page.line(&format!("  see its last log lines with `ekiden explain {task}`"));
            }
        }
        current => page.evidence(current.as_ref()),
    }
    for (n, it) in it.suggestions.iter().enumerate() {
        page.line(&format!("{}: {}", if n == 0 { "it would be placed with" } else { "or with" }, it.what));
        if let Some(command) = &it.command {
            page.line(&format!("  {command}"));
        }
    }
    for finding in it.canary.iter().flat_map(wire::v3::Canary::findings) {
        page.line(finding);
    }
    if let Some(autoscaling) = &it.autoscaling {
        page.autoscaling(autoscaling, session.now_ms());
    }
    page.0
}

/// Returns whether a failure is part of the app's present status, and not one that it has recovered from.
fn causes_status(failure: &FailureDiagnostics, status: &AppStatus) -> bool {
    matches!(status.status.as_str(), "crash-looping" | "delayed" | "failed") || failure.at >= status.since
}

/// Formats the explanation of a deployment, instance or node.
fn format_explanation(session: &Session<'_>, it: &StatusExplanation) -> String {
    let tone = match it.status.as_str() {
        "healthy" | "succeeded" => status::tone("running"),
        "starting" | "ending" => status::tone("deploying"),
        other => status::tone(other),
    };
    let since = it.since.as_ref().map(|it| format!("  for {}", text::age(session.now_ms(), it))).unwrap_or_default();
    let (kind, id) = (text::line(&it.kind), text::line(&it.id));
    let mut page = Page(format!("{kind} {id}  {}{since}\n", session.paint(tone, &it.status)));
    for it in &it.because {
        page.line(it);
    }
    page.evidence(it.evidence.as_ref());
    for it in &it.next {
        page.line(&format!("next: {it}"));
    }
    page.0
}

/// Indented lines under a heading.
struct Page(String);

impl Page {
    fn line(&mut self, line: &str) {
        writeln!(self.0, "  {}", text::block(line.trim_end()).replace('\n', "\n      "))
            .expect("writing to a String cannot fail");
    }

    /// Adds the problems of an app or node, without the fixes that the page already has.
    fn problems(&mut self, mut list: wire::v3::ProblemList, id: &str) {
        let own_command = format!("ekiden explain {id}");
        let is_new = |fix: &wire::v3::ProblemFix| {
            let advice = fix.description.rsplit("; ").next().unwrap_or_default();
            fix.command.as_ref() != Some(&own_command) && !self.0.contains(advice)
        };
        for cause in &mut list.problems {
            cause.fixes.retain(is_new);
            cause.effects.iter_mut().for_each(|effect| effect.fixes.retain(is_new));
        }
        for line in report::lines_about(&list, id) {
            self.line(&line);
        }
    }

    fn autoscaling(&mut self, it: &Autoscaling, now_ms: u64) {
        let Autoscaling { min, max, interval_seconds, .. } = it;
        self.line(&format!("autoscaling between {min} and {max} instances, every {interval_seconds}s"));
        let latest = it.latest.iter().filter(|it| it.from == it.to);
        for decision in latest.chain(it.history.iter().take(SCALINGS_MAX)) {
            self.line(&format!("  {} ago: {}", text::age(now_ms, &decision.at), decision.message));
            for reading in decision.readings.iter().filter(|_| decision.from > 0) {
                self.line(&format!("    {}", reading.message));
            }
        }
    }

    fn evidence(&mut self, it: Option<&FailureDiagnostics>) {
        for it in it.iter().flat_map(|it| failure_lines(it)) {
            self.line(&it);
        }
    }
}
