//! Revoked agent certificates.
//!
//! A certificate records the log index at which its agent was admitted, and keeps it on renewal. A revocation rejects
//! all certificates from before an index, and an agent that rejoins gets a later one. Revocations are dropped once the
//! certificates have expired.

use crate::ClusterTime;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

/// How long a revocation is retained: twice the certificate lifetime, because a partitioned server may have renewed
/// one.
pub const REVOKED_FOR_MS: u64 = 60 * 24 * 3_600_000;

/// The agents whose certificates were revoked, by identity.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct RevocationList(OrdMap<u64, Revocation>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Revocation {
    /// Certificates with an earlier admission index are rejected.
    entry: u64,
    moment: ClusterTime,
}

impl RevocationList {
    /// Revokes an agent's certificates from before `entry`.
    pub fn add(&mut self, agent: u64, entry: u64, now: ClusterTime) {
        let is_over = |it: &Revocation| now.since_ms(it.moment) >= REVOKED_FOR_MS;
        let over: Vec<u64> = self.0.iter().filter(|it| is_over(it.1)).map(|it| *it.0).collect();
        for agent in over {
            self.0.remove(&agent);
        }
        self.0.insert(agent, Revocation { entry, moment: now });
    }

    /// Returns whether a certificate with admission index `since` is revoked.
    pub fn is_revoked(&self, agent: u64, since: u64) -> bool {
        since < self.revoked_before(agent)
    }

    /// Returns the lowest admission index that is valid for an agent.
    pub fn revoked_before(&self, agent: u64) -> u64 {
        self.0.get(&agent).map_or(0, |it| it.entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_older_certificates_until_revocation_expires() {
        let mut revoked = RevocationList::default();
        revoked.add(7, 100, ClusterTime(5));
        assert!(revoked.is_revoked(7, 0) && revoked.is_revoked(7, 99));
        assert!(!revoked.is_revoked(7, 100) && !revoked.is_revoked(8, 0));
        revoked.add(7, 200, ClusterTime(6));
        assert!(revoked.is_revoked(7, 100) && !revoked.is_revoked(7, 200));
        revoked.add(8, 300, ClusterTime(5 + REVOKED_FOR_MS));
        assert!(revoked.is_revoked(7, 0), "not yet");
        revoked.add(8, 301, ClusterTime(6 + REVOKED_FOR_MS));
        assert!(!revoked.is_revoked(7, 0) && revoked.is_revoked(8, 300));
    }
}
