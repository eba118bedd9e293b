//! Which apps may sleep, what wakes with them, and the order in which they stop and start.

use crate::state::State;
use crate::state::format_version::SLEEP;
use crate::state::layers::{Overlay, prerequisites, prerequisites_of_all};
use crate::state::replicas::is_up;
use model::gateway::{NameMode, Sleeper, Usage, WakeProblem};
use model::{App, AppId, AppSpec, ClusterTime, Environment, HealthKind, Instance, PathId};
use std::collections::BTreeSet;
use std::sync::Arc;

impl State {
    /// Returns whether requests wake idle apps. Otherwise an idle environment is suspended until a user resumes it.
    pub fn wakes_on_request(&self) -> bool {
        self.supports(SLEEP) && !self.gateways.is_empty()
    }

    /// Returns whether an environment has sleeping apps, and runs no others.
    pub fn is_asleep(&self, environment: &Environment) -> bool {
        let apps = || self.apps_in(&environment.path);
        apps().any(|it| it.can_wake()) && apps().all(|it| it.desired_count() == 0)
    }

    /// Returns the sleeping apps that this traffic wakes.
    pub fn woken_by(&self, usage: &Usage) -> BTreeSet<AppId> {
        let sleeps = |id: &&AppId| self.app(id).is_some_and(|it| it.can_wake());
        // An app that is stopping may still reconnect to its database.
        let has_caller = |id: &&AppId| self.environment_of(&PathId::from(*id)).is_some_and(|it| !self.is_asleep(it));
        let internal = usage.internal.iter().filter(sleeps).filter(has_caller);
        usage.external.iter().filter(sleeps).chain(internal).cloned().collect()
    }

    /// Returns when the planner must next visit an environment. With gateways, [`crate::idleness`] decides its sleep.
    pub(crate) fn environment_due(&self, environment: &Environment) -> Option<ClusterTime> {
        if self.wakes_on_request() {
            environment.until.into_iter().chain(environment.notice).min()
        } else {
            environment.due()
        }
    }

    /// Returns whether a gateway can receive a request for the app.
    pub(crate) fn is_reachable_by_gateway(&self, spec: &AppSpec) -> bool {
        let has_route = || self.has_edge() && self.declared_routes(spec).iter().any(|it| it.2.is_some());
        let has_address = || self.gateways.values().any(|it| matches!(it.names, NameMode::Resolver(_)));
        !spec.run.ports.is_empty() && (has_route() || has_address())
    }

    /// Returns whether an app with `autoscale.min: 0` may go to sleep now, if it is idle.
    pub(crate) fn may_sleep(&self, app: &App) -> bool {
        let spec = &app.current.spec;
        spec.sleep_after_ms().is_some()
            && !app.is_asleep()
            && !app.is_stopped()
            && !self.must_stay_awake(app)
            && self.is_reachable_by_gateway(spec)
    }

    /// Returns whether something other than traffic keeps an app awake.
    pub(crate) fn must_stay_awake(&self, app: &App) -> bool {
        self.must_wait(model::OperationKind::Sleep, &app.id)
            || self.locks_over(&PathId::from(&app.id)).any(|it| it.pinned.is_none())
    }

    /// Returns these apps with those that wake with them: their dependencies, and the rest of their environments. An
    /// app with `autoscale.min: 0` does not wake merely because its environment does.
    pub(crate) fn woken_with(&self, apps: impl IntoIterator<Item = AppId>) -> BTreeSet<AppId> {
        let (mut found, mut environments) = (BTreeSet::new(), BTreeSet::new());
        let mut next: Vec<AppId> = apps.into_iter().collect();
        while !next.is_empty() {
            for app in prerequisites_of_all(self, &Overlay::default(), std::mem::take(&mut next)) {
                if let Some(environment) = self.environment_of(&PathId::from(&app))
                    && environments.insert(&environment.path)
                {
                    let others = self.apps_in(&environment.path).filter(|it| it.can_wake());
                    next.extend(others.filter(|it| it.current.spec.sleep_after_ms().is_none()).map(|it| it.id.clone()));
                }
                found.insert(app);
            }
        }
        found
    }

    /// Returns whether a waking app has an instance that can take the held requests.
    pub(crate) fn has_woken(&self, app: &App) -> bool {
        let serves = |it: &Arc<Instance>| {
            it.is_desired() && app.is_instance_healthy(it) && app.is_ready(it) && !self.is_unreachable(it)
        };
        match &app.replication {
            Some(roles) => is_up(self, app, roles.primary) && self.instances_of(app).any(serves),
            None => self.instances_of(app).any(serves),
        }
    }

    /// Returns the waking apps that an app depends on.
    pub(crate) fn waking_dependencies(&self, app: &App) -> Vec<&Arc<App>> {
        if self.lookups.waking.is_empty() {
            return Vec::new();
        }
        let all = prerequisites(self, &Overlay::default(), &app.id);
        all.iter().filter(|id| **id != app.id).filter_map(|id| self.live_app(id)).filter(|it| it.is_waking()).collect()
    }

    /// Returns whether a sleeping app must keep its instances, because apps that depend on it are still finishing their
    /// requests.
    pub(crate) fn awaits_dependents(&self, app: &App) -> bool {
        if !app.is_asleep() || app.instances.is_empty() {
            return false;
        }
        let Some(environment) = self.environment_of(&PathId::from(&app.id)) else { return false };
        let is_stopping = |other: &&Arc<App>| {
            other.id != app.id
                && other.is_asleep()
                && self.instances_of(other).any(|it| it.is_running() && !self.is_unreachable(it))
        };
        let stopping = self.apps_in(&environment.path).filter(is_stopping).map(|other| other.id.clone());
        prerequisites_of_all(self, &Overlay::default(), stopping).contains(&app.id)
    }

    /// Returns what gateways need to know about an app that can sleep.
    pub(crate) fn sleeper(&self, app: &App) -> Option<Sleeper> {
        let (spec, environment) = (&app.current.spec, self.environment_of(&PathId::from(&app.id)));
        let can_sleep = app.sleep.is_some()
            || spec.sleep_after_ms().is_some()
            || environment.is_some_and(|it| it.rest.after_ms.is_some());
        if !can_sleep || app.is_stopped() || app.is_job() || !self.supports(SLEEP) {
            return None;
        }
        let health = spec.policy.health_checks.iter().filter_map(|check| match &check.kind {
            HealthKind::Http { path, .. } => Some(path),
            HealthKind::Tcp { .. } | HealthKind::Command { .. } => None,
        });
        let paths = health.chain(spec.policy.readiness_checks.iter().map(|it| &it.path));
        let paths = paths.filter_map(|it| it.split('?').next()).filter(|it| *it != "/");
        let problem =
            || wake_problem(app).or_else(|| self.waking_dependencies(app).into_iter().find_map(|it| wake_problem(it)));
        Some(Sleeper {
            phase: app.sleep.map(|it| it.phase),
            problem: app.is_waking().then(problem).flatten(),
            environment: environment.map(|it| it.path.clone()),
            probe_paths: paths.map(str::to_owned).collect(),
        })
    }
}

fn wake_problem(app: &App) -> Option<WakeProblem> {
    if app.status_history.streak.is_some() {
        Some(WakeProblem::Failing)
    } else {
        (app.status_history.declined && app.instances.is_empty()).then_some(WakeProblem::NoCapacity)
    }
}
