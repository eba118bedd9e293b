//! Carries out the table's decisions: queues operations, starts them in order, and pre-empts holders.

use crate::apply::Applier;
use crate::command::Rejected;
use crate::state::operations::conflicts::Meeting;
use model::operation::{Decision, OperationFailure, OperationOutcome, Subject, Work};
use model::{
    AppId, ImportOptions, ImportSource, MoveFailure, MovePhase, Operation, OperationId, OperationKind as Kind,
};
use std::sync::Arc;

impl Applier<'_> {
    /// Admits a change that cannot be queued. It pre-empts what it would otherwise wait for.
    pub(crate) fn admit_now(&mut self, kind: Kind, app: &AppId) -> Result<(), Rejected> {
        self.state.check_admissible(kind, app)?;
        self.take_claims(kind, app);
        Ok(())
    }

    /// Pre-empts what a change of an app would wait for.
    pub(crate) fn take_claims(&mut self, kind: Kind, app: &AppId) {
        let met = self.state.meetings_on(kind, app);
        self.preempt_all(met, &[Decision::Wait, Decision::Preempt], kind);
    }

    pub(crate) fn queue_import(&mut self, app: &AppId, source: Option<ImportSource>, options: ImportOptions) {
        let operation = self.draft_for(Kind::Import, app, Work::QueuedImport { source, options });
        self.begin_operation(operation);
    }

    /// Stores a new operation, which waits or takes its claims.
    pub(super) fn begin_operation(&mut self, mut operation: Operation) {
        operation.waiting_for = self.state.blockers(&operation, &operation.claims);
        operation.waiting_for.sort();
        operation.has_waited = operation.is_waiting();
        if operation.is_waiting() { self.put_operation(operation) } else { self.run_operation(operation) }
    }

    /// Updates what the operations on a subject wait for, oldest first.
    pub(super) fn review_waiters(&mut self, subject: &Subject) {
        let ids: Vec<OperationId> = self.state.operations_on(subject).map(|operation| operation.id).collect();
        for id in ids {
            let Some(before) = self.state.operation(id).filter(|operation| operation.is_active()) else { continue };
            // A deployment can have thousands of claims, which do not depend on each other.
            let is_by_app = before.kind.is_deployment();
            let claims = if is_by_app { before.claims_on(subject) } else { &before.claims[..] };
            let mut waiting_for = self.state.blockers(before, claims);
            waiting_for.extend(
                before.waiting_for.iter().filter(|conflict| is_by_app && conflict.subject != *subject).cloned(),
            );
            waiting_for.sort();
            if waiting_for == before.waiting_for {
                continue;
            }
            let keeps_waiting = before.is_waiting() && !waiting_for.is_empty();
            let since = if keeps_waiting { before.since } else { self.now() };
            let operation = Operation { waiting_for, since, has_waited: true, ..Operation::clone(before) };
            if operation.is_waiting() {
                self.put_operation(operation);
            } else {
                self.restart_deployment_clocks(&operation);
                self.run_operation(operation);
            }
        }
    }

    /// Gives an operation its claims, and starts its work if that was queued.
    fn run_operation(&mut self, mut operation: Operation) {
        let (id, kind) = (operation.id, operation.kind);
        let started = self.start_queued_work(&mut operation);
        let mut met = self.state.meetings(kind, &operation.claims[..], None);
        met.retain(|(conflict, _)| conflict.operation != Some(id));
        self.put_operation(operation);
        match started {
            Ok(()) => self.preempt_all(met, &[Decision::Preempt], kind),
            Err(failure) => self.fail_operation(id, failure),
        }
    }

    fn start_queued_work(&mut self, operation: &mut Operation) -> Result<(), OperationFailure> {
        match (&mut operation.work, &operation.subject) {
            (Work::Backup(backup), _) => {
                backup.source = Some(self.choose_backup_source(operation.kind, &backup.request)?);
            }
            (Work::QueuedImport { source, options }, Subject::App(app)) => {
                self.load_import(app, source.clone(), *options).map_err(|_| OperationFailure::NoLongerPossible)?;
                operation.work = Work::Import { entry: self.state.index };
            }
            _ => {}
        }
        Ok(())
    }

    /// Keeps a wait from counting toward a deployment's deadline or a canary's observation.
    fn restart_deployment_clocks(&mut self, operation: &Operation) {
        let (Some(id), now) = (operation.deployment(), self.now()) else { return };
        if let Some(deployment) = self.state.deployments.get_mut(&id).map(Arc::make_mut) {
            deployment.progress_at = deployment.paused.as_ref().map_or(now, |pause| pause.since);
        }
        if let Some(app) = operation.app().filter(|_| operation.kind == Kind::Canary) {
            self.restart_observation(id, app);
        }
    }

    fn preempt_all(&mut self, met: Vec<Meeting>, decisions: &[Decision], by: Kind) {
        let holders = met.into_iter().filter(|(_, decision)| decisions.contains(decision));
        for id in holders.filter_map(|(conflict, _)| conflict.operation) {
            self.preempt(id, by);
        }
    }

    /// Ends an operation together with its work.
    pub(super) fn preempt(&mut self, id: OperationId, by: Kind) {
        let Some(holder) = self.active_operation(id) else { return };
        // A backup that has not started loses nothing, unless its data is replaced.
        if holder.kind.is_backup() && holder.is_waiting() && !matches!(by, Kind::Import | Kind::Restore) {
            return;
        }
        self.end_operation(id, OperationOutcome::Preempted(by));
        match (holder.kind, holder.app()) {
            (Kind::Move, Some(app)) => self.abort_move(app, MovePhase::Failed(MoveFailure::SourceReplaced)),
            (Kind::Release, _) => self.abort_release(&holder),
            _ => {}
        }
    }
}
