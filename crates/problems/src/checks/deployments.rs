//! Checks for deployments that have stalled or just failed.

use super::{Input, is_one_off_command, with_reason};
use crate::{Action, Findings, Fix, Kind, Problem};
use cluster::scheduling::explain;
use model::{Canary, Deployment, Outcome};

/// By default, a deployment without progress fails after ten minutes.
const SLOW_MS: u64 = 15 * 60 * 1000;

/// How long a failure is listed. What it leaves behind, such as outdated instances, is a problem of its own.
const FAILURE_MS: u64 = 15 * 60 * 1000;

pub(super) fn check(input: Input<'_>, found: &mut Findings) {
    let (state, clock) = (input.state, input.state.clock(input.now));
    for deployment in state.active_deployments().filter(|deployment| clock.since_ms(deployment.version) > SLOW_MS) {
        slow(input, deployment, found);
    }
    for deployment in state.deployments() {
        if matches!(deployment.outcome, Some(Outcome::Failed { .. }))
            && deployment.ended_at.is_some_and(|end| clock.since_ms(end) < FAILURE_MS)
        {
            failed(deployment, found);
        }
    }
    found.summarize("deployments", format!("{} running, none stuck", state.n_active_deployments()));
}

fn slow(Input { state, now, .. }: Input<'_>, deployment: &Deployment, found: &mut Findings) {
    let open = deployment.changes.iter().filter(|(_, change)| !change.settled && change.step == deployment.step);
    for (id, change) in open {
        let observed = change.running_canary().filter(|canary| canary.observed_since().is_some());
        let is_idle = observed.map_or(now.since_ms(deployment.progress_at) > SLOW_MS, Canary::lacks_traffic);
        let Some(app) = state.app(id).filter(|_| is_idle || deployment.paused.is_some()) else { continue };
        let reason = match observed {
            _ if deployment.paused.is_some() => Some("it is paused".to_owned()),
            Some(_) => Some("its canary has too little traffic".to_owned()),
            None => explain::sentences(state, app, now).into_iter().next(),
        };
        let what = format!("the deployment of {id} has been running since {}", deployment.version);
        let mut problem = Problem::new(Kind::DeploymentSlow, id, with_reason(&what, reason.as_deref()))
            .since(deployment.version)
            .fix(Fix::inspect(format!("ekiden explain {}", deployment.id)));
        // A rollback removes the apps that the deployment created, which may have data by now.
        if deployment.changes.values().all(|change| change.from.is_some()) {
            problem = problem.fix(Fix::run("roll it back with", Action::RollBackDeployment(deployment.id)));
        }
        let causes = [Kind::AppCrashLooping, Kind::AppWaiting, Kind::AppUpdateFailing];
        found.add(causes.into_iter().fold(problem, |problem, kind| problem.caused_by(kind, id)));
    }
}

/// The failure's own message is left to `explain`, because it may name apps outside a caller's scope.
fn failed(deployment: &Deployment, found: &mut Findings) {
    let open = || deployment.changes.iter().filter(|(_, change)| !change.settled && change.step <= deployment.step);
    // A deployment can also fail after all its changes have settled, while it observes the new instances.
    let fallback = deployment.changes.iter().take(usize::from(open().next().is_none()));
    for (id, _) in open().chain(fallback).filter(|(id, _)| !is_one_off_command(id.as_str())) {
        let problem = Problem::new(Kind::DeploymentFailed, id, format!("a deployment of {id} failed"));
        found.add(problem.since(deployment.ended_at).fix(Fix::inspect(format!("ekiden explain {}", deployment.id))));
    }
}
