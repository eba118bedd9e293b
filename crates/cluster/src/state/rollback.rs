//! Chooses the versions that an app, or all apps of a group, roll back to.

use crate::state::State;
use model::{App, AppId, AppVersion, Deployment, Outcome, PathId, Version, VersionFailure};
use std::sync::Arc;

/// The effect of rolling back a group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupRollback {
    /// The apps that get an earlier definition, each with the version that has it.
    pub restored: Vec<(AppId, Version)>,
    /// The apps that have no usable version from that time. They keep running: a rollback never removes an app.
    pub newer: Vec<AppId>,
}

impl State {
    /// Returns the newest earlier version that has a different definition and did not fail.
    ///
    /// The search starts at the app's pin if it has one, so that a second rollback goes further back.
    pub fn good_version_before<'a>(&self, app: &'a App) -> Option<&'a Arc<AppVersion>> {
        let earlier = app.versions.range(..self.rollback_start(app)).rev().map(|(_, it)| it);
        earlier.into_iter().find(|it| !it.has_definition_of(&app.current) && !self.has_failed(app, it))
    }

    /// Plans the rollback of a group to the version `to`, or else to its state before its most recent change.
    ///
    /// Apps that the change did not touch stay as they are. If the state before it came from a failed deployment, the whole
    /// group goes back further, so that apps that were deployed together stay together.
    pub fn group_rollback(&self, group: &PathId, to: Option<Version>) -> GroupRollback {
        let is_member = |it: &&Arc<App>| {
            !it.removing
                && !self.is_in_nested_environment(group, &PathId::from(&it.id))
                && self.release_owner(&it.id).is_none()
        };
        let apps: Vec<&Arc<App>> = self.apps_in(group).filter(is_member).collect();
        let Some(limit) = to.map(|it| it.plus_ms(1)).or_else(|| self.start_of_last_change(&apps)) else {
            return GroupRollback::default();
        };
        let mut rollback = GroupRollback::default();
        for app in apps.iter().filter(|it| to.is_some() || self.defined_at(it) >= limit) {
            let mut earlier = app.versions.range(..limit).rev().map(|(_, it)| it);
            match earlier.find(|it| to.is_some() || !self.has_failed(app, it)) {
                Some(it) if it.has_definition_of(&app.current) => {}
                Some(it) => rollback.restored.push((app.id.clone(), it.version)),
                None => rollback.newer.push(app.id.clone()),
            }
        }
        rollback
    }

    /// Returns whether an app runs its desired version healthily although its deployment failed, as when another app
    /// caused the failure.
    pub fn has_recovered(&self, app: &App) -> bool {
        let is_failed =
            app.origins.get(&app.current.version).is_some_and(|it| it.failed == Some(VersionFailure::Failed));
        if !is_failed || app.deployment.is_some() || app.is_blocked() {
            return false;
        }
        if app.is_job() {
            return !app.owes_run();
        }
        let tally = self.tally(app);
        let has_crashed = app.last_failure.as_ref().is_some_and(|it| it.version >= app.current.run);
        tally.old.is_empty() && tally.new.serving >= app.desired_count() && (!has_crashed || self.is_converged(app))
    }

    /// Returns the version of the most recent change to any of `apps`, or of the failed changes directly before it.
    fn start_of_last_change(&self, apps: &[&Arc<App>]) -> Option<Version> {
        // Apps that an earlier rollback could not revert must not block the next one.
        let was_rolled_back = apps.iter().any(|it| self.pin(&it.id).is_some());
        let candidates = apps.iter().filter(|it| !was_rolled_back || self.good_version_before(it).is_some());
        let mut limit = candidates.map(|it| self.defined_at(it)).max()?;
        loop {
            let changed = apps.iter().filter(|it| self.defined_at(it) >= limit);
            let failed_before = changed.filter_map(|app| {
                let previous = desired_before(app, limit).next()?;
                self.has_failed(app, previous).then_some(previous.version)
            });
            match failed_before.min() {
                Some(earlier) => limit = earlier,
                None => return Some(limit),
            }
        }
    }

    fn rollback_start(&self, app: &App) -> Version {
        self.pin(&app.id).and_then(|it| it.pinned).unwrap_or(app.current.version)
    }

    /// Returns the version that gave the app its present definition, ignoring scaling, restarts and pinned rollbacks.
    fn defined_at(&self, app: &App) -> Version {
        let start = self.rollback_start(app);
        let same = desired_before(app, start.plus_ms(1)).take_while(|it| it.has_definition_of(&app.current));
        same.last().map_or(start, |it| it.version)
    }

    /// Whether a version never started, failed or was rolled back.
    fn has_failed(&self, app: &App, version: &AppVersion) -> bool {
        let gave_up = |it: &Deployment| matches!(it.outcome, Some(Outcome::Failed { .. } | Outcome::RolledBack { .. }));
        let failed = |name: Version| match app.origins.get(&name) {
            Some(arrival) => matches!(arrival.failed, Some(VersionFailure::Failed | VersionFailure::RolledBack)),
            None => self
                .deployments()
                .any(|it| gave_up(it) && it.changes.get(&app.id).is_some_and(|it| it.to == Some(name))),
        };
        app.gate.blocked.contains_key(&version.version) || failed(version.version) || failed(version.configured)
    }
}

/// Returns the versions before `limit` that were the desired one at some time, newest first. That leaves out those that scaled
/// the running version while a newer definition was blocked.
fn desired_before(app: &App, limit: Version) -> impl Iterator<Item = &Arc<AppVersion>> {
    let is_scaled_fallback = |it: &AppVersion| {
        app.versions.range(..it.version).next_back().is_some_and(|(_, previous)| previous.configured > it.configured)
    };
    app.versions.range(..limit).rev().map(|(_, it)| it).filter(move |it| !is_scaled_fallback(it))
}
