//! Replicated services: the role of each replica, and the leader's next step (`docs/explanation/design/database-failover.md`).
//!
//! The state has the roles, and `apply::storage::replicas` has the rules that keep every acknowledged commit. What the
//! replicas report stays out of the log, in a [`Monitor`] that a new leader starts empty.

mod decide;
mod monitor;

pub use monitor::{Monitor, Outcome, Probe};

use crate::state::State;
use crate::state::replicas::{is_up, must_restart, successors};
use model::gateway::service_name;
use model::protocol::{Duty, ReplicaRole, replica_name};
use model::{App, InstanceId, Replication, ReplicationPhase, ReplicationStep};

/// The primary keeps at most this fraction of its volume's size in WAL for standbys that are behind.
const WAL_DIVISOR: u64 = 4;

/// A smaller limit would cut off standbys that are only a few segments behind.
const WAL_MIB_MIN: u64 = 128;

/// Returns the role of a replica, or `None` while the roles are in doubt.
pub fn role(app: &App, replication: &Replication, volume: InstanceId) -> Option<ReplicaRole> {
    let duty = match replication.phase {
        ReplicationPhase::Unconfirmed => return None,
        _ if volume != replication.primary => Duty::Standby,
        ReplicationPhase::Demoting { .. } => Duty::Stopped,
        ReplicationPhase::Promoting | ReplicationPhase::Serving => Duty::Primary,
    };
    let name = |volume| replica_name(replication.epoch, volume);
    let mut role = ReplicaRole {
        generation: replication.generation,
        duty,
        epoch: replication.epoch,
        system: replication.system.unwrap_or_default(),
        name: name(volume),
        wal_mib: ((app.current.spec.volume_bytes() >> 20) / WAL_DIVISOR).max(WAL_MIB_MIN),
        host: service_name(&app.id),
        ..ReplicaRole::default()
    };
    if duty == Duty::Primary {
        role.awaited = replication.awaited().map(name).collect();
        role.standbys = replication.standbys.iter().copied().map(name).collect();
    }
    Some(role)
}

/// Returns the step that the leader would take if every running replica applied its role immediately.
pub(crate) fn expected_step(state: &State, app: &App) -> Option<ReplicationStep> {
    let replication = app.replication.as_deref().filter(|roles| is_up(state, app, roles.primary))?;
    match replication.phase {
        ReplicationPhase::Unconfirmed => return None,
        ReplicationPhase::Demoting { to } => return Some(ReplicationStep::Promote(to)),
        _ if !replication.is_complete(1) => {
            return Some(ReplicationStep::Serve { system: replication.system.unwrap_or(1) });
        }
        _ => {}
    }
    let change = |standby: &InstanceId| match (is_up(state, app, *standby), replication.synchronous.contains(standby)) {
        (true, false) if replication.joining.contains(standby) => Some(ReplicationStep::Synchronize(*standby)),
        (true, false) => Some(ReplicationStep::Join(*standby)),
        (false, true) => Some(ReplicationStep::Leave(*standby)),
        _ => None,
    };
    let successor =
        || successors(state, app, replication).next().filter(|_| must_restart(state, app, replication.primary));
    replication.standbys.iter().find_map(change).or_else(|| Some(ReplicationStep::Demote { to: successor()? }))
}
