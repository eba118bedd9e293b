//! Renders data snapshots.

use super::app::mib;
use crate::v3;
use cluster::DataSnapshot;
use model::protocol::DataState;

/// Renders a snapshot stored on these nodes.
pub fn data(it: &DataSnapshot, state: DataState, nodes: Vec<String>) -> v3::DataSnapshot {
    let (status, reason) = match state {
        DataState::Kept => ("kept", None),
        DataState::Making => ("making", None),
        DataState::Failed(reason) => ("failed", Some(reason)),
        DataState::Broken(reason) => ("broken", Some(reason)),
    };
    v3::DataSnapshot {
        id: it.id().to_string(),
        name: it.name.to_string(),
        taken: it.taken.to_string(),
        app: it.app.to_string(),
        volumes: it.volumes.clone(),
        size: mib(it.bytes),
        kept_size: mib(it.kept_bytes),
        status: status.to_owned(),
        reason,
        nodes,
    }
}
