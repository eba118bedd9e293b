//! Tracks open connections and evicts idle ones at the connection limit.

use crate::transport::connection::watch::Watch;
use crate::transport::connection::{Limits, site};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::time::Instant;

/// Each eviction closes 1/32 of the limit, to amortize the scan.
const EVICTION_DIVISOR: usize = 32;

/// The open connections, by address.
#[derive(Clone, Debug, Default)]
pub(super) struct ConnectionTable(Arc<Mutex<ConnectionTableInner>>);

#[derive(Debug, Default)]
struct ConnectionTableInner {
    last_id: u64,
    count: usize,
    by_site: BTreeMap<IpAddr, BTreeMap<u64, Watch>>,
}

/// An entry in the table, removed on drop.
#[derive(Debug)]
pub(super) struct ConnectionEntry {
    table: ConnectionTable,
    site: IpAddr,
    id: u64,
}

impl ConnectionTable {
    /// Adds a connection, unless its address is at the limit and all its connections are busy. At a limit, evicts the
    /// longest-idle connections: of the same address if that is at its limit, otherwise of the address with the most
    /// connections.
    pub(super) fn insert(&self, address: IpAddr, watch: Watch, limits: &Limits) -> Option<ConnectionEntry> {
        let site = site(address);
        let mut inside = self.inner();
        let n = inside.by_site.get(&site).map_or(0, BTreeMap::len);
        if n >= limits.connections_per_address_max {
            if inside.evict(site, limits.connections_per_address_max) == 0 {
                return None;
            }
        } else if inside.count >= limits.connections_max
            && let Some(largest) = inside.largest()
            && inside.evict(largest, limits.connections_max) == 0
        {
            let others: Vec<_> = inside.by_site.keys().copied().collect();
            let _ = others.into_iter().find(|it| inside.evict(*it, limits.connections_max) > 0);
        }
        inside.last_id += 1;
        inside.count += 1;
        let id = inside.last_id;
        inside.by_site.entry(site).or_default().insert(id, watch);
        Some(ConnectionEntry { table: self.clone(), site, id })
    }

    fn inner(&self) -> MutexGuard<'_, ConnectionTableInner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ConnectionTableInner {
    /// Returns the address with the most connections.
    fn largest(&self) -> Option<IpAddr> {
        self.by_site.iter().max_by_key(|(_, of)| of.len()).map(|(site, _)| *site)
    }

    /// Evicts an address's longest-idle connections and returns their number.
    fn evict(&mut self, site: IpAddr, max: usize) -> usize {
        let Some(of) = self.by_site.get(&site) else { return 0 };
        let mut lazy: Vec<(Instant, u64)> =
            of.iter().filter_map(|(number, watch)| Some((watch.idle_since()?, *number))).collect();
        lazy.sort_unstable();
        lazy.truncate((max / EVICTION_DIVISOR).max(1));
        for (_, number) in &lazy {
            if let Some(watch) = of.get(number) {
                watch.evict();
            }
        }
        for (_, number) in &lazy {
            self.remove(site, *number);
        }
        lazy.len()
    }

    fn remove(&mut self, site: IpAddr, number: u64) {
        let Some(of) = self.by_site.get_mut(&site) else { return };
        self.count -= usize::from(of.remove(&number).is_some());
        if of.is_empty() {
            self.by_site.remove(&site);
        }
    }
}

impl Drop for ConnectionEntry {
    fn drop(&mut self) {
        self.table.inner().remove(self.site, self.id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn limits(connections_max: usize, connections_per_address_max: usize) -> Limits {
        Limits { connections_max, connections_per_address_max, ..Limits::default() }
    }

    fn address(n: u8) -> IpAddr {
        [10, 0, 0, n].into()
    }

    #[test]
    fn groups_addresses_by_site() {
        for (one, other, same) in [
            ("10.0.0.1", "10.0.0.2", false),
            ("10.0.0.1", "::ffff:10.0.0.1", true),
            ("2001:db8::1", "2001:db8::2", true),
            ("2001:db8::1", "2001:db8:0:1::1", false),
            ("::1", "127.0.0.1", false),
        ] {
            assert_eq!(site(one.parse().unwrap()) == site(other.parse().unwrap()), same, "{one} and {other}");
        }
    }

    #[test]
    fn evicts_from_address_with_most_connections() {
        let (crowd, limits) = (ConnectionTable::default(), limits(40, 32));
        let of_one = Watch::new();
        let first = crowd.insert(address(1), of_one.clone(), &limits).unwrap();
        let crowded: Vec<_> = (0..64)
            .map(|_| {
                let watch = Watch::new();
                (watch.clone(), crowd.insert(address(2), watch, &limits).unwrap())
            })
            .collect();
        let dismissed = crowded.iter().filter(|(it, _)| it.is_evicted()).count();
        assert_eq!(dismissed, 32, "the address keeps only its share");
        assert!(crowded[..32].iter().all(|(it, _)| it.is_evicted()), "the longest-idle connections are evicted");
        let more: Vec<_> = (3..30).map(|n| crowd.insert(address(n), Watch::new(), &limits).unwrap()).collect();
        assert!(!of_one.is_evicted(), "kept although it has been idle the longest");
        assert!(crowd.inner().count <= 40 + 1);
        drop((first, crowded, more));
        assert_eq!(crowd.inner().count, 0);
        assert!(crowd.inner().by_site.is_empty());
    }

    #[test]
    fn never_evicts_busy_connections() {
        let (crowd, limits) = (ConnectionTable::default(), limits(2, 2));
        let busy = [Watch::busy(), Watch::busy()];
        let entered: Vec<_> = busy.iter().map(|it| crowd.insert(address(1), it.clone(), &limits).unwrap()).collect();
        assert!(crowd.insert(address(1), Watch::new(), &limits).is_none());
        assert!(crowd.insert(address(2), Watch::new(), &limits).is_some(), "other addresses wait for a slot");
        assert!(!busy.iter().any(Watch::is_evicted));
        // A client that does not read its response counts as idle.
        busy[1].wrote(false);
        assert!(busy[1].deadline(&limits) <= Instant::now() + Duration::from_secs(30));
        assert!(crowd.insert(address(1), Watch::new(), &limits).is_some());
        assert!(busy[1].is_evicted() && !busy[0].is_evicted());
        drop(entered);
    }
}
