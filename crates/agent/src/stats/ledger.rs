//! What the node's instances used in the last hour, and what they are using: readings come in, rates are kept.
//!
//! A measurement has a small row for each instance that ran then, so what is kept grows with what runs: 36 bytes for an
//! instance and measurement, 5 MB for two hundred instances in an hour.

use super::groups::{Container, Reading};
use super::series::Series;
use agent_core::Runs;
use model::protocol::{InstanceUse, MEASUREMENTS_KEPT, StatsQuery, Usage};
use model::{AppId, InstanceId};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// So many rows are kept of all instances together, 36 MB; where more run than fit into an hour, the past is shorter.
const ROWS_MAX: usize = 1_000_000;

/// So many instances are remembered, most of them gone: an app that fails every second has as many in an hour and a half.
const RECORDS_MAX: usize = 5_000;

/// The numbers of an instance that is gone can still be scraped for so many measurements: two minutes.
const SCRAPED_WITHIN: u64 = 24;

/// Usage in a second; not a number where it is not known.
type Row = Usage<f32>;

/// The ledger of a node.
pub(super) struct Ledger {
    /// Those that are measured.
    measured: BTreeMap<InstanceId, Measured>,
    /// Those that are remembered, by numbers that count up.
    records: BTreeMap<u32, Record>,
    next: u32,
    past: VecDeque<Measurement>,
    n_rows: usize,
    /// When it was measured last.
    at: Option<Instant>,
    /// What Prometheus is told.
    series: Series,
    /// Slots that nobody has any more, and since which measurement.
    left: BTreeMap<(AppId, u32), u64>,
}

/// An instance that is measured.
struct Measured {
    /// Its record's.
    number: u32,
    slot: u32,
    containers: Arc<[Container]>,
    /// What its containers had used when they were read last; none as long as that is not known.
    last: Option<(Instant, Vec<Usage<Option<u64>>>)>,
}

/// What is remembered of an instance.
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
    /// The last measurement that has it.
    last: u64,
}

/// What was measured at once.
struct Measurement {
    number: u64,
    /// By the record's number.
    rows: Vec<(u32, Row)>,
}

/// What of one instance was read; nothing where it is gone.
pub(super) type Read = (InstanceId, Option<Vec<Reading>>);

impl Ledger {
    /// An empty one.
    pub(super) fn new(series: Series) -> Self {
        Self {
            measured: BTreeMap::new(),
            records: BTreeMap::new(),
            next: 0,
            past: VecDeque::new(),
            n_rows: 0,
            at: None,
            series,
            left: BTreeMap::new(),
        }
    }

    /// Measures only what runs from now on; returns whose containers are to be looked for.
    pub(super) fn keep(&mut self, running: &BTreeMap<InstanceId, Runs>, now_ms: u64) -> Vec<InstanceId> {
        let gone: Vec<InstanceId> = self.measured.keys().filter(|it| !running.contains_key(it)).copied().collect();
        for instance in gone {
            if let Some(number) = self.leave(instance)
                && let Some(record) = self.records.get_mut(&number)
            {
                record.ended_ms.get_or_insert(now_ms);
            }
        }
        running.keys().filter(|it| !self.measured.contains_key(it)).copied().collect()
    }

    /// Measures an instance no more; returns its record's number.
    fn leave(&mut self, instance: InstanceId) -> Option<u32> {
        let Measured { number, slot, .. } = self.measured.remove(&instance)?;
        let app = self.records.get(&number)?.app.clone();
        self.series.leave(&app, slot);
        self.left.insert((app, slot), self.past.back().map_or(0, |it| it.number));
        Some(number)
    }

    /// The containers of an instance that runs were found.
    pub(super) fn found(
        &mut self,
        instance: InstanceId,
        runs: &Runs,
        containers: Vec<Container>,
        missing: Vec<String>,
    ) {
        let taken: BTreeSet<u32> = self.slots_of(&runs.app).collect();
        let slot = (0..=taken.len() as u32).find(|it| !taken.contains(it)).unwrap_or_default();
        self.left.remove(&(runs.app.clone(), slot));
        // What began since the last measurement has used all of it since then.
        let nothing = Usage::<()>::default().map(|()| Some(0));
        let last = self.at.filter(|_| !runs.adopted).map(|at| (at, vec![nothing; containers.len()]));
        let number = self.record(instance, &runs.app);
        if let Some(record) = self.records.get_mut(&number) {
            (record.slot, record.cpu_milli, record.missing) = (Some(slot), runs.cpu_milli, missing);
            (record.ended_ms, record.failed) = (None, false);
        }
        self.series.join(&runs.app, slot, runs.cpu_milli);
        self.measured.insert(instance, Measured { number, slot, containers: containers.into(), last });
    }

    fn slots_of<'a>(&'a self, app: &'a AppId) -> impl Iterator<Item = u32> + 'a {
        let is_its = |it: &&Measured| self.records.get(&it.number).is_some_and(|it| it.app == *app);
        self.measured.values().filter(is_its).map(|it| it.slot)
    }

    /// The number of an instance's record, which is made where there is none.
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
            last: self.past.back().map_or(0, |it| it.number),
        };
        self.records.insert(number, record);
        if self.records.len() > RECORDS_MAX {
            let is_measured: BTreeSet<u32> = self.measured.values().map(|it| it.number).collect();
            let oldest = self.records.keys().find(|it| !is_measured.contains(it) && **it != number).copied();
            oldest.map(|it| self.records.remove(&it));
        }
        number
    }

    /// An instance ended without being told to.
    pub(super) fn failed(&mut self, instance: InstanceId, app: &AppId, out_of_memory: bool, now_ms: u64) {
        self.series.failed(app);
        let number = self.record(instance, app);
        let Some(record) = self.records.get_mut(&number) else { return };
        (record.failed, record.ended_ms) = (true, record.ended_ms.or(Some(now_ms)));
        // Its counter went with the control group, most often before it was read.
        if !out_of_memory || record.n_oom_kills > 0 {
            return;
        }
        record.n_oom_kills = 1;
        let slot = record.slot.unwrap_or_default();
        self.series.out_of_memory(app, slot);
        let Some(Measurement { number: last, rows }) = self.past.back_mut() else { return };
        match rows.binary_search_by_key(&number, |it| it.0) {
            Ok(at) => rows[at].1.oom_kills = rows[at].1.oom_kills.max(0.0) + 1.0,
            Err(at) => {
                // It lived for less than from one measurement to the next.
                rows.insert(at, (number, Row { oom_kills: 1.0, ..unknown() }));
                self.n_rows += 1;
                self.left.entry((app.clone(), slot)).or_insert(*last);
            }
        }
    }

    /// Whose containers are to be read.
    pub(super) fn containers(&self) -> Vec<(InstanceId, Arc<[Container]>)> {
        self.measured.iter().map(|(id, it)| (*id, Arc::clone(&it.containers))).collect()
    }

    /// Takes in what was read for the measurement of this number.
    pub(super) fn take(&mut self, number: u64, now: Instant, read: Vec<Read>) {
        // The machine's clock was wrong before, or is now; what is told is told by the clock as it is.
        while let Some(wrong) = self.past.pop_back_if(|it| it.number >= number) {
            self.n_rows -= wrong.rows.len();
        }
        let mut rows = Vec::with_capacity(read.len());
        for (instance, readings) in read {
            // What is gone is looked for again, as long as it is said to run.
            let Some(readings) = readings else {
                self.leave(instance);
                continue;
            };
            let Some(measured) = self.measured.get_mut(&instance) else { continue };
            let Some(record) = self.records.get_mut(&measured.number) else { continue };
            let used: Vec<_> = readings.iter().map(|it| it.used).collect();
            let last = measured.last.replace((now, used.clone()));
            let (more, took) = match &last {
                Some((at, before)) => (since(&used, before), now.duration_since(*at)),
                None => (Usage::default(), Duration::ZERO),
            };
            let memory_bytes = sum(used.iter().map(|it| it.memory_bytes));
            record.last = number;
            record.memory_limit_bytes = readings.iter().map(|it| it.memory_limit_bytes).sum();
            record.n_oom_kills += more.oom_kills.unwrap_or(0);
            self.series.used(&record.app, measured.slot, more, memory_bytes, record.memory_limit_bytes);
            let row = Usage {
                memory_bytes: memory_bytes.map_or(f32::NAN, |it| it as f32),
                oom_kills: more.oom_kills.map_or(f32::NAN, |it| it as f32),
                ..more.map(|it| it.map_or(f32::NAN, |it| (it as f64 / took.as_secs_f64()) as f32))
            };
            rows.push((measured.number, row));
        }
        rows.sort_unstable_by_key(|it| it.0);
        self.n_rows += rows.len();
        self.past.push_back(Measurement { number, rows });
        self.at = Some(now);
        self.forget(number);
    }

    /// Forgets what is too old, or too much.
    fn forget(&mut self, number: u64) {
        let is_old = |it: u64| it + MEASUREMENTS_KEPT <= number;
        while let Some(old) = self.past.pop_front_if(|it| is_old(it.number) || self.n_rows > ROWS_MAX) {
            self.n_rows -= old.rows.len();
        }
        let apps: BTreeSet<AppId> = self.records.extract_if(.., |_, it| is_old(it.last)).map(|it| it.1.app).collect();
        for app in apps.into_iter().filter(|app| self.records.values().all(|it| it.app != *app)) {
            self.series.forget_app(&app);
        }
        for (app, slot) in self.left.extract_if(.., |_, it| *it + SCRAPED_WITHIN <= number).map(|it| it.0) {
            self.series.forget(&app, slot);
        }
    }

    /// The records of the instances that are asked for.
    pub(super) fn asked(&self, query: &StatsQuery) -> Vec<u32> {
        let of_app = |it: &Record| query.apps.is_empty() || query.apps.contains(&it.app);
        let is_named = |it: &Record| query.instances.is_empty() || query.instances.contains(&it.instance);
        let is_it = |it: &&Record| it.last >= query.first && of_app(it) && is_named(it);
        self.records.iter().filter(|it| is_it(&it.1)).map(|it| *it.0).collect()
    }

    /// What an instance used; nothing if it was forgotten meanwhile.
    pub(super) fn answer(&self, number: u32, query: &StatsQuery) -> Option<InstanceUse> {
        let record = self.records.get(&number)?;
        Some(InstanceUse {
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
        let mut values = vec![Usage::<Sum>::default(); query.count as usize];
        let mut is_there = false;
        let begin = self.past.partition_point(|it| it.number < first);
        for it in self.past.range(begin..) {
            let Some(value) = values.get_mut(((it.number - first) / step) as usize) else { break };
            if let Ok(at) = it.rows.binary_search_by_key(&number, |it| it.0) {
                is_there = true;
                *value = value.zip(it.rows[at].1).map(|(sum, it)| sum.plus(it));
            }
        }
        let mut columns = Usage::<Vec<Option<u64>>>::default();
        for it in values.into_iter().filter(|_| is_there) {
            let means = it.map(Sum::mean);
            let value = Usage { memory_bytes: it.memory_bytes.highest(), oom_kills: it.oom_kills.all(), ..means };
            columns = columns.zip(value).map(|(mut column, it)| {
                column.push(it);
                column
            });
        }
        // What is not known at all needs no room.
        columns.map(|it| if it.iter().all(Option::is_none) { Vec::new() } else { it })
    }
}

fn unknown() -> Row {
    Usage::<()>::default().map(|()| f32::NAN)
}

/// What was used since the last reading, by all containers together; they may share a network, which only one tells. One
/// that was started anew has begun to count anew.
fn since(now: &[Usage<Option<u64>>], before: &[Usage<Option<u64>>]) -> Usage<Option<u64>> {
    let mut all = Usage::<Vec<Option<u64>>>::default();
    for (now, before) in now.iter().zip(before) {
        let more = now.zip(*before).map(|(now, before)| Some(now?.checked_sub(before?).unwrap_or(now?)));
        all = all.zip(more).map(|(mut all, it)| {
            all.push(it);
            all
        });
    }
    // Times of waiting overlap: the longest is the instance's.
    let waiting_micro = all.waiting_micro.iter().flatten().max().copied();
    Usage { waiting_micro, ..all.map(|it| sum(it.into_iter())) }
}

/// The sum of those that are known; none where none is.
fn sum(of: impl Iterator<Item = Option<u64>>) -> Option<u64> {
    of.flatten().reduce(u64::saturating_add)
}

/// Several measurements of one thing.
#[derive(Clone, Copy, Debug, Default)]
struct Sum {
    n: u32,
    total: f64,
    highest: f32,
}

impl Sum {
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

    fn all(self) -> Option<u64> {
        (self.n > 0).then_some(self.total as u64)
    }
}
