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
const OVER_AFTER_MS: u64 = 15_000;

/// How long a new leader waits for the process that its predecessor had accepted. An agent needs five seconds to notice
/// an unresponsive leader, and must then find the new one.
const FIND_LEADER_MS: u64 = 7_000;

/// The leader's record of the agent processes of each identity.
#[derive(Clone, Debug, Default)]
pub struct Claims {
    leading_since: Timestamp,
    find_leader_ms: u64,
    tidied: Timestamp,
    identities: BTreeMap<u64, Lives>,
}

#[derive(Clone, Debug, Default)]
struct Lives {
    /// Activity by process ID.
    heard: BTreeMap<u64, Heard>,
}

#[derive(Clone, Debug)]
struct Heard {
    first: Timestamp,
    /// The latest activity.
    at: Timestamp,
    from: String,
    /// It closed its connection, as an exiting process does.
    hung_up: bool,
}

/// Whether an agent may register.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Its identity has no conflict.
    Welcome,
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

impl Claims {
    /// Creates the record for a new leader. If it is the `only` server, agents need no time to find it.
    pub fn new(only: bool, now: Timestamp) -> Self {
        let find_leader_ms = if only { RETURN_WITHIN_MS } else { FIND_LEADER_MS };
        Self { leading_since: now, find_leader_ms, tidied: now, identities: BTreeMap::new() }
    }

    /// Records a heartbeat from an accepted process, even one that had already expired.
    pub fn hear(&mut self, identity: u64, life: u64, from: &impl Display, now: Timestamp) {
        let lives = self.identities.entry(identity).or_default();
        let heard = lives.heard.entry(life).or_insert_with(|| Heard::now(from, now));
        heard.at = now;
        heard.hung_up = false;
    }

    /// Records that a process closed its connection.
    pub fn hung_up(&mut self, identity: u64, life: u64, now: Timestamp) {
        if let Some(heard) = self.identities.get_mut(&identity).and_then(|it| it.heard.get_mut(&life)) {
            heard.at = now;
            heard.hung_up = true;
        }
    }

    /// Decides whether a process may register. `fresh` means that no leader has accepted it yet although its node
    /// exists and is not lost, so an earlier process may still be running.
    pub fn claim(&mut self, identity: u64, life: u64, from: &str, fresh: bool, now: Timestamp) -> Verdict {
        let lives = self.identities.entry(identity).or_default();
        lives.heard.retain(|_, it| now.since_ms(it.at) < OVER_AFTER_MS);
        let first = lives.heard.get(&life).map_or(now, |it| it.first);
        lives.heard.insert(life, Heard { first, ..Heard::now(&from, now) });
        let others = lives.heard.iter().filter(|it| *it.0 != life);
        let speaks = |it: &Heard| !it.hung_up && it.at > first;
        let speaking: Vec<(u64, &Heard)> = others.clone().filter(|it| speaks(it.1)).map(|it| (*it.0, it.1)).collect();
        if !speaking.is_empty() {
            let places: Vec<&str> = std::iter::once(from).chain(speaking.iter().map(|it| it.1.from.as_str())).collect();
            let reason = format!(
                "the agent's data directory was copied: agents at {} have the same identity, {identity:016x}, and \
                 are rejected while both run. Stop the copy and give it an empty data directory",
                places.join(" and ")
            );
            return Verdict::Copied { reason, others: speaking.into_iter().map(|it| it.0).collect() };
        }
        let left = |since: Timestamp, ms: u64| ms.saturating_sub(now.since_ms(since));
        let back_within = |it: &Heard| if it.hung_up { RETURN_WITHIN_MS } else { OVER_AFTER_MS };
        let returning = others.map(|it| left(it.1.at, back_within(it.1))).max().unwrap_or(0);
        // An earlier process may still be looking for this leader.
        let finding = if fresh { left(self.leading_since, self.find_leader_ms) } else { 0 };
        match returning.max(finding) {
            0 => Verdict::Welcome,
            ms => Verdict::Wait { ms },
        }
    }

    /// Drops expired records. Cheap to call often, since it scans only periodically.
    pub fn tidy(&mut self, now: Timestamp) {
        if now.since_ms(self.tidied) < OVER_AFTER_MS {
            return;
        }
        self.tidied = now;
        self.identities.retain(|_, it| {
            it.heard.retain(|_, it| now.since_ms(it.at) < OVER_AFTER_MS);
            !it.heard.is_empty()
        });
    }
}

impl Heard {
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
    struct Desk(Claims, Timestamp);

    impl Desk {
        fn new() -> Self {
            Self(Claims::new(false, Timestamp(0)), Timestamp(1_000_000))
        }

        /// A newly elected leader.
        fn newly(only: bool) -> Self {
            Self(Claims::new(only, Timestamp(1_000_000)), Timestamp(1_000_000))
        }

        fn pass(&mut self, ms: u64) {
            self.1 = self.1.plus_ms(ms);
        }

        fn hear(&mut self, life: u64) {
            self.0.hear(7, life, &"its node", self.1);
        }

        fn claim(&mut self, life: u64, fresh: bool) -> Verdict {
            self.0.claim(7, life, &format!("10.0.0.{life}"), fresh, self.1)
        }

        fn is_copied(&mut self, life: u64, other: u64) {
            let verdict = self.claim(life, true);
            let Verdict::Copied { reason, others } = &verdict else { panic!("{verdict:?}") };
            assert!(reason.contains("10.0.0.10") && reason.contains("10.0.0.11"), "{reason}");
            assert_eq!(others, &[other]);
        }
    }

    #[test]
    fn single_process_reconnects_freely() {
        let mut desk = Desk::new();
        for fresh in [true, false, false] {
            assert_eq!(desk.claim(FIRST, fresh), Verdict::Welcome);
            desk.pass(100);
            desk.hear(FIRST);
            desk.0.hung_up(7, FIRST, desk.1);
        }
        let mut desk = Desk::newly(false);
        assert_eq!(desk.claim(FIRST, false), Verdict::Welcome, "also at a new leader");
    }

    #[test]
    fn admits_restarted_agent_after_old_process_expires() {
        let mut desk = Desk::new();
        desk.claim(FIRST, false);
        desk.0.hung_up(7, FIRST, desk.1);
        desk.pass(500);
        assert_eq!(desk.claim(SECOND, true), Verdict::Wait { ms: 2_000 });
        desk.pass(2_000);
        assert_eq!(desk.claim(SECOND, true), Verdict::Welcome);
    }

    #[test]
    fn waits_for_crashed_process_without_reporting_clone() {
        // A host that loses power does not close its connections.
        let mut desk = Desk::new();
        desk.claim(FIRST, false);
        desk.pass(5_000);
        assert_eq!(desk.claim(SECOND, true), Verdict::Wait { ms: OVER_AFTER_MS - 5_000 });
        desk.pass(2_000);
        assert_eq!(desk.claim(SECOND, false), Verdict::Wait { ms: OVER_AFTER_MS - 7_000 });
        desk.pass(OVER_AFTER_MS - 7_000);
        assert_eq!(desk.claim(SECOND, true), Verdict::Welcome);
        // Neither does a waiting process that is restarted.
        let mut desk = Desk::new();
        desk.claim(FIRST, false);
        desk.0.hung_up(7, FIRST, desk.1);
        desk.pass(500);
        assert!(matches!(desk.claim(SECOND, true), Verdict::Wait { .. }));
        desk.pass(500);
        assert_eq!(desk.claim(THIRD, true), Verdict::Wait { ms: OVER_AFTER_MS - 500 });
    }

    #[test]
    fn expired_process_counts_again_after_heartbeat() {
        let mut desk = Desk::new();
        desk.claim(FIRST, false);
        desk.pass(OVER_AFTER_MS);
        desk.0.tidy(desk.1);
        desk.hear(FIRST);
        desk.pass(500);
        assert!(matches!(desk.claim(SECOND, true), Verdict::Wait { .. }));
        desk.pass(500);
        desk.hear(FIRST);
        let verdict = desk.claim(SECOND, true);
        assert!(matches!(verdict, Verdict::Copied { .. }), "{verdict:?}");
    }

    #[test]
    fn rejects_both_clones_until_one_stops() {
        let mut desk = Desk::new();
        assert_eq!(desk.claim(FIRST, false), Verdict::Welcome);
        desk.pass(2_500);
        assert!(matches!(desk.claim(SECOND, true), Verdict::Wait { .. }), "the first may have exited");
        desk.pass(1_000);
        desk.hear(FIRST);
        for _ in 0..20 {
            desk.pass(2_500);
            desk.is_copied(SECOND, FIRST);
            desk.pass(2_500);
            desk.is_copied(FIRST, SECOND);
        }
        // The copy is stopped.
        for _ in 0..2 {
            desk.pass(4_000);
            let verdict = desk.claim(FIRST, false);
            assert!(matches!(verdict, Verdict::Copied { .. }), "{verdict:?}");
        }
        desk.pass(5_000);
        assert_eq!(desk.claim(FIRST, false), Verdict::Welcome);
    }

    #[test]
    fn rejects_clone_during_reconnect_and_leader_change() {
        let mut desk = Desk::new();
        desk.claim(FIRST, false);
        desk.0.hung_up(7, FIRST, desk.1);
        desk.pass(100);
        assert!(matches!(desk.claim(SECOND, true), Verdict::Wait { .. }));
        desk.pass(1_000);
        desk.is_copied(FIRST, SECOND);

        let mut desk = Desk::newly(false);
        desk.pass(1_000);
        assert_eq!(desk.claim(SECOND, true), Verdict::Wait { ms: 6_000 });
        desk.pass(1_000);
        assert!(matches!(desk.claim(FIRST, false), Verdict::Wait { .. }));
        desk.pass(1_000);
        desk.is_copied(SECOND, FIRST);
        desk.is_copied(FIRST, SECOND);
        // Without a rival, the wait is bounded.
        for (only, ms) in [(false, 7_000), (true, 2_500)] {
            let mut desk = Desk::newly(only);
            assert_eq!(desk.claim(SECOND, true), Verdict::Wait { ms });
            desk.pass(ms);
            assert_eq!(desk.claim(SECOND, true), Verdict::Welcome);
        }
    }
}
