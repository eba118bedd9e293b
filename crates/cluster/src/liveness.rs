//! Failure detection: decides when a node is lost.
//!
//! The leader decides from heartbeats, which are not logged; only the decision is replicated. A lost node's instances
//! are replaced, so there are three safeguards. The leader gives agents time to reconnect. A leader that was paused
//! resets all timeouts. And if many nodes go quiet at once, the leader itself is probably partitioned, so the circuit
//! breaker opens and no node is marked lost.
//!
//! Missed heartbeats mean more from a node whose heartbeats were regular than from one that is overloaded or on a bad
//! network, so the former gets half the timeout. [`LateHeartbeats`] is a simple counting version of N. Hayashibara et al., "The
//! φ accrual failure detector" (2004). They also mean less to a leader with poor contact to the other servers, like
//! local health in A. Dadgar et al., "Lifeguard" (2018).

pub mod claims;
pub mod deadlines;
mod reconnects;
pub mod stale_registrations;

use crate::command::Command;
use crate::event::Event;
use crate::state::State;
use crate::state::format_version::BREAKER_STATE;
use crate::work;
use deadlines::DeadlineQueue;
use model::{ClusterTime, NodeId, Timestamp};
use reconnects::Reconnects;
use std::collections::{BTreeMap, BTreeSet};

/// The leader's failure detector. Times are milliseconds on a monotonic clock, not log times.
#[derive(Clone, Debug)]
pub struct Liveness {
    loss_after_ms: u64,
    /// The timeout for nodes that have not contacted this leader yet.
    find_ms: u64,
    /// The nodes not known to be lost.
    living: BTreeSet<NodeId>,
    heartbeats: BTreeMap<NodeId, HeartbeatHistory>,
    /// Shorter deadlines for some nodes that have not contacted this leader yet.
    suspects: BTreeMap<NodeId, Timestamp>,
    /// When to check each node next, at or before its deadline.
    deadlines: DeadlineQueue<NodeId>,
    /// Nodes that have timed out, including those already marked lost.
    timed_out: BTreeSet<NodeId>,
    /// Recently lost nodes, and when they were lost.
    recently_lost: BTreeMap<NodeId, Timestamp>,
    reconnects: Reconnects,
    /// How often the leader recently lost contact with the other servers.
    n_contact_losses: u32,
    leading_since: Timestamp,
    checked_at: Timestamp,
    breaker_open: bool,
}

/// A heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Heartbeat {
    /// When it arrived.
    pub at: Timestamp,
    /// Another server relayed it. Such an agent needs longer to reconnect.
    pub is_relayed: bool,
}

impl From<Timestamp> for Heartbeat {
    fn from(at: Timestamp) -> Self {
        Self { at, is_relayed: false }
    }
}

/// A node's heartbeat history.
#[derive(Clone, Copy, Debug)]
struct HeartbeatHistory {
    /// The latest heartbeat.
    at: Timestamp,
    /// The latest late or relayed heartbeat.
    late_at: Timestamp,
    late: LateHeartbeats,
}

/// Counts late heartbeats. Resets after a minute without any.
#[derive(Clone, Copy, Debug, Default)]
pub struct LateHeartbeats {
    n: u32,
    last: Timestamp,
}

impl LateHeartbeats {
    /// Records a late heartbeat.
    pub fn record(&mut self, now: Timestamp) {
        *self = Self { n: self.count(now).saturating_add(1), last: now };
    }

    /// Returns the current count.
    pub fn count(&self, now: Timestamp) -> u32 {
        if now.since_ms(self.last) < REGULAR_FOR_MS { self.n } else { 0 }
    }
}

/// The most that late heartbeats can extend the timeout to. An agent gets through well within this even at one third
/// packet loss.
const MAX_EXTENDED_MS: u64 = 30_000;

/// Heartbeats count as regular after this long, or the heartbeat timeout if longer, without a late one.
const REGULAR_FOR_MS: u64 = 60_000;

/// How long an agent that has announced a restart may stay away. It is shorter than the time after which a database's
/// primary fails over although its standbys hear from it.
const RESTART_MS: u64 = 20_000;

/// The lower bound for the shortened timeout. A virtual machine can pause for this long.
const MIN_TIMEOUT_MS: u64 = 2_000;

/// A gap between checks longer than this, or than a quarter of the timeout, means that the leader itself was paused.
/// Heartbeats missed during it must not count.
const OWN_PAUSE_MS: u64 = 2_000;

/// Nodes lost within this window count as one event, since a common cause rarely hits all at the same instant.
const TOGETHER_MS: u64 = 60_000;

/// The circuit breaker is disabled in smaller clusters, where a majority means little.
const BREAKER_MIN_NODES: usize = 4;

impl Liveness {
    /// Starts tracking the nodes in `state`. Each has `find_ms`, or `loss_after_ms` if longer, for its first heartbeat,
    /// and `loss_after_ms` after that. `moment` is the cluster time.
    pub fn new(state: &State, loss_after_ms: u64, find_ms: u64, now: Timestamp, moment: ClusterTime) -> Self {
        let ago = |at| Some(moment.since_ms(at)).filter(|it| *it < TOGETHER_MS);
        let when = |at| Some(Timestamp(now.0.saturating_sub(ago(at)?)));
        let lost = state.nodes().filter_map(|it| Some((it.id().clone(), when(it.lost_at()?)?)));
        let mut res = Self {
            loss_after_ms,
            find_ms: find_ms.max(loss_after_ms),
            living: living(state),
            heartbeats: BTreeMap::new(),
            suspects: BTreeMap::new(),
            deadlines: DeadlineQueue::default(),
            timed_out: BTreeSet::new(),
            recently_lost: lost.collect(),
            reconnects: Reconnects::default(),
            n_contact_losses: 0,
            leading_since: now,
            checked_at: now,
            breaker_open: false,
        };
        res.reset_timeouts(state, now);
        state.nodes().for_each(|it| res.expect(it.id()));
        res
    }

    /// Handles a node event.
    pub fn on_event(&mut self, event: &Event) {
        match event {
            Event::NodeChanged { node } if node.is_lost() => drop(self.living.remove(node.id())),
            Event::NodeRemoved { node } => drop(self.living.remove(node)),
            // Registration counts as a heartbeat. It is the only one under this name if the connection has since
            // broken.
            Event::NodeChanged { node } if self.living.insert(node.id().clone()) => {
                self.record_heartbeat(node.id().clone(), self.checked_at);
            }
            _ => {}
        }
    }

    /// Rescans all nodes after missed events.
    pub fn on_missed_events(&mut self, state: &State) {
        let before = std::mem::replace(&mut self.living, living(state));
        for node in &self.living - &before {
            self.record_heartbeat(node, self.checked_at);
        }
        // A node that was removed and re-added in the gap may have no deadline.
        state.nodes().for_each(|it| self.expect(it.id()));
    }

    /// Sets the deadline for a new node.
    fn expect(&mut self, node: &NodeId) {
        if !self.timed_out.contains(node) {
            self.deadlines.set(node.clone(), self.deadline(node));
        }
    }

    /// Sets an earlier deadline for a node that was already unresponsive before this leader's term.
    pub fn suspect(&mut self, node: NodeId, deadline: Timestamp) {
        self.deadlines.set(node.clone(), deadline);
        self.suspects.insert(node, deadline);
    }

    /// Records how often this server recently lost contact with the others, including before it became leader.
    pub const fn set_contact_losses(&mut self, n: u32) {
        self.n_contact_losses = n;
    }

    /// Records a heartbeat.
    pub fn record_heartbeat(&mut self, node: NodeId, sign: impl Into<Heartbeat>) {
        let Heartbeat { at: now, is_relayed } = sign.into();
        self.timed_out.remove(&node);
        self.reconnects.record(&node, now);
        let before = self.heartbeats.get(&node).filter(|it| it.at > self.leading_since);
        // Heartbeats are sent every twelfth of the timeout.
        let is_late = before.is_some_and(|it| now.since_ms(it.at) > self.loss_after_ms / 6);
        let late_at = before.filter(|_| !is_late && !is_relayed).map_or(now, |it| it.late_at);
        let mut late = self.heartbeats.get(&node).map(|it| it.late).unwrap_or_default();
        if is_late {
            late.record(now);
        }
        self.heartbeats.insert(node.clone(), HeartbeatHistory { at: now, late_at, late });
        // An earlier deadline stays, and the node is rechecked when it fires.
        let deadline = self.deadline(&node);
        self.deadlines.set(node, deadline);
    }

    /// Returns the timeout for a node with regular heartbeats.
    pub fn regular_timeout_ms(loss_after_ms: u64) -> u64 {
        loss_after_ms.min(MIN_TIMEOUT_MS.max(loss_after_ms / 2))
    }

    /// Returns whether the node-loss circuit breaker is open.
    pub const fn breaker_open(&self) -> bool {
        self.breaker_open
    }

    /// Returns the command that persists the breaker's lost nodes, if they changed. Without them, the next leader might
    /// see the unresponsive nodes as a minority.
    pub fn breaker_update(&self, state: &State) -> Option<Command> {
        let counts = |node: &&NodeId| {
            let is_recent = self.recently_lost.get(node).is_some_and(|at| self.checked_at < at.plus_ms(TOGETHER_MS));
            is_recent && state.node(node).is_some_and(|it| it.is_lost())
        };
        let lost: BTreeSet<NodeId> = if self.breaker_open {
            self.recently_lost.keys().filter(counts).cloned().collect()
        } else {
            state.lost_together.iter().filter(counts).cloned().collect()
        };
        (state.supports(BREAKER_STATE) && !state.lost_together.iter().eq(&lost))
            .then_some(Command::SetBreakerNodes { lost })
    }

    /// Returns the nodes that have timed out, including those already marked lost.
    pub fn timed_out(&self) -> impl Iterator<Item = &NodeId> {
        self.timed_out.iter()
    }

    /// Returns the nodes to mark lost now. Call this several times per second.
    pub fn lost(&mut self, state: &State, now: Timestamp) -> Vec<NodeId> {
        if now.since_ms(self.checked_at) > OWN_PAUSE_MS.min(self.loss_after_ms / 4) {
            // The leader itself was paused.
            self.reset_timeouts(state, now);
        }
        self.checked_at = now;
        for node in self.deadlines.due(now) {
            work::record(1);
            let deadline = self.deadline(&node);
            if state.node(&node).is_none() {
                self.heartbeats.remove(&node);
            } else if deadline > now {
                self.deadlines.set(node, deadline);
            } else {
                self.timed_out.insert(node);
            }
        }
        // An announced restart extends the timeout. It is in the state, so a new leader honors it too.
        let restarts = self.timed_out.iter().filter_map(|id| Some((id.clone(), self.restart_deadline(state, id)?)));
        for (node, deadline) in restarts.filter(|(_, deadline)| *deadline > now).collect::<Vec<_>>() {
            self.timed_out.remove(&node);
            self.deadlines.set(node, deadline);
        }
        self.timed_out.retain(|it| state.node(it).is_some());
        let is_alive = |it: &NodeId| state.node(it).is_some_and(|it| !it.is_lost());
        let mut lost: Vec<NodeId> = self.timed_out.iter().filter(|it| is_alive(it)).cloned().collect();
        work::record(self.timed_out.len());
        if lost.is_empty() {
            self.breaker_open = false;
            return lost;
        }
        // Count recently lost nodes too, and those past half their timeout. Nodes that fail together time out at
        // different times, because heartbeats are staggered and timeouts vary.
        self.recently_lost.retain(|_, at| now < at.plus_ms(TOGETHER_MS));
        let (mut n_there, mut n_silent) = (0, 0);
        for node in state.nodes() {
            let is_silent = if node.is_lost() {
                if !self.recently_lost.contains_key(node.id()) {
                    continue;
                }
                true
            } else {
                let (since, timeout_ms) = self.base_timeout(node.id());
                now >= since.plus_ms(timeout_ms / 2)
            };
            n_there += 1;
            n_silent += usize::from(is_silent);
        }
        self.breaker_open = n_there >= BREAKER_MIN_NODES && n_silent * 2 > n_there;
        if self.breaker_open {
            // Keep counting them, or the remaining nodes would eventually look like a minority.
            self.recently_lost.values_mut().for_each(|at| *at = now);
            // The breaker closes when the first half is back, and the second half needs time to follow.
            self.reconnects.expect(lost, now.plus_ms(self.find_ms));
            return Vec::new();
        }
        if self.reconnects.in_progress(self.loss_after_ms, now) {
            lost.retain(|it| self.suspects.contains_key(it) && self.reconnects.awaits(it));
        }
        // They are returned again until the log records them as lost.
        self.recently_lost.extend(lost.iter().map(|it| (it.clone(), now)));
        lost
    }

    /// Restarts all timeouts.
    fn reset_timeouts(&mut self, state: &State, now: Timestamp) {
        self.leading_since = now;
        self.suspects.clear();
        self.reconnects.expect(self.living.iter().cloned(), now);
        for node in std::mem::take(&mut self.timed_out) {
            self.expect(&node);
        }
        // The breaker may need to reopen once the new timeouts expire.
        self.recently_lost.extend(state.lost_together.iter().map(|it| (it.clone(), now.plus_ms(self.find_ms))));
    }

    /// Returns when a node times out.
    fn deadline(&self, node: &NodeId) -> Timestamp {
        let (since, timeout_ms) = self.base_timeout(node);
        let n_lapses = self.heartbeats.get(node).map_or(0, |it| it.late.count(since)).max(self.n_contact_losses);
        let lenience_ms = match n_lapses {
            // A single one is normal after a restart or election.
            0 | 1 => 0,
            n => self
                .loss_after_ms
                .saturating_mul(2_u64.saturating_pow(n - 1))
                .min(MAX_EXTENDED_MS.max(self.loss_after_ms)),
        };
        since.plus_ms(timeout_ms.max(lenience_ms))
    }

    /// Returns when an announced restart is overdue. Nothing waits for the agent of a drained node.
    fn restart_deadline(&self, state: &State, id: &NodeId) -> Option<Timestamp> {
        let node = state.node(id)?;
        let is_drained = node.drains() && node.instances.is_empty();
        (node.is_restarting() && !is_drained).then(|| self.base_timeout(id).0.plus_ms(RESTART_MS))
    }

    /// Returns the start and length of a node's timeout, before any extension for late heartbeats.
    fn base_timeout(&self, node: &NodeId) -> (Timestamp, u64) {
        let Some(heard) = self.heartbeats.get(node).filter(|it| it.at > self.leading_since) else {
            let suspect = self.suspects.get(node).map_or(u64::MAX, |it| it.since_ms(self.leading_since));
            return (self.leading_since, self.find_ms.min(suspect));
        };
        let is_regular = heard.at.since_ms(heard.late_at) >= REGULAR_FOR_MS.max(self.loss_after_ms);
        (heard.at, if is_regular { Self::regular_timeout_ms(self.loss_after_ms) } else { self.loss_after_ms })
    }
}

fn living(state: &State) -> BTreeSet<NodeId> {
    state.nodes().filter(|it| !it.is_lost()).map(|it| it.id().clone()).collect()
}

#[cfg(test)]
mod tests;
