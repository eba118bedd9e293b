//! Reads an operation's outcome from the state machine of its kind.

use crate::state::State;
use model::operation::OperationOutcome::{self, Cancelled, Failed, Preempted, Succeeded};
use model::operation::{OperationFailure, Work};
use model::{
    App, CanaryPhase, Deployment, ImportOutcome, InstanceId, MovePhase, NodeId, Operation, OperationKind as Kind,
    Outcome, ReplicationPhase, RunOutcome,
};

/// Returns how an operation has ended, or `None` while its work goes on.
pub(super) fn of(state: &State, operation: &Operation) -> Option<OperationOutcome> {
    if let Some(volume) = operation.restarts_on {
        return match state.reservation(volume) {
            Some(volume) if volume.is_active() => state.restarting_apps(operation).is_empty().then_some(Succeeded),
            _ => Some(Failed(OperationFailure::NotRestarted)),
        };
    }
    let app = operation.app().and_then(|id| state.app(id));
    match (&operation.work, app) {
        (Work::Move { target }, _) => {
            let latest = operation.app().and_then(|id| state.latest_move(id));
            match latest.filter(|latest| latest.target == *target).map(|latest| &latest.phase) {
                Some(MovePhase::Copying | MovePhase::Finishing) => None,
                Some(MovePhase::Succeeded) => Some(Succeeded),
                Some(MovePhase::Failed(failure)) => Some(Failed(OperationFailure::Move(failure.clone()))),
                Some(MovePhase::Cancelled) | None => Some(Cancelled),
            }
        }
        (Work::Deployment(id), _) => {
            state.deployment(*id).map_or(Some(Cancelled), |deployment| of_deployment(operation, deployment))
        }
        (Work::Verification(_), _) => None,
        (Work::Backup(backup), _) => {
            let volume = state.reservation(backup.source.as_ref()?.reservation?);
            volume.is_none_or(|volume| volume.pending_removal).then_some(Cancelled)
        }
        (_, None) => operation.subject.node().map_or(Some(Cancelled), |node| of_drain(state, node)),
        (Work::QueuedImport { .. }, Some(app)) => app.removing.then_some(Cancelled),
        (Work::Import { entry }, Some(app)) => {
            match app.import.as_ref().filter(|import| import.entry == *entry).map(|import| &import.outcome) {
                Some(None) => None,
                Some(Some(ImportOutcome::Succeeded)) => Some(Succeeded),
                Some(Some(ImportOutcome::Failed(error))) => Some(Failed(OperationFailure::Reported(error.clone()))),
                Some(Some(ImportOutcome::Cancelled)) | None => Some(Cancelled),
            }
        }
        (Work::Promotion { to }, Some(app)) => of_promotion(app, *to),
        (Work::Subject, Some(app)) => match operation.kind {
            Kind::Sleep if !app.is_asleep() => Some(Preempted(Kind::Wake)),
            Kind::Sleep => state.instances_of(app).all(|instance| state.is_unreachable(instance)).then_some(Succeeded),
            Kind::Wake if app.is_waking() => None,
            Kind::Wake => Some(if app.desired_count() == 0 { Cancelled } else { Succeeded }),
            _ => of_run(app),
        },
    }
}

fn of_deployment(operation: &Operation, deployment: &Deployment) -> Option<OperationOutcome> {
    let change = operation.app().filter(|_| operation.kind == Kind::Canary).and_then(|app| deployment.changes.get(app));
    if change
        .and_then(|change| change.canary.as_ref())
        .is_some_and(|canary| matches!(canary.phase, CanaryPhase::Passed | CanaryPhase::Promoted))
    {
        return Some(Succeeded);
    }
    Some(match deployment.outcome.as_ref()? {
        Outcome::Succeeded => Succeeded,
        Outcome::Superseded { .. } => Preempted(Kind::Deploy),
        Outcome::RolledBack { .. } | Outcome::Cancelled => Cancelled,
        Outcome::Failed { .. } => Failed(OperationFailure::Deployment),
    })
}

fn of_drain(state: &State, node: &NodeId) -> Option<OperationOutcome> {
    match state.node(node).filter(|node| node.drains()) {
        Some(node) => (node.instances.is_empty() && !state.has_last_image_copy(node)).then_some(Succeeded),
        None => Some(Cancelled),
    }
}

fn of_promotion(app: &App, to: InstanceId) -> Option<OperationOutcome> {
    let Some(roles) = app.replication.as_ref().filter(|_| app.desired_count() > 0) else { return Some(Cancelled) };
    match roles.phase {
        ReplicationPhase::Demoting { .. } | ReplicationPhase::Promoting => None,
        ReplicationPhase::Serving if roles.primary == to => Some(Succeeded),
        ReplicationPhase::Serving => Some(Failed(OperationFailure::NotPromoted)),
        ReplicationPhase::Unconfirmed => Some(Failed(OperationFailure::ClusterRestored)),
    }
}

/// Returns the outcome of a release command that runs without a deployment.
fn of_run(job: &App) -> Option<OperationOutcome> {
    let last = job.runs.as_ref().and_then(|runs| Some(runs.last()?.end.as_ref()?.outcome));
    job.run().is_none().then_some(match last {
        Some(RunOutcome::Succeeded) => Succeeded,
        Some(RunOutcome::Failed) => Failed(OperationFailure::Job),
        _ => Cancelled,
    })
}
