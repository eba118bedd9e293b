//! Renders an app together with its instances and deployments.

use super::{counts, current_app, is_listed, readiness_results, task, task_failure, task_stats};
use cluster::{App, ClusterTime, State};
use wire::v2;

/// Optional data to include with an app's definition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Embed {
    /// Instance counts by state.
    pub counts: bool,
    /// Active deployments.
    pub deployments: bool,
    /// Instances.
    pub tasks: bool,
    /// The last failure.
    pub last_task_failure: bool,
    /// Results of readiness checks.
    pub readiness: bool,
    /// Counts by version.
    pub task_stats: bool,
}

/// Renders an app with the requested embeds. Counts and deployments are always included.
pub fn app_info(state: &State, it: &App, embed: Embed, now: ClusterTime) -> v2::AppInfo {
    let embedded = app_embeds(state, it, Embed { counts: true, deployments: true, ..embed }, now);
    v2::AppInfo {
        app: current_app(it),
        tasks_staged: embedded.tasks_staged.unwrap_or_default(),
        tasks_running: embedded.tasks_running.unwrap_or_default(),
        tasks_healthy: embedded.tasks_healthy.unwrap_or_default(),
        tasks_unhealthy: embedded.tasks_unhealthy.unwrap_or_default(),
        deployments: embedded.deployments.unwrap_or_default(),
        tasks: embedded.tasks,
        last_task_failure: embedded.last_task_failure,
        readiness_check_results: embedded.readiness_check_results,
        task_stats: embedded.task_stats,
    }
}

/// Renders only the requested embeds.
pub fn app_embeds(state: &State, it: &App, embed: Embed, now: ClusterTime) -> v2::AppEmbeds {
    let counts = embed.counts.then(|| counts(state, it));
    let instances = || state.instances_of(it).filter(|it| is_listed(it));
    let failure = it.last_failure.as_ref().filter(|_| embed.last_task_failure);
    v2::AppEmbeds {
        tasks_staged: counts.map(|it| it.staged),
        tasks_running: counts.map(|it| it.running),
        tasks_healthy: counts.map(|it| it.healthy),
        tasks_unhealthy: counts.map(|it| it.unhealthy),
        deployments: embed
            .deployments
            .then(|| it.deployment.iter().map(|id| v2::DeploymentRef { id: id.to_string() }).collect()),
        tasks: embed.tasks.then(|| instances().map(|instance| task(state, instance)).collect()),
        last_task_failure: failure.map(|failure| task_failure(state, &it.id, failure)),
        readiness_check_results: embed.readiness.then(|| readiness_results(state, it)),
        task_stats: embed.task_stats.then(|| task_stats(state, it, now)),
    }
}
