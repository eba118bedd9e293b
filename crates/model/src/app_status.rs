//! Queries on an app: its target version, its job runs and the health of its instances.

use super::{
    App, AppId, AppVersion, Goal, HealthCheck, Instance, JobTerms, LATE_MS_MAX, Moment, PathId, RUNS_KEPT, Run,
    RunOutcome, SCHEDULE_LABEL, Schedule, Timestamp,
};
use std::collections::BTreeSet;
use std::sync::Arc;

impl App {
    /// The version that its instances are brought to now: the wanted one, or the one it stays at while its deployment
    /// has not come to it or the wanted one is blocked. Absent: it has none yet.
    pub fn aim(&self) -> Option<&Arc<AppVersion>> {
        match self.held {
            None if self.is_blocked() => self.versions.get(&self.gate.fallback?),
            None => Some(&self.current),
            Some(held) => self.versions.get(&held.at?),
        }
    }

    /// How many instances it shall have now: as many as what they are brought to asks for, or as it had when its
    /// deployment was paused; none where it is on its way out.
    pub fn n_wanted(&self) -> u32 {
        if self.removing {
            return 0;
        }
        let kept = self.held.and_then(|it| it.keeps);
        let wanted = kept.unwrap_or_else(|| self.aim().map_or(0, |it| it.spec.instances));
        if wanted > 0 && self.is_job() { u32::from(self.run().is_some()) } else { wanted }
    }

    /// Whether it is a job: it has an instance while a run is under way, and none in between.
    pub fn is_job(&self) -> bool {
        self.aim().unwrap_or(&self.current).spec.policy.is_job()
    }

    /// The run of a job that is under way.
    pub fn run(&self) -> Option<&Run> {
        self.runs.as_ref()?.open.as_ref()
    }

    /// Whether it is a job that begins by itself, and is not suspended.
    pub fn has_schedule(&self) -> bool {
        let aim = self.aim().filter(|it| it.spec.instances > 0 && !self.removing && !self.is_paused());
        aim.is_some_and(|it| it.spec.policy.labels.contains_key(SCHEDULE_LABEL))
    }

    /// Up to when its schedule is done with, where clocks show this: what was to be before somebody said so is nobody's
    /// concern.
    pub fn ticked(&self, clock: Timestamp) -> Timestamp {
        let configured = self.aim().map_or(Timestamp(0), |it| it.configured);
        let ticked = self.runs.as_ref().map_or(configured, |it| it.ticked.max(configured));
        // Whoever was ahead by so much when it was noted was wrong.
        if ticked.since_ms(clock) > LATE_MS_MAX { clock } else { ticked }
    }

    /// The time for which the next run of a job begins by its schedule, which may be over, where clocks show this one. Absent:
    /// it has none, or is suspended.
    pub fn next_run(&self, clock: Timestamp) -> Option<Timestamp> {
        let aim = self.aim().filter(|_| self.has_schedule())?;
        Schedule::of(&aim.spec.policy.labels).ok()??.next(self.ticked(clock), clock)
    }

    /// When a job's instance takes too long.
    pub fn overdue_at(&self, instance: &Instance) -> Option<Moment> {
        let started =
            instance.started.filter(|_| instance.is_running() && instance.goal == Goal::Run && self.is_job())?;
        let terms = JobTerms::of(&self.aim().unwrap_or(&self.current).spec.policy.labels);
        Some(started.plus_ms(terms.timeout_ms))
    }

    /// Whether its deployment is paused.
    pub fn is_paused(&self) -> bool {
        self.held.is_some_and(|it| it.keeps.is_some())
    }

    /// The attributes by which its instances are counted, constraint by constraint.
    pub fn counted_fields(&self) -> impl Iterator<Item = &str> {
        let constraints = &self.aim().unwrap_or(&self.current).spec.policy.constraints;
        constraints.iter().filter(|it| it.is_counted() && !it.is_by_name()).map(|it| it.field.as_str())
    }

    /// Whether a deployment replaces its out-of-date instances now. Otherwise every instance is as good as another:
    /// nobody has asked for it, it was cancelled, or it is not the app's turn. A job's ends by itself.
    pub fn is_turning(&self) -> bool {
        self.deployment.is_some() && self.held.is_none() && !self.is_job()
    }

    /// Whether an instance runs what is aimed at.
    pub fn is_current(&self, instance: &Instance) -> bool {
        self.aim().is_some_and(|it| instance.run == it.run) || self.is_job()
    }

    /// The version whose policy an instance follows: of those that have its content, the one aimed at, or the newest;
    /// but what health checks ask it stays the same until it is told otherwise.
    pub fn followed_by(&self, instance: &Instance) -> Option<&Arc<AppVersion>> {
        let newest = self.newest_for(instance)?;
        let told = self.versions.get(&instance.follows).filter(|it| it.run == instance.run && !it.asks_as(newest));
        let Some(told) = told else { return Some(newest) };
        self.versions.values().rev().find(|it| it.run == instance.run && it.asks_as(told))
    }

    /// Whether an instance is yet to be told by which health checks the version aimed at judges it.
    pub fn is_behind(&self, instance: &Instance) -> bool {
        let newest = self.newest_for(instance).map(|it| it.version);
        self.followed_by(instance).map(|it| it.version) != newest
    }

    fn newest_for(&self, instance: &Instance) -> Option<&Arc<AppVersion>> {
        let aim = self.aim().filter(|it| instance.run == it.run);
        let newest = || {
            let launched = self.versions.get(&instance.run);
            let held_back = |it: &&Arc<AppVersion>| it.run == instance.run;
            self.versions.values().rev().find(held_back).or(launched)
        };
        aim.or_else(newest)
    }

    /// Since when an instance has been running, healthy by what it is judged by, and ready. Absent: it is not.
    pub fn good_since(&self, instance: &Instance) -> Option<Moment> {
        let (checked, asked) = self.asks(instance);
        instance.good_since(checked, asked)
    }

    /// Whether an instance must be healthy, and ready, to be good.
    pub fn asks(&self, instance: &Instance) -> (bool, bool) {
        let asked = self.followed_by(instance).is_some_and(|it| !it.spec.policy.readiness_checks.is_empty());
        (self.is_checked(instance), asked)
    }

    /// Whether an instance serves: running, and healthy where the version that it is judged by has health checks.
    pub fn is_served_by(&self, instance: &Instance) -> bool {
        instance.is_serving(self.is_checked(instance))
    }

    /// Whether the version that an instance is judged by has health checks.
    fn is_checked(&self, instance: &Instance) -> bool {
        let judge = self.versions.get(&instance.judged_by).filter(|it| it.run == instance.run);
        judge.or_else(|| self.followed_by(instance)).is_some_and(|it| !it.spec.policy.health_checks.is_empty())
    }

    /// Whether an instance is judged by what the version aimed at asks.
    pub fn is_judged_as_wanted(&self, instance: &Instance) -> bool {
        !self.is_behind(instance) && self.is_judged(instance)
    }

    /// Whether what is known of an instance's health is the answer to what the version that it follows asks; where
    /// nobody can say any more what was asked, it is.
    pub fn is_judged(&self, instance: &Instance) -> bool {
        let Some(asked) = self.versions.get(&instance.judged_by) else { return true };
        self.followed_by(instance).is_none_or(|it| it.asks_as(asked))
    }

    /// Whether an instance is ready to take an old one's place, as far as its readiness check is concerned.
    pub fn is_ready(&self, instance: &Instance) -> bool {
        instance.readiness.ready
            || self.followed_by(instance).is_none_or(|it| it.spec.policy.readiness_checks.is_empty())
    }

    /// Whether the wanted version has health checks.
    pub fn has_checks(&self) -> bool {
        !self.current.spec.policy.health_checks.is_empty()
    }

    /// Returns the jobs that must succeed before the desired version may start, if there are any.
    pub fn awaited_jobs(&self) -> Option<&BTreeSet<AppId>> {
        self.gate.blocked.get(&self.current.version)
    }

    /// Whether the desired version may not start yet.
    pub fn is_blocked(&self) -> bool {
        self.awaited_jobs().is_some()
    }

    /// Whether `run` used the job's current container definition.
    pub fn ran_current_definition(&self, run: &Run) -> bool {
        self.versions.get(&run.version).is_some_and(|it| it.spec.run == self.current.spec.run)
    }

    /// Whether the job's most recent run succeeded with its current container definition.
    pub fn last_run_succeeded(&self) -> bool {
        self.runs.as_ref().and_then(|it| it.last()).is_some_and(|it| self.succeeded_with_current_definition(it))
    }

    /// Whether this is a job without a schedule whose current container definition has never run successfully.
    pub fn owes_run(&self) -> bool {
        let runs = self.runs.as_deref();
        let has_succeeded = runs.is_some_and(|it| it.past.iter().any(|it| self.succeeded_with_current_definition(it)));
        // The successful run may have dropped out of the history, so the deployment's outcome decides.
        let deployed_well = || self.arrivals.get(&self.current.version).is_none_or(|it| it.failed.is_none());
        let is_forgotten = runs.is_some_and(|it| it.count > RUNS_KEPT as u64) && deployed_well();
        self.current.spec.is_unscheduled_job() && !has_succeeded && !is_forgotten
    }

    fn succeeded_with_current_definition(&self, run: &Run) -> bool {
        run.end.as_ref().is_some_and(|it| it.outcome == RunOutcome::Succeeded) && self.ran_current_definition(run)
    }
}

impl AppVersion {
    /// Whether the health checks of both ask the same.
    pub fn asks_as(&self, other: &Self) -> bool {
        let [ours, theirs] = [self, other].map(|it| it.spec.policy.health_checks.iter().map(HealthCheck::question));
        ours.eq(theirs)
    }

    /// How many instances an update must leave healthy, and how many it may have at once (`docs/marathon.md`, Upgrade
    /// strategy). A resident app never has more than wanted: an old instance goes before its successor comes.
    pub fn limits(&self) -> (u32, u32) {
        let (n, upgrade) = (self.spec.instances, self.spec.policy.upgrade);
        if self.spec.policy.is_job() {
            return (0, 1);
        }
        if self.spec.is_resident() {
            return (upgrade.min_healthy(n).min(n.saturating_sub(1)), n);
        }
        (upgrade.min_healthy(n), upgrade.max_running(n))
    }

    /// How many host ports an instance takes.
    pub fn n_host_ports(&self) -> usize {
        self.spec.run.host_ports().count()
    }

    /// Whether both versions define the same app, apart from the number of instances.
    pub fn has_definition_of(&self, other: &Self) -> bool {
        self.spec.run == other.spec.run && self.spec.policy == other.spec.policy
    }

    /// Whether its instances have this secret.
    pub fn has(&self, secret: &PathId) -> bool {
        self.spec.run.secrets.values().any(|it| it == secret)
    }
}
