//! Limits event subscribers in total and per address. At the limit, the slowest subscriber is evicted.

use crate::transport::connection::site;
use crate::transport::connection::watch::Watch;
use crate::transport::error::Error;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;
use tokio_util::sync::CancellationToken;

/// Subscriber limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SubscriberLimits {
    /// The total limit.
    pub total: usize,
    /// The limit per client address.
    pub per_address: usize,
}

impl SubscriberLimits {
    /// Derives the limits from the connection limit: half of it in total, and an eighth of that per address. The rest
    /// is left for ordinary requests.
    pub fn for_connections(connections_max: usize) -> Self {
        let total = (connections_max / 2).max(1);
        Self { total, per_address: (total / 8).max(1) }
    }
}

/// The set of subscribers. Clones share state.
#[derive(Clone, Debug)]
pub(crate) struct Subscribers {
    max: SubscriberLimits,
    inner: Arc<Mutex<SubscribersInner>>,
}

#[derive(Debug, Default)]
struct SubscribersInner {
    last_id: u64,
    count: usize,
    by_site: BTreeMap<Option<IpAddr>, BTreeMap<u64, Arc<SubscriberState>>>,
}

/// A subscriber's progress.
#[derive(Debug)]
struct SubscriberState {
    /// The last log index sent and when, while the subscriber is behind. `None` if it is caught up.
    behind: Mutex<Option<(u64, Instant)>>,
    /// The subscriber's connection, if any.
    connection: Option<Watch>,
    evicted: CancellationToken,
}

/// A subscriber's slot, released on drop.
#[derive(Debug)]
pub(crate) struct Subscription {
    subscribers: Subscribers,
    site: Option<IpAddr>,
    id: u64,
    state: Arc<SubscriberState>,
}

impl Subscribers {
    pub(crate) fn new(max: SubscriberLimits) -> Self {
        Self { max, inner: Arc::default() }
    }

    /// Admits a subscriber. At the limit, evicts the one furthest behind: from the same address if that is at its
    /// limit, otherwise preferably from the address with the most subscribers.
    ///
    /// # Errors
    ///
    /// Fails if the limit is reached and no subscriber is behind.
    pub(crate) fn subscribe(&self, address: Option<IpAddr>, connection: Option<Watch>) -> Result<Subscription, Error> {
        let site = address.map(site);
        let mut inside = self.inner();
        let full = || Error::Busy { what: "event subscribers" };
        if inside.by_site.get(&site).is_some_and(|it| it.len() >= self.max.per_address) {
            inside.evict(|it| *it == site).ok_or_else(full)?;
        } else if inside.count >= self.max.total {
            let largest = inside.by_site.iter().max_by_key(|(_, of)| of.len()).map(|(site, _)| *site);
            let gone = inside.evict(|it| Some(*it) == largest).or_else(|| inside.evict(|_| true));
            gone.ok_or_else(full)?;
        }
        inside.last_id += 1;
        inside.count += 1;
        let id = inside.last_id;
        let state =
            Arc::new(SubscriberState { behind: Mutex::new(None), connection, evicted: CancellationToken::new() });
        inside.by_site.entry(site).or_default().insert(id, Arc::clone(&state));
        Ok(Subscription { subscribers: self.clone(), site, id, state })
    }

    fn inner(&self) -> MutexGuard<'_, SubscribersInner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl SubscribersInner {
    /// Evicts the subscriber that is furthest behind among these sites. Returns `None` if none is behind.
    fn evict(&mut self, sites: impl Fn(&Option<IpAddr>) -> bool) -> Option<()> {
        let of_sites = self.by_site.iter().filter(|(site, _)| sites(site));
        let all = of_sites.flat_map(|(site, of)| of.iter().map(|(number, place)| (*site, *number, place)));
        let behind = all.filter_map(|(site, number, place)| Some((place.behind()?, site, number)));
        let (_, site, number) = behind.min()?;
        let place = self.remove(site, number)?;
        place.evicted.cancel();
        if let Some(connection) = &place.connection {
            connection.evict();
        }
        tracing::info!(address = ?site, "evicted the slowest event subscriber to admit a new one");
        Some(())
    }

    fn remove(&mut self, site: Option<IpAddr>, number: u64) -> Option<Arc<SubscriberState>> {
        let of = self.by_site.get_mut(&site)?;
        let place = of.remove(&number)?;
        self.count -= 1;
        if of.is_empty() {
            self.by_site.remove(&site);
        }
        Some(place)
    }
}

impl SubscriberState {
    fn behind(&self) -> Option<(u64, Instant)> {
        *self.behind.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Subscription {
    /// Marks the subscriber as caught up.
    pub(crate) fn mark_caught_up(&self) {
        *self.state.behind.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }

    /// Records the last log index sent. The subscriber counts as behind until it polls again.
    pub(crate) fn mark_sent(&self, entry: u64) {
        *self.state.behind.lock().unwrap_or_else(PoisonError::into_inner) = Some((entry, Instant::now()));
    }

    /// Completes when the subscriber is evicted.
    pub(crate) async fn evicted(&self) {
        self.state.evicted.cancelled().await;
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.subscribers.inner().remove(self.site, self.id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(n: u8) -> IpAddr {
        [10, 0, 0, n].into()
    }

    fn is_evicted(seated: &Subscription) -> bool {
        seated.state.evicted.is_cancelled()
    }

    #[test]
    fn evicts_subscriber_furthest_behind() {
        let readers = Subscribers::new(SubscriberLimits { total: 10, per_address: 3 });
        let of_one: Vec<_> = (0..3).map(|_| readers.subscribe(Some(address(1)), None).unwrap()).collect();
        assert!(readers.subscribe(Some(address(1)), None).is_err(), "no subscriber is behind");
        assert!(readers.subscribe(Some(address(2)), None).is_ok());
        of_one[0].mark_sent(70);
        of_one[1].mark_sent(50);
        of_one[2].mark_sent(60);
        of_one[2].mark_caught_up();
        let fourth = readers.subscribe(Some(address(1)), None).unwrap();
        assert_eq!(of_one.iter().map(is_evicted).collect::<Vec<_>>(), [false, true, false]);
        assert_eq!(readers.inner().count, 3);
        drop(of_one);
        assert_eq!(readers.inner().count, 1);
        drop(fourth);
        assert!(readers.inner().by_site.is_empty());
    }

    #[test]
    fn evicts_from_address_with_most_subscribers() {
        let readers = Subscribers::new(SubscriberLimits { total: 6, per_address: 4 });
        let few = readers.subscribe(Some(address(1)), None).unwrap();
        few.mark_sent(1);
        let many: Vec<_> = (0..4).map(|_| readers.subscribe(Some(address(2)), None).unwrap()).collect();
        let other = readers.subscribe(Some(address(3)), None).unwrap();
        many[3].mark_sent(100);
        let newcomer = readers.subscribe(Some(address(4)), None).unwrap();
        assert!(is_evicted(&many[3]) && !is_evicted(&few), "the busiest address is evicted first");
        let next = readers.subscribe(Some(address(4)), None).unwrap();
        assert!(is_evicted(&few), "no other subscriber is behind");
        assert!(readers.subscribe(Some(address(5)), None).is_err());
        drop((other, newcomer, next));
    }
}
