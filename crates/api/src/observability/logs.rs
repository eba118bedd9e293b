//! `GET /v3/logs`: container logs, merged across instances and nodes. Includes removed containers.
//!
//! The format is plain text, NDJSON or server-sent events. Clients can read the whole log, its tail, or follow it.

use crate::context::Api;
use crate::observability::log_merge::{Line, LogBatch, LogCursors, MergedLogs};
use crate::transport::error::{Error, Missing};
use crate::transport::request::Request;
use crate::transport::response::streamed;
use crate::transport::subscribers::Subscription;
use crate::transport::times::parse_time_ns;
use axum::response::Response;
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use bytes::Bytes;
use cluster::{AppId, DeploymentId, InstanceId, PathId, Stream};
use futures::stream;
use http::{HeaderValue, header};
use model::pattern;
use model::protocol::LogQuery;
use std::convert::Infallible;
use std::fmt::Write as _;
use std::io::Write as _;
use std::time::Duration;
use wire::{time, v3};

/// Maximum value of `tail`.
const TAIL_MAX: u64 = 10_000;
/// Longer cursors are not sent, because clients return them in a size-limited header.
const CURSOR_BYTES_MAX: usize = 8 << 10;
/// Heartbeat interval while following.
const HEARTBEAT: Duration = Duration::from_secs(5);
/// Maximum number of apps, and of instances, in one query.
const FILTERS_MAX: usize = 1_000;

/// Output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LogFormat {
    /// Plain lines, optionally prefixed with the timestamp or instance.
    Text { times: bool, names: bool },
    /// One JSON object per line.
    Json,
    /// Server-sent events, each with a batch of lines.
    Events,
}

/// `GET /v3/logs`
pub(crate) async fn get(api: &Api, request: &Request) -> Result<Response, Error> {
    let (form, kind) = negotiate_format(request)?;
    let query = query(api, request).await?;
    if query.exact && matches!(form, LogFormat::Text { .. }) {
        let problem = "parameter 'exact' requires the header 'Accept: application/x-ndjson' or 'text/event-stream'";
        return Err(Error::Argument(problem.to_owned()));
    }
    let download = request.query.first("download");
    let gzip = match download {
        None | Some("plain" | "") => false,
        Some("gz") => true,
        Some(other) => {
            return Err(Error::Argument(format!("parameter 'download' must be plain or gz, got '{other}'")));
        }
    };
    if gzip && query.follow {
        return Err(Error::Argument("parameter 'download=gz' cannot be combined with 'follow'".to_owned()));
    }
    // Followers count toward the event subscriber limit.
    let subscription =
        query.follow.then(|| api.readers.subscribe(request.address, request.connection.clone())).transpose()?;
    let name = download.map(|_| file_name(&query, form, gzip));
    let teller = LogStream {
        lines: MergedLogs::new(api.control.clone(), query),
        negotiate_format: form,
        subscription,
        api: api.clone(),
    };
    let encoder = gzip.then(|| flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default()));
    let body = stream::unfold(Some((teller, encoder)), |rest| async move {
        let (mut teller, mut encoder) = rest?;
        loop {
            let Some(text) = teller.next().await else {
                let end = encoder?.finish().ok()?;
                return Some((Ok::<_, Infallible>(Bytes::from(end)), None));
            };
            let Some(packed) = &mut encoder else { return Some((Ok(text), Some((teller, encoder)))) };
            packed.write_all(&text).ok()?;
            if !packed.get_ref().is_empty() {
                let out = std::mem::take(packed.get_mut());
                return Some((Ok(out.into()), Some((teller, encoder))));
            }
        }
    });
    let mut response = streamed(if gzip { "application/gzip" } else { kind }, body);
    let headers = response.headers_mut();
    if let Some(name) = name
        && let Ok(value) = HeaderValue::from_str(&format!("attachment; filename=\"{name}\""))
    {
        headers.insert(header::CONTENT_DISPOSITION, value);
    }
    if gzip {
        // The client should save the file compressed.
        headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("identity"));
    }
    Ok(response)
}

fn negotiate_format(request: &Request) -> Result<(LogFormat, &'static str), Error> {
    let named = |kind| request.preference(&[kind]);
    if named("text/event-stream").is_some() {
        return Ok((LogFormat::Events, "text/event-stream;charset=UTF-8"));
    }
    if named("application/x-ndjson").is_some() || named("application/json").is_some() {
        return Ok((LogFormat::Json, "application/x-ndjson"));
    }
    if !request.accepts("text/plain") {
        return Err(Error::NotAcceptable);
    }
    let (times, names) = (request.query.flag("times", false)?, request.query.flag("names", false)?);
    Ok((LogFormat::Text { times, names }, "text/plain;charset=UTF-8"))
}

fn file_name(query: &LogQuery, form: LogFormat, gzip: bool) -> String {
    let app = query.apps.first().map(|it| it.joined("_"));
    let group = query.group.as_ref().map(|it| it.to_string().trim_start_matches('/').replace('/', "_"));
    let name = app.or(group).filter(|it| !it.is_empty()).unwrap_or_else(|| "all".to_owned());
    format!("{name}.{}{}", if form == LogFormat::Json { "ndjson" } else { "log" }, if gzip { ".gz" } else { "" })
}

/// Parses the query and reports all errors together.
async fn query(api: &Api, request: &Request) -> Result<LogQuery, Error> {
    let mut wrong = Vec::new();
    let given = &request.query;
    let mut query = LogQuery { container: given.first("container").map(str::to_owned), ..LogQuery::default() };
    for text in given.all("app").take(FILTERS_MAX) {
        match AppId::parse(text) {
            Ok(id) => query.apps.push(id),
            Err(error) => wrong.push(format!("parameter 'app': {error}")),
        }
    }
    if let Some(text) = given.first("group") {
        match PathId::parse(text) {
            Ok(id) => query.group = Some(id),
            Err(error) => wrong.push(format!("parameter 'group': {error}")),
        }
    }
    for text in given.all("instance").take(FILTERS_MAX) {
        match text.parse::<InstanceId>().or_else(|_| render::parse_task_id(text).map(|it| it.1)) {
            Ok(id) => query.instances.push(id),
            Err(_) => wrong.push(format!("parameter 'instance' must be a task ID or an instance ID, got '{text}'")),
        }
    }
    let now_ns = api.control.now().0.saturating_mul(1_000_000);
    for (name, at) in [("since", &mut query.since_ns), ("until", &mut query.until_ns)] {
        match given.first(name).map(|it| parse_time_ns(it, now_ns)) {
            Some(None) => wrong.push(format!(
                "parameter '{name}' must be a timestamp such as 2026-11-28T12:00:00Z or a duration such as 10m, got \
                 '{}'",
                given.first(name).unwrap_or_default()
            )),
            it => *at = it.flatten(),
        }
    }
    match given.first("tail").map(str::parse::<u64>) {
        None => {}
        Some(Ok(n)) if n <= TAIL_MAX => query.tail = Some(n),
        _ if given.first("tail") == Some("all") => {}
        Some(_) => wrong.push(format!("parameter 'tail' must be a number up to {TAIL_MAX}, or all")),
    }
    query.stream = match given.first("stream") {
        None => None,
        Some("stdout") => Some(Stream::Stdout),
        Some("stderr") => Some(Stream::Stderr),
        Some(other) => {
            wrong.push(format!("parameter 'stream' must be stdout or stderr, got '{other}'"));
            None
        }
    };
    if let Some(text) = given.first("grep") {
        match pattern::LogSearch::new(text) {
            Ok(_) => query.pattern = Some(text.to_owned()),
            Err(unusable) => wrong.push(format!("parameter 'grep': {unusable}")),
        }
    }
    query.follow = given.flag("follow", false)?;
    query.invert = given.flag("invert", false)?;
    query.exact = given.flag("exact", false)?;
    let has_line_filter = ["tail", "until", "stream", "grep"].iter().any(|it| given.first(it).is_some());
    if query.exact && (query.follow || has_line_filter) {
        wrong
            .push("parameter 'exact' cannot be combined with 'follow', 'tail', 'until', 'stream' or 'grep'".to_owned());
    }
    let place = request.headers.get("last-event-id").and_then(|it| it.to_str().ok()).or_else(|| given.first("after"));
    if let Some(text) = place {
        match parse_cursor(text) {
            Some(places) => query.after = places,
            None => {
                wrong.push("Last-Event-ID or parameter 'after' must be an event ID from this stream".to_owned());
            }
        }
    }
    if !wrong.is_empty() {
        return Err(Error::Argument(wrong.join("; ")));
    }
    if let Some(text) = given.first("deployment") {
        let state = api.state().await?;
        let deployment = text.parse::<DeploymentId>().ok().and_then(|it| state.deployment(it));
        let deployment = deployment
            .ok_or_else(|| Error::NotFound(Missing::Deployment, format!("There is no deployment '{text}'")))?;
        query.apps.extend(deployment.changes.keys().cloned());
        // Exclude lines from before the deployment.
        query.since_ns = query.since_ns.or(Some(deployment.version.0.saturating_mul(1_000_000)));
    }
    if query.apps.is_empty() && query.group.is_none() && query.instances.is_empty() {
        let what = "specify at least one of the parameters 'app', 'group', 'deployment' and 'instance'";
        return Err(Error::Argument(what.to_owned()));
    }
    Ok(query)
}

fn parse_cursor(text: &str) -> Option<LogCursors> {
    rmp_serde::from_slice(&URL_SAFE_NO_PAD.decode(text).ok()?).ok()
}

fn render_cursor(places: &LogCursors) -> Option<String> {
    let text = URL_SAFE_NO_PAD.encode(rmp_serde::to_vec(places).ok()?);
    (text.len() <= CURSOR_BYTES_MAX).then_some(text)
}

/// The log stream of one client.
struct LogStream {
    lines: MergedLogs,
    negotiate_format: LogFormat,
    subscription: Option<Subscription>,
    api: Api,
}

impl LogStream {
    /// Returns the next chunk, or `None` at the end.
    async fn next(&mut self) -> Option<Bytes> {
        loop {
            let gone = async {
                match &self.subscription {
                    Some(it) => it.evicted().await,
                    None => std::future::pending().await,
                }
            };
            let output = tokio::select! {
                () = self.api.shutdown.cancelled() => return None,
                () = gone => return None,
                output = self.lines.next() => output?,
                // An SSE comment keeps the connection alive.
                () = tokio::time::sleep(HEARTBEAT), if self.negotiate_format == LogFormat::Events => {
                    return Some(Bytes::from_static(b": \r\n\r\n"));
                }
            };
            let text = self.render(&output);
            if !text.is_empty() {
                return Some(text.into());
            }
        }
    }

    fn render(&self, reported: &LogBatch) -> Vec<u8> {
        match self.negotiate_format {
            LogFormat::Text { times, names } => text(reported, times, names).into_bytes(),
            LogFormat::Json => {
                let mut out = Vec::new();
                for it in &reported.lines {
                    serde_json::to_writer(&mut out, &line(it)).expect("wire types serialize");
                    out.push(b'\n');
                }
                for notice in notices(reported) {
                    serde_json::to_writer(&mut out, &v3::LogNoticeLine { notice }).expect("wire types serialize");
                    out.push(b'\n');
                }
                out
            }
            LogFormat::Events => {
                let lines = reported.lines.iter().map(line).collect();
                let data = v3::LogLines { lines, notices: notices(reported) };
                let data = serde_json::to_string(&data).expect("wire types serialize");
                let id = render_cursor(self.lines.cursors()).map(|it| format!("id: {it}\r\n")).unwrap_or_default();
                format!("event: lines\r\n{id}data: {data}\r\n\r\n").into_bytes()
            }
        }
    }
}

fn line(it: &Line) -> v3::LoggedLine {
    let source = &it.from.source;
    v3::LoggedLine {
        time: time::print_nanos(it.entry.time_ns),
        app: it.from.app.to_string(),
        instance: render::task_id(&it.from.app, source.instance),
        container: (!source.container.is_empty()).then(|| source.container.clone()),
        node: it.node.to_string(),
        stream: it.entry.stream.name().to_owned(),
        text: it.entry.text.clone(),
        data: it.entry.data.as_ref().map(|it| STANDARD.encode(it)),
        last: it.entry.last,
    }
}

fn text(reported: &LogBatch, times: bool, names: bool) -> String {
    let mut out = String::new();
    for it in &reported.lines {
        if times {
            let _ = write!(out, "{} ", time::print_nanos(it.entry.time_ns));
        }
        if names {
            let source = &it.from.source;
            let container = if source.container.is_empty() { "" } else { "/" };
            let _ = write!(out, "{}{container}{} ", render::task_id(&it.from.app, source.instance), source.container);
        }
        out.push_str(&it.entry.text);
        out.push('\n');
    }
    for it in notices(reported) {
        let _ = writeln!(out, "[ekiden] {}", it.message);
    }
    out
}

fn notices(reported: &LogBatch) -> Vec<v3::LogNotice> {
    let skipped = reported.skipped.iter().map(|it| {
        let lines = it.lines.map_or_else(|| "some lines".to_owned(), |n| format!("{n} lines"));
        v3::LogNotice {
            message: format!("skipped {lines} of {}: {}", it.source.instance, it.reason),
            instance: Some(it.source.instance.to_string()),
            node: None,
            lines: it.lines,
        }
    });
    let failed = reported.failed.iter().map(|(node, reason)| v3::LogNotice {
        message: format!("lines from node {node} may be missing: {reason}"),
        instance: None,
        node: Some(node.to_string()),
        lines: None,
    });
    skipped.chain(failed).collect()
}
