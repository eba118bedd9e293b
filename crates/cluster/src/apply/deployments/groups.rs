//! Updates, scales, restores and removes groups. Each command changes the apps of the group in one deployment.

use crate::apply::Applier;
use crate::apply::targets::{Cause, Target, Targets};
use crate::command::Rejected;
use crate::state::format_version::{MISSING_VOLUMES, SINGLE_INSTANCE_JOBS};
use model::{AppId, AppSpec, GroupSpec, GroupUpdate, PathId, Version};
use std::collections::BTreeSet;

impl Applier<'_> {
    pub(crate) fn put_group(&mut self, update: GroupUpdate, absent: bool, force: bool) -> Result<(), Rejected> {
        let path = update.id.clone();
        if absent && !path.is_root() && self.state.live_app(&path.as_app()).is_some() {
            return Err(Rejected::PathIsApp { path });
        }
        if absent && self.state.has_group(&path) {
            return Err(Rejected::GroupExists { group: path });
        }
        let mut targets = Targets::default();
        self.collect_targets(update, &mut targets);
        self.deploy_marathon_write(targets, force)
    }

    /// Collects the targets for the apps and groups in an update.
    fn collect_targets(&self, update: GroupUpdate, targets: &mut Targets) {
        let GroupUpdate { id, apps, groups, dependencies } = update;
        if let Some(apps) = &apps {
            let given: BTreeSet<&AppId> = apps.iter().map(|it| &it.id).collect();
            let own = self.state.apps_in(&id).filter(|it| !it.removing && it.id.group() == id);
            let unlisted = own.filter(|it| it.current.spec.run.pod.is_none() && !given.contains(&it.id));
            targets.apps.extend(unlisted.map(|it| Target::Removed(it.id.clone())));
        }
        if let Some(groups) = &groups {
            let given: BTreeSet<&PathId> = groups.iter().map(|it| &it.id).collect();
            let listed = |path: &PathId| given.contains(path) || path.ancestors().any(|it| given.contains(&it));
            // Replacing a group's contents must not remove the environments in it.
            let is_apart = |it: &PathId| self.state.is_in_nested_environment(&id, it);
            let deeper = self.state.apps_in(&id).filter(|it| !it.removing && it.id.group() != id);
            let deeper = deeper.filter(|it| !is_apart(&PathId::from(&it.id)));
            let unlisted = deeper.filter(|it| !listed(&it.id.group()));
            targets.apps.extend(unlisted.map(|it| Target::Removed(it.id.clone())));
            let inside =
                self.state.groups().filter(|it| id.contains(it.id.as_str()) && !listed(&it.id) && !is_apart(&it.id));
            targets.groups.extend(inside.map(|it| (it.id.clone(), None)));
        }
        let before = self.state.group(&id).and_then(|it| it.current().cloned()).unwrap_or_default();
        let spec = GroupSpec { dependencies: dependencies.unwrap_or(before.dependencies) };
        targets.groups.push((id, Some(spec)));
        targets.apps.extend(apps.into_iter().flatten().map(|it| Target::Spec(Box::new(it), None)));
        for group in groups.into_iter().flatten() {
            self.collect_targets(group, targets);
        }
    }

    pub(crate) fn scale_group(&mut self, group: &PathId, factor_ppm: u64, force: bool) -> Result<(), Rejected> {
        self.check_group(group)?;
        let scaled = |it: &AppSpec, instances: u32| {
            let product = (u128::from(instances) * u128::from(factor_ppm)).div_ceil(1_000_000);
            let most = if it.policy.is_job() && self.state.supports(SINGLE_INSTANCE_JOBS) {
                1
            } else if it.backing_service().is_some() && self.state.supports(MISSING_VOLUMES) {
                instances
            } else {
                u32::MAX
            };
            u32::try_from(product).map_or(most, |it| it.min(most))
        };
        let apps = self
            .state
            .apps_in(group)
            .filter(|it| !it.removing && !self.state.is_in_nested_environment(group, &PathId::from(&it.id)));
        let targets =
            apps.map(|it| Target::Scaled(it.id.clone(), scaled(&it.current.spec, it.instance_count()))).collect();
        self.deploy(Targets::of(targets), force)
    }

    pub(crate) fn restore_group(&mut self, group: &PathId, version: Version, force: bool) -> Result<(), Rejected> {
        self.check_group(group)?;
        if !self.state.had_group(group, version) {
            return Err(Rejected::NoGroupVersion { group: group.clone() });
        }
        let then = self.state.apps_at(group, version);
        let kept: BTreeSet<&AppId> = then.iter().map(|it| &it.spec.id).collect();
        let is_apart = |it: &PathId| self.state.is_in_nested_environment(group, it);
        let later = self.state.apps_in(group).filter(|it| !it.removing && !kept.contains(&it.id));
        let later = later.filter(|it| !is_apart(&PathId::from(&it.id)));
        let mut targets = Targets::of(later.map(|it| Target::Removed(it.id.clone())).collect());
        let then = then.iter().filter(|it| !is_apart(&PathId::from(&it.spec.id)));
        targets.apps.extend(then.map(|it| Target::Spec(Box::new(it.spec.clone()), None)));
        let inside = self.state.groups.values().filter(|it| group.covers(it.id.as_str()) && !is_apart(&it.id));
        targets.groups = inside.map(|it| (it.id.clone(), it.at(version).cloned())).collect();
        self.deploy(Targets { cause: Cause::Rollback { repins: false }, ..targets }, force)
    }

    pub(crate) fn remove_group(&mut self, group: &PathId, force: bool) -> Result<(), Rejected> {
        self.check_group(group)?;
        self.deploy(self.removal_targets(group), force)?;
        self.end_environments_in(group);
        Ok(())
    }

    /// Returns targets that remove a group and its contents.
    pub(crate) fn removal_targets(&self, group: &PathId) -> Targets {
        let apps = self.state.apps_in(group).filter(|it| !it.removing);
        let mut targets = Targets::of(apps.map(|it| Target::Removed(it.id.clone())).collect());
        let inside = self.state.groups().filter(|it| group.covers(it.id.as_str()));
        targets.groups = inside.map(|it| (it.id.clone(), None)).collect();
        targets
    }

    fn check_group(&self, group: &PathId) -> Result<(), Rejected> {
        if self.state.has_group(group) { Ok(()) } else { Err(Rejected::NoGroup { group: group.clone() }) }
    }
}
