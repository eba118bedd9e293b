//! Creates, stores and ends the records of operations.

use crate::apply::Applier;
use crate::command::Principal;
use crate::event::Event;
use model::operation::{BackupStage, Claim, OperationEnd, OperationFailure, OperationOutcome, Subject, Work};
use model::{AppId, Operation, OperationId, OperationKind};
use std::collections::BTreeSet;
use std::sync::Arc;

impl Applier<'_> {
    /// Returns a record for a change of one app, without storing it.
    pub(super) fn draft_for(&mut self, kind: OperationKind, app: &AppId, work: Work) -> Operation {
        let claims = self.state.claims_for(kind, app);
        self.draft(kind, app.into(), claims, work)
    }

    pub(super) fn draft(
        &mut self,
        kind: OperationKind,
        subject: Subject,
        claims: BTreeSet<Claim>,
        work: Work,
    ) -> Operation {
        let ordinal = self.next_ordinal();
        let by = match (&work, &self.principal) {
            (Work::Deployment(id), _) => self.state.deployment(*id).map_or("", |deployment| {
                let by = &deployment.provenance.by;
                if by.name.is_empty() { by.address.as_str() } else { by.name.as_str() }
            }),
            (_, Principal::User { .. }) => self.principal.display_name(),
            _ => "",
        };
        Operation {
            id: OperationId::derive(self.state.cluster, self.state.index, ordinal),
            kind,
            subject,
            claims: claims.into_iter().collect(),
            work,
            by: by.to_owned(),
            requested_at: self.time(),
            since: self.now(),
            has_waited: false,
            waiting_for: Vec::new(),
            restarts_on: None,
            end: None,
        }
    }

    /// Stores a record, and has the operations that share a subject with it reviewed.
    pub(super) fn put_operation(&mut self, operation: Operation) {
        let operation = Arc::new(operation);
        let before = self.state.operations.insert(operation.id, Arc::clone(&operation));
        let index = &mut self.state.lookups.operations;
        if let Some(before) = &before {
            index.remove(before);
            self.changed_claims.extend(before.subjects().cloned());
        }
        index.insert(&operation);
        while let Some(oldest) = index.take_surplus(operation.kind) {
            self.state.operations.remove(&oldest);
        }
        self.changed_claims.extend(operation.subjects().cloned());
        if before.is_none_or(|before| (&before.waiting_for, &before.end) != (&operation.waiting_for, &operation.end)) {
            self.event(Event::OperationChanged { operation });
        }
    }

    /// Returns a mutable copy of an active operation.
    pub(super) fn active_operation(&self, id: OperationId) -> Option<Operation> {
        self.state.operation(id).filter(|operation| operation.is_active()).map(|operation| Operation::clone(operation))
    }

    /// Ends an operation, unless it has ended already.
    pub(crate) fn end_operation(&mut self, id: OperationId, mut outcome: OperationOutcome) {
        let Some(mut operation) = self.active_operation(id) else { return };
        if let Work::Backup(backup) = &mut operation.work {
            // An agent that reports an error has stored nothing. A backup that a restored cluster finds in progress
            // was finished or removed by the original cluster, and may be the newest one.
            let is_settled = matches!(
                outcome,
                OperationOutcome::Failed(OperationFailure::Reported(_) | OperationFailure::ClusterRestored)
            );
            if backup.stage == BackupStage::Stored {
                outcome = OperationOutcome::Succeeded;
            } else if backup.source.is_some() && !is_settled {
                backup.stage = BackupStage::Void;
            }
        }
        operation.waiting_for.clear();
        operation.end = Some(OperationEnd { outcome, at: self.time(), entry: self.state.index });
        self.put_operation(operation);
    }

    pub(super) fn fail_operation(&mut self, id: OperationId, failure: OperationFailure) {
        self.end_operation(id, OperationOutcome::Failed(failure));
    }
}
