//! The roles of a replicated service. Only a standby that has every acknowledged commit is promoted, unless a user
//! forces it, and then all other replicas are retained.

use crate::apply::Applier;
use crate::command::Rejected;
use crate::event::Event;
use crate::scheduling::replica_status;
use crate::state::format_version::OPERATIONS;
use crate::state::replicas::{is_up, successors};
use model::{
    App, AppId, Deployment, InstanceId, OperationKind, PathId, Promotion, PromotionCause, Replication,
    ReplicationPhase, ReplicationStep, RetentionReason,
};
use std::collections::BTreeSet;
use std::sync::Arc;

impl Applier<'_> {
    /// Applies a step that the leader chose in this generation.
    pub(crate) fn step_replication(
        &mut self,
        id: &AppId,
        generation: u64,
        step: ReplicationStep,
    ) -> Result<(), Rejected> {
        let app = self.live_app(id)?;
        let current = app.replication.as_deref().filter(|current| current.generation == generation);
        let mut next = current.cloned().ok_or(Rejected::NoChange)?;
        let is_synchronous = |volume| next.synchronous.contains(&volume);
        let is_idle = |volume| next.standbys.contains(&volume) && next.awaited().all(|awaited| awaited != volume);
        match (step, next.phase) {
            (ReplicationStep::Serve { system }, ReplicationPhase::Promoting | ReplicationPhase::Serving)
                if next.system.is_none_or(|known| known == system) =>
            {
                (next.phase, next.system, next.is_new) = (ReplicationPhase::Serving, Some(system), false);
            }
            (ReplicationStep::Join(standby), ReplicationPhase::Serving) if is_idle(standby) => {
                next.joining.insert(standby);
            }
            (ReplicationStep::Synchronize(standby), ReplicationPhase::Serving) if next.joining.contains(&standby) => {
                next.joining.remove(&standby);
                next.synchronous.insert(standby);
            }
            (ReplicationStep::Leave(standby), ReplicationPhase::Serving) => {
                next.joining.remove(&standby);
                next.synchronous.remove(&standby);
            }
            (ReplicationStep::Demote { to }, ReplicationPhase::Serving)
                if is_synchronous(to)
                    && !self.is_stopping(&app)
                    && !self.state.must_wait(OperationKind::Switchover, id) =>
            {
                next.phase = ReplicationPhase::Demoting { to };
            }
            (ReplicationStep::Resume, ReplicationPhase::Demoting { .. }) => next.phase = ReplicationPhase::Promoting,
            (ReplicationStep::Promote(to), phase) if is_synchronous(to) && phase != ReplicationPhase::Unconfirmed => {
                let is_planned = phase == ReplicationPhase::Demoting { to };
                self.promote(
                    id,
                    &next,
                    to,
                    if is_planned { PromotionCause::Switchover } else { PromotionCause::Failover },
                );
                return Ok(());
            }
            (ReplicationStep::Confirm(primary), ReplicationPhase::Unconfirmed)
                if next.replicas().any(|known| known == primary) =>
            {
                // An import after the backup may have replaced the database.
                next = Replication { system: None, ..self.new_epoch(&next, primary) };
            }
            (ReplicationStep::Replace(standby), ReplicationPhase::Serving) if is_idle(standby) => {
                self.retain_volume(standby, RetentionReason::Replaced);
                self.launch_without_delay(id);
                return Ok(());
            }
            (ReplicationStep::Copying, _) => return self.record_copy_progress(&app),
            _ => return Err(Rejected::NoChange),
        }
        self.put_replication(id, Some(next));
        Ok(())
    }

    /// Begins a switchover for a user. With `force`, promotes a replica without waiting for the primary.
    pub(crate) fn switch_over(&mut self, id: &AppId, to: InstanceId, force: bool) -> Result<(), Rejected> {
        let app = self.live_app(id)?;
        self.check_lock(&PathId::from(id))?;
        let conflict = |why: String| Err(Rejected::VolumeConflict(why));
        let Some(current) = app.replication.as_deref().filter(|current| current.replicas().any(|known| known == to))
        else {
            return conflict(format!("{id} has no such replica; see `ekiden service replicas {id}`"));
        };
        let node = replica_status::node_of(self.state, &app, to);
        let is_confirmed = current.phase != ReplicationPhase::Unconfirmed;
        let is_serving = current.phase == ReplicationPhase::Serving && is_up(self.state, &app, current.primary);
        if is_confirmed && current.primary == to {
            conflict(format!("the primary of {id} is already on {node}"))
        } else if self.is_stopping(&app) && is_confirmed && is_up(self.state, &app, current.primary) {
            conflict(format!("{id} is stopping or going to sleep; try again when it runs"))
        } else if matches!(current.phase, ReplicationPhase::Demoting { .. })
            && let Err(refusal) = self.state.check_admissible(OperationKind::Switchover, id)
        {
            Err(refusal)
        } else if !is_up(self.state, &app, to) {
            conflict(format!("the replica on {node} is not healthy; see `ekiden service replicas {id}`"))
        } else if is_serving && successors(self.state, &app, current).any(|successor| successor == to) {
            self.take_claims(OperationKind::Switchover, id);
            self.step_replication(id, current.generation, ReplicationStep::Demote { to })
        } else if is_serving && current.synchronous.contains(&to) {
            conflict(format!("the standby on {node} is about to stop for an update, a drain or a move"))
        } else if is_serving {
            conflict(format!(
                "the standby on {node} may lack commits; wait until `ekiden service replicas {id}` shows it as synchronous"
            ))
        } else if is_confirmed && current.synchronous.contains(&to) {
            self.step_replication(id, current.generation, ReplicationStep::Promote(to))
        } else if force {
            self.force_primary(id, current, to);
            Ok(())
        } else {
            conflict(format!(
                "the replica on {node} may lack acknowledged commits, and promoting it would lose them; see `ekiden \
                 status {id}`, or add `--force`"
            ))
        }
    }

    /// The leader takes no step for such a service, so its primary would shut down without a successor.
    fn is_stopping(&self, app: &App) -> bool {
        app.desired_count() == 0 && self.state.supports(OPERATIONS)
    }

    /// The other replicas may have commits that `to` lacks, so they are kept as they are instead of following it.
    fn force_primary(&mut self, id: &AppId, current: &Replication, to: InstanceId) {
        for other in current.replicas().filter(|other| *other != to) {
            self.retain_volume(other, RetentionReason::ForcedSwitchover);
        }
        let alone = Replication { system: None, ..current.clone() };
        self.promote(id, &alone, to, PromotionCause::Forced);
    }

    fn promote(&mut self, id: &AppId, current: &Replication, to: InstanceId, cause: PromotionCause) {
        let promotion = Some(Promotion { cause, at: self.time(), moment: self.now() });
        self.put_replication(id, Some(Replication { promotion, ..self.new_epoch(current, to) }));
        if let Some(node) = self.state.reservations.get(&to).map(|volume| volume.node.clone()) {
            self.event(Event::PrimaryChanged { app: id.clone(), node, cause });
        }
    }

    /// Until a standby has joined the new primary, only that has the commits which it acknowledges.
    fn new_epoch(&self, current: &Replication, primary: InstanceId) -> Replication {
        Replication {
            epoch: self.state.index,
            primary,
            phase: ReplicationPhase::Promoting,
            standbys: current.replicas().filter(|volume| *volume != primary).collect(),
            synchronous: BTreeSet::new(),
            joining: BTreeSet::new(),
            is_new: false,
            ..*current
        }
    }

    fn record_copy_progress(&mut self, app: &App) -> Result<(), Rejected> {
        let deployment = app.deployment.and_then(|id| self.state.deployments.get(&id)).ok_or(Rejected::NoChange)?;
        let deployment = Deployment { progress_at: self.now(), ..Deployment::clone(deployment) };
        self.state.deployments.insert(deployment.id, Arc::new(deployment));
        Ok(())
    }

    /// Stores a service's roles under a new generation, if they have changed.
    pub(crate) fn put_replication(&mut self, id: &AppId, next: Option<Replication>) {
        if self.state.apps.get(id).is_some_and(|app| app.replication.as_deref() != next.as_ref()) {
            let next = next.map(|next| Arc::new(Replication { generation: self.state.index, ..next }));
            self.change_app(id, |app| app.replication = next);
            self.event(Event::ReplicationChanged { app: id.clone() });
        }
    }
}
