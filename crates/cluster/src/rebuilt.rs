//! Prepares a restored state for new hosts, after all of the old ones are lost.
//!
//! The cluster takes a new ID, which marks what it writes to a store. If the old cluster returns, neither expires or
//! replaces the other's backups.

use crate::command::{Command, Entry, Principal};
use crate::recovery::BackupSearch;
use crate::state::State;
use model::{App, AppId, ClusterId, DataSnapshot, MissingCause, MissingVolume, NodeId};
use std::sync::Arc;

/// What a rebuilt cluster is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// It replaces the lost cluster.
    Production,
    /// It tests the backups while the original keeps running, so it must have no effect outside its host.
    Drill,
}

/// How a volume that was lost with all hosts gets data again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DataSource {
    /// Its last good backup.
    Backup,
    /// It has no backup, and the app never asked for one.
    Empty,
    /// The app should have a backup, and the store has no usable one. A user must decide.
    Lacking,
    /// A store has not been read.
    Unknown,
}

impl State {
    /// Returns the state without its nodes. Apps wait for their data. Call it on the result of [`State::restored`].
    #[must_use]
    pub fn rebuilt(mut self, id: ClusterId, purpose: Purpose) -> Self {
        let nodes: Vec<NodeId> = self.nodes.keys().cloned().collect();
        for node in nodes {
            for command in [Command::MarkLost { node: node.clone() }, Command::RemoveNode { node }] {
                let (index, time, moment) = (self.index + 1, self.time, self.moment);
                // The only rejection is that of marking a lost node.
                let _ = self.apply(Entry { index, time, moment, principal: Principal::Leader, command });
            }
        }
        let waiting: Vec<AppId> = self.apps().filter(|app| !app.missing.is_empty()).map(|app| app.id.clone()).collect();
        for id in waiting {
            let missing = self.apps.get_mut(&id).into_iter().flat_map(|app| &mut Arc::make_mut(app).missing);
            for volume in missing.filter(|volume| !matches!(volume.cause, MissingCause::Moved { .. })) {
                volume.cause = MissingCause::HostsLost;
            }
        }
        self.gateways.clear();
        self.approved_edges.clear();
        self.lost_together.clear();
        self.former_ids.push(std::mem::replace(&mut self.cluster, id));
        if purpose == Purpose::Drill {
            self.node_defaults = Arc::new(self.node_defaults.for_drill());
            self.ledgers.clear();
        }
        self
    }

    /// Returns the IDs that the cluster had before it was rebuilt, oldest first.
    pub fn former_ids(&self) -> &[ClusterId] {
        &self.former_ids
    }

    /// Returns whether this cluster has the ID, or had it before it was rebuilt.
    pub fn has_had_id(&self, id: ClusterId) -> bool {
        id == self.cluster || self.former_ids.contains(&id)
    }
}

/// Returns where a missing volume gets its data, if it was lost with all hosts. `backup` is its last good one.
pub fn data_source(
    state: &State,
    app: &App,
    volume: &MissingVolume,
    backup: Option<&DataSnapshot>,
    search: &BackupSearch,
) -> Option<DataSource> {
    let spec = &app.current.spec;
    let expects_backup = spec.policy.settings.backup_schedule.is_set() || spec.has_continuous_backup();
    (volume.cause == MissingCause::HostsLost).then(|| match backup {
        _ if search.unread(state, app, &volume.node, backup).is_some() => DataSource::Unknown,
        Some(_) => DataSource::Backup,
        None if expects_backup || search.has_damaged_snapshot(&app.id) => DataSource::Lacking,
        None => DataSource::Empty,
    })
}
