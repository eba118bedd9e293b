//! Turns a route's counters into rates and percentiles.

use model::gateway::{LATENCY_BOUNDS_MS, Traffic};
use wire::v3::RouteTraffic;

/// Summarizes the traffic of the last `window_ms` milliseconds.
pub(super) fn summarize(traffic: &Traffic, window_ms: u64) -> RouteTraffic {
    let ratio = |part: f64, whole: u64| if whole == 0 { 0.0 } else { part / whole as f64 };
    RouteTraffic {
        request_rate: ratio(traffic.requests as f64 * 1000.0, window_ms),
        error_rate: ratio(traffic.errors as f64, traffic.requests).min(1.0),
        p50_ms: percentile(&traffic.latency, 0.5),
        p99_ms: percentile(&traffic.latency, 0.99),
        active: traffic.active,
    }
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
