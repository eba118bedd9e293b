//! Builds reports for the scheduler. Only the latest state of each instance is sent; nothing is queued.

use model::protocol::{Observation, ObservedState};
use model::protocol::{estimated_size, limit_observation};
use model::{InstanceId, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// A report that is not acknowledged in this time is assumed lost with its leader.
const ACK_TIMEOUT_MS: u64 = 10_000;

/// Maximum observations per report. The rest go in the next one.
const MAX_OBSERVATIONS: usize = 1_000;

/// A report may exceed this size by at most one observation. It must fit in a 1 MiB command.
const MAX_BYTES: usize = 256 << 10;

/// Tracks what has been and still must be reported on this connection.
#[derive(Clone, Debug, Default)]
pub(super) struct Reporter {
    connected: bool,
    sequence: u64,
    /// The report in flight. There is only one at a time, so later changes are batched.
    in_flight: Option<(u64, Timestamp)>,
    sent: BTreeMap<InstanceId, Observation>,
    pending: BTreeSet<InstanceId>,
    /// Reservations whose volumes were destroyed. Reported until acknowledged.
    destroyed: BTreeSet<InstanceId>,
    /// The destroyed reservations in the report in flight.
    sent_destroyed: Vec<InstanceId>,
    /// The exited instances in the report in flight.
    sent_exits: Vec<InstanceId>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Report {
    pub(super) sequence: u64,
    pub(super) observations: Vec<Observation>,
    /// Reservations whose volumes were destroyed.
    pub(super) destroyed: Vec<InstanceId>,
}

impl Reporter {
    /// Starts a new connection, on which everything is reported again.
    pub(super) fn connected(&mut self, instances: impl Iterator<Item = InstanceId>) {
        let destroyed = std::mem::take(&mut self.destroyed);
        *self = Self { connected: true, pending: instances.collect(), destroyed, ..Self::default() };
    }

    pub(super) fn disconnected(&mut self) {
        *self = Self { destroyed: std::mem::take(&mut self.destroyed), ..Self::default() };
    }

    pub(super) fn destroyed(&mut self, reservation: InstanceId) {
        self.destroyed.insert(reservation);
    }

    /// Marks an instance as possibly changed.
    pub(super) fn changed(&mut self, instance: InstanceId) {
        if self.connected {
            self.pending.insert(instance);
        }
    }

    pub(super) fn forget(&mut self, instance: InstanceId) {
        self.sent.remove(&instance);
        self.pending.remove(&instance);
    }

    /// Handles an acknowledgement. Returns the instances whose exits were in the report.
    pub(super) fn acknowledged(&mut self, sequence: u64) -> Vec<InstanceId> {
        if self.in_flight.is_none_or(|(awaited, _)| awaited > sequence) {
            return Vec::new();
        }
        self.in_flight = None;
        for reservation in std::mem::take(&mut self.sent_destroyed) {
            self.destroyed.remove(&reservation);
        }
        std::mem::take(&mut self.sent_exits)
    }

    /// Whether a report was lost.
    pub(super) fn is_overdue(&self, now: Timestamp) -> bool {
        self.in_flight.is_some_and(|(_, until)| until <= now)
    }

    /// Returns when the report in flight becomes overdue.
    pub(super) fn wake_at(&self) -> Option<Timestamp> {
        self.in_flight.map(|(_, until)| until)
    }

    /// Returns the next report, if there are changes and none is in flight.
    pub(super) fn take(
        &mut self,
        observe: impl Fn(InstanceId) -> Option<Observation>,
        now: Timestamp,
    ) -> Option<Report> {
        if !self.connected || self.in_flight.is_some() {
            return None;
        }
        let (mut observations, mut bytes) = (Vec::new(), 0);
        while observations.len() < MAX_OBSERVATIONS && bytes < MAX_BYTES {
            let Some(instance) = self.pending.pop_first() else { break };
            let observation = observe(instance).map(|mut it| {
                limit_observation(&mut it);
                it
            });
            if let Some(observation) = observation
                && self.sent.get(&instance) != Some(&observation)
            {
                bytes += estimated_size(&observation);
                self.sent.insert(instance, observation.clone());
                observations.push(observation);
            }
        }
        if observations.is_empty() && self.destroyed.is_empty() {
            return None;
        }
        self.sequence += 1;
        self.in_flight = Some((self.sequence, now.plus_ms(ACK_TIMEOUT_MS)));
        self.sent_destroyed = self.destroyed.iter().copied().collect();
        let ends = observations.iter().filter(|it| matches!(it.seen, ObservedState::Ended(_)));
        self.sent_exits = ends.map(|it| it.instance).collect();
        Some(Report { sequence: self.sequence, observations, destroyed: self.sent_destroyed.clone() })
    }
}
