//! Checks that no operation is past its deadline.

use super::Input;
use crate::{Findings, Fix, Kind, Problem, Subject};
use model::Operation;

pub(super) fn check(Input { state, now, .. }: Input<'_>, found: &mut Findings) {
    for operation in state
        .active_operations()
        .filter(|operation| state.operation_deadline(operation).is_some_and(|deadline| deadline <= now))
    {
        let (title, subject) = (operation.title(), subject_of(operation));
        let conflict = operation.waiting_for.first();
        let holder = conflict.and_then(|conflict| state.operation(conflict.operation?));
        let message = match conflict {
            Some(conflict) => format!("the {title} is stuck waiting for {conflict}"),
            None => format!("the {title} has not finished by its deadline"),
        };
        let mut problem =
            Problem::new(Kind::OperationStuck, subject.clone(), message).fix(Fix::inspect("ekiden operation list"));
        let to_cancel = holder.unwrap_or(operation);
        if to_cancel.is_cancellable() {
            let lead = format!("to give up the {}, run", to_cancel.title());
            problem = problem.fix(Fix::run(&lead, crate::Action::CancelOperation(to_cancel.id)));
        }
        if let Some(other) = holder.map(|holder| subject_of(holder)).filter(|other| *other != subject) {
            problem = problem.caused_by(Kind::OperationStuck, other);
        }
        if let Some(deployment) = operation.deployment().and_then(|id| state.deployment(id)) {
            problem =
                deployment.changes.keys().fold(problem, |problem, app| problem.caused_by(Kind::DeploymentSlow, app));
        }
        for app in state.restarting_apps(operation) {
            let causes = [Kind::AppDown, Kind::AppCrashLooping, Kind::AppWaiting, Kind::AppDegraded];
            problem = causes.into_iter().fold(problem, |problem, cause| problem.caused_by(cause, app));
        }
        found.add(problem);
    }
}

fn subject_of(operation: &Operation) -> Subject {
    match &operation.subject {
        model::operation::Subject::App(app) => app.into(),
        model::operation::Subject::Node(node) => node.into(),
    }
}
