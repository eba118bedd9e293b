//! Tests that turn readings into measurements.

use super::cgroups::{Container, Hierarchies, Reading};
use super::history::UsageHistory;
use super::series::InstanceMetrics;
use agent_core::RunningInstance;
use model::protocol::{InstanceUsage, SAMPLES_RETAINED, StatsQuery, Usage};
use model::{AppId, ClusterId, InstanceId};
use prometheus::{Registry, TextEncoder};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

const STEP: Duration = Duration::from_secs(5);

/// A node whose usage is supplied by the test.
struct Node {
    registry: Registry,
    history: UsageHistory,
    running: BTreeMap<InstanceId, RunningInstance>,
    container: Container,
    now: Instant,
    /// The number of the last measurement.
    number: u64,
}

fn instance(n: u32) -> InstanceId {
    InstanceId::derive(ClusterId(1), 1, n)
}

fn web() -> AppId {
    AppId::parse("/demo/web").unwrap()
}

/// Returns a reading with this CPU time and memory.
fn reading(cpu_ms: u64, memory_mib: u64) -> Reading {
    let used = Usage {
        cpu_micro: Some(cpu_ms * 1_000),
        memory_bytes: Some(memory_mib << 20),
        oom_kills: Some(0),
        received_bytes: Some(cpu_ms * 10),
        ..Usage::default()
    };
    Reading { used, memory_limit_bytes: Some(64 << 20) }
}

impl Node {
    fn new() -> Self {
        let registry = Registry::new();
        let history = UsageHistory::new(InstanceMetrics::new("n1", &registry).unwrap());
        let pid = std::process::id() as i32;
        let (container, _) = Container::find("none", pid, &Hierarchies::of_host().unwrap()).unwrap();
        Self { registry, history, running: BTreeMap::new(), container, now: Instant::now(), number: 1_000 }
    }

    fn start(&mut self, instance: InstanceId, adopted: bool) {
        let runs = RunningInstance { app: web(), cpu_milli: 500, adopted };
        self.running.insert(instance, runs.clone());
        assert_eq!(self.history.retain_running(&self.running, 0), [instance], "a new instance needs a lookup");
        self.history.start_measuring(instance, &runs, vec![self.container.clone()], vec!["disk: none".to_owned()]);
        assert_eq!(self.history.retain_running(&self.running, 0), [], "once");
    }

    fn stop(&mut self, instance: InstanceId) {
        self.running.remove(&instance);
        self.history.retain_running(&self.running, self.number * 5_000);
    }

    /// Takes a measurement five seconds after the last one.
    fn measure(&mut self, read: &[(InstanceId, Reading)]) {
        self.number += 1;
        self.now += STEP;
        self.history.add_measurement(
            self.number,
            self.now,
            read.iter().map(|(id, it)| (*id, Some(vec![*it]))).collect(),
        );
    }

    fn query(&self, first: u64, step: u32, count: u32) -> Vec<InstanceUsage> {
        let query = StatsQuery { first, step, count, ..StatsQuery::default() };
        self.history
            .matching_records(&query)
            .into_iter()
            .filter_map(|it| self.history.instance_usage(it, &query))
            .collect()
    }

    /// Returns the scraped lines of one metric.
    fn scraped(&self, name: &str) -> Vec<String> {
        let text = TextEncoder::new().encode_to_string(&self.registry.gather()).unwrap();
        text.lines().filter_map(|it| Some(it.strip_prefix(name)?.to_owned())).collect()
    }
}

#[test]
fn computes_rates_between_readings() {
    let mut node = Node::new();
    node.measure(&[]);
    node.start(instance(1), false);
    node.measure(&[(instance(1), reading(500, 10))]);
    node.measure(&[(instance(1), reading(5_500, 30))]);
    node.measure(&[(instance(1), reading(5_500, 20))]);
    let reported = node.query(1_001, 1, 4).remove(0);
    assert_eq!(
        (reported.instance, reported.app.clone(), reported.slot, reported.cpu_milli),
        (instance(1), web(), Some(0), 500)
    );
    assert_eq!((reported.memory_limit_bytes, reported.missing.len()), (Some(64 << 20), 1));
    assert_eq!(reported.used.cpu_micro, [None, Some(100_000), Some(1_000_000), Some(0)], "millionths of a core");
    assert_eq!(reported.used.memory_bytes[1..], [Some(10 << 20), Some(30 << 20), Some(20 << 20)]);
    assert_eq!(reported.used.received_bytes, [None, Some(1_000), Some(10_000), Some(0)]);
    assert_eq!(reported.used.written_bytes, [], "this counter is unavailable");

    let coarse = node.query(1_002, 3, 1).remove(0).used;
    assert_eq!(coarse.cpu_micro, [Some(366_667)], "the mean");
    assert_eq!(coarse.memory_bytes, [Some(30 << 20)], "the maximum");
}

#[test]
fn adopted_instance_has_rates_from_second_reading() {
    let mut node = Node::new();
    node.measure(&[]);
    node.start(instance(1), true);
    node.measure(&[(instance(1), reading(9_000_000, 10))]);
    node.measure(&[(instance(1), reading(9_001_000, 10))]);
    let reported = node.query(1_002, 1, 2).remove(0).used;
    assert_eq!(reported.cpu_micro, [None, Some(200_000)]);
    assert_eq!(reported.memory_bytes.len(), 2);
    assert_eq!(node.scraped("ekiden_instance_cpu_seconds_total"), [r#"{app="/demo/web",node="n1",slot="0"} 1"#]);
}

#[test]
fn reused_slot_keeps_monotonic_counters() {
    let mut node = Node::new();
    node.measure(&[]);
    node.start(instance(1), false);
    node.start(instance(2), false);
    node.measure(&[(instance(1), reading(3_000, 10)), (instance(2), reading(1_000, 10))]);
    node.stop(instance(1));
    assert_eq!(node.scraped("ekiden_instance_memory_bytes").len(), 1, "a stopped instance has no memory gauge");
    assert_eq!(node.scraped("ekiden_instance_cpu_seconds_total").len(), 2, "its counters can still be scraped");
    node.start(instance(3), false);
    node.measure(&[(instance(3), reading(500, 10)), (instance(2), reading(1_000, 10))]);
    let reported = node.query(1_001, 1, 3);
    assert_eq!(reported.iter().map(|it| it.slot).collect::<Vec<_>>(), [Some(0), Some(1), Some(0)]);
    assert_eq!(reported[0].ended_ms, Some(1_002 * 5_000));
    assert!(!reported[0].failed, "a requested stop is not a failure");
    let counted = [r#"{app="/demo/web",node="n1",slot="0"} 3.5"#, r#"{app="/demo/web",node="n1",slot="1"} 1"#];
    assert_eq!(node.scraped("ekiden_instance_cpu_seconds_total"), counted);
}

#[test]
fn keeps_one_hour_of_history() {
    let mut node = Node::new();
    node.measure(&[]);
    node.start(instance(1), false);
    node.start(instance(2), false);
    node.measure(&[(instance(1), reading(1_000, 10)), (instance(2), reading(1_000, 10))]);
    node.stop(instance(1));
    for _ in 0..SAMPLES_RETAINED - 1 {
        node.measure(&[(instance(2), reading(1_000, 10))]);
    }
    assert_eq!(node.query(0, 1_000, 3).len(), 2);
    node.measure(&[(instance(2), reading(1_000, 10))]);
    let reported = node.query(0, 1_000, 3);
    assert_eq!(reported.iter().map(|it| it.instance).collect::<Vec<_>>(), [instance(2)]);
    assert_eq!(node.scraped("ekiden_instance_cpu_seconds_total").len(), 1);
    node.stop(instance(2));
    for _ in 0..=SAMPLES_RETAINED {
        node.measure(&[]);
    }
    assert_eq!(node.scraped("ekiden_instance_"), Vec::<String>::new(), "no series remains");
}

#[test]
fn counts_failures_of_unmeasured_instances() {
    let mut node = Node::new();
    node.measure(&[]);
    node.start(instance(1), false);
    node.measure(&[(instance(1), reading(1_000, 60))]);
    node.history.record_failure(instance(1), &web(), true, 5_000 * 1_002);
    node.stop(instance(1));
    node.history.record_failure(instance(2), &web(), true, 5_000 * 1_002 + 1);
    node.history.record_failure(instance(3), &web(), false, 5_000 * 1_002 + 2);
    node.measure(&[]);
    let reported = node.query(1_001, 10, 1);
    assert_eq!(reported.iter().map(|it| it.failed).collect::<Vec<_>>(), [true; 3]);
    assert_eq!(
        reported.iter().map(|it| it.used.oom_kills.clone()).collect::<Vec<_>>(),
        [vec![Some(1)], vec![Some(1)], vec![]]
    );
    assert_eq!(node.scraped("ekiden_instance_failures_total"), [r#"{app="/demo/web",node="n1"} 3"#]);
    assert_eq!(node.scraped("ekiden_instance_oom_kills_total"), [r#"{app="/demo/web",node="n1",slot="0"} 2"#]);
}

#[test]
fn drops_future_measurements_after_clock_step() {
    let mut node = Node::new();
    node.measure(&[]);
    node.start(instance(1), false);
    node.measure(&[(instance(1), reading(1_000, 10))]);
    node.number -= 500;
    node.measure(&[(instance(1), reading(2_000, 10))]);
    assert_eq!(node.query(0, 1, 2_000).remove(0).used.memory_bytes.iter().flatten().count(), 1);
}
