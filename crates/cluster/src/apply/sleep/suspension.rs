//! An environment's idle timer, and suspension: the form of sleep that only a user ends.
//!
//! Clients see a suspension as a deployment to zero instances, so it cannot use [`model::Sleep`]. An idle environment is
//! suspended only where no gateway could wake it.

use crate::apply::Applier;
use crate::apply::targets::{Cause, Target, Targets};
use crate::command::Rejected;
use model::{AppId, DeploymentId, Environment, PathId, Suspension};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Applier<'_> {
    /// Suspends an idle environment, or tries again after another idle period. Returns whether that was due.
    pub(crate) fn suspend_if_idle(&mut self, environment: &Environment) -> bool {
        let (path, now) = (&environment.path, self.now());
        if environment.rest.due.is_none_or(|due| due > now) || self.state.wakes_on_request() {
            return false;
        }
        // A locked environment counts as in use.
        let locks = self.state.lookups.locks_in(path).filter_map(|id| self.state.lock(id));
        let is_used = locks.chain(self.state.locks_over(path)).any(|lock| lock.pinned.is_none());
        if is_used || self.suspend_environment(path, false).is_err() {
            self.change_suspension(path, |rest| rest.postpone(now));
        }
        true
    }

    /// Scales all apps of an environment to zero until it is resumed.
    pub(crate) fn suspend_environment(&mut self, path: &PathId, force: bool) -> Result<(), Rejected> {
        let running = self.state.apps_in(path).filter(|it| !it.removing && it.current.spec.instances > 0);
        let running: Vec<(AppId, u32)> = running.map(|it| (it.id.clone(), it.current.spec.instances)).collect();
        if !running.is_empty() {
            self.deploy(Targets::of(running.iter().map(|(app, _)| Target::Scaled(app.clone(), 0)).collect()), force)?;
        }
        self.change_suspension(path, |mut rest| {
            rest.awake.extend(running);
            Suspension { due: None, ..rest }
        });
        Ok(())
    }

    /// Wakes sleeping apps, and restores the instance counts of suspended ones, except those scaled or removed since.
    pub(crate) fn resume_environment(&mut self, path: &PathId, force: bool) -> Result<(), Rejected> {
        let suspended = self.state.environment(path).map(|it| it.rest.awake.clone()).unwrap_or_default();
        let sleeps = |app: &AppId| self.state.live_app(app).is_some_and(|it| it.current.spec.instances == 0);
        let apps = suspended.into_iter().filter(|(app, _)| sleeps(app));
        let mut apps: Vec<Target> = apps.map(|(app, instances)| Target::Scaled(app, instances)).collect();
        let asleep: Vec<AppId> = self.state.apps_in(path).filter(|it| it.can_wake()).map(|it| it.id.clone()).collect();
        self.wake(asleep.iter().cloned());
        // A deployment lets the caller wait for the woken apps.
        let waking = asleep.iter().filter_map(|it| self.state.app(it)).filter(|it| it.is_waking());
        let waking: Vec<Target> = waking.map(|it| Target::Scaled(it.id.clone(), it.instance_count())).collect();
        let cause = if waking.is_empty() { Cause::Change } else { Cause::Request };
        apps.extend(waking);
        if !apps.is_empty() {
            self.deploy(Targets { cause, ..Targets::of(apps) }, force)?;
        }
        self.change_suspension(path, |rest| Suspension { awake: BTreeMap::new(), ..rest });
        Ok(())
    }

    pub(super) fn change_suspension(&mut self, path: &PathId, change: impl FnOnce(Suspension) -> Suspension) {
        if let Some(it) = self.state.environment(path).map(|it| Environment::clone(it)) {
            let rest = change(it.rest);
            self.state.environments.insert(path.clone(), Arc::new(Environment { rest, ..it }));
        }
    }

    /// Resets the idle timers of the environments that contain these apps.
    pub(crate) fn postpone_suspension(&mut self, apps: &BTreeSet<AppId>) {
        if self.state.environments.is_empty() {
            return;
        }
        let around = apps.iter().filter_map(|it| self.state.environment_of(&PathId::from(it)));
        let around: BTreeSet<PathId> =
            around.filter(|it| it.rest.after_ms.is_some()).map(|it| it.path.clone()).collect();
        let now = self.now();
        for path in around {
            self.change_suspension(&path, |rest| rest.postpone(now));
        }
    }

    /// Returns whether a deployment only suspends apps. Later changes may supersede it without waiting.
    pub(crate) fn only_suspends(&self, holder: DeploymentId) -> bool {
        let sleeps = |app: &AppId| {
            let is_down = self.state.live_app(app).is_some_and(|app| app.current.spec.instances == 0);
            let around = self.state.environment_of(&PathId::from(app)).filter(|_| is_down);
            around.is_some_and(|environment| environment.rest.awake.contains_key(app))
        };
        self.state.deployments.get(&holder).is_some_and(|deployment| deployment.changes.keys().all(sleeps))
    }
}
