//! Renders deployments in Marathon's format.
//!
//! Marathon runs a deployment in sequential steps: stop removed apps, start new ones, then scale and restart in
//! dependency order. Ekiden has no separate start step, so it reports one that completes immediately.

use super::readiness_results;
use cluster::{AppId, Change, Deployment, State};
use wire::time;
use wire::v2;

/// Renders a deployment in progress.
pub fn deployment(state: &State, it: &Deployment) -> v2::Deployment {
    let steps = steps(it);
    let current = current_step(it, &steps);
    let actions = steps.get(current).map_or(&[][..], |it| &it.actions);
    v2::Deployment {
        id: it.id.to_string(),
        version: time::print(it.version),
        affected_apps: it.changes.iter().filter(|(_, it)| !it.pod).map(|(app, _)| app.to_string()).collect(),
        affected_pods: it.changes.iter().filter(|(_, it)| it.pod).map(|(app, _)| app.to_string()).collect(),
        current_actions: actions
            .iter()
            .map(|it| v2::DeploymentActionInfo {
                action: it.clone(),
                readiness_check_results: readiness_for_path(state, it.app.as_deref().or(it.pod.as_deref())),
            })
            .collect(),
        current_step: (current + 1).min(steps.len()) as u32,
        total_steps: steps.len() as u32,
        steps,
    }
}

fn readiness_for_path(state: &State, path: Option<&str>) -> Vec<v2::ReadinessResult> {
    let app = path.and_then(|it| AppId::parse(it).ok()).and_then(|it| state.app(&it));
    app.map(|it| readiness_results(state, it)).unwrap_or_default()
}

/// Renders a deployment's plan and current step for events.
pub fn plan(it: &Deployment, light: bool) -> (v2::DeploymentPlan, v2::DeploymentStep) {
    let steps = steps(it);
    let current = current_step(it, &steps).min(steps.len().saturating_sub(1));
    let current = steps.get(current).cloned().unwrap_or_default();
    let version = time::print(it.version);
    let group = (!light).then(|| v2::EmptyGroup {
        id: "/".to_owned(),
        version: version.clone(),
        apps: Vec::new(),
        groups: Vec::new(),
        pods: Vec::new(),
        dependencies: Vec::new(),
    });
    let plan = v2::DeploymentPlan { id: it.id.to_string(), version, steps, original: group.clone(), target: group };
    (plan, current)
}

/// Renders a deployment's steps in order.
pub fn steps(deployment: &Deployment) -> Vec<v2::DeploymentStep> {
    let step = |of: &dyn Fn(&Change) -> Option<&'static str>| {
        let actions = deployment.changes.iter().filter_map(|(app, change)| {
            let (action, path) = (action(of(change)?, change), app.to_string());
            let (app, pod) = if change.pod { (None, Some(path)) } else { (Some(path), None) };
            Some(v2::DeploymentAction { action, app, pod })
        });
        v2::DeploymentStep { actions: actions.collect() }
    };
    let first = [
        step(&|it| it.to.is_none().then_some("Stop")),
        step(&|it| it.from.is_none().then_some("Start").filter(|_| it.to.is_some())),
    ];
    let layers = (1..=deployment.n_steps())
        .map(|n| step(&|it| it.to.filter(|_| it.step == n).map(|_| if it.replaces { "Restart" } else { "Scale" })));
    first.into_iter().chain(layers).filter(|it| !it.actions.is_empty()).collect()
}

fn action(what: &str, change: &Change) -> String {
    format!("{what}{}", if change.pod { "Pod" } else { "Application" })
}

/// Returns the index of the first unfinished step, or the number of steps if all are done.
fn current_step(deployment: &Deployment, steps: &[v2::DeploymentStep]) -> usize {
    let is_done = |action: &v2::DeploymentAction| {
        // A start action completes immediately, but only after the stop step.
        let path = action.app.as_deref().or(action.pod.as_deref());
        let settled = || deployment.changes.iter().any(|(app, it)| it.settled && Some(app.as_str()) == path);
        action.action.starts_with("Start") || settled()
    };
    steps.iter().position(|step| !step.actions.iter().all(is_done)).unwrap_or(steps.len())
}
