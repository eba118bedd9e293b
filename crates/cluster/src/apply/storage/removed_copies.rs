//! Keeps a preview's apps away from the base's data after the preview's own copy of an app is removed.
//!
//! The removed app's name would otherwise lead to its original. The remaining apps get a record that blocks it. Only
//! copying an app from the base again drops the record.

use crate::apply::Applier;
use crate::apply::targets::{Target, Targets};
use crate::state::format_version::GATEWAYS;
use model::gateway::blocked_apps;
use model::{AppId, AppSpec, PathId, Volume};
use std::collections::{BTreeMap, BTreeSet};

impl Applier<'_> {
    /// Blocks the originals of the apps with data that the change removes from an environment.
    pub(crate) fn block_originals(&self, targets: &mut Targets) {
        if !self.state.supports(GATEWAYS) || self.state.environments.is_empty() {
            return;
        }
        let removed = targets.apps.iter().filter(|it| matches!(it, Target::Removed(_)));
        let removed: BTreeSet<AppId> = removed.map(|it| it.app().clone()).collect();
        let mut originals: BTreeMap<&PathId, BTreeSet<AppId>> = BTreeMap::new();
        for app in removed.iter().filter_map(|it| self.state.live_app(it)).filter(|it| has_data(&it.current.spec)) {
            let Some(environment) = self.state.environment_of(&PathId::from(&app.id)) else { continue };
            for original in self.state.base_ids(&app.id).filter(|it| self.state.live_app(it).is_some()) {
                originals.entry(&environment.path).or_default().insert(original);
            }
        }
        for (environment, originals) in originals {
            let remaining = self.state.apps_in(environment).filter(|it| !it.removing && !removed.contains(&it.id));
            // Release jobs are generated from their apps, and are blocked as a whole.
            for app in remaining.filter(|it| self.state.release_owner(&it.id).is_none()) {
                targets.amend(&app.current.spec, |spec| block(spec, originals.iter().cloned()));
            }
        }
        // An earlier version lacks the record. Undoing the removal itself brings the copy back, which hides the original.
        if targets.cause.is_rollback() {
            for target in &mut targets.apps {
                if let Target::Spec(spec, _) = target
                    && let Some(app) = self.state.live_app(&spec.id)
                {
                    block(spec, blocked_apps(&app.current.spec));
                }
            }
        }
    }
}

fn has_data(spec: &AppSpec) -> bool {
    spec.run.volumes.iter().any(|it| matches!(it, Volume::Persistent(_) | Volume::External(_)))
}

fn block(spec: &mut AppSpec, originals: impl Iterator<Item = AppId>) {
    let mut all: Vec<AppId> = blocked_apps(spec).chain(originals).collect();
    all.sort_by(|a, b| a.as_str().cmp(b.as_str()));
    all.dedup();
    if !all.is_empty() {
        spec.policy.preview.blocked_apps = all.into();
    }
}
