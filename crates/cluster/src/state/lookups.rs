//! Secondary indexes over the replicated state, which avoid full scans.

use super::State;
use crate::state::instance_index::{InstanceIndexes, Kind, KindInstances};
use crate::state::operations::index::OperationIndex;
use crate::state::shared_volumes::SharerIndex;
use crate::work;
use imbl::{OrdMap, OrdSet};
use model::{
    AppId, AppSpec, ClusterTime, DeploymentId, Hash128, Instance, Lock, LockId, Node, NodeId, PathId, Version,
};
use std::sync::Arc;

/// The indexes, each ordered as its queries need.
#[derive(Clone, Debug, Default)]
pub(crate) struct Lookups {
    /// Apps whose desired version has autoscaling settings.
    pub(crate) autoscaled: OrdSet<AppId>,
    /// Apps that are waking.
    pub(crate) waking: OrdSet<AppId>,
    /// The apps that share each app's volumes.
    pub(crate) sharers: SharerIndex,
    pub(crate) operations: OperationIndex,
    /// Lost nodes.
    pub(crate) lost: OrdSet<NodeId>,
    /// Nodes whose agents cannot update Consul.
    pub(crate) consul_unavailable: OrdSet<NodeId>,
    /// Draining nodes.
    pub(crate) draining: OrdSet<NodeId>,
    /// Nodes in a cooldown, or on trial after one.
    pub(crate) in_cooldown: OrdSet<NodeId>,
    /// Finished deployments that are still retained.
    pub(crate) ended: OrdSet<DeploymentId>,
    /// Deleted apps, by the tree version that removed them.
    deleted_apps: OrdSet<(Version, AppId)>,
    /// Removed groups, by tree version. A group may have been recreated since.
    gone: OrdSet<(Version, PathId)>,
    /// Locks and pins, by path.
    locked: OrdSet<(PathId, LockId)>,
    /// Each app's instances, by kind.
    pub(crate) instance_indexes: InstanceIndexes,
    /// Log indexes of idempotent requests, by key.
    pub(crate) idempotency_keys: OrdMap<Hash128, u64>,
}

impl Lookups {
    /// Builds the indexes from scratch.
    pub(crate) fn of(state: &State) -> Self {
        let ended = state.deployments.iter().filter(|(_, it)| !it.is_active()).map(|(id, _)| *id);
        let tombstones = state.tombstones.iter().flat_map(|(app, it)| it.keys().map(|removed| (*removed, app.clone())));
        let gone = state.groups.values().filter(|it| it.current().is_none());
        let autoscaled = state.apps.values().filter_map(|it| it.desired()).filter(|it| it.autoscale().is_some());
        Self {
            autoscaled: autoscaled.map(|it| it.id.clone()).collect(),
            waking: state.apps.values().filter(|it| it.is_waking()).map(|it| it.id.clone()).collect(),
            sharers: SharerIndex::of(state.apps.values().filter_map(|it| it.desired())),
            lost: state.nodes.values().filter(|it| it.is_lost()).map(|it| it.id().clone()).collect(),
            consul_unavailable: state
                .nodes
                .values()
                .filter(|it| it.consul_error.is_some())
                .map(|it| it.id().clone())
                .collect(),
            draining: state.nodes.values().filter(|it| it.drains()).map(|it| it.id().clone()).collect(),
            in_cooldown: state.nodes.values().filter(|it| has_cooldown(it)).map(|it| it.id().clone()).collect(),
            operations: OperationIndex::of(state.operations.values().map(AsRef::as_ref)),
            ended: ended.collect(),
            deleted_apps: tombstones.collect(),
            locked: state.locks.values().map(|it| (it.path.clone(), it.id)).collect(),
            gone: gone.filter_map(|it| Some((it.versions.get_max()?.0, it.id.clone()))).collect(),
            instance_indexes: InstanceIndexes::of(&state.apps, &state.instances, &state.nodes),
            idempotency_keys: state.completed_requests.iter().map(|(index, it)| (it.once.key, *index)).collect(),
        }
    }

    /// Indexes an added, changed or removed app definition.
    pub(crate) fn put_definition(&mut self, before: Option<&AppSpec>, after: Option<&AppSpec>) {
        self.sharers.replace(before, after);
        if let Some(spec) = after.filter(|it| it.autoscale().is_some()) {
            self.autoscaled.insert(spec.id.clone());
        } else if let Some(spec) = before.filter(|_| !self.autoscaled.is_empty()) {
            self.autoscaled.remove(&spec.id);
        }
    }

    /// Indexes a new or changed node.
    pub(crate) fn put_node(&mut self, node: &Node) {
        let sets = [
            (&mut self.lost, node.is_lost()),
            (&mut self.consul_unavailable, node.consul_error.is_some()),
            (&mut self.draining, node.drains()),
            (&mut self.in_cooldown, has_cooldown(node)),
        ];
        for (nodes, is_in) in sets {
            if is_in {
                nodes.insert(node.id().clone());
            } else if !nodes.is_empty() {
                nodes.remove(node.id());
            }
        }
    }

    pub(crate) fn put_lock(&mut self, lock: &Lock) {
        self.locked.insert((lock.path.clone(), lock.id));
    }

    pub(crate) fn remove_lock(&mut self, lock: &Lock) {
        self.locked.remove(&(lock.path.clone(), lock.id));
    }

    /// Returns the locks and pins on exactly this path.
    pub(crate) fn locks_at(&self, path: &PathId) -> impl Iterator<Item = LockId> + use<'_> {
        let path = path.clone();
        let from = self.locked.range((path.clone(), LockId::FIRST)..);
        from.take_while(move |(it, _)| *it == path).map(|(_, id)| *id)
    }

    /// Returns the locks and pins inside a group, at any depth.
    pub(crate) fn locks_in(&self, group: &PathId) -> impl Iterator<Item = LockId> + use<'_> {
        let group = group.clone();
        let from = self.locked.range((PathId::from(&group.first_inside()), LockId::FIRST)..);
        // The root's range starts with the root itself.
        let inside = from.skip_while(|(it, _)| it.is_root()).take_while(move |(it, _)| group.contains(it.as_str()));
        inside.map(|(_, id)| *id)
    }

    pub(crate) fn remove_node(&mut self, node: &NodeId) {
        self.lost.remove(node);
        self.consul_unavailable.remove(node);
        self.draining.remove(node);
        self.in_cooldown.remove(node);
    }

    /// Records that an app was deleted in this tree version.
    pub(crate) fn record_deleted_app(&mut self, removed: Version, app: AppId) {
        self.deleted_apps.insert((removed, app));
    }

    /// Records that a group was removed in this tree version.
    pub(crate) fn gone(&mut self, removed: Version, group: PathId) {
        self.gone.insert((removed, group));
    }

    /// Drops the removal records of a group and everything in it.
    pub(crate) fn forget(&mut self, group: &PathId) {
        let tombstones: Vec<_> = self.deleted_apps.iter().filter(|it| group.covers(it.1.as_str())).cloned().collect();
        let gone: Vec<_> = self.gone.iter().filter(|it| group.covers(it.1.as_str())).cloned().collect();
        for it in &tombstones {
            self.deleted_apps.remove(it);
        }
        for it in &gone {
            self.gone.remove(it);
        }
    }

    /// Removes and returns the apps deleted up to version `oldest`.
    pub(crate) fn take_deleted_apps(&mut self, oldest: Version) -> Vec<AppId> {
        take(&mut self.deleted_apps, oldest)
    }

    /// Removes and returns the groups removed up to version `oldest`.
    pub(crate) fn take_removed_groups(&mut self, oldest: Version) -> Vec<PathId> {
        take(&mut self.gone, oldest)
    }
}

impl State {
    /// Returns the kinds of an app's instances in a fixed order, each with a representative instance.
    pub(crate) fn kinds<'a>(
        &'a self,
        app: &AppId,
    ) -> impl Iterator<Item = (&'a Kind, &'a KindInstances, &'a Arc<Instance>)> + use<'a> {
        let kinds = self.lookups.instance_indexes.kinds(app).inspect(|_| work::record(1));
        kinds.filter_map(|(kind, members)| Some((kind, members, self.instances.get(members.ids().get_min()?)?)))
    }

    /// Indexes an added, changed or removed instance. Its app must still list it.
    pub(crate) fn index_instance(&mut self, before: Option<&Instance>, after: Option<&Instance>) {
        let Some(one) = after.or(before) else { return };
        let Some(app) = self.apps.get(&one.app).filter(|it| it.instances.contains(&one.id)) else { return };
        // Skip the node lookup if no node is lost, draining or cut off from Consul and no attribute is counted.
        let odd = [&self.lookups.lost, &self.lookups.consul_unavailable, &self.lookups.draining];
        let is_any_odd = odd.into_iter().any(|it| !it.is_empty());
        let needs_nodes = is_any_odd || app.counted_fields().next().is_some();
        let on = |it: &Instance| self.nodes.get(&it.node).filter(|_| needs_nodes).map(AsRef::as_ref);
        let (before, after) = (before.map(|it| (it, on(it))), after.map(|it| (it, on(it))));
        self.lookups.instance_indexes.change(app, before, after, &self.instances);
        let live_ms = app.target_version().map_or(0, |it| self.min_healthy_time_ms(&it.spec.policy));
        if let Some(limit) = self.moment.0.checked_sub(live_ms) {
            self.lookups.instance_indexes.prune(&app.id, ClusterTime(limit));
        }
    }

    /// Reindexes a node's instances if its attributes or its lost, draining or Consul state changed.
    pub(crate) fn reindex_node(&mut self, before: Option<&Node>, after: &Node) {
        let is_same = |it: &Node| {
            (it.lost_at(), it.consul_error.is_some(), it.drains())
                == (after.lost_at(), after.consul_error.is_some(), after.drains())
                && (Arc::ptr_eq(&it.description, &after.description)
                    || it.description.attributes == after.description.attributes)
        };
        if before.is_some_and(is_same) {
            return;
        }
        work::record(after.instances.len());
        for instance in after.instances.iter().filter_map(|it| self.instances.get(it)) {
            if let Some(app) = self.apps.get(&instance.app).filter(|it| it.instances.contains(&instance.id)) {
                let (before, after) = ((&**instance, before), (&**instance, Some(after)));
                self.lookups.instance_indexes.change(app, Some(before), Some(after), &self.instances);
            }
        }
    }
}

fn has_cooldown(node: &Node) -> bool {
    node.trouble.as_ref().is_some_and(|it| it.cooldowns > 0)
}

fn take<T: Ord + Clone>(set: &mut OrdSet<(Version, T)>, oldest: Version) -> Vec<T> {
    let mut taken = Vec::new();
    while set.get_min().is_some_and(|(at, _)| *at <= oldest) {
        taken.extend(set.remove_min().map(|(_, it)| it));
    }
    taken
}
