//! Containers that no assignment covers become instances of their app again, as they run.
//!
//! Nothing is started for it, and none of them is stopped. What they run is the app's definition from then on, unless it has
//! got a newer one since: whoever is restored from yesterday goes on with today.

use crate::apply::Changing;
use crate::apply::deployments::deploy::{Target, Targets};
use crate::apply::execute::Seat;
use crate::command::{Adopted, Adoption, Rejected, Terms};
use model::pattern::Patterns;
use model::protocol::Seen;
use model::{AppId, AppSpec, AppVersion, Instance, InstanceId, Node, Timestamp, VolumeRole};
use std::sync::Arc;

impl Changing<'_> {
    pub(crate) fn adopt(&mut self, id: &AppId, adoptions: Vec<Adoption>) -> Result<(), Rejected> {
        for (spec, it) in adoptions.iter().flat_map(|all| all.orphans.iter().map(|it| (&all.spec, it))) {
            let refuse = |why: String| Rejected::Unadoptable { instance: it.seen.instance, why };
            self.check_adoptable(id, spec, it)?.map_or(Ok(()), |why| Err(refuse(why)))?;
        }
        let newest = adoptions.iter().max_by_key(|it| it.version).ok_or(Rejected::Nothing)?;
        let target = Target::Spec(Box::new(self.definition_with(id, newest, &adoptions)), None);
        if self.is_change(&target) {
            // To go back would end them.
            let terms = Terms { rolls_back: Some(false), ..Terms::default() };
            let mut targets = Targets { terms, ..Targets::of(vec![target]) };
            // The containers are running, so their release command has already succeeded.
            targets.jobs.incidental.insert(id.clone());
            self.deploy(targets, false)?;
        }
        for Adoption { version, spec, orphans } in adoptions {
            let Some(run) = self.version_with(id, version, spec) else { continue };
            for orphan in orphans {
                self.take_in(id, &run, orphan);
            }
        }
        Ok(())
    }

    /// Why a container cannot be an instance of the app; nothing if it can.
    fn check_adoptable(&self, id: &AppId, spec: &AppSpec, it: &Adopted) -> Result<Option<String>, Rejected> {
        let (instance, node) = (it.seen.instance, self.node(&it.node)?);
        let orphan = node.orphans.get(&instance).ok_or(Rejected::NoOrphan { instance })?;
        let runs = |it: &InstanceId| self.state.instances.get(it).is_some_and(|it| it.is_running());
        let taken = it.ports.iter().zip(spec.run.host_ports()).find_map(|(port, (_, protocol))| {
            node.port_holder(*port, protocol).filter(runs).map(|holder| format!("its port {port} is {holder}'s"))
        });
        let place = it.reservation.and_then(|it| self.state.reservations.get(&it));
        let is_others = place.is_some_and(|it| {
            it.app != *id || it.node != *node.id() || !it.is_attached() || it.role == VolumeRole::Fallback
        });
        Ok(if node.is_lost() {
            Some(format!("node {} is lost", node.id()))
        } else if orphan.doomed {
            Some("somebody has ordered that it be removed".to_owned())
        } else if !matches!(it.seen.seen, Seen::Running { .. }) {
            Some("it does not run".to_owned())
        } else if orphan.app != id.as_str() || spec.id != *id || it.ports.len() != spec.run.host_ports().count() {
            Some("what its agent remembers is of something else".to_owned())
        } else if is_others || place.and_then(|it| it.holder).as_ref().is_some_and(runs) {
            Some("its volumes are not its own any more".to_owned())
        } else {
            taken
        })
    }

    /// What the app is to be: as the newest of them is defined, unless it is newer itself; and as many as ran together.
    /// What was launched later took the places of some of them, and is not needed beside them.
    fn definition_with(&self, id: &AppId, newest: &Adoption, all: &[Adoption]) -> AppSpec {
        let orphans = || all.iter().flat_map(|it| &it.orphans);
        let (n, last) = (orphans().count(), orphans().map(|it| it.seen.instance).max());
        let Some(app) = self.state.live_app(id) else { return AppSpec { instances: n as u32, ..newest.spec.clone() } };
        // One that is adopted after others is not the last of them.
        let gap = self.state.gaps.iter().find(|gap| last.is_some_and(|it| gap.has(it)));
        let is_before = |it: InstanceId| gap.map_or(Some(it) < last, |gap| it.index() < gap.until);
        let ran_beside = |it: &&Arc<Instance>| it.is_wanted() && is_before(it.id);
        let n = (n + self.state.instances_of(app).filter(ran_beside).count()) as u32;
        let instances = n.max(app.current.spec.instances);
        if app.current.configured >= newest.version {
            return AppSpec { instances, ..app.current.spec.clone() };
        }
        let same = app.versions.values().rev().find(|it| self.state.told(&it.spec.run) == newest.spec.run);
        let run = same.map_or(&newest.spec.run, |it| &it.spec.run).clone();
        AppSpec { id: id.clone(), instances, run, policy: newest.spec.policy.clone() }
    }

    /// The app's version whose instances run this. One that nobody knows was there before the wanted one.
    fn version_with(&mut self, id: &AppId, version: Timestamp, spec: AppSpec) -> Option<Arc<AppVersion>> {
        let app = self.state.live_app(id)?;
        let known = std::iter::once(&app.current).chain(app.versions.values().rev());
        if let Some(known) = known.into_iter().find(|it| self.state.told(&it.spec.run) == spec.run) {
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

    fn take_in(&mut self, id: &AppId, version: &AppVersion, orphan: Adopted) {
        let Adopted { node, ports, reservation, seen } = orphan;
        let instance = seen.instance;
        // Nodes that share an engine have it on their lists as well.
        let listed: Vec<Arc<Node>> =
            self.state.nodes.values().filter(|it| it.orphans.contains_key(&instance)).map(Arc::clone).collect();
        for it in listed {
            self.forget_orphan(it.id(), instance);
        }
        let (Some(app), Some(node)) = (self.state.apps.get(id), self.state.nodes.get(&node)) else { return };
        let (app, node) = (app.as_ref().clone(), node.as_ref().clone());
        let extra_bytes = version.spec.volume_bytes();
        let instance = self.seat(app, version, node, Seat { id: instance, ports, reservation, extra_bytes });
        self.observe(&instance, seen);
    }
}
