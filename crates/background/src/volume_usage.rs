//! Collects the disk space that volumes use from the agents that have any.

use crate::agents::QUERY_CONCURRENCY;
use crate::runner::{RunsOn, Task};
use cluster::{NodeId, Reservation};
use control::{ControlPlane, Freshness};
use futures::{StreamExt as _, stream};
use model::protocol::VolumeUsage;
use problems::Observed;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The latest measurements of the nodes that responded. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct VolumeUsages(Arc<Mutex<BTreeMap<NodeId, Observed<VolumeUsage>>>>);

/// The file system that holds a node's volumes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Disk {
    pub bytes: u64,
    pub free_bytes: u64,
}

impl VolumeUsages {
    pub fn used_bytes(&self, volume: &Reservation) -> Option<u64> {
        self.lock().get(&volume.node)?.value.used_bytes.get(&volume.id).copied()
    }

    pub fn disk(&self, node: &NodeId) -> Option<Disk> {
        let all = self.lock();
        let usage = all.get(node).map(|observed| &observed.value).filter(|usage| usage.disk_bytes > 0)?;
        Some(Disk { bytes: usage.disk_bytes, free_bytes: usage.disk_free_bytes })
    }

    pub(crate) fn observed(&self) -> BTreeMap<NodeId, Observed<VolumeUsage>> {
        self.lock().clone()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, Observed<VolumeUsage>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub struct VolumeUsageTask {
    control: Arc<dyn ControlPlane>,
    usages: VolumeUsages,
}

impl VolumeUsageTask {
    pub fn new(control: Arc<dyn ControlPlane>, usages: VolumeUsages) -> Self {
        Self { control, usages }
    }
}

impl Task for VolumeUsageTask {
    const RUNS_ON: RunsOn = RunsOn::Leader;
    const INTERVAL: Duration = Duration::from_secs(10);

    async fn run(&mut self) {
        let Ok(state) = self.control.view(Freshness::Local).await else { return };
        let mut nodes = self.control.queryable_nodes();
        nodes.retain(|id| {
            state.node(id).is_some_and(|node| !node.reservations.is_empty() && node.description.copies_volumes())
        });
        drop(state);
        let control = &self.control;
        let query = |node: NodeId| async move {
            let usage = control.volume_usage(&node).await.ok()?;
            Some((node, Observed::new(control.moment(), usage)))
        };
        let responses: Vec<_> = stream::iter(nodes).map(query).buffer_unordered(QUERY_CONCURRENCY).collect().await;
        *self.usages.lock() = responses.into_iter().flatten().collect();
    }

    fn reset(&mut self) {
        self.usages.lock().clear();
    }
}
