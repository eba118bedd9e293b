//! The sessions of route logins that their visitors have ended.
//!
//! An edge reports each logout that its table lacks, and the leader adds it to every edge's table. Edges save their
//! tables, so they restore the list for a new leader, and it never enters the log.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The key of the [`Logouts`], in MessagePack, in [`super::Table::secrets`].
pub const LOGOUTS_KEY: &str = "logouts";

/// This many take 140 kB, which each change sends to every edge.
const COUNT_MAX: usize = 10_000;

/// When each ended session would expire, in seconds since the Unix epoch, by a hash of its secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Logouts(BTreeMap<u64, u64>);

impl Logouts {
    pub fn one(session: u64, expires_s: u64) -> Self {
        Self([(session, expires_s)].into())
    }

    pub fn contains(&self, session: u64) -> bool {
        self.0.contains_key(&session)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds logouts. Drops those that have expired and, if there are too many, those that expire first.
    pub fn merge(&mut self, other: &Self, now_s: u64) {
        let new = other.missing_from(self, now_s);
        self.0.extend(new.0);
        self.0.retain(|_, expires_s| now_s < *expires_s);
        if self.0.len() > COUNT_MAX {
            let mut all: Vec<_> = std::mem::take(&mut self.0).into_iter().collect();
            all.sort_by_key(|(_, expires_s)| *expires_s);
            self.0 = all.into_iter().rev().take(COUNT_MAX).collect();
        }
    }

    /// Returns the unexpired logouts that `other` lacks, or would drop earlier.
    #[must_use]
    pub fn missing_from(&self, other: &Self, now_s: u64) -> Self {
        let all = self.0.iter().map(|(session, expires_s)| (*session, *expires_s));
        Self(all.filter(|(session, expires_s)| now_s < *expires_s && other.0.get(session) < Some(expires_s)).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_a_bounded_number_until_their_sessions_expire() {
        let mut logouts = Logouts::one(0, 50_000);
        logouts.merge(&Logouts((0..=COUNT_MAX as u64).map(|session| (session, 100 + session)).collect()), 0);
        assert_eq!([0, 1, 2].map(|session| logouts.contains(session)), [true, false, true]);
        logouts.merge(&Logouts::default(), 49_999);
        assert_eq!(logouts, Logouts::one(0, 50_000));
        assert!(logouts.missing_from(&Logouts::default(), 50_000).is_empty());
    }
}
