//! Nodes, their conditions and their cordons.

mod cordon;
mod node;
mod node_condition;
mod node_trust;

pub use cordon::{CONSOLIDATION_REASON, Cordon, CordonOptions};
pub use node::attribute;
pub use node::{Node, NodeDescription, NodeStatus, PortHolders, PortRange};
pub use node_condition::NodeCondition;
pub use node_trust::{
    AvoidedNode, AvoidedNodes, FailureCount, MIN_FAILED_APPS, StartFailureCause, StartFailures, Trust,
};
