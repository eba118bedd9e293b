//! Turns traffic counters into rates and percentiles, and serves `GET /v3/traffic`.

use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::response::ok;
use crate::transport::times::parse_time_ns;
use axum::response::Response;
use cluster::{AppId, Timestamp};
use control::TrafficPeriod;
use model::gateway::{LATENCY_BOUNDS_MS, Traffic};
use wire::time;
use wire::v3::{RouteTraffic, TrafficHistory, TrafficPoint};

/// `GET /v3/traffic?app=&since=`
pub(super) async fn history(api: &Api, request: &Request) -> Result<Response, Error> {
    let app = request.query.first("app").ok_or_else(|| Error::Argument("parameter 'app' is required".to_owned()))?;
    let app = AppId::parse(app).map_err(|error| Error::Argument(format!("parameter 'app': {error}")))?;
    let (since, now) = (request.query.first("since").unwrap_or("1h"), api.control.now());
    let from_ns = parse_time_ns(since, now.0.saturating_mul(1_000_000)).ok_or_else(|| {
        Error::Argument(format!(
            "parameter 'since' must be a timestamp such as 2026-11-28T12:00:00Z or a duration such as 6h, got '{since}'"
        ))
    })?;
    api.state().await?.live_app(&app).ok_or_else(|| Error::no_app(&app))?;
    let history = api.control.traffic_history(&app, Timestamp(from_ns / 1_000_000), now);
    ok(&history.map_or_else(TrafficHistory::default, |it| TrafficHistory {
        recorded_since: Some(time::print(it.since)),
        step: it.step_ms / 1_000,
        points: it.periods.iter().map(point).collect(),
    }))
}

/// Summarizes the traffic of the last `window_ms` milliseconds.
pub(super) fn summarize(traffic: &Traffic, window_ms: u64) -> RouteTraffic {
    RouteTraffic {
        request_rate: ratio(traffic.requests as f64 * 1000.0, window_ms),
        error_rate: ratio(traffic.errors as f64, traffic.requests).min(1.0),
        p50_ms: percentile(&traffic.latency, 0.5),
        p99_ms: percentile(&traffic.latency, 0.99),
        active: traffic.active,
    }
}

fn point(period: &TrafficPeriod) -> TrafficPoint {
    TrafficPoint {
        time: time::print(period.start),
        requests: period.requests,
        errors: period.errors,
        request_rate: ratio(period.requests as f64 * 1000.0, period.covered_ms),
        p50_ms: percentile(&period.latency, 0.5),
        p95_ms: percentile(&period.latency, 0.95),
        p99_ms: percentile(&period.latency, 0.99),
    }
}

fn ratio(part: f64, whole: u64) -> f64 {
    if whole == 0 { 0.0 } else { part / whole as f64 }
}

/// Interpolates within the bucket that holds the percentile. Beyond the last bound, it returns that bound.
fn percentile(buckets: &[u64], share: f64) -> Option<f64> {
    let mut rank = buckets.iter().map(|it| *it as f64).sum::<f64>() * share;
    if rank <= 0.0 {
        return None;
    }
    let mut lower = 0.0;
    for (count, upper) in buckets.iter().map(|it| *it as f64).zip(LATENCY_BOUNDS_MS.map(f64::from)) {
        if rank <= count {
            return Some(lower + (upper - lower) * rank / count);
        }
        (rank, lower) = (rank - count, upper);
    }
    Some(lower)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_interpolated_and_bounded() {
        let mut buckets = [0; LATENCY_BOUNDS_MS.len() + 1];
        assert_eq!(percentile(&buckets, 0.5), None);
        buckets[3] = 10;
        assert_eq!(percentile(&buckets, 0.5), Some(7.5));
        buckets[12] = 1;
        assert_eq!(percentile(&buckets, 0.99), Some(10_000.0));
    }
}
