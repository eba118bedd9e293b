//! Renders nodes, deployments, diagnostics and locks for `/v3`.

use super::diagnosis::{awaited_data, diagnosis};
use super::{is_listed, task};
use cluster::scheduling::explain;
use cluster::{
    App, AppId, AppVersion, ClusterTime, Cordon, Deployment, DeploymentId, FAILURES_KEPT, Failure, Lock, Node,
    NodeCondition, NodeId, NodeStatus, Outcome, Provenance, Requester, Resources, State, Tally, Timestamp,
    VersionFailure,
};
use control::OpenBreaker;
use model::protocol::task_id;
use wire::v2::{LockingDeployment, Number};
use wire::{time, v3};

/// The reason shown for an unresponsive node while the node-loss circuit breaker is open.
pub(super) const BREAKER_OPEN_REASON: &str = "its agent and most others are unresponsive, so the node-loss circuit breaker is open and no instances are \
     replaced";

/// Returns whether the circuit breaker keeps this node from being marked as lost.
pub(super) fn is_held_by_breaker(held: Option<&OpenBreaker>, node: &NodeId) -> bool {
    held.is_some_and(|it| it.unresponsive.contains(node))
}

/// Renders a node, optionally with its instances.
pub fn node(state: &State, held: Option<&OpenBreaker>, it: &Node, with_tasks: bool) -> v3::Node {
    let (status, reason, lost_since) = match (&it.status, it.degraded()) {
        (NodeStatus::Lost { since, .. }, _) => ("lost", None, Some(time::print(*since))),
        _ if is_held_by_breaker(held, it.id()) => ("silent", Some(BREAKER_OPEN_REASON.to_owned()), None),
        _ if let Some(cordon) = &it.cordon => {
            (if cordon.drains { "draining" } else { "cordoned" }, Some(cordon.describe()), None)
        }
        (_, Some(reason)) => ("degraded", Some(reason), None),
        _ => ("ready", None, None),
    };
    let description = &it.description;
    v3::Node {
        name: it.id().to_string(),
        address: description.address.clone(),
        status: status.to_owned(),
        reason,
        lost_since,
        cordon: it.cordon.as_deref().map(|it| cordon(state, it)),
        capacity: resources(&description.capacity),
        used: resources(&it.used),
        ports: v3::PortRange { first: description.ports.first, last: description.ports.last },
        used_ports: it.ports.len() as u32,
        attributes: description.attributes.clone(),
        versions: description.versions.clone(),
        n_instances: it.instances.len() as u32,
        conditions: it.problems().into_iter().map(|(kind, message)| condition(it, kind, message)).collect(),
        orphans: orphans(it).collect(),
        tasks: with_tasks
            .then(|| state.instances_on(it).filter(|it| is_listed(it)).map(|it| task(state, it)).collect()),
    }
}

fn condition(node: &Node, kind: NodeCondition, message: String) -> v3::NodeCondition {
    let since = node.condition_since.get(&kind).copied().map(time::print);
    v3::NodeCondition { name: kind.name().to_owned(), since, message }
}

fn cordon(state: &State, it: &Cordon) -> v3::Cordon {
    v3::Cordon {
        drain: it.drains,
        by: it.by.clone(),
        reason: it.reason.clone(),
        since: time::print(it.since),
        until: it.until.map(|until| time::print(state.time().plus_ms(until.since_ms(state.moment())))),
    }
}

/// Renders the state of the node-loss circuit breaker.
pub fn breaker(state: &State, held: Option<OpenBreaker>) -> v3::Breaker {
    let (silent, since) = held.map(|it| (it.unresponsive, time::print(it.since))).unzip();
    let silent: Vec<NodeId> = silent.unwrap_or_default();
    let nodes = silent.iter().filter_map(|it| state.node(it));
    v3::Breaker {
        open: since.is_some(),
        since,
        n_nodes: state.nodes().filter(|it| !it.is_lost()).count() as u32,
        n_instances: nodes.flat_map(|it| state.instances_on(it)).filter(|it| it.is_desired()).count() as u32,
        silent: silent.iter().map(ToString::to_string).collect(),
    }
}

/// Renders a node's orphaned containers.
pub fn orphans(node: &Node) -> impl Iterator<Item = v3::Orphan> + '_ {
    node.orphans.iter().map(|(id, it)| v3::Orphan {
        id: id.to_string(),
        node: node.id().to_string(),
        app: it.app.clone(),
        created_by: it.created_by.clone(),
        running: it.running,
        reason: it.reason.text().to_owned(),
        since: time::print(it.since),
        removing: it.pending_removal,
    })
}

fn resources(it: &Resources) -> v3::Resources {
    let mib = |bytes: u64| Number(bytes as f64 / 1_048_576.0);
    v3::Resources { cpus: Number(it.cpu_milli as f64 / 1000.0), mem: mib(it.memory_bytes), disk: mib(it.disk_bytes) }
}

/// Renders an active or finished deployment.
pub fn deployment_report(state: &State, it: &Deployment, now: ClusterTime) -> v3::Deployment {
    let by = match &it.outcome {
        Some(Outcome::Superseded { by } | Outcome::RolledBack { by }) => Some(*by),
        Some(Outcome::Failed { rolled_back_by, .. }) => *rolled_back_by,
        None | Some(Outcome::Succeeded | Outcome::Cancelled) => None,
    };
    let changes = it.changes.iter().map(|(app, change)| v3::Change {
        app: app.to_string(),
        action: match (change.from, change.to) {
            (_, None) => "remove",
            (None, _) => "create",
            _ if change.replaces => "replace",
            _ => "scale",
        }
        .to_owned(),
        from: change.from.map(time::print),
        to: change.to.map(time::print),
        settled: change.settled,
        canary: super::canary::canary(it, app),
        instances: state.app(app).filter(|_| it.is_active()).map(|app| instance_counts(state, app)),
    });
    v3::Deployment {
        id: it.id.to_string(),
        version: time::print(it.version),
        status: status(it).to_owned(),
        exit_code: it.outcome.as_ref().map(exit_code),
        paused: it.paused.as_ref().map(|it| v3::Pause { by: requester(&it.by), since: time::print(it.at) }),
        by: by.map(|it| it.to_string()),
        ended_at: it.ended_at.map(time::print),
        deadline_seconds: Some(it.deadline_ms / 1000).filter(|it| *it > 0),
        rollback: it.rolls_back,
        is_rollback: it.is_rollback,
        provenance: provenance(&it.provenance),
        changes: changes.collect(),
        waiting: match &it.outcome {
            Some(Outcome::Failed { .. }) => it.failure_message().into_iter().collect(),
            _ => explain::deployment(state, it, now),
        },
        evidence: deployment_diagnostics(state, it),
        diagnoses: deployment_diagnoses(state, it, now),
    }
}

/// Diagnoses the apps that an active or failed deployment has reached and not finished, unless they have changed since.
fn deployment_diagnoses(state: &State, it: &Deployment, now: ClusterTime) -> Vec<v3::Diagnosis> {
    if !matches!(it.outcome, None | Some(Outcome::Failed { .. })) {
        return Vec::new();
    }
    let open = it.changes.iter().filter(|(_, change)| !change.settled && change.step <= it.step);
    let apps = open.filter_map(|(id, change)| state.live_app(id).filter(|app| change.to == Some(app.current.version)));
    apps.filter_map(|app| awaited_data(state, app).or_else(|| diagnosis(state, app, now))).take(FAILURES_KEPT).collect()
}

/// Returns a deployment's status name.
pub fn status(it: &Deployment) -> &'static str {
    match &it.outcome {
        None => "running",
        Some(Outcome::Succeeded) => "succeeded",
        Some(Outcome::Superseded { .. }) => "superseded",
        Some(Outcome::RolledBack { .. }) => "rolled-back",
        Some(Outcome::Cancelled) => "cancelled",
        Some(Outcome::Failed { .. }) => "failed",
    }
}

/// Returns the exit code for CI jobs, which `ekiden deploy --wait` also uses (`docs/reference/cli.md`).
const fn exit_code(outcome: &Outcome) -> u8 {
    match VersionFailure::of(outcome) {
        None => 0,
        Some(VersionFailure::Failed) => 3,
        Some(VersionFailure::RolledBack) => 5,
        Some(VersionFailure::Superseded | VersionFailure::Cancelled) => 9,
    }
}

pub(super) fn provenance(it: &Provenance) -> v3::Provenance {
    let Provenance { by, comment, git, ci, release, environment, waited_ms: _ } = it;
    let git = v3::Commit {
        sha: non_empty(&git.sha),
        branch: non_empty(&git.branch),
        subject: non_empty(&git.subject),
        pr: non_empty(&git.pr),
        repo: non_empty(&git.repo),
    };
    let ci = v3::Build { url: non_empty(&ci.url), build: non_empty(&ci.build), actor: non_empty(&ci.actor) };
    v3::Provenance {
        requested_by: requester(by),
        comment: non_empty(comment),
        git: Some(git).filter(|it| *it != v3::Commit::default()),
        ci: Some(ci).filter(|it| *it != v3::Build::default()),
        release: non_empty(release),
        environment: non_empty(environment),
    }
}

pub(super) fn requester(it: &Requester) -> v3::Requester {
    v3::Requester { name: non_empty(&it.name), address: non_empty(&it.address) }
}

/// Returns `None` for an empty string.
fn non_empty(it: &str) -> Option<String> {
    (!it.is_empty()).then(|| it.to_owned())
}

/// Renders an app version with its origin and outcome.
pub fn version_info(state: &State, app: &App, it: &AppVersion) -> v3::VersionInfo {
    let arrival = app.origins.get(&it.version);
    let is_active = |id: DeploymentId| state.deployment(id).is_some_and(|it| it.is_active());
    let version = it.version;
    let has_recovered = version == app.current.version && state.has_recovered(app);
    let status = arrival.map(|it| match it.failed {
        Some(VersionFailure::Failed) if has_recovered => "succeeded",
        Some(VersionFailure::Failed) => "failed",
        Some(VersionFailure::RolledBack) => "rolled-back",
        Some(VersionFailure::Superseded) => "superseded",
        Some(VersionFailure::Cancelled) => "cancelled",
        None if is_active(it.deployment) => "running",
        None if app.gate.blocked.contains_key(&version) => "failed",
        None => "succeeded",
    });
    let run = &it.spec.run;
    let images = run.pod.iter().flat_map(|it| &it.containers).map(|it| it.image.as_str());
    let digests = run.tagged().filter_map(|it| run.digests.get(it)).map(String::as_str);
    v3::VersionInfo {
        version: time::print(it.version),
        wanted: it.version == app.current.version,
        image: if run.pod.is_some() { images.collect::<Vec<_>>().join(", ") } else { run.image.clone() },
        digest: digests.collect::<Vec<_>>().join(", "),
        instances: it.spec.instances,
        deployment: arrival.map(|it| it.deployment.to_string()),
        status: status.map(str::to_owned),
        provenance: arrival.map(|it| provenance(&it.provenance)).unwrap_or_default(),
    }
}

/// Returns a deployment's failure diagnostics: each app's latest failure while it is active, and afterwards the
/// failures that caused it to fail.
fn deployment_diagnostics(state: &State, it: &Deployment) -> Vec<v3::FailureDiagnostics> {
    if !it.is_active() {
        return it.failures.iter().map(|(app, failure)| failure_diagnostics(app, failure)).collect();
    }
    let open = it.changes.iter().filter(|(_, it)| !it.settled);
    let last = open.filter_map(|(app, change)| {
        let failure = state.app(app)?.last_failure.as_ref()?;
        // A repeated deploy keeps the version, whose last failure may be long past.
        (Some(failure.version) == change.to && failure.at >= it.version).then(|| failure_diagnostics(app, failure))
    });
    last.take(FAILURES_KEPT).collect()
}

/// Renders an instance's failure diagnostics.
pub(super) fn failure_diagnostics(app: &AppId, failure: &Failure) -> v3::FailureDiagnostics {
    let printed = v3::FailureDiagnostics {
        app: app.to_string(),
        task: task_id(app, failure.instance),
        node: failure.node.to_string(),
        version: time::print(failure.version),
        at: time::print(failure.at),
        message: failure.message(),
        ..v3::FailureDiagnostics::default()
    };
    let Some(it) = &failure.evidence else { return printed };
    let line = |it: &cluster::LogLine| v3::LogLine {
        at: it.at.clone(),
        stream: it.stream.name().to_owned(),
        text: it.text.clone(),
    };
    v3::FailureDiagnostics {
        container: non_empty(&it.container),
        exit_code: it.exit_code,
        signal: it.signal().map(str::to_owned),
        out_of_memory: it.out_of_memory,
        error: non_empty(&it.error),
        health: it.health.as_ref().map(|it| v3::FailedHealthCheck {
            at: time::print(it.at),
            status: it.status,
            cause: it.cause.clone(),
            body: non_empty(&it.body),
        }),
        lines: it.lines.iter().map(line).collect(),
        more_lines: it.more_lines,
        missing: non_empty(&it.missing),
        ..printed
    }
}

/// Renders a lock or pin. `now` holds the wall-clock time and the cluster time.
pub fn lock(it: &Lock, now: (Timestamp, ClusterTime)) -> v3::Lock {
    lock_until(it, it.until_time(now.0, now.1))
}

/// Renders a lock or pin with the given expiry.
pub fn lock_until(it: &Lock, until: Option<Timestamp>) -> v3::Lock {
    v3::Lock {
        id: it.id.to_string(),
        path: it.path.to_string(),
        kind: (if it.pinned.is_some() { "pin" } else { "manual" }).to_owned(),
        owner: it.owner.clone(),
        reason: it.reason.clone(),
        link: Some(it.link.clone()).filter(|it| !it.is_empty()),
        since: time::print(it.since),
        until: until.map(time::print),
        version: it.pinned.map(time::print),
    }
}

/// Renders when a blocking deployment started and what it is waiting for.
pub fn locking_deployment(state: &State, id: DeploymentId, now: ClusterTime) -> LockingDeployment {
    let found = state.deployment(id).filter(|it| it.is_active());
    LockingDeployment {
        id: id.to_string(),
        since: found.map(|it| time::print(it.version)),
        waiting: found.map_or_else(Vec::new, |it| explain::deployment(state, it, now)),
    }
}

/// Counts an app's old and new instances.
pub(super) fn instance_counts(state: &State, app: &App) -> v3::InstanceCounts {
    let Tally { new, old, stopping } = state.tally(app);
    // A paused deployment may target the previous version, but "new" still means the desired version.
    let turns_back = app.is_paused() && app.target_version().is_some_and(|it| it.run != app.current.run);
    let (new, old) = if turns_back { (old, new) } else { (new, old) };
    v3::InstanceCounts {
        wanted: if app.removing { 0 } else { app.instance_count() },
        new_staged: new.staged,
        new_running: new.running,
        new_serving: new.serving,
        old: old.len() + stopping.len(),
        old_serving: old.serving + stopping.serving,
    }
}
