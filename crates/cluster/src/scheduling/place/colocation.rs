//! Keeps the apps that share volumes on one node, and chooses a first node that suits them all.

use super::rules::PlacementRules;
use crate::state::State;
use model::{App, AppId, ClusterTime, Node, NodeId, Reservation, Resources};
use std::collections::BTreeSet;

/// The nodes to which shared volumes restrict an app.
pub(super) struct Restriction {
    nodes: BTreeSet<NodeId>,
    /// Why the other nodes are excluded.
    reason: String,
}

/// The apps that shared volumes keep on one node.
pub(crate) struct Colocated<'a> {
    state: &'a State,
    apps: Vec<(&'a App, PlacementRules<'a>)>,
}

impl Restriction {
    /// Returns the restriction for an app whose own requirements are `rules`, if shared volumes impose one.
    pub(super) fn of(state: &State, app: &App, rules: &PlacementRules<'_>, now: ClusterTime) -> Option<Self> {
        let owners = match state.owners_for(app) {
            Ok(owners) => owners,
            Err(wait) => return Some(Self { nodes: BTreeSet::new(), reason: wait.to_string() }),
        };
        if let Some(volume) = owners.iter().find_map(|owner| owner.volume) {
            return Some(Self::to_node_of(volume));
        }
        if state.active_volumes(app).next().is_some() {
            return None;
        }
        let is_reachable = |volume: &Reservation| state.node(&volume.node).is_some_and(|node| !node.is_lost());
        if let Some(volume) = state.colocated_volumes(&app.id).into_iter().find(|volume| is_reachable(volume)) {
            return Some(Self::to_node_of(volume));
        }
        Colocated::of(state, &app.id, now).first_nodes(rules)
    }

    /// Returns why it excludes a node.
    pub(super) fn obstacle(&self, node: &Node) -> Option<&str> {
        (!self.nodes.contains(node.id())).then_some(self.reason.as_str())
    }

    fn to_node_of(volume: &Reservation) -> Self {
        let reason = format!("it runs with the shared volume of {}, which is on node {}", volume.app, volume.node);
        Self { nodes: BTreeSet::from([volume.node.clone()]), reason }
    }
}

impl<'a> Colocated<'a> {
    pub(crate) fn of(state: &'a State, id: &AppId, now: ClusterTime) -> Self {
        let apps = state.colocated_apps(id).into_values().map(|app| (app, PlacementRules::alone(state, app, now)));
        Self { state, apps: apps.collect() }
    }

    /// Returns why the apps could not all run on a node to which their volumes are moved.
    pub(crate) fn move_obstacle(&self, node: &Node) -> Option<String> {
        let own = |(app, rules): &(&App, PlacementRules<'_>)| {
            Some(format!("{} moves with it: {}", app.id, rules.move_obstacle(node)?))
        };
        self.apps.iter().find_map(own).or_else(|| {
            let is_short = !node.free().covers(&self.needed(node, App::desired_count));
            is_short.then(|| "it lacks the capacity for all apps that share the volume".to_owned())
        })
    }

    /// Returns the nodes for the first volume: those with capacity for all apps, or else those that each app accepts.
    fn first_nodes(&self, rules: &PlacementRules<'_>) -> Option<Restriction> {
        if self.apps.is_empty() {
            return None;
        }
        let is_accepted = |node: &&Node| self.apps.iter().all(|(_, other)| other.move_obstacle(node).is_none());
        let eligible = self.state.nodes().map(AsRef::as_ref).filter(|node| rules.rejection(node).is_none());
        let accepted: Vec<&Node> = eligible.filter(is_accepted).collect();
        let has_room = |node: &&Node| node.free().covers(&self.needed(node, App::instance_count));
        let roomy: Vec<&Node> = accepted.iter().copied().filter(has_room).collect();
        let best = [roomy, accepted].into_iter().find(|nodes| !nodes.is_empty())?;
        let reason = "another node suits all apps that share its volume".to_owned();
        Some(Restriction { nodes: best.into_iter().map(|node| node.id().clone()).collect(), reason })
    }

    /// Returns the resources of all instances, and the disk space of the volumes that a node has not reserved yet.
    fn needed(&self, node: &Node, count: fn(&App) -> u32) -> Resources {
        let mut total = Resources::default();
        for (app, rules) in &self.apps {
            let (each, n) = (&rules.needed_on_reservation, u64::from(count(app)));
            let is_reserved = self.state.active_volumes(app).any(|volume| volume.node == *node.id())
                || app.running_move().is_some_and(|current| current.to == *node.id());
            let volume_bytes = if is_reserved { 0 } else { app.current.spec.volume_bytes() };
            total = total.plus(&Resources {
                cpu_milli: each.cpu_milli.saturating_mul(n),
                memory_bytes: each.memory_bytes.saturating_mul(n),
                disk_bytes: each.disk_bytes.saturating_mul(n).saturating_add(volume_bytes),
            });
        }
        total
    }
}
