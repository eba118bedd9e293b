//! Removes pruned apps in the last step of their deployment, so that they serve until their replacements are healthy.
//!
//! Until then such an app is held like any other that waits for its step, and keeps the routes that a new app claims. If
//! the deployment ends early for any reason, the app stays.

use super::versions::held_at;
use crate::apply::Applier;
use crate::apply::targets::{Target, Targets};
use crate::state::external_volumes::exclusive;
use model::{AppId, AppSpec, Change, DeploymentId, HostPortSpec, PathId, Version};
use std::collections::{BTreeMap, BTreeSet};

impl Applier<'_> {
    /// Returns the removed apps that keep running until the other changes are done.
    pub(super) fn deferred_removals(&self, targets: &Targets) -> BTreeSet<AppId> {
        if !targets.cause.removes_last() {
            return BTreeSet::new();
        }
        let removed = targets.apps.iter().filter(|target| matches!(target, Target::Removed(_)));
        let removed = removed.filter_map(|target| self.state.live_app(target.app()));
        let (jobs, apps): (Vec<_>, Vec<_>) = removed.partition(|app| self.state.release_owner(&app.id).is_some());
        let is_in_the_way = |old: &AppSpec| {
            let is_new_conflict = |new: &AppSpec| {
                let before = self.state.live_app(&new.id);
                conflicts(old, new) && !before.is_some_and(|app| conflicts(old, &app.current.spec))
            };
            targets.apps.iter().filter_map(Target::spec).any(is_new_conflict)
        };
        let waiting = apps.into_iter().filter(|app| !is_in_the_way(&app.current.spec));
        let mut deferred: BTreeSet<AppId> = waiting.map(|app| app.id.clone()).collect();
        for job in jobs {
            if job.id.release_owner().is_some_and(|owner| deferred.contains(&owner)) {
                deferred.insert(job.id.clone());
            }
        }
        deferred
    }

    /// Lets the apps keep the routes that the new definitions claim. It must run before those are stored.
    pub(super) fn hold_routes(&mut self, deferred: &BTreeSet<AppId>, targets: &[Target]) {
        if deferred.is_empty() {
            return;
        }
        let claims = targets.iter().filter_map(Target::spec).flat_map(|spec| self.state.declared_routes(spec));
        let names: BTreeSet<String> = claims.map(|(name, ..)| name).collect();
        for name in names {
            let winner = self.state.routes.claims(&name).next().map(|claim| claim.app.clone());
            if let Some(app) = winner.filter(|app| deferred.contains(app)) {
                self.state.hold_route(name, &app);
            }
        }
    }

    /// Locks an app for a later removal, and returns that change.
    pub(super) fn defer_removal(
        &mut self,
        id: &AppId,
        deployment: DeploymentId,
        aims: &BTreeMap<AppId, Option<Version>>,
    ) -> Option<(AppId, Change)> {
        let app = self.state.live_app(id)?;
        let (held, change) = (held_at(app, aims.get(id)), Change::removal(&app.current));
        self.change_app(id, |app| (app.deployment, app.held) = (Some(deployment), Some(held)));
        Some((id.clone(), change))
    }

    /// Starts to remove an app.
    pub(super) fn begin_removal(&mut self, id: &AppId, deployment: DeploymentId) {
        let instances = self.state.app(id).map(|app| app.instances.clone()).unwrap_or_default();
        for instance in instances {
            self.expedite_stop(instance);
        }
        self.change_app(id, |app| (app.removing, app.held, app.deployment) = (true, None, Some(deployment)));
    }
}

/// Returns whether two apps cannot exist side by side: one's path is inside the other's, or they need the same external
/// volume or host port.
fn conflicts(old: &AppSpec, new: &AppSpec) -> bool {
    let contains = |outer: &AppSpec, inner: &AppSpec| PathId::from(&outer.id).contains(inner.id.as_str());
    let shares_volume = exclusive(old).any(|volume| exclusive(new).any(|other| other == volume));
    let shares_port = old.run.host_ports().any(|(port, protocol)| {
        matches!(port, HostPortSpec::Fixed(_))
            && new.run.host_ports().any(|(other, other_protocol)| other == port && protocol.overlaps(other_protocol))
    });
    contains(old, new) || contains(new, old) || shares_volume || shares_port
}
