//! The record of a restore from a backup, and queries about its progress. See `restored`.

use crate::state::State;
use crate::state::format_version::MISSING_VOLUMES;
use imbl::OrdMap;
use model::protocol::{AdoptionHints, Inventory, VolumeUse};
use model::{
    AppId, AppSpec, ClusterTime, Gap, Instance, InstanceId, MissingCause, Node, NodeId, NodeStatus, OrphanReason,
    PathId,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// How long a restore waits, after the first inventory, for nodes that joined after the backup. Agents retry their
/// connection several times within this time.
pub const RESTORE_GRACE_MS: u64 = 10_000;

/// How long after a restore a node that is not in the backup may have its containers adopted without a user's request.
const UNKNOWN_NODES_MS: u64 = 24 * 60 * 60 * 1000;

/// The progress of the latest restore. Nodes are identified by their agent IDs, because their names can change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Restore {
    /// The log entries that it lost.
    pub(crate) gap: Gap,
    pub(crate) started: ClusterTime,
    /// When the first inventory arrived.
    pub(crate) first_report: Option<ClusterTime>,
    /// The backup's nodes that have not reported.
    pub(crate) unreported: BTreeSet<u64>,
    pub(crate) reported: BTreeSet<u64>,
    /// The inventories so far. `None` once the restore has finished.
    pub(crate) inventories: Option<OrdMap<u64, Arc<Inventory>>>,
    /// The last use of each volume that was in use when the backup was taken, or later.
    pub(crate) last_used: BTreeMap<InstanceId, VolumeUse>,
    /// Those of the volumes whose app does not exist, each with its node.
    pub(crate) unclaimed: BTreeMap<InstanceId, u64>,
}

impl State {
    /// Returns whether the cluster was restored and is still collecting its agents' inventories.
    pub fn is_restoring(&self) -> bool {
        self.restore.as_ref().is_some_and(|it| it.inventories.is_some())
    }

    /// Returns the backup's nodes that have not reported since the restore.
    pub fn unreported_nodes(&self) -> impl Iterator<Item = &Arc<Node>> {
        let unreported = self.restore.as_ref().map(|it| &it.unreported).filter(|it| !it.is_empty());
        unreported
            .into_iter()
            .flat_map(|agents| self.nodes.values().filter(|it| agents.contains(&it.description.agent)))
    }

    pub(crate) fn is_unreported(&self, node: &NodeId) -> bool {
        let (Some(restore), Some(node)) = (&self.restore, self.nodes.get(node)) else { return false };
        restore.unreported.contains(&node.description.agent)
    }

    /// Returns whether the restore can finish: every node that is able to report has done so.
    pub(crate) fn can_finish_restore(&self, now: ClusterTime) -> bool {
        let Some(restore) = self.restore.as_ref().filter(|it| it.inventories.is_some()) else { return false };
        let waited_ms = now.since_ms(restore.first_report.unwrap_or(restore.started));
        waited_ms >= RESTORE_GRACE_MS && self.unreported_nodes().all(|it| it.status != NodeStatus::Ready)
    }

    /// Returns whether the restore needs this node's inventory. Each node reports once.
    pub(crate) fn expects_inventory(&self, node: &Node) -> bool {
        let Some(restore) = &self.restore else { return false };
        let agent = node.description.agent;
        let is_recent = self.is_restoring() || self.moment.since_ms(restore.started) < UNKNOWN_NODES_MS;
        restore.unreported.contains(&agent) || (is_recent && !restore.reported.contains(&agent))
    }

    /// Returns whether a node's inventory is worth a log entry. `None` stands for an agent that sends none.
    pub fn needs_inventory(&self, node: &Node, inventory: Option<&Inventory>) -> bool {
        let mut volumes = inventory.iter().flat_map(|it| &it.volumes);
        let is_news = |(id, used): (&InstanceId, &VolumeUse)| {
            self.regainable_volume(&used.app, *id).is_some() || self.is_left_behind(node, &used.app, *id)
        };
        self.supports(MISSING_VOLUMES) && (self.expects_inventory(node) || volumes.any(is_news))
    }

    /// Returns whether an app's volume is on record no more because its node was removed, and has joined again.
    pub(crate) fn is_left_behind(&self, node: &Node, app: &AppId, volume: InstanceId) -> bool {
        self.revoked.is_revoked(node.description.agent, volume.index())
            && !self.reservations.contains_key(&volume)
            && !self.expects_inventory(node)
            && self.live_app(app).is_some_and(|app| app.volume_definition().is_some())
    }

    /// Returns the app's definition if it waits for this volume of a removed node.
    pub(crate) fn regainable_volume(&self, app: &AppId, volume: InstanceId) -> Option<&AppSpec> {
        let app = self.live_app(app).filter(|_| !self.reservations.contains_key(&volume))?;
        let missing = app.missing.iter().find(|it| it.id == volume)?;
        app.volume_definition().filter(|_| missing.cause == MissingCause::NodeRemoved && !missing.is_being_replaced)
    }

    /// Returns whether an instance is in the backup that the cluster was restored from. It may have been replaced since.
    pub(crate) fn predates_restore(&self, instance: &Instance) -> bool {
        self.restore.as_ref().is_some_and(|it| instance.id.index() <= it.gap.after)
    }

    /// Returns an app's running containers that are newer than the backup and have not been adopted.
    pub fn unsaved_orphans<'a>(&'a self, app: &'a AppId) -> impl Iterator<Item = InstanceId> + 'a {
        let nodes = self.restore.iter().flat_map(|_| self.nodes.values()).filter(|it| !it.is_lost());
        let orphans = nodes.flat_map(|node| &node.orphans);
        let unsaved = orphans.filter(|(_, it)| it.reason == OrphanReason::Unsaved && it.running);
        unsaved.filter(move |(_, it)| it.app == app.as_str()).map(|(id, _)| *id)
    }

    /// Returns the secrets that were set after the backup, and whose current values the cluster therefore lacks.
    pub fn changed_secrets(&self) -> impl Iterator<Item = &PathId> {
        self.changed_secrets.iter()
    }

    /// Returns the command that gives a changed secret a value again and restarts the apps that use it.
    pub fn changed_secret_fix(&self, secret: &PathId) -> String {
        // Without `--force`, the first of several fixes would block the next while their common app is unhealthy.
        match secret.password_owner().filter(|_| self.is_service_password(secret)) {
            Some(service) => format!("ekiden service rotate {service} --force"),
            None => format!("ekiden secret set {secret} --restart --force"),
        }
    }

    /// Returns what an agent must remember so that a restored cluster can adopt the instance.
    pub(crate) fn adoption_hints(&self, instance: &Instance) -> AdoptionHints {
        let Some(app) = self.apps.get(&instance.app).filter(|_| self.supports(MISSING_VOLUMES)) else {
            return AdoptionHints::default();
        };
        let paths = app.versions.get(&instance.run).into_iter().flat_map(|it| it.spec.run.secrets.values());
        AdoptionHints {
            instances: Some(app.instance_count()),
            secrets: paths.filter_map(|path| Some((path.clone(), self.secret(path)?.newest()))).collect(),
            environment: self.environment_of(&PathId::from(&app.id)).map(|it| it.path.clone()),
        }
    }
}
