//! An index of nodes by free capacity, for placement.
//!
//! Nodes are sorted by load, so the best candidates come first and placement cost does not grow with the cluster. Nodes
//! with equal attributes also form a class. Spreading over an attribute starts with the least loaded nodes of each
//! class.

use imbl::{OrdMap, OrdSet};
use model::{Node, NodeId, Resources};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The schedulable nodes, least loaded first.
#[derive(Clone, Debug, Default)]
pub struct CapacityIndex {
    order: NodesByLoad,
    classes: OrdMap<BTreeMap<String, String>, NodesByLoad>,
}

/// Nodes sorted by increasing load.
pub type NodesByLoad = OrdSet<(Load, NodeId)>;

/// The utilization of a node's scarcer resource, in parts per million.
pub type Load = u32;

/// Returns a node's load.
pub fn load(node: &Node) -> Load {
    share(&node.used, &node.description.capacity)
}

/// Returns the load that `used` represents on a node with this capacity.
pub fn share(used: &Resources, capacity: &Resources) -> Load {
    let share = |used: u64, capacity: u64| match used.checked_mul(1_000_000) {
        _ if capacity == 0 => 1_000_000,
        Some(millionths) => (millionths / capacity).min(1_000_000) as u32,
        None => (u128::from(used) * 1_000_000 / u128::from(capacity)).min(1_000_000) as u32,
    };
    share(used.cpu_milli, capacity.cpu_milli).max(share(used.memory_bytes, capacity.memory_bytes))
}

impl CapacityIndex {
    /// Builds the index from nodes.
    pub fn of<'a>(nodes: impl Iterator<Item = &'a Node>) -> Self {
        let mut capacity = Self::default();
        for node in nodes {
            capacity.insert(node);
        }
        capacity
    }

    /// Updates the index for an added, changed or removed node.
    pub fn replace(&mut self, before: Option<&Node>, after: Option<&Node>) {
        match (before, after) {
            (Some(before), Some(after))
                if Arc::ptr_eq(&before.description, &after.description)
                    && before.is_schedulable() == after.is_schedulable() =>
            {
                self.update_load(after, load(before));
            }
            _ => {
                if let Some(before) = before {
                    self.remove(before);
                }
                if let Some(after) = after {
                    self.insert(after);
                }
            }
        }
    }

    /// Repositions a node of which only the load changed.
    pub fn update_load(&mut self, node: &Node, before: Load) {
        let after = load(node);
        if before == after || !node.is_schedulable() {
            return;
        }
        let class = self.classes.get_mut(&node.description.attributes);
        for order in class.into_iter().chain([&mut self.order]) {
            order.remove(&(before, node.id().clone()));
            order.insert((after, node.id().clone()));
        }
    }

    /// Returns all nodes, least loaded first.
    pub const fn order(&self) -> &NodesByLoad {
        &self.order
    }

    /// Returns each class's attributes and its nodes, least loaded first.
    pub fn classes(&self) -> impl Iterator<Item = (&BTreeMap<String, String>, &NodesByLoad)> {
        self.classes.iter()
    }

    /// Returns the number of classes.
    pub fn n_classes(&self) -> usize {
        self.classes.len()
    }

    fn insert(&mut self, node: &Node) {
        if node.is_schedulable() {
            let key = (load(node), node.id().clone());
            self.classes.entry(node.description.attributes.clone()).or_default().insert(key.clone());
            self.order.insert(key);
        }
    }

    fn remove(&mut self, node: &Node) {
        let attributes = &node.description.attributes;
        let key = (load(node), node.id().clone());
        self.order.remove(&key);
        if let Some(class) = self.classes.get_mut(attributes) {
            class.remove(&key);
            if class.is_empty() {
                self.classes.remove(attributes);
            }
        }
    }
}
