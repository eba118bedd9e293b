//! Builds the container definitions for an instance; `docker.rs` sends them.
//!
//! The environment variables match Marathon's (`docs/reference/api-v2.md`). Memory is a hard limit by default. CPU is a share, so idle
//! cores are available to any container and requests matter only under contention.

use super::bind_mounts::StagingDir;
use super::log_limit::LogLimit;
use super::names::member_name;
use super::pause;
use super::secret_references;
use super::volumes::MountRequest;
use super::volumes::{self, MountSet, VolumeError};
use crate::dirs::Dirs;
use agent_core::{SANDBOX, mount_point};
use bollard::models::{
    ContainerCreateBody, DeviceMapping, HealthConfig, HostConfig, HostConfigLogConfig, PortBinding, ResourcesUlimits,
};
use model::catalog::format_agent_id;
use model::protocol::{
    Assignment, PIDS_MAX, ParameterError, ReplicaStart, bytes, check_parameter, device, publish, task_id, ulimit,
};
use model::settings::RuntimeEnv;
use model::{
    AppSpec, ClusterId, Fetch, Grants, HostVolume, Network, NodeId, Plaintext, Pod, PodCommand, PodContainer, Protocol,
    Resources, RunSpec, Volume,
};
use std::collections::{BTreeMap, HashMap};
use std::path::{Component, Path, PathBuf};

/// Label: the cluster an instance belongs to.
pub const LABEL_CLUSTER: &str = "ekiden.cluster";
/// Label: the ID of the agent that created the container. It survives a node rename.
pub const LABEL_AGENT: &str = "ekiden.agent";
/// Label: the node's name when the container was created.
pub const LABEL_NODE: &str = "ekiden.node";
/// Label: the app's path.
pub const LABEL_APP: &str = "ekiden.app";
/// Label: the instance.
pub const LABEL_INSTANCE: &str = "ekiden.instance";
/// Label: the app's version the instance was launched for.
pub const LABEL_VERSION: &str = "ekiden.version";
/// Label: the instance's resources as a JSON [`model::Footprint`], for an agent that has lost its state.
pub(super) const LABEL_FOOTPRINT: &str = "ekiden.footprint";
/// Label on a pod's network container: the names of the pod's other containers.
pub const LABEL_POD: &str = "ekiden.pod";
/// Label: the reservation whose volumes the container mounts.
pub const LABEL_RESERVATION: &str = "ekiden.reservation";
/// Label of a pod's container: its name.
pub const LABEL_CONTAINER: &str = "ekiden.container";
/// Label of a pod's container: its kill grace period in milliseconds.
pub const LABEL_GRACE: &str = "ekiden.grace-ms";

/// Label: the container prepares the instance's data, and its exit is not the instance's.
pub(super) const LABEL_OFFLINE: &str = "ekiden.offline";

/// The smallest memory limit that Docker accepts.
const MIN_MEMORY_BYTES: u64 = 6 << 20;

/// Docker's CPU shares for one core.
const SHARES_PER_CPU: u64 = 1024;

/// The kernel's lowest weight.
const MIN_SHARES: u64 = 2;

/// Processes and threads that a container may have per MiB of memory. Each takes more than 32 KiB, so a real workload
/// reaches its memory limit first, while a fork bomb cannot use up the node's pids.
const PIDS_PER_MIB: u64 = 32;

/// The limit of processes and threads for a container with little memory.
const PIDS_MIN: u64 = 4096;

/// The limit of processes and threads for a container without a memory limit.
const PIDS_WITHOUT_MEMORY_LIMIT: u64 = 65_536;

/// Number of files that a size-limited log rotates through.
const LOG_FILES: u64 = 3;

/// The log drivers that support a size limit.
const BOUNDED_DRIVERS: [&str; 2] = ["json-file", "local"];

/// Marathon's limits for exporting labels as variables (`EnvironmentHelper.maxEnvironmentVarLength`).
const MAX_LABEL_BYTES: usize = 512;
const MAX_LABEL_NAME_BYTES: usize = 493;

/// The node settings that container definitions depend on.
#[derive(Clone, Debug)]
pub(super) struct HostContext {
    pub(super) cluster: ClusterId,
    /// The agent ID.
    pub(super) agent: u64,
    /// The node's name.
    pub(super) node: NodeId,
    /// Host name or address of the node.
    pub(super) address: String,
    /// Docker volume drivers that apps may use.
    pub(super) volume_drivers: Vec<String>,
    /// The privileged options that apps may use.
    pub(super) grants: Grants,
    /// The log size limit.
    pub(super) log: LogLimit,
    pub(super) dirs: Dirs,
    /// The staging directory for host volumes.
    pub(super) staging: StagingDir,
}

/// Why an assignment cannot be turned into containers.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum SpecError {
    #[error("the assignment has no app definition")]
    NoSpec,
    #[error("{what} has no image and the cluster has no command_image; set one of them")]
    NoImage { what: String },
    #[error("'{name}' is not a valid Docker network name for an app")]
    Network { name: String },
    #[error("container '{container}' mounts volume '{volume}', which the pod does not define")]
    NoVolume { container: String, volume: String },
    #[error("the instance has persistent volumes but no reservation for them")]
    NoReservation,
    #[error("no value was received for secret '{name}': see the leader's log")]
    NoSecret { name: String },
    #[error("secret '{name}' is not text, so it cannot be an environment variable: mount it as a file")]
    NoText { name: String },
    #[error(transparent)]
    Volume(#[from] VolumeError),
    #[error(transparent)]
    Parameter(#[from] ParameterError),
    #[error("'{asked}' is not allowed on this node (the agent's parameters_allowed: {allowed})")]
    NotAllowed { asked: String, allowed: String },
    #[error(
        "'{asked}' is not allowed on this node: log_max_mib fixes the log size and allows only the json-file and \
         local drivers"
    )]
    BoundedLog { asked: String },
}

/// One container to create.
#[derive(Clone, Debug)]
pub(super) struct ContainerRequest {
    pub(super) name: String,
    /// Whether to pull the image even if the node has it.
    pub(super) force_pull: bool,
    /// The body of the create request.
    pub(super) body: ContainerCreateBody,
    /// The mounts to stage first.
    pub(super) wanted: Vec<MountRequest>,
}

/// Returns an instance's containers in creation and start order. The first is called `name`, unless the app sets a
/// name.
pub(super) fn containers(
    assignment: &Assignment,
    place: &HostContext,
    name: &str,
) -> Result<Vec<ContainerRequest>, SpecError> {
    let spec = assignment.spec.as_deref().ok_or(SpecError::NoSpec)?;
    check_granted(&spec.run, place)?;
    let has_own_log = spec.run.parameters.iter().any(|it| matches!(&*it.0, "log-driver" | "log-opt"));
    let own;
    let place = match place.log {
        LogLimit::Overridable(_) if has_own_log => {
            own = HostContext { log: LogLimit::Daemon, ..place.clone() };
            &own
        }
        _ => place,
    };
    if let Some(pod) = &spec.run.pod {
        return pod_containers(assignment, spec, pod, place, name);
    }
    let name = spec.run.container_name().unwrap_or(name).to_owned();
    let force_pull = spec.run.force_pull;
    let (body, wanted) = container(assignment, spec, place)?;
    Ok(vec![ContainerRequest { name, force_pull, body, wanted }])
}

/// Leaves a container with only a loopback interface.
pub(super) fn take_offline(container: &mut ContainerRequest) {
    let body = &mut container.body;
    body.labels.get_or_insert_default().insert(LABEL_OFFLINE.to_owned(), "true".to_owned());
    (body.networking_config, body.exposed_ports) = (None, None);
    let host = body.host_config.get_or_insert_default();
    (host.network_mode, host.port_bindings, host.publish_all_ports) = (Some("none".to_owned()), None, None);
}

/// Checks that this node allows all options that the app requests.
fn check_granted(run: &RunSpec, place: &HostContext) -> Result<(), SpecError> {
    if let Some(ask) = run.required_grants().find(|it| !place.grants.allows(it)) {
        let names: Vec<&str> = place.grants.0.iter().map(String::as_str).collect();
        let allowed = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
        return Err(SpecError::NotAllowed { asked: ask.to_string(), allowed });
    }
    let breaks_bound = |(key, value): &&(String, String)| match key.as_str() {
        "log-driver" => !BOUNDED_DRIVERS.contains(&value.as_str()),
        "log-opt" => value.starts_with("max-size=") || value.starts_with("max-file="),
        _ => false,
    };
    match run.parameters.iter().find(breaks_bound).filter(|_| matches!(place.log, LogLimit::Strict(_))) {
        Some((key, value)) => Err(SpecError::BoundedLog { asked: format!("{key}={value}") }),
        None => Ok(()),
    }
}

/// Builds an app's container.
fn container(
    assignment: &Assignment,
    spec: &AppSpec,
    place: &HostContext,
) -> Result<(ContainerCreateBody, Vec<MountRequest>), SpecError> {
    let run = &spec.run;
    let (entrypoint, cmd) = match &run.cmd {
        Some(cmd) => (Some(shell()), Some(vec![cmd.clone()])),
        None => (None, (!run.args.is_empty()).then(|| run.args.clone())),
    };
    let env = environment(assignment, spec, &place.address)?;
    let limits = if run.unlimited_memory { Resources { memory_bytes: 0, ..run.resources } } else { run.resources };
    let mut host_config = host_config(limits, place);
    host_config.network_mode = Some(network_mode(&run.network)?);
    let wanted = mounts(assignment, run, place)?.apply_to(&mut host_config);
    let mut body = ContainerCreateBody {
        image: Some(image(&run.pinned(&run.image), || format!("app {}", assignment.app))?),
        entrypoint,
        cmd,
        tty: run.tty.then_some(true),
        user: run.user.clone(),
        env: Some(env_list(&env)),
        labels: Some(labels(assignment, place)),
        host_config: Some(host_config),
        ..ContainerCreateBody::default()
    };
    if run.network != Network::Host {
        map_ports(&mut body, assignment, spec);
    }
    super::stdin::keep_open(&mut body, spec);
    for (key, value) in &run.parameters {
        check_parameter(key, value)?;
        set_parameter(&mut body, key, value);
    }
    body.networking_config = dns_aliases(run);
    Ok((body, wanted))
}

/// Returns the `dns-alias` parameters as links on the app's named network, where a link is only a DNS alias. On the default
/// bridge it would also expose the target's environment.
fn dns_aliases(run: &RunSpec) -> Option<bollard::models::NetworkingConfig> {
    let Network::Container { name: network, .. } = &run.network else { return None };
    let aliases = run.parameters.iter().filter(|(key, _)| key == "dns-alias").filter_map(|(_, it)| it.split_once(':'));
    let links: Vec<String> = aliases.map(|(name, target)| format!("{target}:{name}")).collect();
    let links = Some(links).filter(|it| !it.is_empty())?;
    let endpoint = bollard::models::EndpointSettings { links: Some(links), ..Default::default() };
    Some(bollard::models::NetworkingConfig { endpoints_config: Some([(network.clone(), endpoint)].into()) })
}

/// Builds a pod's network container, followed by the user's containers.
fn pod_containers(
    assignment: &Assignment,
    spec: &AppSpec,
    pod: &Pod,
    place: &HostContext,
    first: &str,
) -> Result<Vec<ContainerRequest>, SpecError> {
    let names: Vec<&str> = pod.containers.iter().map(|it| it.name.as_str()).collect();
    let mut labels = labels(assignment, place);
    let mut host_config = host_config(Resources { memory_bytes: MIN_MEMORY_BYTES, ..Resources::default() }, place);
    host_config.network_mode = Some(network_mode(&spec.run.network)?);
    host_config.cap_drop = Some(vec!["ALL".to_owned()]);
    host_config.readonly_rootfs = Some(true);
    labels.insert(LABEL_POD.to_owned(), names.join(","));
    let mut body = ContainerCreateBody {
        image: Some(pause::IMAGE.to_owned()),
        entrypoint: Some(vec![pause::PROGRAM.to_owned()]),
        user: Some("65534:65534".to_owned()),
        // It needs no graceful shutdown.
        stop_signal: Some("SIGKILL".to_owned()),
        labels: Some(labels),
        host_config: Some(host_config),
        ..ContainerCreateBody::default()
    };
    if spec.run.network != Network::Host {
        map_ports(&mut body, assignment, spec);
    }
    let mut pieces = vec![ContainerRequest { name: first.to_owned(), force_pull: false, body, wanted: Vec::new() }];
    for container in &pod.containers {
        let name = member_name(first, &container.name);
        let (body, wanted) = pod_container(assignment, spec, pod, container, place, first)?;
        pieces.push(ContainerRequest { name, force_pull: container.force_pull, body, wanted });
    }
    Ok(pieces)
}

/// Builds one of a pod's user containers.
fn pod_container(
    assignment: &Assignment,
    spec: &AppSpec,
    pod: &Pod,
    container: &PodContainer,
    place: &HostContext,
    first: &str,
) -> Result<(ContainerCreateBody, Vec<MountRequest>), SpecError> {
    let (entrypoint, cmd) = match &container.command {
        None => (None, None),
        Some(PodCommand::Shell(line)) => (Some(shell()), Some(vec![line.clone()])),
        Some(PodCommand::Argv { argv, override_entrypoint: false }) => (None, Some(argv.clone())),
        Some(PodCommand::Argv { argv, override_entrypoint: true }) => {
            (Some(argv.iter().take(1).cloned().collect()), Some(argv.iter().skip(1).cloned().collect()))
        }
    };
    let mut host_config = host_config(container.resources, place);
    host_config.network_mode = Some(match spec.run.network {
        Network::Host => "host".to_owned(),
        Network::Bridge | Network::Container { .. } => format!("container:{first}"),
    });
    let mut mounted = MountSet::default();
    if !container.fetch.is_empty() {
        mounted.bind(&place.dirs.sandbox(assignment.instance, &container.name), SANDBOX, false);
    }
    for mount in &container.mounts {
        let (name, volume) = (&container.name, &mount.volume);
        let missing = || SpecError::NoVolume { container: name.clone(), volume: volume.clone() };
        let inside = mount_point(&mount.path).ok_or_else(|| VolumeError::inside(&mount.path))?;
        let found = pod.volumes.iter().find(|it| it.name == *volume).ok_or_else(missing)?;
        if let Some(secret) = &found.secret {
            let at = place.staging.secret_of(assignment.instance, &container.name, mounted.to_stage.len());
            mounted.secret(secret_of(assignment, secret)?.clone(), at, &inside);
            continue;
        }
        match &found.host_path {
            Some(path) => {
                let n = mounted.to_stage.len();
                let at = place.staging.path_of(assignment.instance, &container.name, n);
                mounted.host(path, at, &inside, mount.read_only)?;
            }
            None => mounted.bind(&place.dirs.shared(assignment.instance, volume), &inside, mount.read_only),
        }
    }
    let wanted = mounted.apply_to(&mut host_config);
    let mut labels: HashMap<String, String> =
        container.labels.iter().map(|(key, value)| (key.clone(), value.clone())).collect();
    labels.retain(|key, _| !key.starts_with("ekiden."));
    labels.extend(self::labels(assignment, place));
    labels.insert("MESOS_TASK_ID".to_owned(), member_task_id(assignment, container));
    labels.insert(LABEL_CONTAINER.to_owned(), container.name.clone());
    let grace_ms = container.kill_grace_ms.unwrap_or(assignment.kill_grace_ms);
    labels.insert(LABEL_GRACE.to_owned(), grace_ms.to_string());
    let body = ContainerCreateBody {
        image: Some(image(&spec.run.pinned(&container.image), || {
            format!("container {} of pod {}", container.name, assignment.app)
        })?),
        entrypoint,
        cmd,
        tty: container.tty.then_some(true),
        user: container.user.clone().or_else(|| spec.run.user.clone()),
        env: Some(env_list(&member_environment(assignment, spec, container, &place.address)?)),
        labels: Some(labels),
        host_config: Some(host_config),
        ..ContainerCreateBody::default()
    };
    Ok((body, wanted))
}

pub(super) fn shell() -> Vec<String> {
    vec!["/bin/sh".to_owned(), "-c".to_owned()]
}

pub(super) fn env_list(env: &BTreeMap<String, String>) -> Vec<String> {
    env.iter().map(|(name, value)| format!("{name}={value}")).collect()
}

fn image(name: &str, what: impl FnOnce() -> String) -> Result<String, SpecError> {
    if name.is_empty() { Err(SpecError::NoImage { what: what() }) } else { Ok(name.to_owned()) }
}

/// Returns Docker's network mode. Rejects names that Docker treats specially, which would bypass the node's
/// restrictions.
fn network_mode(network: &Network) -> Result<String, SpecError> {
    let Network::Container { name, .. } = network else {
        return Ok(if *network == Network::Host { "host" } else { "bridge" }.to_owned());
    };
    let plain = |it: char| it.is_ascii_alphanumeric() || matches!(it, '-' | '_' | '.');
    let taken = ["host", "none", "bridge", "default"].contains(&name.as_str());
    if taken || name.is_empty() || name.starts_with(['-', '_', '.']) || !name.chars().all(plain) {
        Err(SpecError::Network { name: name.clone() })
    } else {
        Ok(name.clone())
    }
}

/// Builds the mounts of an app's container.
fn mounts(assignment: &Assignment, run: &RunSpec, place: &HostContext) -> Result<MountSet, SpecError> {
    let mut mounted = MountSet::default();
    if needs_sandbox(run) {
        mounted.bind(&place.dirs.sandbox(assignment.instance, ""), SANDBOX, false);
    }
    for path in run.file_mounts() {
        let inside = mount_point(path).ok_or_else(|| VolumeError::inside(path))?;
        mounted.bind(&place.dirs.mounted_file(assignment.instance, path), &inside, true);
    }
    for volume in &run.volumes {
        let (kept, path, mode) = match volume {
            Volume::Persistent(it) => (&it.container_path, &it.container_path, it.mode),
            // A relative host path mounts a persistent volume at a second location.
            Volume::Host(it) if !it.host_path.starts_with('/') && persistent(run).any(|kept| kept == it.host_path) => {
                (&it.host_path, &it.container_path, it.mode)
            }
            Volume::Host(it) if !it.host_path.starts_with('/') && !run.fetch.is_empty() => {
                let inside = mount_point(&it.container_path).ok_or_else(|| VolumeError::inside(&it.container_path))?;
                let fetched = in_sandbox(assignment, &place.dirs, &it.host_path)?;
                mounted.bind(&fetched, &inside, it.mode == model::VolumeMode::Ro);
                continue;
            }
            Volume::Host(it) => {
                let at = place.staging.path_of(assignment.instance, "", mounted.to_stage.len());
                let inside = mount_point(&it.container_path).ok_or_else(|| VolumeError::inside(&it.container_path))?;
                mounted.host(&it.host_path, at, &inside, it.mode == model::VolumeMode::Ro)?;
                continue;
            }
            Volume::Secret(it) => {
                let inside = mount_point(&it.container_path).ok_or_else(|| VolumeError::inside(&it.container_path))?;
                let at = place.staging.secret_of(assignment.instance, "", mounted.to_stage.len());
                mounted.secret(secret_of(assignment, &it.secret)?.clone(), at, &inside);
                continue;
            }
            Volume::Shared(it) => {
                let reservation = assignment.shared.get(&it.app).ok_or(SpecError::NoReservation)?.reservation;
                let inside = mount_point(&it.container_path).ok_or_else(|| VolumeError::inside(&it.container_path))?;
                mounted.bind(&place.dirs.volume(reservation, &it.name), &inside, it.mode == model::VolumeMode::Ro);
                continue;
            }
            Volume::External(it) => {
                mounted.mounts.push(volumes::external(it, &place.volume_drivers)?);
                continue;
            }
        };
        let reservation = assignment.reservation.ok_or(SpecError::NoReservation)?;
        let inside = mount_point(path).ok_or_else(|| VolumeError::inside(path))?;
        mounted.bind(&place.dirs.volume(reservation, kept), &inside, mode == model::VolumeMode::Ro);
    }
    Ok(mounted)
}

/// Returns the host path of a fetched file.
fn in_sandbox(assignment: &Assignment, dirs: &Dirs, path: &str) -> Result<PathBuf, VolumeError> {
    let plain = |it: Component<'_>| matches!(it, Component::Normal(_) | Component::CurDir);
    if path.is_empty() || !Path::new(path).components().all(plain) {
        return Err(VolumeError::Malformed { path: path.to_owned() });
    }
    Ok(dirs.sandbox(assignment.instance, "").join(path))
}

/// Checks that each path mounted from the sandbox exists and does not resolve outside it. An archive may contain
/// symlinks.
pub(super) fn check_fetched(assignment: &Assignment, dirs: &Dirs) -> Result<(), VolumeError> {
    let Some(run) = assignment.spec.as_ref().map(|it| &it.run) else { return Ok(()) };
    let kept: Vec<&str> = persistent(run).collect();
    for volume in &run.volumes {
        let Volume::Host(HostVolume { host_path, .. }) = volume else { continue };
        if host_path.starts_with('/') || kept.contains(&host_path.as_str()) {
            continue;
        }
        let path = in_sandbox(assignment, dirs, host_path)?;
        let sandbox = dirs.sandbox(assignment.instance, "").canonicalize();
        let is_inside = match (path.canonicalize(), sandbox) {
            (Ok(path), Ok(sandbox)) => path.starts_with(sandbox),
            _ => false,
        };
        if !is_inside {
            return Err(VolumeError::NotFetched { path: host_path.clone() });
        }
    }
    Ok(())
}

/// Returns whether an app's container needs a sandbox directory on the node.
pub(super) fn needs_sandbox(run: &RunSpec) -> bool {
    !run.fetch.is_empty() || persistent(run).any(|it| !it.starts_with('/'))
}

/// Returns the paths of an app's persistent volumes.
pub(super) fn persistent(run: &RunSpec) -> impl Iterator<Item = &str> {
    run.volumes.iter().filter_map(|it| match it {
        Volume::Persistent(it) => Some(it.container_path.as_str()),
        Volume::Host(_) | Volume::External(_) | Volume::Secret(_) | Volume::Shared(_) => None,
    })
}

/// Returns the instance's sandbox directories, each with the files to fetch into it.
pub(super) fn sandboxes<'a>(assignment: &'a Assignment, dirs: &Dirs) -> Vec<(PathBuf, &'a [Fetch])> {
    let Some(run) = assignment.spec.as_ref().map(|it| &it.run) else { return Vec::new() };
    let Some(pod) = &run.pod else {
        let own = needs_sandbox(run).then(|| (dirs.sandbox(assignment.instance, ""), run.fetch.as_slice()));
        return own.into_iter().collect();
    };
    let own = pod.containers.iter().filter(|it| !it.fetch.is_empty());
    let own = own.map(|it| (dirs.sandbox(assignment.instance, &it.name), it.fetch.as_slice()));
    let shared = pod.volumes.iter().filter(|it| it.host_path.is_none());
    own.chain(shared.map(|it| (dirs.shared(assignment.instance, &it.name), &[][..]))).collect()
}

/// Returns the settings common to all containers.
pub(super) fn host_config(resources: Resources, place: &HostContext) -> HostConfig {
    let memory = Some(resources.memory_bytes).filter(|it| *it > 0);
    let pids = memory.map_or(PIDS_WITHOUT_MEMORY_LIMIT, |it| ((it >> 20) * PIDS_PER_MIB).clamp(PIDS_MIN, PIDS_MAX));
    HostConfig {
        cpu_shares: Some((resources.cpu_milli * SHARES_PER_CPU / 1000).max(MIN_SHARES) as i64),
        memory: memory.map(|it| it.max(MIN_MEMORY_BYTES) as i64),
        pids_limit: Some(pids as i64),
        cap_drop: Some(vec!["NET_RAW".to_owned()]),
        security_opt: Some(vec!["no-new-privileges".to_owned()]),
        log_config: match place.log {
            LogLimit::Daemon => None,
            LogLimit::Overridable(mib) | LogLimit::Strict(mib) => Some(bounded_log(mib)),
        },
        ..HostConfig::default()
    }
}

/// Returns a log configuration limited to `mib` MiB.
fn bounded_log(mib: u64) -> HostConfigLogConfig {
    let options = [("max-size", format!("{}k", mib * 1024 / LOG_FILES)), ("max-file", LOG_FILES.to_string())];
    HostConfigLogConfig {
        typ: Some(BOUNDED_DRIVERS[0].to_owned()),
        config: Some(options.into_iter().map(|(key, value)| (key.to_owned(), value)).collect()),
    }
}

fn labels(assignment: &Assignment, place: &HostContext) -> HashMap<String, String> {
    let instance = assignment.instance;
    let mut labels = HashMap::from([
        (LABEL_CLUSTER.to_owned(), place.cluster.to_string()),
        (LABEL_AGENT.to_owned(), format_agent_id(place.agent)),
        (LABEL_NODE.to_owned(), place.node.to_string()),
        (LABEL_APP.to_owned(), assignment.app.to_string()),
        (LABEL_INSTANCE.to_owned(), instance.to_string()),
        (LABEL_VERSION.to_owned(), assignment.version.to_string()),
        ("MESOS_TASK_ID".to_owned(), task_id(&assignment.app, instance)),
    ]);
    labels.extend(assignment.reservation.map(|it| (LABEL_RESERVATION.to_owned(), it.to_string())));
    labels.extend(assignment.shared.values().map(|it| (shared_label(it.reservation), it.reservation.to_string())));
    labels.extend(assignment.footprint().map(|it| (LABEL_FOOTPRINT.to_owned(), serde_json::json!(it).to_string())));
    labels
}

/// Returns the label of the containers that mount a reservation of another app. Its value is the reservation.
pub(super) fn shared_label(reservation: model::InstanceId) -> String {
    format!("ekiden.shared.{reservation}")
}

fn map_ports(body: &mut ContainerCreateBody, assignment: &Assignment, spec: &AppSpec) {
    let mut exposed = Vec::new();
    let mut bindings = HashMap::new();
    for (n, port) in spec.run.ports.iter().enumerate() {
        let host = spec.host_port(n, &assignment.ports);
        let Some(inside) = spec.port_inside(n, &assignment.ports) else { continue };
        for protocol in protocols(port.protocol) {
            let inside = format!("{inside}/{protocol}");
            if let Some(host) = host {
                let binding = PortBinding { host_ip: None, host_port: Some(host.to_string()) };
                bindings
                    .entry(inside.clone())
                    .or_insert_with(|| Some(Vec::new()))
                    .get_or_insert_default()
                    .push(binding);
            }
            exposed.push(inside);
        }
    }
    exposed.dedup();
    body.exposed_ports = (!exposed.is_empty()).then_some(exposed);
    if let Some(host_config) = &mut body.host_config {
        host_config.port_bindings = (!bindings.is_empty()).then_some(bindings);
    }
}

const fn protocols(protocol: Protocol) -> &'static [&'static str] {
    match protocol {
        Protocol::Tcp => &["tcp"],
        Protocol::Udp => &["udp"],
        Protocol::Both => &["tcp", "udp"],
    }
}

/// Returns Marathon's standard variables, overridden by the app's own.
fn environment(assignment: &Assignment, spec: &AppSpec, address: &str) -> Result<BTreeMap<String, String>, SpecError> {
    let mut env = context(assignment, address, task_id(&assignment.app, assignment.instance));
    env.extend(resource_variables("MARATHON_APP_RESOURCE", spec.run.resources));
    if !spec.run.mesos {
        env.insert("MARATHON_APP_DOCKER_IMAGE".to_owned(), spec.run.image.clone());
    }
    env.insert("MARATHON_APP_ENFORCE_GROUP_ROLE".to_owned(), "FALSE".to_owned());
    env.extend(label_variables(spec.policy.marathon_labels().iter()));
    env.extend(port_variables(assignment, spec));
    select_address_variables(&mut env, assignment, spec);
    env.extend(own_variables(assignment, spec, &spec.run.env)?);
    env.extend(secret_variables(assignment, &spec.run.secret_env)?);
    env.extend(assignment.replica.map(ReplicaStart::variable).map(|(name, value)| (name.to_owned(), value.to_owned())));
    Ok(env)
}

/// Applies `runtimeEnv` to `HOST` and `PORT`, on which many programs listen.
fn select_address_variables(env: &mut BTreeMap<String, String>, assignment: &Assignment, spec: &AppSpec) {
    let port = match spec.run.runtime_env {
        RuntimeEnv::Marathon => return,
        RuntimeEnv::Port => spec.port_inside(0, &assignment.ports),
        RuntimeEnv::None => None,
    };
    env.remove("HOST");
    env.remove("PORT");
    env.extend(port.map(|port| ("PORT".to_owned(), port.to_string())));
}

/// Returns the value of one of the app's secrets.
fn secret_of<'a>(assignment: &'a Assignment, name: &str) -> Result<&'a Plaintext, SpecError> {
    assignment.secrets.get(name).ok_or_else(|| SpecError::NoSecret { name: name.to_owned() })
}

/// Returns the variables that hold secrets. Docker stores them like any others, visible to anyone with access to its
/// API.
fn secret_variables(
    assignment: &Assignment,
    named: &BTreeMap<String, String>,
) -> Result<BTreeMap<String, String>, SpecError> {
    named.iter().map(|(variable, name)| Ok((variable.clone(), secret_text(assignment, name)?.to_owned()))).collect()
}

/// Returns a secret's value for use in a variable.
fn secret_text<'a>(assignment: &'a Assignment, name: &str) -> Result<&'a str, SpecError> {
    let value = std::str::from_utf8(secret_of(assignment, name)?.expose()).ok().filter(|it| !it.contains('\0'));
    value.ok_or_else(|| SpecError::NoText { name: name.to_owned() })
}

/// Returns a definition's variables, with their references to the app's secrets expanded.
fn own_variables(
    assignment: &Assignment,
    spec: &AppSpec,
    env: &BTreeMap<String, String>,
) -> Result<BTreeMap<String, String>, SpecError> {
    let value_of = |name: &str| spec.run.secrets.contains_key(name).then(|| secret_text(assignment, name)).transpose();
    env.iter().map(|(name, text)| Ok((name.clone(), secret_references::expand(text, value_of)?))).collect()
}

/// Returns Marathon's standard variables for a pod's container, overridden by the pod's and then the container's own.
fn member_environment(
    assignment: &Assignment,
    spec: &AppSpec,
    container: &PodContainer,
    address: &str,
) -> Result<BTreeMap<String, String>, SpecError> {
    let mut env = context(assignment, address, member_task_id(assignment, container));
    env.extend(resource_variables("MARATHON_CONTAINER_RESOURCE", container.resources));
    env.insert("MARATHON_CONTAINER_ID".to_owned(), container.name.clone());
    let mut labels = spec.policy.marathon_labels();
    labels.extend(container.labels.clone());
    env.extend(label_variables(labels.iter()));
    env.extend(endpoint_variables(assignment, spec));
    select_address_variables(&mut env, assignment, spec);
    env.extend(own_variables(assignment, spec, &spec.run.env)?);
    env.extend(secret_variables(assignment, &spec.run.secret_env)?);
    env.extend(own_variables(assignment, spec, &container.env)?);
    env.extend(secret_variables(assignment, &container.secret_env)?);
    Ok(env)
}

fn member_task_id(assignment: &Assignment, container: &PodContainer) -> String {
    format!("{}.{}", task_id(&assignment.app, assignment.instance), container.name)
}

fn context(assignment: &Assignment, address: &str, task_id: String) -> BTreeMap<String, String> {
    let variables = [
        ("HOST", address.to_owned()),
        ("MESOS_SANDBOX", SANDBOX.to_owned()),
        ("MESOS_TASK_ID", task_id),
        ("MARATHON_APP_ID", assignment.app.to_string()),
        ("MARATHON_APP_VERSION", assignment.version.to_string()),
    ];
    variables.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

fn resource_variables(prefix: &str, resources: Resources) -> [(String, String); 4] {
    // As Scala prints a Double: `1.0`, `0.1`.
    let double = |amount: u64, unit: u64| format!("{:?}", amount as f64 / unit as f64);
    [
        (format!("{prefix}_CPUS"), double(resources.cpu_milli, 1000)),
        (format!("{prefix}_MEM"), double(resources.memory_bytes, 1 << 20)),
        (format!("{prefix}_DISK"), double(resources.disk_bytes, 1 << 20)),
        (format!("{prefix}_GPUS"), "0".to_owned()),
    ]
}

fn label_variables<'a>(labels: impl Iterator<Item = (&'a String, &'a String)>) -> BTreeMap<String, String> {
    let mut env = BTreeMap::new();
    let mut names = Vec::new();
    for (label, value) in labels {
        if label.len() < MAX_LABEL_NAME_BYTES && value.len() < MAX_LABEL_BYTES {
            let name = variable_name(label);
            env.insert(format!("MARATHON_APP_LABEL_{name}"), value.clone());
            names.push(name);
        }
    }
    env.insert("MARATHON_APP_LABELS".to_owned(), names.join(" "));
    env
}

/// Returns the variables for a pod's endpoints: the container port, the host port, and whichever applies inside the
/// pod.
fn endpoint_variables(assignment: &Assignment, spec: &AppSpec) -> Vec<(String, String)> {
    let mut variables = Vec::new();
    for (n, port) in spec.run.ports.iter().enumerate() {
        let Some(name) = port.name.as_deref().map(variable_name) else { continue };
        let host = spec.host_port(n, &assignment.ports);
        let inside = match spec.run.network {
            Network::Host => None,
            Network::Bridge | Network::Container { .. } => spec.port_inside(n, &assignment.ports),
        };
        let ports = [("ENDPOINT", inside.or(host)), ("EP_HOST", host), ("EP_CONTAINER", inside)];
        variables.extend(ports.into_iter().filter_map(|(kind, it)| Some((format!("{kind}_{name}"), it?.to_string()))));
    }
    variables
}

fn port_variables(assignment: &Assignment, spec: &AppSpec) -> Vec<(String, String)> {
    let mut variables = Vec::new();
    let mut effective = Vec::new();
    for (n, port) in spec.run.ports.iter().enumerate() {
        let requested = match spec.run.network {
            Network::Bridge | Network::Container { .. } => port.container_port,
            Network::Host => port.service_port,
        };
        let number = spec.host_port(n, &assignment.ports).or_else(|| spec.port_inside(n, &assignment.ports));
        let number = number.unwrap_or(requested).to_string();
        let requested = if requested == 0 { number.clone() } else { requested.to_string() };
        variables.push((format!("PORT_{requested}"), number.clone()));
        if let Some(name) = &port.name {
            variables.push((format!("PORT_{}", name.to_uppercase()), number.clone()));
        }
        variables.push((format!("PORT{n}"), number.clone()));
        effective.push(number);
    }
    if let Some(first) = effective.first() {
        variables.push(("PORT".to_owned(), first.clone()));
        variables.push(("PORTS".to_owned(), effective.join(",")));
    }
    variables
}

/// Converts a label name for use in a variable name: upper case, with each run of other characters replaced by `_`.
fn variable_name(label: &str) -> String {
    let mut name = String::with_capacity(label.len());
    let mut gap = false;
    for char in label.chars() {
        let plain = char.is_ascii_alphanumeric() || char == '_';
        if plain {
            name.push(char.to_ascii_uppercase());
        } else if !gap {
            name.push('_');
        }
        gap = !plain;
    }
    name
}

/// Applies one allowed and validated parameter. Every name in [`model::protocol::PARAMETERS`] has an arm.
fn set_parameter(body: &mut ContainerCreateBody, key: &str, value: &str) {
    let text = || Some(value.to_owned());
    let yes = Some(value == "true");
    let pair =
        |separator| value.split_once(separator).map(|(key, value): (&str, &str)| (key.to_owned(), value.to_owned()));
    let host = body.host_config.get_or_insert_default();
    let add = |list: &mut Option<Vec<String>>| list.get_or_insert_default().push(value.to_owned());
    match key {
        "add-host" => add(&mut host.extra_hosts),
        "cap-add" => add(&mut host.cap_add),
        "cap-drop" => add(&mut host.cap_drop),
        "device" => {
            let mapping = |(from, to, rights): (&str, &str, &str)| DeviceMapping {
                path_on_host: Some(from.to_owned()),
                path_in_container: Some(to.to_owned()),
                cgroup_permissions: Some(rights.to_owned()),
            };
            host.devices.get_or_insert_default().extend(device(value).map(mapping));
        }
        "dns" => add(&mut host.dns),
        "dns-option" => add(&mut host.dns_options),
        "dns-search" => add(&mut host.dns_search),
        "group-add" => add(&mut host.group_add),
        "entrypoint" => body.entrypoint = Some(vec![value.to_owned()]),
        "env" => {
            let env = body.env.get_or_insert_default();
            let name = value.split('=').next().unwrap_or_default();
            env.retain(|it| it.split('=').next() != Some(name));
            env.push(value.to_owned());
        }
        "hostname" => body.hostname = text(),
        "init" => host.init = yes,
        "label" => body.labels.get_or_insert_default().extend(pair('=')),
        "log-driver" => host.log_config.get_or_insert_default().typ = text(),
        "log-opt" => host.log_config.get_or_insert_default().config.get_or_insert_default().extend(pair('=')),
        "memory-reservation" => host.memory_reservation = bytes(value),
        "memory-swap" => host.memory_swap = if value == "-1" { Some(-1) } else { bytes(value) },
        "no-healthcheck" if value == "true" => {
            body.healthcheck = Some(HealthConfig { test: Some(vec!["NONE".to_owned()]), ..HealthConfig::default() });
        }
        "oom-score-adj" => host.oom_score_adj = value.parse().ok(),
        "pid" => host.pid_mode = text(),
        // Undo the default restrictions.
        "privileged" => {
            host.privileged = yes;
            host.cap_drop = None;
            host.security_opt = None;
        }
        "publish" => {
            if let Some((address, from, to, protocol)) = publish(value) {
                let inside = format!("{to}/{protocol}");
                let binding =
                    PortBinding { host_ip: address.map(|it| it.to_string()), host_port: Some(from.to_string()) };
                let bindings = host.port_bindings.get_or_insert_default().entry(inside.clone());
                bindings.or_insert_with(|| Some(Vec::new())).get_or_insert_default().push(binding);
                let exposed = body.exposed_ports.get_or_insert_default();
                if !exposed.contains(&inside) {
                    exposed.push(inside);
                }
            }
        }
        "security-opt" if value.starts_with("systempaths") => {
            (host.masked_paths, host.readonly_paths) = (Some(Vec::new()), Some(Vec::new()));
        }
        "security-opt" => {
            if value.starts_with("no-new-privileges") {
                host.security_opt.get_or_insert_default().retain(|it| !it.starts_with("no-new-privileges"));
            }
            add(&mut host.security_opt);
        }
        "pids-limit" => host.pids_limit = value.parse().ok(),
        "read-only" => host.readonly_rootfs = yes,
        "shm-size" => host.shm_size = bytes(value),
        "stop-signal" => body.stop_signal = text(),
        "sysctl" => host.sysctls.get_or_insert_default().extend(pair('=')),
        "tmpfs" => {
            let mount = pair(':').unwrap_or((value.to_owned(), String::new()));
            host.tmpfs.get_or_insert_default().extend([mount]);
        }
        "ulimit" => host.ulimits.get_or_insert_default().extend(ulimit(value).map(|(name, soft, hard)| {
            ResourcesUlimits { name: Some(name.to_owned()), soft: Some(soft), hard: Some(hard) }
        })),
        "user" => body.user = text(),
        "workdir" => body.working_dir = text(),
        _ => {}
    }
}

#[cfg(test)]
#[path = "spec_tests.rs"]
mod tests;
