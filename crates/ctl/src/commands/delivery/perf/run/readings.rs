//! Derives a run's metrics from its measurements.

use super::load::RequestResult;
use perf::reading::{Better, Reading, Value};
use std::time::Duration;
use wire::v3::UsagePoint;

/// Below this fraction of a core, an instance is idle and its usage is noise.
const IDLE_CPUS: f64 = 0.005;

/// Smaller memory values are raised to this, because differences below it are noise.
const SMALL_BYTES: f64 = 4.0 * 1024.0 * 1024.0;

/// Response statistics for the measured part of a run.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct ResponseStats {
    /// Sorted latencies of the successful requests, in seconds.
    latencies: Vec<f64>,
    n_failed: u64,
    n_due: u64,
    /// Successful responses per second.
    rate: f64,
    /// The first failure.
    pub(super) first_error: Option<String>,
}

impl ResponseStats {
    /// Summarizes the requests that were due within `duration` after `from`.
    pub(super) fn new(sent: &[RequestResult], from: Duration, duration: Duration) -> Self {
        let is_in = |it: Duration| (from..from + duration).contains(&it);
        let (bad, good): (Vec<&RequestResult>, Vec<&RequestResult>) =
            sent.iter().filter(|it| is_in(it.due)).partition(|it| it.error.is_some());
        let mut latencies: Vec<f64> = good.iter().map(|it| it.latency.as_secs_f64()).collect();
        latencies.sort_by(f64::total_cmp);
        let n_came = sent.iter().filter(|it| it.error.is_none() && is_in(it.due + it.latency)).count();
        Self {
            latencies,
            n_failed: bad.len() as u64,
            n_due: (bad.len() + good.len()) as u64,
            rate: n_came as f64 / duration.as_secs_f64(),
            first_error: bad.first().and_then(|it| it.error.clone()),
        }
    }

    /// Returns whether there were requests and all of them failed.
    pub(super) const fn all_failed(&self) -> bool {
        self.n_failed == self.n_due && self.n_due > 0
    }
}

/// Returns a run's metrics: start time, resource usage and any response statistics.
pub(super) fn readings(
    start: Option<Duration>,
    used: &[UsagePoint],
    responses: Option<&ResponseStats>,
) -> Vec<Reading> {
    let mut readings = Vec::new();
    let mut tell = |metric: &str, unit: &str, value: Option<f64>| {
        let reading = |value| Reading {
            metric: metric.to_owned(),
            unit: unit.to_owned(),
            better: Better::Less,
            value: Value::Amount(value),
        };
        readings.extend(value.map(reading));
    };
    let cpus = mean(used.iter().filter_map(|it| Some(it.cpus?.0)));
    let network = mean(used.iter().filter_map(|it| {
        let both = it.received_bytes_per_second?.checked_add(it.sent_bytes_per_second?)?;
        Some(both as f64)
    }));
    match responses {
        Some(it) => {
            // Zero means that no work was done.
            let each = |used: f64| if it.rate > 0.0 { used / it.rate } else { 0.0 };
            tell("cpu-per-request", "s", cpus.map(each));
            tell("network-per-request", "bytes", network.map(each));
        }
        None if cpus.is_some_and(|it| it < IDLE_CPUS) => {
            tell("cpu-per-second", "s", Some(0.0));
            return readings;
        }
        None => {
            tell("cpu-per-second", "s", cpus);
            tell("network-per-second", "bytes", network);
        }
    }
    let by_time: Vec<f64> = used.iter().filter_map(|it| Some(it.memory_bytes? as f64)).collect();
    let mut memory: Vec<f64> = by_time.iter().map(|it| it.max(SMALL_BYTES)).collect();
    memory.sort_by(f64::total_cmp);
    tell("memory-p95", "bytes", quantile(&memory, 0.95));
    tell("peak-memory", "bytes", memory.last().copied());
    if let [first, .., last] = by_time[..] {
        tell("memory-growth", "", Some(last / first));
    }
    if let Some(it) = responses {
        for (metric, part) in [("latency-p50", 0.5), ("latency-p95", 0.95), ("latency-p99", 0.99)] {
            tell(metric, "s", quantile(&it.latencies, part));
        }
    }
    tell("start-time", "s", start.map(|it| it.as_secs_f64()));
    readings.extend(responses.map(|it| Reading {
        metric: "errors".to_owned(),
        unit: String::new(),
        better: Better::Less,
        value: Value::Failures { failed: it.n_failed, of: it.n_due },
    }));
    readings
}

fn mean(values: impl Iterator<Item = f64>) -> Option<f64> {
    let (n, sum) = values.fold((0_u32, 0.0), |(n, sum), it| (n + 1, sum + it));
    (n > 0).then(|| sum / f64::from(n))
}

/// Returns the nearest-rank quantile of sorted values.
fn quantile(values: &[f64], part: f64) -> Option<f64> {
    let at = (values.len() as f64 * part).ceil() as usize;
    values.get(at.saturating_sub(1)).copied()
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::v2::Number;

    fn used(cpus: f64, memory: u64, network: u64) -> UsagePoint {
        UsagePoint {
            cpus: Some(Number(cpus)),
            memory_bytes: Some(memory << 20),
            received_bytes_per_second: Some(network),
            sent_bytes_per_second: Some(network),
            ..UsagePoint::default()
        }
    }

    /// One request every 100 ms. Every tenth fails, and request `n` takes `n` ms.
    fn sent() -> Vec<RequestResult> {
        let one = |n: u64| RequestResult {
            due: Duration::from_millis(100 * n),
            latency: Duration::from_millis(n),
            error: (n % 10 == 9).then(|| format!("the {n}th")),
        };
        (0..200).map(one).collect()
    }

    fn format_readings(readings: &[Reading]) -> String {
        let one = |it: &Reading| match it.value {
            Value::Amount(value) => format!("{} {value:.4} {}", it.metric, it.unit).trim_end().to_owned(),
            Value::Failures { failed, of } => format!("{} {failed}/{of}", it.metric),
        };
        readings.iter().map(one).collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn reports_cost_per_request() {
        let responses = ResponseStats::new(&sent(), Duration::from_secs(10), Duration::from_secs(10));
        assert_eq!((responses.first_error.as_deref(), responses.all_failed()), (Some("the 109th"), false));
        let used = [used(0.8, 100, 450), used(1.0, 150, 450)];
        let seen = readings(Some(Duration::from_millis(1500)), &used, Some(&responses));
        let expect = "cpu-per-request 0.1000 s\nnetwork-per-request 100.0000 bytes\nmemory-p95 157286400.0000 bytes\n\
                      peak-memory 157286400.0000 bytes\nmemory-growth 1.5000\nlatency-p50 0.1480 s\nlatency-p95 0.1940 s\n\
                      latency-p99 0.1980 s\nstart-time 1.5000 s\nerrors 10/100";
        assert_eq!(format_readings(&seen), expect);
    }

    #[test]
    fn reports_per_second_without_load() {
        let seen = readings(None, &[used(0.5, 1, 10)], None);
        let expect = "cpu-per-second 0.5000 s\nnetwork-per-second 20.0000 bytes\nmemory-p95 4194304.0000 bytes\n\
                      peak-memory 4194304.0000 bytes";
        assert_eq!(format_readings(&seen), expect);
    }

    #[test]
    fn idle_instance_is_not_compared() {
        assert_eq!(format_readings(&readings(None, &[used(0.002, 100, 10)], None)), "cpu-per-second 0.0000 s");
        let bad = [RequestResult { due: Duration::ZERO, latency: Duration::ZERO, error: Some("refused".to_owned()) }];
        let responses = ResponseStats::new(&bad, Duration::ZERO, Duration::from_secs(5));
        assert!(responses.all_failed());
        let seen = format_readings(&readings(None, &[used(0.5, 100, 10)], Some(&responses)));
        assert!(seen.starts_with("cpu-per-request 0.0000 s\n") && seen.ends_with("\nerrors 1/1"), "{seen}");
        assert_eq!(format_readings(&readings(None, &[], None)), "");
    }
}
