//! Recommends CPU and memory for an app from its usage history.

use model::protocol::{HISTORY_DAYS, UsageSummary};
use model::{App, AppSpec, Resources, TerminationKind, Timestamp};

/// The number of hours with samples that a recommendation needs, so that it covers the daily peak.
pub const HOURS_MIN: u32 = 24;

/// What is added to the measured usage.
pub const HEADROOM_PERCENT: u64 = 15;

/// The percentile of CPU usage to reserve. A container can use idle cores beyond that.
pub const CPU_PERCENTILE: u64 = 95;

/// How far to raise a memory limit that caused an OOM kill. The real need is unknown, because the limit capped it.
const OOM_RAISE_PERCENT: u64 = 50;

/// Smaller differences are not worth a deployment.
const TOLERANCE_PERCENT: u64 = 10;

const CPU_STEP_MILLI: u64 = 10;
const MEMORY_STEP_BYTES: u64 = 16 << 20;

/// Leaves room for startup, which may be over before the first sample.
const MEMORY_MIN_BYTES: u64 = 32 << 20;

/// An idle database has not touched its 128 MiB of buffers. A restore fills them, and also runs a client.
const DATABASE_MIN_BYTES: u64 = 256 << 20;

/// MySQL needs about 400 MiB before it has read a row.
const MYSQL_MIN_BYTES: u64 = 768 << 20;

/// The recommended size of an app's instances.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sizing {
    /// The resources to reserve. Equal to the current ones if nothing should change.
    pub resources: Resources,
    /// The reasons.
    pub findings: Vec<Finding>,
}

/// A reason for a recommendation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Finding {
    /// The history has only this many hours.
    ShortHistory(u32),
    /// A node that runs the app did not report its history.
    MissingNode,
    /// CPU changes to cover this usage in millicores.
    Cpu(u64),
    /// CPU stays, because the autoscaler's target is a share of it.
    CpuAutoscaled,
    /// Memory changes to cover this peak in bytes.
    Memory(u64),
    /// Memory grows, because an instance ran out of it at this limit in bytes.
    OutOfMemory(u64),
    /// Memory shrinks less than the peak suggests, because of an earlier OOM kill.
    EarlierOutOfMemory,
    /// Memory shrinks less than the peak suggests, because a cache may fill only a part of it.
    CacheShare,
    /// Memory shrinks less than the peak suggests, because a database needs this many bytes to set up and restore.
    DatabaseMinimum(u64),
    /// Memory does not shrink, because the service derives a setting from it in an unknown way.
    DerivedSetting,
}

impl Sizing {
    /// Recommends a size. `is_complete` is whether every node that runs the app contributed to `usage`. Without enough
    /// data, only an OOM kill changes the size.
    pub fn of(app: &App, usage: &UsageSummary, is_complete: bool, now: Timestamp) -> Self {
        let current = app.current.spec.run.resources;
        let mut sizing = Self { resources: current, findings: Vec::new() };
        if !is_complete {
            sizing.findings.push(Finding::MissingNode);
        } else if usage.n_hours() < HOURS_MIN {
            sizing.findings.push(Finding::ShortHistory(usage.n_hours()));
        }
        let has_data = sizing.has_enough_data();
        if let Some(used) = usage.cpu_percentile_milli(CPU_PERCENTILE).filter(|_| has_data) {
            sizing.size_cpu(app, used);
        }
        let oom_limit = usage.oom_limit_bytes.max(last_oom_limit(app, now)).filter(|it| *it > 0);
        let raised = |limit| plus_percent(limit, OOM_RAISE_PERCENT, MEMORY_STEP_BYTES);
        let peak = usage.memory_peak_bytes.filter(|_| has_data);
        let needed = |peak| plus_percent(peak, HEADROOM_PERCENT, MEMORY_STEP_BYTES).max(MEMORY_MIN_BYTES);
        if let Some(limit) = oom_limit.filter(|it| (1..=*it).contains(&current.memory_bytes)) {
            sizing.resources.memory_bytes = raised(limit).max(peak.map_or(0, needed));
            sizing.findings.push(Finding::OutOfMemory(limit));
        } else if let Some(peak) = peak {
            // After a kill at an unknown limit, no smaller size is known to be safe.
            let floor = oom_limit.map_or(if usage.oom_kills > 0 { u64::MAX } else { 0 }, raised);
            let mut wanted = needed(peak).max(floor.min(current.memory_bytes));
            let mut reason = Finding::EarlierOutOfMemory;
            // A cache fills any size, so this floor never raises the limit.
            if let Some((floor, finding)) = service_floor(&app.current.spec, peak)
                && floor.min(current.memory_bytes) > wanted
            {
                wanted = floor.min(current.memory_bytes);
                reason = finding;
            }
            if differs(current.memory_bytes, wanted) {
                sizing.resources.memory_bytes = wanted;
                sizing.findings.push(Finding::Memory(peak));
            }
            if wanted > needed(peak) {
                sizing.findings.push(reason);
            }
        }
        sizing
    }

    /// Returns whether the history supports a recommendation.
    pub fn has_enough_data(&self) -> bool {
        !self.findings.iter().any(|it| matches!(it, Finding::ShortHistory(_) | Finding::MissingNode))
    }

    fn size_cpu(&mut self, app: &App, used_milli: u64) {
        let wanted = plus_percent(used_milli, HEADROOM_PERCENT, CPU_STEP_MILLI).max(CPU_STEP_MILLI);
        if !differs(self.resources.cpu_milli, wanted) {
            return;
        }
        if scales_on_cpu(app) {
            self.findings.push(Finding::CpuAutoscaled);
        } else {
            self.resources.cpu_milli = wanted;
            self.findings.push(Finding::Cpu(used_milli));
        }
    }
}

/// Returns the least memory with which a backing service still holds what it held at its peak, and the reason. The
/// shares are those of the built-in templates.
fn service_floor(spec: &AppSpec, peak: u64) -> Option<(u64, Finding)> {
    let cache = |limit| (plus_percent(limit, HEADROOM_PERCENT, MEMORY_STEP_BYTES), Finding::CacheShare);
    let database = |bytes| (bytes, Finding::DatabaseMinimum(bytes));
    let mut command = spec.run.cmd.iter().chain(&spec.run.args);
    match spec.backing_service()?.split(':').next()? {
        "redis" | "valkey" => Some(cache(peak.saturating_mul(3) / 2)),
        "memcached" => Some(cache(peak.saturating_mul(4) / 3)),
        "postgres" | "mariadb" => Some(database(DATABASE_MIN_BYTES)),
        "mysql" => Some(database(MYSQL_MIN_BYTES)),
        _ => command.any(|it| it.contains("MARATHON_APP_RESOURCE_MEM")).then_some((u64::MAX, Finding::DerivedSetting)),
    }
}

/// Returns the memory limit of the app's last failure, if it was a recent OOM kill. An agent does not know the limit of
/// a container that was killed before its first sample.
fn last_oom_limit(app: &App, now: Timestamp) -> Option<u64> {
    let failure = app.last_failure.as_ref().filter(|it| it.kind == TerminationKind::OutOfMemory)?;
    let version = app.versions.get(&failure.version)?;
    (now.since_ms(failure.at) <= HISTORY_DAYS * 86_400_000).then_some(version.spec.run.resources.memory_bytes)
}

fn scales_on_cpu(app: &App) -> bool {
    app.current.spec.policy.settings.autoscale_cpu.is_set()
}

/// Adds a percentage and rounds up to a multiple of `step`.
fn plus_percent(amount: u64, percent: u64, step: u64) -> u64 {
    amount.saturating_mul(100 + percent).div_ceil(100 * step) * step
}

fn differs(current: u64, wanted: u64) -> bool {
    current.abs_diff(wanted) > current / (100 / TOLERANCE_PERCENT)
}
