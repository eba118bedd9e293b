//! Adoption: turns running orphans back into instances of their app without restarting them.
//!
//! Their definition becomes the app's definition unless the app has a newer one. A cluster restored from an older
//! backup thus catches up with the running containers.

use crate::apply::Applier;
use crate::apply::execute::Allocation;
use crate::apply::targets::{Cause, Target, Targets};
use crate::command::{Adoption, DeploymentOptions, OrphanToAdopt, Rejected};
use crate::state::format_version::MISSING_VOLUMES;
use model::pattern::Patterns;
use model::protocol::ObservedState;
use model::{App, AppId, AppSpec, AppVersion, Instance, InstanceId, Node, StopReason, Timestamp, VolumeRole};
use std::sync::Arc;

/// Who asked for an adoption.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AdoptedBy {
    User,
    /// A restored cluster adopts the instances that its agents report, even if they have exited since.
    Restore,
}

impl Applier<'_> {
    pub(crate) fn adopt(&mut self, id: &AppId, adoptions: Vec<Adoption>, by: AdoptedBy) -> Result<(), Rejected> {
        let newest = adoptions.iter().max_by_key(|it| it.version).ok_or(Rejected::NoChange)?;
        let last = adoptions.iter().flat_map(|it| &it.orphans).map(|it| it.seen.instance).max();
        let gap = self.state.gaps.iter().find(|gap| last.is_some_and(|it| gap.contains(it)));
        // From this log entry on, the cluster launched instances without knowing of the orphans.
        let unknown_since = gap.map_or_else(|| last.map_or(0, |it| it.index() + 1), |gap| gap.until);
        for (spec, it) in adoptions.iter().flat_map(|all| all.orphans.iter().map(|it| (&all.spec, it))) {
            if let Some(why) = self.adoption_obstacle(id, spec, it, by, unknown_since)? {
                return Err(Rejected::Unadoptable { instance: it.seen.instance, why });
            }
        }
        let tracks_volumes = self.state.supports(MISSING_VOLUMES);
        let is_catching_up = by == AdoptedBy::Restore;
        // A paused deployment would keep the app at the count that it had in the backup.
        let takes_over = is_catching_up && self.state.live_app(id).is_some_and(|it| it.deployment.is_some());
        let target = Target::Spec(Box::new(self.adopted_definition(id, newest, &adoptions)), None);
        if self.is_change(&target) || takes_over {
            // A rollback would stop the adopted containers.
            let options = DeploymentOptions { rolls_back: Some(false), ..DeploymentOptions::default() };
            let cause = if is_catching_up {
                Cause::CatchUp { supersedes: takes_over }
            } else if tracks_volumes {
                Cause::Adoption
            } else {
                Cause::Change
            };
            let mut targets = Targets { cause, options, ..Targets::of(vec![target]) };
            // The containers are running, so their release command has already succeeded.
            targets.jobs.incidental.insert(id.clone());
            self.deploy(targets, is_catching_up)?;
        }
        let mut added_volumes = Vec::new();
        for Adoption { version, spec, orphans } in adoptions {
            let Some(run) = self.adopted_version(id, version, spec) else { continue };
            for orphan in orphans {
                if tracks_volumes {
                    self.note_changed_secrets(&run.spec, &orphan.hints);
                    if self.take_over_volume(id, &orphan, run.spec.volume_bytes()) {
                        added_volumes.extend(orphan.reservation);
                    }
                }
                self.adopt_orphan(id, &run, orphan);
            }
        }
        if tracks_volumes {
            self.retire_replaced_volumes(id, &added_volumes);
            self.stop_surplus(id, unknown_since);
        }
        if is_catching_up {
            self.pause_unfinished_update(id);
        }
        Ok(())
    }

    /// Returns why a container cannot be adopted, or `None` if it can.
    fn adoption_obstacle(
        &self,
        id: &AppId,
        spec: &AppSpec,
        it: &OrphanToAdopt,
        by: AdoptedBy,
        unknown_since: u64,
    ) -> Result<Option<String>, Rejected> {
        let (instance, node) = (it.seen.instance, self.node(&it.node)?);
        let orphan = node.orphans.get(&instance).ok_or(Rejected::NoOrphan { instance })?;
        let runs = |it: &InstanceId| self.state.instances.get(it).is_some_and(|it| it.is_running());
        let taken = it.ports.iter().zip(spec.run.host_ports()).find_map(|(port, (_, protocol))| {
            node.port_holder(*port, protocol)
                .filter(runs)
                .map(|holder| format!("its port {port} is in use by {holder}"))
        });
        let volume_obstacle = if self.state.supports(MISSING_VOLUMES) {
            self.volume_obstacle(id, it, unknown_since)
        } else {
            let place = it.reservation.and_then(|it| self.state.reservations.get(&it));
            let is_others = place.is_some_and(|it| {
                it.app != *id || it.node != *node.id() || !it.is_attached() || it.role == VolumeRole::Fallback
            });
            let is_held = place.and_then(|it| it.holder).as_ref().is_some_and(runs);
            (is_others || is_held).then_some("its volumes have been reassigned")
        };
        Ok(if node.is_lost() {
            Some(format!("node {} is lost", node.id()))
        } else if orphan.pending_removal {
            Some("it is marked for removal".to_owned())
        } else if by == AdoptedBy::User && !matches!(it.seen.seen, ObservedState::Running { .. }) {
            Some("it is not running".to_owned())
        } else if orphan.app != id.as_str() || spec.id != *id || it.ports.len() != spec.run.host_ports().count() {
            Some("its agent's saved assignment does not match the container".to_owned())
        } else {
            volume_obstacle.map(str::to_owned).or(taken)
        })
    }

    /// Returns the app's definition after adoption: the newest among the orphans and the app. The count covers the
    /// instances that ran together. Instances launched later were replacements and are not counted.
    fn adopted_definition(&self, id: &AppId, newest: &Adoption, all: &[Adoption]) -> AppSpec {
        let orphans = || all.iter().flat_map(|it| &it.orphans);
        let last = orphans().max_by_key(|it| it.seen.instance);
        // An instance that was replaced while its node was unreachable may still run beside its successor.
        let mut most = last.and_then(|it| it.hints.instances).unwrap_or(u32::MAX);
        let is_single = newest.spec.backing_service().is_some() && !newest.spec.is_replicated();
        if is_single && self.state.supports(MISSING_VOLUMES) {
            most = 1;
        }
        let (n, last) = (orphans().count(), last.map(|it| it.seen.instance));
        let Some(app) = self.state.live_app(id) else {
            return AppSpec { instances: (n as u32).min(most), ..newest.spec.clone() };
        };
        // Orphans may be adopted in batches, so use the end of the gap if there is one.
        let gap = self.state.gaps.iter().find(|gap| last.is_some_and(|it| gap.contains(it)));
        let is_before = |it: InstanceId| gap.map_or(Some(it) < last, |gap| it.index() < gap.until);
        let ran_beside = |it: &&Arc<Instance>| it.is_desired() && is_before(it.id);
        let n = (n + self.state.instances_of(app).filter(ran_beside).count()) as u32;
        let instances = n.min(most).max(app.instance_count());
        if app.current.configured >= newest.version {
            return AppSpec { instances, ..app.current.spec.clone() };
        }
        let same = app.versions.values().rev().find(|it| self.state.resolve_run_spec(&it.spec.run) == newest.spec.run);
        let run = same.map_or(&newest.spec.run, |it| &it.spec.run).clone();
        let mut policy = newest.spec.policy.clone();
        // An import puts its snapshot into the assignment, not into the definition.
        let own_data = &app.current.spec.policy.settings.data_snapshot;
        if self.state.supports(MISSING_VOLUMES) && policy.settings.data_snapshot != *own_data {
            policy.settings.data_snapshot = own_data.clone();
        }
        AppSpec { id: id.clone(), instances, run, policy }
    }

    /// Stops the app's surplus instances, so that the planner stops no orphan: first those that were launched in place of
    /// the orphans, and then the oldest, which the orphans had replaced.
    fn stop_surplus(&mut self, id: &AppId, unknown_since: u64) {
        let Some(app) = self.state.live_app(id) else { return };
        let desired = self.state.instances_of(app).filter(|it| it.is_desired()).cloned();
        let (replacements, mut others): (Vec<_>, Vec<_>) = desired.partition(|it| it.id.index() >= unknown_since);
        // An update replaces outdated instances within its own limits.
        others.retain(|it| it.run == app.current.run);
        let n_surplus = (replacements.len() + others.len()).saturating_sub(app.instance_count() as usize);
        for instance in replacements.iter().rev().chain(&others).take(n_surplus) {
            self.stop(instance, StopReason::Surplus);
        }
    }

    /// Pauses the app's deployment if it would stop an instance, as a restore does with every deployment in progress.
    fn pause_unfinished_update(&mut self, id: &AppId) {
        let Some(deployment) = self.state.live_app(id).and_then(|it| self.state.deployment(it.deployment?)) else {
            return;
        };
        let would_stop = |app: &Arc<App>| {
            let is_outdated = |it: &Arc<Instance>| it.is_desired() && it.run != app.current.run;
            app.removing || self.state.instances_of(app).any(is_outdated)
        };
        if deployment.changes.keys().filter_map(|it| self.state.app(it)).any(would_stop) {
            // Cannot fail: the deployment is active.
            let _ = self.pause(deployment.id);
        }
    }

    /// Returns the app version with this run spec. An unknown spec is inserted as an older version.
    fn adopted_version(&mut self, id: &AppId, version: Timestamp, spec: AppSpec) -> Option<Arc<AppVersion>> {
        let app = self.state.live_app(id)?;
        let known = std::iter::once(&app.current).chain(app.versions.values().rev());
        if let Some(known) = known.into_iter().find(|it| self.state.resolve_run_spec(&it.spec.run) == spec.run) {
            return Some(Arc::clone(known));
        }
        let mut name = version;
        while app.versions.contains_key(&name) {
            name = Timestamp(name.0.checked_sub(1)?);
        }
        let patterns = Patterns::default();
        let known = Arc::new(AppVersion { version: name, run: name, configured: name, scaled: name, spec, patterns });
        self.change_app(id, |app| drop(app.versions.insert(name, Arc::clone(&known))));
        Some(known)
    }

    fn adopt_orphan(&mut self, id: &AppId, version: &AppVersion, orphan: OrphanToAdopt) {
        let OrphanToAdopt { node, ports, reservation, shared, seen, .. } = orphan;
        let instance = seen.instance;
        // Nodes that share a Docker daemon all list the orphan.
        let listed: Vec<Arc<Node>> =
            self.state.nodes.values().filter(|it| it.orphans.contains_key(&instance)).map(Arc::clone).collect();
        for it in listed {
            self.forget_orphan(it.id(), instance);
        }
        let allocation =
            Allocation { id: instance, ports, reservation, shared, extra_bytes: version.spec.volume_bytes() };
        if self.state.apps.contains_key(id)
            && let Some(instance) = self.allocate(id, version, &node, allocation)
        {
            self.observe(&instance, seen);
        }
    }
}
