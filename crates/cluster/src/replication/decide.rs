//! Chooses the leader's next step for a replicated service.
//!
//! The timeouts here affect only how soon the service recovers. Safety rests on three things: a promoted standby is
//! synchronous, which the state machine checks; [`Monitor::has_joined`]; and [`Monitor::proven_primary`].

use super::Monitor;
use crate::scheduling::place::PlacementRules;
use crate::state::State;
use crate::state::replicas::{is_draining, is_up, must_restart, running_instance, successors};
use model::protocol::Duty;
use model::{App, ClusterTime, InstanceId, PromotionCause, Replication, ReplicationPhase, ReplicationStep};

/// A primary has failed if its agent has not responded for this long, and no standby hears from it.
const FAILOVER_MS: u64 = 3_500;

/// The same while its agent responds, since a crashed server usually restarts in less time. It also applies soon after
/// another failover.
const RESTART_MS: u64 = 12_000;

/// How long after a failover the next one takes [`RESTART_MS`], unless the node is lost.
const CALM_MS: u64 = 60_000;

/// A silent primary has failed after this long even if standbys hear from it, since clients may not reach it.
/// It is also how long a switchover waits for the primary to shut down.
const UNREACHABLE_MS: u64 = 30_000;

/// The primary stops waiting for a standby that has been disconnected for this long.
const ABSENT_MS: u64 = 2_000;

/// The primary stops waiting for a standby that has not flushed a position after this long.
const BEHIND_MS: u64 = 3_000;

/// A standby that was too slow joins again only after this long.
const REJOIN_MS: u64 = 10_000;

/// A standby joins once it has at most this much WAL to flush, since commits wait for it from then on.
const JOIN_BYTES: u64 = 16 << 20;

/// A switchover begins only with a standby that has at most this much WAL to replay, since writes wait for that.
const SWITCHOVER_BYTES: u64 = 64 << 20;

/// A report counts as current for this long.
const FRESH_MS: u64 = 2_500;

/// A switchover is abandoned if its standby is not ready after this long.
const ABANDON_MS: u64 = 5_000;

/// How often a standby's copy is recorded as a deployment's progress.
const PROGRESS_MS: u64 = 30_000;

/// One service at one moment.
#[derive(Clone, Copy)]
struct Service<'a> {
    state: &'a State,
    app: &'a App,
    replication: &'a Replication,
    now: ClusterTime,
}

impl Monitor {
    /// Returns the next step. It is valid only for the service's current generation.
    pub fn next_step(&mut self, state: &State, app: &App, now: ClusterTime) -> Option<ReplicationStep> {
        let replication = app.replication.as_deref().filter(|_| app.desired_count() > 0)?;
        self.follow(app, replication, now);
        let service = Service { state, app, replication, now };
        match replication.phase {
            ReplicationPhase::Unconfirmed => self.proven_primary(service).map(ReplicationStep::Confirm),
            ReplicationPhase::Demoting { to } => self.finish_switchover(service, to),
            ReplicationPhase::Promoting | ReplicationPhase::Serving if !self.is_serving(service) => {
                self.successor_of_failed(service).map(ReplicationStep::Promote)
            }
            _ if replication.phase == ReplicationPhase::Promoting || replication.system.is_none() => {
                self.primary_server(replication).map(|server| ReplicationStep::Serve { system: server.system })
            }
            _ => self.maintain(service),
        }
    }

    /// Returns whether the primary has just reported that it accepts writes.
    fn is_serving(&self, service: Service<'_>) -> bool {
        let Service { state, replication, now, .. } = service;
        self.primary_server(replication).is_some()
            && now.since_ms(self.primary_seen_at) < FRESH_MS
            && running_instance(state, replication.primary).is_some()
    }

    /// Returns whether a standby has just reported that it runs, so that it can be promoted.
    fn is_promotable(&self, service: Service<'_>, standby: InstanceId) -> bool {
        let is_fresh = self.report(standby).is_some_and(|(at, _)| service.now.since_ms(at) < FRESH_MS);
        is_fresh
            && self.server(service.replication, standby).is_some()
            && running_instance(service.state, standby).is_some()
    }

    /// Returns the standby to promote if the primary has failed: the one with the most WAL, which spares the others a
    /// rewind.
    fn successor_of_failed(&self, service: Service<'_>) -> Option<InstanceId> {
        let Service { state, replication, now, .. } = service;
        let ready = || replication.synchronous.iter().copied().filter(|standby| self.is_promotable(service, *standby));
        let is_heard =
            ready().filter_map(|standby| self.server(replication, standby)).any(|server| server.hears_primary);
        let node = state.reservation(replication.primary).and_then(|volume| state.node(&volume.node));
        let is_lost = node.is_none_or(|node| node.is_lost());
        let responded_at = self.replicas.get(&replication.primary).map(|seen| seen.responded_at).unwrap_or_default();
        let is_restarting =
            running_instance(state, replication.primary).is_none() || now.since_ms(responded_at) < FAILOVER_MS;
        let is_repeated = replication
            .promotion
            .is_some_and(|last| last.cause == PromotionCause::Failover && now.since_ms(last.moment) < CALM_MS);
        let patience_ms = match (is_heard, is_lost) {
            // Its walsenders work, but it refuses the probe's connection, and so those of clients.
            (true, false) if is_restarting && !is_repeated => RESTART_MS,
            (true, _) => UNREACHABLE_MS,
            (false, false) if is_restarting || is_repeated => RESTART_MS,
            (false, false) => FAILOVER_MS,
            (false, true) => 0,
        };
        let position = |standby: &InstanceId| self.server(replication, *standby).map(|server| server.position);
        ready().max_by_key(position).filter(|_| now.since_ms(self.primary_seen_at) >= patience_ms)
    }

    fn finish_switchover(&self, service: Service<'_>, to: InstanceId) -> Option<ReplicationStep> {
        let Service { state, replication, now, .. } = service;
        if !self.is_promotable(service, to) {
            return (now.since_ms(self.changed_at) >= ABANDON_MS).then_some(ReplicationStep::Resume);
        }
        let has_stopped = self.report(replication.primary).is_some_and(|(_, report)| {
            report.is_applied && report.role.as_ref().is_some_and(|role| role.generation == replication.generation)
        });
        let responded_at = self.replicas.get(&replication.primary).map(|seen| seen.responded_at).unwrap_or_default();
        let is_gone = running_instance(state, replication.primary).is_none()
            || now.since_ms(responded_at.max(self.changed_at)) >= FAILOVER_MS
            || now.since_ms(self.primary_seen_at.max(self.changed_at)) >= UNREACHABLE_MS;
        (has_stopped || is_gone).then_some(ReplicationStep::Promote(to))
    }

    /// Returns the next step while the primary serves.
    fn maintain(&mut self, service: Service<'_>) -> Option<ReplicationStep> {
        let Service { state, app, replication, now } = service;
        for standby in replication.awaited() {
            if running_instance(state, standby).is_none() {
                return Some(ReplicationStep::Leave(standby));
            }
            if self.delays_commits(standby) {
                self.replicas.entry(standby).or_default().dropped_at = Some(now);
                return Some(ReplicationStep::Leave(standby));
            }
        }
        if let Some(standby) = replication.joining.iter().find(|standby| self.has_joined(replication, **standby)) {
            return Some(ReplicationStep::Synchronize(*standby));
        }
        let is_close =
            |standby: &InstanceId| self.lag_bytes(replication, *standby).is_some_and(|lag| lag <= SWITCHOVER_BYTES);
        if must_restart(state, app, replication.primary)
            && !state.must_wait(model::OperationKind::Switchover, &app.id)
            && let Some(to) = successors(state, app, replication).find(is_close)
        {
            return Some(ReplicationStep::Demote { to });
        }
        let mut others = replication
            .standbys
            .iter()
            .copied()
            .filter(|standby| replication.awaited().all(|awaited| awaited != *standby));
        others.find_map(|standby| {
            if self.can_join(service, standby) {
                Some(ReplicationStep::Join(standby))
            } else if needs_replacement(service, standby) {
                Some(ReplicationStep::Replace(standby))
            } else {
                let is_copying = self.report(standby).is_some_and(|(_, report)| report.is_copying);
                let deployment = app.deployment.and_then(|id| state.deployment(id));
                let is_due = deployment.is_some_and(|deployment| now.since_ms(deployment.progress_at) >= PROGRESS_MS);
                (is_copying && is_due).then_some(ReplicationStep::Copying)
            }
        })
    }

    /// Returns whether the primary's reports show that commits have been waiting for a standby.
    fn delays_commits(&self, standby: InstanceId) -> bool {
        let Some(seen) = self.replicas.get(&standby) else { return false };
        let age_ms = |since: ClusterTime| self.primary_seen_at.since_ms(since);
        seen.absent_since.is_some_and(|since| age_ms(since) >= ABSENT_MS)
            || seen.behind.is_some_and(|(_, since)| age_ms(since) >= BEHIND_MS)
    }

    fn can_join(&self, service: Service<'_>, standby: InstanceId) -> bool {
        let Service { state, app, replication, now } = service;
        let position = self.primary_server(replication).map_or(u64::MAX, |server| server.position);
        let is_close = self
            .standby(replication, standby)
            .is_some_and(|report| position.saturating_sub(report.flushed) <= JOIN_BYTES);
        let dropped_at = self.replicas.get(&standby).and_then(|seen| seen.dropped_at);
        is_close
            && is_up(state, app, standby)
            && !self.delays_commits(standby)
            && dropped_at.is_none_or(|at| now.since_ms(at) >= REJOIN_MS)
    }

    /// Returns whether a joining standby has every acknowledged commit: it has those up to the barrier, and later ones
    /// wait for it. The report must be of this generation, because the primary may since have stopped waiting.
    fn has_joined(&self, replication: &Replication, standby: InstanceId) -> bool {
        let Some((_, report)) = self.report(replication.primary) else { return false };
        let is_current = report.role.as_ref().is_some_and(|role| role.generation == replication.generation);
        let Some(barrier) = report.barrier.filter(|_| is_current) else { return false };
        self.standby(replication, standby).is_some_and(|standby| standby.is_awaited && standby.flushed >= barrier)
    }

    /// Returns the replica that the reports prove to be the primary. Only a standby that it waits for could have
    /// succeeded it, so it is the primary if each of those is still its standby.
    fn proven_primary(&self, service: Service<'_>) -> Option<InstanceId> {
        let Service { state, replication, .. } = service;
        let role = |volume: InstanceId| self.report(volume)?.1.role.as_ref();
        let is_reachable = |volume: &InstanceId| {
            running_instance(state, *volume).is_some_and(|instance| !state.is_unreachable(instance))
        };
        if state.is_restoring()
            || replication.replicas().filter(is_reachable).any(|volume| self.report(volume).is_none())
        {
            return None;
        }
        let roles = || replication.replicas().filter_map(|volume| Some((volume, role(volume)?)));
        let epoch = roles().map(|(_, role)| role.epoch).max()?;
        let (primary, claim) = roles().find(|(_, role)| role.epoch == epoch && role.duty == Duty::Primary)?;
        let is_following = |name: &String| roles().any(|(_, role)| role.duty == Duty::Standby && role.name == *name);
        claim.awaited.iter().all(is_following).then_some(primary)
    }
}

/// Returns whether a standby's volume is gone or its node stays lost, and a new standby has a place to run.
fn needs_replacement(service: Service<'_>, standby: InstanceId) -> bool {
    let Service { state, app, now, .. } = service;
    let Some(volume) = state.reservation(standby) else { return false };
    if state.has_disappeared(app, volume) {
        return !is_draining(state, standby);
    }
    let delay_ms = app.current.spec.policy.settings.replace_after_s() * 1000;
    let lost_at = state.node(&volume.node).and_then(|node| node.lost_at());
    lost_at.is_some_and(|at| now.since_ms(at) >= delay_ms) && {
        let rules = PlacementRules::of(state, app, now);
        state.nodes().any(|node| rules.fits_new_volume(node))
    }
}
