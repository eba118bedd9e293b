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
pub struct ReadersMax {
    /// The total limit.
    pub all: usize,
    /// The limit per client address.
    pub per_address: usize,
}

impl ReadersMax {
    /// Derives the limits from the connection limit: half of it in total, and an eighth of that per address. The rest
    /// is left for ordinary requests.
    pub fn beside(connections_max: usize) -> Self {
        let all = (connections_max / 2).max(1);
        Self { all, per_address: (all / 8).max(1) }
    }
}

/// The set of subscribers. Clones share state.
#[derive(Clone, Debug)]
pub(crate) struct Readers {
    max: ReadersMax,
    inside: Arc<Mutex<Inside>>,
}

#[derive(Debug, Default)]
struct Inside {
    last: u64,
    n: usize,
    of: BTreeMap<Option<IpAddr>, BTreeMap<u64, Arc<Place>>>,
}

/// A subscriber's progress.
#[derive(Debug)]
struct Place {
    /// The last log index sent and when, while the subscriber is behind. `None` if it is caught up.
    behind: Mutex<Option<(u64, Instant)>>,
    /// The subscriber's connection, if any.
    connection: Option<Watch>,
    gone: CancellationToken,
}

/// A subscriber's slot, released on drop.
#[derive(Debug)]
pub(crate) struct Seated {
    readers: Readers,
    site: Option<IpAddr>,
    number: u64,
    place: Arc<Place>,
}

impl Readers {
    pub(crate) fn new(max: ReadersMax) -> Self {
        Self { max, inside: Arc::default() }
    }

    /// Admits a subscriber. At the limit, evicts the one furthest behind: from the same address if that is at its
    /// limit, otherwise preferably from the address with the most subscribers.
    ///
    /// # Errors
    ///
    /// Fails if the limit is reached and no subscriber is behind.
    pub(crate) fn sit(&self, address: Option<IpAddr>, connection: Option<Watch>) -> Result<Seated, Error> {
        let site = address.map(site);
        let mut inside = self.inside();
        let full = || Error::Busy { what: "event subscribers" };
        if inside.of.get(&site).is_some_and(|it| it.len() >= self.max.per_address) {
            inside.send_away(|it| *it == site).ok_or_else(full)?;
        } else if inside.n >= self.max.all {
            let largest = inside.of.iter().max_by_key(|(_, of)| of.len()).map(|(site, _)| *site);
            let gone = inside.send_away(|it| Some(*it) == largest).or_else(|| inside.send_away(|_| true));
            gone.ok_or_else(full)?;
        }
        inside.last += 1;
        inside.n += 1;
        let number = inside.last;
        let place = Arc::new(Place { behind: Mutex::new(None), connection, gone: CancellationToken::new() });
        inside.of.entry(site).or_default().insert(number, Arc::clone(&place));
        Ok(Seated { readers: self.clone(), site, number, place })
    }

    fn inside(&self) -> MutexGuard<'_, Inside> {
        self.inside.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Inside {
    /// Evicts the subscriber that is furthest behind among these sites. Returns `None` if none is behind.
    fn send_away(&mut self, sites: impl Fn(&Option<IpAddr>) -> bool) -> Option<()> {
        let of_sites = self.of.iter().filter(|(site, _)| sites(site));
        let all = of_sites.flat_map(|(site, of)| of.iter().map(|(number, place)| (*site, *number, place)));
        let behind = all.filter_map(|(site, number, place)| Some((place.behind()?, site, number)));
        let (_, site, number) = behind.min()?;
        let place = self.leave(site, number)?;
        place.gone.cancel();
        if let Some(connection) = &place.connection {
            connection.dismiss();
        }
        tracing::info!(address = ?site, "evicted the slowest event subscriber to admit a new one");
        Some(())
    }

    fn leave(&mut self, site: Option<IpAddr>, number: u64) -> Option<Arc<Place>> {
        let of = self.of.get_mut(&site)?;
        let place = of.remove(&number)?;
        self.n -= 1;
        if of.is_empty() {
            self.of.remove(&site);
        }
        Some(place)
    }
}

impl Place {
    fn behind(&self) -> Option<(u64, Instant)> {
        *self.behind.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Seated {
    /// Marks the subscriber as caught up.
    pub(crate) fn waits(&self) {
        *self.place.behind.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }

    /// Records the last log index sent. The subscriber counts as behind until it polls again.
    pub(crate) fn is_sent(&self, entry: u64) {
        *self.place.behind.lock().unwrap_or_else(PoisonError::into_inner) = Some((entry, Instant::now()));
    }

    /// Completes when the subscriber is evicted.
    pub(crate) async fn gone(&self) {
        self.place.gone.cancelled().await;
    }
}

impl Drop for Seated {
    fn drop(&mut self) {
        self.readers.inside().leave(self.site, self.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(n: u8) -> IpAddr {
        [10, 0, 0, n].into()
    }

    fn is_gone(seated: &Seated) -> bool {
        seated.place.gone.is_cancelled()
    }

    #[test]
    fn evicts_subscriber_furthest_behind() {
        let readers = Readers::new(ReadersMax { all: 10, per_address: 3 });
        let of_one: Vec<_> = (0..3).map(|_| readers.sit(Some(address(1)), None).unwrap()).collect();
        assert!(readers.sit(Some(address(1)), None).is_err(), "no subscriber is behind");
        assert!(readers.sit(Some(address(2)), None).is_ok());
        of_one[0].is_sent(70);
        of_one[1].is_sent(50);
        of_one[2].is_sent(60);
        of_one[2].waits();
        let fourth = readers.sit(Some(address(1)), None).unwrap();
        assert_eq!(of_one.iter().map(is_gone).collect::<Vec<_>>(), [false, true, false]);
        assert_eq!(readers.inside().n, 3);
        drop(of_one);
        assert_eq!(readers.inside().n, 1);
        drop(fourth);
        assert!(readers.inside().of.is_empty());
    }

    #[test]
    fn evicts_from_address_with_most_subscribers() {
        let readers = Readers::new(ReadersMax { all: 6, per_address: 4 });
        let few = readers.sit(Some(address(1)), None).unwrap();
        few.is_sent(1);
        let many: Vec<_> = (0..4).map(|_| readers.sit(Some(address(2)), None).unwrap()).collect();
        let other = readers.sit(Some(address(3)), None).unwrap();
        many[3].is_sent(100);
        let newcomer = readers.sit(Some(address(4)), None).unwrap();
        assert!(is_gone(&many[3]) && !is_gone(&few), "the busiest address is evicted first");
        let next = readers.sit(Some(address(4)), None).unwrap();
        assert!(is_gone(&few), "no other subscriber is behind");
        assert!(readers.sit(Some(address(5)), None).is_err());
        drop((other, newcomer, next));
    }
}
