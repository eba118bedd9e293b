//! The edge's copy of the [`Logouts`].

use super::signal::unix_s;
use arc_swap::ArcSwap;
use model::gateway::{LOGOUTS_KEY, Logouts, TableUpdate};
use sha2::{Digest as _, Sha256};
use std::sync::Arc;

/// The sessions that have ended on this edge or another. A session's secret identifies it.
#[derive(Default)]
pub(crate) struct EndedSessions {
    known: ArcSwap<Logouts>,
    /// Those in the table. A new leader's first table has none.
    published: ArcSwap<Logouts>,
}

impl EndedSessions {
    pub(crate) fn update(&self, changes: &TableUpdate) {
        let Some((_, encoded)) = changes.secrets.iter().rfind(|(key, _)| key == LOGOUTS_KEY) else { return };
        let published: Logouts =
            encoded.as_ref().and_then(|list| rmp_serde::from_slice(&list.0).ok()).unwrap_or_default();
        self.merge(&published);
        self.published.store(Arc::new(published));
    }

    pub(crate) fn insert(&self, secret: &str, expires_s: u64) {
        self.merge(&Logouts::one(session_id(secret), expires_s));
    }

    pub(crate) fn contains(&self, secret: &str) -> bool {
        self.known.load().contains(session_id(secret))
    }

    pub(crate) fn unpublished(&self) -> Logouts {
        self.known.load().missing_from(&self.published.load(), unix_s())
    }

    fn merge(&self, more: &Logouts) {
        self.known.rcu(|known| {
            let mut merged = Logouts::clone(known);
            merged.merge(more, unix_s());
            merged
        });
    }
}

fn session_id(secret: &str) -> u64 {
    let hash = Sha256::digest(secret);
    u64::from_be_bytes(std::array::from_fn(|index| hash[index]))
}
