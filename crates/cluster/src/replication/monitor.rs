//! What the leader has seen of a service's replicas, and when it asks them again.

use super::role;
use crate::state::State;
use crate::state::replicas::running_instance;
use model::protocol::{ReplicaReport, ReplicaRole, ServerReport, StandbyReport, replica_name};
use model::{App, ClusterTime, InstanceId, NodeId, Replication, ReplicationPhase};
use std::collections::BTreeMap;

/// The pause between probes of a primary. Each probe starts several processes in the container.
const PRIMARY_INTERVAL_MS: u64 = 2_000;

/// The pause between probes of a standby that streams. The primary reports on it in between.
const STANDBY_INTERVAL_MS: u64 = 30_000;

/// The pause between probes while a decision depends on the next report.
const URGENT_INTERVAL_MS: u64 = 200;

/// Probes are urgent for this long after a change. A service that stays broken must not keep its nodes busy.
const URGENT_MS: u64 = 15_000;

/// The standbys are asked about a primary whose report is this old.
const OVERDUE_MS: u64 = 2_800;

/// A request for a replica's report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Probe {
    pub volume: InstanceId,
    pub instance: InstanceId,
    pub node: NodeId,
    pub command: String,
    pub role: Option<ReplicaRole>,
    /// No instance uses an earlier password any more, so the primary disables those.
    pub retires_passwords: bool,
}

impl Probe {
    /// Returns the replica command's arguments.
    pub fn arguments(&self) -> Vec<String> {
        let passwords = if self.retires_passwords { "retire" } else { "keep" };
        std::iter::once(passwords.to_owned()).chain(self.role.iter().flat_map(ReplicaRole::words)).collect()
    }
}

/// The result of a [`Probe`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    Report(Box<ReplicaReport>),
    /// The agent responded with this error.
    Failed(String),
    /// The agent did not respond.
    Unreachable(String),
}

/// The leader's observations of one service.
#[derive(Clone, Debug, Default)]
pub struct Monitor {
    pub(super) replicas: BTreeMap<InstanceId, Seen>,
    epoch: u64,
    generation: u64,
    /// When the generation changed.
    pub(super) changed_at: ClusterTime,
    /// When the primary last reported that it accepts writes, or else when the watch over it began.
    pub(super) primary_seen_at: ClusterTime,
}

/// The observations of one replica.
#[derive(Clone, Debug, Default)]
pub(super) struct Seen {
    /// The last probe, with its instance and generation.
    asked: Option<(InstanceId, u64)>,
    is_asking: bool,
    pub(super) outcome: Option<(ClusterTime, Outcome)>,
    /// When its agent last responded.
    pub(super) responded_at: ClusterTime,
    /// A position of the primary that this standby has not flushed yet, and when the primary reported it.
    pub(super) behind: Option<(u64, ClusterTime)>,
    /// Since when the primary has not listed it.
    pub(super) absent_since: Option<ClusterTime>,
    /// When the primary stopped waiting for it because it was too slow.
    pub(super) dropped_at: Option<ClusterTime>,
}

impl Monitor {
    /// Returns the probes that are due. Pass the outcome of each to [`Self::record`].
    pub fn probes(&mut self, state: &State, app: &App, now: ClusterTime) -> Vec<Probe> {
        let Some(replication) = app.replication.as_deref() else { return Vec::new() };
        self.follow(app, replication, now);
        let mut probes = Vec::new();
        for volume in replication.replicas() {
            let Some(instance) = running_instance(state, volume) else { continue };
            let Some(command) = app.replica_command(instance) else { continue };
            let interval_ms = self.interval_ms(replication, volume, now);
            let seen = self.replicas.entry(volume).or_default();
            let asked = Some((instance.id, replication.generation));
            let is_due =
                seen.asked != asked || seen.outcome.as_ref().is_none_or(|(at, _)| now.since_ms(*at) >= interval_ms);
            if is_due && !seen.is_asking {
                (seen.asked, seen.is_asking) = (asked, true);
                probes.push(Probe {
                    volume,
                    instance: instance.id,
                    node: instance.node.clone(),
                    command: command.to_owned(),
                    role: role(app, replication, volume),
                    retires_passwords: volume == replication.primary && !state.uses_earlier_password(app),
                });
            }
        }
        probes
    }

    /// Records the outcome of a probe.
    pub fn record(&mut self, app: &App, volume: InstanceId, outcome: Outcome, now: ClusterTime) {
        let Some(seen) = self.replicas.get_mut(&volume) else { return };
        if !matches!(outcome, Outcome::Unreachable(_)) {
            seen.responded_at = now;
        }
        (seen.is_asking, seen.outcome) = (false, Some((now, outcome)));
        let Some(replication) = app.replication.as_deref().filter(|replication| replication.primary == volume) else {
            return;
        };
        self.follow(app, replication, now);
        let Some(primary) = self.primary_server(replication).cloned() else { return };
        self.primary_seen_at = now;
        for standby in &replication.standbys {
            let seen = self.replicas.entry(*standby).or_default();
            let streaming = primary.standbys.get(&replica_name(replication.epoch, *standby));
            let is_in_place =
                streaming.is_some_and(|report| report.is_awaited || !replication.synchronous.contains(standby));
            seen.absent_since = if is_in_place { None } else { seen.absent_since.or(Some(now)) };
            let flushed = streaming.map_or(0, |report| report.flushed);
            let still_behind = seen.behind.filter(|(position, _)| flushed < *position);
            seen.behind = still_behind.or((flushed < primary.position).then_some((primary.position, now)));
        }
    }

    /// Returns how many bytes of WAL a standby has not replayed, as of the primary's last report.
    pub fn lag_bytes(&self, replication: &Replication, standby: InstanceId) -> Option<u64> {
        let replayed = self.standby(replication, standby)?.replayed;
        Some(self.primary_server(replication)?.position.saturating_sub(replayed))
    }

    /// Returns the end of the WAL on a replica's disk, if its server runs. The primary reports more often than a standby.
    pub fn position(&self, replication: &Replication, volume: InstanceId) -> Option<u64> {
        let own = || Some(self.report(volume)?.1.server.as_ref()?.position);
        self.standby(replication, volume).map(|standby| standby.flushed).or_else(own)
    }

    /// Returns what a replica is busy with, or why it has not reported.
    pub fn activity(&self, volume: InstanceId) -> Option<&str> {
        match &self.replicas.get(&volume)?.outcome.as_ref()?.1 {
            Outcome::Report(report) => report.activity.as_deref(),
            Outcome::Failed(error) | Outcome::Unreachable(error) => Some(error),
        }
    }

    /// Returns a replica's last report with its time, unless a later probe has failed.
    pub(super) fn report(&self, volume: InstanceId) -> Option<(ClusterTime, &ReplicaReport)> {
        match self.replicas.get(&volume)?.outcome.as_ref()? {
            (at, Outcome::Report(report)) => Some((*at, report)),
            _ => None,
        }
    }

    /// Returns a replica's server if it has the service's database and a role of this epoch.
    pub(super) fn server(&self, replication: &Replication, volume: InstanceId) -> Option<&ServerReport> {
        let (_, report) = self.report(volume)?;
        let has_epoch = report.role.as_ref().is_some_and(|role| role.epoch == replication.epoch);
        report
            .server
            .as_ref()
            .filter(|server| has_epoch && replication.system.is_none_or(|system| system == server.system))
    }

    /// Returns the primary's server if it accepts writes.
    pub(super) fn primary_server(&self, replication: &Replication) -> Option<&ServerReport> {
        self.server(replication, replication.primary).filter(|server| server.is_writable)
    }

    /// Returns a standby as the primary last saw it, if it was streaming.
    pub(super) fn standby(&self, replication: &Replication, volume: InstanceId) -> Option<&StandbyReport> {
        self.primary_server(replication)?.standbys.get(&replica_name(replication.epoch, volume))
    }

    /// Forgets what a change of the roles has made obsolete.
    pub(super) fn follow(&mut self, app: &App, replication: &Replication, now: ClusterTime) {
        if std::mem::replace(&mut self.generation, replication.generation) != replication.generation {
            self.changed_at = now;
            self.replicas.retain(|volume, _| replication.replicas().any(|known| known == *volume));
        }
        // A primary that was stopped on purpose has not failed.
        if std::mem::replace(&mut self.epoch, replication.epoch) != replication.epoch || app.desired_count() == 0 {
            self.primary_seen_at = now;
            for seen in self.replicas.values_mut() {
                (seen.behind, seen.absent_since, seen.dropped_at) = (None, None, None);
            }
        }
    }

    fn interval_ms(&self, replication: &Replication, volume: InstanceId, now: ClusterTime) -> u64 {
        let silent_ms = now.since_ms(self.primary_seen_at);
        let is_changing = replication.phase != ReplicationPhase::Serving
            || replication.synchronous.len() < replication.standbys.len();
        let is_blocking = |standby: InstanceId| {
            let seen = self.replicas.get(&standby);
            let behind_since = seen.and_then(|seen| seen.behind).map(|(_, since)| since);
            seen.is_some_and(|seen| seen.absent_since.is_some())
                || behind_since.is_some_and(|since| since < self.primary_seen_at)
        };
        let is_primary = volume == replication.primary;
        let is_switching = matches!(replication.phase, ReplicationPhase::Demoting { .. });
        let is_urgent = (OVERDUE_MS..URGENT_MS).contains(&silent_ms)
            || (is_changing && (is_primary || is_switching) && now.since_ms(self.changed_at) < URGENT_MS)
            || (is_primary && silent_ms < OVERDUE_MS && replication.awaited().any(is_blocking));
        if is_urgent {
            URGENT_INTERVAL_MS
        } else if is_primary || is_changing || silent_ms >= OVERDUE_MS || self.server(replication, volume).is_none() {
            PRIMARY_INTERVAL_MS
        } else {
            STANDBY_INTERVAL_MS
        }
    }
}
