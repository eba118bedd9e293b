//! Collects and aggregates resource usage across nodes.
//!
//! Each agent keeps the last hour of samples for its own instances.

use crate::scoped::Scoped;
use cluster::NodeId;
use futures::{StreamExt, stream};
use model::protocol::{InstanceUsage, SAMPLE_INTERVAL_MS, StatsQuery, StatsResponse, Usage};
use std::time::Duration;
use tokio::time::timeout;

/// Number of agents queried concurrently.
pub(crate) const QUERY_CONCURRENCY: usize = 64;

/// Timeout per agent. Agents that exceed it are reported as failed.
pub(crate) const QUERY_TIMEOUT: Duration = Duration::from_secs(5);

/// The responses of all nodes.
#[derive(Debug, Default)]
pub(crate) struct GatheredUsage {
    /// Sorted by node, then by instance.
    pub(crate) used: Vec<(NodeId, InstanceUsage)>,
    /// Nodes with missing or incomplete responses, and the reason.
    pub(crate) failed: Vec<(NodeId, String)>,
}

/// Queries these nodes.
pub(crate) async fn gather(control: &Scoped, nodes: Vec<NodeId>, query: &StatsQuery) -> GatheredUsage {
    let ask = |node: NodeId| async move {
        let mut responses = control.stats(&node, query.clone());
        let (mut used, mut failed) = (Vec::new(), None);
        let reported = timeout(QUERY_TIMEOUT, async {
            while let Some(response) = responses.next().await {
                match response {
                    StatsResponse::Usage(some) => used.extend(some),
                    StatsResponse::End => return,
                    StatsResponse::Failed { reason } => failed = Some(reason),
                }
            }
        });
        if reported.await.is_err() {
            failed = Some(format!("no response within {} s", QUERY_TIMEOUT.as_secs()));
        }
        (node, used, failed)
    };
    let mut responses: Vec<_> = stream::iter(nodes).map(ask).buffer_unordered(QUERY_CONCURRENCY).collect().await;
    responses.sort_by(|a, b| a.0.cmp(&b.0));
    let mut gathered = GatheredUsage::default();
    for (node, used, failed) in responses {
        gathered.used.extend(used.into_iter().map(|it| (node.clone(), it)));
        gathered.failed.extend(failed.map(|it| (node, it)));
    }
    gathered
}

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

/// Returns the value of each series at this index.
pub(crate) fn usage_at(used: &Usage<Vec<Option<u64>>>, at: usize) -> Usage<Option<u64>> {
    let value = |row: &Vec<Option<u64>>| row.get(at).copied().flatten();
    Usage {
        cpu_micro: value(&used.cpu_micro),
        waiting_micro: value(&used.waiting_micro),
        memory_bytes: value(&used.memory_bytes),
        oom_kills: value(&used.oom_kills),
        received_bytes: value(&used.received_bytes),
        sent_bytes: value(&used.sent_bytes),
        read_bytes: value(&used.read_bytes),
        written_bytes: value(&used.written_bytes),
    }
}
