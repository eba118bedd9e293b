//! Tracks the quality of a member's contact with its peers. As the leader, it uses this to decide how much a node's
//! missed heartbeats mean.
//!
//! A follower is in contact while it hears from a leader, and a leader while it hears from a quorum.

use std::collections::BTreeMap;

use cluster::Timestamp;
use cluster::liveness::Lapses;

/// After this many ticks of regular contact, a leader's silence is attributed to the leader and not the network.
const REGULAR_FOR_TICKS: u64 = 100;

/// When each peer was last heard from. Times are in ticks, so a pause of this process does not count as lost contact.
pub(super) struct Touch {
    /// The longest normal gap between heartbeats.
    gap_max: u64,
    /// The last leader other than this member, until it follows this member.
    led: Option<Led>,
    /// The tick of each peer's last Raft message.
    heard: BTreeMap<u64, u64>,
    hears_enough: bool,
    lapses: Lapses,
}

/// A follower's contact with a leader.
#[derive(Clone, Copy)]
struct Led {
    id: u64,
    /// The tick of the last message.
    at: u64,
    /// The tick of the last late message.
    late_at: u64,
}

impl Touch {
    pub(super) fn new(heartbeat_ticks: u64) -> Self {
        let gap_max = 2 * heartbeat_ticks + 1;
        Self { gap_max, led: None, heard: BTreeMap::new(), hears_enough: false, lapses: Lapses::default() }
    }

    /// Records a message. `leader` is the currently known leader.
    pub(super) fn hear(&mut self, from: u64, leader: u64, ticks: u64) {
        self.heard.insert(from, ticks);
        if from == leader {
            let before = self.led.filter(|it| it.id == from && ticks - it.at <= self.gap_max);
            self.led = Some(Led { id: from, at: ticks, late_at: before.map_or(ticks, |it| it.late_at) });
        }
    }

    /// Handles a tick as a follower.
    pub(super) fn follow(&mut self, ticks: u64, now: Timestamp) {
        self.set(self.led.is_some_and(|it| ticks - it.at <= self.gap_max), now);
    }

    /// Handles a tick as the leader, which is one of `voters`.
    pub(super) fn lead(&mut self, voters: &[u64], ticks: u64, now: Timestamp) {
        let is_heard = |id: &u64| self.heard.get(id).is_some_and(|at| ticks - at <= self.gap_max);
        // The previous leader was replaced for being unresponsive but is alive, so count a false alarm.
        if self.led.take_if(|it| is_heard(&it.id)).is_some_and(|it| ticks - it.at > self.gap_max) {
            self.lapses.note(now);
        }
        let n_heard = voters.iter().filter(|it| is_heard(it)).count();
        self.set(2 * (n_heard + 1) > voters.len(), now);
    }

    fn set(&mut self, hears_enough: bool, now: Timestamp) {
        if std::mem::replace(&mut self.hears_enough, hears_enough) && !hears_enough {
            self.lapses.note(now);
        }
    }

    /// Returns the last leader and its ticks of silence, if contact was regular until then.
    pub(super) fn fallen_silent(&self, ticks: u64) -> Option<(u64, u64)> {
        self.led.filter(|it| it.at - it.late_at >= REGULAR_FOR_TICKS).map(|it| (it.id, ticks - it.at))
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
        let mut touch = Touch::new(1);
        let mut now = Timestamp(0);
        for (ticks, (leader, heard)) in (1..).zip(seconds.iter().flat_map(|it| [*it; 10])) {
            now = Timestamp(ticks * 100);
            for from in heard {
                touch.hear(*from, leader, ticks);
            }
            match leader {
                1 => touch.lead(&[1, 2, 3], ticks, now),
                _ => touch.follow(ticks, now),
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
