//! Cancels an operation of any kind.

use crate::apply::Applier;
use crate::command::{Command, Rejected};
use model::operation::{OperationOutcome, Subject, Work};
use model::{OperationId, OperationKind, VolumeChange};

impl Applier<'_> {
    /// Applies the kind's own command for cancelling, so that the same roles, scopes and locks apply.
    pub(super) fn cancel_operation(&mut self, id: OperationId) -> Result<(), Rejected> {
        let operation = self.state.operation(id).cloned().ok_or(Rejected::NoOperation { operation: id })?;
        if !operation.is_cancellable() {
            return Err(Rejected::NotCancellable { kind: operation.kind, has_ended: !operation.is_active() });
        }
        let command = match (&operation.work, operation.subject.clone()) {
            (Work::Deployment(deployment), _) => Command::Cancel { deployment: *deployment },
            (_, Subject::Node(node)) => Command::Cordon { node, options: None },
            (Work::Import { .. } | Work::QueuedImport { .. }, Subject::App(app)) => {
                Command::ChangeVolumes { change: VolumeChange::CancelImport { app } }
            }
            (Work::Move { .. }, Subject::App(app)) => {
                Command::ChangeVolumes { change: VolumeChange::CancelMove { app } }
            }
            _ => {
                self.end_operation(id, OperationOutcome::Cancelled);
                if operation.kind == OperationKind::Release {
                    self.abort_release(&operation);
                }
                return Ok(());
            }
        };
        self.state.check_access(&self.principal, &command)?;
        self.dispatch(command)
    }
}
