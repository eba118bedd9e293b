//! Renders cluster events with readable messages, for `/v3/events`.

use super::{status, task_id};
use cluster::{
    AppId, Condition, Deployment, Event, Goal, Health, Instance, Lock, LockEnd, NodeStatus, PathId, StopReason,
};
use wire::time;
use wire::v3;

/// The event types, in the order of `docs/how-to/monitoring.md`.
pub const EVENT_TYPES: [&str; 53] = [
    "app-created",
    "app-changed",
    "app-autoscaled",
    "app-sleeping",
    "app-waking",
    "app-awake",
    "app-settings-dropped",
    "app-removed",
    "primary-changed",
    "deployment-started",
    "deployment-stepped",
    "deployment-settled",
    "deployment-paused",
    "deployment-continued",
    DEPLOYMENT_ENDED,
    "canary-changed",
    "canary-verdict",
    "operation-waiting",
    "operation-started",
    "operation-ended",
    "placement-failed",
    "instance-launched",
    "instance-running",
    "instance-healthy",
    "instance-unhealthy",
    "instance-entered",
    "instance-stopping",
    "instance-exited",
    "instance-removed",
    "run-started",
    "run-ended",
    "release-added",
    "lock-taken",
    "lock-ended",
    "perf-report-added",
    "environment-put",
    "environment-ending",
    "environment-ended",
    "member-added",
    "member-removed",
    "token-added",
    "token-revoked",
    "secret-set",
    "secret-removed",
    "run-policy-changed",
    "node-ready",
    "node-cordoned",
    "node-draining",
    "node-degraded",
    "node-lost",
    "node-removed",
    "node-strangers",
    "reset",
];

/// The last event of a deployment.
pub const DEPLOYMENT_ENDED: &str = "deployment-ended";

/// Renders an event, or returns `None` for an internal one. The caller adds the time and the user.
pub fn cluster_event(event: &Event) -> Option<v3::ClusterEvent> {
    let reported = match event {
        Event::AppPut { version, created } => v3::ClusterEvent {
            app: Some(version.spec.id.to_string()),
            ..new_event(
                if *created { "app-created" } else { "app-changed" },
                format!("version {}", time::print(version.version)),
            )
        },
        Event::AppRemoved { app } => {
            v3::ClusterEvent { app: Some(app.to_string()), ..new_event("app-removed", "removed") }
        }
        Event::DeploymentStarted { deployment } => {
            let (n_apps, n_steps) = (deployment.changes.len(), deployment.n_steps() as usize);
            let message = format!("changes {} in {}", count(n_apps, "app"), count(n_steps, "step"));
            deployment_event(deployment, "deployment-started", message)
        }
        Event::DeploymentStepped { deployment } => {
            let message = format!("step {} of {} started", deployment.step, deployment.n_steps());
            deployment_event(deployment, "deployment-stepped", message)
        }
        Event::DeploymentSettled { deployment, app } => v3::ClusterEvent {
            app: Some(app.to_string()),
            ..deployment_event(deployment, "deployment-settled", "reached its desired state")
        },
        Event::CanaryChanged { deployment, app, verdict } => {
            let canary = deployment.changes.get(app)?.canary.as_ref()?;
            let reported = match verdict {
                Some(verdict) => deployment_event(deployment, "canary-verdict", canary.describe(verdict)),
                None => deployment_event(deployment, "canary-changed", canary.summary()),
            };
            v3::ClusterEvent { app: Some(app.to_string()), ..reported }
        }
        Event::OperationChanged { operation } => operation_event(operation)?,
        Event::DeploymentPaused { deployment } => deployment_event(deployment, "deployment-paused", "paused"),
        Event::DeploymentResumed { deployment } => deployment_event(deployment, "deployment-continued", "resumed"),
        Event::DeploymentEnded { deployment } => {
            let message = match deployment.failure_message() {
                Some(reason) => format!("failed: {reason}"),
                None => status(deployment).to_owned(),
            };
            deployment_event(deployment, DEPLOYMENT_ENDED, message)
        }
        Event::AppAutoscaled { app, scaled } => v3::ClusterEvent {
            app: Some(app.to_string()),
            ..new_event("app-autoscaled", super::autoscale::summary(scaled))
        },
        Event::SleepChanged { app, phase } => {
            let (kind, message) = match phase {
                Some(cluster::SleepPhase::Asleep) => ("app-sleeping", "idle; its instances stop until it is woken"),
                Some(cluster::SleepPhase::Waking) => ("app-waking", "woken; its instances start"),
                None => ("app-awake", "no longer sleeping"),
            };
            v3::ClusterEvent { app: Some(app.to_string()), ..new_event(kind, message) }
        }
        Event::SettingsDropped { app, labels } => v3::ClusterEvent {
            app: Some(app.to_string()),
            ..new_event("app-settings-dropped", format!("a write through /v2 removed {}", labels.join(", ")))
        },
        Event::PrimaryChanged { app, node, cause } => v3::ClusterEvent {
            app: Some(app.to_string()),
            node: Some(node.to_string()),
            ..new_event("primary-changed", format!("the replica on {node} is the new primary ({})", cause.name()))
        },
        Event::PlacementFailed { app, reason } => {
            v3::ClusterEvent { app: Some(app.to_string()), ..new_event("placement-failed", &**reason) }
        }
        Event::InstanceLaunched { instance } => instance_event(instance, "instance-launched", "placed on a node"),
        Event::InstanceStopping { instance } => instance_event(instance, "instance-stopping", stop_message(instance)),
        Event::InstanceRemoved { instance } => instance_event(instance, "instance-removed", "container removed"),
        Event::InstanceExec { instance, command } => {
            instance_event(instance, "instance-entered", format!("a user ran `{command}` in the container"))
        }
        Event::InstanceChanged { instance } => match &instance.condition {
            Condition::Running => instance_event(instance, "instance-running", "container started"),
            Condition::Ended(end) => instance_event(instance, "instance-exited", &*end.message),
            Condition::Staging => return None,
        },
        Event::HealthChanged { instance, .. } => match instance.health {
            Health::Healthy => instance_event(instance, "instance-healthy", "health checks are passing"),
            Health::Unhealthy | Health::Failed => {
                let cause = instance.checks.iter().filter(|it| !it.alive).find_map(|it| it.last_failure_cause.as_ref());
                instance_event(instance, "instance-unhealthy", cause.map_or("health checks are failing", |it| it))
            }
            Health::Unknown => return None,
        },
        Event::RunChanged { app, run } => {
            let number = run.number;
            let reported = match &run.end {
                None => new_event("run-started", format!("run {number} started")),
                Some(end) => {
                    let message = end.message();
                    let why = if message.is_empty() { message } else { format!(": {message}") };
                    new_event("run-ended", format!("run {number} {}{why}", end.outcome.phrase()))
                }
            };
            v3::ClusterEvent { app: Some(app.to_string()), ..reported }
        }
        Event::LockTaken { lock } => {
            lock_event(lock, "lock-taken", format!("acquired by {}{}", lock.owner, reason_suffix(&lock.reason)))
        }
        Event::LockEnded { lock, how } => {
            let message = match how {
                LockEnd::Expired => "lock expired".to_owned(),
                LockEnd::Released { by } => format!("released by {by}"),
                LockEnd::Broken { by, reason } => format!("broken by {by}{}", reason_suffix(reason)),
                LockEnd::Gone => "the locked path was removed".to_owned(),
            };
            lock_event(lock, "lock-ended", message)
        }
        Event::MemberAdded { id, member } => {
            new_event("member-added", format!("server {id} joined the cluster at {}", member.link))
        }
        Event::MemberRemoved { id } => new_event("member-removed", format!("server {id} was removed from the cluster")),
        Event::TokenAdded { token } => {
            let how = if token.is_oidc_session { " logged in and" } else { "" };
            let message = format!("'{}'{how} has the role {} in '{}'", token.name, token.role, token.scope);
            v3::ClusterEvent { app: Some(token.scope.to_string()), ..new_event("token-added", message) }
        }
        Event::TokenRevoked { token } => {
            let message = if token.is_oidc_session {
                format!("a session of '{}' ended", token.name)
            } else {
                format!("the token of '{}' was revoked", token.name)
            };
            v3::ClusterEvent { app: Some(token.scope.to_string()), ..new_event("token-revoked", message) }
        }
        Event::SecretSet { path, version, created } => {
            let what = if *created { "created" } else { "updated" };
            let message = format!("{what}, version {}", time::print(*version));
            v3::ClusterEvent { app: Some(path.to_string()), ..new_event("secret-set", message) }
        }
        Event::SecretRemoved { path } => {
            v3::ClusterEvent { app: Some(path.to_string()), ..new_event("secret-removed", "removed") }
        }
        Event::RunPolicyChanged { path, exists } => {
            let what = if *exists { "policy set" } else { "policy removed" };
            v3::ClusterEvent { app: Some(path.to_string()), ..new_event("run-policy-changed", what) }
        }
        Event::ReleaseAdded { project, release } => {
            let message = format!("release {} created", release.name);
            v3::ClusterEvent { app: Some(project.to_string()), ..new_event("release-added", message) }
        }
        Event::PerfReportAdded { app, .. } => v3::ClusterEvent {
            app: Some(app.to_string()),
            ..new_event("perf-report-added", "performance report added")
        },
        Event::EnvironmentPut { environment: it } => {
            let base = it.base.as_ref().map(|it| format!(", based on '{it}'")).unwrap_or_default();
            let message = format!("owned by {}{base}", it.owner);
            v3::ClusterEvent { app: Some(it.path.to_string()), ..new_event("environment-put", message) }
        }
        Event::EnvironmentEnding { environment: it } => {
            let message = format!(
                "{}'s environment and all its data will be removed within an hour unless it is extended",
                it.owner
            );
            v3::ClusterEvent { app: Some(it.path.to_string()), ..new_event("environment-ending", message) }
        }
        Event::EnvironmentEnded { environment: it } => {
            v3::ClusterEvent { app: Some(it.path.to_string()), ..new_event("environment-ended", "environment removed") }
        }
        Event::NodeChanged { node } => {
            let reported = match (&node.status, node.degraded()) {
                (NodeStatus::Lost { .. }, _) => new_event("node-lost", "heartbeat timed out"),
                (_, degraded) if let Some(cordon) = &node.cordon => {
                    let also = degraded.map(|it| format!("; also degraded: {it}")).unwrap_or_default();
                    new_event(
                        if cordon.drains { "node-draining" } else { "node-cordoned" },
                        format!("it {}{also}", cordon.describe()),
                    )
                }
                (_, Some(reason)) => new_event("node-degraded", reason),
                _ => new_event("node-ready", "accepting instances"),
            };
            v3::ClusterEvent { node: Some(node.id().to_string()), ..reported }
        }
        Event::NodeRemoved { node } => {
            v3::ClusterEvent { node: Some(node.to_string()), ..new_event("node-removed", "renamed or removed") }
        }
        Event::OrphansChanged { node } => {
            let message = "orphaned containers were found or removed";
            v3::ClusterEvent { node: Some(node.to_string()), ..new_event("node-strangers", message) }
        }
        Event::GroupChanged { .. }
        | Event::ReservationChanged { .. }
        | Event::ReplicationChanged { .. }
        | Event::InstanceReady { .. }
        | Event::InstanceReassigned { .. }
        | Event::BackoffReset { .. }
        | Event::PullRequested { .. }
        | Event::PullEnded { .. }
        | Event::NodeTrustChanged { .. } => return None,
    };
    Some(reported)
}

/// Returns whether an event concerns this app, or this group and its contents.
pub fn is_about(event: &Event, path: &PathId) -> bool {
    let is_in = |it: &AppId| is_within(path, it.as_str());
    match event {
        Event::OperationChanged { operation } => operation.concerns(path),
        Event::AppPut { version, .. } => is_in(&version.spec.id),
        Event::AppRemoved { app }
        | Event::PlacementFailed { app, .. }
        | Event::DeploymentSettled { app, .. }
        | Event::CanaryChanged { app, .. }
        | Event::RunChanged { app, .. }
        | Event::AppAutoscaled { app, .. }
        | Event::SleepChanged { app, .. }
        | Event::SettingsDropped { app, .. }
        | Event::ReplicationChanged { app }
        | Event::PrimaryChanged { app, .. }
        | Event::PullRequested { app, .. }
        | Event::PullEnded { app }
        | Event::BackoffReset { app } => is_in(app),
        Event::DeploymentStarted { deployment }
        | Event::DeploymentStepped { deployment }
        | Event::DeploymentPaused { deployment }
        | Event::DeploymentResumed { deployment }
        | Event::DeploymentEnded { deployment } => deployment.changes.keys().any(is_in),
        Event::InstanceLaunched { instance }
        | Event::InstanceStopping { instance }
        | Event::InstanceChanged { instance }
        | Event::HealthChanged { instance, .. }
        | Event::InstanceReady { instance }
        | Event::InstanceReassigned { instance }
        | Event::InstanceExec { instance, .. }
        | Event::InstanceRemoved { instance } => is_in(&instance.app),
        Event::LockTaken { lock } | Event::LockEnded { lock, .. } => {
            is_within(path, lock.path.as_str()) || is_within(&lock.path, path.as_str())
        }
        Event::TokenAdded { token } | Event::TokenRevoked { token } => path.covers(token.scope.as_str()),
        Event::SecretSet { path: secret, .. } | Event::SecretRemoved { path: secret } => path.covers(secret.as_str()),
        Event::EnvironmentPut { environment }
        | Event::EnvironmentEnding { environment }
        | Event::EnvironmentEnded { environment } => {
            is_within(path, environment.path.as_str()) || is_within(&environment.path, path.as_str())
        }
        Event::RunPolicyChanged { path: group, .. }
        | Event::ReleaseAdded { project: group, .. }
        | Event::PerfReportAdded { app: group, .. } => {
            is_within(path, group.as_str()) || is_within(group, path.as_str())
        }
        Event::GroupChanged { .. }
        | Event::ReservationChanged { .. }
        | Event::NodeChanged { .. }
        | Event::NodeTrustChanged { .. }
        | Event::NodeRemoved { .. }
        | Event::MemberAdded { .. }
        | Event::MemberRemoved { .. }
        | Event::OrphansChanged { .. } => false,
    }
}

fn is_within(path: &PathId, id: &str) -> bool {
    path.as_str() == id || path.contains(id)
}

fn new_event(kind: &str, message: impl Into<String>) -> v3::ClusterEvent {
    debug_assert!(EVENT_TYPES.contains(&kind), "event type '{kind}' is missing from TYPES");
    v3::ClusterEvent { kind: kind.to_owned(), message: message.into(), ..v3::ClusterEvent::default() }
}

fn deployment_event(it: &Deployment, kind: &str, message: impl Into<String>) -> v3::ClusterEvent {
    let app = if it.changes.len() == 1 { it.changes.keys().next().map(ToString::to_string) } else { None };
    v3::ClusterEvent { deployment: Some(it.id.to_string()), app, ..new_event(kind, message) }
}

fn operation_event(operation: &cluster::Operation) -> Option<v3::ClusterEvent> {
    let (kind, what) = match (operation.outcome(), operation.waiting_for.first()) {
        (_, Some(conflict)) => ("operation-waiting", format!("is waiting for {conflict}")),
        (None, None) if operation.has_waited => ("operation-started", "has its turn".to_owned()),
        // A deployment's own events report its start and end.
        _ if operation.kind == cluster::OperationKind::Deploy => return None,
        (None, None) => ("operation-started", "started".to_owned()),
        (Some(outcome), None) => (
            "operation-ended",
            outcome.reason().map_or_else(|| "succeeded".to_owned(), |reason| format!("did not succeed: {reason}")),
        ),
    };
    Some(v3::ClusterEvent {
        app: operation.app().map(ToString::to_string),
        node: operation.subject.node().map(ToString::to_string),
        deployment: operation.deployment().map(|id| id.to_string()),
        operation: Some(operation.id.to_string()),
        ..new_event(kind, format!("{} {what}", operation.title()))
    })
}

fn instance_event(it: &Instance, kind: &str, message: impl Into<String>) -> v3::ClusterEvent {
    v3::ClusterEvent {
        app: Some(it.app.to_string()),
        instance: Some(task_id(&it.app, it.id)),
        node: Some(it.node.to_string()),
        ..new_event(kind, message)
    }
}

fn lock_event(it: &Lock, kind: &str, message: String) -> v3::ClusterEvent {
    v3::ClusterEvent { app: Some(it.path.to_string()), ..new_event(kind, message) }
}

fn reason_suffix(reason: &str) -> String {
    if reason.is_empty() { String::new() } else { format!(": {reason}") }
}

const fn stop_message(instance: &Instance) -> &'static str {
    match instance.goal {
        Goal::Run => "stopping",
        Goal::Stop(reason) => match reason {
            StopReason::Replaced => "replaced by a newer version",
            StopReason::Surplus => "scaled down",
            StopReason::Removed => "its app is being removed",
            StopReason::Ended => "exited on its own",
            StopReason::Lost => "its node is lost",
            StopReason::Unhealthy => "failed its health checks",
            StopReason::Stuck => "did not start in time",
            StopReason::Drained => "moved to another node",
            StopReason::Overdue => "exceeded its time limit",
            StopReason::Killed => "killed by a user",
        },
    }
}

fn count(n: usize, what: &str) -> String {
    if n == 1 { format!("1 {what}") } else { format!("{n} {what}s") }
}
