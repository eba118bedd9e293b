//! Failure detection: decides when a node is lost.
//!
//! The leader decides from heartbeats, which are not logged; only the decision is replicated. A lost node's instances
//! are replaced, so there are three safeguards. A new leader gives agents time to find it. A leader that was paused
//! resets all timeouts. And if many nodes go quiet at once, the leader itself is probably partitioned, so the circuit
//! breaker opens and no node is marked lost.
//!
//! Missed heartbeats mean more from a node whose heartbeats were regular than from one that is overloaded or on a bad
//! network, so the former gets half the timeout. [`LateHeartbeats`] is a simple counting version of N. Hayashibara et al., "The
//! φ accrual failure detector" (2004). They also mean less to a leader with poor contact to the other servers, like
//! local health in A. Dadgar et al., "Lifeguard" (2018).

pub mod claims;
pub mod deadlines;
pub mod stale_registrations;

use crate::command::Command;
use crate::event::Event;
use crate::state::State;
use crate::state::format_version::BREAKER_STATE;
use crate::work;
use deadlines::DeadlineQueue;
use model::{ClusterTime, NodeId, Timestamp};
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
        (state.level() >= BREAKER_STATE && !state.lost_together.iter().eq(&lost)).then_some(Command::Hold { lost })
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
        self.timed_out.retain(|it| state.node(it).is_some());
        let is_alive = |it: &NodeId| state.node(it).is_some_and(|it| !it.is_lost());
        let lost: Vec<NodeId> = self.timed_out.iter().filter(|it| is_alive(it)).cloned().collect();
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
                let (since, patience_ms) = self.base_timeout(node.id());
                now >= since.plus_ms(patience_ms / 2)
            };
            n_there += 1;
            n_silent += usize::from(is_silent);
        }
        self.breaker_open = n_there >= BREAKER_MIN_NODES && n_silent * 2 > n_there;
        if self.breaker_open {
            // Keep counting them, or the remaining nodes would eventually look like a minority.
            self.recently_lost.values_mut().for_each(|at| *at = now);
            return Vec::new();
        }
        // They are returned again until the log records them as lost.
        self.recently_lost.extend(lost.iter().map(|it| (it.clone(), now)));
        lost
    }

    /// Restarts all timeouts.
    fn reset_timeouts(&mut self, state: &State, now: Timestamp) {
        self.leading_since = now;
        self.suspects.clear();
        for node in std::mem::take(&mut self.timed_out) {
            self.expect(&node);
        }
        // The breaker may need to reopen once the new timeouts expire.
        self.recently_lost.extend(state.lost_together.iter().map(|it| (it.clone(), now.plus_ms(self.find_ms))));
    }

    /// Returns when a node times out.
    fn deadline(&self, node: &NodeId) -> Timestamp {
        let (since, patience_ms) = self.base_timeout(node);
        let n_lapses = self.heartbeats.get(node).map_or(0, |it| it.late.count(since)).max(self.n_contact_losses);
        let lenience_ms = match n_lapses {
            // A single one is normal after a restart or election.
            0 | 1 => 0,
            n => self
                .loss_after_ms
                .saturating_mul(2_u64.saturating_pow(n - 1))
                .min(MAX_EXTENDED_MS.max(self.loss_after_ms)),
        };
        since.plus_ms(patience_ms.max(lenience_ms))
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
mod tests {
    use super::*;
    use crate::command::{Entry, Principal};
    use crate::testing;

    const LOSS_AFTER_MS: u64 = 10_000;

    fn write(state: &mut State, command: Command, now: u64) {
        let (index, time, moment) = (state.index() + 1, Timestamp(now), ClusterTime(now));
        state
            .apply(Entry { index, time, moment, principal: Principal::Leader, command })
            .expect("the command changes the state");
    }

    #[test]
    fn idle_nodes_are_checked_per_timeout_not_per_tick() {
        let state = testing::cluster_of(100);
        let mut liveness = Liveness::new(&state, LOSS_AFTER_MS, 0, Timestamp(0), ClusterTime(0));
        let looked = work::measure(|| {
            for now in (100..=60_000).step_by(100) {
                if now % 800 == 0 {
                    state.nodes().for_each(|it| liveness.record_heartbeat(it.id().clone(), Timestamp(now)));
                }
                assert_eq!(liveness.lost(&state, Timestamp(now)), []);
            }
        });
        assert!((500..=800).contains(&looked), "expected six checks for each of 100 nodes: {looked}");
    }

    #[test]
    fn late_heartbeats_extend_timeout() {
        let state = testing::cluster_of(3);
        let nodes: Vec<NodeId> = state.nodes().map(|it| it.id().clone()).collect();
        let mut liveness = Liveness::new(&state, 4_000, 0, Timestamp(0), ClusterTime(0));
        let mut lost_at = BTreeMap::new();
        for now in (300..=80_000).step_by(100) {
            for (n, node) in nodes.iter().enumerate() {
                // The second node misses heartbeats shortly before it fails, the first long before.
                let misses = (n == 0 && now == 3_600) || (n == 1 && (62_100..62_700).contains(&now));
                if now % 300 == 0 && !misses && (n == 2 || now <= 66_000) {
                    liveness.record_heartbeat(node.clone(), Timestamp(now));
                }
            }
            for node in liveness.lost(&state, Timestamp(now)) {
                lost_at.entry(node).or_insert(now);
            }
        }
        let expected = [(nodes[0].clone(), 68_000), (nodes[1].clone(), 70_000)];
        assert_eq!(lost_at, BTreeMap::from(expected));
    }

    /// Returns the timeout of a node that sends heartbeats until `until`, except for the second before each of
    /// `lapses`.
    fn timeout_ms(lapses: &[u64], n_own_lapses: u32, until: u64) -> u64 {
        let state = testing::cluster_of(1);
        let node = state.nodes().next().expect("one").id();
        let mut liveness = Liveness::new(&state, 4_000, 0, Timestamp(0), ClusterTime(0));
        liveness.suspect(node.clone(), Timestamp(1_500));
        liveness.set_contact_losses(n_own_lapses);
        let lost_at = (100..600_000).step_by(100).find(|now| {
            if *now <= until && !lapses.iter().any(|it| (it - 1_000..*it).contains(now)) {
                liveness.record_heartbeat(node.clone(), Timestamp(*now));
            }
            !liveness.lost(&state, Timestamp(*now)).is_empty()
        });
        lost_at.expect("the node times out eventually") - until
    }

    #[test]
    fn each_late_heartbeat_doubles_timeout_until_reset() {
        let lapses = [70_000, 72_000, 74_000, 76_000, 78_000];
        let borne = [0, 1, 2, 3, 4, 5].map(|n| timeout_ms(&lapses[..n], 0, 80_000));
        assert_eq!(borne, [2_000, 4_000, 8_000, 16_000, 30_000, 30_000]);
        assert_eq!(timeout_ms(&lapses, 0, 138_000), 2_000);
    }

    #[test]
    fn leader_with_poor_contact_extends_all_timeouts() {
        let borne = |until| [0, 1, 2, 3, u32::MAX].map(|n| timeout_ms(&[], n, until));
        assert_eq!(borne(80_000), [2_000, 2_000, 8_000, 16_000, 30_000], "a node with regular heartbeats");
        assert_eq!(borne(0), [1_500, 1_500, 8_000, 16_000, 30_000], "a node that has not found the leader yet");
    }

    #[test]
    fn relayed_node_gets_longer_timeout() {
        let state = testing::cluster_of(2);
        let nodes: Vec<NodeId> = state.nodes().map(|it| it.id().clone()).collect();
        let mut liveness = Liveness::new(&state, 4_000, 0, Timestamp(0), ClusterTime(0));
        let mut lost_at = BTreeMap::new();
        for now in (100..=80_000).step_by(100) {
            for (node, is_relayed) in nodes.iter().zip([false, true]).filter(|_| now <= 66_000) {
                liveness.record_heartbeat(node.clone(), Heartbeat { at: Timestamp(now), is_relayed });
            }
            for node in liveness.lost(&state, Timestamp(now)) {
                lost_at.entry(node).or_insert(now);
            }
        }
        assert_eq!(lost_at, BTreeMap::from([(nodes[0].clone(), 68_000), (nodes[1].clone(), 70_000)]));
    }

    #[test]
    fn heartbeats_of_lost_node_do_not_count_for_breaker() {
        let mut state = testing::cluster_of(6);
        let nodes: Vec<NodeId> = state.nodes().map(|it| it.id().clone()).collect();
        write(&mut state, Command::Lose { node: nodes[0].clone() }, 1);
        let mut liveness = Liveness::new(&state, LOSS_AFTER_MS, 0, Timestamp(0), ClusterTime(0));
        for now in (100..=60_000).step_by(100) {
            for node in &nodes[..3] {
                liveness.record_heartbeat(node.clone(), Timestamp(now));
            }
            assert_eq!(liveness.lost(&state, Timestamp(now)), [], "three of five, at {now}");
        }
    }

    #[test]
    fn breaker_holds_when_losses_commit_late() {
        let state = testing::cluster_of(5);
        let nodes: Vec<NodeId> = state.nodes().map(|it| it.id().clone()).collect();
        let mut liveness = Liveness::new(&state, LOSS_AFTER_MS, 0, Timestamp(0), ClusterTime(0));
        for now in (500..=60_000).step_by(500) {
            // Two nodes fail, and a third long after those should have been marked lost.
            let until = [20_000, 20_000, 40_000, u64::MAX, u64::MAX];
            for (node, _) in nodes.iter().zip(until).filter(|it| now <= it.1) {
                liveness.record_heartbeat(node.clone(), Timestamp(now));
            }
            assert!(!liveness.lost(&state, Timestamp(now)).contains(&nodes[2]), "at {now}");
        }
    }

    /// Fails nodes at these times, with a new leader every `office_ms`. Returns when nodes were marked lost and whether
    /// the breaker is open.
    fn lost_of(silent_from: &[u64], (until, office_ms): (u64, u64)) -> (Vec<u64>, bool) {
        let mut cluster = testing::cluster_of(silent_from.len() as u64);
        write(&mut cluster, Command::Raise { level: BREAKER_STATE }, 1);
        let nodes: Vec<NodeId> = cluster.nodes().map(|it| it.id().clone()).collect();
        let mut liveness = Liveness::new(&cluster, LOSS_AFTER_MS, 0, Timestamp(0), ClusterTime(0));
        let mut lost_at = Vec::new();
        for now in (500..=until).step_by(500) {
            if now % office_ms == 0 {
                liveness = Liveness::new(&cluster, LOSS_AFTER_MS, 0, Timestamp(now), ClusterTime(now));
            }
            for (node, _) in nodes.iter().zip(silent_from).filter(|it| now <= *it.1) {
                liveness.record_heartbeat(node.clone(), Timestamp(now));
            }
            for node in liveness.lost(&cluster, Timestamp(now)) {
                write(&mut cluster, Command::Lose { node }, now);
                lost_at.push(now);
            }
            if let Some(legacy) = liveness.breaker_update(&cluster) {
                write(&mut cluster, legacy, now);
            }
        }
        (lost_at, liveness.breaker_open())
    }

    #[test]
    fn breaker_holds_for_staggered_failures() {
        const STAY: u64 = u64::MAX;
        let hour = 3_600_000;
        // Each node fails before or long after the previous one is marked lost, also across leader changes.
        for (apart, until, office) in
            [(2_000, 600_000, hour), (7_500, 600_000, hour), (20_000, 600_000, hour), (20_000, 600_000, 93_000)]
        {
            let silent = [80_000, 80_000 + apart, 80_000 + 2 * apart, STAY, STAY];
            let (lost_at, is_open) = lost_of(&silent, (until, office));
            assert!(lost_at.len() <= 2 && is_open, "{apart} ms apart, of five: {lost_at:?}");
        }
        let (lost_at, is_open) = lost_of(&[80_000, 84_000, 88_000, 92_000, 96_000, STAY], (600_000, hour));
        assert!(lost_at.len() <= 3 && is_open, "of six: {lost_at:?}");
        let (lost_at, is_open) = lost_of(&[80_000, 200_000, 320_000, STAY, STAY], (600_000, hour));
        assert_eq!((lost_at.len(), is_open), (3, false), "unrelated failures: {lost_at:?}");
    }

    #[test]
    fn breaker_state_is_logged_once_and_cleared_once() {
        let written = |level, paused: std::ops::Range<u64>| {
            let mut cluster = testing::cluster_of(5);
            write(&mut cluster, Command::Raise { level }, 1);
            let nodes: Vec<NodeId> = cluster.nodes().map(|it| it.id().clone()).collect();
            let mut liveness = Liveness::new(&cluster, LOSS_AFTER_MS, 0, Timestamp(0), ClusterTime(0));
            let mut written = Vec::new();
            for now in (500..=600_000).step_by(500).filter(|it| !paused.contains(it)) {
                // Two nodes are lost. The breaker protects the third, which recovers.
                let away = [80_000..u64::MAX, 80_000..u64::MAX, 100_000..300_000, 0..0, 0..0];
                for (node, _) in nodes.iter().zip(away).filter(|it| !it.1.contains(&now)) {
                    liveness.record_heartbeat(node.clone(), Timestamp(now));
                }
                for node in liveness.lost(&cluster, Timestamp(now)) {
                    write(&mut cluster, Command::Lose { node }, now);
                }
                if let Some(legacy) = liveness.breaker_update(&cluster) {
                    write(&mut cluster, legacy, now);
                    written.push((now, cluster.lost_together.len()));
                }
            }
            written
        };
        assert_eq!(written(BREAKER_STATE, 0..0), [(104_500, 2), (359_500, 0)]);
        assert_eq!(
            written(BREAKER_STATE, 120_000..240_000),
            written(BREAKER_STATE, 0..0),
            "the leader is paused in between"
        );
        assert_eq!(written(BREAKER_STATE - 1, 0..0), [], "not all servers could read it");
    }

    #[test]
    fn breaker_still_holds_after_one_heartbeat() {
        let mut cluster = testing::cluster_of(5);
        let nodes: Vec<NodeId> = cluster.nodes().map(|it| it.id().clone()).collect();
        let mut liveness = Liveness::new(&cluster, LOSS_AFTER_MS, 0, Timestamp(0), ClusterTime(0));
        let mut n_lost = 0;
        for now in (500..=900_000).step_by(500) {
            let heard = |n: usize| n > 2 || now <= 80_000 + 2_000 * n as u64 || (n == 2 && now == 500_000);
            for (_, node) in nodes.iter().enumerate().filter(|it| heard(it.0)) {
                liveness.record_heartbeat(node.clone(), Timestamp(now));
            }
            for node in liveness.lost(&cluster, Timestamp(now)) {
                write(&mut cluster, Command::Lose { node }, now);
                n_lost += 1;
            }
        }
        assert!(n_lost <= 2 && liveness.breaker_open(), "{n_lost} of five");
    }

    #[test]
    fn old_losses_do_not_open_breaker() {
        let mut cluster = testing::cluster_of(5);
        let nodes: Vec<NodeId> = cluster.nodes().map(|it| it.id().clone()).collect();
        for node in &nodes[..2] {
            write(&mut cluster, Command::Lose { node: node.clone() }, 1);
        }
        // No entries were written since.
        let mut liveness = Liveness::new(&cluster, LOSS_AFTER_MS, 0, Timestamp(0), ClusterTime(36_000_000));
        for now in (500..=10_000).step_by(500) {
            nodes[3..].iter().for_each(|it| liveness.record_heartbeat(it.clone(), Timestamp(now)));
            let lost = liveness.lost(&cluster, Timestamp(now));
            assert_eq!(lost, if now == 10_000 { vec![nodes[2].clone()] } else { Vec::new() });
        }
    }

    #[test]
    fn breaker_holds_for_staggered_last_heartbeats() {
        let state = testing::cluster_of(6);
        let mut liveness = Liveness::new(&state, LOSS_AFTER_MS, 0, Timestamp(0), ClusterTime(0));
        for (n, node) in (0..).zip(state.nodes()) {
            liveness.record_heartbeat(node.id().clone(), Timestamp(1_000 + n * 150));
        }
        for now in (2_000..=60_000).step_by(100) {
            assert_eq!(liveness.lost(&state, Timestamp(now)), [], "at {now}");
        }
        assert!(liveness.breaker_open());
    }

    #[test]
    fn heartbeat_before_commit_cancels_loss() {
        let state = testing::cluster_of(3);
        let names: Vec<NodeId> = state.nodes().map(|it| it.id().clone()).collect();
        let mut liveness = Liveness::new(&state, LOSS_AFTER_MS, 0, Timestamp(0), ClusterTime(0));
        for now in (100..=30_000).step_by(100) {
            let lost = liveness.lost(&state, Timestamp(now));
            assert_eq!(lost, if now == 10_000 { names.clone() } else { Vec::new() }, "at {now}");
            if now >= 10_000 {
                for it in &names {
                    liveness.record_heartbeat(it.clone(), Timestamp(now));
                }
            }
        }
    }

    #[test]
    fn tracks_added_nodes_and_forgets_removed_ones() {
        let (two, three) = (testing::cluster_of(2), testing::cluster_of(3));
        let mut liveness = Liveness::new(&two, LOSS_AFTER_MS, 15_000, Timestamp(0), ClusterTime(0));
        let names: Vec<NodeId> = three.nodes().map(|it| it.id().clone()).collect();
        liveness.expect(&names[2]);
        let mut lost = |state: &State, from: u64, to: u64| {
            let mut lost = Vec::new();
            for now in (from..=to).step_by(100) {
                for it in &names[..2] {
                    liveness.record_heartbeat(it.clone(), Timestamp(now));
                }
                lost = liveness.lost(state, Timestamp(now));
            }
            lost
        };
        assert_eq!(lost(&three, 100, 14_900), []);
        assert_eq!(lost(&three, 15_000, 15_000), names[2..], "it never sent a heartbeat");
        assert_eq!(lost(&two, 15_100, 15_100), [], "it was removed");
        assert_eq!(lost(&three, 15_200, 60_000), [], "no state remains for it");
    }
}
