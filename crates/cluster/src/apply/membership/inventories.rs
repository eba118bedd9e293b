//! Brings a restored cluster up to date with what its agents run. See [`crate::restored`].

use crate::apply::Applier;
use crate::apply::membership::adopt::AdoptedBy;
use crate::apply::targets::{Cause, Target, Targets};
use crate::command::{Adoption, Rejected};
use crate::event::Event;
use crate::state::format_version::SURVIVING_SHARERS;
use crate::state::restore::Restore;
use model::protocol::{AdoptableOrphan, Inventory, Observation, ObservedState};
use model::{AppId, Instance, NodeId, RetentionReason, UnassignedContainer, Version};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Applier<'_> {
    pub(crate) fn record_inventory(
        &mut self,
        id: &NodeId,
        unassigned: &[UnassignedContainer],
        inventory: Option<Inventory>,
    ) -> Result<(), Rejected> {
        let node = self.node(id)?;
        let is_needed = self.state.needs_inventory(&node, inventory.as_ref());
        match self.update_orphans(id, unassigned) {
            Err(Rejected::NoChange) if is_needed => self.event(Event::OrphansChanged { node: id.clone() }),
            result => result?,
        }
        for (volume, used) in inventory.iter().flat_map(|it| &it.volumes) {
            self.regain_volume(&used.app, *volume, id);
            if self.state.is_left_behind(&node, &used.app, *volume) {
                self.record_volume(&used.app, *volume, id);
                self.retain_volume(*volume, RetentionReason::NodeRejoined);
            }
        }
        if !self.state.expects_inventory(&node) {
            return Ok(());
        }
        let (agent, now, inventory) = (node.description.agent, self.now(), inventory.map(Arc::new));
        let Some(restore) = self.restore_mut() else { return Ok(()) };
        restore.unreported.remove(&agent);
        restore.reported.insert(agent);
        restore.first_report.get_or_insert(now);
        if let Some(inventories) = &mut restore.inventories {
            inventories.extend(inventory.map(|it| (agent, it)));
            return Ok(());
        }
        let mut apps: BTreeSet<AppId> =
            node.reservations.iter().filter_map(|it| Some(self.state.reservation(*it)?.app.clone())).collect();
        apps.extend(inventory.iter().flat_map(|it| it.volumes.values()).map(|it| it.app.clone()));
        self.catch_up(&inventory.map(|it| (id.clone(), it)).into_iter().collect(), &apps);
        Ok(())
    }

    /// Applies the collected inventories and lets the leader plan again. Returns whether it did.
    pub(crate) fn finish_restore(&mut self) -> bool {
        if !self.state.can_finish_restore(self.now()) {
            return false;
        }
        let by_agent = self.restore_mut().and_then(|it| it.inventories.take()).unwrap_or_default();
        let of_node =
            |node: &Arc<model::Node>| Some((node.id().clone(), by_agent.get(&node.description.agent)?.clone()));
        let inventories: BTreeMap<NodeId, Arc<Inventory>> = self.state.nodes.values().filter_map(of_node).collect();
        let mut apps: BTreeSet<AppId> = self.state.reservations().map(|it| it.app.clone()).collect();
        apps.extend(inventories.values().flat_map(|it| it.volumes.values()).map(|it| it.app.clone()));
        self.catch_up(&inventories, &apps);
        true
    }

    pub(crate) fn restore_mut(&mut self) -> Option<&mut Restore> {
        self.state.restore.as_mut().map(Arc::make_mut)
    }

    /// Applies inventories, and then checks the volumes of `apps`.
    fn catch_up(&mut self, inventories: &BTreeMap<NodeId, Arc<Inventory>>, apps: &BTreeSet<AppId>) {
        let (mut survivors, mut sharers) = (Vec::new(), Vec::new());
        for (node, inventory) in inventories {
            self.note_used_volumes(node, inventory);
            self.remove_replaced_instances(node, inventory);
            for survivor in &inventory.survivors {
                if let Some(spec) = survivor.assignment.spec.as_ref().filter(|_| self.is_in_known_place(survivor)) {
                    self.note_changed_secrets(spec, &survivor.assignment.hints);
                }
                if !survivor.assignment.shared.is_empty() {
                    sharers.push((node.clone(), survivor.clone()));
                }
                if self.may_adopt_unasked(node, survivor) {
                    survivors.push((node.clone(), survivor.clone()));
                }
            }
        }
        self.adopt_survivors(Adoption::by_app(survivors));
        for app in apps {
            self.reconcile_volumes(app);
        }
        if self.state.supports(SURVIVING_SHARERS) {
            self.reconcile_sharers(&sharers);
            sharers.retain(|(node, sharer)| self.may_adopt_unasked(node, sharer));
            self.adopt_survivors(Adoption::by_app(sharers));
        }
    }

    /// Removes the backup's instances that no longer have a container.
    fn remove_replaced_instances(&mut self, node: &NodeId, inventory: &Inventory) {
        let Some(node) = self.state.nodes.get(node) else { return };
        let is_gone = |it: &&Arc<Instance>| self.state.predates_restore(it) && !inventory.containers.contains(&it.id);
        let gone: Vec<Arc<Instance>> = self.state.instances_on(node).filter(is_gone).map(Arc::clone).collect();
        for instance in gone {
            let (checks_version, seen) = (Version::default(), ObservedState::Removed);
            self.observe(
                &instance,
                Observation {
                    instance: instance.id,
                    checks_version,
                    trial: None,
                    seen,
                    evidence: None,
                    volume_missing: false,
                },
            );
        }
    }

    /// Returns whether the backup has the survivor's environment, if it is in one. Without that record, a preview's
    /// service names would lead to the apps that it was copied from.
    fn is_in_known_place(&self, survivor: &AdoptableOrphan) -> bool {
        survivor.assignment.hints.environment.as_ref().is_none_or(|it| self.state.environment(it).is_some())
    }

    /// A job's container is left to finish, because the run that it belongs to is not on record.
    fn may_adopt_unasked(&self, node: &NodeId, survivor: &AdoptableOrphan) -> bool {
        let orphan = self.state.nodes.get(node).and_then(|it| it.orphans.get(&survivor.seen.instance));
        let is_unsaved = orphan.is_some_and(|it| it.reason == model::OrphanReason::Unsaved && !it.pending_removal);
        let is_job = survivor.assignment.spec.as_ref().is_none_or(|it| it.policy.is_job());
        is_unsaved && !is_job && self.is_in_known_place(survivor)
    }

    /// Adopts as many apps as possible. One may need a route, port or path that another gives up, so rejected apps are
    /// tried again. The containers of the rest stay orphans.
    fn adopt_survivors(&mut self, mut left: BTreeMap<AppId, Vec<Adoption>>) {
        loop {
            let n_before = left.len();
            let mut route_owners = BTreeSet::new();
            left.retain(|app, adoptions| match self.adopt(app, adoptions.clone(), AdoptedBy::Restore) {
                Ok(()) => false,
                Err(rejected) => {
                    if let Rejected::RouteTaken { owner, .. } = rejected {
                        route_owners.insert(owner);
                    }
                    true
                }
            });
            if left.len() == n_before && !route_owners.iter().any(|it| self.release_routes(it)) {
                return;
            }
        }
    }

    /// Takes the routes from an app that runs nothing, because a newer container serves one of them. Returns whether
    /// it did.
    fn release_routes(&mut self, id: &AppId) -> bool {
        let Some(app) = self.state.live_app(id).filter(|it| it.instances.is_empty()) else { return false };
        let mut spec = app.current.spec.clone();
        spec.policy.settings.clear_routes();
        if spec == app.current.spec {
            return false;
        }
        let mut targets = Targets::of(vec![Target::Spec(Box::new(spec), None)]);
        targets.cause = Cause::CatchUp { supersedes: false };
        targets.jobs.incidental.insert(id.clone());
        self.deploy(targets, true).is_ok()
    }
}
