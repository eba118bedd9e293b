//! Adoption: turns running orphans back into instances of their app without restarting them.
//!
//! Their definition becomes the app's definition unless the app has a newer one. A cluster restored from an older
//! backup thus catches up with the running containers.

use crate::apply::Applier;
use crate::apply::execute::Allocation;
use crate::apply::targets::{Target, Targets};
use crate::command::{Adoption, DeploymentOptions, OrphanToAdopt, Rejected};
use model::pattern::Patterns;
use model::protocol::ObservedState;
use model::{AppId, AppSpec, AppVersion, Instance, InstanceId, Node, Timestamp, VolumeRole};
use std::sync::Arc;

impl Applier<'_> {
    pub(crate) fn adopt(&mut self, id: &AppId, adoptions: Vec<Adoption>) -> Result<(), Rejected> {
        for (spec, it) in adoptions.iter().flat_map(|all| all.orphans.iter().map(|it| (&all.spec, it))) {
            let refuse = |why: String| Rejected::Unadoptable { instance: it.seen.instance, why };
            self.check_adoptable(id, spec, it)?.map_or(Ok(()), |why| Err(refuse(why)))?;
        }
        let newest = adoptions.iter().max_by_key(|it| it.version).ok_or(Rejected::NoChange)?;
        let target = Target::Spec(Box::new(self.adopted_definition(id, newest, &adoptions)), None);
        if self.is_change(&target) {
            // A rollback would stop the adopted containers.
            let terms = DeploymentOptions { rolls_back: Some(false), ..DeploymentOptions::default() };
            let mut targets = Targets { terms, ..Targets::of(vec![target]) };
            // The containers are running, so their release command has already succeeded.
            targets.jobs.incidental.insert(id.clone());
            self.deploy(targets, false)?;
        }
        for Adoption { version, spec, orphans } in adoptions {
            let Some(run) = self.adopted_version(id, version, spec) else { continue };
            for orphan in orphans {
                self.adopt_orphan(id, &run, orphan);
            }
        }
        Ok(())
    }

    /// Returns why a container cannot be adopted, or `None` if it can.
    fn check_adoptable(&self, id: &AppId, spec: &AppSpec, it: &OrphanToAdopt) -> Result<Option<String>, Rejected> {
        let (instance, node) = (it.seen.instance, self.node(&it.node)?);
        let orphan = node.orphans.get(&instance).ok_or(Rejected::NoOrphan { instance })?;
        let runs = |it: &InstanceId| self.state.instances.get(it).is_some_and(|it| it.is_running());
        let taken = it.ports.iter().zip(spec.run.host_ports()).find_map(|(port, (_, protocol))| {
            node.port_holder(*port, protocol)
                .filter(runs)
                .map(|holder| format!("its port {port} is in use by {holder}"))
        });
        let place = it.reservation.and_then(|it| self.state.reservations.get(&it));
        let is_others = place.is_some_and(|it| {
            it.app != *id || it.node != *node.id() || !it.is_attached() || it.role == VolumeRole::Fallback
        });
        Ok(if node.is_lost() {
            Some(format!("node {} is lost", node.id()))
        } else if orphan.doomed {
            Some("it is marked for removal".to_owned())
        } else if !matches!(it.seen.seen, ObservedState::Running { .. }) {
            Some("it is not running".to_owned())
        } else if orphan.app != id.as_str() || spec.id != *id || it.ports.len() != spec.run.host_ports().count() {
            Some("its agent's saved assignment does not match the container".to_owned())
        } else if is_others || place.and_then(|it| it.holder).as_ref().is_some_and(runs) {
            Some("its volumes have been reassigned".to_owned())
        } else {
            taken
        })
    }

    /// Returns the app's definition after adoption: the newest among the orphans and the app. The count covers the
    /// instances that ran together. Instances launched later were replacements and are not counted.
    fn adopted_definition(&self, id: &AppId, newest: &Adoption, all: &[Adoption]) -> AppSpec {
        let orphans = || all.iter().flat_map(|it| &it.orphans);
        let (n, last) = (orphans().count(), orphans().map(|it| it.seen.instance).max());
        let Some(app) = self.state.live_app(id) else { return AppSpec { instances: n as u32, ..newest.spec.clone() } };
        // Orphans may be adopted in batches, so use the end of the gap if there is one.
        let gap = self.state.gaps.iter().find(|gap| last.is_some_and(|it| gap.contains(it)));
        let is_before = |it: InstanceId| gap.map_or(Some(it) < last, |gap| it.index() < gap.until);
        let ran_beside = |it: &&Arc<Instance>| it.is_desired() && is_before(it.id);
        let n = (n + self.state.instances_of(app).filter(ran_beside).count()) as u32;
        let instances = n.max(app.instance_count());
        if app.current.configured >= newest.version {
            return AppSpec { instances, ..app.current.spec.clone() };
        }
        let same = app.versions.values().rev().find(|it| self.state.resolve_run_spec(&it.spec.run) == newest.spec.run);
        let run = same.map_or(&newest.spec.run, |it| &it.spec.run).clone();
        AppSpec { id: id.clone(), instances, run, policy: newest.spec.policy.clone() }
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
        let OrphanToAdopt { node, ports, reservation, seen } = orphan;
        let instance = seen.instance;
        // Nodes that share a Docker daemon all list the orphan.
        let listed: Vec<Arc<Node>> =
            self.state.nodes.values().filter(|it| it.orphans.contains_key(&instance)).map(Arc::clone).collect();
        for it in listed {
            self.forget_orphan(it.id(), instance);
        }
        let allocation = Allocation { id: instance, ports, reservation, extra_bytes: version.spec.volume_bytes() };
        if self.state.apps.contains_key(id)
            && let Some(instance) = self.allocate(id, version, &node, allocation)
        {
            self.observe(&instance, seen);
        }
    }
}
