//! Sample values for tests.

use crate::protocol::Assignment;
use crate::settings::{AppSettings, PortSettings, PreviewRecord};
use crate::{
    AppId, AppSpec, Grants, HealthCheck, HealthKind, HostPortSpec, InstanceId, KillSelection, Network, NodeDescription,
    NodeId, Policy, PortRange, PortSpec, Protocol, Resources, RunSpec, Timestamp, Unreachable, UpgradeStrategy,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Returns an app with one `web:1` instance on the bridge network, `n_ports` ports, 100 mCPU, 64 MiB and no health
/// check.
///
/// # Panics
/// Panics if `id` is not a valid app ID.
pub fn app(id: &str, n_ports: usize) -> AppSpec {
    AppSpec {
        id: AppId::parse(id).expect("a valid id"),
        instances: 1,
        run: RunSpec {
            cmd: None,
            args: Vec::new(),
            user: None,
            env: BTreeMap::new(),
            runtime_env: crate::settings::RuntimeEnv::Marathon,
            secrets: BTreeMap::new(),
            secret_env: BTreeMap::new(),
            pull_secret: None,
            resources: Resources { cpu_milli: 100, memory_bytes: 64 << 20, disk_bytes: 0 },
            image: "web:1".to_owned(),
            force_pull: false,
            parameters: Vec::new(),
            volumes: Vec::new(),
            network: Network::Bridge,
            ports: vec![port(); n_ports],
            require_ports: false,
            unlimited_memory: false,
            digests: BTreeMap::new(),
            addresses: BTreeMap::new(),
            mesos: false,
            tty: false,
            fetch: Vec::new(),
            files: BTreeMap::new(),
            pod: None,
        }
        .into(),
        policy: Policy {
            labels: BTreeMap::new(),
            settings: AppSettings::default(),
            preview: PreviewRecord::default(),
            constraints: Vec::new(),
            health_checks: Vec::new(),
            upgrade: UpgradeStrategy { min_health_ppm: 1_000_000, max_over_ppm: 1_000_000 },
            backoff_ms: 1_000,
            backoff_factor_ppm: 1_150_000,
            backoff_max_ms: 300_000,
            kill_grace_ms: None,
            kill_selection: KillSelection::YoungestFirst,
            unreachable: Unreachable::After { inactive_ms: 0, expunge_ms: 0 },
            role: "*".to_owned(),
            accepted_roles: Vec::new(),
            readiness_checks: Vec::new(),
            dependencies: Vec::new(),
            residency: None,
        }
        .into(),
    }
}

/// Returns TCP container port 8080 with a dynamic host port.
pub fn port() -> PortSpec {
    PortSpec {
        container_port: 8080,
        host_port: HostPortSpec::Any,
        service_port: 0,
        protocol: Protocol::Tcp,
        name: None,
        labels: BTreeMap::new(),
        settings: PortSettings::default(),
    }
}

/// Returns a check with a 1 s interval and timeout, three allowed failures and no grace period.
pub fn health_check(kind: HealthKind) -> HealthCheck {
    HealthCheck {
        kind,
        mesos: false,
        container: String::new(),
        ipv6: false,
        grace_ms: 0,
        interval_ms: 1_000,
        timeout_ms: 1_000,
        max_failures: 3,
        delay_ms: 0,
    }
}

/// Returns an assignment to run `spec`, with consecutive host ports from 31000.
pub fn assignment(instance: InstanceId, spec: AppSpec) -> Assignment {
    Assignment {
        instance,
        app: spec.id.clone(),
        version: Timestamp(1_000),
        ports: (31_000..).take(spec.run.ports.len()).collect(),
        stop: false,
        started: false,
        kill_grace_ms: 3_000,
        min_live_ms: 0,
        leave_after: 1,
        reservation: None,
        has_data: false,
        shared: std::collections::BTreeMap::new(),
        replica: None,
        hints: Arc::default(),
        policy: Timestamp(1_000),
        spec: Some(Arc::new(spec)),
        gateway: None,
        secrets: BTreeMap::new(),
    }
}

/// Returns a node with no capacity and agent ID `n`.
pub fn node(n: u64) -> NodeDescription {
    NodeDescription {
        id: NodeId::new(&format!("n{n:04}")),
        agent: n,
        address: "10.0.0.1".to_owned(),
        capacity: Resources::default(),
        ports: PortRange::default(),
        attributes: BTreeMap::new(),
        versions: BTreeMap::new(),
        grants: Grants::default(),
    }
}
