//! Aggregates resource usage across nodes.
//!
//! Each agent keeps the last hour of samples for its own instances.

use background::agents::usage_at;
use cluster::NodeId;
use model::protocol::{InstanceUsage, SAMPLE_INTERVAL_MS, StatsQuery, Usage};

/// The total usage of several instances at one point in time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TotalUsage {
    /// Number of instances sampled.
    pub(crate) instances: u32,
    /// Number of instances that exited unexpectedly.
    pub(crate) failures: u32,
    /// Requested CPU, in millicores.
    pub(crate) cpu_milli: u64,
    /// Total memory limit. `None` if any instance is unlimited.
    pub(crate) memory_limit_bytes: Option<u64>,
    /// Total usage, except that CPU wait time is the maximum.
    pub(crate) used: Usage<Option<u64>>,
}

/// Sums the usage of all instances for each data point.
pub(crate) fn aggregate(all: &[(NodeId, InstanceUsage)], query: &StatsQuery) -> Vec<TotalUsage> {
    let mut values = vec![TotalUsage::default(); query.count as usize];
    for (_, it) in all {
        let ended = it.ended_ms.filter(|_| it.failed).and_then(|ms| point_index(ms / SAMPLE_INTERVAL_MS, query));
        if let Some(value) = ended.and_then(|at| values.get_mut(at)) {
            value.failures += 1;
        }
        for (at, value) in values.iter_mut().enumerate() {
            let used = usage_at(&it.used, at);
            if used == Usage::default() {
                continue;
            }
            value.memory_limit_bytes = match (value.instances, value.memory_limit_bytes, it.memory_limit_bytes) {
                (0, _, limit) => limit,
                (_, Some(sum), Some(limit)) => Some(sum.saturating_add(limit)),
                _ => None,
            };
            value.instances += 1;
            value.cpu_milli += it.cpu_milli;
            let longest = value.used.waiting_micro.max(used.waiting_micro);
            let sum = value.used.zip(used).map(|(sum, it)| match (sum, it) {
                (Some(sum), Some(it)) => Some(sum.saturating_add(it)),
                (sum, it) => sum.or(it),
            });
            value.used = Usage { waiting_micro: longest, ..sum };
        }
    }
    values
}

/// Returns the index of the data point that contains a sample.
fn point_index(measurement: u64, query: &StatsQuery) -> Option<usize> {
    Some((measurement.checked_sub(query.first)? / u64::from(query.step)) as usize)
}
