//! Upgrades state written by older versions, deriving newer fields from existing ones.

use crate::state::State;
use model::{App, ClusterTime, Instance, Node, NodeStatus, Timestamp};
use std::sync::Arc;

impl State {
    /// Upgrades a freshly decoded state.
    pub(crate) fn upgrade_decoded(&mut self) {
        if self.moment == ClusterTime::default() {
            self.init_cluster_time();
        }
    }

    /// Initializes missing status histories, dating them from each app's current version.
    pub(crate) fn init_status_histories(&mut self) {
        let untold = self.apps.values().filter(|it| it.status_history.since == Timestamp(0));
        for app in untold.map(|it| App::clone(it)).collect::<Vec<_>>() {
            let (whole, mut app) = (self.is_fully_healthy(&app), app);
            app.status_history.set_healthy(whole, (app.current.version, ClusterTime(0)));
            self.apps.insert(app.id.clone(), Arc::new(app));
        }
    }

    /// Initializes cluster time from wall-clock time, which older versions used for delays and deadlines.
    fn init_cluster_time(&mut self) {
        self.moment = ClusterTime(self.time.0);
        let versions = self.apps.values().map(|it| it.current.version);
        self.newest_version = versions.chain(self.tree.get_max().copied()).max().unwrap_or_default();
        let instances = self.instances.iter().map(|(id, it)| {
            let (launched, started) = (ClusterTime(it.launched_at.0), it.started_at.map(|it| ClusterTime(it.0)));
            (*id, Arc::new(Instance { launched, started, ..Instance::clone(it) }))
        });
        self.instances = instances.collect();
        let nodes = self.nodes.iter().map(|(id, it)| match it.status {
            NodeStatus::Lost { since, .. } => {
                let status = NodeStatus::Lost { since, moment: ClusterTime(since.0) };
                (id.clone(), Arc::new(Node { status, ..Node::clone(it) }))
            }
            _ => (id.clone(), Arc::clone(it)),
        });
        self.nodes = nodes.collect();
    }
}
