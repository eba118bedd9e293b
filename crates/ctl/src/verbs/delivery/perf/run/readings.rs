//! What a run has shown, made of what was measured in it.

use super::load::Sent;
use perf::reading::{Better, Reading, Value};
use std::time::Duration;
use wire::v3::Used;

/// Who uses less than this part of a core does nothing: what is left is chance.
const IDLE_CPUS: f64 = 0.005;

/// Whoever has less memory counts as having so much: what differs below it is chance, and nobody would miss it.
const SMALL_BYTES: f64 = 4.0 * 1024.0 * 1024.0;

/// How requests were answered in the part of a run that is measured.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Answers {
    /// Of the good answers, in seconds, the shortest first.
    latencies: Vec<f64>,
    n_failed: u64,
    n_due: u64,
    /// So many good answers came in a second.
    rate: f64,
    /// Why the first that failed did so.
    pub(super) fault: Option<String>,
}

impl Answers {
    /// Those of what was due from then on, for so long.
    pub(super) fn of(sent: &[Sent], from: Duration, lasting: Duration) -> Self {
        let is_in = |it: Duration| (from..from + lasting).contains(&it);
        let (bad, good): (Vec<&Sent>, Vec<&Sent>) =
            sent.iter().filter(|it| is_in(it.due)).partition(|it| it.fault.is_some());
        let mut latencies: Vec<f64> = good.iter().map(|it| it.took.as_secs_f64()).collect();
        latencies.sort_by(f64::total_cmp);
        let n_came = sent.iter().filter(|it| it.fault.is_none() && is_in(it.due + it.took)).count();
        Self {
            latencies,
            n_failed: bad.len() as u64,
            n_due: (bad.len() + good.len()) as u64,
            rate: n_came as f64 / lasting.as_secs_f64(),
            fault: bad.first().and_then(|it| it.fault.clone()),
        }
    }

    /// Whether there were requests, and none had a good answer.
    pub(super) const fn are_all_bad(&self) -> bool {
        self.n_failed == self.n_due && self.n_due > 0
    }
}

/// The readings of a run: how long its instance took to start, what it used, and how it answered, where it was asked.
pub(super) fn readings(start: Option<Duration>, used: &[Used], answers: Option<&Answers>) -> Vec<Reading> {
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
    match answers {
        Some(it) => {
            // Nothing at all stands for no work.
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
    if let Some(it) = answers {
        for (metric, part) in [("latency-p50", 0.5), ("latency-p95", 0.95), ("latency-p99", 0.99)] {
            tell(metric, "s", quantile(&it.latencies, part));
        }
    }
    tell("start-time", "s", start.map(|it| it.as_secs_f64()));
    readings.extend(answers.map(|it| Reading {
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

/// The smallest value that so large a part of all does not exceed; they are in order.
fn quantile(values: &[f64], part: f64) -> Option<f64> {
    let at = (values.len() as f64 * part).ceil() as usize;
    values.get(at.saturating_sub(1)).copied()
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::v2::Number;

    fn used(cpus: f64, memory: u64, network: u64) -> Used {
        Used {
            cpus: Some(Number(cpus)),
            memory_bytes: Some(memory << 20),
            received_bytes_per_second: Some(network),
            sent_bytes_per_second: Some(network),
            ..Used::default()
        }
    }

    /// A request each 100 ms, of which each tenth fails and each answer takes as many milliseconds as it has a number.
    fn sent() -> Vec<Sent> {
        let one = |n: u64| Sent {
            due: Duration::from_millis(100 * n),
            took: Duration::from_millis(n),
            fault: (n % 10 == 9).then(|| format!("the {n}th")),
        };
        (0..200).map(one).collect()
    }

    fn told(readings: &[Reading]) -> String {
        let one = |it: &Reading| match it.value {
            Value::Amount(value) => format!("{} {value:.4} {}", it.metric, it.unit).trim_end().to_owned(),
            Value::Failures { failed, of } => format!("{} {failed}/{of}", it.metric),
        };
        readings.iter().map(one).collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn a_run_under_requests_tells_what_each_costs() {
        let answers = Answers::of(&sent(), Duration::from_secs(10), Duration::from_secs(10));
        assert_eq!((answers.fault.as_deref(), answers.are_all_bad()), (Some("the 109th"), false));
        let used = [used(0.8, 100, 450), used(1.0, 150, 450)];
        let seen = readings(Some(Duration::from_millis(1500)), &used, Some(&answers));
        let expect = "cpu-per-request 0.1000 s\nnetwork-per-request 100.0000 bytes\nmemory-p95 157286400.0000 bytes\n\
                      peak-memory 157286400.0000 bytes\nmemory-growth 1.5000\nlatency-p50 0.1480 s\nlatency-p95 0.1940 s\n\
                      latency-p99 0.1980 s\nstart-time 1.5000 s\nerrors 10/100";
        assert_eq!(told(&seen), expect);
    }

    #[test]
    fn who_is_not_asked_is_measured_by_the_second() {
        let seen = readings(None, &[used(0.5, 1, 10)], None);
        let expect = "cpu-per-second 0.5000 s\nnetwork-per-second 20.0000 bytes\nmemory-p95 4194304.0000 bytes\n\
                      peak-memory 4194304.0000 bytes";
        assert_eq!(told(&seen), expect);
    }

    #[test]
    fn who_does_nothing_is_not_compared() {
        assert_eq!(told(&readings(None, &[used(0.002, 100, 10)], None)), "cpu-per-second 0.0000 s");
        let bad = [Sent { due: Duration::ZERO, took: Duration::ZERO, fault: Some("refused".to_owned()) }];
        let answers = Answers::of(&bad, Duration::ZERO, Duration::from_secs(5));
        assert!(answers.are_all_bad());
        let seen = told(&readings(None, &[used(0.5, 100, 10)], Some(&answers)));
        assert!(seen.starts_with("cpu-per-request 0.0000 s\n") && seen.ends_with("\nerrors 1/1"), "{seen}");
        assert_eq!(told(&readings(None, &[], None)), "");
    }
}
