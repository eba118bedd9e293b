//! Resource usage history of the node's instances for the last hour. Converts raw readings to rates.
//!
//! Each measurement stores a 36-byte row per running instance: about 5 MB for 200 instances over an hour.

use super::cgroups::{Container, Reading};
use super::daily::DailyUsage;
use super::series::InstanceMetrics;
use agent_core::RunningInstance;
use model::protocol::{InstanceUsage, SAMPLE_INTERVAL_MS, SAMPLES_RETAINED, StatsQuery, Usage};
use model::{AppId, InstanceId};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Row limit across all instances (36 MB). If it is reached, the history covers less than an hour.
const ROWS_MAX: usize = 1_000_000;

/// Limit on instance records, including stopped ones. An app that fails every second reaches it in about 90 minutes.
const RECORDS_MAX: usize = 5_000;

/// Number of measurements (two minutes) for which a stopped instance's counters can still be scraped.
const SCRAPE_GRACE_MEASUREMENTS: u64 = 24;

/// Usage per second. Unknown values are NaN.
type Row = Usage<f32>;

/// A node's usage history.
pub(super) struct UsageHistory {
    /// Instances currently being measured.
    measured: BTreeMap<InstanceId, MeasuredInstance>,
    /// Instance records, keyed by sequence number.
    records: BTreeMap<u32, Record>,
    next: u32,
    measurements: VecDeque<Measurement>,
    n_rows: usize,
    /// Time of the last measurement.
    measured_at: Option<Instant>,
    /// Prometheus metrics.
    series: InstanceMetrics,
    /// Vacant slots, with the measurement at which each was released.
    vacant_slots: BTreeMap<(AppId, u32), u64>,
    /// The long-term summaries, which receive every sample.
    pub(super) daily: DailyUsage,
}

struct MeasuredInstance {
    /// Key of the instance's record.
    number: u32,
    slot: u32,
    containers: Arc<[Container]>,
    /// The previous reading of each container, if known.
    last: Option<(Instant, Vec<Usage<Option<u64>>>)>,
}

/// Instance metadata that outlives the instance.
struct Record {
    instance: InstanceId,
    app: AppId,
    slot: Option<u32>,
    cpu_milli: u64,
    memory_limit_bytes: Option<u64>,
    ended_ms: Option<u64>,
    failed: bool,
    n_oom_kills: u64,
    missing: Vec<String>,
    /// The last measurement that includes this instance.
    last: u64,
}

/// The rows sampled at one point in time.
struct Measurement {
    number: u64,
    /// Sorted by record number.
    rows: Vec<(u32, Row)>,
}

/// An instance's readings, or `None` if its containers are gone.
pub(super) type InstanceReadings = (InstanceId, Option<Vec<Reading>>);

impl UsageHistory {
    pub(super) fn new(series: InstanceMetrics) -> Self {
        Self {
            measured: BTreeMap::new(),
            records: BTreeMap::new(),
            next: 0,
            measurements: VecDeque::new(),
            n_rows: 0,
            measured_at: None,
            series,
            vacant_slots: BTreeMap::new(),
            daily: DailyUsage::default(),
        }
    }

    /// Stops measuring instances that are not in `running`. Returns the new instances, whose containers must be looked
    /// up.
    pub(super) fn retain_running(
        &mut self,
        running: &BTreeMap<InstanceId, RunningInstance>,
        now_ms: u64,
    ) -> Vec<InstanceId> {
        let gone: Vec<InstanceId> = self.measured.keys().filter(|it| !running.contains_key(it)).copied().collect();
        for instance in gone {
            if let Some(number) = self.stop_measuring(instance)
                && let Some(record) = self.records.get_mut(&number)
            {
                record.ended_ms.get_or_insert(now_ms);
            }
        }
        running.keys().filter(|it| !self.measured.contains_key(it)).copied().collect()
    }

    /// Stops measuring an instance and returns its record number.
    fn stop_measuring(&mut self, instance: InstanceId) -> Option<u32> {
        let MeasuredInstance { number, slot, .. } = self.measured.remove(&instance)?;
        let app = self.records.get(&number)?.app.clone();
        self.series.vacate_slot(&app, slot);
        self.vacant_slots.insert((app, slot), self.measurements.back().map_or(0, |it| it.number));
        Some(number)
    }

    /// Starts measuring a running instance whose containers have been found.
    pub(super) fn start_measuring(
        &mut self,
        instance: InstanceId,
        runs: &RunningInstance,
        containers: Vec<Container>,
        missing: Vec<String>,
    ) {
        let taken: BTreeSet<u32> = self.slots_of(&runs.app).collect();
        let slot = (0..=taken.len() as u32).find(|it| !taken.contains(it)).unwrap_or_default();
        self.vacant_slots.remove(&(runs.app.clone(), slot));
        // An instance that started after the last measurement has a baseline of zero.
        let nothing = Usage::<()>::default().map(|()| Some(0));
        let last = self.measured_at.filter(|_| !runs.adopted).map(|at| (at, vec![nothing; containers.len()]));
        let number = self.record(instance, &runs.app);
        if let Some(record) = self.records.get_mut(&number) {
            (record.slot, record.cpu_milli, record.missing) = (Some(slot), runs.cpu_milli, missing);
            (record.ended_ms, record.failed) = (None, false);
        }
        self.series.occupy_slot(&runs.app, slot, runs.cpu_milli);
        self.measured.insert(instance, MeasuredInstance { number, slot, containers: containers.into(), last });
    }

    fn slots_of<'a>(&'a self, app: &'a AppId) -> impl Iterator<Item = u32> + 'a {
        let is_its = |it: &&MeasuredInstance| self.records.get(&it.number).is_some_and(|it| it.app == *app);
        self.measured.values().filter(is_its).map(|it| it.slot)
    }

    /// Returns an instance's record number, creating the record if needed.
    fn record(&mut self, instance: InstanceId, app: &AppId) -> u32 {
        if let Some((number, _)) = self.records.iter().rev().find(|(_, it)| it.instance == instance) {
            return *number;
        }
        let number = self.next;
        self.next = self.next.wrapping_add(1);
        let record = Record {
            instance,
            app: app.clone(),
            slot: None,
            cpu_milli: 0,
            memory_limit_bytes: None,
            ended_ms: None,
            failed: false,
            n_oom_kills: 0,
            missing: Vec::new(),
            last: self.measurements.back().map_or(0, |it| it.number),
        };
        self.records.insert(number, record);
        if self.records.len() > RECORDS_MAX {
            let is_measured: BTreeSet<u32> = self.measured.values().map(|it| it.number).collect();
            let oldest = self.records.keys().find(|it| !is_measured.contains(it) && **it != number).copied();
            oldest.map(|it| self.records.remove(&it));
        }
        number
    }

    /// Records an unexpected exit.
    pub(super) fn record_failure(&mut self, instance: InstanceId, app: &AppId, out_of_memory: bool, now_ms: u64) {
        self.series.record_failure(app);
        let number = self.record(instance, app);
        let Some(record) = self.records.get_mut(&number) else { return };
        (record.failed, record.ended_ms) = (true, record.ended_ms.or(Some(now_ms)));
        // The OOM counter disappears with the cgroup, usually before it is read.
        if !out_of_memory || record.n_oom_kills > 0 {
            return;
        }
        record.n_oom_kills = 1;
        if let Some(summary) = self.daily.summary_at(now_ms, app) {
            summary.add_oom_kills(1, record.memory_limit_bytes);
        }
        let slot = record.slot.unwrap_or_default();
        self.series.record_oom_kill(app, slot);
        let Some(Measurement { number: last, rows }) = self.measurements.back_mut() else { return };
        match rows.binary_search_by_key(&number, |it| it.0) {
            Ok(at) => rows[at].1.oom_kills = rows[at].1.oom_kills.max(0.0) + 1.0,
            Err(at) => {
                // The instance started and exited between two measurements.
                rows.insert(at, (number, Row { oom_kills: 1.0, ..unknown() }));
                self.n_rows += 1;
                self.vacant_slots.entry((app.clone(), slot)).or_insert(*last);
            }
        }
    }

    /// Returns the containers to read, by instance.
    pub(super) fn containers(&self) -> Vec<(InstanceId, Arc<[Container]>)> {
        self.measured.iter().map(|(id, it)| (*id, Arc::clone(&it.containers))).collect()
    }

    /// Stores the readings for measurement `number`.
    pub(super) fn add_measurement(&mut self, number: u64, now: Instant, read: Vec<InstanceReadings>) {
        // The wall clock went backwards. Trust the current time and drop later measurements.
        while let Some(wrong) = self.measurements.pop_back_if(|it| it.number >= number) {
            self.n_rows -= wrong.rows.len();
        }
        let mut rows = Vec::with_capacity(read.len());
        for (instance, readings) in read {
            // The containers are looked up again while the instance is reported as running.
            let Some(readings) = readings else {
                self.stop_measuring(instance);
                continue;
            };
            let Some(measured) = self.measured.get_mut(&instance) else { continue };
            let Some(record) = self.records.get_mut(&measured.number) else { continue };
            let used: Vec<_> = readings.iter().map(|it| it.used).collect();
            let last = measured.last.replace((now, used.clone()));
            let (more, took) = match &last {
                Some((at, before)) => (usage_delta(&used, before), now.duration_since(*at)),
                None => (Usage::default(), Duration::ZERO),
            };
            let memory_bytes = sum(used.iter().map(|it| it.memory_bytes));
            record.last = number;
            record.memory_limit_bytes = readings.iter().map(|it| it.memory_limit_bytes).sum();
            record.n_oom_kills += more.oom_kills.unwrap_or(0);
            self.series.record_usage(&record.app, measured.slot, more, memory_bytes, record.memory_limit_bytes);
            let row = Usage {
                memory_bytes: memory_bytes.map_or(f32::NAN, |it| it as f32),
                oom_kills: more.oom_kills.map_or(f32::NAN, |it| it as f32),
                ..more.map(|it| it.map_or(f32::NAN, |it| (it as f64 / took.as_secs_f64()) as f32))
            };
            let time_ms = number * SAMPLE_INTERVAL_MS;
            if let Some(summary) = self.daily.summary_at(time_ms, &record.app) {
                let cpu_milli = row.cpu_micro.is_finite().then(|| (row.cpu_micro / 1000.0).ceil() as u32);
                summary.add_sample(time_ms, cpu_milli, memory_bytes);
                if let Some(n) = more.oom_kills.filter(|it| *it > 0) {
                    summary.add_oom_kills(n, record.memory_limit_bytes);
                }
            }
            rows.push((measured.number, row));
        }
        rows.sort_unstable_by_key(|it| it.0);
        self.n_rows += rows.len();
        self.measurements.push_back(Measurement { number, rows });
        self.measured_at = Some(now);
        self.prune(number);
    }

    /// Drops data that exceeds the age or size limit.
    fn prune(&mut self, number: u64) {
        let is_old = |it: u64| it + SAMPLES_RETAINED <= number;
        while let Some(old) = self.measurements.pop_front_if(|it| is_old(it.number) || self.n_rows > ROWS_MAX) {
            self.n_rows -= old.rows.len();
        }
        let apps: BTreeSet<AppId> = self.records.extract_if(.., |_, it| is_old(it.last)).map(|it| it.1.app).collect();
        for app in apps.into_iter().filter(|app| self.records.values().all(|it| it.app != *app)) {
            self.series.remove_app(&app);
        }
        for (app, slot) in
            self.vacant_slots.extract_if(.., |_, it| *it + SCRAPE_GRACE_MEASUREMENTS <= number).map(|it| it.0)
        {
            self.series.remove_slot(&app, slot);
        }
    }

    /// Returns the record numbers that match `query`.
    pub(super) fn matching_records(&self, query: &StatsQuery) -> Vec<u32> {
        let of_app = |it: &Record| query.apps.is_empty() || query.apps.contains(&it.app);
        let is_named = |it: &Record| query.instances.is_empty() || query.instances.contains(&it.instance);
        let is_it = |it: &&Record| it.last >= query.first && of_app(it) && is_named(it);
        self.records.iter().filter(|it| is_it(&it.1)).map(|it| *it.0).collect()
    }

    /// Returns an instance's usage, or `None` if its record has been pruned.
    pub(super) fn instance_usage(&self, number: u32, query: &StatsQuery) -> Option<InstanceUsage> {
        let record = self.records.get(&number)?;
        Some(InstanceUsage {
            instance: record.instance,
            app: record.app.clone(),
            slot: record.slot,
            cpu_milli: record.cpu_milli,
            memory_limit_bytes: record.memory_limit_bytes,
            ended_ms: record.ended_ms,
            failed: record.failed,
            missing: record.missing.clone(),
            used: self.values(number, query),
        })
    }

    fn values(&self, number: u32, query: &StatsQuery) -> Usage<Vec<Option<u64>>> {
        let (first, step) = (query.first, u64::from(query.step.max(1)));
        let mut values = vec![Usage::<Aggregate>::default(); query.count as usize];
        let mut is_there = false;
        let begin = self.measurements.partition_point(|it| it.number < first);
        for it in self.measurements.range(begin..) {
            let Some(value) = values.get_mut(((it.number - first) / step) as usize) else { break };
            if let Ok(at) = it.rows.binary_search_by_key(&number, |it| it.0) {
                is_there = true;
                *value = value.zip(it.rows[at].1).map(|(sum, it)| sum.plus(it));
            }
        }
        let mut columns = Usage::<Vec<Option<u64>>>::default();
        for it in values.into_iter().filter(|_| is_there) {
            let means = it.map(Aggregate::mean);
            let value =
                Usage { memory_bytes: it.memory_bytes.highest(), oom_kills: it.oom_kills.known_total(), ..means };
            columns = columns.zip(value).map(|(mut column, it)| {
                column.push(it);
                column
            });
        }
        // Omit columns with no known values.
        columns.map(|it| if it.iter().all(Option::is_none) { Vec::new() } else { it })
    }
}

fn unknown() -> Row {
    Usage::<()>::default().map(|()| f32::NAN)
}

/// Returns the total usage of all containers since the last reading. Only one container reports a shared network. A
/// restarted container's counters begin at zero.
fn usage_delta(now: &[Usage<Option<u64>>], before: &[Usage<Option<u64>>]) -> Usage<Option<u64>> {
    let mut all = Usage::<Vec<Option<u64>>>::default();
    for (now, before) in now.iter().zip(before) {
        let more = now.zip(*before).map(|(now, before)| Some(now?.checked_sub(before?).unwrap_or(now?)));
        all = all.zip(more).map(|(mut all, it)| {
            all.push(it);
            all
        });
    }
    // Wait times overlap, so take the longest.
    let waiting_micro = all.waiting_micro.iter().flatten().max().copied();
    Usage { waiting_micro, ..all.map(|it| sum(it.into_iter())) }
}

/// Sums the known values. Returns `None` if there are none.
fn sum(of: impl Iterator<Item = Option<u64>>) -> Option<u64> {
    of.flatten().reduce(u64::saturating_add)
}

/// An aggregate of several samples of one metric.
#[derive(Clone, Copy, Debug, Default)]
struct Aggregate {
    n: u32,
    total: f64,
    highest: f32,
}

impl Aggregate {
    fn plus(self, it: f32) -> Self {
        if it.is_nan() {
            return self;
        }
        Self { n: self.n + 1, total: self.total + f64::from(it), highest: self.highest.max(it) }
    }

    fn mean(self) -> Option<u64> {
        (self.n > 0).then(|| (self.total / f64::from(self.n)).round() as u64)
    }

    fn highest(self) -> Option<u64> {
        (self.n > 0).then_some(self.highest as u64)
    }

    fn known_total(self) -> Option<u64> {
        (self.n > 0).then_some(self.total as u64)
    }
}
