//! Detects two agents with the same identity, caused by a copied data directory or machine image.
//!
//! The identity is stored in the data directory, and each agent process picks a random process ID (`life` in the
//! protocol). The directory is locked while in use, so an identity has one process at a time. If an old process is
//! still active after a new one appears, there is a clone. The original cannot be identified, so both are rejected
//! while both are active. Otherwise they would keep displacing each other, each reporting the other's containers as
//! gone. An old process that has gone quiet may have crashed, so the new one waits for it to time out.
//!
//! Only the leader runs this check, using its monotonic clock.

use model::Timestamp;
use std::collections::BTreeMap;
use std::fmt::Display;

/// How long a process that disconnected may take to return; agents redial within two seconds. Another process is
/// admitted only after this.
const RETURN_WITHIN_MS: u64 = 2_500;

/// How long before an inactive process counts as dead. A rejected agent retries within two seconds.
const EXPIRE_AFTER_MS: u64 = 15_000;

/// How long a new leader waits for the process that its predecessor had accepted. An agent needs five seconds to notice
/// an unresponsive leader, and must then find the new one.
const FIND_LEADER_MS: u64 = 7_000;

/// The leader's record of the agent processes of each identity.
#[derive(Clone, Debug, Default)]
pub struct IdentityClaims {
    leading_since: Timestamp,
    find_leader_ms: u64,
    pruned_at: Timestamp,
    identities: BTreeMap<u64, Processes>,
}

#[derive(Clone, Debug, Default)]
struct Processes {
    /// Activity by process ID.
    activity: BTreeMap<u64, Activity>,
}

#[derive(Clone, Debug)]
struct Activity {
    first: Timestamp,
    /// The latest activity.
    at: Timestamp,
    from: String,
    /// It closed its connection, as an exiting process does.
    hung_up: bool,
}

/// Whether an agent may register.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClaimVerdict {
    /// Its identity has no conflict.
    Accept,
    /// Another process with its identity was recently active and may have exited. Retry later.
    Wait {
        /// The delay in milliseconds.
        ms: u64,
    },
    /// Another process with its identity is active. All of them are rejected.
    Copied {
        /// The error message for all of them.
        reason: String,
        /// The other process IDs.
        others: Vec<u64>,
    },
}

impl IdentityClaims {
    /// Creates the record for a new leader. If it is the `only` server, agents need no time to find it.
    pub fn new(only: bool, now: Timestamp) -> Self {
        let find_leader_ms = if only { RETURN_WITHIN_MS } else { FIND_LEADER_MS };
        Self { leading_since: now, find_leader_ms, pruned_at: now, identities: BTreeMap::new() }
    }

    /// Records a heartbeat from an accepted process, even one that had already expired.
    pub fn record_heartbeat(&mut self, identity: u64, life: u64, from: &impl Display, now: Timestamp) {
        let lives = self.identities.entry(identity).or_default();
        let heard = lives.activity.entry(life).or_insert_with(|| Activity::now(from, now));
        heard.at = now;
        heard.hung_up = false;
    }

    /// Records that a process closed its connection.
    pub fn record_disconnect(&mut self, identity: u64, life: u64, now: Timestamp) {
        if let Some(heard) = self.identities.get_mut(&identity).and_then(|it| it.activity.get_mut(&life)) {
            heard.at = now;
            heard.hung_up = true;
        }
    }

    /// Decides whether a process may register. `fresh` means that no leader has accepted it yet although its node
    /// exists and is not lost, so an earlier process may still be running.
    pub fn claim(&mut self, identity: u64, life: u64, from: &str, fresh: bool, now: Timestamp) -> ClaimVerdict {
        let lives = self.identities.entry(identity).or_default();
        lives.activity.retain(|_, it| now.since_ms(it.at) < EXPIRE_AFTER_MS);
        let first = lives.activity.get(&life).map_or(now, |it| it.first);
        lives.activity.insert(life, Activity { first, ..Activity::now(&from, now) });
        let others = lives.activity.iter().filter(|it| *it.0 != life);
        let speaks = |it: &Activity| !it.hung_up && it.at > first;
        let speaking: Vec<(u64, &Activity)> =
            others.clone().filter(|it| speaks(it.1)).map(|it| (*it.0, it.1)).collect();
        if !speaking.is_empty() {
            let places: Vec<&str> = std::iter::once(from).chain(speaking.iter().map(|it| it.1.from.as_str())).collect();
            let reason = format!(
                "the agent's data directory was copied: agents at {} have the same identity, {identity:016x}, and \
                 are rejected while both run. Stop the copy and give it an empty data directory",
                places.join(" and ")
            );
            return ClaimVerdict::Copied { reason, others: speaking.into_iter().map(|it| it.0).collect() };
        }
        let left = |since: Timestamp, ms: u64| ms.saturating_sub(now.since_ms(since));
        let back_within = |it: &Activity| if it.hung_up { RETURN_WITHIN_MS } else { EXPIRE_AFTER_MS };
        let returning = others.map(|it| left(it.1.at, back_within(it.1))).max().unwrap_or(0);
        // An earlier process may still be looking for this leader.
        let finding = if fresh { left(self.leading_since, self.find_leader_ms) } else { 0 };
        match returning.max(finding) {
            0 => ClaimVerdict::Accept,
            ms => ClaimVerdict::Wait { ms },
        }
    }

    /// Drops expired records. Cheap to call often, since it scans only periodically.
    pub fn prune(&mut self, now: Timestamp) {
        if now.since_ms(self.pruned_at) < EXPIRE_AFTER_MS {
            return;
        }
        self.pruned_at = now;
        self.identities.retain(|_, it| {
            it.activity.retain(|_, it| now.since_ms(it.at) < EXPIRE_AFTER_MS);
            !it.activity.is_empty()
        });
    }
}

impl Activity {
    fn now(from: &impl Display, now: Timestamp) -> Self {
        Self { first: now, at: now, from: from.to_string(), hung_up: false }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: u64 = 10;
    const SECOND: u64 = 11;
    const THIRD: u64 = 12;

    /// A long-running leader and an agent with identity 7.
    struct Fixture(IdentityClaims, Timestamp);

    impl Fixture {
        fn new() -> Self {
            Self(IdentityClaims::new(false, Timestamp(0)), Timestamp(1_000_000))
        }

        /// A newly elected leader.
        fn new_leader(only: bool) -> Self {
            Self(IdentityClaims::new(only, Timestamp(1_000_000)), Timestamp(1_000_000))
        }

        fn advance(&mut self, ms: u64) {
            self.1 = self.1.plus_ms(ms);
        }

        fn heartbeat(&mut self, life: u64) {
            self.0.record_heartbeat(7, life, &"its node", self.1);
        }

        fn claim(&mut self, life: u64, fresh: bool) -> ClaimVerdict {
            self.0.claim(7, life, &format!("10.0.0.{life}"), fresh, self.1)
        }

        fn assert_copied(&mut self, life: u64, other: u64) {
            let verdict = self.claim(life, true);
            let ClaimVerdict::Copied { reason, others } = &verdict else { panic!("{verdict:?}") };
            assert!(reason.contains("10.0.0.10") && reason.contains("10.0.0.11"), "{reason}");
            assert_eq!(others, &[other]);
        }
    }

    #[test]
    fn single_process_reconnects_freely() {
        let mut desk = Fixture::new();
        for fresh in [true, false, false] {
            assert_eq!(desk.claim(FIRST, fresh), ClaimVerdict::Accept);
            desk.advance(100);
            desk.heartbeat(FIRST);
            desk.0.record_disconnect(7, FIRST, desk.1);
        }
        let mut desk = Fixture::new_leader(false);
        assert_eq!(desk.claim(FIRST, false), ClaimVerdict::Accept, "also at a new leader");
    }

    #[test]
    fn admits_restarted_agent_after_old_process_expires() {
        let mut desk = Fixture::new();
        desk.claim(FIRST, false);
        desk.0.record_disconnect(7, FIRST, desk.1);
        desk.advance(500);
        assert_eq!(desk.claim(SECOND, true), ClaimVerdict::Wait { ms: 2_000 });
        desk.advance(2_000);
        assert_eq!(desk.claim(SECOND, true), ClaimVerdict::Accept);
    }

    #[test]
    fn waits_for_crashed_process_without_reporting_clone() {
        // A host that loses power does not close its connections.
        let mut desk = Fixture::new();
        desk.claim(FIRST, false);
        desk.advance(5_000);
        assert_eq!(desk.claim(SECOND, true), ClaimVerdict::Wait { ms: EXPIRE_AFTER_MS - 5_000 });
        desk.advance(2_000);
        assert_eq!(desk.claim(SECOND, false), ClaimVerdict::Wait { ms: EXPIRE_AFTER_MS - 7_000 });
        desk.advance(EXPIRE_AFTER_MS - 7_000);
        assert_eq!(desk.claim(SECOND, true), ClaimVerdict::Accept);
        // Neither does a waiting process that is restarted.
        let mut desk = Fixture::new();
        desk.claim(FIRST, false);
        desk.0.record_disconnect(7, FIRST, desk.1);
        desk.advance(500);
        assert!(matches!(desk.claim(SECOND, true), ClaimVerdict::Wait { .. }));
        desk.advance(500);
        assert_eq!(desk.claim(THIRD, true), ClaimVerdict::Wait { ms: EXPIRE_AFTER_MS - 500 });
    }

    #[test]
    fn expired_process_counts_again_after_heartbeat() {
        let mut desk = Fixture::new();
        desk.claim(FIRST, false);
        desk.advance(EXPIRE_AFTER_MS);
        desk.0.prune(desk.1);
        desk.heartbeat(FIRST);
        desk.advance(500);
        assert!(matches!(desk.claim(SECOND, true), ClaimVerdict::Wait { .. }));
        desk.advance(500);
        desk.heartbeat(FIRST);
        let verdict = desk.claim(SECOND, true);
        assert!(matches!(verdict, ClaimVerdict::Copied { .. }), "{verdict:?}");
    }

    #[test]
    fn rejects_both_clones_until_one_stops() {
        let mut desk = Fixture::new();
        assert_eq!(desk.claim(FIRST, false), ClaimVerdict::Accept);
        desk.advance(2_500);
        assert!(matches!(desk.claim(SECOND, true), ClaimVerdict::Wait { .. }), "the first may have exited");
        desk.advance(1_000);
        desk.heartbeat(FIRST);
        for _ in 0..20 {
            desk.advance(2_500);
            desk.assert_copied(SECOND, FIRST);
            desk.advance(2_500);
            desk.assert_copied(FIRST, SECOND);
        }
        // The copy is stopped.
        for _ in 0..2 {
            desk.advance(4_000);
            let verdict = desk.claim(FIRST, false);
            assert!(matches!(verdict, ClaimVerdict::Copied { .. }), "{verdict:?}");
        }
        desk.advance(5_000);
        assert_eq!(desk.claim(FIRST, false), ClaimVerdict::Accept);
    }

    #[test]
    fn rejects_clone_during_reconnect_and_leader_change() {
        let mut desk = Fixture::new();
        desk.claim(FIRST, false);
        desk.0.record_disconnect(7, FIRST, desk.1);
        desk.advance(100);
        assert!(matches!(desk.claim(SECOND, true), ClaimVerdict::Wait { .. }));
        desk.advance(1_000);
        desk.assert_copied(FIRST, SECOND);

        let mut desk = Fixture::new_leader(false);
        desk.advance(1_000);
        assert_eq!(desk.claim(SECOND, true), ClaimVerdict::Wait { ms: 6_000 });
        desk.advance(1_000);
        assert!(matches!(desk.claim(FIRST, false), ClaimVerdict::Wait { .. }));
        desk.advance(1_000);
        desk.assert_copied(SECOND, FIRST);
        desk.assert_copied(FIRST, SECOND);
        // Without a rival, the wait is bounded.
        for (only, ms) in [(false, 7_000), (true, 2_500)] {
            let mut desk = Fixture::new_leader(only);
            assert_eq!(desk.claim(SECOND, true), ClaimVerdict::Wait { ms });
            desk.advance(ms);
            assert_eq!(desk.claim(SECOND, true), ClaimVerdict::Accept);
        }
    }
}
