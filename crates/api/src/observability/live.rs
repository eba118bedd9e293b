//! `GET /v3/stream`: a snapshot of the cluster followed by changes, over one connection, for the UI and dashboards.
//!
//! The stream carries current state, not events, so a slow or reconnecting client receives only the latest state. Each
//! server serves it from its local state.

use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::handlers::streamed;
use crate::transport::readers::Seated;
use crate::transport::request::Request;
use axum::response::Response;
use bytes::Bytes;
use cluster::scheduling::status::{self, Word};
use cluster::{AppId, ClusterId, Deployment, DeploymentId, Event, Moment, NodeId, State, Timestamp};
use control::{ControlPlane, EventItem};
use futures::stream::{self, BoxStream, StreamExt};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;
use tokio::time::{Instant, Interval, interval, sleep, sleep_until, timeout};
use wire::{to_wire, v3};

/// Changes within this window are sent together.
const PACE: Duration = Duration::from_millis(100);
/// Refresh interval for time-dependent state, such as a waiting app that becomes crash-looping.
const LOOK: Duration = Duration::from_secs(1);
/// How long a lagging server waits to catch up.
const BEHIND_MAX: Duration = Duration::from_secs(1);
/// Delay before resubscribing after a leadership change ends the event stream.
const AGAIN_AFTER: Duration = Duration::from_millis(100);

/// Opens the stream.
pub(crate) async fn stream(api: &Api, request: &Request) -> Result<Response, Error> {
    if !request.accepts("text/event-stream") {
        return Err(Error::NotAcceptable);
    }
    // Include all acknowledged writes. Without a leader, fall back to the local state.
    let _ = timeout(BEHIND_MAX, api.state()).await;
    let state = api.recent().await?;
    let (cluster, index) = (state.cluster(), state.index());
    drop(state);
    // A client that resumes from another cluster or from a future index needs a full snapshot.
    let last = request.headers.get("last-event-id").and_then(|it| it.to_str().ok());
    let after = last.and_then(|it| it.strip_prefix(&format!("{cluster}-"))?.parse().ok()).filter(|it| *it <= index);
    let from = after.unwrap_or(index);
    let mut teller = Teller {
        api: api.clone(),
        cluster,
        items: api.control.events(Some(from)),
        last: from,
        // A resuming client also needs the time-dependent changes.
        due: Due { all: after.is_none(), restless: true, ..Due::default() },
        at: Some(Instant::now()),
        book: Book::default(),
        look: interval(LOOK),
        heartbeat: interval(api.config.heartbeat),
        seated: api.readers.sit(request.address, request.connection.clone())?,
    };
    teller.heartbeat.reset();
    let frames = stream::unfold(teller, |mut teller| async move {
        teller.seated.waits();
        let frame = teller.next().await?;
        teller.seated.is_sent(teller.last);
        Some((Ok::<_, Infallible>(frame), teller))
    });
    Ok(streamed("text/event-stream;charset=UTF-8", frames))
}

/// State that may have changed since it was last sent.
#[derive(Default)]
struct Due {
    /// Send a full snapshot, which replaces the client's state.
    all: bool,
    apps: BTreeSet<AppId>,
    deployments: BTreeSet<DeploymentId>,
    nodes: BTreeSet<NodeId>,
    locks: bool,
    /// Refresh time-dependent state.
    restless: bool,
}

impl Due {
    fn is_empty(&self) -> bool {
        let is_quiet = !self.all && !self.locks && !self.restless;
        is_quiet && self.apps.is_empty() && self.deployments.is_empty() && self.nodes.is_empty()
    }

    fn note(&mut self, event: &Event) {
        match event {
            Event::AppPut { version, .. } => drop(self.apps.insert(version.spec.id.clone())),
            Event::AppRemoved { app }
            | Event::PlacementFailed { app, .. }
            | Event::RunChanged { app, .. }
            | Event::BackoffReset { app } => {
                self.apps.insert(app.clone());
            }
            Event::DeploymentStarted { deployment }
            | Event::DeploymentStepped { deployment }
            | Event::DeploymentSettled { deployment, .. }
            | Event::DeploymentPaused { deployment }
            | Event::DeploymentContinued { deployment }
            | Event::DeploymentEnded { deployment } => {
                self.deployments.insert(deployment.id);
                self.apps.extend(deployment.changes.keys().cloned());
            }
            Event::InstanceLaunched { instance }
            | Event::InstanceStopping { instance }
            | Event::InstanceChanged { instance }
            | Event::HealthChanged { instance, .. }
            | Event::InstanceReady { instance }
            | Event::InstanceEntered { instance, .. }
            | Event::InstanceRemoved { instance } => {
                self.apps.insert(instance.app.clone());
                self.nodes.insert(instance.node.clone());
            }
            Event::LockTaken { .. } | Event::LockEnded { .. } => self.locks = true,
            Event::NodeChanged { node } | Event::NodeJudged { node } => drop(self.nodes.insert(node.id().clone())),
            Event::NodeRemoved { node } | Event::OrphansChanged { node } => drop(self.nodes.insert(node.clone())),
            Event::GroupChanged { .. }
            | Event::ReservationChanged { .. }
            | Event::InstanceTold { .. }
            | Event::MemberAdded { .. }
            | Event::MemberRemoved { .. }
            | Event::TokenAdded { .. }
            | Event::TokenRevoked { .. }
            | Event::SecretSet { .. }
            | Event::SecretRemoved { .. }
            | Event::EnvironmentPut { .. }
            | Event::EnvironmentEnding { .. }
            | Event::EnvironmentEnded { .. }
            | Event::ReleaseAdded { .. }
            | Event::PerfReportAdded { .. }
            | Event::RunPolicyChanged { .. } => {}
        }
    }
}

/// The stream of one subscriber.
struct Teller {
    api: Api,
    /// The cluster that the event IDs refer to.
    cluster: ClusterId,
    items: BoxStream<'static, EventItem>,
    /// All changes up to this log index are sent or pending.
    last: u64,
    due: Due,
    /// When to send the pending changes.
    at: Option<Instant>,
    book: Book,
    look: Interval,
    heartbeat: Interval,
    seated: Seated,
}

impl Teller {
    /// The next bytes to send; `None` at the end.
    async fn next(&mut self) -> Option<Bytes> {
        loop {
            let at = self.at.unwrap_or_else(|| Instant::now() + LOOK);
            tokio::select! {
                biased;
                () = self.api.shutdown.cancelled() => return None,
                () = self.seated.gone() => return None,
                item = self.items.next() => match item {
                    Some(EventItem::Happened(happened)) => {
                        self.last = happened.index;
                        happened.events.iter().for_each(|it| self.due.note(it));
                    }
                    Some(EventItem::Gap { through }) => (self.last, self.due.all) = (through, true),
                    Some(EventItem::Lagged) | None => {
                        sleep(AGAIN_AFTER).await;
                        self.items = self.api.control.events(Some(self.last));
                    }
                },
                () = sleep_until(at), if self.at.is_some() => {
                    self.at = None;
                    if let Some(frame) = self.tell().await {
                        return Some(frame);
                    }
                }
                _ = self.look.tick() => self.due.restless = true,
                _ = self.heartbeat.tick() => return Some(Bytes::from_static(b": \r\n\r\n")),
            }
            if !self.due.is_empty() && self.at.is_none() {
                self.at = Some(Instant::now() + PACE);
            }
        }
    }

    /// Renders the pending changes, if there are any.
    async fn tell(&mut self) -> Option<Bytes> {
        let mut state = self.api.recent().await.ok()?;
        while state.index() < self.last {
            // Events are published shortly before the state that contains them.
            sleep(Duration::from_millis(5)).await;
            state = self.api.recent().await.ok()?;
        }
        let (due, mut book) = (std::mem::take(&mut self.due), std::mem::take(&mut self.book));
        let now = (self.api.control.now(), self.api.control.moment());
        // Rendering thousands of apps is slow.
        let printed = tokio::task::spawn_blocking(move || (book.part(&state, &due, now), book));
        let (part, book) = printed.await.ok()?;
        self.book = book;
        let name = if part.whole { "snapshot" } else { "changes" };
        let data = serde_json::to_string(&part).ok().filter(|_| part != v3::StreamPart::default())?;
        Some(format!("event: {name}\r\nid: {}-{}\r\ndata: {data}\r\n\r\n", self.cluster, self.last).into())
    }
}

/// The state that a subscriber has received.
#[derive(Default)]
struct Book {
    /// Hash of each item as last sent, by name. Unchanged items are not resent.
    told: BTreeMap<String, u64>,
    /// Apps whose status can change with time alone.
    restless: BTreeSet<AppId>,
}

impl Book {
    /// Returns the pending changes that the subscriber has not received.
    fn part(&mut self, state: &State, due: &Due, now: (Timestamp, Moment)) -> v3::StreamPart {
        let mut part = v3::StreamPart { whole: due.all, ..v3::StreamPart::default() };
        if due.all {
            // A snapshot replaces the subscriber's state.
            self.told.clear();
        }
        let restless = std::mem::take(&mut self.restless);
        // Send all apps to a resuming client, because time-dependent changes were not tracked while it was
        // disconnected.
        let all_apps = self.told.is_empty();
        let apps: Vec<&AppId> = if all_apps {
            let gone = due.apps.iter().filter(|it| state.app(it).is_none());
            state.apps().map(|it| &it.id).chain(gone).collect()
        } else {
            due.apps.iter().chain(restless.iter().filter(|it| due.restless && !due.apps.contains(*it))).collect()
        };
        for id in apps {
            let Some(app) = state.live_app(id) else {
                part.gone_apps.extend(due.apps.contains(id).then(|| id.to_string()));
                continue;
            };
            let is_restless = !matches!(status::of(state, app, now.1).word, Word::Running | Word::Suspended);
            if is_restless {
                self.restless.insert(id.clone());
            }
            if all_apps || is_restless || due.apps.contains(id) || restless.contains(id) {
                match self.if_new(id.as_str(), to_wire::summary(state, app, now.1, true)) {
                    Some(it) => part.apps.push(it),
                    None => part.touched_apps.extend(due.apps.contains(id).then(|| id.to_string())),
                }
            }
        }
        if !due.restless {
            self.restless.extend(restless.into_iter().filter(|it| !due.apps.contains(it)));
        }
        let is_due = |it: &Deployment| due.all || due.deployments.contains(&it.id) || (due.restless && it.is_active());
        for it in state.deployments().filter(|it| is_due(it)) {
            part.deployments.extend(self.if_new(&it.id.to_string(), to_wire::deployment_report(state, it, now.1)));
        }
        for it in state.nodes().filter(|it| due.all || due.nodes.contains(it.id())) {
            part.nodes.extend(self.if_new(&format!("node {}", it.id()), to_wire::node(state, None, it, false)));
        }
        part.gone_nodes = due.nodes.iter().filter(|it| state.node(it).is_none()).map(ToString::to_string).collect();
        if due.all || due.locks {
            part.locks = Some(state.locks().map(|it| to_wire::lock(it, now)).collect());
        }
        part
    }

    /// Returns the item unless the subscriber already has it.
    fn if_new<T: Serialize>(&mut self, name: &str, it: T) -> Option<T> {
        let mut hasher = DefaultHasher::new();
        serde_json::to_vec(&it).ok()?.hash(&mut hasher);
        let sum = hasher.finish();
        (self.told.insert(name.to_owned(), sum) != Some(sum)).then_some(it)
    }
}
