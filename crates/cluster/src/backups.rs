//! Decides when an app's data is backed up, and reports the status of its backups.
//!
//! The snapshot store is the only record: a backup is due while the store has none since the last scheduled time. A new
//! leader therefore reaches the same decision as the old one, and a backup that a crash interrupted is due again.

pub mod progress;
mod retention;
pub mod temporary_instance;
pub mod verification;

pub use model::select_snapshot;
pub use retention::expired;

use crate::state::State;
use crate::state::format_version::NESTED_SNAPSHOTS;
use model::operation::{BackupRequest, BackupSource};
use model::protocol::{DataState, StoreLayout, TakeSnapshotRequest};
use model::{
    App, AppSettings, BACKUP_CLOCK_SKEW_MS, BackupPolicy, DataSnapshot, InitialData, Instance, InstanceId, NodeId,
    PathId, Timestamp,
};
use std::collections::{BTreeMap, BTreeSet};

/// A backup is late once the next one is due too, but after no less and no more than these times.
const LATE_MS_MIN: u64 = 60 * 1000;
const LATE_MS_MAX: u64 = 60 * 60 * 1000;

/// The limits of the delay before a failed backup is retried. It doubles, because an attempt may pause the app.
const RETRY_MS_MIN: u64 = 10 * 1000;
const RETRY_MS_MAX: u64 = 30 * 60 * 1000;

/// The limits of the interval at which a store is listed while a backup is outstanding.
const POLL_MS_MIN: u64 = 1000;
const POLL_MS_MAX: u64 = 60 * 1000;

/// The longest time between two listings of an app's store.
pub const REFRESH_MS: u64 = 5 * 60 * 1000;

/// What the leader knows about one app's backups. All of it can be lost.
#[derive(Clone, Debug, Default)]
pub struct Observation {
    /// The stores whose agents have responded.
    pub stores: BTreeMap<NodeId, Listing>,
    /// The latest backup request for each volume.
    pub attempts: BTreeMap<Option<InstanceId>, Attempt>,
    /// The latest verification request.
    pub verification_attempt: Option<Attempt>,
}

/// An app's snapshots in one node's store.
#[derive(Clone, Debug, Default)]
pub struct Listing {
    /// The snapshots from the last successful listing.
    pub snapshots: Vec<(DataSnapshot, DataState)>,
    /// Why the latest listing failed.
    pub error: Option<String>,
    /// A part of the store could not be read, so the app may have more snapshots.
    pub is_incomplete: bool,
    /// The nodes that listed the same store when they last responded.
    pub shared_with: BTreeSet<NodeId>,
}

/// A request to an agent.
#[derive(Clone, Debug)]
pub struct Attempt {
    /// When it was sent.
    pub at: Timestamp,
    /// Why the work did not start.
    pub error: Option<String>,
}

/// The status of an app's backups, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Status {
    /// No backup is due, and there is one.
    Ok,
    /// The first backup is not due yet, or a due one has not started.
    Pending,
    /// The app is stopped, and its dump command needs a running instance.
    Paused,
    /// A backup is in progress.
    Running,
    /// The leader has not been able to ask the app's node.
    Unknown,
    /// A backup is overdue.
    Late,
    /// The latest attempt failed.
    Failed,
}

/// The status of an app's backups, and the next step.
#[derive(Clone, Debug)]
pub struct Report {
    /// The worst status among its volumes.
    pub status: Status,
    /// The cause of that status.
    pub reason: Option<String>,
    /// The newest intact backup of the volume with that status.
    pub last: Option<DataSnapshot>,
    /// The node whose loss would destroy both the data and its newest backup.
    pub only_on: Option<NodeId>,
    /// The number of backups that are kept.
    pub keep: u32,
    /// The next scheduled time.
    pub next: Option<Timestamp>,
    /// The backup to start now.
    pub take: Option<(NodeId, TakeSnapshotRequest)>,
    /// The verification of its backups.
    pub verification: verification::Report,
    /// The app has data, but no snapshot of it yet.
    pub is_unprotected: bool,
    /// When to list the store again.
    pub check_at: Timestamp,
}

/// A place that has data to back up.
#[derive(Clone, Copy, Debug)]
pub struct Source<'a> {
    pub node: &'a NodeId,
    /// The [`model::Reservation::data_id`] of its volume, if the app has persistent volumes.
    pub volume: Option<InstanceId>,
    instance: Option<&'a Instance>,
}

impl Status {
    /// Returns the status's public name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Pending => "pending",
            Self::Paused => "paused",
            Self::Running => "running",
            Self::Unknown => "unknown",
            Self::Late => "late",
            Self::Failed => "failed",
        }
    }
}

impl Listing {
    fn contains(&self, snapshot: &DataSnapshot) -> bool {
        self.snapshots.iter().any(|(listed, _)| listed.id() == snapshot.id())
    }
}

impl Observation {
    /// Notes which of the new listings show the same store. A directory stays shared while its other nodes are down.
    pub fn find_shared_stores(&mut self, previous: &BTreeMap<NodeId, Listing>) {
        let peers_of = |node: &NodeId, store: &Listing| {
            let intact = || store.snapshots.iter().filter(|it| it.1 == DataState::Kept).map(|(snapshot, _)| snapshot);
            let newest = intact().max_by_key(|snapshot| snapshot.taken).filter(|it| it.origin.node_local);
            let Some(newest) = newest else { return BTreeSet::new() };
            let listing_it = self.stores.iter().filter(|(peer, other)| *peer != node && other.contains(newest));
            // Without a snapshot in common, the node has been given another store.
            let before = previous.get(node).filter(|before| intact().any(|snapshot| before.contains(snapshot)));
            let absent = before.into_iter().flat_map(|it| &it.shared_with).filter(|it| !self.stores.contains_key(*it));
            listing_it.map(|(peer, _)| peer).chain(absent).cloned().collect()
        };
        let found: Vec<_> = self.stores.iter().map(|(node, store)| peers_of(node, store)).collect();
        for (store, peers) in self.stores.values_mut().zip(found) {
            store.shared_with = peers;
        }
    }

    /// Returns the snapshots that were being taken at the latest listing, with their nodes.
    pub fn in_progress(&self) -> impl Iterator<Item = (&NodeId, &DataSnapshot)> {
        let current = self.copies().filter(|(node, ..)| self.stores[*node].error.is_none());
        current.filter(|(.., state)| **state == DataState::Making).map(|(node, snapshot, _)| (node, snapshot))
    }

    /// Returns every copy of a snapshot, with its node.
    fn copies(&self) -> impl Iterator<Item = (&NodeId, &DataSnapshot, &DataState)> {
        self.stores.iter().flat_map(|(node, store)| store.snapshots.iter().map(move |it| (node, &it.0, &it.1)))
    }
}

/// Returns the apps that have a backup schedule.
pub fn scheduled_apps(state: &State) -> impl Iterator<Item = &App> {
    let apps = state.apps().filter(|it| !it.removing).map(|it| &**it);
    apps.filter(|it| it.current.spec.policy.settings.backup_schedule.is_set())
}

/// Returns each volume of an app that has data. Instances without a volume are interchangeable, so one is enough.
pub fn sources<'a>(state: &'a State, app: &'a App) -> Vec<Source<'a>> {
    if !app.current.spec.is_resident() {
        let running = state.instances_of(app).filter(|it| it.is_running() && it.is_desired());
        let best = running.min_by_key(|it| (state.is_unreachable(it), !app.is_instance_healthy(it)));
        return best.map(|it| Source { node: &it.node, volume: None, instance: Some(it) }).into_iter().collect();
    }
    let volumes = state.active_volumes(app).filter(|it| !it.unused && !it.is_standby).map(|it| {
        let holder = it.holder.and_then(|it| state.instance(it)).filter(|it| !it.has_ended());
        Source { node: &it.node, volume: Some(it.data_id()), instance: holder.map(|it| &**it) }
    });
    volumes.collect()
}

/// Reports on an app's backups. Returns `None` if it has no valid schedule.
pub fn assess(state: &State, app: &App, seen: &Observation, now: Timestamp) -> Option<Report> {
    let policy = BackupPolicy::of(&app.current.spec.policy.settings)?;
    let sources = sources(state, app);
    let since = unchanged_since(app, |settings| (&settings.backup_schedule, &settings.backup_zone));
    let context = Assessor { state, app, seen, policy, now, since, has_several: sources.len() > 1 };
    let reports = sources.iter().map(|it| context.report(Some(it)));
    let merged = reports.reduce(|a, b| {
        let is_worse = |it: &Report| (it.status, std::cmp::Reverse(it.last.as_ref().map(|it| it.taken)));
        let (worse, other) = if is_worse(&b) > is_worse(&a) { (b, a) } else { (a, b) };
        Report {
            take: worse.take.or(other.take),
            only_on: worse.only_on.or(other.only_on),
            verification: worse.verification.merge(other.verification),
            is_unprotected: worse.is_unprotected || other.is_unprotected,
            check_at: worse.check_at.min(other.check_at),
            ..worse
        }
    });
    Some(merged.unwrap_or_else(|| context.report(None)))
}

/// Returns the apps that have data and no backups set up. Previews hold only copies, so they are left out.
pub fn unscheduled_apps(state: &State) -> impl Iterator<Item = &App> {
    state.apps().map(|it| &**it).filter(|app| {
        let settings = &app.current.spec.policy.settings;
        let has_data = app.current.spec.is_resident() || settings.data_dump.is_set();
        let is_preview = || state.environment_of(&PathId::from(&app.id)).is_some_and(|it| it.base.is_some());
        let has_backups = settings.backup_schedule.is_set() || app.current.spec.has_continuous_backup();
        has_data && !app.removing && !has_backups && !is_preview()
    })
}

/// Returns where a volume of the app got its first data. `None` means that it may have started empty.
pub fn initial_data(state: &State, app: &App, volume: InstanceId) -> Option<InitialData> {
    if let Some(import) = &app.import {
        // An import that failed has returned the app to the volumes of the one before.
        let is_imported = import.loaded.contains(&state.data_id(volume)) || import.previous.contains(&volume);
        if let Some(baseline) = import.baseline.as_ref().filter(|_| is_imported) {
            return baseline.snapshot.as_ref().map(|_| InitialData::Import);
        }
    }
    let seed = app.current.spec.policy.settings.data_snapshot.get()?;
    let is_own_backup = seed.name.as_str() == app.id.as_str();
    Some(if is_own_backup { InitialData::Import } else { InitialData::Seed })
}

/// Returns what an agent needs to take a backup, unless the app is gone.
pub fn take_request(state: &State, request: &BackupRequest, source: &BackupSource) -> Option<TakeSnapshotRequest> {
    let app = state.app(&request.app)?;
    Some(TakeSnapshotRequest {
        name: request.name.clone(),
        at: request.at,
        app: app.id.clone(),
        instance: source.instance,
        reservation: source.reservation,
        data_id: request.volume,
        volumes: app.current.spec.persistent_volumes().map(|volume| volume.container_path.clone()).collect(),
        dump: app.current.spec.policy.settings.data_dump.get().cloned(),
        keep: request.keep,
        cluster: Some(state.cluster()),
        due: request.due,
        initial_data: source.reservation.and_then(|volume| initial_data(state, app, volume)),
        layout: store_layout(state),
    })
}

/// Returns the layout for new snapshots.
pub fn store_layout(state: &State) -> StoreLayout {
    if state.supports(NESTED_SNAPSHOTS) { StoreLayout::Nested } else { StoreLayout::Escaped }
}

/// Returns the time since which the selected settings have had their current values.
fn unchanged_since<'a, T: PartialEq>(app: &'a App, select: impl Fn(&'a AppSettings) -> T) -> Timestamp {
    let current = select(&app.current.spec.policy.settings);
    let same = app.versions.values().rev().take_while(|version| select(&version.spec.policy.settings) == current);
    same.last().map_or(app.current.version, |it| it.version)
}

/// Returns whether this cluster's schedule for the app took the snapshot.
fn is_backup_of(state: &State, app: &App, snapshot: &DataSnapshot, now: Timestamp) -> bool {
    // An agent of an earlier release records no origin. Ignoring its backups would repeat them without end.
    let is_ours = snapshot.origin.cluster.is_none_or(|it| it == state.cluster() && snapshot.origin.scheduled);
    let is_named = snapshot.app == app.id && snapshot.name.as_str() == app.id.as_str();
    is_ours && is_named && snapshot.taken <= now.plus_ms(BACKUP_CLOCK_SKEW_MS)
}

/// The inputs for assessing one app.
struct Assessor<'a> {
    state: &'a State,
    app: &'a App,
    seen: &'a Observation,
    policy: BackupPolicy,
    now: Timestamp,
    /// When the schedule was set. Earlier times are not made up, so a new, empty database is not backed up at once.
    since: Timestamp,
    /// The app has several volumes, each with its own backups.
    has_several: bool,
}

impl Assessor<'_> {
    fn report(&self, source: Option<&Source<'_>>) -> Report {
        let (now, next) = (self.now, self.policy.schedule.after(self.now));
        let last = self.backups(source).filter(|it| *it.1 == DataState::Kept).map(|it| it.0).max_by_key(|it| it.taken);
        let refresh = now.plus_ms(REFRESH_MS);
        let verification = self.verification(source, last);
        let poll_at = verification.poll_ms(now).map_or(refresh, |it| now.plus_ms(it));
        let is_listed = source.is_some_and(|it| self.seen.stores.contains_key(it.node));
        // A new leader looks before the agents have connected, and would miss a failure until the next refresh.
        let is_expected = source.and_then(|it| self.state.node(it.node)).is_some_and(|node| !node.is_lost());
        let poll_at = if is_expected && !is_listed { now.plus_ms(POLL_MS_MIN) } else { poll_at };
        let is_complete = self.seen.stores.values().all(|store| store.error.is_none() && !store.is_incomplete);
        let mut report = Report {
            status: if last.is_some() { Status::Ok } else { Status::Pending },
            reason: None,
            last: last.cloned(),
            only_on: source
                .zip(last)
                .filter(|(source, last)| self.is_only_on(source.node, last))
                .map(|it| it.0.node.clone()),
            keep: self.policy.keep,
            next,
            take: None,
            verification,
            is_unprotected: is_listed
                && is_complete
                && !self.seen.copies().any(|(_, _, state)| *state == DataState::Kept),
            check_at: next.map_or(poll_at, |it| it.min(poll_at)),
        };
        let covered = last.map_or(self.since, |it| it.taken.max(self.since));
        let Some(due) = self.policy.schedule.until(now).filter(|it| *it > covered) else { return report };
        let attempt = source.and_then(|it| self.seen.attempts.get(&it.volume));
        let waited_ms = now.since_ms(attempt.map_or(due, |it| it.at.max(due)));
        report.check_at = report.check_at.min(now.plus_ms((waited_ms / 4).clamp(POLL_MS_MIN, POLL_MS_MAX)));
        if self.app.current.spec.instances == 0 && self.dump().is_some() {
            let reason = "the app is stopped, and its dump command needs a running instance";
            return Report { status: Status::Paused, reason: Some(reason.to_owned()), ..report };
        }
        if self.app.sleep.is_some() && (self.dump().is_some() || source.is_none()) {
            let reason = "the app is sleeping, and is backed up when it wakes";
            return Report { status: Status::Paused, reason: Some(reason.to_owned()), ..report };
        }
        if let Some(node) = source.map(|it| it.node).filter(|it| !self.seen.stores.contains_key(*it)) {
            let reason = format!("the snapshots on node {node} have not been listed yet");
            let check_at = now.plus_ms(POLL_MS_MIN);
            return Report { status: Status::Unknown, reason: Some(reason), check_at, ..report };
        }
        let is_running = self.seen.in_progress().any(|(_, snapshot)| snapshot.app == self.app.id);
        let obstacle = self.obstacle(source, due).filter(|_| !is_running);
        let store_error = source.and_then(|it| {
            let error = self.seen.stores.get(it.node)?.error.as_ref()?;
            Some(format!("cannot list the snapshots on node {}: {error}", it.node))
        });
        let failures = self.backups(source).filter_map(|(it, state)| match state {
            DataState::Failed(why) | DataState::Broken(why) => Some((it.taken, why)),
            DataState::Kept | DataState::Making => None,
        });
        let failures = failures.chain(attempt.and_then(|it| Some((it.at, it.error.as_ref()?))));
        let failure = failures.filter(|it| it.0 > covered).max();
        let tried = failure.map(|it| it.0).max(attempt.map(|it| it.at));
        // A store that cannot be listed may still accept a backup. The agent skips one that it has already taken.
        if !is_running && obstacle.is_none() && (store_error.is_none() || is_expected) && self.may_try(due, tried) {
            report.take = source.and_then(|source| {
                let request = self.request(source, due);
                let source = self.state.backup_source(&request)?;
                Some((source.node.clone(), take_request(self.state, &request, &source)?))
            });
            report.check_at = now.plus_ms(POLL_MS_MIN);
        }
        (report.status, report.reason) = match store_error.or_else(|| failure.map(|it| it.1.clone())) {
            Some(why) => (Status::Failed, Some(why)),
            None if self.is_late(covered) => {
                let cause = obstacle.as_deref().unwrap_or(if is_running {
                    "it is still running"
                } else {
                    "it has not finished"
                });
                (Status::Late, Some(cause.to_owned()))
            }
            None if is_running => (Status::Running, None),
            None => (Status::Pending, obstacle),
        };
        report
    }

    /// Returns the backups of a source. A single volume continues the backups of the volume that it replaced.
    fn backups(&self, source: Option<&Source<'_>>) -> impl Iterator<Item = (&DataSnapshot, &DataState)> {
        let volume = source.and_then(|it| it.volume).filter(|_| self.has_several);
        let all = self.seen.copies().map(|it| (it.1, it.2));
        let own = all.filter(|it| is_backup_of(self.state, self.app, it.0, self.now));
        own.filter(move |it| volume.zip(it.0.origin.volume).is_none_or(|(wanted, found)| wanted == found))
    }

    /// Returns whether a node has the only copy of a snapshot. A directory that several nodes list is shared.
    fn is_only_on(&self, node: &NodeId, snapshot: &DataSnapshot) -> bool {
        let mut stores = self.seen.stores.iter().filter(|(_, store)| store.contains(snapshot));
        snapshot.origin.node_local && stores.all(|(owner, store)| owner == node && store.shared_with.is_empty())
    }

    /// Returns why a backup cannot start now.
    fn obstacle(&self, source: Option<&Source<'_>>, due: Timestamp) -> Option<String> {
        let blocker = source.and_then(|source| self.state.backup_blocker(self.app, &self.request(source, due)));
        match (blocker, source) {
            (Some(conflict), _) => Some(format!("waiting for {conflict}")),
            // The new volume counts as unused until an instance runs on it.
            (None, None) if self.app.running_import().is_some() => Some("an import is in progress".to_owned()),
            (None, None) => Some("the app has no running instance and no stored data".to_owned()),
            (None, Some(source)) => (self.dump().is_some() && source.instance.is_none())
                .then(|| "the dump command needs a running instance".to_owned()),
        }
    }

    /// Returns whether the delay after the attempt at `tried` is over. A deploy may have fixed the cause, so it ends
    /// the delay.
    fn may_try(&self, due: Timestamp, tried: Option<Timestamp>) -> bool {
        let Some(tried) = tried.filter(|it| *it >= due.max(self.app.current.version)) else { return true };
        self.now < tried || self.now.since_ms(tried) >= tried.since_ms(due).clamp(RETRY_MS_MIN, RETRY_MS_MAX)
    }

    /// Returns whether the first backup after `covered` is overdue.
    fn is_late(&self, covered: Timestamp) -> bool {
        let Some(missed) = self.policy.schedule.after(covered) else { return false };
        let interval_ms = self.policy.schedule.after(missed).map_or(LATE_MS_MAX, |it| it.since_ms(missed));
        self.now.since_ms(missed) >= interval_ms.clamp(LATE_MS_MIN, LATE_MS_MAX)
    }

    fn dump(&self) -> Option<&String> {
        self.app.current.spec.policy.settings.data_dump.get()
    }

    fn request(&self, source: &Source<'_>, due: Timestamp) -> BackupRequest {
        BackupRequest {
            app: self.app.id.clone(),
            name: PathId::from(&self.app.id),
            at: self.now,
            volume: source.volume,
            instance: source.instance.map(|instance| instance.id),
            // An agent of an earlier release would also remove manual snapshots.
            keep: u32::MAX,
            due: Some(due),
        }
    }
}
