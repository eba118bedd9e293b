//! Renders pod definitions.

use super::app::{env, secrets};
use crate::{shell, time, v2};
use model::{
    AppSpec, AppVersion, CheckPort, HealthCheck, HealthKind, HostPortSpec, KillSelection, Network, PodCommand,
    PodContainer, PortSpec, Protocol, Resources, Unreachable,
};

/// Renders a pod definition. It has no containers if the version belongs to an app.
pub fn pod(version: &AppVersion) -> v2::Pod {
    let spec = &version.spec;
    let (run, policy) = (&spec.run, &spec.policy);
    let roles = &policy.accepted_roles;
    let placement = v2::PodPlacement {
        constraints: policy.constraints.iter().map(constraint).collect(),
        accepted_resource_roles: roles.clone(),
    };
    v2::Pod {
        id: spec.id.to_string(),
        labels: policy.marathon_labels(),
        version: time::print(version.version),
        user: run.user.clone(),
        environment: env(&run.env, &run.secret_env),
        secrets: secrets(&run.secrets),
        containers: containers_with_ports(spec).map(|it| container(spec, &it)).collect(),
        volumes: run
            .pod
            .iter()
            .flat_map(|it| &it.volumes)
            .map(|it| v2::PodVolume { name: it.name.clone(), host: it.host_path.clone(), secret: it.secret.clone() })
            .collect(),
        networks: vec![network(&run.network)],
        scaling: v2::PodScaling { kind: "fixed".to_owned(), instances: spec.instances },
        scheduling: v2::PodScheduling {
            backoff: v2::PodBackoff {
                backoff: seconds(policy.backoff_ms),
                backoff_factor: v2::Number(policy.backoff_factor_ppm as f64 / 1e6),
                max_launch_delay: seconds(policy.backoff_max_ms),
            },
            upgrade: v2::UpgradeStrategy {
                maximum_over_capacity: v2::Number(f64::from(policy.upgrade.max_over_ppm) / 1e6),
                minimum_health_capacity: v2::Number(f64::from(policy.upgrade.min_health_ppm) / 1e6),
            },
            placement: Some(placement).filter(|it| *it != v2::PodPlacement::default()),
            kill_selection: match policy.kill_selection {
                KillSelection::YoungestFirst => "YOUNGEST_FIRST".to_owned(),
                KillSelection::OldestFirst => "OLDEST_FIRST".to_owned(),
            },
            unreachable_strategy: unreachable_strategy(policy.unreachable),
        },
        executor_resources: Some(v2::ExecutorResources {
            cpus: v2::Number(0.1),
            mem: v2::Number(32.0),
            disk: v2::Number(10.0),
        }),
        role: policy.role.clone(),
    }
}

/// A container and its slice of the pod's ports.
pub struct ContainerPorts<'a> {
    /// The container's definition.
    pub container: &'a PodContainer,
    /// The index of its first port among the pod's.
    pub first_port: usize,
    /// The ports of its endpoints.
    pub ports: &'a [PortSpec],
}

/// Divides a pod's ports among its containers.
pub fn containers_with_ports(spec: &AppSpec) -> impl Iterator<Item = ContainerPorts<'_>> {
    let mut next_port = 0;
    spec.run.pod.iter().flat_map(|it| &it.containers).map(move |container| {
        let first_port = next_port;
        next_port = (first_port + container.n_endpoints as usize).min(spec.run.ports.len());
        ContainerPorts { container, first_port, ports: &spec.run.ports[first_port..next_port] }
    })
}

fn container(spec: &AppSpec, part: &ContainerPorts) -> v2::PodContainer {
    let it = part.container;
    let check = spec.policy.health_checks.iter().find(|check| check.container == it.name);
    v2::PodContainer {
        name: it.name.clone(),
        exec: it.command.as_ref().map(exec),
        resources: resources(&it.resources),
        endpoints: part.ports.iter().map(|port| endpoint(&spec.run.network, port)).collect(),
        image: (!it.image.is_empty()).then(|| v2::PodImage {
            kind: "DOCKER".to_owned(),
            id: it.image.clone(),
            force_pull: it.force_pull.then_some(true),
        }),
        environment: env(&it.env, &it.secret_env),
        user: it.user.clone(),
        health_check: check.map(|check| health_check(spec, check)),
        volume_mounts: it
            .mounts
            .iter()
            .map(|it| v2::PodMount {
                name: it.volume.clone(),
                mount_path: it.path.clone(),
                read_only: Some(it.read_only),
            })
            .collect(),
        artifacts: it
            .fetch
            .iter()
            .map(|it| v2::PodArtifact {
                uri: it.uri.clone(),
                extract: it.extract,
                executable: it.executable,
                cache: it.cache,
                dest_path: it.dest_path.clone(),
            })
            .collect(),
        labels: it.labels.clone(),
        lifecycle: it.kill_grace_ms.map(|it| v2::PodLifecycle { kill_grace_period_seconds: Some(seconds(it)) }),
        tty: it.tty.then_some(true),
    }
}

fn exec(command: &PodCommand) -> v2::PodExec {
    match command {
        PodCommand::Shell(line) => {
            v2::PodExec { command: v2::PodCommand::Shell { shell: line.clone() }, override_entrypoint: None }
        }
        PodCommand::Argv { argv, override_entrypoint } => v2::PodExec {
            command: v2::PodCommand::Argv { argv: argv.clone() },
            override_entrypoint: override_entrypoint.then_some(true),
        },
    }
}

fn endpoint(network: &Network, port: &PortSpec) -> v2::PodEndpoint {
    let protocol: &[&str] = match port.protocol {
        Protocol::Tcp => &["tcp"],
        Protocol::Udp => &["udp"],
        Protocol::Both => &["udp", "tcp"],
    };
    v2::PodEndpoint {
        name: port.name.clone().unwrap_or_default(),
        container_port: (*network != Network::Host).then_some(port.container_port),
        host_port: match port.host_port {
            HostPortSpec::None => None,
            HostPortSpec::Any => Some(0),
            HostPortSpec::Fixed(number) => Some(number),
        },
        protocol: protocol.iter().map(|it| (*it).to_owned()).collect(),
        labels: port.marathon_labels(),
    }
}

fn health_check(spec: &AppSpec, check: &HealthCheck) -> v2::PodHealthCheck {
    let endpoint = |port: &CheckPort| match port {
        CheckPort::Index(n) => spec.run.ports.get(*n as usize).and_then(|it| it.name.clone()).unwrap_or_default(),
        CheckPort::Number(number) => number.to_string(),
    };
    let mut printed = v2::PodHealthCheck {
        grace_period_seconds: check.grace_ms / 1000,
        interval_seconds: check.interval_ms / 1000,
        max_consecutive_failures: check.max_failures,
        timeout_seconds: check.timeout_ms / 1000,
        delay_seconds: check.delay_ms / 1000,
        ..v2::PodHealthCheck::default()
    };
    match &check.kind {
        HealthKind::Http { path, port, tls, .. } => {
            printed.http = Some(v2::PodHttpCheck {
                endpoint: endpoint(port),
                path: Some(path.clone()),
                scheme: Some(if *tls { "HTTPS" } else { "HTTP" }.to_owned()),
            });
        }
        HealthKind::Tcp { port } => printed.tcp = Some(v2::PodTcpCheck { endpoint: endpoint(port) }),
        HealthKind::Command { value, .. } => {
            let command = match shell::command_to_argv(value) {
                Some(argv) => v2::PodCommand::Argv { argv },
                None => v2::PodCommand::Shell { shell: value.clone() },
            };
            printed.exec = Some(v2::PodCommandCheck { command });
        }
    }
    printed
}

fn network(network: &Network) -> v2::PodNetwork {
    match network {
        Network::Host => v2::PodNetwork { mode: "host".to_owned(), ..v2::PodNetwork::default() },
        Network::Bridge => v2::PodNetwork { mode: "container/bridge".to_owned(), ..v2::PodNetwork::default() },
        Network::Container { name, labels } => {
            v2::PodNetwork { name: Some(name.clone()), mode: "container".to_owned(), labels: labels.clone() }
        }
    }
}

fn constraint(it: &model::Constraint) -> v2::PodConstraint {
    let operator = it.operator.name().to_owned();
    v2::PodConstraint { field_name: it.field.clone(), operator, value: it.value.clone() }
}

/// Renders what happens to instances on an unreachable node.
pub fn unreachable_strategy(it: Unreachable) -> v2::UnreachableStrategy {
    match it {
        Unreachable::Disabled => v2::UnreachableStrategy::Disabled("disabled".to_owned()),
        Unreachable::After { inactive_ms, expunge_ms } => v2::UnreachableStrategy::Enabled {
            expunge_after_seconds: expunge_ms / 1000,
            inactive_after_seconds: inactive_ms / 1000,
        },
    }
}

/// Renders the resources of a pod or one of its containers.
pub fn resources(it: &Resources) -> v2::PodResources {
    let mib = |bytes: u64| v2::Number(bytes as f64 / 1_048_576.0);
    v2::PodResources {
        cpus: v2::Number(it.cpu_milli as f64 / 1000.0),
        mem: mib(it.memory_bytes),
        disk: mib(it.disk_bytes),
        gpus: 0,
    }
}

fn seconds(ms: u64) -> v2::Number {
    v2::Number(ms as f64 / 1000.0)
}
