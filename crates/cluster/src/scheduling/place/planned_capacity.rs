//! Tracks node capacity while a plan is built.

use crate::state::State;
use crate::state::capacity::{self, CapacityIndex, Load};
use imbl::OrdMap;
use model::{ClusterId, InstanceId, Node, NodeId, Protocol, Resources};
use std::sync::Arc;

/// A copy of the nodes with the plan's own placements allocated.
#[derive(Clone, Debug)]
pub struct PlannedCapacity {
    pub(super) nodes: OrdMap<NodeId, Arc<Node>>,
    pub(super) capacity: CapacityIndex,
    /// The latest placement. It is applied lazily, because usually nothing reads it.
    last: Option<PendingPlacement>,
}

/// A placement that is not applied yet.
#[derive(Clone, Debug)]
struct PendingPlacement {
    node: NodeId,
    resources: Resources,
    ports: Vec<(u16, Protocol)>,
}

impl PlannedCapacity {
    /// Creates the planning copy of a state's nodes.
    pub fn of(state: &State) -> Self {
        Self { nodes: state.nodes.clone(), capacity: state.capacity.clone(), last: None }
    }

    /// Returns a node's load, including planned placements.
    pub fn load(&mut self, node: &NodeId) -> Option<Load> {
        self.flush();
        self.nodes.get(node).map(|it| capacity::load(it))
    }

    /// Returns the nodes, including planned placements.
    pub(crate) fn nodes(&mut self) -> impl Iterator<Item = &Node> {
        self.flush();
        self.nodes.values().map(AsRef::as_ref)
    }

    /// Records a placement.
    pub(super) fn allocate(
        &mut self,
        node: &NodeId,
        resources: Resources,
        ports: impl Iterator<Item = (u16, Protocol)>,
    ) {
        self.flush();
        self.last = Some(PendingPlacement { node: node.clone(), resources, ports: ports.collect() });
    }

    /// Applies the latest placement.
    pub(super) fn flush(&mut self) {
        let Some(PendingPlacement { node, resources, ports }) = self.last.take() else { return };
        let Some(node) = self.nodes.get_mut(&node) else { return };
        let before = capacity::load(node);
        let node = Arc::make_mut(node);
        node.used = node.used.plus(&resources);
        if let Some(trouble) = node.trouble.as_mut().filter(|it| it.cooldowns > 0) {
            Arc::make_mut(trouble).trial = Some(placeholder_id());
        }
        let drawn = node.description.ports;
        for (port, protocol) in ports {
            // Planning only needs to know that the port is held.
            node.hold_port(port, protocol, placeholder_id());
            if (drawn.first..=drawn.last).contains(&port) {
                node.next_port = port.checked_add(1).unwrap_or(drawn.first);
            }
        }
        self.capacity.update_load(node, before);
    }
}

/// Returns a placeholder ID for a planned instance.
fn placeholder_id() -> InstanceId {
    InstanceId::derive(ClusterId(0), 0, 0)
}
