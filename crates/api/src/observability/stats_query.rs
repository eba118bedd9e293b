//! What instances used, on whichever nodes they are or were, put together.
//!
//! Each node's agent has the last hour of its own instances; who is asked, what all of them used together, and what is
//! missing of it is said here.

use crate::scoped::Scoped;
use cluster::NodeId;
use control::ControlPlane;
use futures::{StreamExt, stream};
use model::protocol::{InstanceUse, MEASURED_EVERY_MS, StatsAnswer, StatsQuery, Usage};
use std::time::Duration;
use tokio::time::timeout;

/// So many agents are asked at once; the others wait for their turn, some milliseconds.
const ASKED_AT_ONCE: usize = 64;

/// An agent that has not told all in this time is left out, and that is said.
const ANSWERED_WITHIN: Duration = Duration::from_secs(5);

/// What all nodes told.
#[derive(Debug, Default)]
pub(crate) struct Gathered {
    /// By node, and there by instance.
    pub(crate) used: Vec<(NodeId, InstanceUse)>,
    /// Nodes that did not tell, or not all, and why.
    pub(crate) failed: Vec<(NodeId, String)>,
}

/// Asks these nodes.
pub(crate) async fn gather(control: &Scoped, nodes: Vec<NodeId>, query: &StatsQuery) -> Gathered {
    let ask = |node: NodeId| async move {
        let mut answers = control.stats(&node, query.clone());
        let (mut used, mut failed) = (Vec::new(), None);
        let told = timeout(ANSWERED_WITHIN, async {
            while let Some(answer) = answers.next().await {
                match answer {
                    StatsAnswer::Used(some) => used.extend(some),
                    StatsAnswer::End => return,
                    StatsAnswer::Failed { reason } => failed = Some(reason),
                }
            }
        });
        if told.await.is_err() {
            failed = Some(format!("it did not answer within {} s", ANSWERED_WITHIN.as_secs()));
        }
        (node, used, failed)
    };
    let mut answers: Vec<_> = stream::iter(nodes).map(ask).buffer_unordered(ASKED_AT_ONCE).collect().await;
    answers.sort_by(|a, b| a.0.cmp(&b.0));
    let mut gathered = Gathered::default();
    for (node, used, failed) in answers {
        gathered.used.extend(used.into_iter().map(|it| (node.clone(), it)));
        gathered.failed.extend(failed.map(|it| (node, it)));
    }
    gathered
}

/// What several instances used together, as one value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Together {
    /// So many instances were measured.
    pub(crate) instances: u32,
    /// So many ended without being told to.
    pub(crate) failures: u32,
    /// What they ask for, thousandths of a core.
    pub(crate) cpu_milli: u64,
    /// What they may have; none where one of them may have as much as there is.
    pub(crate) memory_limit_bytes: Option<u64>,
    /// What they used; of the time of waiting it is the longest.
    pub(crate) used: Usage<Option<u64>>,
}

/// What all of them used together, value by value.
pub(crate) fn together(all: &[(NodeId, InstanceUse)], query: &StatsQuery) -> Vec<Together> {
    let mut values = vec![Together::default(); query.count as usize];
    for (_, it) in all {
        let ended = it.ended_ms.filter(|_| it.failed).and_then(|ms| value_at(ms / MEASURED_EVERY_MS, query));
        if let Some(value) = ended.and_then(|at| values.get_mut(at)) {
            value.failures += 1;
        }
        for (at, value) in values.iter_mut().enumerate() {
            let used = value_of(&it.used, at);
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

/// Which value a measurement is in.
fn value_at(measurement: u64, query: &StatsQuery) -> Option<usize> {
    Some((measurement.checked_sub(query.first)? / u64::from(query.step)) as usize)
}

/// One value of each row; nothing where a row has none.
pub(crate) fn value_of(used: &Usage<Vec<Option<u64>>>, at: usize) -> Usage<Option<u64>> {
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
