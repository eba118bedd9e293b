//! Tracks the quality of a member's contact with its peers. As the leader, it uses this to decide how much a node's
//! missed heartbeats mean.
//!
//! A follower is in contact while it hears from a leader, and a leader while it hears from a quorum.

use std::collections::BTreeMap;

use cluster::Timestamp;
use cluster::liveness::LateHeartbeats;

/// After this many ticks of regular contact, a leader's silence is attributed to the leader and not the network.
const REGULAR_FOR_TICKS: u64 = 100;

/// When each peer was last heard from. Times are in ticks, so a pause of this process does not count as lost contact.
pub(super) struct PeerContact {
    /// The longest normal gap between heartbeats.
    gap_max: u64,
    /// The last leader other than this member, until it follows this member.
    last_leader: Option<LeaderContact>,
    /// The tick of each peer's last Raft message.
    last_heard: BTreeMap<u64, u64>,
    in_contact: bool,
    lapses: LateHeartbeats,
}

/// A follower's contact with a leader.
#[derive(Clone, Copy)]
struct LeaderContact {
    id: u64,
    /// The tick of the last message.
    at: u64,
    /// The tick of the last late message.
    late_at: u64,
}

impl PeerContact {
    pub(super) fn new(heartbeat_ticks: u64) -> Self {
        let gap_max = 2 * heartbeat_ticks + 1;
        Self {
            gap_max,
            last_leader: None,
            last_heard: BTreeMap::new(),
            in_contact: false,
            lapses: LateHeartbeats::default(),
        }
    }

    /// Records a message. `leader` is the currently known leader.
    pub(super) fn on_message(&mut self, from: u64, leader: u64, ticks: u64) {
        self.last_heard.insert(from, ticks);
        if from == leader {
            let before = self.last_leader.filter(|it| it.id == from && ticks - it.at <= self.gap_max);
            self.last_leader =
                Some(LeaderContact { id: from, at: ticks, late_at: before.map_or(ticks, |it| it.late_at) });
        }
    }

    /// Handles a tick as a follower.
    pub(super) fn follower_tick(&mut self, ticks: u64, now: Timestamp) {
        self.set(self.last_leader.is_some_and(|it| ticks - it.at <= self.gap_max), now);
    }

    /// Handles a tick as the leader, which is one of `voters`.
    pub(super) fn leader_tick(&mut self, voters: &[u64], ticks: u64, now: Timestamp) {
        let is_heard = |id: &u64| self.last_heard.get(id).is_some_and(|at| ticks - at <= self.gap_max);
        // The previous leader was replaced for being unresponsive but is alive, so count a false alarm.
        if self.last_leader.take_if(|it| is_heard(&it.id)).is_some_and(|it| ticks - it.at > self.gap_max) {
            self.lapses.record(now);
        }
        let n_heard = voters.iter().filter(|it| is_heard(it)).count();
        self.set(2 * (n_heard + 1) > voters.len(), now);
    }

    fn set(&mut self, hears_enough: bool, now: Timestamp) {
        if std::mem::replace(&mut self.in_contact, hears_enough) && !hears_enough {
            self.lapses.record(now);
        }
    }

    /// Returns the last leader and its ticks of silence, if contact was regular until then.
    pub(super) fn unresponsive_leader(&self, ticks: u64) -> Option<(u64, u64)> {
        self.last_leader.filter(|it| it.at - it.late_at >= REGULAR_FOR_TICKS).map(|it| (it.id, ticks - it.at))
    }

    pub(super) fn n_lapses(&self, now: Timestamp) -> u32 {
        self.lapses.count(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the lapses of member 1 of three. Each element gives one second's leader and the peers heard from.
    fn n_lapses(seconds: &[(u64, &[u64])]) -> u32 {
        let mut touch = PeerContact::new(1);
        let mut now = Timestamp(0);
        for (ticks, (leader, heard)) in (1..).zip(seconds.iter().flat_map(|it| [*it; 10])) {
            now = Timestamp(ticks * 100);
            for from in heard {
                touch.on_message(*from, leader, ticks);
            }
            match leader {
                1 => touch.leader_tick(&[1, 2, 3], ticks, now),
                _ => touch.follower_tick(ticks, now),
            }
        }
        touch.n_lapses(now)
    }

    #[test]
    fn losing_one_peer_is_at_most_one_lapse() {
        assert_eq!(n_lapses(&[(0, &[]), (1, &[2, 3])]), 0, "startup");
        assert_eq!(n_lapses(&[(2, &[2]), (1, &[2, 3])]), 0, "leadership transfer");
        assert_eq!(n_lapses(&[(2, &[2]), (2, &[]), (1, &[3])]), 1, "the leader is dead");
        assert_eq!(n_lapses(&[(1, &[2, 3]), (1, &[3]), (1, &[2, 3]), (1, &[3])]), 0, "a flapping follower");
    }

    #[test]
    fn followers_and_leaders_detect_bad_network() {
        assert_eq!(n_lapses(&[(2, &[2]), (2, &[]), (2, &[2]), (2, &[]), (1, &[3])]), 2);
        assert_eq!(n_lapses(&[(1, &[2]), (1, &[]), (1, &[3]), (1, &[])]), 2);
        assert_eq!(n_lapses(&[(2, &[2]), (2, &[]), (1, &[2, 3])]), 2, "the leader only seemed dead");
    }
}
