//! Takes, verifies and expires scheduled backups of apps' data: the I/O shell around [`cluster::backups`].

mod observations;

pub use observations::DataBackups;

use crate::agents::{StoreListing, list_store, query_store};
use crate::backup_operations::{self, StartError};
use crate::runner::{RunsOn, Task};
use cluster::backups::{self, Attempt, Listing, Observation};
use cluster::{App, AppId, DataSnapshot, NodeId, PathId, Principal, Rejected, State, Timestamp};
use control::{ControlPlane, Freshness, SubmitError};
use futures::{StreamExt as _, stream};
use model::protocol::{DataQuery, DataState, TakeSnapshotRequest, VerifyRequest};
use observations::Tracked;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Number of agents queried concurrently.
const CONCURRENT_QUERIES: usize = 16;

/// The expired backups of an app that one check removes. Thousands of them must not delay other apps' backups.
const REMOVALS_MAX: usize = 16;

/// Backups that a node takes at the same time. Many apps share a schedule such as `@daily`.
const BACKUPS_PER_NODE: usize = 2;

/// A snapshot that has run for longer no longer counts toward that limit, so a hung one delays no other app.
const BUSY_MS_MAX: u64 = 10 * 60 * 1000;

/// How often an agent is queried while it takes a snapshot.
const RUNNING_POLL_MS: u64 = 1000;

/// What each node's store contains, or why it could not be listed. Nodes that are not connected are absent.
type Stores = BTreeMap<NodeId, Result<StoreListing, String>>;

pub struct DataBackupTask {
    control: Arc<dyn ControlPlane>,
    observed: DataBackups,
}

impl Task for DataBackupTask {
    const RUNS_ON: RunsOn = RunsOn::Leader;
    const INTERVAL: Duration = Duration::from_millis(500);

    async fn run(&mut self) {
        self.check().await;
    }

    fn reset(&mut self) {
        self.observed.clear();
    }
}

impl DataBackupTask {
    pub fn new(control: Arc<dyn ControlPlane>, observed: DataBackups) -> Self {
        Self { control, observed }
    }

    /// Lists the stores of the apps that need attention, starts their due backups and removes their expired ones.
    async fn check(&self) {
        let Ok(state) = self.control.view(Freshness::Local).await else { return };
        let mut due = self.observed.due(&state, self.control.now());
        self.skip_running(&mut due).await;
        if due.is_empty() {
            return;
        }
        let stores = self.list_stores(&state, &due).await;
        drop(state);
        // A deposed leader fails here. Listing takes time, so the state may also have changed.
        let Ok(state) = self.control.view(Freshness::Linearizable).await else { return };
        let mut busy = busy_nodes(&stores, self.control.now());
        let mut verifying = verifying_nodes(&stores);
        for (id, mut seen) in due {
            let Some(app) = state.live_app(&id) else { continue };
            observe(&mut seen, &state, app, &stores);
            let now = self.control.now();
            let Some(report) = backups::assess(&state, app, &seen, now) else { continue };
            if let Some((node, request)) = report.take.filter(|(node, _)| stores.contains_key(node)) {
                let running = busy.entry(node.clone()).or_default();
                if *running < BACKUPS_PER_NODE {
                    *running += 1;
                    self.start_backup(&mut seen, node, request).await;
                }
            }
            if let Some(request) = report.verification.start.filter(|it| verifying.insert(it.node.clone())) {
                self.start_verification(&mut seen, &id, request).await;
            }
            let has_more = self.remove_expired(&state, app, &mut seen).await;
            let check_at = if has_more { now } else { report.check_at };
            self.observed
                .insert(id, Tracked { seen, version: app.current.version, import: app.import.clone(), check_at });
        }
    }

    /// Leaves out the apps whose snapshot is still being taken, which their agents know without reading the store.
    async fn skip_running(&self, due: &mut BTreeMap<AppId, Observation>) {
        let nodes: BTreeSet<_> =
            due.values().flat_map(Observation::in_progress).map(|(node, _)| node.clone()).collect();
        let current = self.list_nodes(nodes.into_iter().collect(), &[]).await;
        let is_running = |snapshot: &DataSnapshot| {
            let mut listed = current.values().flatten().flat_map(|listing| &listing.snapshots);
            listed.any(|(other, state)| *state == DataState::Making && other.id() == snapshot.id())
        };
        let next_check = self.control.now().plus_ms(RUNNING_POLL_MS);
        due.retain(|app, seen| {
            let is_skipped = seen.in_progress().any(|(_, snapshot)| is_running(snapshot));
            if is_skipped {
                self.observed.postpone(app, next_check);
            }
            !is_skipped
        });
    }

    /// Lists the stores of these apps' nodes. If a backup is on a node's own disk, the others may have more.
    async fn list_stores(&self, state: &State, due: &BTreeMap<AppId, Observation>) -> Stores {
        let connected: BTreeSet<NodeId> = self.control.queryable_nodes().into_iter().collect();
        let mut nodes = BTreeSet::new();
        for (app, seen) in due.iter().filter_map(|(id, seen)| Some((state.live_app(id)?, seen))) {
            let sources = backups::sources(state, app);
            nodes.extend(sources.iter().map(|it| it.node).chain(connected.first().filter(|_| sources.is_empty())));
            nodes
                .extend(backups::verification::other_nodes(state, app, seen).iter().filter_map(|it| connected.get(it)));
        }
        let names: Vec<PathId> = due.keys().map(PathId::from).collect();
        let mut stores =
            self.list_nodes(connected.iter().filter(|it| nodes.contains(it)).cloned().collect(), &names).await;
        let mut listed = stores.values().flatten().flat_map(|listing| &listing.snapshots).map(|it| &it.0);
        if listed.any(|it| it.origin.scheduled && it.origin.node_local && due.contains_key(&it.app)) {
            stores.extend(
                self.list_nodes(connected.iter().filter(|it| !nodes.contains(it)).cloned().collect(), &names).await,
            );
        }
        stores
    }

    async fn list_nodes(&self, nodes: Vec<NodeId>, names: &[PathId]) -> Stores {
        let lists = stream::iter(nodes).map(|node| async move {
            let list = list_store(&self.control, &node, DataQuery::ListNamed(names.to_vec())).await;
            (node, list)
        });
        lists.buffer_unordered(CONCURRENT_QUERIES).collect().await
    }

    async fn start_backup(&self, seen: &mut Observation, node: NodeId, request: TakeSnapshotRequest) {
        let (snapshot, at) = (request.snapshot(), request.at);
        let error = backup_operations::start_backup(&self.control, Principal::Leader, &node, request).await.err();
        if error.as_ref().is_some_and(must_wait) {
            return;
        }
        let error = error.map(|error| error.to_string());
        let (id, volume) = (snapshot.id(), snapshot.origin.volume);
        if let Some(error) = &error {
            tracing::warn!(snapshot = %id, %node, error, "cannot start a scheduled backup");
        } else {
            tracing::info!(snapshot = %id, %node, "started a scheduled backup");
            seen.stores.entry(node).or_default().snapshots.push((snapshot, DataState::Making));
        }
        seen.attempts.insert(volume, Attempt { at, error });
    }

    async fn start_verification(&self, seen: &mut Observation, app: &AppId, request: VerifyRequest) {
        let (id, node, started) = (request.snapshot.clone(), request.node.clone(), request.verification());
        let error =
            backup_operations::start_verification(&self.control, Principal::Leader, app.clone(), request).await.err();
        if error.as_ref().is_some_and(must_wait) {
            return;
        }
        let error = error.map(|error| error.to_string());
        if let Some(error) = &error {
            tracing::warn!(snapshot = %id, %node, error, "cannot start a scheduled verification");
        } else {
            tracing::info!(snapshot = %id, %node, "started a scheduled verification");
            let listed = &mut seen.stores.entry(node.clone()).or_default().snapshots;
            for (snapshot, _) in listed.iter_mut().filter(|(it, _)| it.id() == id) {
                snapshot.verification_attempt = Some(Box::new(started.clone()));
            }
        }
        let error = error.map(|error| format!("cannot start it on node {node}: {error}"));
        seen.verification_attempt = Some(Attempt { at: started.started, error });
    }

    /// Removes some of an app's expired backups, and returns whether to continue immediately. After an error, the next
    /// check tries again.
    async fn remove_expired(&self, state: &State, app: &App, seen: &mut Observation) -> bool {
        if backups::expired(state, app, seen, self.control.now()).is_empty() {
            return false;
        }
        // An import or a preview may have started to use one while other apps were handled.
        let Ok(state) = self.control.view(Freshness::Linearizable).await else { return false };
        let Some(app) = state.live_app(&app.id) else { return false };
        let expired = backups::expired(&state, app, seen, self.control.now());
        // Nodes that share a store list the same backups. The next check finds any copy that remains.
        let mut times = BTreeSet::new();
        let batch = expired.iter().filter(|(_, snapshot)| times.insert(snapshot.taken));
        let batch: Vec<_> = batch.take(REMOVALS_MAX).cloned().collect();
        let mut has_more = batch.len() < expired.len();
        let removals = batch.into_iter().map(|(node, snapshot)| async move {
            (query_store(&self.control, &node, DataQuery::Remove(snapshot.clone())).await, node, snapshot)
        });
        for (result, node, snapshot) in futures::future::join_all(removals).await {
            if let Err(error) = result {
                tracing::warn!(%snapshot, %node, error, "cannot remove an expired backup");
                has_more = false;
                continue;
            }
            tracing::info!(%snapshot, %node, "removed an expired backup");
            seen.stores.entry(node).or_default().snapshots.retain(|(listed, _)| listed.id() != snapshot);
        }
        has_more
    }
}

/// Returns whether another operation came first. That is no failure, and the next check asks again.
const fn must_wait(error: &StartError) -> bool {
    matches!(error, StartError::Submit(SubmitError::Rejected(Rejected::InProgress(_))))
}

/// Updates what is known about an app's snapshots. If its own node cannot be listed, the previous listing stays.
fn observe(seen: &mut Observation, state: &State, app: &App, stores: &Stores) {
    let mut previous = std::mem::take(&mut seen.stores);
    for (node, list) in stores {
        if let Ok(list) = list {
            let snapshots = list.snapshots.iter().filter(|it| it.0.app == app.id).cloned().collect();
            seen.stores.insert(
                node.clone(),
                Listing { snapshots, is_incomplete: list.incomplete.is_some(), ..Listing::default() },
            );
        }
    }
    seen.find_shared_stores(&previous);
    let sources = backups::sources(state, app);
    seen.attempts.retain(|volume, _| sources.iter().any(|it| it.volume == *volume));
    for node in sources.iter().map(|it| it.node) {
        let (known, error) = match (stores.get(node), previous.remove(node)) {
            (Some(Err(error)), known) => (known.unwrap_or_default(), error.as_str()),
            (None, Some(known)) => (known, "its agent is not connected"),
            _ => continue,
        };
        seen.stores.insert(node.clone(), Listing { error: Some(error.to_owned()), ..known });
    }
}

/// Counts the snapshots that each node has started recently and is still taking.
fn busy_nodes(stores: &Stores, now: Timestamp) -> BTreeMap<NodeId, usize> {
    let is_busy = |it: &&(DataSnapshot, DataState)| it.1 == DataState::Making && now.since_ms(it.0.taken) < BUSY_MS_MAX;
    let count = |listing: &StoreListing| listing.snapshots.iter().filter(is_busy).count();
    stores.iter().map(|(node, list)| (node.clone(), list.as_ref().map_or(0, count))).collect()
}

/// Returns the nodes that are running a verification. Each runs one at a time.
fn verifying_nodes(stores: &Stores) -> BTreeSet<NodeId> {
    let busy = stores.iter().filter(|(_, list)| list.as_ref().is_ok_and(|listing| listing.is_verifying));
    busy.map(|(node, _)| node.clone()).collect()
}
