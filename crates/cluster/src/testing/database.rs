//! A model of PostgreSQL under the replica scripts: WAL is a list of commits, and every effect takes its own step.

use model::protocol::{Duty, ReplicaReport, ReplicaRole, ServerReport, StandbyReport};
use std::collections::BTreeMap;

/// Identifies the database.
const SYSTEM: u64 = 7;

/// A fault that the simulation must find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// A replica takes a delayed role of an earlier generation.
    TakesOldRole,
    /// A power cut undoes the last role.
    RoleIsNotSynced,
    /// A standby counts as synchronous before it has caught up.
    NoBarrier,
    /// The primary waits for any one of its standbys.
    WaitsForAnyStandby,
    /// A former primary stops waiting before it shuts down.
    ReloadsInsteadOfStopping,
    /// The leader promotes whichever standby runs.
    PromotesAnyStandby,
}

/// One replica.
#[derive(Clone, Debug, Default)]
pub struct Database {
    pub bug: Option<Bug>,
    /// The commits on its disk. `None` until it has created or copied the database.
    pub wal: Option<Vec<u64>>,
    /// Its server fails every new connection, while the open ones go on.
    pub is_refusing: bool,
    /// The role in its volume, and the one before.
    role: Option<ReplicaRole>,
    previous_role: Option<ReplicaRole>,
    /// The role that its server has, and the barrier of a primary. `None` while no server runs.
    running: Option<(ReplicaRole, u64)>,
    /// The positions of the commits whose clients wait.
    waiting: Vec<usize>,
    /// How much each connected standby has flushed, and when it said so.
    flushed: BTreeMap<String, (usize, u64)>,
    /// When a standby last heard from a primary.
    heard_at: u64,
}

/// A connection ends after this long without a message.
const TIMEOUT_MS: u64 = 3_500;

impl Database {
    pub fn new(bug: Option<Bug>) -> Self {
        Self { bug, ..Self::default() }
    }

    pub fn store_role(&mut self, role: ReplicaRole) {
        let is_later = self.role.as_ref().is_none_or(|stored| stored.generation <= role.generation);
        if (is_later || self.bug == Some(Bug::TakesOldRole)) && self.role.as_ref() != Some(&role) {
            self.previous_role = self.role.replace(role);
        }
    }

    /// Ends its server. Waiting clients get no response.
    pub fn stop(&mut self) {
        (self.running, self.waiting, self.flushed, self.heard_at) = (None, Vec::new(), BTreeMap::new(), 0);
    }

    pub fn cut_power(&mut self) {
        self.stop();
        if self.bug == Some(Bug::RoleIsNotSynced) && self.previous_role.is_some() {
            self.role = self.previous_role.take();
        }
    }

    pub fn is_writable(&self) -> bool {
        self.running.as_ref().is_some_and(|(role, _)| role.duty == Duty::Primary)
    }

    /// Puts the stored role into effect. Returns the commits that this acknowledges.
    pub fn converge(&mut self) -> Vec<(usize, u64)> {
        let Some(role) = self.role.clone().filter(|_| !self.is_applied()) else { return Vec::new() };
        let mut released = Vec::new();
        if self.is_writable() && role.duty != Duty::Primary {
            if self.bug == Some(Bug::ReloadsInsteadOfStopping) {
                released = self.release(usize::MAX);
            }
            self.stop();
        }
        if role.duty != Duty::Primary || self.wal.is_some() {
            let barrier = if self.bug == Some(Bug::NoBarrier) { 0 } else { self.position() };
            self.running = Some((role, barrier));
        }
        released
    }

    pub fn commit(&mut self, id: u64) {
        if let Some(wal) = self.wal.as_mut() {
            self.waiting.push(wal.len());
            wal.push(id);
        }
    }

    /// Returns the commits that the awaited standbys have flushed, with their positions.
    pub fn acknowledge(&mut self) -> Vec<(usize, u64)> {
        let Some((role, _)) = &self.running else { return Vec::new() };
        let flushed = role.awaited.iter().map(|name| self.flushed.get(name).map_or(0, |(position, _)| *position));
        let confirmed = if self.bug == Some(Bug::WaitsForAnyStandby) { flushed.max() } else { flushed.min() };
        self.release(confirmed.unwrap_or(usize::MAX))
    }

    /// Lets a standby rewind to `primary` if necessary, and receive up to `limit` commits.
    pub fn stream_from(&mut self, primary: &mut Self, limit: usize, now: u64) {
        let Some((own, _)) = self.running.as_ref().filter(|(role, _)| role.duty == Duty::Standby) else { return };
        let has_slot = primary.running.as_ref().is_some_and(|(role, _)| role.standbys.contains(&own.name));
        let Some(source) = primary.wal.as_ref().filter(|_| has_slot) else { return };
        let wal = self.wal.get_or_insert_default();
        while !wal.is_empty() && source.get(wal.len() - 1) != wal.last() {
            wal.pop();
        }
        wal.extend(source[wal.len()..].iter().take(limit));
        primary.flushed.insert(own.name.clone(), (wal.len(), now));
        self.heard_at = now;
    }

    pub fn report(&self, now: u64) -> ReplicaReport {
        let running = self.running.as_ref().filter(|(role, _)| role.duty != Duty::Stopped && self.wal.is_some());
        let server = running.filter(|_| !self.is_refusing).map(|(role, _)| {
            let connected = self.flushed.iter().filter(|(_, (_, at))| now - at < TIMEOUT_MS);
            let standbys = connected.map(|(name, (position, _))| {
                let flushed = *position as u64;
                (name.clone(), StandbyReport { is_awaited: role.awaited.contains(name), flushed, replayed: flushed })
            });
            ServerReport {
                system: SYSTEM,
                is_writable: self.is_writable(),
                position: self.position(),
                hears_primary: self.heard_at > 0 && now - self.heard_at < TIMEOUT_MS,
                standbys: standbys.collect(),
            }
        });
        let barrier = running.filter(|_| self.is_applied() && self.is_writable()).map(|(_, barrier)| *barrier);
        ReplicaReport {
            role: self.role.clone(),
            is_applied: self.is_applied(),
            barrier,
            server,
            ..ReplicaReport::default()
        }
    }

    fn is_applied(&self) -> bool {
        let same = |a: &ReplicaRole, b: &ReplicaRole| *a == ReplicaRole { generation: a.generation, ..b.clone() };
        self.running.as_ref().zip(self.role.as_ref()).is_some_and(|((running, _), stored)| same(running, stored))
    }

    fn position(&self) -> u64 {
        self.wal.as_ref().map_or(0, Vec::len) as u64
    }

    fn release(&mut self, confirmed: usize) -> Vec<(usize, u64)> {
        let wal = self.wal.as_deref().unwrap_or_default();
        self.waiting
            .extract_if(.., |position| *position < confirmed)
            .map(|position| (position, wal[position]))
            .collect()
    }
}
