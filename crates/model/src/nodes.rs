//! Nodes, their conditions and their cordons.

mod cordon;
mod defaults;
mod domain;
mod edge_dns;
mod node;
mod node_condition;
mod node_trust;

pub use cordon::{CONSOLIDATION_REASON, Cordon, CordonOptions};
pub use defaults::{
    CLUSTER_KEY_SOURCE, DefaultsChange, DefaultsError, NodeDefaults, PreviewAuthChange, RecoverySetting,
    SNAPSHOT_KEY_CHARACTERS_MIN, SnapshotKeySetting, StoreChange, StoreLocation, StoreSetting, snapshot_key_id,
};
pub use domain::{Domain, DomainChange};
pub use edge_dns::{EdgeDns, EdgeDnsChange, EdgeDnsProvider, PUBLIC_IP_ATTRIBUTE, TsigKey};
pub use node::attribute;
pub use node::{Node, NodeDescription, NodeStatus, PortHolders, PortRange};
pub use node_condition::NodeCondition;
pub use node_trust::{
    AvoidedNode, AvoidedNodes, FailureCount, MIN_FAILED_APPS, StartFailureCause, StartFailures, Trust,
};
