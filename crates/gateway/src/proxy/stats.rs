//! Counts the traffic of one route.

use super::balance::App;
use arc_swap::ArcSwap;
use model::gateway::{LATENCY_BOUNDS_MS, Traffic};
use model::{AppId, Version};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

const BUCKETS: usize = LATENCY_BOUNDS_MS.len() + 1;

/// How many versions without instances keep their counters, so that a scrape still sees their last requests.
const RETIRED_MAX: usize = 2;

/// The counters of a route or service address.
#[derive(Default)]
pub(crate) struct RouteStats {
    /// Requests and connections in progress.
    pub(crate) active: AtomicU64,
    /// Totals by version, oldest first.
    pub(crate) versions: ArcSwap<Vec<Arc<Totals>>>,
    pub(crate) outcomes: super::outcomes::Tally,
    recent_latency: [AtomicU64; BUCKETS],
    recent_connections: AtomicU64,
    recent_errors: AtomicU64,
}

/// A route's traffic to one version of its app.
#[derive(Default)]
pub(crate) struct Totals {
    /// `None` for traffic that reached no instance.
    pub(crate) version: Option<Version>,
    /// Responses by status class, from 1xx to 5xx.
    pub(crate) statuses: [AtomicU64; 5],
    pub(crate) latency: [AtomicU64; BUCKETS],
    pub(crate) latency_sum_us: AtomicU64,
    pub(crate) connections: AtomicU64,
}

impl RouteStats {
    pub(crate) fn count_response(&self, app: &App, version: Option<Version>, status: u16, latency: Duration) {
        let micros = latency.as_micros() as u64;
        let bucket = bucket(micros);
        self.recent_latency[bucket].fetch_add(1, Relaxed);
        if status >= 500 {
            self.recent_errors.fetch_add(1, Relaxed);
        }
        self.update(app, version, |totals| totals.count_response(status, micros, bucket));
    }

    /// Counts a response of a route option in the metrics only. It is neither load on the app nor a use of it.
    pub(crate) fn count_refusal(&self, app: &App, status: u16, latency: Duration) {
        let micros = latency.as_micros() as u64;
        self.update(app, None, |totals| totals.count_response(status, micros, bucket(micros)));
    }

    pub(crate) fn count_connection(&self, app: &App, version: Option<Version>) {
        self.recent_connections.fetch_add(1, Relaxed);
        self.recent_errors.fetch_add(version.is_none().into(), Relaxed);
        self.update(app, version, |totals| {
            totals.connections.fetch_add(1, Relaxed);
        });
    }

    /// Returns the traffic since the previous call, if there was any.
    pub(crate) fn take(&self, app: &AppId, route: &str) -> Option<Traffic> {
        let take = |it: &AtomicU64| if it.load(Relaxed) == 0 { 0 } else { it.swap(0, Relaxed) };
        let (errors, active) = (take(&self.recent_errors), self.active.load(Relaxed));
        let latency = self.recent_latency.each_ref().map(take);
        let requests = latency.iter().sum::<u64>() + take(&self.recent_connections);
        let traffic =
            || Traffic { app: app.clone(), route: route.to_owned(), requests, errors, latency, active, canary: None };
        (requests + errors + active > 0).then(traffic)
    }

    fn update(&self, app: &App, version: Option<Version>, count: impl FnOnce(&Totals)) {
        if let Some(totals) = self.versions.load().iter().find(|it| it.version == version) {
            return count(totals);
        }
        let new = Arc::new(Totals { version, ..Totals::default() });
        let is_retired = |it: &Totals| it.version.is_some_and(|it| app.backends.iter().all(|live| live.version != it));
        let before = self.versions.rcu(|old| {
            let mut kept = Vec::clone(old);
            if old.iter().all(|it| it.version != version) {
                let excess = old.iter().filter(|it| is_retired(it)).count().saturating_sub(RETIRED_MAX);
                kept.extract_if(.., |it| is_retired(it)).take(excess).for_each(drop);
                kept.push(Arc::clone(&new));
            }
            kept
        });
        count(before.iter().find(|it| it.version == version).unwrap_or(&new));
    }
}

impl Totals {
    fn count_response(&self, status: u16, micros: u64, bucket: usize) {
        self.statuses[usize::from(status / 100).clamp(1, 5) - 1].fetch_add(1, Relaxed);
        self.latency[bucket].fetch_add(1, Relaxed);
        self.latency_sum_us.fetch_add(micros, Relaxed);
    }
}

fn bucket(micros: u64) -> usize {
    LATENCY_BOUNDS_MS.iter().take_while(|it| micros > u64::from(**it) * 1000).count()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Timestamp;

    fn app() -> App {
        App {
            id: AppId::parse("/web").unwrap(),
            ports: Vec::new(),
            backends: Vec::new(),
            turn: 0.into(),
            epoch: None,
            sleep: None,
            weights: None,
        }
    }

    #[test]
    fn traffic_is_reported_once() {
        let (stats, app) = (RouteStats::default(), app());
        for (status, micros) in [(200, 1_000), (404, 1_001), (999, 60_000_000)] {
            stats.count_response(&app, None, status, Duration::from_micros(micros));
        }
        stats.count_connection(&app, None);
        let traffic = stats.take(&app.id, "a.test/").unwrap();
        assert_eq!((traffic.requests, traffic.errors), (4, 2));
        assert_eq!(traffic.latency, [1, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1]);
        assert_eq!(stats.take(&app.id, "a.test/"), None);
    }

    #[test]
    fn old_versions_are_forgotten() {
        let (stats, app) = (RouteStats::default(), app());
        stats.count_connection(&app, None);
        for version in 1..=20 {
            stats.count_connection(&app, Some(Timestamp(version)));
        }
        let versions: Vec<_> = stats.versions.load().iter().map(|it| it.version.map(|it| it.0)).collect();
        assert_eq!(versions, [None, Some(18), Some(19), Some(20)]);
    }
}
