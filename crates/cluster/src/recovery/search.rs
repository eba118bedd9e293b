//! What a search of the snapshot stores proves. A store that was not read may have any backup.

use crate::state::State;
use model::protocol::{DataResponse, DataState};
use model::{App, AppId, DataSnapshot, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// The results of asking nodes for their snapshots. The default is a search that asked none.
#[derive(Clone, Debug, Default)]
pub struct BackupSearch {
    /// The snapshots that can be imported.
    pub usable: Vec<DataSnapshot>,
    /// The snapshots that a node lacks the key or the program for, with its reason.
    inaccessible: Vec<(NodeId, DataSnapshot, String)>,
    /// The apps with a snapshot that is incomplete or has failed its verification.
    damaged: BTreeSet<AppId>,
    /// The nodes that were asked, each with the reason why its listing is incomplete.
    asked: BTreeMap<NodeId, Option<String>>,
}

/// Why a search may have missed a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unread<'a> {
    /// No connected node can read the store.
    NoNode,
    /// This node may have a store of its own, and is not connected.
    Disconnected(&'a NodeId),
    /// This node could not list one of its stores.
    Failed { node: &'a NodeId, reason: &'a str },
    /// This node lists a backup that it cannot open.
    Inaccessible { node: &'a NodeId, backup: &'a DataSnapshot, reason: &'a str },
}

impl BackupSearch {
    /// Records a node's response to a listing.
    pub fn record(&mut self, node: &NodeId, responses: Result<Vec<DataResponse>, String>) {
        let failure = self.asked.entry(node.clone()).or_default();
        for response in responses.unwrap_or_else(|reason| vec![DataResponse::Incomplete { reason }]) {
            match response {
                DataResponse::Snapshot(snapshot, _) if snapshot.has_failed_verification() => {
                    self.damaged.insert(snapshot.app);
                }
                DataResponse::Snapshot(snapshot, DataState::Kept) => self.usable.push(snapshot),
                DataResponse::Snapshot(snapshot, DataState::Broken(reason))
                    if snapshot.restic().is_some_and(|stored| stored.is_inaccessible) =>
                {
                    self.inaccessible.push((node.clone(), snapshot, reason));
                }
                DataResponse::Snapshot(snapshot, DataState::Broken(_)) => {
                    self.damaged.insert(snapshot.app);
                }
                DataResponse::Incomplete { reason } if failure.is_none() => *failure = Some(reason),
                _ => {}
            }
        }
    }

    /// Returns whether the app has a snapshot that cannot be imported.
    pub fn has_damaged_snapshot(&self, app: &AppId) -> bool {
        self.damaged.contains(app)
    }

    /// Returns why an app that had its data on `lost` may have a newer backup than `found`, or any if none was found.
    pub fn unread<'a>(
        &'a self,
        state: &'a State,
        app: &App,
        lost: &NodeId,
        found: Option<&DataSnapshot>,
    ) -> Option<Unread<'a>> {
        let has_cluster_store = state.node_defaults().store.is_some();
        let has_read_cluster_store = has_cluster_store
            && self.asked.iter().any(|(id, failure)| {
                failure.is_none() && state.node(id).is_some_and(|node| node.description.follows_defaults())
            });
        // New backups go to the cluster's store, so one faulty node does not cast doubt on a backup.
        if !(has_read_cluster_store && found.is_some())
            && let Some((node, Some(reason))) = self.asked.iter().find(|(_, failure)| failure.is_some())
        {
            return Some(Unread::Failed { node, reason });
        }
        if self.asked.is_empty() || (has_cluster_store && !has_read_cluster_store) {
            return Some(Unread::NoNode);
        }
        let is_better = |backup: &DataSnapshot| {
            backup.app == app.id
                && found.is_none_or(|found| found.taken < backup.taken)
                && !self.usable.iter().any(|usable| usable.taken == backup.taken && usable.name == backup.name)
        };
        if let Some((node, backup, reason)) = self.inaccessible.iter().rfind(|(_, backup, _)| is_better(backup)) {
            return Some(Unread::Inaccessible { node, backup, reason });
        }
        let absent = state.nodes().map(|node| node.id()).find(|id| *id != lost && !self.asked.contains_key(*id));
        absent.filter(|_| found.is_none() && !has_cluster_store).map(Unread::Disconnected)
    }
}
