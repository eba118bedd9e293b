//! Backups and verifications. An agent does the work, and the operation is its only record in the state.

use crate::apply::Applier;
use crate::command::Rejected;
use crate::state::operations::conflicts::check_not_refused;
use model::operation::{
    Backup, BackupRequest, BackupSource, BackupStage, Claim, Decision, OperationFailure, OperationOutcome, Resource,
    VerificationRequest, Work,
};
use model::{Instance, InstanceId, Operation, OperationId, OperationKind as Kind};
use std::collections::BTreeSet;

impl Applier<'_> {
    pub(super) fn begin_backup(&mut self, request: BackupRequest) -> Result<(), Rejected> {
        let app = self.live_app(&request.app)?;
        self.state.check_admissible(app.backup_kind(), &app.id)?;
        // The leader asks again for a scheduled backup, which then gets the time at which it really starts.
        if let Some(conflict) = request.due.and_then(|_| self.state.backup_blocker(&app, &request)) {
            return Err(Rejected::InProgress(conflict));
        }
        let backup = Backup { request, source: None, stage: BackupStage::Unconfirmed };
        let operation = self.draft_for(app.backup_kind(), &app.id, Work::Backup(Box::new(backup)));
        self.applied.operation = Some(operation.id);
        self.begin_operation(operation);
        Ok(())
    }

    pub(super) fn begin_verification(&mut self, request: VerificationRequest) -> Result<(), Rejected> {
        self.node(&request.node)?;
        let claims = BTreeSet::from([Claim::exclusive(&request.node, Resource::Instances)]);
        check_not_refused(self.state.meetings(Kind::Verification, &claims, None))?;
        let subject = (&request.app).into();
        let operation = self.draft(Kind::Verification, subject, claims, Work::Verification(Box::new(request)));
        self.applied.operation = Some(operation.id);
        self.begin_operation(operation);
        self.end_work_on_lost_nodes();
        Ok(())
    }

    pub(super) fn choose_backup_source(
        &self,
        kind: Kind,
        request: &BackupRequest,
    ) -> Result<BackupSource, OperationFailure> {
        let is_same_kind = self.state.live_app(&request.app).is_some_and(|app| app.backup_kind() == kind);
        let source =
            self.state.backup_source(request).filter(|_| is_same_kind).ok_or(OperationFailure::NoLongerPossible)?;
        if self.state.node(&source.node).is_none_or(|node| node.is_lost()) {
            Err(OperationFailure::NodeLost)
        } else if kind == Kind::Dump && source.instance.is_none() {
            Err(OperationFailure::NoInstance)
        } else {
            Ok(source)
        }
    }

    /// Accepts a backup as complete, provided that it has held its claims all along.
    pub(super) fn confirm_backup(&mut self, id: OperationId) -> Result<(), Rejected> {
        let operation = self.active_operation(id).filter(Operation::is_running);
        self.change_stage(operation, BackupStage::Unconfirmed, BackupStage::Stored)
    }

    pub(super) fn forget_void_backup(&mut self, id: OperationId) -> Result<(), Rejected> {
        let operation = self.state.operation(id).map(|operation| Operation::clone(operation));
        self.change_stage(operation, BackupStage::Void, BackupStage::Discarded)
    }

    pub(super) fn finish_on_agent(
        &mut self,
        id: OperationId,
        failure: Option<OperationFailure>,
    ) -> Result<(), Rejected> {
        let may_finish = self.active_operation(id).is_some_and(|operation| match operation.backup() {
            Some(backup) => backup.stage == BackupStage::Stored || failure.is_some(),
            None => operation.kind == Kind::Verification,
        });
        if !may_finish {
            return Err(Rejected::NoChange);
        }
        self.end_operation(id, failure.map_or(OperationOutcome::Succeeded, OperationOutcome::Failed));
        Ok(())
    }

    /// Pre-empts the snapshots of the volumes that a new instance mounts.
    pub(super) fn admit_launch(&mut self, instance: &Instance) {
        let Some(app) = self.state.app(&instance.app) else { return };
        let mounts =
            |volume: InstanceId| instance.reservation.iter().chain(instance.shared.values()).any(|id| *id == volume);
        // An adopted container cannot wait.
        let met =
            self.state.launch_meetings(app, mounts).into_iter().filter(|(.., decision)| *decision != Decision::Run);
        let holders: Vec<(OperationId, Kind)> = met.map(|(backup, kind, _)| (backup.id, kind)).collect();
        for (id, by) in holders {
            self.preempt(id, by);
        }
    }

    /// Releases the claims of work whose agent cannot report any more.
    pub(super) fn end_work_on_lost_nodes(&mut self) {
        let lost = self.state.agent_operations().filter(|operation| {
            operation.agent_node().is_some_and(|id| self.state.node(id).is_none_or(|node| node.is_lost()))
        });
        let lost: Vec<OperationId> = lost.map(|operation| operation.id).collect();
        for id in lost {
            self.fail_operation(id, OperationFailure::NodeLost);
        }
    }

    fn change_stage(
        &mut self,
        operation: Option<Operation>,
        from: BackupStage,
        to: BackupStage,
    ) -> Result<(), Rejected> {
        let mut operation = operation.ok_or(Rejected::NoChange)?;
        match &mut operation.work {
            Work::Backup(backup) if backup.stage == from => backup.stage = to,
            _ => return Err(Rejected::NoChange),
        }
        self.put_operation(operation);
        Ok(())
    }
}
