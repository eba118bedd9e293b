//! Decides when idle environments and apps go to sleep.
//!
//! The leader remembers when each was last used, and only the decisions enter the log. Time counts as idle only up to
//! the moment at which the slowest gateway last reported, so a silent gateway delays sleep. A new leader assumes traffic
//! until it took over, except for an environment whose [`model::Suspension::used_until`] is earlier.

use crate::command::Command;
use crate::state::State;
use model::gateway::Usage;
use model::{AppId, ClusterTime, PathId, SleepChange, Version};
use std::collections::{BTreeMap, BTreeSet};

/// What the gateways have reported since the leader last looked.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UsageReports {
    /// The apps that had traffic.
    pub usage: Usage,
    /// The milliseconds since each connected gateway's latest report, by agent ID.
    pub ages_ms: BTreeMap<u64, u64>,
}

/// The leader's memory of when environments and apps were last used.
#[derive(Clone, Debug, Default)]
pub struct Idleness {
    environments: BTreeMap<PathId, ClusterTime>,
    /// The apps that may sleep, each with its desired version at that time.
    apps: BTreeMap<AppId, (ClusterTime, Version)>,
}

impl Idleness {
    /// Records the reports, and returns the commands that are due.
    pub fn evaluate(&mut self, state: &State, reports: &UsageReports, now: ClusterTime) -> Vec<Command> {
        if !state.wakes_on_request() || state.is_restoring() {
            *self = Self::default();
            return Vec::new();
        }
        let known_until = known_until(state, reports, now);
        let (environments, to_record) = self.idle_environments(state, &reports.usage, known_until, now);
        let apps = self.idle_apps(state, &reports.usage, known_until, now);
        let record = (!to_record.is_empty()).then_some(SleepChange::RecordUse { environments: to_record });
        let sleep = (!environments.is_empty() || !apps.is_empty()).then_some(SleepChange::Sleep { environments, apps });
        record.into_iter().chain(sleep).map(|change| Command::ChangeSleep { change }).collect()
    }

    /// Returns the environments that are idle, and those whose use must be recorded.
    fn idle_environments(
        &mut self,
        state: &State,
        usage: &Usage,
        known_until: ClusterTime,
        now: ClusterTime,
    ) -> (BTreeSet<PathId>, BTreeSet<PathId>) {
        let with_traffic = usage.external.iter().filter_map(|app| state.environment_of(&PathId::from(app)));
        let with_traffic: BTreeSet<&PathId> = with_traffic.map(|it| &it.path).collect();
        let before = std::mem::take(&mut self.environments);
        let (mut idle, mut to_record) = (BTreeSet::new(), BTreeSet::new());
        for environment in state.environments() {
            let (path, rest) = (&environment.path, &environment.rest);
            let Some((due, after_ms)) = rest.due.zip(rest.after_ms) else { continue };
            let recorded = rest.used_until.unwrap_or_default();
            let mut used = before.get(path).copied().unwrap_or_else(|| recorded.min(now));
            // The idle period begins when a deployment ends, however long it took.
            if with_traffic.contains(path) || state.apps_in(path).any(|app| app.deployment.is_some()) {
                used = now;
            }
            if used > recorded {
                to_record.insert(path.clone());
            }
            // A job that runs every hour delays the sleep only while it runs.
            if due.max(used.plus_ms(after_ms)) <= known_until
                && !state.apps_in(path).any(|app| state.must_stay_awake(app))
            {
                idle.insert(path.clone());
            }
            self.environments.insert(path.clone(), used);
        }
        (idle, to_record)
    }

    fn idle_apps(
        &mut self,
        state: &State,
        usage: &Usage,
        known_until: ClusterTime,
        now: ClusterTime,
    ) -> BTreeSet<AppId> {
        let (before, mut idle) = (std::mem::take(&mut self.apps), BTreeSet::new());
        for app in state.autoscaled_apps().filter(|app| state.may_sleep(app)) {
            let (id, version) = (&app.id, app.current.version);
            let has_traffic = usage.external.contains(id) || usage.internal.contains(id);
            let used = before.get(id).filter(|it| it.1 == version && !has_traffic).map_or(now, |it| it.0);
            if app.current.spec.sleep_after_ms().is_some_and(|after_ms| used.plus_ms(after_ms) <= known_until) {
                idle.insert(id.clone());
            }
            self.apps.insert(id.clone(), (used, version));
        }
        idle
    }
}

/// Returns the time up to which every gateway on a node that is not lost has reported.
fn known_until(state: &State, reports: &UsageReports, now: ClusterTime) -> ClusterTime {
    let agents = state.nodes().filter(|node| !node.is_lost()).map(|node| node.description.agent);
    let expected = agents.filter(|agent| state.gateway(*agent).is_some());
    let oldest_ms = expected.map(|agent| reports.ages_ms.get(&agent).copied().unwrap_or(u64::MAX)).max();
    ClusterTime(now.0.saturating_sub(oldest_ms.unwrap_or(0)))
}
