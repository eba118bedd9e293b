//! `GET /v3/stream`: a snapshot of the cluster followed by changes, over one connection, for the UI and dashboards.
//!
//! The stream carries current state, not events, so a slow or reconnecting client receives only the latest state. Each
//! server serves it from its local state.

use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::response::streamed;
use crate::transport::subscribers::Subscription;
use axum::response::Response;
use bytes::Bytes;
use cluster::scheduling::status::{self, StatusKind};
use cluster::{AppId, ClusterId, ClusterTime, Deployment, DeploymentId, Event, NodeId, State, Timestamp};
use control::EventItem;
use futures::stream::{self, BoxStream, StreamExt};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;
use tokio::time::{Instant, Interval, interval, sleep, sleep_until, timeout};
use wire::v3;

/// Changes within this window are sent together.
const BATCH_WINDOW: Duration = Duration::from_millis(100);
/// Refresh interval for time-dependent state, such as a waiting app that becomes crash-looping.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);
/// How long a lagging server waits to catch up.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);
/// Delay before resubscribing after a leadership change ends the event stream.
const RESUBSCRIBE_DELAY: Duration = Duration::from_millis(100);

/// Opens the stream.
pub(crate) async fn stream(api: &Api, request: &Request) -> Result<Response, Error> {
    if !request.accepts("text/event-stream") {
        return Err(Error::NotAcceptable);
    }
    // Include all acknowledged writes. Without a leader, fall back to the local state.
    let _ = timeout(CATCH_UP_TIMEOUT, api.state()).await;
    let state = api.local_state().await?;
    let (cluster, index) = (state.cluster(), state.index());
    drop(state);
    // A client that resumes from another cluster or from a future index needs a full snapshot.
    let last = request.headers.get("last-event-id").and_then(|it| it.to_str().ok());
    let after = last.and_then(|it| it.strip_prefix(&format!("{cluster}-"))?.parse().ok()).filter(|it| *it <= index);
    let from = after.unwrap_or(index);
    let mut teller = StateStream {
        api: api.clone(),
        cluster,
        items: api.control.events(Some(from)),
        last: from,
        // A resuming client also needs the time-dependent changes.
        pending: PendingChanges { all: after.is_none(), time_dependent: true, ..PendingChanges::default() },
        flush_at: Some(Instant::now()),
        sent: SentState::default(),
        refresh: interval(REFRESH_INTERVAL),
        heartbeat: interval(api.config.heartbeat),
        subscription: api.readers.subscribe(request.address, request.connection.clone())?,
    };
    teller.heartbeat.reset();
    let frames = stream::unfold(teller, |mut teller| async move {
        teller.subscription.mark_caught_up();
        let frame = teller.next().await?;
        teller.subscription.mark_sent(teller.last);
        Some((Ok::<_, Infallible>(frame), teller))
    });
    Ok(streamed("text/event-stream;charset=UTF-8", frames))
}

/// State that may have changed since it was last sent.
#[derive(Default)]
struct PendingChanges {
    /// Send a full snapshot, which replaces the client's state.
    all: bool,
    apps: BTreeSet<AppId>,
    deployments: BTreeSet<DeploymentId>,
    nodes: BTreeSet<NodeId>,
    locks: bool,
    /// Refresh time-dependent state.
    time_dependent: bool,
}

impl PendingChanges {
    fn is_empty(&self) -> bool {
        let is_quiet = !self.all && !self.locks && !self.time_dependent;
        is_quiet && self.apps.is_empty() && self.deployments.is_empty() && self.nodes.is_empty()
    }

    fn record(&mut self, event: &Event) {
        match event {
            Event::AppPut { version, .. } => drop(self.apps.insert(version.spec.id.clone())),
            Event::AppRemoved { app }
            | Event::PlacementFailed { app, .. }
            | Event::RunChanged { app, .. }
            | Event::AppAutoscaled { app, .. }
            | Event::SleepChanged { app, .. }
            | Event::SettingsDropped { app, .. }
            | Event::ReplicationChanged { app }
            | Event::PrimaryChanged { app, .. }
            | Event::PullRequested { app, .. }
            | Event::PullEnded { app }
            | Event::BackoffReset { app } => {
                self.apps.insert(app.clone());
            }
            Event::DeploymentStarted { deployment }
            | Event::DeploymentStepped { deployment }
            | Event::DeploymentSettled { deployment, .. }
            | Event::CanaryChanged { deployment, .. }
            | Event::DeploymentPaused { deployment }
            | Event::DeploymentResumed { deployment }
            | Event::DeploymentEnded { deployment } => {
                self.deployments.insert(deployment.id);
                self.apps.extend(deployment.changes.keys().cloned());
            }
            Event::InstanceLaunched { instance }
            | Event::InstanceStopping { instance }
            | Event::InstanceChanged { instance }
            | Event::HealthChanged { instance, .. }
            | Event::InstanceReady { instance }
            | Event::InstanceExec { instance, .. }
            | Event::InstanceRemoved { instance } => {
                self.apps.insert(instance.app.clone());
                self.nodes.insert(instance.node.clone());
            }
            Event::OperationChanged { operation } => self.apps.extend(operation.app().cloned()),
            Event::LockTaken { .. } | Event::LockEnded { .. } => self.locks = true,
            Event::NodeChanged { node } | Event::NodeTrustChanged { node } => {
                self.nodes.insert(node.id().clone());
            }
            Event::NodeRemoved { node } | Event::OrphansChanged { node } => drop(self.nodes.insert(node.clone())),
            Event::GroupChanged { .. }
            | Event::ReservationChanged { .. }
            | Event::InstanceReassigned { .. }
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
struct StateStream {
    api: Api,
    /// The cluster that the event IDs refer to.
    cluster: ClusterId,
    items: BoxStream<'static, EventItem>,
    /// All changes up to this log index are sent or pending.
    last: u64,
    pending: PendingChanges,
    /// When to send the pending changes.
    flush_at: Option<Instant>,
    sent: SentState,
    refresh: Interval,
    heartbeat: Interval,
    subscription: Subscription,
}

impl StateStream {
    /// The next bytes to send; `None` at the end.
    async fn next(&mut self) -> Option<Bytes> {
        loop {
            let at = self.flush_at.unwrap_or_else(|| Instant::now() + REFRESH_INTERVAL);
            tokio::select! {
                biased;
                () = self.api.shutdown.cancelled() => return None,
                () = self.subscription.evicted() => return None,
                item = self.items.next() => match item {
                    Some(EventItem::Batch(batch)) => {
                        self.last = batch.index;
                        batch.events.iter().for_each(|it| self.pending.record(it));
                    }
                    Some(EventItem::Gap { through }) => (self.last, self.pending.all) = (through, true),
                    Some(EventItem::Lagged) | None => {
                        sleep(RESUBSCRIBE_DELAY).await;
                        self.items = self.api.control.events(Some(self.last));
                    }
                },
                () = sleep_until(at), if self.flush_at.is_some() => {
                    self.flush_at = None;
                    if let Some(frame) = self.flush().await {
                        return Some(frame);
                    }
                }
                _ = self.refresh.tick() => self.pending.time_dependent = true,
                _ = self.heartbeat.tick() => return Some(Bytes::from_static(b": \r\n\r\n")),
            }
            if !self.pending.is_empty() && self.flush_at.is_none() {
                self.flush_at = Some(Instant::now() + BATCH_WINDOW);
            }
        }
    }

    /// Renders the pending changes, if there are any.
    async fn flush(&mut self) -> Option<Bytes> {
        let mut state = self.api.local_state().await.ok()?;
        while state.index() < self.last {
            // Events are published shortly before the state that contains them.
            sleep(Duration::from_millis(5)).await;
            state = self.api.local_state().await.ok()?;
        }
        let (due, mut book) = (std::mem::take(&mut self.pending), std::mem::take(&mut self.sent));
        let now = (self.api.control.now(), self.api.control.moment());
        // Rendering thousands of apps is slow.
        let printed = tokio::task::spawn_blocking(move || (book.diff(&state, &due, now), book));
        let (part, book) = printed.await.ok()?;
        self.sent = book;
        let name = if part.whole { "snapshot" } else { "changes" };
        let data = serde_json::to_string(&part).ok().filter(|_| part != v3::StreamUpdate::default())?;
        Some(format!("event: {name}\r\nid: {}-{}\r\ndata: {data}\r\n\r\n", self.cluster, self.last).into())
    }
}

/// The state that a subscriber has received.
#[derive(Default)]
struct SentState {
    /// Hash of each item as last sent, by name. Unchanged items are not resent.
    hashes: BTreeMap<String, u64>,
    /// Apps whose status can change with time alone.
    time_dependent: BTreeSet<AppId>,
}

impl SentState {
    /// Returns the pending changes that the subscriber has not received.
    fn diff(&mut self, state: &State, due: &PendingChanges, now: (Timestamp, ClusterTime)) -> v3::StreamUpdate {
        let mut part = v3::StreamUpdate { whole: due.all, ..v3::StreamUpdate::default() };
        if due.all {
            // A snapshot replaces the subscriber's state.
            self.hashes.clear();
        }
        let restless = std::mem::take(&mut self.time_dependent);
        // Send all apps to a resuming client, because time-dependent changes were not tracked while it was
        // disconnected.
        let all_apps = self.hashes.is_empty();
        let apps: Vec<&AppId> = if all_apps {
            let gone = due.apps.iter().filter(|it| state.app(it).is_none());
            state.apps().map(|it| &it.id).chain(gone).collect()
        } else {
            due.apps.iter().chain(restless.iter().filter(|it| due.time_dependent && !due.apps.contains(*it))).collect()
        };
        for id in apps {
            let Some(app) = state.live_app(id) else {
                part.gone_apps.extend(due.apps.contains(id).then(|| id.to_string()));
                continue;
            };
            let is_restless = !matches!(
                status::of(state, app, now.1).word,
                StatusKind::Running | StatusKind::Suspended | StatusKind::Sleeping
            );
            if is_restless {
                self.time_dependent.insert(id.clone());
            }
            if all_apps || is_restless || due.apps.contains(id) || restless.contains(id) {
                match self.if_changed(id.as_str(), render::summary(state, app, now.1, true)) {
                    Some(it) => part.apps.push(it),
                    None => part.touched_apps.extend(due.apps.contains(id).then(|| id.to_string())),
                }
            }
        }
        if !due.time_dependent {
            self.time_dependent.extend(restless.into_iter().filter(|it| !due.apps.contains(it)));
        }
        let is_due =
            |it: &Deployment| due.all || due.deployments.contains(&it.id) || (due.time_dependent && it.is_active());
        for it in state.deployments().filter(|it| is_due(it)) {
            part.deployments.extend(self.if_changed(&it.id.to_string(), render::deployment_report(state, it, now.1)));
        }
        for it in state.nodes().filter(|it| due.all || due.nodes.contains(it.id())) {
            part.nodes.extend(self.if_changed(&format!("node {}", it.id()), render::node(state, None, it, false)));
        }
        part.gone_nodes = due.nodes.iter().filter(|it| state.node(it).is_none()).map(ToString::to_string).collect();
        if due.all || due.locks {
            part.locks = Some(state.locks().map(|it| render::lock(it, now)).collect());
        }
        part
    }

    /// Returns the item unless the subscriber already has it.
    fn if_changed<T: Serialize>(&mut self, name: &str, it: T) -> Option<T> {
        let mut hasher = DefaultHasher::new();
        serde_json::to_vec(&it).ok()?.hash(&mut hasher);
        let sum = hasher.finish();
        (self.hashes.insert(name.to_owned(), sum) != Some(sum)).then_some(it)
    }
}
