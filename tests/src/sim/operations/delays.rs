//! Makes operations last. Each delay is in the environment, such as a slow disk or a container that is slow to stop.

use super::project::{DB, WEB, primary_volume};
use crate::sim::agent_io::AgentIo;
use cluster::{InstanceId, OperationKind as Kind, ReplicationPhase, State};
use std::collections::BTreeMap;

/// The part of an operation that is slow, for the kinds that have two.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    /// A move's first copy, a switchover's shutdown, a release's job, or the stop of an idle database's clients.
    First,
    /// A move's last copy, a switchover's promotion, a release's rollout, or the stop of the idle database.
    Last,
}

#[derive(Debug, Default)]
pub(super) struct Delays {
    /// The kinds that cannot finish, each with the time at which that began.
    pub(super) held: BTreeMap<Kind, (Part, u64)>,
    /// The volume whose database refuses connections.
    pub(super) refusing: Option<InstanceId>,
    /// No replica responds to the leader, which therefore promotes none.
    pub(super) fails_probes: bool,
    /// The project gets no requests.
    pub(super) is_idle: bool,
}

impl Delays {
    pub(super) fn holds(&self, kind: Kind) -> bool {
        self.held.contains_key(&kind)
    }

    pub(super) fn holds_part(&self, kind: Kind, part: Part) -> bool {
        self.held.get(&kind).is_some_and(|(held, _)| *held == part)
    }

    /// Returns whether the primary is slow to take its new role.
    pub(super) fn holds_role(&self, phase: ReplicationPhase) -> bool {
        match phase {
            ReplicationPhase::Demoting { .. } => self.holds_part(Kind::Switchover, Part::First),
            ReplicationPhase::Promoting => self.holds(Kind::Switchover) || self.holds(Kind::Failover),
            ReplicationPhase::Serving | ReplicationPhase::Unconfirmed => false,
        }
    }

    pub(super) fn holds_request(&self, state: &State, request: &AgentIo) -> bool {
        match request {
            AgentIo::Start { order, .. } => self.holds(Kind::Start) && order.mounted_reservations().next().is_some(),
            AgentIo::Stop { instance, .. } => {
                let app = state.instance(*instance).and_then(|instance| state.app(&instance.app));
                app.filter(|app| app.sleep.is_some()).is_some_and(|app| {
                    self.holds_part(Kind::Sleep, if app.id == *DB { Part::Last } else { Part::First })
                })
            }
            _ => false,
        }
    }

    pub(super) fn is_unhealthy(&self, state: &State, instance: InstanceId, started_at: u64) -> bool {
        let Some(instance) = state.instance(instance) else { return false };
        let started_during = |kind: Kind| self.held.get(&kind).is_some_and(|(_, since)| started_at >= *since);
        let Some(volume) = instance.reservation else { return instance.app == *WEB && started_during(Kind::Release) };
        let is_primary = primary_volume(state).is_some_and(|primary| primary.id == volume);
        self.refusing == Some(volume)
            || [Kind::Deploy, Kind::Rotation].into_iter().any(started_during)
            || (is_primary && [Kind::Import, Kind::Restore, Kind::Wake].into_iter().any(started_during))
    }
}
