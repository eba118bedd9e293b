//! Renders the results of readiness checks.

use super::task_id;
use cluster::{App, State};
use wire::v2;

/// Renders the readiness results of a deployment's new instances. Empty if no deployment is in progress.
pub fn readiness_results(state: &State, app: &App) -> Vec<v2::ReadinessResult> {
    let check = app.target_version().and_then(|it| it.spec.policy.readiness_checks.first());
    let Some(check) = check.filter(|_| app.deployment.is_some()) else { return Vec::new() };
    let asked = state.instances_of(app).filter(|it| it.is_desired() && it.is_running() && app.is_current(it));
    let results = asked.map(|it| v2::ReadinessResult {
        name: check.name.clone(),
        task_id: task_id(&it.app, it.id),
        ready: it.readiness.ready,
        last_response: it.readiness.response.as_ref().filter(|_| check.keep_response).map(|it| v2::ReadinessResponse {
            status: it.status,
            content_type: it.content_type.clone(),
            body: it.body.clone(),
        }),
    });
    results.collect()
}
