//! Queries for run policies and quota usage.

use crate::state::State;
use model::{AppId, PathId, QuotaUsage, RunPolicy};
use std::sync::Arc;

impl State {
    /// Returns all run policies, by group.
    pub fn run_policies(&self) -> impl Iterator<Item = (&PathId, &Arc<RunPolicy>)> {
        self.run_policies.iter()
    }

    /// Returns a group's own run policy, ignoring its ancestors.
    pub fn run_policy(&self, path: &PathId) -> Option<&Arc<RunPolicy>> {
        self.run_policies.get(path)
    }

    /// Returns all run policies that apply to an app.
    pub(crate) fn run_policies_over(&self, app: &AppId) -> impl Iterator<Item = (&PathId, &Arc<RunPolicy>)> {
        let path = PathId::from(app);
        let around: Vec<PathId> = std::iter::once(path.clone()).chain(path.ancestors()).collect();
        around.into_iter().filter_map(|it| self.run_policies.get_key_value(&it))
    }

    /// Returns the quota usage of each app in a group, by definition. Visits every app in it.
    pub fn shares_in(&self, path: &PathId) -> impl Iterator<Item = (&AppId, QuotaUsage)> {
        let own = self.apps.get(&path.as_app()).filter(|_| !path.is_root()).into_iter();
        let there = own.chain(self.apps_in(path)).filter(|it| !it.removing);
        there.map(|it| (&it.id, QuotaUsage::of(it.current.spec.max_instances(), &it.current.spec.run.resources)))
    }
}
