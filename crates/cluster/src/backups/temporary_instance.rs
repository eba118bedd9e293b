//! The temporary instance that verifies a snapshot: its definition and its node.
//!
//! It is not part of the cluster state, so it has no route, service name or Consul entry, and reserves nothing that an
//! app could need. Its agent runs it without a network.

use super::sources;
use crate::state::State;
use model::protocol::{Assignment, PARAMETERS, VerifyRequest};
use model::{
    App, AppSpec, DataSnapshot, HealthCheck, HealthKind, HostPortSpec, InstanceId, Node, NodeId, Resources, Timestamp,
    Volume,
};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The number of other nodes that are considered if the app's own are full. Each lists its whole store.
const SPARE_NODES_MAX: usize = 3;

/// The first number for dynamic host ports. They are not published, so they cannot conflict.
const FIRST_PORT: u16 = 20_000;

/// How long the app gets to start before its `backup.check` command must succeed.
const CHECK_GRACE_MS: u64 = 60 * 1000;

/// The time limit of that command, which may read all of the data.
const CHECK_TIMEOUT_MS: u64 = 30 * 60 * 1000;

/// No node can verify the snapshot, for this reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NoRoom(pub String);

/// Returns the request that verifies an app's snapshot on one of `nodes`, whose stores have it.
///
/// # Errors
///
/// Fails if none of them has enough unreserved resources.
pub fn request<'a>(
    state: &State,
    app: &App,
    snapshot: &DataSnapshot,
    nodes: impl IntoIterator<Item = &'a NodeId>,
    now: Timestamp,
) -> Result<VerifyRequest, NoRoom> {
    let spec = &app.current.spec;
    let cannot_start = why_not_started(spec, snapshot);
    let needed = if cannot_start.is_some() { Resources::default() } else { needed(spec) };
    let node = choose_node(state, app, &needed, nodes)?;
    Ok(VerifyRequest {
        snapshot: snapshot.id(),
        at: now,
        node: node.id().clone(),
        assignment: cannot_start.is_none().then(|| assignment(state, app, now)),
        limitation: cannot_start.or_else(|| what_is_missing(spec)).map(str::to_owned),
        room_for_apps: node.description.capacity.minus(&needed),
        secrets: Vec::new(),
    })
}

/// Returns a few other nodes with room for the instance, if one of the app's own has none.
pub(super) fn spare_nodes(state: &State, app: &App) -> Vec<NodeId> {
    let needed = needed(&app.current.spec);
    let fits = |node: &Node| obstacle(node, &needed).is_none();
    let is_full = |id: &NodeId| state.node(id).is_none_or(|node| !fits(node));
    if !may_run_anywhere(&app.current.spec) || !sources(state, app).iter().any(|source| is_full(source.node)) {
        return Vec::new();
    }
    let mut nodes: Vec<_> = state.nodes().filter(|node| fits(node)).collect();
    nodes.sort_by_key(|node| Reverse(node.free().memory_bytes));
    nodes.iter().take(SPARE_NODES_MAX).map(|node| node.id().clone()).collect()
}

/// Prefers the app's own nodes, which have its image.
fn choose_node<'a, 's>(
    state: &'s State,
    app: &App,
    needed: &Resources,
    nodes: impl IntoIterator<Item = &'a NodeId>,
) -> Result<&'s Node, NoRoom> {
    let sources = sources(state, app);
    let is_own = |node: &Node| sources.iter().any(|source| source.node == node.id());
    let mut nodes: Vec<&Node> = nodes.into_iter().filter_map(|id| state.node(id)).map(|node| &**node).collect();
    nodes.retain(|node| is_own(node) || may_run_anywhere(&app.current.spec));
    nodes.sort_by_key(|node| Reverse((is_own(node), node.free().memory_bytes)));
    if let Some(node) = nodes.iter().find(|node| obstacle(node, needed).is_none()) {
        return Ok(node);
    }
    let closest = nodes.first().and_then(|node| obstacle(node, needed));
    Err(NoRoom(closest.unwrap_or_else(|| format!("no node that may run {} can read the snapshot", app.id))))
}

/// Constraints and roles may exist to keep the data on certain nodes.
fn may_run_anywhere(spec: &AppSpec) -> bool {
    spec.policy.constraints.is_empty() && spec.policy.required_roles().is_empty()
}

fn needed(spec: &AppSpec) -> Resources {
    spec.run.resources.plus(&Resources { disk_bytes: spec.volume_bytes(), ..Resources::default() })
}

/// Returns why a node cannot take the instance.
fn obstacle(node: &Node, needed: &Resources) -> Option<String> {
    let (id, free) = (node.id(), node.free());
    let mib = |bytes: u64| format!("{} MiB", bytes >> 20);
    let cpus = |milli: u64| format!("{}.{:03}", milli / 1000, milli % 1000);
    let (needs, has) = if !node.is_schedulable() {
        return Some(format!("node {id} accepts no new instances"));
    } else if free.memory_bytes < needed.memory_bytes {
        (format!("{} of memory", mib(needed.memory_bytes)), mib(free.memory_bytes))
    } else if free.cpu_milli < needed.cpu_milli {
        (format!("{} CPUs", cpus(needed.cpu_milli)), cpus(free.cpu_milli))
    } else if free.disk_bytes < needed.disk_bytes {
        (format!("{} of disk", mib(needed.disk_bytes)), mib(free.disk_bytes))
    } else {
        return None;
    };
    Some(format!("the temporary instance does not fit: it needs {needs}, and node {id} has {has} free"))
}

/// Returns why the snapshot can only be read.
fn why_not_started(spec: &AppSpec, snapshot: &DataSnapshot) -> Option<&'static str> {
    if spec.policy.is_job() {
        Some("the app is a job, so it was not started")
    } else if !spec.is_resident() {
        Some("the app has no persistent volume to restore into")
    } else if snapshot.volumes.is_empty() && !spec.policy.settings.data_restore.is_set() {
        Some("the app has no `data.restore` command")
    } else {
        None
    }
}

/// Returns what the app has in production and lacks in isolation.
fn what_is_missing(spec: &AppSpec) -> Option<&'static str> {
    if spec.policy.settings.backup_check.is_set() {
        return None;
    }
    let release_job = spec.id.release_job();
    let mut dependencies = spec.policy.dependencies.iter();
    let has_dependency = dependencies.any(|it| release_job.as_ref().is_none_or(|job| job.as_str() != it.as_str()));
    if has_dependency || !spec.run.addresses.is_empty() {
        Some("the app ran without the apps that it depends on")
    } else if spec.run.volumes.iter().any(is_shared) {
        Some("the app ran without its host and external volumes")
    } else {
        let mut parameters = spec.run.parameters.iter();
        let is_privileged = parameters.any(|(key, value)| match key.as_str() {
            "privileged" => value == "true",
            key => matches!(key, "cap-add" | "device" | "pid" | "security-opt"),
        });
        is_privileged.then_some("the app ran without its privileges")
    }
}

/// Returns whether other containers can mount the same data. Even a read-only mount may contain a socket.
fn is_shared(volume: &Volume) -> bool {
    match volume {
        Volume::Host(it) => it.host_path.starts_with('/'),
        Volume::External(_) | Volume::Shared(_) => true,
        Volume::Persistent(_) | Volume::Secret(_) => false,
    }
}

fn assignment(state: &State, app: &App, now: Timestamp) -> Assignment {
    let spec = isolated(state, &app.current.spec);
    let instance = InstanceId::for_verification(state.cluster(), now);
    let ports = spec.run.host_ports().zip(FIRST_PORT..).map(|((port, _), dynamic)| match port {
        HostPortSpec::Fixed(number) => number,
        HostPortSpec::Any | HostPortSpec::None => dynamic,
    });
    Assignment {
        instance,
        app: app.id.clone(),
        version: app.current.run,
        ports: ports.collect(),
        stop: false,
        started: false,
        kill_grace_ms: 0,
        min_live_ms: 0,
        leave_after: 1,
        reservation: Some(instance),
        has_data: false,
        shared: BTreeMap::new(),
        replica: None,
        hints: Arc::default(),
        policy: app.current.configured,
        spec: Some(Arc::new(spec)),
        gateway: None,
        secrets: BTreeMap::new(),
    }
}

/// Returns the app's definition without any access to the host or to other containers.
fn isolated(state: &State, original: &AppSpec) -> AppSpec {
    let mut spec = AppSpec { run: state.resolve_run_spec(&original.run), ..original.clone() };
    spec.run.volumes.retain(|volume| !is_shared(volume));
    // Other programs discover containers by their labels.
    let is_harmless = |key: &str| key == "env" || (key != "label" && PARAMETERS.iter().any(|(name, _)| *name == key));
    spec.run.parameters.retain(|(key, _)| is_harmless(key));
    // If the node runs out of memory, the kernel kills this container first.
    spec.run.parameters.push(("oom-score-adj".to_owned(), "1000".to_owned()));
    if let Some(command) = original.policy.settings.backup_check.get() {
        spec.policy.health_checks = vec![HealthCheck {
            kind: HealthKind::Command { value: command.clone(), is_exec: false },
            container: String::new(),
            mesos: false,
            grace_ms: CHECK_GRACE_MS,
            interval_ms: 1000,
            timeout_ms: CHECK_TIMEOUT_MS,
            max_failures: 1,
            delay_ms: 0,
            ipv6: false,
        }];
    }
    spec
}
