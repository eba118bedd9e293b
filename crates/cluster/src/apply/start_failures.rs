//! Tracks start successes and failures per node and app, to steer placement away from faulty nodes.

use super::Applier;
use crate::event::Event;
use crate::state::format_version::{MISSING_VOLUMES, NEVER_HEALTHY};
use model::{
    App, Condition, Instance, InstanceId, MIN_FAILED_APPS, Node, NodeId, Reservation, StartFailureCause, StartFailures,
    Trust,
};
use std::sync::Arc;

impl Applier<'_> {
    /// Records a failed start.
    pub(super) fn record_start_failure(&mut self, instance: &Instance, cause: StartFailureCause, words: &str) {
        if instance.condition != Condition::Staging {
            return;
        }
        let now = self.now();
        if let Some(app) = self.state.apps.get(&instance.app) {
            let mut app = App::clone(app);
            app.avoided_nodes.record_failure(&instance.node, instance.run, now);
            self.put_app(app);
        }
        self.update_node_trust(&instance.node, |trouble| {
            trouble.record_failure(cause, words, now);
            if trouble.trial == Some(instance.id) {
                trouble.start_cooldown(now);
            }
        });
        // The volume has no data yet, so it need not tie the app to this node. An instance that timed out may have run,
        // though.
        let is_unused = |volume: &&Arc<Reservation>| {
            let mut users = self.state.sharing_instances(volume).map(|sharer| sharer.id).chain(volume.holder);
            cause != StartFailureCause::Time && volume.unused && users.all(|user| user == instance.id)
        };
        let mounted = instance.mounted_reservations().filter_map(|id| self.state.reservations.get(&id));
        for volume in mounted.filter(is_unused).map(|volume| volume.id).collect::<Vec<InstanceId>>() {
            self.mark_reservation_for_deletion(volume);
        }
    }

    /// Records a health check failure. If a check never passed, the node may be at fault, for example through broken
    /// container networking. Without this, every replacement would land on the capacity just freed there.
    pub(super) fn record_unhealthy(&mut self, instance: &Instance) {
        if self.state.supports(NEVER_HEALTHY) && instance.checks.iter().any(|it| it.first_success.is_none()) {
            // The replacement may have to wait until this instance has stopped.
            let ended = self.now().plus_ms(self.state.kill_grace_ms(instance));
            self.change_app(&instance.app, |app| {
                app.avoided_nodes.record_never_healthy(&instance.node, instance.run, ended);
            });
        }
    }

    /// Marks an instance's volumes as possibly holding data.
    pub(super) fn mark_volume_used(&mut self, instance: &Instance) {
        for id in instance.mounted_reservations() {
            if let Some(place) = self.state.reservations.get(&id).filter(|place| place.unused) {
                let used = Reservation { unused: false, ..Reservation::clone(place) };
                self.state.reservations.insert(id, Arc::new(used));
            }
        }
    }

    /// Records a successful start. It counts in favor of this node and against nodes where the same version failed to
    /// start.
    pub(super) fn record_start(&mut self, instance: &Instance) {
        let now = self.now();
        if self.state.nodes.get(&instance.node).is_some_and(|it| it.trouble.is_some()) {
            self.update_node_trust(&instance.node, |it| it.record_start(now));
        }
        self.mark_volume_used(instance);
        for id in instance.mounted_reservations() {
            if self.state.supports(MISSING_VOLUMES)
                && let Some(volume) = self.state.reservations.get_mut(&id)
            {
                Arc::make_mut(volume).has_data = true;
            }
        }
        let n_nodes = self.state.nodes.len();
        let Some(app) = self.state.apps.get(&instance.app).filter(|it| !it.avoided_nodes.0.is_empty()) else { return };
        let mut app = App::clone(app);
        let reported = app.avoided_nodes.record_start(&instance.node, instance.run, n_nodes);
        self.put_app(app);
        for node in reported {
            // If more than half of the nodes would be suspended, the fault lies elsewhere.
            let may_rest = (self.state.lookups.in_cooldown.len() + 1) * 2 <= n_nodes;
            self.update_node_trust(&node, |trouble| {
                trouble.witnesses.insert(instance.app.clone());
                if trouble.cooldowns == 0 && trouble.witnesses.len() >= MIN_FAILED_APPS && may_rest {
                    trouble.start_cooldown(now);
                }
            });
        }
    }

    /// Frees a node's trial slot if this instance held it.
    pub(super) fn end_trial(&mut self, instance: &Instance) {
        let node = self.state.nodes.get(&instance.node);
        if node.and_then(|it| it.trouble.as_ref()).is_some_and(|it| it.trial == Some(instance.id)) {
            self.update_node_trust(&instance.node, |it| it.trial = None);
        }
    }

    /// Updates a node's start failure record.
    fn update_node_trust(&mut self, id: &NodeId, change: impl FnOnce(&mut StartFailures)) {
        let Some(node) = self.state.nodes.get(id) else { return };
        let mut trouble = node.trouble.as_deref().cloned().unwrap_or_default();
        change(&mut trouble);
        let trouble = Some(trouble).filter(|it| *it != StartFailures::default()).map(Arc::new);
        let is_news = node.trust(self.now()) != trouble.as_ref().map_or(Trust::Full, |it| it.trust(self.now()));
        let node = Node { trouble, ..Node::clone(node) };
        self.put_node(node.clone());
        if is_news {
            self.event(Event::NodeTrustChanged { node: Arc::new(node) });
        }
    }
}
