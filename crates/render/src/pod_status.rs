//! Renders pod statuses.
//!
//! The cluster tracks an instance as a whole, so all its containers report the instance's state. Only health is tracked
//! per container.

use super::{instance_id, pod, task_state};
use cluster::{
    App, AppId, AppSpec, CheckPort, CheckResult, Condition, Failure, Goal, Health, HealthKind, Instance, InstanceId,
    Network, State, TerminationKind, Timestamp, Version,
};
use wire::render::{ContainerPorts, containers_with_ports, resources, unreachable_strategy};
use wire::{time, v2};

/// Renders a pod's status, even while the pod is being removed.
pub fn pod_status(state: &State, app: &App) -> v2::PodStatus {
    let instances: Vec<&Instance> = state.instances_of(app).map(AsRef::as_ref).filter(|it| !it.has_ended()).collect();
    let printed: Vec<v2::PodInstanceStatus> = instances.iter().map(|it| instance_status(state, app, it)).collect();
    let stable = printed.iter().filter(|it| it.status == "STABLE").count();
    let status = if app.removing {
        "TERMINAL"
    } else if stable >= app.current.spec.instances as usize {
        "STABLE"
    } else {
        "DEGRADED"
    };
    let failed_at = app.last_failure.as_ref().map(|it| it.at);
    let since = instances.iter().map(|it| since(it)).chain(failed_at).fold(app.current.version, Timestamp::max);
    let since = time::print(since);
    v2::PodStatus {
        id: app.id.to_string(),
        spec: pod(&app.current),
        status: status.to_owned(),
        status_since: since.clone(),
        message: (status == "DEGRADED")
            .then(|| format!("{stable} of {} instances are stable", app.current.spec.instances)),
        instances: printed,
        termination_history: history(state, app),
        last_updated: time::print(state.time()),
        last_changed: since,
    }
}

fn instance_status(state: &State, app: &App, instance: &Instance) -> v2::PodInstanceStatus {
    let spec = state.spec_of(instance);
    let spec = spec.as_deref().unwrap_or(&app.current.spec);
    let updated = time::print(state.time());
    let changed = time::print(since(instance));
    let network_name = match &spec.run.network {
        Network::Container { name, .. } => Some(name.clone()),
        Network::Host | Network::Bridge => None,
    };
    v2::PodInstanceStatus {
        id: instance_id(&instance.app, instance.id),
        status: instance_state(state, spec, instance).to_owned(),
        status_since: changed.clone(),
        message: Some(instance.message.clone()).filter(|it| !it.is_empty()),
        conditions: healthy(instance.health)
            .map(|it| healthy_condition(it, None, &changed, &updated))
            .into_iter()
            .collect(),
        agent_hostname: Some(super::task::host(state, &instance.node)),
        agent_id: Some(instance.node.to_string()),
        resources: Some(resources(&instance.resources)),
        networks: instance
            .ip
            .iter()
            .map(|it| v2::NetworkStatus { name: network_name.clone(), addresses: vec![it.clone()] })
            .collect(),
        containers: containers_with_ports(spec).map(|part| container_status(state, spec, instance, &part)).collect(),
        spec_reference: Some(format!("/v2/pods{}::versions/{}", instance.app, time::print(instance.version))),
        last_updated: updated,
        last_changed: changed,
        role: spec.policy.role.clone(),
    }
}

/// Returns the RAML `PodInstanceState`.
fn instance_state(state: &State, spec: &AppSpec, instance: &Instance) -> &'static str {
    let has_checks = !spec.policy.health_checks.is_empty();
    match &instance.condition {
        Condition::Ended(_) => "TERMINAL",
        _ if state.is_unreachable(instance) => "DEGRADED",
        _ if instance.goal != Goal::Run => "TERMINAL",
        Condition::Staging => "STAGING",
        Condition::Running if instance.is_serving(has_checks) => "STABLE",
        Condition::Running => "DEGRADED",
    }
}

/// Returns the last known status change: the start, the first passed check or the last failed one.
fn since(instance: &Instance) -> Timestamp {
    let start = instance.started_at.unwrap_or(instance.launched_at);
    let turned = instance.checks.iter().filter_map(changed_at).max();
    turned.map_or(start, |it| it.max(start))
}

fn changed_at(check: &CheckResult) -> Option<Timestamp> {
    // Failures that are not counted yet do not change the status.
    let failed = check.consecutive_failures > 0;
    if check.alive { check.first_success.max(check.last_failure) } else { check.last_failure.filter(|_| failed) }
}

const fn healthy(health: Health) -> Option<bool> {
    match health {
        Health::Unknown => None,
        Health::Healthy => Some(true),
        Health::Unhealthy | Health::Failed => Some(false),
    }
}

fn healthy_condition(value: bool, reason: Option<String>, changed: &str, updated: &str) -> v2::StatusCondition {
    v2::StatusCondition {
        name: "healthy".to_owned(),
        last_changed: changed.to_owned(),
        last_updated: updated.to_owned(),
        value: value.to_string(),
        reason,
    }
}

fn container_status(state: &State, spec: &AppSpec, instance: &Instance, part: &ContainerPorts) -> v2::ContainerStatus {
    let name = &part.container.name;
    let updated = time::print(state.time());
    let start = instance.started_at.unwrap_or(instance.launched_at);
    let n = spec.policy.health_checks.iter().position(|it| it.container == *name);
    let result = n.and_then(|n| Some((&spec.policy.health_checks[n], instance.checks.get(n)?)));
    let result = result.filter(|(_, it)| it.last_success.is_some() || it.last_failure.is_some());
    let changed = result.and_then(|(_, it)| changed_at(it)).map_or(start, |it| it.max(start));
    let checked_port = result.and_then(|(check, _)| match &check.kind {
        HealthKind::Http { port: CheckPort::Index(n), .. } | HealthKind::Tcp { port: CheckPort::Index(n) } => {
            Some(*n as usize)
        }
        _ => None,
    });
    let endpoints = (part.first_port..).zip(part.ports).map(|(n, port)| v2::EndpointStatus {
        name: port.name.clone().unwrap_or_default(),
        allocated_host_port: spec.host_port(n, &instance.ports),
        healthy: result.filter(|_| checked_port == Some(n)).map(|(_, it)| it.alive),
    });
    let condition = result.map(|(_, it)| {
        let reason = it.last_failure_cause.clone().filter(|_| !it.alive);
        healthy_condition(it.alive, reason, &time::print(changed), &updated)
    });
    v2::ContainerStatus {
        name: name.clone(),
        status: task_state(state, instance).to_owned(),
        status_since: time::print(start),
        message: Some(instance.message.clone()).filter(|it| !it.is_empty()),
        conditions: condition.into_iter().collect(),
        container_id: Some(container_id(&instance.app, instance.id, name)),
        endpoints: endpoints.collect(),
        resources: Some(resources(&part.container.resources)),
        last_updated: updated,
        last_changed: time::print(changed),
    }
}

fn container_id(app: &AppId, instance: InstanceId, container: &str) -> String {
    format!("{}.{container}", instance_id(app, instance))
}

/// Lists terminated instances whose containers are not yet confirmed as removed, and the last failure.
fn history(state: &State, app: &App) -> Vec<v2::TerminationHistory> {
    let ended = state.instances_of(app).filter_map(|it| match &it.condition {
        Condition::Ended(end) => Some((it, end)),
        _ => None,
    });
    let mut history: Vec<v2::TerminationHistory> = ended
        .map(|(instance, end)| {
            let failure = app.last_failure.as_ref().filter(|it| it.instance == instance.id);
            let started = instance.started_at.unwrap_or(instance.launched_at);
            let message = Some(end.message.clone()).filter(|it| !it.is_empty());
            let mut containers = terminations(app, instance.id, instance.version, end.kind);
            // With several containers, it is unknown which one the exit code belongs to.
            if let [only] = containers.as_mut_slice() {
                let exit_code = end.exit_code.and_then(|it| i32::try_from(it).ok());
                only.termination = Some(v2::TerminationState { exit_code, message: message.clone() });
            }
            v2::TerminationHistory {
                instance_id: instance_id(&instance.app, instance.id),
                started_at: time::print(started),
                terminated_at: time::print(failure.map_or(started, |it| it.at)),
                message,
                containers,
            }
        })
        .collect();
    if let Some(failure) = app.last_failure.as_deref()
        && state.instance(failure.instance).is_none()
    {
        history.push(last_failure(app, failure));
    }
    history
}

/// Renders the last failure. Its start time is no longer known, so the end time is used.
fn last_failure(app: &App, failure: &Failure) -> v2::TerminationHistory {
    v2::TerminationHistory {
        instance_id: instance_id(&app.id, failure.instance),
        started_at: time::print(failure.at),
        terminated_at: time::print(failure.at),
        message: Some(failure.message()).filter(|it| !it.is_empty()),
        containers: terminations(app, failure.instance, failure.version, failure.kind),
    }
}

/// Lists a terminated instance's containers, if its version is still stored.
fn terminations(
    app: &App,
    instance: InstanceId,
    version: Version,
    kind: TerminationKind,
) -> Vec<v2::ContainerTermination> {
    let launched = app.versions.get(&version);
    let termination = |part: ContainerPorts| v2::ContainerTermination {
        container_id: container_id(&app.id, instance, &part.container.name),
        last_known_state: Some(super::task::end_state(kind).to_owned()),
        termination: None,
    };
    launched.iter().flat_map(|it| containers_with_ports(&it.spec)).map(termination).collect()
}

/// Renders an instance for a kill response.
pub fn pod_instance(state: &State, instance: &Instance) -> v2::PodInstance {
    let policy =
        state.app(&instance.app).and_then(|it| it.policy_version(instance)).map(|it| it.spec.policy.unreachable);
    let node = state.node(&instance.node);
    let attributes = node.iter().flat_map(|it| &it.description.attributes);
    v2::PodInstance {
        instance_id: instance_id(&instance.app, instance.id),
        state: v2::InstanceState {
            condition: super::event::condition(task_state(state, instance)).to_owned(),
            since: time::print(since(instance)),
            active_since: instance.started_at.map(time::print),
            healthy: healthy(instance.health),
            goal: if instance.goal == Goal::Run { "Running" } else { "Decommissioned" }.to_owned(),
        },
        agent_info: Some(v2::AgentInfo {
            host: super::task::host(state, &instance.node),
            agent_id: Some(instance.node.to_string()),
            attributes: attributes
                .map(|(name, value)| v2::AgentAttribute { name: name.clone(), text: value.clone() })
                .collect(),
        }),
        run_spec_version: time::print(instance.version),
        unreachable_strategy: policy.map_or_else(v2::UnreachableStrategy::default, unreachable_strategy),
    }
}
