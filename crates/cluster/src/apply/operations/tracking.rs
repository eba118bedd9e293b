//! Gives each change in progress its record, and ends the record with the change.

use super::outcomes;
use crate::apply::Applier;
use crate::event::Event;
use crate::state::State;
use crate::state::format_version::OPERATIONS;
use model::operation::{Claim, OperationFailure, OperationOutcome, Resource, Subject, Work};
use model::{
    App, AppId, DeploymentId, NodeId, Operation, OperationId, OperationKind as Kind, Outcome, PromotionCause,
    ReplicationPhase, SleepPhase,
};
use std::ops::Range;
use std::sync::Arc;

impl Applier<'_> {
    /// Follows the changes that some of this entry's events report.
    pub(super) fn track_events(&mut self, range: Range<usize>) {
        for index in range {
            match self.applied.events[index].clone() {
                Event::DeploymentStarted { deployment } => self.track_deployment(deployment.id),
                Event::DeploymentStepped { deployment } => self.track_release(deployment.id),
                Event::DeploymentEnded { deployment } => {
                    if let Some(Outcome::Superseded { by }) = deployment.outcome {
                        self.hand_over_release(deployment.id, by);
                    }
                    self.end_finished(self.state.operations_in(deployment.id).cloned().collect());
                }
                Event::SleepChanged { app, phase: Some(SleepPhase::Asleep) } => {
                    self.track(Kind::Sleep, &app, Work::Subject);
                }
                Event::PrimaryChanged { app, .. } => self.track_promotion(&app),
                Event::InstanceLaunched { instance } => self.admit_launch(&instance),
                Event::ReservationChanged { reservation } if reservation.pending_removal => {
                    let backups =
                        self.state.operations_of(&reservation.app).filter(|operation| operation.kind.is_backup());
                    self.end_finished(backups.cloned().collect());
                }
                Event::NodeChanged { .. } | Event::NodeRemoved { .. } => self.end_work_on_lost_nodes(),
                _ => {}
            }
        }
    }

    /// Follows the changes that an app's own record shows.
    pub(super) fn track_app(&mut self, id: &AppId) {
        let subject = Subject::from(id);
        for (kind, work) in self.state.app(id).map(|app| in_progress(self.state, app)).unwrap_or_default() {
            self.track(kind, id, work);
        }
        if let Some(current) = self.state.running_retained_move(id)
            && self.state.operation_for(Kind::Move, id).is_none()
        {
            // No instance uses the volume, so the move claims nothing.
            let operation = self.draft(Kind::Move, subject.clone(), [].into(), Work::Move { target: current.target });
            self.begin_operation(operation);
        }
        if self.state.operations_on(&subject).next().is_some() {
            self.end_finished_on(&subject);
            self.changed_claims.insert(subject);
        }
    }

    /// Ends the operations that an entry can finish without changing their subject.
    pub(super) fn track_watched(&mut self) {
        self.end_finished(self.state.watched_operations().cloned().collect());
    }

    /// Gives a draining node its record.
    pub(crate) fn track_drain(&mut self, node: &NodeId) {
        let drains = self.state.supports(OPERATIONS) && self.state.lookups.draining.contains(node);
        if drains && self.state.operation_for(Kind::Drain, node).is_none() {
            let claims = [Claim::shared(node, Resource::Instances)].into();
            let drain = self.draft(Kind::Drain, node.into(), claims, Work::Subject);
            self.begin_operation(drain);
        }
    }

    /// Gives records to the changes that began before the cluster had operations.
    pub(crate) fn track_everything(&mut self) {
        if !self.state.supports(OPERATIONS) {
            return;
        }
        for id in self.state.active.clone() {
            self.track_deployment(id);
        }
        for (id, app) in self.state.apps.clone() {
            if app.is_asleep() && !app.instances.is_empty() {
                self.track(Kind::Sleep, &id, Work::Subject);
            }
            self.track_promotion(&id);
            self.track_app(&id);
        }
        // Their apps may be gone.
        for id in self.state.retained_moves.clone().keys() {
            self.track_app(id);
        }
        for node in self.state.lookups.draining.clone() {
            self.track_drain(&node);
        }
    }

    /// Begins the record of a change, unless it has one.
    fn track(&mut self, kind: Kind, app: &AppId, work: Work) {
        let is_tracked = self
            .state
            .operations_of(app)
            .any(|known| known.kind == kind && known.app() == Some(app) && known.work == work);
        if !is_tracked {
            let operation = self.draft_for(kind, app, work);
            self.begin_operation(operation);
        }
    }

    fn track_deployment(&mut self, id: DeploymentId) {
        let is_new = self.state.operation(id.into()).is_none();
        let Some(deployment) = self.state.deployment(id).filter(|_| is_new).cloned() else { return };
        let Some(first) = deployment.changes.keys().next() else { return };
        let specs = || deployment.changes.keys().filter_map(|app| self.state.app(app)).map(|app| &app.current.spec);
        let rotated = specs().find(|spec| {
            let password = spec.service_password().and_then(|path| self.state.secret(path));
            password.is_some_and(|password| password.values.len() > 1 && password.newest() == deployment.version)
        });
        let (kind, subject) = rotated.map_or((Kind::Deploy, first), |service| (Kind::Rotation, &service.id));
        let subject = subject.into();
        let claims = deployment.changes.keys().flat_map(|app| self.state.claims_for(kind, app)).collect();
        let owners: Vec<AppId> = specs().flat_map(model::AppSpec::volume_owners).collect();
        for owner in &owners {
            self.claim_new_sharers(owner);
        }
        let draft = self.draft(kind, subject, claims, Work::Deployment(id));
        self.begin_operation(Operation { id: id.into(), requested_at: deployment.version, ..draft });
        self.track_release(id);
    }

    /// Extends an app's move and snapshot to the apps that have begun to mount its volume.
    fn claim_new_sharers(&mut self, owner: &AppId) {
        for kind in [Kind::Move, Kind::Snapshot] {
            if let Some(operation) =
                self.state.operation_for(kind, owner).filter(|known| !known.claims.is_empty()).cloned()
            {
                let mut claims = self.state.claims_for(kind, owner);
                claims.extend(operation.claims.iter().cloned());
                self.put_operation(Operation { claims: claims.into_iter().collect(), ..Operation::clone(&operation) });
            }
        }
    }

    fn track_promotion(&mut self, id: &AppId) {
        let Some(roles) = self.state.app(id).and_then(|app| app.replication.clone()) else { return };
        if let Some(promotion) = roles.promotion.filter(|_| roles.phase == ReplicationPhase::Promoting) {
            let kind = if promotion.cause == PromotionCause::Switchover { Kind::Switchover } else { Kind::Failover };
            self.track(kind, id, Work::Promotion { to: roles.primary });
        }
    }

    fn end_finished_on(&mut self, subject: &Subject) {
        self.end_finished(
            self.state.operations_on(subject).filter(|operation| operation.subject == *subject).cloned().collect(),
        );
    }

    fn end_finished(&mut self, operations: Vec<Arc<Operation>>) {
        for operation in operations {
            let Some(outcome) = outcomes::of(self.state, &operation) else { continue };
            let is_switched = !operation.is_restarting() && outcome == OperationOutcome::Succeeded;
            if !is_switched || !self.await_restart(&operation) {
                self.end_operation(operation.id, outcome);
            }
            let is_restored = is_switched && operation.kind == Kind::Restore;
            if let Some(database) = operation.app().filter(|_| is_restored).and_then(|id| self.state.app(id)).cloned() {
                self.rerun_releases(&database);
            }
        }
    }

    /// Keeps the record of a successful import or move active if apps must still restart, and returns whether it did.
    /// It gives up its claims, because an app that does not start may need another import or move.
    fn await_restart(&mut self, operation: &Operation) -> bool {
        let restarts_on = match (&operation.work, operation.app().and_then(|id| self.state.app(id))) {
            (Work::Move { target }, _) => Some(*target),
            // An app with sharers has one volume.
            (Work::Import { .. }, Some(app)) => self.state.active_volumes(app).next().map(|volume| volume.id),
            _ => return false,
        };
        let restarting = Operation { restarts_on, claims: Arc::default(), since: self.now(), ..operation.clone() };
        let must_wait = !self.state.restarting_apps(&restarting).is_empty();
        if must_wait {
            self.put_operation(restarting);
        }
        must_wait
    }
}

impl State {
    /// Brings the operations in a cluster's backup up to date. What was queued or left to an agent is long over.
    pub(crate) fn restore_operations(&mut self) {
        let is_over = |operation: &&Arc<Operation>| {
            matches!(operation.work, Work::QueuedImport { .. } | Work::Backup(_) | Work::Verification(_))
        };
        let over: Vec<OperationId> = self.active_operations().filter(is_over).map(|operation| operation.id).collect();
        self.change_directly(|applier| {
            for id in over {
                applier.fail_operation(id, OperationFailure::ClusterRestored);
            }
            applier.track_everything();
            applier.update_operations();
        });
    }

    /// Ends the backups in a copy of the state, so that a dry run shows what happens after them.
    pub(crate) fn skip_backups(&mut self) {
        let backups: Vec<OperationId> = self.agent_operations().map(|operation| operation.id).collect();
        self.change_directly(|applier| {
            for id in backups {
                applier.end_operation(id, OperationOutcome::Cancelled);
            }
            applier.update_operations();
        });
    }
}

/// Returns the changes of an app that its own record shows to be in progress.
fn in_progress(state: &State, app: &App) -> Vec<(Kind, Work)> {
    let canary = state.running_canary(app).and(app.deployment).map(|id| (Kind::Canary, Work::Deployment(id)));
    let volume_move = app.running_move().map(|current| (Kind::Move, Work::Move { target: current.target }));
    let import = app.running_import().map(|import| {
        (if import.is_automatic { Kind::Restore } else { Kind::Import }, Work::Import { entry: import.entry })
    });
    let switchover = app.replication.as_ref().and_then(|roles| match roles.phase {
        ReplicationPhase::Demoting { to } if app.desired_count() > 0 => {
            Some((Kind::Switchover, Work::Promotion { to }))
        }
        _ => None,
    });
    let wake = app.is_waking().then_some((Kind::Wake, Work::Subject));
    [canary, volume_move, import, switchover, wake].into_iter().flatten().collect()
}
