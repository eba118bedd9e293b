//! What the leader has observed of apps' scheduled backups. It is a cache of the snapshot stores.

use cluster::backups::{self, Observation, REFRESH_MS, Report};
use cluster::{App, AppId, DataSnapshot, Import, NodeId, PathId, State, Timestamp, Version};
use model::protocol::DataState;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The observations by app. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct DataBackups(Arc<Mutex<BTreeMap<AppId, Tracked>>>);

/// One app's observation.
#[derive(Debug)]
pub(crate) struct Tracked {
    pub(crate) seen: Observation,
    /// The app's version at the time.
    pub(crate) version: Version,
    /// The app's latest import at the time. One that fails may mark a backup as damaged.
    pub(crate) import: Option<Arc<Import>>,
    /// When to observe it again.
    pub(crate) check_at: Timestamp,
}

impl DataBackups {
    /// Reports on each app at or under `path` that has a schedule.
    pub fn reports<'a>(&self, state: &'a State, path: &PathId, now: Timestamp) -> Vec<(&'a App, Report)> {
        let (all, nothing) = (self.lock(), Observation::default());
        let report = |app: &'a App| {
            let seen = all.get(&app.id).map_or(&nothing, |it| &it.seen);
            Some((app, backups::assess(state, app, seen, now)?))
        };
        backups::scheduled_apps(state).filter(|it| path.covers(it.id.as_str())).filter_map(report).collect()
    }

    /// Returns the apps to observe now, each with its last observation, and forgets those without a schedule.
    pub(crate) fn due(&self, state: &State, now: Timestamp) -> BTreeMap<AppId, Observation> {
        let mut all = self.lock();
        let (mut previous, mut due) = (std::mem::take(&mut *all), BTreeMap::new());
        for app in backups::scheduled_apps(state) {
            let Some(it) = previous.remove(&app.id) else {
                due.insert(app.id.clone(), Observation::default());
                continue;
            };
            let was_clock_set_back = it.check_at > now.plus_ms(REFRESH_MS);
            let has_changed = it.version != app.current.version || it.import != app.import;
            if it.check_at <= now || was_clock_set_back || has_changed {
                due.insert(app.id.clone(), it.seen.clone());
            }
            all.insert(app.id.clone(), it);
        }
        due
    }

    pub(crate) fn insert(&self, app: AppId, tracked: Tracked) {
        self.lock().insert(app, tracked);
    }

    pub(crate) fn postpone(&self, app: &AppId, check_at: Timestamp) {
        if let Some(tracked) = self.lock().get_mut(app) {
            tracked.check_at = check_at;
        }
    }

    /// Has the snapshots with this name listed again soon.
    pub fn invalidate(&self, name: &PathId) {
        if let Some(it) = self.lock().get_mut(&name.as_app()) {
            it.check_at = Timestamp(0);
        }
    }

    /// Takes over what another listing shows of a backup, so that the status agrees with what a user has just seen.
    pub fn record_listed(&self, node: &NodeId, listed: &DataSnapshot, state: &DataState) {
        let mut all = self.lock();
        let Some(tracked) = all.get_mut(&listed.app) else { return };
        let mut known = tracked.seen.stores.get_mut(node).into_iter().flat_map(|store| &mut store.snapshots);
        let Some((known, known_state)) = known.find(|(known, _)| known.id() == listed.id()) else { return };
        if matches!(state, DataState::Broken(_)) && known_state != state {
            *known_state = state.clone();
            tracked.check_at = Timestamp(0);
        }
        if known.latest_verification() != listed.latest_verification() {
            known.verification.clone_from(&listed.verification);
            known.verification_attempt.clone_from(&listed.verification_attempt);
            tracked.check_at = Timestamp(0);
        }
    }

    /// Forgets everything, since another leader changes the stores.
    pub(crate) fn clear(&self) {
        self.lock().clear();
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<AppId, Tracked>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
