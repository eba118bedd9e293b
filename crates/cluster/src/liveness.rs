//! When a node is lost.
//!
//! Judged by the leader alone, from signs of life that stay out of the log; only the verdict is replicated. Silence
//! costs a node its instances, so there are three guards: a new leader gives every node the time that its agent may
//! take to find it, a leader that was paused itself forgives everybody, and when many nodes fall silent at once it is
//! more likely the leader who is cut off, and nothing is done.
//!
//! Silence says more of a node whose signs of life came regularly until then than of one that is overloaded or behind a bad
//! network, whose signs come late: the first is given up after half the time. N. Hayashibara et al., "The φ accrual failure
//! detector" (2004), make a measure of that; here it is counted in [`Lapses`]. It says little, too, to a leader that is hardly
//! in touch with the other members itself: the local health of A. Dadgar et al., "Lifeguard" (2018).

pub mod alarms;
pub mod claims;
pub mod estate;

use crate::command::Command;
use crate::event::Event;
use crate::state::State;
use crate::state::level::HOLDS;
use crate::work;
use alarms::Alarms;
use model::{Moment, NodeId, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// A leader's judgement of its nodes. Its times are of a monotonic clock in milliseconds, not of the log's.
#[derive(Clone, Debug)]
pub struct Liveness {
    loss_after_ms: u64,
    /// So long a node that this leader has not heard of yet may stay silent.
    find_ms: u64,
    /// The nodes that are not lost, as far as that was noted.
    living: BTreeSet<NodeId>,
    heard: BTreeMap<NodeId, Heard>,
    /// Until when a node that this leader has not heard of yet may be silent, where that is less.
    suspects: BTreeMap<NodeId, Timestamp>,
    /// When a node that may be silent still is to be judged, or earlier.
    alarms: Alarms<NodeId>,
    /// Those that were silent for too long, also after they were given up.
    silent: BTreeSet<NodeId>,
    /// Who was given up lately, and when.
    given_up: BTreeMap<NodeId, Timestamp>,
    /// How often the leader itself was out of touch lately.
    n_own_lapses: u32,
    leading_since: Timestamp,
    judged_at: Timestamp,
    breaker_open: bool,
}

/// A sign of life.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sign {
    /// When it came.
    pub at: Timestamp,
    /// Another member passed it on: the node's agent cannot reach the leader itself, and takes longer to find another way.
    pub passed_on: bool,
}

impl From<Timestamp> for Sign {
    fn from(at: Timestamp) -> Self {
        Self { at, passed_on: false }
    }
}

/// The signs of life of a node.
#[derive(Clone, Copy, Debug)]
struct Heard {
    /// The last one.
    at: Timestamp,
    /// The last one that came late, or by way of another member.
    late_at: Timestamp,
    /// Those that came late.
    lapses: Lapses,
}

/// How often somebody was not heard in time, since the last minute in which he always was.
#[derive(Clone, Copy, Debug, Default)]
pub struct Lapses {
    n: u32,
    last: Timestamp,
}

impl Lapses {
    /// Takes note of one more.
    pub fn note(&mut self, now: Timestamp) {
        *self = Self { n: self.count(now).saturating_add(1), last: now };
    }

    /// How many count still.
    pub fn count(&self, now: Timestamp) -> u32 {
        if now.since_ms(self.last) < REGULAR_FOR_MS { self.n } else { 0 }
    }
}

/// Lapses make nobody wait for longer. Where a third of all packets are lost, an agent is heard again well within it.
const MOST_MS: u64 = 30_000;

/// So long no sign of life may have come late for silence to say more, or for as long as a node may be silent.
const REGULAR_FOR_MS: u64 = 60_000;

/// No node is given up after less, whatever is set: it is what a virtual machine may stand still for.
const LEAST_MS: u64 = 2_000;

/// A leader that was not able to judge for so long was paused itself, if a node is given up later than after four
/// times as long: what it did not hear then must not count.
const OWN_PAUSE_MS: u64 = 2_000;

/// Nodes that are lost within so long are lost together: what they have in common seldom ends all of them in one moment.
const TOGETHER_MS: u64 = 60_000;

/// With fewer nodes than this the breaker stays out of it: one of two lost is no majority verdict.
const BREAKER_MIN_NODES: usize = 4;

impl Liveness {
    /// A judgement of the nodes in `state` that starts now. Every node has `find_ms` to make itself heard, or
    /// `loss_after_ms` if that is longer; after that it may be silent for `loss_after_ms`. `moment` is the cluster's own time.
    pub fn new(state: &State, loss_after_ms: u64, find_ms: u64, now: Timestamp, moment: Moment) -> Self {
        let ago = |at| Some(moment.since_ms(at)).filter(|it| *it < TOGETHER_MS);
        let when = |at| Some(Timestamp(now.0.saturating_sub(ago(at)?)));
        let lost = state.nodes().filter_map(|it| Some((it.id().clone(), when(it.lost_at()?)?)));
        let mut res = Self {
            loss_after_ms,
            find_ms: find_ms.max(loss_after_ms),
            living: living(state),
            heard: BTreeMap::new(),
            suspects: BTreeMap::new(),
            alarms: Alarms::default(),
            silent: BTreeSet::new(),
            given_up: lost.collect(),
            n_own_lapses: 0,
            leading_since: now,
            judged_at: now,
            breaker_open: false,
        };
        res.listen_anew(state, now);
        state.nodes().for_each(|it| res.expect(it.id()));
        res
    }

    /// Takes note of what happened to a node.
    pub fn note(&mut self, event: &Event) {
        match event {
            Event::NodeChanged { node } if node.is_lost() => drop(self.living.remove(node.id())),
            Event::NodeRemoved { node } => drop(self.living.remove(node)),
            // To be registered is a sign of life, and the only one under that name where the line has broken since.
            Event::NodeChanged { node } if self.living.insert(node.id().clone()) => {
                self.hear(node.id().clone(), self.judged_at);
            }
            _ => {}
        }
    }

    /// Looks at all nodes again: what happened was not heard of.
    pub fn note_gap(&mut self, state: &State) {
        let before = std::mem::replace(&mut self.living, living(state));
        for node in &self.living - &before {
            self.hear(node, self.judged_at);
        }
        // One that was removed and has come back meanwhile is no news, and may have no alarm.
        state.nodes().for_each(|it| self.expect(it.id()));
    }

    /// Awaits signs of life of a node that has come into the state.
    fn expect(&mut self, node: &NodeId) {
        if !self.silent.contains(node) {
            self.alarms.set(node.clone(), self.deadline(node));
        }
    }

    /// A node whose silence is older than this leader is given up if it is not heard of before `deadline`.
    pub fn suspect(&mut self, node: NodeId, deadline: Timestamp) {
        self.alarms.set(node.clone(), deadline);
        self.suspects.insert(node, deadline);
    }

    /// Takes note of how often the leader was out of touch with the other members lately, also before it led.
    pub const fn note_own_lapses(&mut self, n: u32) {
        self.n_own_lapses = n;
    }

    /// Takes note of a sign of life.
    pub fn hear(&mut self, node: NodeId, sign: impl Into<Sign>) {
        let Sign { at: now, passed_on } = sign.into();
        self.silent.remove(&node);
        let before = self.heard.get(&node).filter(|it| it.at > self.leading_since);
        // Every twelfth of the time there is to be one.
        let is_late = before.is_some_and(|it| now.since_ms(it.at) > self.loss_after_ms / 6);
        let late_at = before.filter(|_| !is_late && !passed_on).map_or(now, |it| it.late_at);
        let mut lapses = self.heard.get(&node).map(|it| it.lapses).unwrap_or_default();
        if is_late {
            lapses.note(now);
        }
        self.heard.insert(node.clone(), Heard { at: now, late_at, lapses });
        // One that is awaited already is judged again when its alarm rings.
        let deadline = self.deadline(&node);
        self.alarms.set(node, deadline);
    }

    /// After so long a silence a node is given up whose signs of life came regularly until then.
    pub fn at_least_ms(loss_after_ms: u64) -> u64 {
        loss_after_ms.min(LEAST_MS.max(loss_after_ms / 2))
    }

    /// Whether so many nodes are silent that none is given up.
    pub const fn breaker_open(&self) -> bool {
        self.breaker_open
    }

    /// What the log lacks for the next leader to hold those who are held now: beside the nodes that are left they may be few.
    pub fn legacy(&self, state: &State) -> Option<Command> {
        let counts = |node: &&NodeId| {
            let is_recent = self.given_up.get(node).is_some_and(|at| self.judged_at < at.plus_ms(TOGETHER_MS));
            is_recent && state.node(node).is_some_and(|it| it.is_lost())
        };
        let lost: BTreeSet<NodeId> = if self.breaker_open {
            self.given_up.keys().filter(counts).cloned().collect()
        } else {
            state.lost_together.iter().filter(counts).cloned().collect()
        };
        (state.level() >= HOLDS && !state.lost_together.iter().eq(&lost)).then_some(Command::Hold { lost })
    }

    /// Those that were silent for too long, also after they were given up.
    pub fn silent(&self) -> impl Iterator<Item = &NodeId> {
        self.silent.iter()
    }

    /// The nodes to give up now. To be called several times a second.
    pub fn lost(&mut self, state: &State, now: Timestamp) -> Vec<NodeId> {
        if now.since_ms(self.judged_at) > OWN_PAUSE_MS.min(self.loss_after_ms / 4) {
            // The silence may have been ours.
            self.listen_anew(state, now);
        }
        self.judged_at = now;
        for node in self.alarms.due(now) {
            work::did(1);
            let deadline = self.deadline(&node);
            if state.node(&node).is_none() {
                self.heard.remove(&node);
            } else if deadline > now {
                self.alarms.set(node, deadline);
            } else {
                self.silent.insert(node);
            }
        }
        self.silent.retain(|it| state.node(it).is_some());
        let is_alive = |it: &NodeId| state.node(it).is_some_and(|it| !it.is_lost());
        let lost: Vec<NodeId> = self.silent.iter().filter(|it| is_alive(it)).cloned().collect();
        work::did(self.silent.len());
        if lost.is_empty() {
            // Nobody need be counted.
            self.breaker_open = false;
            return lost;
        }
        // Who was given up just before counts as well. So does who is silent for half of his time: silences that begin at once
        // end at several times, for signs of life are spread over time and not all are waited for as long.
        self.given_up.retain(|_, at| now < at.plus_ms(TOGETHER_MS));
        let (mut n_there, mut n_silent) = (0, 0);
        for node in state.nodes() {
            let is_silent = if node.is_lost() {
                if !self.given_up.contains_key(node.id()) {
                    continue;
                }
                true
            } else {
                let (since, patience_ms) = self.patience(node.id());
                now >= since.plus_ms(patience_ms / 2)
            };
            n_there += 1;
            n_silent += usize::from(is_silent);
        }
        self.breaker_open = n_there >= BREAKER_MIN_NODES && n_silent * 2 > n_there;
        if self.breaker_open {
            // Else the rest would seem to be a few after a while.
            self.given_up.values_mut().for_each(|at| *at = now);
            return Vec::new();
        }
        // Until the log has it they are given up again and again.
        self.given_up.extend(lost.iter().map(|it| (it.clone(), now)));
        lost
    }

    /// Forgives all silence until now.
    fn listen_anew(&mut self, state: &State, now: Timestamp) {
        self.leading_since = now;
        self.suspects.clear();
        for node in std::mem::take(&mut self.silent) {
            self.expect(&node);
        }
        // The breaker may have to hold again when all have had their time.
        self.given_up.extend(state.lost_together.iter().map(|it| (it.clone(), now.plus_ms(self.find_ms))));
    }

    /// Until when a node may be silent.
    fn deadline(&self, node: &NodeId) -> Timestamp {
        let (since, patience_ms) = self.patience(node);
        let n_lapses = self.heard.get(node).map_or(0, |it| it.lapses.count(since)).max(self.n_own_lapses);
        let lenience_ms = match n_lapses {
            // One is what a restart or an election brings.
            0 | 1 => 0,
            n => self.loss_after_ms.saturating_mul(2_u64.saturating_pow(n - 1)).min(MOST_MS.max(self.loss_after_ms)),
        };
        since.plus_ms(patience_ms.max(lenience_ms))
    }

    /// Since when a node is silent, and for how long it may be where lapses are rare.
    fn patience(&self, node: &NodeId) -> (Timestamp, u64) {
        let Some(heard) = self.heard.get(node).filter(|it| it.at > self.leading_since) else {
            let suspect = self.suspects.get(node).map_or(u64::MAX, |it| it.since_ms(self.leading_since));
            return (self.leading_since, self.find_ms.min(suspect));
        };
        let is_regular = heard.at.since_ms(heard.late_at) >= REGULAR_FOR_MS.max(self.loss_after_ms);
        (heard.at, if is_regular { Self::at_least_ms(self.loss_after_ms) } else { self.loss_after_ms })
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
        let (index, time, moment) = (state.index() + 1, Timestamp(now), Moment(now));
        state.apply(Entry { index, time, moment, principal: Principal::Leader, command }).expect("it is news");
    }

    #[test]
    fn at_rest_nodes_are_looked_at_when_their_time_may_be_over_not_at_each_tick() {
        let state = testing::cluster_of(100);
        let mut liveness = Liveness::new(&state, LOSS_AFTER_MS, 0, Timestamp(0), Moment(0));
        let looked = work::of(|| {
            for now in (100..=60_000).step_by(100) {
                if now % 800 == 0 {
                    state.nodes().for_each(|it| liveness.hear(it.id().clone(), Timestamp(now)));
                }
                assert_eq!(liveness.lost(&state, Timestamp(now)), []);
            }
        });
        assert!((500..=800).contains(&looked), "a minute is six patiences of 100 nodes: {looked}");
    }

    #[test]
    fn whose_signs_of_life_came_late_may_be_silent_for_longer() {
        let state = testing::cluster_of(3);
        let nodes: Vec<NodeId> = state.nodes().map(|it| it.id().clone()).collect();
        let mut liveness = Liveness::new(&state, 4_000, 0, Timestamp(0), Moment(0));
        let mut lost_at = BTreeMap::new();
        for now in (300..=80_000).step_by(100) {
            for (n, node) in nodes.iter().enumerate() {
                // The second one misses two of them once, and so does the first, but long before.
                let misses = (n == 0 && now == 3_600) || (n == 1 && (62_100..62_700).contains(&now));
                if now % 300 == 0 && !misses && (n == 2 || now <= 66_000) {
                    liveness.hear(node.clone(), Timestamp(now));
                }
            }
            for node in liveness.lost(&state, Timestamp(now)) {
                lost_at.entry(node).or_insert(now);
            }
        }
        let expected = [(nodes[0].clone(), 68_000), (nodes[1].clone(), 70_000)];
        assert_eq!(lost_at, BTreeMap::from(expected));
    }

    /// For how long a node may be silent that was heard until `until`, but for a second before each of `lapses`.
    fn borne_ms(lapses: &[u64], n_own_lapses: u32, until: u64) -> u64 {
        let state = testing::cluster_of(1);
        let node = state.nodes().next().expect("one").id();
        let mut liveness = Liveness::new(&state, 4_000, 0, Timestamp(0), Moment(0));
        liveness.suspect(node.clone(), Timestamp(1_500));
        liveness.note_own_lapses(n_own_lapses);
        let lost_at = (100..600_000).step_by(100).find(|now| {
            if *now <= until && !lapses.iter().any(|it| (it - 1_000..*it).contains(now)) {
                liveness.hear(node.clone(), Timestamp(*now));
            }
            !liveness.lost(&state, Timestamp(*now)).is_empty()
        });
        lost_at.expect("nobody is waited for for ever") - until
    }

    #[test]
    fn each_lapse_doubles_the_time_up_to_half_a_minute_and_a_good_minute_undoes_all() {
        let lapses = [70_000, 72_000, 74_000, 76_000, 78_000];
        let borne = [0, 1, 2, 3, 4, 5].map(|n| borne_ms(&lapses[..n], 0, 80_000));
        assert_eq!(borne, [2_000, 4_000, 8_000, 16_000, 30_000, 30_000]);
        assert_eq!(borne_ms(&lapses, 0, 138_000), 2_000);
    }

    #[test]
    fn a_leader_that_is_often_out_of_touch_itself_waits_longer_for_everybody() {
        let borne = |until| [0, 1, 2, 3, u32::MAX].map(|n| borne_ms(&[], n, until));
        assert_eq!(borne(80_000), [2_000, 2_000, 8_000, 16_000, 30_000], "who was regular");
        assert_eq!(borne(0), [1_500, 1_500, 8_000, 16_000, 30_000], "who has not found it yet");
    }

    #[test]
    fn whom_another_member_passes_on_may_be_silent_for_longer() {
        let state = testing::cluster_of(2);
        let nodes: Vec<NodeId> = state.nodes().map(|it| it.id().clone()).collect();
        let mut liveness = Liveness::new(&state, 4_000, 0, Timestamp(0), Moment(0));
        let mut lost_at = BTreeMap::new();
        for now in (100..=80_000).step_by(100) {
            for (node, passed_on) in nodes.iter().zip([false, true]).filter(|_| now <= 66_000) {
                liveness.hear(node.clone(), Sign { at: Timestamp(now), passed_on });
            }
            for node in liveness.lost(&state, Timestamp(now)) {
                lost_at.entry(node).or_insert(now);
            }
        }
        assert_eq!(lost_at, BTreeMap::from([(nodes[0].clone(), 68_000), (nodes[1].clone(), 70_000)]));
    }

    #[test]
    fn one_that_was_lost_before_and_speaks_again_is_none_of_those_that_are_there() {
        let mut state = testing::cluster_of(6);
        let nodes: Vec<NodeId> = state.nodes().map(|it| it.id().clone()).collect();
        write(&mut state, Command::Lose { node: nodes[0].clone() }, 1);
        let mut liveness = Liveness::new(&state, LOSS_AFTER_MS, 0, Timestamp(0), Moment(0));
        for now in (100..=60_000).step_by(100) {
            for node in &nodes[..3] {
                liveness.hear(node.clone(), Timestamp(now));
            }
            assert_eq!(liveness.lost(&state, Timestamp(now)), [], "three of five, at {now}");
        }
    }

    #[test]
    fn most_nodes_are_not_given_up_where_the_log_takes_it_late_either() {
        let state = testing::cluster_of(5);
        let nodes: Vec<NodeId> = state.nodes().map(|it| it.id().clone()).collect();
        let mut liveness = Liveness::new(&state, LOSS_AFTER_MS, 0, Timestamp(0), Moment(0));
        for now in (500..=60_000).step_by(500) {
            // Two fall silent, and a third one when they should have been given up long ago.
            let until = [20_000, 20_000, 40_000, u64::MAX, u64::MAX];
            for (node, _) in nodes.iter().zip(until).filter(|it| now <= it.1) {
                liveness.hear(node.clone(), Timestamp(now));
            }
            assert!(!liveness.lost(&state, Timestamp(now)).contains(&nodes[2]), "at {now}");
        }
    }

    /// Who of a cluster is given up, and when, if its nodes fall silent at these times; a new leader takes over every
    /// `office_ms`.
    fn lost_of(silent_from: &[u64], (until, office_ms): (u64, u64)) -> (Vec<u64>, bool) {
        let mut cluster = testing::cluster_of(silent_from.len() as u64);
        write(&mut cluster, Command::Raise { level: HOLDS }, 1);
        let nodes: Vec<NodeId> = cluster.nodes().map(|it| it.id().clone()).collect();
        let mut liveness = Liveness::new(&cluster, LOSS_AFTER_MS, 0, Timestamp(0), Moment(0));
        let mut lost_at = Vec::new();
        for now in (500..=until).step_by(500) {
            if now % office_ms == 0 {
                liveness = Liveness::new(&cluster, LOSS_AFTER_MS, 0, Timestamp(now), Moment(now));
            }
            for (node, _) in nodes.iter().zip(silent_from).filter(|it| now <= *it.1) {
                liveness.hear(node.clone(), Timestamp(now));
            }
            for node in liveness.lost(&cluster, Timestamp(now)) {
                write(&mut cluster, Command::Lose { node }, now);
                lost_at.push(now);
            }
            if let Some(legacy) = liveness.legacy(&cluster) {
                write(&mut cluster, legacy, now);
            }
        }
        (lost_at, liveness.breaker_open())
    }

    #[test]
    fn most_nodes_are_not_given_up_one_after_the_other_either() {
        const STAY: u64 = u64::MAX;
        let hour = 3_600_000;
        // Each falls silent before the one before it is given up, or long after it; and under one leader after the other.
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
        assert_eq!((lost_at.len(), is_open), (3, false), "they have nothing to do with each other: {lost_at:?}");
    }

    #[test]
    fn the_log_is_told_once_whom_the_breaker_counts_and_once_that_it_is_over() {
        let written = |level, paused: std::ops::Range<u64>| {
            let mut cluster = testing::cluster_of(5);
            write(&mut cluster, Command::Raise { level }, 1);
            let nodes: Vec<NodeId> = cluster.nodes().map(|it| it.id().clone()).collect();
            let mut liveness = Liveness::new(&cluster, LOSS_AFTER_MS, 0, Timestamp(0), Moment(0));
            let mut written = Vec::new();
            for now in (500..=600_000).step_by(500).filter(|it| !paused.contains(it)) {
                // Two are lost; the third is held, and comes back.
                let away = [80_000..u64::MAX, 80_000..u64::MAX, 100_000..300_000, 0..0, 0..0];
                for (node, _) in nodes.iter().zip(away).filter(|it| !it.1.contains(&now)) {
                    liveness.hear(node.clone(), Timestamp(now));
                }
                for node in liveness.lost(&cluster, Timestamp(now)) {
                    write(&mut cluster, Command::Lose { node }, now);
                }
                if let Some(legacy) = liveness.legacy(&cluster) {
                    write(&mut cluster, legacy, now);
                    written.push((now, cluster.lost_together.len()));
                }
            }
            written
        };
        assert_eq!(written(HOLDS, 0..0), [(104_500, 2), (359_500, 0)]);
        assert_eq!(written(HOLDS, 120_000..240_000), written(HOLDS, 0..0), "the leader stands still meanwhile");
        assert_eq!(written(HOLDS - 1, 0..0), [], "not all members would read it");
    }

    #[test]
    fn who_is_held_stays_so_after_a_moment_in_which_he_was_heard() {
        let mut cluster = testing::cluster_of(5);
        let nodes: Vec<NodeId> = cluster.nodes().map(|it| it.id().clone()).collect();
        let mut liveness = Liveness::new(&cluster, LOSS_AFTER_MS, 0, Timestamp(0), Moment(0));
        let mut n_lost = 0;
        for now in (500..=900_000).step_by(500) {
            let heard = |n: usize| n > 2 || now <= 80_000 + 2_000 * n as u64 || (n == 2 && now == 500_000);
            for (_, node) in nodes.iter().enumerate().filter(|it| heard(it.0)) {
                liveness.hear(node.clone(), Timestamp(now));
            }
            for node in liveness.lost(&cluster, Timestamp(now)) {
                write(&mut cluster, Command::Lose { node }, now);
                n_lost += 1;
            }
        }
        assert!(n_lost <= 2 && liveness.breaker_open(), "{n_lost} of five");
    }

    #[test]
    fn who_was_lost_long_ago_is_nobody_beside_the_one_that_falls_silent_now() {
        let mut cluster = testing::cluster_of(5);
        let nodes: Vec<NodeId> = cluster.nodes().map(|it| it.id().clone()).collect();
        for node in &nodes[..2] {
            write(&mut cluster, Command::Lose { node: node.clone() }, 1);
        }
        // The log has said nothing since.
        let mut liveness = Liveness::new(&cluster, LOSS_AFTER_MS, 0, Timestamp(0), Moment(36_000_000));
        for now in (500..=10_000).step_by(500) {
            nodes[3..].iter().for_each(|it| liveness.hear(it.clone(), Timestamp(now)));
            let lost = liveness.lost(&cluster, Timestamp(now));
            assert_eq!(lost, if now == 10_000 { vec![nodes[2].clone()] } else { Vec::new() });
        }
    }

    #[test]
    fn most_nodes_are_not_given_up_either_where_their_last_signs_of_life_were_not_at_the_same_time() {
        let state = testing::cluster_of(6);
        let mut liveness = Liveness::new(&state, LOSS_AFTER_MS, 0, Timestamp(0), Moment(0));
        for (n, node) in (0..).zip(state.nodes()) {
            liveness.hear(node.id().clone(), Timestamp(1_000 + n * 150));
        }
        for now in (2_000..=60_000).step_by(100) {
            assert_eq!(liveness.lost(&state, Timestamp(now)), [], "at {now}");
        }
        assert!(liveness.breaker_open());
    }

    #[test]
    fn one_that_speaks_again_before_it_is_given_up_is_there() {
        let state = testing::cluster_of(3);
        let names: Vec<NodeId> = state.nodes().map(|it| it.id().clone()).collect();
        let mut liveness = Liveness::new(&state, LOSS_AFTER_MS, 0, Timestamp(0), Moment(0));
        for now in (100..=30_000).step_by(100) {
            let lost = liveness.lost(&state, Timestamp(now));
            assert_eq!(lost, if now == 10_000 { names.clone() } else { Vec::new() }, "at {now}");
            if now >= 10_000 {
                for it in &names {
                    liveness.hear(it.clone(), Timestamp(now));
                }
            }
        }
    }

    #[test]
    fn nodes_that_come_later_are_awaited_and_those_that_went_are_nobodys_business() {
        let (two, three) = (testing::cluster_of(2), testing::cluster_of(3));
        let mut liveness = Liveness::new(&two, LOSS_AFTER_MS, 15_000, Timestamp(0), Moment(0));
        let names: Vec<NodeId> = three.nodes().map(|it| it.id().clone()).collect();
        liveness.expect(&names[2]);
        let mut lost = |state: &State, from: u64, to: u64| {
            let mut lost = Vec::new();
            for now in (from..=to).step_by(100) {
                for it in &names[..2] {
                    liveness.hear(it.clone(), Timestamp(now));
                }
                lost = liveness.lost(state, Timestamp(now));
            }
            lost
        };
        assert_eq!(lost(&three, 100, 14_900), []);
        assert_eq!(lost(&three, 15_000, 15_000), names[2..], "it was never heard of");
        assert_eq!(lost(&two, 15_100, 15_100), [], "it was removed");
        assert_eq!(lost(&three, 15_200, 60_000), [], "and nothing is left of it");
    }
}
