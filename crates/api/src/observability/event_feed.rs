//! `GET /v3/events` and `GET /v3/deployments/{deployment}/events`: human-readable event streams.
//!
//! Every server serves these from its own log, so a leader change does not end a stream. A client can resume on any
//! server with `Last-Event-ID`. If events it missed are no longer available, it gets a reset event or the deployment's
//! current status.

use crate::context::Api;
use crate::deployments::manage::{find, id, is_known_locally, report, wait_until_finished};
use crate::shared::event_cache::Position;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::response::streamed;
use crate::transport::subscribers::Subscription;
use crate::transport::times::parse_time_ns;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use cluster::{DeploymentId, Event, PathId, Principal, State, Timestamp};
use control::{EventBatch, EventItem};
use futures::FutureExt;
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream, StreamExt};
use http::StatusCode;
use std::collections::{BTreeSet, VecDeque};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use wire::{time, v3};

/// The ID of a deployment's final event. A client that resumes with it has seen everything.
const END: &str = "end";
/// Effectively no timeout.
const NO_TIMEOUT: Duration = Duration::from_hours(24 * 365);
/// Delay before resubscribing after this server loses leadership.
const RESUBSCRIBE_DELAY: Duration = Duration::from_millis(100);
/// How long a lagging server waits to catch up.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);
/// The largest allowed `tail`.
const TAIL_MAX: usize = 10_000;

/// Streams a deployment's events.
pub(crate) async fn deployment_events(api: &Api, request: &Request) -> Result<Response, Error> {
    if !request.accepts("text/event-stream") {
        return Err(Error::NotAcceptable);
    }
    let id = id(request)?;
    let last = request.headers.get("last-event-id").map(|it| it.to_str().unwrap_or_default());
    if last == Some(END) {
        // Browsers keep reconnecting until they get a 204.
        return Ok(StatusCode::NO_CONTENT.into_response());
    }
    let resume = last.map(Position::from_last_event_id).transpose()?;
    if !is_known_locally(api, id).await? {
        // This server may be lagging, so check with a linearizable read.
        find(&*api.state().await?, id)?;
    }
    let state = api.local_state().await?;
    let apps = find(&state, id)?.changes.keys().map(ToString::to_string).collect();
    let first = resume.map_or_else(|| id.index(), |it| it.index);
    let (own, until) = (api.clone(), Instant::now() + NO_TIMEOUT);
    let end = async move { wait_until_finished(&own, id, until).await }.boxed();
    let about = FeedSubject::Deployment { id, name: id.to_string(), apps, is_over: false };
    let mut reader = FeedSubscriber::new(api, request, about, first.saturating_sub(1), end)?;
    reader.resume = resume;
    Ok(reader.into_response())
}

/// `GET /v3/events?app=&node=&type=&since=&tail=&after=&follow=`
pub(crate) async fn cluster_events(api: &Api, request: &Request) -> Result<Response, Error> {
    let is_lines = request.preference(&["text/event-stream"]).is_none();
    if is_lines && !request.accepts("application/x-ndjson") && !request.accepts("application/json") {
        return Err(Error::NotAcceptable);
    }
    let FeedParams { filter, tail, after, follow } = parse_params(api, request)?;
    let looks_back = !follow || tail.is_some() || filter.since.is_some();
    // Include all acknowledged changes. Without a leader, fall back to the local state.
    let _ = tokio::time::timeout(CATCH_UP_TIMEOUT, api.state()).await;
    let unheard_of = api.latest_index_if_ahead(after).await;
    let after = unheard_of.map(Position::after).or(after);
    let from = match (unheard_of, after) {
        (Some(newest), _) => newest,
        // An entry can hold several events, so request the last entry again.
        (None, Some(after)) => after.index.saturating_sub(1),
        (None, None) if looks_back => 0,
        (None, None) => api.local_state().await?.index(),
    };
    let mut reader =
        FeedSubscriber::new(api, request, FeedSubject::Cluster(filter), from, futures::future::pending().boxed())?;
    (reader.resume, reader.is_lines) = (after, is_lines);
    if let Some(through) = unheard_of {
        reader.push_item(EventItem::Gap { through });
    }
    // A resuming client must not miss any events.
    reader.catch_up(if after.is_some() { usize::MAX } else { tail.unwrap_or(TAIL_MAX) });
    reader.is_done |= !follow;
    Ok(reader.into_response())
}

/// The parameters of `GET /v3/events`.
struct FeedParams {
    filter: EventFilter,
    tail: Option<usize>,
    after: Option<Position>,
    follow: bool,
}

/// Parses the parameters, reporting all errors together.
fn parse_params(api: &Api, request: &Request) -> Result<FeedParams, Error> {
    let (mut wrong, given) = (Vec::new(), &request.query);
    let mut filter = EventFilter { node: given.first("node").map(str::to_owned), ..EventFilter::default() };
    match given.first("app").map(PathId::parse) {
        Some(Err(error)) => wrong.push(format!("parameter 'app': {error}")),
        it => filter.below = it.and_then(Result::ok),
    }
    for kind in given.all("type") {
        if render::EVENT_TYPES.contains(&kind) {
            filter.kinds.insert(kind.to_owned());
        } else {
            wrong.push(format!("parameter 'type' must be one of {}; got '{kind}'", render::EVENT_TYPES.join(", ")));
        }
    }
    if let Some(text) = given.first("since") {
        let now_ns = api.control.now().0.saturating_mul(1_000_000);
        filter.since = parse_time_ns(text, now_ns).map(|it| Timestamp(it / 1_000_000));
        if filter.since.is_none() {
            wrong.push(format!(
                "parameter 'since' must be a timestamp such as 2026-11-28T12:00:00Z or a duration such as 10m; got \
                 '{text}'"
            ));
        }
    }
    let tail = given.first("tail").map(str::parse::<usize>);
    if tail.as_ref().is_some_and(|it| it.as_ref().map_or(true, |n| *n > TAIL_MAX)) {
        wrong.push(format!("parameter 'tail' must be a number up to {TAIL_MAX}"));
    }
    let last = request.headers.get("last-event-id").and_then(|it| it.to_str().ok());
    let after = last.or_else(|| given.first("after")).map(Position::from_last_event_id).transpose()?;
    let follow = given.flag("follow", false)?;
    if wrong.is_empty() {
        Ok(FeedParams { filter, tail: tail.and_then(Result::ok), after, follow })
    } else {
        Err(Error::Argument(wrong.join("; ")))
    }
}

/// The subject of a stream.
enum FeedSubject {
    /// One deployment and the instances of its apps.
    Deployment {
        id: DeploymentId,
        name: String,
        apps: BTreeSet<String>,
        /// Set once it has finished, after which its apps' events are excluded.
        is_over: bool,
    },
    /// All events that match the filter.
    Cluster(EventFilter),
}

/// An event filter. The default matches everything.
#[derive(Default)]
struct EventFilter {
    /// Matches this app, or this group and its contents.
    below: Option<PathId>,
    node: Option<String>,
    kinds: BTreeSet<String>,
    since: Option<Timestamp>,
}

impl EventFilter {
    fn matches(&self, at: Timestamp, event: &Event, reported: &v3::ClusterEvent) -> bool {
        self.since.is_none_or(|it| at >= it)
            && (self.kinds.is_empty() || self.kinds.contains(&reported.kind))
            && self.node.as_ref().is_none_or(|it| reported.node.as_ref() == Some(it))
            && self.below.as_ref().is_none_or(|it| render::is_about(event, it))
    }
}

/// One client's stream.
struct FeedSubscriber {
    api: Api,
    subject: FeedSubject,
    /// The position that the client resumes after.
    resume: Option<Position>,
    items: BoxStream<'static, EventItem>,
    /// The index of the last entry processed.
    last: u64,
    /// Resolves when the deployment has finished and its diagnostics have arrived.
    end: BoxFuture<'static, Option<Arc<State>>>,
    ready: VecDeque<Bytes>,
    /// Whether to send JSON lines instead of server-sent events.
    is_lines: bool,
    is_done: bool,
    heartbeat: tokio::time::Interval,
    slot: Subscription,
}

impl FeedSubscriber {
    fn new(
        api: &Api,
        request: &Request,
        subject: FeedSubject,
        from: u64,
        end: BoxFuture<'static, Option<Arc<State>>>,
    ) -> Result<Self, Error> {
        let mut reader = Self {
            api: api.clone(),
            subject,
            resume: None,
            items: api.control.events(Some(from)),
            last: from,
            end,
            ready: VecDeque::new(),
            is_lines: false,
            is_done: false,
            heartbeat: tokio::time::interval(api.config.heartbeat),
            slot: api.readers.subscribe(request.address, request.connection.clone())?,
        };
        reader.heartbeat.reset();
        Ok(reader)
    }

    fn into_response(self) -> Response {
        let kind = if self.is_lines { "application/x-ndjson" } else { "text/event-stream;charset=UTF-8" };
        let frames = stream::unfold(self, |mut reader| async move {
            reader.slot.mark_caught_up();
            let frame = reader.next().await?;
            reader.slot.mark_sent(reader.last);
            Some((Ok::<_, Infallible>(frame), reader))
        });
        streamed(kind, frames)
    }

    /// Returns the next bytes to send, or `None` at the end.
    async fn next(&mut self) -> Option<Bytes> {
        loop {
            if let Some(text) = self.ready.pop_front() {
                return Some(text);
            }
            if self.is_done {
                return None;
            }
            tokio::select! {
                biased;
                () = self.api.shutdown.cancelled() => return None,
                () = self.slot.evicted() => return None,
                item = self.items.next() => if let Some(item) = item {
                    self.on_item(item).await;
                } else {
                    tokio::time::sleep(RESUBSCRIBE_DELAY).await;
                    self.items = self.api.control.events(Some(self.last));
                },
                state = &mut self.end => {
                    self.is_done = true;
                    self.finish(&*state?);
                }
                _ = self.heartbeat.tick() => return Some(Bytes::from_static(b"\r\n")),
            }
        }
    }

    async fn on_item(&mut self, item: EventItem) {
        let is_gap = matches!(item, EventItem::Gap { .. });
        self.push_item(item);
        if let FeedSubject::Deployment { id, .. } = self.subject
            && is_gap
            && let Ok(state) = self.api.local_state().await
            && let Ok(deployment) = report(&self.api, &state, id)
        {
            self.push("state", &Position::after(self.last).to_string(), &deployment);
        }
    }

    fn push_item(&mut self, item: EventItem) {
        match item {
            EventItem::Batch(batch) => self.push_batch(&batch),
            EventItem::Gap { through } => {
                self.last = through;
                // Only a resuming client needs to know about the gap.
                if self.resume.is_some() && matches!(self.subject, FeedSubject::Cluster(_)) {
                    let (at, message) =
                        (time::print(self.api.control.now()), "older events are no longer kept".to_owned());
                    let event =
                        v3::ClusterEvent { kind: "reset".to_owned(), at, message, ..v3::ClusterEvent::default() };
                    self.push("reset", &Position::after(through).to_string(), &event);
                }
            }
            // The client reconnects and resumes.
            EventItem::Lagged => self.is_done = true,
        }
    }

    fn push_batch(&mut self, batch: &EventBatch) {
        self.last = batch.index;
        for (event, n) in batch.events.iter().zip(0..) {
            let position = Position { index: batch.index, event: n, part: 0 };
            if self.resume.is_some_and(|it| position <= it) {
                continue;
            }
            let Some(reported) = render::cluster_event(event) else { continue };
            let is_wanted = match &mut self.subject {
                FeedSubject::Cluster(wanted) => wanted.matches(batch.time, event, &reported),
                FeedSubject::Deployment { name, apps, is_over, .. } => {
                    let is_own = reported.deployment.as_ref() == Some(name);
                    let ends = is_own && reported.kind == render::DEPLOYMENT_ENDED;
                    *is_over |= ends;
                    let is_of_app =
                        || reported.instance.is_some() && reported.app.as_ref().is_some_and(|it| apps.contains(it));
                    // The final `result` event reports the outcome.
                    !*is_over && (is_own || is_of_app())
                }
            };
            if !is_wanted {
                continue;
            }
            let by = matches!(batch.principal, Principal::User { .. }).then(|| batch.principal.requester().to_string());
            let event = v3::ClusterEvent { at: time::print(batch.time), by, ..reported };
            self.push(&event.kind, &position.to_string(), &event);
        }
    }

    /// Queues the last `n_max` events that are already available. Events are published before the state that includes
    /// them.
    fn catch_up(&mut self, n_max: usize) {
        while let Some(Some(item)) = self.items.next().now_or_never() {
            self.push_item(item);
            self.ready.drain(..self.ready.len().saturating_sub(n_max));
        }
    }

    /// Queues the deployment's result.
    fn finish(&mut self, state: &State) {
        self.catch_up(usize::MAX);
        if let FeedSubject::Deployment { id, .. } = &self.subject
            && let Ok(deployment) = report(&self.api, state, *id)
        {
            self.push("result", END, &deployment);
        }
    }

    fn push(&mut self, name: &str, id: &str, data: &impl serde::Serialize) {
        let Ok(data) = serde_json::to_string(data) else { return };
        let text =
            if self.is_lines { data + "\n" } else { format!("event: {name}\r\nid: {id}\r\ndata: {data}\r\n\r\n") };
        self.ready.push_back(text.into());
    }
}
