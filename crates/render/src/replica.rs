//! Renders the replicas of a service.

use cluster::replication::Monitor;
use cluster::scheduling::replica_status;
use cluster::state::replicas::running_instance;
use cluster::{App, InstanceId, ReplicationPhase, State};
use wire::{time, v3};

/// Renders a service's roles with what the leader has seen of them. Returns `None` if the app has none.
pub fn replicated_service(state: &State, app: &App, monitor: &Monitor) -> Option<v3::ReplicatedService> {
    let roles = app.replication.as_deref()?;
    let replica = |volume: InstanceId| {
        let is_lost =
            state.reservation(volume).and_then(|volume| state.node(&volume.node)).is_some_and(|node| node.is_lost());
        let instance = running_instance(state, volume).filter(|_| !is_lost);
        let role = match roles.phase {
            ReplicationPhase::Unconfirmed => "unknown",
            _ if volume == roles.primary => "primary",
            _ if roles.synchronous.contains(&volume) => "synchronous",
            _ => "asynchronous",
        };
        let activity = match instance {
            Some(_) => monitor.activity(volume),
            None => Some(if is_lost { "its node is lost" } else { "not running" }),
        };
        v3::Replica {
            volume: volume.to_string(),
            node: replica_status::node_of(state, app, volume),
            role: role.to_owned(),
            instance: instance.map(|instance| instance.id.to_string()),
            position: instance.and_then(|_| monitor.position(roles, volume)),
            lag_bytes: instance.and_then(|_| monitor.lag_bytes(roles, volume)),
            activity: activity.map(str::to_owned),
        }
    };
    let phase = match roles.phase {
        ReplicationPhase::Serving => "serving",
        ReplicationPhase::Demoting { .. } => "switching",
        ReplicationPhase::Promoting => "promoting",
        ReplicationPhase::Unconfirmed => "unconfirmed",
    };
    Some(v3::ReplicatedService {
        app: app.id.to_string(),
        phase: phase.to_owned(),
        replicas: roles.replicas().map(replica).collect(),
        operation: state
            .operations_of(&app.id)
            .find(|operation| matches!(operation.work, model::operation::Work::Promotion { .. }))
            .map(|operation| operation.id.to_string()),
        promoted_by: roles.promotion.map(|last| last.cause.name().to_owned()),
        promoted_at: roles.promotion.map(|last| time::print(last.at)),
    })
}
