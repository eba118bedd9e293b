//! When an operation counts as stuck. The state machine never reads these times, so they can change between releases.

use crate::state::State;
use model::{ClusterTime, Operation, OperationKind as Kind};

const MINUTE_MS: u64 = 60 * 1000;
const HOUR_MS: u64 = 60 * MINUTE_MS;

impl State {
    /// Returns when an active operation is stuck unless it advances. One that waits for a user has no deadline.
    pub fn operation_deadline(&self, operation: &Operation) -> Option<ClusterTime> {
        let deployment = operation.deployment().and_then(|id| self.deployment(id));
        if !operation.is_active() || deployment.is_some_and(|deployment| deployment.paused.is_some()) {
            return None;
        }
        let app = operation.app().and_then(|id| self.app(id));
        let limit_ms = match operation.kind {
            _ if operation.is_waiting() => HOUR_MS,
            _ if operation.is_restarting() => 10 * MINUTE_MS,
            Kind::Deploy | Kind::Rotation => {
                let deployment = deployment?;
                // The leader fails it at its own deadline, and needs a moment for that.
                let own = self.fails_at(deployment).map(|at| at.plus_ms(MINUTE_MS));
                let has_parts =
                    self.operations_in(deployment.id).any(|part| part.is_waiting() || part.kind == Kind::Canary);
                return own.or((!has_parts).then_some(deployment.progress_at.plus_ms(HOUR_MS)));
            }
            Kind::Canary => {
                let canary = self.running_canary(app?)?;
                return Some(canary.observed_since()?.plus_ms(canary.policy.interval_ms).plus_ms(HOUR_MS));
            }
            // A job has its own time limit.
            Kind::Release | Kind::Start | Kind::Job => return None,
            Kind::Import | Kind::Restore => {
                // A stopped app loads its data when it starts.
                let started =
                    self.instances_of(app?).filter(|instance| instance.is_desired()).map(|instance| instance.launched);
                return (app?.desired_count() > 0)
                    .then_some(started.fold(operation.since, ClusterTime::max).plus_ms(6 * HOUR_MS));
            }
            Kind::Move | Kind::Snapshot | Kind::Dump | Kind::Verification => 24 * HOUR_MS,
            Kind::Switchover | Kind::Failover => 5 * MINUTE_MS,
            Kind::Sleep | Kind::Wake => 15 * MINUTE_MS,
            // Instances with volumes stay until a user moves them.
            Kind::Drain => {
                let node = self.node(operation.subject.node()?)?;
                let can_advance = self.instances_on(node).any(|instance| self.must_move(instance));
                (can_advance || node.instances.is_empty()).then_some(HOUR_MS)?
            }
        };
        Some(operation.since.plus_ms(limit_ms))
    }
}
