//! Restores the apps with `onNodeLoss: restore` whose node stays lost: the I/O shell around [`cluster::node_loss`].

use crate::agents::search_backups;
use crate::runner::{RunsOn, Task};
use cluster::recovery::BackupSearch;
use cluster::{Command, ImportSource, PathId, Principal, State, VolumeChange, node_loss};
use control::{ControlPlane, Freshness};
use std::sync::Arc;
use std::time::Duration;

/// How many nodes are asked for their snapshots. They share a store, or the backup was lost with its node.
const STORES_MAX: usize = 8;

pub struct NodeLossTask {
    control: Arc<dyn ControlPlane>,
}

impl NodeLossTask {
    pub fn new(control: Arc<dyn ControlPlane>) -> Self {
        Self { control }
    }

    async fn search(&self, state: &State, apps: &[PathId]) -> BackupSearch {
        let mut nodes = self.control.queryable_nodes();
        nodes.retain(|id| state.node(id).is_some_and(|node| node.is_schedulable()));
        nodes.truncate(STORES_MAX);
        search_backups(&self.control, nodes, apps).await
    }
}

impl Task for NodeLossTask {
    const RUNS_ON: RunsOn = RunsOn::Leader;
    const INTERVAL: Duration = Duration::from_secs(5);

    async fn run(&mut self) {
        let (Ok(state), now) = (self.control.view(Freshness::Local).await, self.control.moment()) else { return };
        let due = state.apps().filter_map(|app| Some((app, node_loss::due_volume(&state, app, now)?)));
        let due: Vec<_> = due.collect();
        if due.is_empty() {
            return;
        }
        let apps: Vec<PathId> = due.iter().map(|(app, _)| PathId::from(&app.id)).collect();
        let search = self.search(&state, &apps).await;
        for (app, volume) in due {
            let Some(snapshot) = node_loss::last_verified(app, volume, &search.usable) else { continue };
            if search.unread(&state, app, &volume.node, Some(snapshot)).is_some() {
                continue;
            }
            let source = ImportSource { requested: snapshot.id(), taken: snapshot.taken };
            let change = VolumeChange::ReplaceLost { volume: volume.id, source };
            let (app, node, snapshot) = (&app.id, &volume.node, snapshot.id());
            match self.control.submit(Principal::Leader, Command::ChangeVolumes { change }).await {
                Ok(_) => tracing::warn!(%app, %node, %snapshot, "restoring an app, because its node stays lost"),
                Err(error) => tracing::warn!(%app, %node, %error, "cannot restore an app whose node stays lost"),
            }
        }
    }
}
