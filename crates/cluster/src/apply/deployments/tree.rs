//! Version history of the tree of groups and apps.

use crate::apply::Applier;
use crate::event::Event;
use model::{Group, GroupSpec, PathId, Version};
use std::sync::Arc;

/// Number of tree versions retained, like Marathon's `zk_max_versions`.
pub const KEPT_TREE_VERSIONS: usize = 50;

impl Applier<'_> {
    /// Applies new group definitions and returns the previous ones.
    pub(crate) fn update_groups(
        &mut self,
        groups: Vec<(PathId, Option<GroupSpec>)>,
        version: Version,
    ) -> Vec<(PathId, Option<GroupSpec>)> {
        let mut changed = Vec::new();
        for (path, spec) in groups {
            let record = self.state.groups.get(&path);
            let before = record.and_then(|it| it.current().cloned());
            if before == spec || (path.is_root() && spec.is_none()) {
                continue;
            }
            let mut versions = record.map(|it| it.versions.clone()).unwrap_or_default();
            // Of the versions before the oldest retained tree version, only the last is still needed.
            let oldest = self.state.tree.get_min().and_then(|it| versions.get_prev(it)).map(|it| *it.0);
            versions = oldest.map_or(versions.clone(), |it| versions.into_iter().filter(|(at, _)| *at >= it).collect());
            if spec.is_none() {
                self.state.lookups.gone(version, path.clone());
            }
            versions.insert(version, spec);
            self.state.groups.insert(path.clone(), Arc::new(Group { id: path.clone(), versions }));
            self.event(Event::GroupChanged { group: path.clone(), version });
            changed.push((path, before));
        }
        changed
    }

    /// Records a new tree version and prunes data that only dropped versions need.
    pub(crate) fn record_tree_version(&mut self, version: Version) {
        self.state.tree.insert(version);
        if self.state.tree.len() <= KEPT_TREE_VERSIONS {
            return;
        }
        self.state.tree.remove_min();
        let Some(oldest) = self.state.tree.get_min().copied() else { return };
        for app in self.state.lookups.take_deleted_apps(oldest) {
            let tombstones =
                self.state.tombstones.get(&app).and_then(|it| it.get_prev(&oldest)).map(|(removed, _)| *removed);
            if let Some(removed) = tombstones {
                self.record_removal(&PathId::from(&app), removed);
            }
            let kept = self.state.tombstones.get(&app).map(|it| it.split(&oldest).1).unwrap_or_default();
            if kept.is_empty() {
                self.state.tombstones.remove(&app);
            } else {
                self.state.tombstones.insert(app, kept);
            }
        }
        for group in self.state.lookups.take_removed_groups(oldest) {
            let is_gone =
                |it: &&Arc<Group>| it.versions.get_max().is_some_and(|(at, it)| it.is_none() && *at <= oldest);
            let Some(record) = self.state.groups.get(&group).filter(is_gone).map(Arc::clone) else { continue };
            self.state.groups.remove(&group);
            if let Some((removed, _)) = record.versions.get_max() {
                self.record_removal(&group, *removed);
            }
        }
    }

    /// Records the removal time of a pruned path on its existing ancestors.
    pub(crate) fn record_removal(&mut self, path: &PathId, removed: Version) {
        self.state.removals.remove(path);
        for around in path.ancestors().filter(|it| !it.is_root()) {
            if self.state.has_group(&around) {
                let last = self.state.removals.entry(around).or_default();
                *last = removed.max(*last);
            } else {
                self.state.removals.remove(&around);
            }
        }
    }
}
