//! Decides how many instances of an app to launch and which to stop.
//!
//! Decisions depend only on the current instances, never on stored counters, so history does not matter
//! (`docs/explanation/deployments.md`). The order of an update follows from two limits: at least
//! [`UpgradeStrategy::min_healthy`](crate::UpgradeStrategy::min_healthy) instances are healthy, and at most
//! [`max_running`](crate::UpgradeStrategy::max_running) exist.

pub(crate) mod canary;

use crate::scheduling::launch_hold::LaunchHold;
use crate::scheduling::replica_status;
use crate::scheduling::replica_stops;
use crate::state::State;
use crate::state::instance_index::{HealthyTimes, KindInstances};
use crate::work;
use model::{
    App, AppVersion, ChangeProgress, ClusterTime, Condition, Goal, Health, HostPortSpec, Instance, InstanceId,
    KillSelection, NodeStatus, Operator, StopReason, Timestamp, Unreachable,
};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::iter::Peekable;
use std::sync::Arc;

/// The next actions for one app.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Decision {
    /// Number of instances of the desired version to launch now.
    pub launch: u32,
    /// Number of instances of the old version to launch now, while a canary runs.
    pub launch_old: u32,
    /// Whether the canary's instances give its step the weight, or take it away.
    pub shifts_canary: bool,
    /// Why fewer are launched than the app's limits allow.
    pub hold: Option<LaunchHold>,
    /// Instances to stop.
    pub stop: Vec<(InstanceId, StopReason)>,
    /// Missing instances of the desired version, including those that may not be launched yet.
    pub missing: u32,
    /// Number of instances on lost nodes that are due for replacement.
    pub n_lost: u32,
    /// The lost instances to stop if all launches succeed, most dispensable first.
    pub lost: Vec<InstanceId>,
    /// Instances on draining nodes that must stop before their replacement starts. Each stops only if another node has
    /// capacity for it.
    pub moves: Vec<InstanceId>,
    /// Instances marked to move that have no replacement yet. The last launches replace them.
    pub marked_to_move: Vec<InstanceId>,
    /// Instances to switch to the desired version's health checks.
    pub switch_checks: Vec<InstanceId>,
    /// Whether the deployment has finished with this app.
    pub settle: bool,
    /// The deployment's progress, if it has improved.
    pub progress: Option<ChangeProgress>,
    /// When to decide again even if nothing happens: the end of a backoff, a node's grace period or an instance's
    /// minimum healthy time.
    pub wake_at: Option<ClusterTime>,
    /// The scheduled time for which a job run starts now.
    pub tick: Option<Timestamp>,
}

impl Decision {
    /// Returns the lost instances to stop after `launched` launches. One without a replacement is kept in case its node
    /// returns.
    pub fn replaced(&self, launched: u32) -> &[InstanceId] {
        let n = (self.n_lost + launched).saturating_sub(self.missing) as usize;
        &self.lost[..n.min(self.lost.len())]
    }
}

/// An app's instances, grouped by the action they need.
#[derive(Default)]
struct InstanceSets<'a> {
    /// Up-to-date instances that should run.
    new: Vec<KindSubset<'a>>,
    /// Outdated instances that a deployment is replacing.
    old: Vec<KindSubset<'a>>,
    /// Up-to-date instances on lost nodes that are due for replacement.
    lost: Vec<KindSubset<'a>>,
    /// Up-to-date instances that must move to other nodes.
    moving: Vec<KindSubset<'a>>,
    /// Moving instances that are stopping and still have a container.
    n_moving_stopping: u32,
    /// Instances that stop regardless of other decisions.
    gone: Vec<(InstanceId, StopReason)>,
    /// Instances that are stopping and still have a container.
    n_stopping: u32,
    /// How many of those are outdated.
    n_old_stopping: u32,
    wake: Option<ClusterTime>,
}

/// Instances of one kind.
struct KindSubset<'a> {
    members: &'a KindInstances,
    /// A representative instance.
    sample: &'a Arc<Instance>,
    /// Instances of this kind that are handled separately.
    excluded: BTreeSet<InstanceId>,
}

impl<'a> KindSubset<'a> {
    fn len(&self) -> usize {
        self.members.ids().len() - self.excluded.len()
    }

    /// Returns the IDs, oldest first.
    fn ids(&self) -> impl DoubleEndedIterator<Item = InstanceId> + use<'a, '_> {
        let all = self.members.ids().iter().inspect(|_| work::record(1));
        all.copied().filter(|it| !self.excluded.contains(it))
    }
}

fn count_instances(sets: &[KindSubset<'_>]) -> u32 {
    sets.iter().map(KindSubset::len).sum::<usize>() as u32
}

/// Returns the IDs in all `sets`, oldest first.
fn by_age(sets: &[KindSubset<'_>]) -> Vec<InstanceId> {
    let mut all: Vec<InstanceId> = sets.iter().flat_map(KindSubset::ids).collect();
    all.sort_unstable();
    all
}

/// Limits for migrating instances that are on a draining node or marked to move.
pub(crate) struct MigrationLimits {
    /// Number of instances that must stay healthy when one stops.
    pub(crate) min_healthy: u32,
    /// Whether the replacement starts first. True unless the app may never exceed its desired count.
    pub(crate) launch_first: bool,
}

impl MigrationLimits {
    /// Returns the limits for an app at version `aim`.
    pub(crate) fn of(app: &App, aim: &AppVersion) -> Self {
        let wanted = app.desired_count();
        let (min_healthy, max_running) = app.limits(aim);
        let launch_first = max_running > wanted;
        Self { min_healthy: if launch_first { wanted } else { min_healthy }, launch_first }
    }
}

/// Returns the app's next actions as of `now`.
pub fn decide(state: &State, app: &App, now: ClusterTime) -> Decision {
    let sets = classify(state, app, now);
    let proof = HealthGate::of(state, app, now);
    let mut decision = Decision { stop: sets.gone.clone(), wake_at: sets.wake, ..Decision::default() };
    if app.removing && app.is_paused() {
        // A paused removal neither stops nor replaces instances.
    } else if app.removing {
        let left = [&sets.new, &sets.old, &sets.moving, &sets.lost].into_iter().flat_map(|it| by_age(it));
        decision.stop.extend(left.map(|it| (it, StopReason::Removed)));
    } else {
        match canary::of(state, app) {
            Some(canary) => canary::decide_counts(state, app, canary, &proof, &sets, &mut decision),
            None => decide_counts(state, app, &proof, &sets, &mut decision),
        }
        if let Some(roles) = &app.replication {
            decision.stop.retain(|(_, reason)| !replica_stops::decides(*reason));
            let due = replica_stops::due(state, app, roles).into_iter();
            decision.stop.extend(due.filter(|(id, _)| sets.gone.iter().all(|(gone, _)| gone != id)));
        }
        apply_backoff(app, now, &mut decision);
        check_schedule(state, app, now, &mut decision);
    }
    decision.stop.retain(|(id, reason)| !state.defers_stop(app, *id, *reason));
    decision.moves.retain(|id| !state.defers_stop(app, *id, StopReason::Drained));
    if let Some(change) = state.change_of(app)
        && app.held.is_none()
    {
        decision.settle = is_settled_with(state, app, &proof, &sets);
        let progress = progress(state, app, &proof, &sets);
        decision.progress = (!decision.settle && progress.beats(change.progress)).then_some(progress);
        let next = if decision.settle { None } else { proof.next(state, app, &sets.new) };
        decision.wake_at = decision.wake_at.into_iter().chain(next).min();
    }
    decision
}

fn progress(state: &State, app: &App, proof: &HealthGate, sets: &InstanceSets<'_>) -> ChangeProgress {
    let wanted = if app.removing { 0 } else { app.desired_count() };
    let judged = sets.new.iter().filter(|it| app.has_target_health(it.sample));
    let serving = judged.map(|it| proof.healthy_count(state, app, it.members, it.sample)).sum::<usize>() as u32;
    let left = count_instances(&sets.old) + sets.n_stopping + count_instances(&sets.new).saturating_sub(wanted);
    ChangeProgress { serving: serving.min(wanted), left }
}

/// Returns the launch deadline of a staging instance, unless its node is unreachable.
pub fn stuck_at(state: &State, instance: &Instance) -> Option<ClusterTime> {
    let limit = state.settings().launch_timeout_ms;
    let staging = instance.condition == Condition::Staging && instance.goal == Goal::Run;
    (staging && limit > 0 && !state.is_unreachable(instance)).then(|| instance.last_update_at.plus_ms(limit))
}

/// Returns whether a deployment is done with the app: the desired number of instances have been healthy long enough,
/// and no others remain.
pub fn is_settled(state: &State, app: &App) -> bool {
    let now = state.moment();
    is_settled_with(state, app, &HealthGate::of(state, app, now), &classify(state, app, now))
}

/// Returns when `min_healthy_time` ends for the app's new instances, if there are enough and all are healthy and ready.
pub(crate) fn min_healthy_time_ends(state: &State, app: &App) -> Option<ClusterTime> {
    let now = state.moment();
    let (proof, sets) = (HealthGate::of(state, app, now), classify(state, app, now));
    let is_failing = app.is_blocked() || app.status_history.failing(now).is_some();
    if proof.min_healthy_ms == 0
        || state.running_canary(app).is_some()
        || is_failing
        || app.desired_count() == 0
        || count_instances(&sets.new) < app.desired_count()
    {
        return None;
    }
    let mut ends = now;
    for alike in &sets.new {
        let is_known_good = app.has_target_health(alike.sample) && !state.is_unreachable(alike.sample);
        let ages = proof.ages(state, app, alike.members, alike.sample).filter(|_| is_known_good)?;
        ends = ages
            .after(proof.healthy_cutoff())
            .map(|(since, _)| proof.min_healthy_at(*since))
            .fold(ends, ClusterTime::max);
    }
    Some(ends)
}

/// Returns a fixed host port that the new version needs and one of the app's own old instances holds.
pub fn own_port_conflict(state: &State, app: &App) -> Option<u16> {
    let aim = app.target_version().filter(|_| app.is_rolling_out())?;
    let old = || state.kinds(&app.id).map(|it| it.2).filter(|it| it.is_desired() && !app.is_current(it));
    aim.spec.run.host_ports().find_map(|(port, _)| match port {
        HostPortSpec::Fixed(port) => old().any(|it| it.ports.contains(&port)).then_some(port),
        HostPortSpec::Any | HostPortSpec::None => None,
    })
}

fn is_settled_with(state: &State, app: &App, proof: &HealthGate, sets: &InstanceSets<'_>) -> bool {
    if sets.n_stopping > 0 || !sets.old.is_empty() || state.running_canary(app).is_some() {
        return false;
    }
    if app.removing {
        return sets.new.is_empty();
    }
    let wanted = app.desired_count();
    if app.is_job() {
        let runs = app.run().is_some() && state.change_of(app).is_none_or(|it| it.runs);
        return !runs && count_instances(&sets.new) <= wanted;
    }
    let done = |it: &KindSubset<'_>| app.has_target_health(it.sample) && proof.all_past_min_healthy(state, app, it);
    // Pending moves do not hold up a deployment.
    count_instances(&sets.new) + count_instances(&sets.moving) == wanted
        && sets.new.iter().chain(&sets.moving).all(done)
        && replica_status::shortfall(app).is_none()
}

fn classify<'a>(state: &'a State, app: &App, now: ClusterTime) -> InstanceSets<'a> {
    let mut sets = InstanceSets::default();
    let limit_ms = state.settings().launch_timeout_ms;
    for (_, members, sample) in state.kinds(&app.id) {
        let (n, is_lost, is_old) = (members.ids().len() as u32, state.is_unreachable(sample), !app.is_current(sample));
        let given_up_at = replace_at(state, app, sample).filter(|_| sample.is_desired());
        let (mut stuck, mut stuck_at, mut overdue) = (BTreeSet::new(), None, false);
        if self::stuck_at(state, sample).is_some() {
            let mut by_news = members
                .by_last_update()
                .iter()
                .map(|(last_update_at, id)| (last_update_at.plus_ms(limit_ms), *id))
                .peekable();
            while let Some((_, id)) = by_news.next_if(|(at, _)| *at <= now) {
                stuck.insert(id);
            }
            stuck_at = by_news.next().map(|(at, _)| at);
        }
        if let Some(at) = app.overdue_at(sample) {
            if at <= now {
                overdue = true;
            } else {
                stuck_at = Some(at);
            }
        }
        let mut end = |ids: &mut dyn Iterator<Item = InstanceId>, why| sets.gone.extend(ids.map(|it| (it, why)));
        let all = &mut members.ids().iter().copied().inspect(|_| work::record(1));
        if sample.goal != Goal::Run {
            let n_stopping = if sample.has_ended() || is_lost { 0 } else { n };
            sets.n_stopping += n_stopping;
            sets.n_old_stopping += if is_old { n_stopping } else { 0 };
            sets.n_moving_stopping += if state.must_move(sample) { n_stopping } else { 0 };
        } else if sample.has_ended() {
            end(all, StopReason::Ended);
        } else if given_up_at.is_some_and(|it| it <= now) {
            if app.is_job() || (app.is_rolling_out() && is_old) {
                end(all, StopReason::Lost);
            } else {
                sets.lost.push(KindSubset { members, sample, excluded: BTreeSet::new() });
            }
        } else if (overdue || sample.health == Health::Failed) && !is_lost {
            end(all, if overdue { StopReason::Overdue } else { StopReason::Unhealthy });
            sets.n_stopping += n;
            sets.n_old_stopping += if is_old { n } else { 0 };
        } else {
            let n_stuck = stuck.len() as u32;
            end(&mut stuck.iter().copied(), StopReason::Stuck);
            sets.n_stopping += n_stuck;
            sets.n_old_stopping += if is_old { n_stuck } else { 0 };
            let rest = KindSubset { members, sample, excluded: stuck };
            if n_stuck == n {
            } else if app.is_rolling_out() && is_old {
                sets.old.push(rest);
            } else if state.must_move(sample) {
                sets.moving.push(rest);
            } else {
                sets.new.push(rest);
            }
        }
        let timers = [sets.wake, stuck_at, given_up_at.filter(|it| *it > now)];
        sets.wake = timers.into_iter().flatten().min();
    }
    if app.is_rolling_out() {
        // Finish the update before migrating.
        sets.new.append(&mut sets.moving);
    }
    sets.gone.sort_unstable_by_key(|it| it.0);
    sets
}

/// Returns when an instance on a lost node is due for replacement, or `None` if the node is not lost or the app waits
/// forever.
fn replace_at(state: &State, app: &App, instance: &Instance) -> Option<ClusterTime> {
    if !state.is_unreachable(instance) {
        return None;
    }
    let NodeStatus::Lost { moment, .. } = state.nodes.get(&instance.node)?.status else { return None };
    match app.target_version().unwrap_or(&app.current).spec.policy.unreachable {
        Unreachable::Disabled => None,
        Unreachable::After { inactive_ms, .. } => Some(moment.plus_ms(inactive_ms)),
    }
}

/// Returns whether an instance's node has been lost long enough to replace the instance.
pub fn is_due_for_replacement(state: &State, app: &App, instance: &Instance, now: ClusterTime) -> bool {
    replace_at(state, app, instance).is_some_and(|it| it <= now)
}

/// Returns the number of missing instances.
pub fn missing(state: &State, app: &App, now: ClusterTime) -> u32 {
    let here = |it: &Instance| {
        it.is_desired() && (!app.is_rolling_out() || app.is_current(it)) && !is_due_for_replacement(state, app, it, now)
    };
    let there = state.kinds(&app.id).filter(|it| here(it.2)).map(|it| it.1.ids().len()).sum::<usize>() as u32;
    wanted_now(state, app).saturating_sub(there)
}

/// Returns how many instances of the target version should exist now: fewer than desired while a canary runs.
pub fn wanted_now(state: &State, app: &App) -> u32 {
    canary::of(state, app).map_or_else(|| app.desired_count(), |it| canary::desired_new_count(app, it))
}

fn decide_counts(state: &State, app: &App, proof: &HealthGate, sets: &InstanceSets<'_>, decision: &mut Decision) {
    let Some(aim) = app.target_version() else { return };
    let wanted = app.desired_count();
    let (n_new, n_old) = (count_instances(&sets.new), count_instances(&sets.old));
    let missing = wanted.saturating_sub(n_new);
    decision.missing = missing;
    if app.is_rolling_out() {
        // Their replacements are placed from scratch.
        decision.marked_to_move = marked_to_move(&sets.new).collect();
    }
    let replacing = app.is_rolling_out() && (n_old > 0 || sets.n_old_stopping > 0);
    if replacing {
        let (min_healthy, max_running) = app.limits(aim);
        let existing = n_new + n_old + sets.n_stopping;
        decision.launch = missing.min(max_running.saturating_sub(existing));
        let existing_sets = sets.new.iter().chain(&sets.old);
        let serving: usize = existing_sets.map(|it| proof.healthy_count(state, app, it.members, it.sample)).sum();
        let spare = (serving as u32).saturating_sub(min_healthy) as usize;
        // Stopping an unhealthy instance costs no capacity.
        let (idle, serving) = in_stop_order(state, app, proof, &sets.old);
        decision.stop.extend(idle.chain(serving.take(spare)).map(|it| (it, StopReason::Replaced)));
    } else if sets.moving.is_empty() && sets.n_moving_stopping == 0 {
        decision.launch = missing;
    } else {
        migrate_instances(state, app, proof, sets, decision);
    }
    if app.is_job() && sets.n_stopping > 0 {
        // Runs of a job never overlap.
        decision.launch = 0;
    }
    if decision.launch > 0
        && let Some(hold) = LaunchHold::of(state, app)
    {
        decision.launch = hold.allowed(app, decision.launch, missing);
        decision.hold = Some(hold);
    }
    choose_lost(state, app, proof, sets, decision);
    let surplus = n_new.saturating_sub(wanted) as usize;
    decision.switch_checks = proof.instances_to_switch(state, app, &sets.new);
    if surplus > 0 {
        let (idle, serving) = in_stop_order(state, app, proof, &sets.new);
        decision.stop.extend(idle.chain(serving).take(surplus).map(|it| (it, StopReason::Surplus)));
    }
}

/// Chooses the lost instances that the decision's launches replace.
fn choose_lost(state: &State, app: &App, proof: &HealthGate, sets: &InstanceSets<'_>, decision: &mut Decision) {
    decision.n_lost = count_instances(&sets.lost);
    let (idle, serving) = in_stop_order(state, app, proof, &sets.lost);
    let n_replaced = (decision.n_lost + decision.launch).saturating_sub(decision.missing) as usize;
    decision.lost = idle.chain(serving).take(n_replaced).collect();
}

/// Returns the instances that are marked to move.
fn marked_to_move(sets: &[KindSubset<'_>]) -> impl Iterator<Item = InstanceId> {
    sets.iter().filter(|it| it.sample.moves).flat_map(KindSubset::ids)
}

/// Migrates instances that are on a draining node or marked to move. Each stops once its replacement is healthy.
fn migrate_instances(state: &State, app: &App, proof: &HealthGate, sets: &InstanceSets<'_>, decision: &mut Decision) {
    let Some(aim) = app.target_version() else { return };
    let (wanted, there, n_moving) = (app.desired_count(), count_instances(&sets.new), count_instances(&sets.moving));
    let MigrationLimits { min_healthy, launch_first } = MigrationLimits::of(app, aim);
    let room = app.limits(aim).1.saturating_sub(there + n_moving + sets.n_stopping);
    let needed = if launch_first { wanted.saturating_sub(there + n_moving) } else { 0 };
    decision.launch = decision.missing.min(room).max(needed);
    decision.marked_to_move = marked_to_move(&sets.moving).take(decision.missing as usize).collect();
    let all = sets.new.iter().chain(&sets.moving);
    let serving: usize = all.map(|it| proof.healthy_count(state, app, it.members, it.sample)).sum();
    let spare = (serving as u32).saturating_sub(min_healthy) as usize;
    let (idle, serving) = in_stop_order(state, app, proof, &sets.moving);
    let dispensable = idle.chain(serving.take(spare));
    if launch_first {
        let n_succeeded = (there + n_moving).saturating_sub(wanted) as usize;
        decision.stop.extend(dispensable.take(n_succeeded).map(|it| (it, StopReason::Drained)));
    } else {
        decision.moves = dispensable.collect();
    }
}

/// Starts a job run if one is due.
fn check_schedule(state: &State, app: &App, now: ClusterTime, decision: &mut Decision) {
    let clock = state.clock(now);
    match app.next_run(clock) {
        Some(next) if next <= clock => decision.tick = Some(next),
        Some(next) => {
            let at = now.plus_ms(next.since_ms(clock));
            decision.wake_at = Some(decision.wake_at.map_or(at, |it| it.min(at)));
        }
        None => {}
    }
}

/// Delays launches while the app is in backoff.
fn apply_backoff(app: &App, now: ClusterTime, decision: &mut Decision) {
    let until = app.backoff.until;
    if decision.launch > 0 && now < until {
        decision.launch = 0;
        decision.wake_at = Some(decision.wake_at.map_or(until, |it| it.min(until)));
    }
}

/// Determines which instances count as healthy at a given time.
///
/// An old instance counts while it is healthy. A new one must first stay healthy and ready for a minimum time, because
/// a bad version usually fails in its first seconds. That wait happens once: after one instance of the target version
/// has passed it, with no failures of that version in between, the others count as soon as they are healthy and ready.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HealthGate {
    now: ClusterTime,
    min_healthy_ms: u64,
    /// When an instance of the target version last failed.
    failed_at: ClusterTime,
    /// Whether an instance has passed the minimum healthy time since then.
    verified: bool,
    /// Whether an instance has passed it under the new health checks.
    passed: bool,
    /// Whether some instances use the new health checks but have not passed it yet.
    pub(crate) on_trial: bool,
}

impl HealthGate {
    pub(crate) fn of(state: &State, app: &App, now: ClusterTime) -> Self {
        let policy = app.target_version().map(|it| &it.spec.policy);
        let mut proof = Self {
            // Never earlier than events that are already in the state.
            now: now.max(state.moment()),
            min_healthy_ms: policy.map_or(0, |it| state.min_healthy_time_ms(it)),
            failed_at: app.backoff.failed_at,
            verified: false,
            passed: false,
            on_trial: false,
        };
        if !app.is_rolling_out() {
            return proof;
        }
        let here = |it: &Arc<Instance>| it.is_desired() && app.is_current(it) && !state.is_unreachable(it);
        for (_, members, one) in state.kinds(&app.id).filter(|it| here(it.2)) {
            let ages = proof.ages(state, app, members, one);
            let first = ages.as_ref().and_then(HealthyTimes::first);
            proof.verified |= first.is_some_and(|since| proof.verifies_at(since) <= proof.now);
            if !app.has_outdated_checks(one) {
                let judged = ages.filter(|_| app.has_current_health(one));
                proof.passed |= judged
                    .as_ref()
                    .and_then(HealthyTimes::first)
                    .is_some_and(|since| proof.min_healthy_at(since) <= proof.now);
                proof.on_trial |= judged.is_none_or(|it| !it.all_since(proof.healthy_cutoff()));
            }
        }
        proof
    }

    /// Returns whether an instance counts as healthy.
    pub(crate) fn counts(&self, state: &State, app: &App, instance: &Instance) -> bool {
        if !app.is_rolling_out() || !app.is_current(instance) {
            return app.is_instance_healthy(instance) && !state.is_unreachable(instance);
        }
        let is_good =
            good_since(state, app, instance).is_some_and(|it| self.verified || self.min_healthy_at(it) <= self.now);
        is_good && !state.is_unreachable(instance)
    }

    /// Returns how many instances of a kind count as healthy.
    pub(crate) fn healthy_count(&self, state: &State, app: &App, members: &KindInstances, one: &Instance) -> usize {
        let has_to_live = app.is_rolling_out() && app.is_current(one) && !self.verified;
        if !has_to_live {
            return if self.counts(state, app, one) { members.ids().len() } else { 0 };
        }
        let ages = self.ages(state, app, members, one).filter(|_| !state.is_unreachable(one));
        ages.map_or(0, |it| it.n_since(self.healthy_cutoff()))
    }

    /// Returns whether all these instances have passed the minimum healthy time.
    fn all_past_min_healthy(&self, state: &State, app: &App, alike: &KindSubset<'_>) -> bool {
        let ages = self.ages(state, app, alike.members, alike.sample);
        ages.is_some_and(|it| it.all_since(self.healthy_cutoff())) && !state.is_unreachable(alike.sample)
    }

    /// Returns since when the instances of a kind have been healthy, or `None` if they are not.
    fn ages<'a>(
        &self,
        state: &State,
        app: &App,
        members: &'a KindInstances,
        one: &Instance,
    ) -> Option<HealthyTimes<'a>> {
        good_since(state, app, one).map(|_| members.ages(&state.instances, app, one, self.healthy_cutoff()))
    }

    /// Returns the cutoff: instances healthy since then have passed the minimum healthy time. `None` if none can have.
    fn healthy_cutoff(&self) -> Option<ClusterTime> {
        self.now.0.checked_sub(self.min_healthy_ms).map(ClusterTime)
    }

    /// Returns whether an instance may switch to the new health checks now. One goes first, and the rest follow once it
    /// has passed. Unhealthy instances can always switch.
    pub(crate) fn may_switch_checks(&self, app: &App, instance: &Instance) -> bool {
        self.passed || !self.on_trial || !app.is_instance_healthy(instance)
    }

    fn instances_to_switch(&self, state: &State, app: &App, instances: &[KindSubset<'_>]) -> Vec<InstanceId> {
        let behind = |it: &&KindSubset<'_>| {
            app.is_rolling_out() && app.has_outdated_checks(it.sample) && !state.is_unreachable(it.sample)
        };
        let behind: Vec<&KindSubset<'_>> = instances.iter().filter(behind).collect();
        // If no instance is on trial, the oldest goes first.
        let first = behind.iter().filter_map(|it| it.ids().next()).min().filter(|_| !self.on_trial);
        let on_trial = Self { on_trial: true, ..*self };
        let may = behind.iter().filter(|it| on_trial.may_switch_checks(app, it.sample)).flat_map(|it| it.ids());
        let followers: BTreeSet<InstanceId> = may.chain(first).collect();
        followers.into_iter().collect()
    }

    /// Returns when the next instance passes the minimum healthy time or verifies the target version.
    fn next(&self, state: &State, app: &App, instances: &[KindSubset<'_>]) -> Option<ClusterTime> {
        let reachable = instances.iter().filter(|it| !state.is_unreachable(it.sample));
        let moments = reachable.filter_map(|it| self.ages(state, app, it.members, it.sample)).flat_map(|it| {
            let lives = it.after(self.healthy_cutoff()).next().map(|(since, _)| self.min_healthy_at(*since));
            [lives, it.first().map(|since| self.verifies_at(since))]
        });
        moments.flatten().filter(|it| *it > self.now).min()
    }

    const fn min_healthy_at(&self, since: ClusterTime) -> ClusterTime {
        since.plus_ms(self.min_healthy_ms)
    }

    /// Returns when an instance that has been healthy since `since` verifies its version.
    fn verifies_at(&self, since: ClusterTime) -> ClusterTime {
        since.max(self.failed_at).plus_ms(self.min_healthy_ms)
    }
}

/// Returns since when a new instance has been healthy and ready, provided it is discoverable.
fn good_since(state: &State, app: &App, instance: &Instance) -> Option<ClusterTime> {
    app.healthy_since(instance).filter(|_| state.discovery_error(app, instance).is_none())
}

/// Returns instances in the order in which to stop them, as two lazy iterators. The first has those that do not count
/// as healthy, including those on lost nodes. The second has the rest, ordered by fullest `GROUP_BY` group and then by
/// the app's kill selection.
fn in_stop_order<'a>(
    state: &'a State,
    app: &'a App,
    proof: &HealthGate,
    sets: &'a [KindSubset<'a>],
) -> (impl Iterator<Item = InstanceId> + 'a, Box<dyn Iterator<Item = InstanceId> + 'a>) {
    let policy = &app.target_version().unwrap_or(&app.current).spec.policy;
    // A lower rank stops first.
    let mut ranked: BTreeMap<[bool; 4], Vec<Box<dyn DoubleEndedIterator<Item = InstanceId> + 'a>>> = BTreeMap::new();
    for alike in sets {
        let one = alike.sample;
        let rank = |counts| [counts, !state.is_unreachable(one), app.is_instance_healthy(one), one.is_running()];
        let n_counting = proof.healthy_count(state, app, alike.members, one);
        if n_counting == 0 || n_counting == alike.len() {
            ranked.entry(rank(n_counting > 0)).or_default().push(Box::new(alike.ids()));
        } else {
            let ages = proof.ages(state, app, alike.members, one);
            let young = |it: &HealthyTimes<'_>| it.after(proof.healthy_cutoff()).map(|(_, id)| *id).collect();
            let young: BTreeSet<InstanceId> = ages.as_ref().map(young).unwrap_or_default();
            let rest = young.clone();
            ranked.entry(rank(false)).or_default().push(Box::new(young.into_iter()));
            ranked.entry(rank(true)).or_default().push(Box::new(alike.ids().filter(move |it| !rest.contains(it))));
        }
    }
    let youngest_first = policy.kill_selection == KillSelection::YoungestFirst;
    let (serving, idle): (Vec<_>, Vec<_>) = ranked.into_iter().partition(|(rank, _)| rank[0]);
    let has_volumes = !app.reservations.is_empty();
    let in_order = move |(_, all): (_, Vec<_>)| -> Box<dyn Iterator<Item = InstanceId> + 'a> {
        let all = merged(all, youngest_first);
        if has_volumes { Box::new(by_volume_age(state, all, youngest_first).into_iter()) } else { Box::new(all) }
    };
    let idle = idle.into_iter().flat_map(in_order);
    let serving = serving.into_iter().flat_map(in_order);
    let spread: Vec<&str> =
        policy.constraints.iter().filter(|it| it.operator == Operator::GroupBy).map(|it| it.field.as_str()).collect();
    if spread.is_empty() {
        return (idle, Box::new(serving));
    }
    (idle, Box::new(std::iter::once_with(move || balance_groups(state, serving, &spread)).flatten()))
}

/// Sorts instances by the age of their volumes, so that restarts do not change which data a scale-down keeps in use.
fn by_volume_age(state: &State, instances: impl Iterator<Item = InstanceId>, youngest_first: bool) -> Vec<InstanceId> {
    let mut instances: Vec<InstanceId> = instances.collect();
    let data_id = |id: InstanceId| Some(state.data_id(state.instance(id)?.reservation?));
    instances.sort_by_cached_key(|id| data_id(*id).unwrap_or(*id));
    if youngest_first {
        instances.reverse();
    }
    instances
}

/// Merges sorted iterators.
fn merged<'a>(
    all: Vec<Box<dyn DoubleEndedIterator<Item = InstanceId> + 'a>>,
    backwards: bool,
) -> impl Iterator<Item = InstanceId> + 'a {
    type Ordered<'a> = Peekable<Box<dyn Iterator<Item = InstanceId> + 'a>>;
    let ordered = |it: Box<dyn DoubleEndedIterator<Item = InstanceId> + 'a>| -> Ordered<'a> {
        if backwards {
            (Box::new(it.rev()) as Box<dyn Iterator<Item = InstanceId> + 'a>).peekable()
        } else {
            (it as Box<dyn Iterator<Item = InstanceId> + 'a>).peekable()
        }
    };
    let mut all: Vec<Ordered<'a>> = all.into_iter().map(ordered).collect();
    std::iter::from_fn(move || {
        let heads = all.iter_mut().enumerate().filter_map(|(n, it)| Some((*it.peek()?, n)));
        let (_, n) = if backwards { heads.max() } else { heads.min() }?;
        all[n].next()
    })
}

/// The instances of one group, each with its position in the overall order.
type Queue = VecDeque<(usize, InstanceId)>;

/// Takes from the fullest group each time, so that the remainder stays balanced. Keeps the order within a group.
fn balance_groups(state: &State, ordered: impl Iterator<Item = InstanceId>, fields: &[&str]) -> Vec<InstanceId> {
    let group = |it: InstanceId| -> Vec<Option<String>> {
        let node = state.instance(it).and_then(|it| state.node(&it.node));
        fields.iter().map(|field| node.and_then(|it| it.field(field)).map(str::to_owned)).collect()
    };
    let mut queues: BTreeMap<Vec<Option<String>>, Queue> = BTreeMap::new();
    for (n, instance) in ordered.enumerate() {
        queues.entry(group(instance)).or_default().push_back((n, instance));
    }
    let mut even = Vec::new();
    loop {
        // Ties go to the group whose first instance is earliest in the order.
        let fullest = queues.values_mut().filter(|it| !it.is_empty()).max_by_key(|it| (it.len(), Reverse(it[0].0)));
        let Some((_, next)) = fullest.and_then(VecDeque::pop_front) else { return even };
        even.push(next);
    }
}
