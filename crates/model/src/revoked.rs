//! Agents whose certificates are refused, though they are good for longer.
//!
//! An agent's certificate says since which entry of the log it is taken in, and keeps that when it is renewed. To revoke is
//! to refuse all from before an entry: whoever is invited anew has a later one. What ran out anyway is not remembered.

use super::Moment;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

/// A revocation is remembered for so long, milliseconds: twice the life of a certificate, since a member that was cut off
/// may have renewed one meanwhile.
pub const REVOKED_FOR_MS: u64 = 60 * 24 * 3_600_000;

/// The agents whose certificates were revoked, by identity.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Revoked(OrdMap<u64, Revocation>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Revocation {
    /// Whoever is taken in since an earlier entry is refused.
    entry: u64,
    moment: Moment,
}

impl Revoked {
    /// Refuses what an agent was given before this entry.
    pub fn add(&mut self, agent: u64, entry: u64, now: Moment) {
        let is_over = |it: &Revocation| now.since_ms(it.moment) >= REVOKED_FOR_MS;
        let over: Vec<u64> = self.0.iter().filter(|it| is_over(it.1)).map(|it| *it.0).collect();
        for agent in over {
            self.0.remove(&agent);
        }
        self.0.insert(agent, Revocation { entry, moment: now });
    }

    /// Whether an agent is refused that is taken in since this entry.
    pub fn has(&self, agent: u64, since: u64) -> bool {
        self.0.get(&agent).is_some_and(|it| since < it.entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_older_is_refused_until_it_has_run_out_anyway() {
        let mut revoked = Revoked::default();
        revoked.add(7, 100, Moment(5));
        assert!(revoked.has(7, 0) && revoked.has(7, 99));
        assert!(!revoked.has(7, 100) && !revoked.has(8, 0));
        revoked.add(7, 200, Moment(6));
        assert!(revoked.has(7, 100) && !revoked.has(7, 200));
        revoked.add(8, 300, Moment(5 + REVOKED_FOR_MS));
        assert!(revoked.has(7, 0), "not yet");
        revoked.add(8, 301, Moment(6 + REVOKED_FOR_MS));
        assert!(!revoked.has(7, 0) && revoked.has(8, 300));
    }
}
