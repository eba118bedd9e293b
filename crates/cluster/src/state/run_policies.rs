//! Which run policies there are, for whom, and how much of their quotas is taken.

use crate::state::State;
use model::{AppId, PathId, RunPolicy, Share};
use std::sync::Arc;

impl State {
    /// Every run policy, by group.
    pub fn run_policies(&self) -> impl Iterator<Item = (&PathId, &Arc<RunPolicy>)> {
        self.run_policies.iter()
    }

    /// The run policy of a group, without those around it.
    pub fn run_policy(&self, path: &PathId) -> Option<&Arc<RunPolicy>> {
        self.run_policies.get(path)
    }

    /// The run policies that hold for an app: all of them together.
    pub(crate) fn run_policies_over(&self, app: &AppId) -> impl Iterator<Item = (&PathId, &Arc<RunPolicy>)> {
        let path = PathId::from(app);
        let around: Vec<PathId> = std::iter::once(path.clone()).chain(path.ancestors()).collect();
        around.into_iter().filter_map(|it| self.run_policies.get_key_value(&it))
    }

    /// What each app in a group takes, as it is defined. It costs a look at each.
    pub fn shares_in(&self, path: &PathId) -> impl Iterator<Item = (&AppId, Share)> {
        let own = self.apps.get(&path.as_app()).filter(|_| !path.is_root()).into_iter();
        let there = own.chain(self.apps_in(path)).filter(|it| !it.removing);
        there.map(|it| (&it.id, Share::of(it.current.spec.instances, &it.current.spec.run.resources)))
    }
}
