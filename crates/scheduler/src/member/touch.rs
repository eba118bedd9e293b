//! How well a member is in touch with the others, which says what the silence of a node is worth to it when it leads.
//!
//! A follower is in touch while it hears a leader, and a leader while it hears a quorum.

use std::collections::BTreeMap;

use cluster::Timestamp;
use cluster::liveness::Lapses;

/// A leader that was heard of regularly for so many ticks fell silent for a reason of its own.
const REGULAR_FOR_TICKS: u64 = 100;

/// What a member has heard of the others, and when. Times are ticks: while it stands still it misses nobody.
pub(super) struct Touch {
    /// A longer silence is more than heartbeats leave.
    gap_max: u64,
    /// The last leader that was another one, until it follows this member.
    led: Option<Led>,
    /// When the last message of raft came from each.
    heard: BTreeMap<u64, u64>,
    hears_enough: bool,
    lapses: Lapses,
}

/// A leader, as a follower hears of it.
#[derive(Clone, Copy)]
struct Led {
    id: u64,
    /// When it was last heard of.
    at: u64,
    /// When that was later than its heartbeats should come.
    late_at: u64,
}

impl Touch {
    pub(super) fn new(heartbeat_ticks: u64) -> Self {
        let gap_max = 2 * heartbeat_ticks + 1;
        Self { gap_max, led: None, heard: BTreeMap::new(), hears_enough: false, lapses: Lapses::default() }
    }

    /// Takes note of a message; `leader` is who leads as far as this member knows.
    pub(super) fn hear(&mut self, from: u64, leader: u64, ticks: u64) {
        self.heard.insert(from, ticks);
        if from == leader {
            let before = self.led.filter(|it| it.id == from && ticks - it.at <= self.gap_max);
            self.led = Some(Led { id: from, at: ticks, late_at: before.map_or(ticks, |it| it.late_at) });
        }
    }

    /// A tick of a member that does not lead.
    pub(super) fn follow(&mut self, ticks: u64, now: Timestamp) {
        self.set(self.led.is_some_and(|it| ticks - it.at <= self.gap_max), now);
    }

    /// A tick of the leader, which is one of the `voters`.
    pub(super) fn lead(&mut self, voters: &[u64], ticks: u64, now: Timestamp) {
        let is_heard = |id: &u64| self.heard.get(id).is_some_and(|at| ticks - at <= self.gap_max);
        // It was replaced for its silence, and is there: silence has misled once already.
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

    /// The last leader and for how many ticks it is silent, if it was heard of regularly until then.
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

    /// The lapses of member 1 of three after some seconds, in each of which one leads and some are heard.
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
    fn the_loss_of_one_other_member_is_one_lapse_at_most() {
        assert_eq!(n_lapses(&[(0, &[]), (1, &[2, 3])]), 0, "a start");
        assert_eq!(n_lapses(&[(2, &[2]), (1, &[2, 3])]), 0, "the office is handed over");
        assert_eq!(n_lapses(&[(2, &[2]), (2, &[]), (1, &[3])]), 1, "the leader is dead");
        assert_eq!(n_lapses(&[(1, &[2, 3]), (1, &[3]), (1, &[2, 3]), (1, &[3])]), 0, "a follower comes and goes");
    }

    #[test]
    fn a_bad_network_shows_to_followers_and_to_leaders() {
        assert_eq!(n_lapses(&[(2, &[2]), (2, &[]), (2, &[2]), (2, &[]), (1, &[3])]), 2);
        assert_eq!(n_lapses(&[(1, &[2]), (1, &[]), (1, &[3]), (1, &[])]), 2);
        assert_eq!(n_lapses(&[(2, &[2]), (2, &[]), (1, &[2, 3])]), 2, "the leader only seemed dead");
    }
}
