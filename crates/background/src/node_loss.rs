//! Restores the apps with `onNodeLoss: restore` whose node stays lost: the I/O shell around [`cluster::node_loss`].

use crate::agents::query_store;
use crate::runner::{RunsOn, Task};
use cluster::{Command, DataSnapshot, ImportSource, Principal, State, VolumeChange, node_loss};
use control::{ControlPlane, Freshness};
use futures::future::join_all;
use model::protocol::{DataQuery, DataState};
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

    async fn intact_snapshots(&self, state: &State) -> Vec<DataSnapshot> {
        let mut nodes = self.control.queryable_nodes();
        nodes.retain(|id| state.node(id).is_some_and(|node| node.is_schedulable()));
        let queries = nodes.iter().take(STORES_MAX).map(|node| query_store(&self.control, node, DataQuery::List));
        let listed = join_all(queries).await.into_iter().flatten().flatten();
        listed.filter(|(_, state)| *state == DataState::Kept).map(|(snapshot, _)| snapshot).collect()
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
        let intact = self.intact_snapshots(&state).await;
        for (app, volume) in due {
            let Some(snapshot) = node_loss::last_verified(app, volume, &intact) else { continue };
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
