//! Puts idle apps to sleep and wakes them.
//!
//! Neither creates a version or a deployment, so no release command runs and no lock stands in the way of a request.

mod suspension;

use crate::apply::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::Rejected;
use crate::event::Event;
use crate::state::format_version::SLEEP;
use model::{App, AppId, PathId, Sleep, SleepChange, SleepPhase, Suspension};
use std::collections::BTreeSet;
use std::sync::Arc;

/// How far ahead an environment's traffic is recorded, and so the shortest time between two records.
const USE_LEASE_MS: u64 = 5 * 60 * 1000;

impl Applier<'_> {
    pub(super) fn change_sleep(&mut self, change: SleepChange) -> Result<(), Rejected> {
        let mut has_changed = false;
        match change {
            SleepChange::Sleep { .. } if !self.state.wakes_on_request() || self.state.is_restoring() => {}
            SleepChange::Sleep { environments, apps } => {
                for path in &environments {
                    has_changed |= self.put_environment_to_sleep(path);
                }
                for id in &apps {
                    if self.state.app(id).is_some_and(|app| self.state.may_sleep(app)) {
                        self.set_sleep(id, Some(SleepPhase::Asleep));
                        has_changed = true;
                    }
                }
            }
            SleepChange::Wake { mut apps } => {
                apps.retain(|id| self.state.app(id).is_some_and(|app| app.can_wake()));
                has_changed = !self.wake(apps).is_empty();
            }
            SleepChange::RecordUse { environments } => {
                let used_until = Some(self.now().plus_ms(USE_LEASE_MS));
                for path in &environments {
                    has_changed |= self.state.environment(path).is_some();
                    self.change_suspension(path, |rest| Suspension { used_until, ..rest });
                }
            }
        }
        if has_changed { Ok(()) } else { Err(Rejected::NoChange) }
    }

    /// Wakes these apps and those that wake with them. Returns the ones that were asleep.
    pub(super) fn wake(&mut self, apps: impl IntoIterator<Item = AppId>) -> BTreeSet<AppId> {
        let mut woken = self.state.woken_with(apps);
        woken.retain(|id| self.state.app(id).is_some_and(|app| app.can_wake()));
        let (time, now) = (self.time(), self.now());
        for id in &woken {
            let is_job = self.state.app(id).is_some_and(|app| app.is_job());
            self.change_app(id, |app| {
                if is_job {
                    // Runs that were due during the sleep are not made up.
                    Arc::make_mut(app.runs.get_or_insert_default()).ticked = time;
                } else {
                    app.reset_failures();
                }
            });
            self.set_sleep(id, (!is_job).then_some(SleepPhase::Waking));
            if let Some(path) = self.state.environment_of(&PathId::from(id)).map(|it| it.path.clone()) {
                self.change_suspension(&path, |rest| if rest.due.is_none() { rest.postpone(now) } else { rest });
            }
        }
        woken
    }

    /// Returns the apps that a deployment will start or change. A deployment must see them run to judge them.
    pub(super) fn started_by(&self, targets: &Targets) -> Vec<AppId> {
        let may_have_sleepers = !self.state.environments.is_empty() || self.state.has_autoscaled_apps();
        if !self.state.supports(SLEEP) || !may_have_sleepers {
            return Vec::new();
        }
        let runs = |target: &&Target| match target {
            Target::Spec(spec, _) => spec.instances > 0,
            Target::Scaled(_, instances) => *instances > 0,
            Target::Restart(_) => true,
            Target::Removed(_) => false,
        };
        let is_started = |target: &&Target| self.is_change(target) || targets.jobs.is_run(target.app());
        targets.apps.iter().filter(runs).filter(is_started).map(|it| it.app().clone()).collect()
    }

    /// Returns whether a target asks for instances of a sleeping app.
    pub(super) fn starts_sleeper(&self, target: &Target) -> bool {
        let Target::Scaled(id, 1..) = target else { return false };
        self.state.app(id).is_some_and(|app| app.can_wake() && !app.is_job())
    }

    /// Wakes the apps that a request scales to the count that they already have, so that its deployment finds them
    /// short of instances.
    pub(super) fn wake_scaled(&mut self, targets: &Targets) {
        let wakes = |it: &&Target| targets.cause.is_deploy_request() && self.starts_sleeper(it) && !self.is_change(it);
        let apps: Vec<AppId> = targets.apps.iter().filter(wakes).map(|it| it.app().clone()).collect();
        self.wake(apps);
    }

    /// Rejects a new `autoscale.min: 0` for an app that no request can reach.
    pub(super) fn check_wakeable(&self, targets: &Targets) -> Result<(), Rejected> {
        if targets.cause.has_run_before() {
            return Ok(());
        }
        for spec in targets.apps.iter().filter_map(Target::spec).filter(|it| it.sleep_after_ms().is_some()) {
            let before = self.state.live_app(&spec.id).map(|it| &it.current.spec);
            let was_unreachable =
                before.is_some_and(|it| it.sleep_after_ms().is_some() && !self.state.is_reachable_by_gateway(it));
            if !was_unreachable && !self.state.is_reachable_by_gateway(spec) {
                return Err(Rejected::CannotWake { app: spec.id.clone() });
            }
        }
        Ok(())
    }

    /// Ends the waking of the affected apps that serve, and wakes those whose data import needs an instance.
    pub(super) fn update_sleep(&mut self) {
        let sleepers = self.touched.iter().filter_map(|id| self.state.app(id)).filter(|app| app.sleep.is_some());
        for app in sleepers.cloned().collect::<Vec<Arc<App>>>() {
            if app.is_waking() && (app.desired_count() == 0 || self.state.has_woken(&app)) {
                self.set_sleep(&app.id, None);
            } else if app.can_wake() && app.running_import().is_some() {
                self.wake([app.id.clone()]);
            }
        }
    }

    fn put_environment_to_sleep(&mut self, path: &PathId) -> bool {
        let is_due = self.state.environment(path).and_then(|it| it.rest.due).is_some_and(|due| due <= self.now());
        if !is_due || self.state.apps_in(path).any(|app| self.state.must_stay_awake(app)) {
            return false;
        }
        let sleeps = |app: &&Arc<App>| !app.is_asleep() && !app.is_stopped() && !app.current.spec.is_unscheduled_job();
        let apps: Vec<AppId> = self.state.apps_in(path).filter(sleeps).map(|app| app.id.clone()).collect();
        for id in &apps {
            self.set_sleep(id, Some(SleepPhase::Asleep));
        }
        self.change_suspension(path, |rest| Suspension { due: None, used_until: None, ..rest });
        true
    }

    fn set_sleep(&mut self, id: &AppId, phase: Option<SleepPhase>) {
        let since = self.time();
        self.change_app(id, |app| app.sleep = phase.map(|phase| Sleep { phase, since }));
        if phase == Some(SleepPhase::Waking) {
            self.state.lookups.waking.insert(id.clone());
        } else {
            self.state.lookups.waking.remove(id);
        }
        self.event(Event::SleepChanged { app: id.clone(), phase });
    }
}
