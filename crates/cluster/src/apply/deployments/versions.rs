//! Creates app versions, matches them to running instances and prunes old ones.

use crate::apply::Applier;
use crate::apply::targets::Target;
use crate::event::Event;
use crate::state::format_version::{GROUP_ROLLBACKS, JOB_GATES};
use imbl::{OrdMap, OrdSet};
use model::autoscale::Autoscaled;
use model::pattern::Patterns;
use model::{
    App, AppId, AppSpec, AppVersion, AvoidedNodes, Backoff, Change, Held, JobGate, StatusHistory, Version,
    VersionFailure, VersionOrigin,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Versions retained per app in addition to those in use, like Marathon's `zk_max_versions`.
pub const KEPT_VERSIONS: usize = 50;

impl Applier<'_> {
    /// Returns whether the target differs from the app's desired state. Only then does a running deployment block it.
    pub(crate) fn is_change(&self, target: &Target) -> bool {
        let Some(app) = self.state.live_app(target.app()) else { return true };
        let autoscaled = self.autoscaled_target(target);
        match target {
            _ if autoscaled.is_some_and(|it| it.is_rescaled) || self.state.awaits_removal(app) => true,
            Target::Spec(spec, run) => {
                let run = run.or_else(|| self.matching_run_version(app, spec)).unwrap_or(self.time());
                let instances = autoscaled.map_or(spec.instances, |it| it.defined);
                Difference::of(app, &AppSpec { instances, ..AppSpec::clone(spec) }, run).is_some()
            }
            Target::Scaled(_, instances) => {
                app.current.spec.instances != autoscaled.map_or(*instances, |it| it.defined)
            }
            Target::Restart(_) | Target::Removed(_) => true,
        }
    }

    /// Makes the target an app's desired version. Returns `None` if nothing changes.
    pub(crate) fn retarget(
        &mut self,
        target: Target,
        arrival: &VersionOrigin,
        version: Version,
        aims: &BTreeMap<AppId, Option<Version>>,
    ) -> Option<(AppId, Change)> {
        let deployment = arrival.deployment;
        let before = self.state.apps.get(target.app()).map(Arc::clone);
        let from = before.as_ref().and_then(|it| it.desired().map(|_| it.current.version));
        let autoscaled = self.autoscaled_target(&target);
        let is_restart = matches!(target, Target::Restart(_));
        let (mut spec, run) = match target {
            Target::Removed(id) => {
                let change = Change::removal(&before?.current);
                self.begin_removal(&id, deployment);
                return Some((id, change));
            }
            Target::Restart(_) => (before.as_ref()?.current.spec.clone(), Some(version)),
            Target::Scaled(_, instances) => {
                let now = &before.as_ref()?.current;
                (AppSpec { instances, ..now.spec.clone() }, Some(now.run))
            }
            Target::Spec(spec, run) => (*spec, run),
        };
        spec.instances = autoscaled.map_or(spec.instances, |it| it.defined);
        self.choose_service_ports(&mut spec);
        let run = run.unwrap_or_else(|| {
            before.as_deref().and_then(|it| self.matching_run_version(it, &spec)).unwrap_or(version)
        });
        let next = Self::next_version(before.as_deref(), spec, run, version);
        let next = next.or_else(|| autoscaled?.rescaled_version(before.as_deref()?, version));
        let Some(next) = next else {
            self.applied.version = before.map(|it| it.current.version);
            return None;
        };
        let next = Arc::new(next);
        let replaces = before.as_ref().is_some_and(|it| it.current.run != next.run);
        let held = match &before {
            Some(before) => held_at(before, aims.get(&before.id)),
            None => Held::default(),
        };
        // A scheduled job runs only on schedule or on request.
        let was_idle = from.is_none() || before.as_ref().is_some_and(|it| it.current.spec.instances == 0);
        let has_schedule = next.spec.policy.settings.job_schedule.is_set();
        let runs = next.spec.policy.is_job() && next.spec.instances > 0;
        let runs = runs && (is_restart || !has_schedule && (replaces || was_idle));
        self.count_service_ports(before.as_deref(), Some(&next.spec));
        let id = next.spec.id.clone();
        let has_recovered =
            self.state.supports(GROUP_ROLLBACKS) && before.as_ref().is_some_and(|it| self.state.has_recovered(it));
        // Runs missed while a job was suspended are not made up.
        let resumed_at = (self.state.supports(JOB_GATES) && was_idle && has_schedule).then(|| self.time());
        // Drop this reference first, or the change would copy the whole app.
        if before.map(drop).is_some() {
            self.change_app(&id, |app| {
                if has_recovered {
                    app.forget_failed_deployment();
                }
                if let Some(time) = resumed_at {
                    Arc::make_mut(app.runs.get_or_insert_default()).ticked = time;
                }
                if app.current.configured != next.configured {
                    app.reset_failures();
                }
                if let Some(it) = autoscaled {
                    it.store(&mut app.autoscaled);
                }
                let dropped = app.dropped.take().map(Arc::unwrap_or_clone);
                app.dropped = dropped.and_then(|dropped| dropped.missing_from(&next.spec)).map(Arc::new);
                app.versions.insert(version, Arc::clone(&next));
                app.origins.insert(version, arrival.clone());
                (app.current, app.gate.fallback) = (Arc::clone(&next), None);
                (app.deployment, app.held, app.removing) = (Some(deployment), Some(held), false);
            });
            self.prune_versions(&id);
        } else {
            self.put_app(App {
                id: id.clone(),
                versions: OrdMap::unit(version, Arc::clone(&next)),
                origins: OrdMap::unit(version, arrival.clone()),
                current: Arc::clone(&next),
                instances: OrdSet::new(),
                reservations: OrdSet::new(),
                missing: Vec::new(),
                import: None,
                volume_move: None,
                replication: None,
                deployment: Some(deployment),
                held: Some(held),
                removing: false,
                backoff: Backoff::default(),
                last_failure: None,
                avoided_nodes: AvoidedNodes::default(),
                status_history: StatusHistory::default(),
                runs: None,
                image_pulls: None,
                sleep: None,
                dropped: None,
                maintenance: None,
                gate: JobGate::default(),
                autoscaled: autoscaled.map(|it| Arc::new(Autoscaled { count: it.count, history: Vec::new() })),
            });
        }
        let pod = next.spec.run.pod.is_some();
        self.event(Event::AppPut { version: next, created: from.is_none() });
        Some((id, Change { runs, ..Change::new(from, Some(version), pod, replaces) }))
    }

    /// Rolls out an app's desired version again, after a failed or cancelled deployment or when instances are
    /// unhealthy. Returns `None` if the app has converged.
    pub(crate) fn redeploy(&mut self, id: &AppId, arrival: &VersionOrigin) -> Option<(AppId, Change)> {
        let app = self.state.live_app(id).filter(|it| !self.state.is_converged(it))?;
        let (version, run) = (app.current.version, app.current.run);
        let last = app.origins.get(&version).filter(|it| it.failed == Some(VersionFailure::Failed));
        // If it fails again, roll back to the version before the original failure.
        let from = last.and_then(|it| self.state.deployments.get(&it.deployment)?.changes.get(id)?.from);
        let replaces = self.state.kinds(id).any(|(kind, _, one)| one.is_desired() && kind.run != run);
        let pod = app.current.spec.run.pod.is_some();
        let runs = app.is_job();
        self.change_app(id, |app| {
            (app.deployment, app.held) = (Some(arrival.deployment), Some(held_at(app, None)));
            app.reset_failures();
            app.take_over(arrival);
        });
        let change = Change { runs, ..Change::new(Some(from.unwrap_or(version)), Some(version), pod, replaces) };
        Some((id.clone(), change))
    }

    /// Returns the run version that matches `spec`: the desired one, or another that still has instances. A rollback
    /// thus keeps the remaining old instances.
    fn matching_run_version(&self, app: &App, spec: &AppSpec) -> Option<Version> {
        if app.current.spec.run == spec.run {
            let restart = self.state.settings.restart_on_policy_change && app.current.spec.policy != spec.policy;
            return (!restart).then_some(app.current.run);
        }
        let wanted = self.state.kinds(&app.id).filter(|(_, _, one)| one.is_desired());
        let running: BTreeSet<Version> = wanted.map(|(kind, ..)| kind.run).collect();
        let same = |it: &Version| app.versions.get(it).is_some_and(|version| version.spec.run == spec.run);
        running.range(self.state.last_rotation(spec)..).rev().copied().find(same)
    }

    /// Returns the app's next version, or `None` if nothing changes.
    fn next_version(before: Option<&App>, mut spec: AppSpec, run: Version, version: Version) -> Option<AppVersion> {
        let Some(app) = before else {
            let patterns = Patterns::default();
            return Some(AppVersion { version, run, configured: version, scaled: version, spec, patterns });
        };
        let old = &app.current;
        spec.share(&old.spec);
        let Difference { configured, scaled } = Difference::of(app, &spec, run)?;
        let same_constraints = spec.policy.constraints == old.spec.policy.constraints;
        Some(AppVersion {
            version,
            run,
            configured: if configured { version } else { old.configured },
            scaled: if scaled { version } else { old.scaled },
            spec,
            patterns: if same_constraints { old.patterns.clone() } else { Patterns::default() },
        })
    }

    /// Prunes an app's oldest versions, except those still in use.
    fn prune_versions(&mut self, id: &AppId) {
        let Some(app) = self.state.apps.get(id) else { return };
        let Some(surplus) = app.versions.len().checked_sub(KEPT_VERSIONS).filter(|it| *it > 0) else { return };
        let held_at = app.held.and_then(|it| it.at);
        let aimed_at = app.target_version().map(|it| it.run);
        let is_named = |it: &Version| {
            *it == app.current.run || *it == app.current.version || Some(*it) == held_at || Some(*it) == aimed_at
        };
        let mut old: Vec<Version> = app.versions.keys().take(surplus).filter(|it| !is_named(it)).copied().collect();
        if let Some(change) = self.state.change_of(app)
            && let Some(canary) = &change.canary
        {
            old.retain(|it| ![Some(canary.baseline), Some(canary.version), change.from].contains(&Some(*it)));
        }
        if !old.is_empty() && !app.instances.is_empty() {
            let kinds = self.state.kinds(&app.id).map(|(kind, ..)| kind);
            let used: BTreeSet<Version> = kinds.flat_map(|it| [it.run, it.follows, it.checks_version]).collect();
            old.retain(|it| !used.contains(it));
        }
        if !old.is_empty() {
            self.change_app(id, |app| {
                for it in &old {
                    app.versions.remove(it);
                    app.origins.remove(it);
                    app.gate.blocked.remove(it);
                }
            });
        }
    }
}

/// How a new definition differs from an app's current one.
struct Difference {
    /// Something other than the instance count changed.
    configured: bool,
    /// The instance count changed. As in Marathon, a new definition also counts, but a restart does not.
    scaled: bool,
}

impl Difference {
    /// Returns `None` if there is no difference.
    fn of(app: &App, spec: &AppSpec, run: Version) -> Option<Self> {
        let old = &app.current;
        let redefined = spec.run != old.spec.run || spec.policy != old.spec.policy;
        let scaled = redefined || spec.instances != old.spec.instances;
        let configured = redefined || run != old.run;
        (scaled || configured || app.removing).then_some(Self { configured, scaled })
    }
}

/// Returns the version that an app keeps until its step begins: its current target, or none if it was being removed.
pub(crate) fn held_at(app: &App, aim: Option<&Option<Version>>) -> Held {
    let runnable = if app.is_blocked() { app.gate.fallback } else { Some(app.current.version) };
    let at = if app.removing { None } else { aim.copied().unwrap_or(runnable) };
    Held { at, keeps: None }
}
