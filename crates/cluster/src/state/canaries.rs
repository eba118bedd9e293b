//! Queries on canaries.

use crate::state::State;
use crate::state::format_version::{CANARIES, OPERATIONS};
use model::{App, AppId, AppSpec, AppVersion, Canary, CanaryPolicy, ClusterTime, DeploymentId, PathId, Version};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A canary whose step has its weight and awaits a verdict.
#[derive(Clone, Copy, Debug)]
pub struct ObservedCanary<'a> {
    pub deployment: DeploymentId,
    pub app: &'a AppId,
    pub canary: &'a Canary,
    /// When the observation began. Earlier requests must not count, and a verdict must name this time.
    pub since: ClusterTime,
}

impl State {
    /// Returns an app's canary, if it has begun and not ended.
    pub fn running_canary(&self, app: &App) -> Option<&Canary> {
        self.change_of(app)?.running_canary()
    }

    /// Returns the canaries that await a verdict. Those of paused deployments do not.
    pub fn observed_canaries(&self) -> impl Iterator<Item = ObservedCanary<'_>> {
        self.active_deployments().filter(|it| it.paused.is_none()).flat_map(move |deployment| {
            deployment.changes.iter().filter_map(move |(app, change)| {
                let canary = change.running_canary().filter(|_| !self.is_waiting(model::OperationKind::Canary, app))?;
                Some(ObservedCanary { deployment: deployment.id, app, canary, since: canary.observed_since()? })
            })
        })
    }

    /// Returns the canary settings that apply to a definition. An environment has no live traffic to judge by.
    pub(crate) fn canary_policy(&self, spec: &AppSpec) -> Option<CanaryPolicy> {
        let policy = spec.canary_policy().filter(|_| self.supports(CANARIES) && spec.instances > 0)?;
        self.environment_of(&PathId::from(&spec.id)).is_none().then_some(policy)
    }

    /// Returns the version with which a sleeping app last served, if a canary can be compared with it. The deployment
    /// wakes both versions.
    pub(crate) fn sleeping_baseline<'a>(&self, app: &'a App, last: Option<Version>) -> Option<&'a Arc<AppVersion>> {
        let last = app.versions.get(&last?).filter(|_| app.sleep.is_some() && self.supports(OPERATIONS))?;
        let has_failed = app.origins.get(&last.configured).is_some_and(|origin| origin.failed.is_some());
        let has_volumes = last.spec.is_resident() || last.spec.is_sharer();
        (last.spec.run != app.current.spec.run && last.spec.instances > 0 && !has_failed && !has_volumes)
            .then_some(last)
    }

    /// Returns the version that a canary of `spec` would be compared with: the one with the most healthy instances.
    /// There is none if no instance is healthy, or if one already runs these containers.
    pub(crate) fn canary_baseline<'a>(&self, app: &'a App, spec: &AppSpec) -> Option<&'a Arc<AppVersion>> {
        let mut healthy: BTreeMap<Version, usize> = BTreeMap::new();
        for (_, members, one) in self.kinds(&app.id) {
            if one.is_desired() && app.is_instance_healthy(one) && !self.is_unreachable(one) {
                let version = app.policy_version(one).filter(|it| it.spec.run != spec.run)?;
                *healthy.entry(version.version).or_default() += members.ids().len();
            }
        }
        let (version, _) = healthy.into_iter().max_by_key(|(_, n)| *n)?;
        // Its volumes could not be launched again.
        app.versions.get(&version).filter(|it| !it.spec.is_resident() && !it.spec.is_sharer())
    }
}
