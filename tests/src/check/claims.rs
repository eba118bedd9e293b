//! An operation has its claims exactly while its work goes on. Waits form no cycle, and recovery does not wait.

use super::{Check, SimEvent};
use cluster::state::format_version::OPERATIONS;
use cluster::{OperationId, OperationKind, State};
use model::operation::Work;
use std::collections::BTreeSet;

#[derive(Default)]
pub(super) struct Claims;

impl Check for Claims {
    fn name(&self) -> &'static str {
        "claims"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Applied { first: true, taken, .. } = fact else { return Ok(()) };
        let state = &taken.after;
        if !state.supports(OPERATIONS) {
            return state.operations().next().map_or(Ok(()), |record| Err(format!("an older format has {record:?}")));
        }
        check_records(state)?;
        check_waits(state)
    }
}

fn check_records(state: &State) -> Result<(), String> {
    let deployments = state.deployments().filter(|deployment| deployment.is_active() && !deployment.changes.is_empty());
    let mut running: Vec<Work> = deployments.map(|deployment| Work::Deployment(deployment.id)).collect();
    for app in state.apps() {
        running.extend(app.running_import().map(|import| Work::Import { entry: import.entry }));
        running.extend(app.running_move().map(|current| Work::Move { target: current.target }));
    }
    if let Some(work) = running.iter().find(|work| state.active_operations().all(|record| record.work != **work)) {
        return Err(format!("{work:?} is in progress without a record"));
    }
    let leaked = state.active_operations().find(|record| match (&record.work, record.subject.node()) {
        _ if record.is_restarting() => !record.claims.is_empty() || state.restarting_apps(record).is_empty(),
        (Work::Deployment(_) | Work::Import { .. } | Work::Move { .. }, _) => !running.contains(&record.work),
        (_, Some(node)) => state.node(node).is_none_or(|node| !node.drains() || node.instances.is_empty()),
        _ => false,
    });
    leaked.map_or(Ok(()), |record| Err(format!("the {} has ended, but keeps its claims", record.title())))
}

fn check_waits(state: &State) -> Result<(), String> {
    for waiter in state.active_operations().filter(|operation| operation.is_waiting()) {
        if matches!(waiter.kind, OperationKind::Failover | OperationKind::Restore | OperationKind::Wake) {
            return Err(format!("the {} waits for {:?}", waiter.title(), waiter.waiting_for));
        }
        let (mut next, mut seen): (Vec<OperationId>, _) = (vec![waiter.id], BTreeSet::new());
        while let Some(id) = next.pop() {
            let Some(holder) = state.operation(id).filter(|holder| holder.is_active()) else {
                return Err(format!("the {} waits for operation {id}, which has ended", waiter.title()));
            };
            // A deployment waits app by app, so it can finish with one while it waits for another.
            if id == waiter.id || !holder.kind.is_deployment() {
                let awaited = holder.waiting_for.iter().filter_map(|conflict| conflict.operation);
                next.extend(awaited.filter(|id| seen.insert(*id)));
            }
        }
        if seen.contains(&waiter.id) && !waiter.kind.is_deployment() {
            return Err(format!("the {} waits for itself through {seen:?}", waiter.title()));
        }
    }
    Ok(())
}
