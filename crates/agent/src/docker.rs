//! The client for the node's Docker daemon. Every call has a deadline, and a failed call never counts as information
//! about a container.

mod api_version;
mod attach;
mod auth;
mod bind_mounts;
mod build;
mod check_output;
mod convert;
mod credential_helper;
mod env_defaults;
mod error;
mod events;
mod exec;
mod exec_tracker;
mod files;
mod freeze;
mod image_store;
mod images;
mod ledger;
mod log_files;
mod log_limit;
mod names;
mod networks;
mod open_files;
mod output;
mod owner;
#[cfg(feature = "testing")]
pub mod parse;
mod parts;
mod pause;
mod post_mortem;
mod published;
mod registry;
mod secret_references;
mod seed;
mod service_names;
mod shared_volumes;
mod spec;
mod stdin;
mod subnets;
mod uploaded;
mod volumes;
mod zones;

pub use networks::LABEL_NETWORK;
pub use spec::{
    LABEL_AGENT, LABEL_APP, LABEL_CLUSTER, LABEL_CONTAINER, LABEL_GRACE, LABEL_INSTANCE, LABEL_NODE, LABEL_POD,
    LABEL_RESERVATION, LABEL_VERSION,
};
pub use volumes::VolumeError;

pub(crate) use bind_mounts::StagingDir;
pub(crate) use build::{Build, BuildError, BuildJob};
pub(crate) use check_output::redactor_for;
pub(crate) use error::Error;
pub(crate) use freeze::{PAUSE_MAX, ResumedEarly};
pub(crate) use log_files::LogFile;
pub(crate) use post_mortem::{ContainerPostMortem, PostMortem};
pub(crate) use stdin::StdinError;

use crate::blocking_pool::BlockingPool;
use crate::capture::Captures;
use crate::config::NetworkConfig;
use crate::dirs::Dirs;
use crate::fetch::{self, Fetcher};
use crate::metrics::Metrics;
use agent_core::{Container, ContainerRole, Input, ListedContainer, OperationResult, fold_list};
use api_version::ApiVersion;
use bind_mounts::StagedMounts;
use bollard::errors::Error as Bollard;
use bollard::models::SystemInfo;
use bollard::query_parameters::{CreateContainerOptions, EventsOptions, ListContainersOptions, StartContainerOptions};
use convert::{inspected, listed};
use error::{explain_docker_error, is_missing_image};
use events::{EVENTS, EventInterpreter};
use exec_tracker::ExecTracker;
use futures::{Stream, StreamExt};
use images::Images;
use log_limit::LogLimit;
use model::LOGIN_NAME;
use model::protocol::{Assignment, RequiredImage};
use model::{ClusterId, Grants, InstanceId, Network, NodeId, Plaintext};
use names::Names;
use spec::{ContainerRequest, HostContext};
use std::collections::{BTreeSet, HashMap};
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::{Arc, OnceLock, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::{OnceCell, Semaphore};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

/// Reads take milliseconds, so this long means that the daemon hangs.
const READ_DEADLINE: Duration = Duration::from_secs(10);

/// Listing detects a hung daemon. A false alarm only delays new instances briefly; late detection costs more.
const LIST_DEADLINE: Duration = Duration::from_secs(4);

/// A start that takes longer triggers a check that the daemon is responsive.
const SLOW: Duration = Duration::from_secs(3);

/// Writes wait for the disk and for each other.
const WRITE_DEADLINE: Duration = Duration::from_mins(1);

/// How long a stop may exceed its grace period.
const STOP_MARGIN: Duration = Duration::from_secs(20);

/// Maximum concurrent starts. More are no faster (see `docs/reference/benchmarks.md`).
const MAX_STARTS: usize = 8;

/// An agent's Docker client. Clones share state.
#[derive(Clone)]
pub(crate) struct Docker {
    inner: Arc<Inner>,
}

struct Inner {
    host: String,
    client: OnceLock<bollard::Docker>,
    api_version: ApiVersion,
    names: Names,
    registry_timeouts: registry::Timeouts,
    metrics: Metrics,
    place: NodeContext,
    images: Images,
    inside: ExecTracker,
    captures: Captures,
    paused: freeze::PauseLog,
    event_filter: EventInterpreter,
    starts: Semaphore,
    /// The default log size limit.
    log_limit: OnceCell<LogLimit>,
    may_raise_open_files: OnceCell<bool>,
    /// Held while creating a network.
    networks: tokio::sync::Mutex<()>,
    /// Held while filling new volumes from an image.
    seeding: tokio::sync::Mutex<()>,
    zones: zones::Zones,
    waiting_builds: build::WaitingJobs,
    /// The temporary instances of verifications that listings have found.
    verifications: std::sync::Mutex<BTreeSet<InstanceId>>,
}

/// The node-specific parts of a [`HostContext`].
#[derive(Clone, Debug)]
pub(crate) struct NodeContext {
    /// The agent ID from the data directory.
    pub(crate) agent: u64,
    /// The node's name.
    pub(crate) node: NodeId,
    /// Host name or address of the node.
    pub(crate) address: String,
    /// Directories under which apps may mount host volumes.
    pub(crate) volumes_allowed: Vec<PathBuf>,
    /// Docker volume drivers that apps may use.
    pub(crate) volume_drivers: Vec<String>,
    /// The privileged options that apps may use.
    pub(crate) grants: Grants,
    /// The log size limit per container in MiB; 0 uses the daemon's setting. `None` does too, unless the daemon has no
    /// limit.
    pub(crate) log_max_mib: Option<u64>,
    /// The addresses of published ports and bridges.
    pub(crate) network: NetworkConfig,
    /// The instances' directories.
    pub(crate) dirs: Dirs,
    /// Runs blocking work on those directories.
    pub(crate) pool: BlockingPool,
    /// Fetches files into sandboxes.
    pub(crate) fetcher: Fetcher,
    /// The registry credentials file.
    pub(crate) credentials: Option<PathBuf>,
    /// The agent's data directory.
    pub(crate) data_dir: PathBuf,
}

/// Information about the Docker daemon.
#[derive(Clone, Debug, Default)]
pub(crate) struct DaemonInfo {
    /// The daemon's version.
    pub(crate) version: String,
    /// The daemon's unique ID.
    pub(crate) id: String,
    /// Its CPU architecture, such as `x86_64`.
    pub(crate) architecture: String,
    /// Whether containers survive a daemon restart.
    pub(crate) live_restore: bool,
    /// The daemon's data root.
    pub(crate) root: PathBuf,
    /// Images and container file systems are in the directory of the system's containerd, outside of `root`.
    pub(crate) has_external_image_store: bool,
}

impl DaemonInfo {
    /// Extracts it from the response to `GET /info`.
    pub(crate) fn from_info(info: SystemInfo) -> Self {
        let uses_containerd =
            info.driver_status.iter().flatten().flatten().any(|it| it == "io.containerd.snapshotter.v1");
        // A containerd that the daemon started itself stores its data below the daemon's root.
        let is_managed = info.containerd.and_then(|it| it.address).is_some_and(|it| it.contains("/docker/containerd/"));
        Self {
            version: info.server_version.unwrap_or_default(),
            id: info.id.unwrap_or_default(),
            architecture: info.architecture.unwrap_or_default(),
            live_restore: info.live_restore_enabled.unwrap_or_default(),
            root: info.docker_root_dir.unwrap_or_default().into(),
            has_external_image_store: uses_containerd && !is_managed,
        }
    }
}

/// Callbacks for the progress of a start.
pub(crate) struct StartListener {
    /// Receives progress messages.
    pub(crate) progress: Box<dyn Fn(String) + Send + Sync>,
    /// Called when the daemon is slow.
    pub(crate) slow: Box<dyn Fn() + Send + Sync>,
    /// Receives a pod's IP address before its first container starts.
    pub(crate) network: Box<dyn Fn(String) + Send + Sync>,
}

/// Whether an instance's containers get their network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Connectivity {
    Normal,
    /// They have only a loopback interface, and are replaced before the instance counts as started.
    Offline,
}

impl Docker {
    /// Creates a client for the daemon at `host`, without connecting.
    pub(crate) fn new(host: &str, place: NodeContext, metrics: Metrics) -> Self {
        let (images, inside) = (Images::new(place.credentials.clone(), &place.data_dir), ExecTracker::new(place.agent));
        let (host, client) = (host.to_owned(), OnceLock::new());
        let (starts, networks) = (Semaphore::new(MAX_STARTS), tokio::sync::Mutex::new(()));
        let (log_limit, zones) = (OnceCell::new(), zones::Zones::new(&place.data_dir));
        Self {
            inner: Arc::new(Inner {
                host,
                client,
                api_version: ApiVersion::default(),
                names: Names::default(),
                registry_timeouts: registry::Timeouts::default(),
                metrics,
                place,
                images,
                inside,
                captures: Captures::default(),
                paused: freeze::PauseLog::default(),
                event_filter: EventInterpreter::default(),
                starts,
                log_limit,
                may_raise_open_files: OnceCell::new(),
                networks,
                seeding: tokio::sync::Mutex::new(()),
                zones,
                waiting_builds: build::WaitingJobs::default(),
                verifications: std::sync::Mutex::default(),
            }),
        }
    }

    /// Returns the bollard client, creating it once the socket exists.
    fn client(&self) -> Result<&bollard::Docker, Error> {
        if let Some(client) = self.inner.client.get() {
            return Ok(client);
        }
        let host = self.inner.host.replacen("tcp://", "http://", 1);
        // Each call has its own deadline; this timeout is only a backstop.
        let made = match host.strip_prefix("unix://") {
            Some(path) => bollard::Docker::connect_with_unix(path, 3600, bollard::API_DEFAULT_VERSION),
            None => bollard::Docker::connect_with_http(&host, 3600, bollard::API_DEFAULT_VERSION),
        };
        let api_version = self.inner.api_version.clone();
        let made = made?.with_request_modifier(move |it| api_version.apply(images::url_safe_auth(it)));
        Ok(self.inner.client.get_or_init(|| made))
    }

    /// Makes one call with a deadline and records its metrics.
    async fn call<'a, T, F>(
        &'a self,
        operation: &'static str,
        deadline: Duration,
        call: impl FnOnce(&'a bollard::Docker) -> F,
    ) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Bollard>> + 'a,
    {
        let client = self.client()?;
        let begun = Instant::now();
        let negotiated = async {
            self.inner.api_version.negotiate(client).await;
            call(client).await
        };
        let result = match timeout(deadline, negotiated).await {
            Ok(result) => result.map_err(Error::from),
            Err(_) => Err(Error::Unavailable(format!("{operation} timed out after {} s", deadline.as_secs()))),
        };
        if matches!(result, Err(Error::Unavailable(_))) {
            self.inner.api_version.reset();
        }
        let outcome = match &result {
            Ok(_) => "ok",
            Err(Error::Refused { .. }) => "refused",
            Err(Error::Unavailable(_)) => "away",
        };
        self.inner.metrics.docker(operation, outcome, begun.elapsed());
        result
    }

    /// Queries the daemon's information.
    pub(crate) async fn daemon_info(&self) -> Result<DaemonInfo, Error> {
        self.call("info", READ_DEADLINE, bollard::Docker::info).await.map(DaemonInfo::from_info)
    }

    /// Lists all containers with this cluster's label, whichever agent created them.
    pub(crate) async fn list(&self, cluster: ClusterId) -> Result<Vec<ListedContainer>, Error> {
        let options = ListContainersOptions { all: true, filters: Some(Self::filters(cluster)), ..Default::default() };
        let containers = self.call("list", LIST_DEADLINE, |it| it.list_containers(Some(options))).await?;
        let (mut parts, mut names) = (Vec::new(), Vec::new());
        for container in containers {
            // Legacy links add names of the form `/other/alias`.
            let mut own = container.names.iter().flatten().map(|it| it.trim_start_matches('/'));
            let name = own.find(|it| !it.contains('/')).map(str::to_owned);
            let ports = published::of_listed(&container);
            let Some((instance, maker, part)) = listed(container) else { continue };
            if instance.is_verification() {
                // Agents may share a daemon.
                if maker.node == self.inner.place.node.as_str() {
                    self.inner.verifications.lock().unwrap_or_else(PoisonError::into_inner).insert(instance);
                }
                continue;
            }
            let is_running = matches!(part.container, Container::Running { .. });
            names.extend(
                name.filter(|_| !matches!(part.role, ContainerRole::Member(_)))
                    .map(|it| (is_running, instance, it, ports)),
            );
            parts.push((instance, maker, part));
        }
        // If an instance has two containers, the running one is inserted last and wins.
        names.sort_by_key(|it| it.0);
        for (_, instance, name, ports) in names {
            self.inner.names.insert(instance, &name);
            self.inner.names.add_bound_ports(instance, ports);
        }
        self.inner.names.expire();
        self.collect_bridges();
        Ok(fold_list(parts))
    }

    /// Returns the temporary instances that [`Self::list`] has left out since the last call.
    pub(crate) fn take_listed_verifications(&self) -> BTreeSet<InstanceId> {
        std::mem::take(&mut self.inner.verifications.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn filters(cluster: ClusterId) -> HashMap<String, Vec<String>> {
        HashMap::from([("label".to_owned(), vec![format!("{LABEL_CLUSTER}={cluster}")])])
    }

    /// Creates and starts an instance's containers, pulling images as needed. Cancellable while it waits for an image
    /// or a start slot, but not once the daemon has been called.
    ///
    /// The common case is create, start and inspect. A missing image is detected from the create error.
    pub(crate) async fn start(
        &self,
        cluster: ClusterId,
        assignment: &Assignment,
        connectivity: Connectivity,
        listener: &StartListener,
        abandoned: CancellationToken,
    ) -> OperationResult {
        let instance = assignment.instance;
        let NodeContext { agent, node, address, volume_drivers, grants, dirs, fetcher, .. } = self.inner.place.clone();
        let staging = StagingDir::new(agent);
        let log = self.log_limit().await;
        let place = HostContext { cluster, agent, node, address, volume_drivers, grants, log, dirs, staging };
        // An agent of an earlier release may have created the container, under the instance id alone.
        let name = match self.find_container(&instance.to_string(), instance).await {
            Ok(Some(legacy)) => legacy.name,
            Ok(None) => names::name_for(&assignment.app, instance),
            Err(error) => return OperationResult::Unavailable { message: error.to_string() },
        };
        let mut pieces = match spec::containers(assignment, &place, &name) {
            Ok(pieces) => pieces,
            Err(error) => return self.handle_failed_start(instance, local_rejection(error.to_string()), "").await,
        };
        if let Some(address) = self.inner.place.network.publish_address {
            for piece in &mut pieces {
                published::bind_to(piece, address);
            }
        }
        self.raise_open_files(&mut pieces).await;
        self.inner.waiting_builds.add(assignment, &place);
        // Held until the containers have started or failed.
        let _bound = match self.bind(&pieces).await {
            Ok(bound) => bound,
            Err(error) => return self.handle_failed_start(instance, local_rejection(error.to_string()), "").await,
        };
        let image_of = |it: &ContainerRequest| it.body.image.clone().unwrap_or_default();
        let mut pull: BTreeSet<String> = pieces.iter().filter(|it| it.force_pull).map(image_of).collect();
        let mut pulled = BTreeSet::new();
        for image in pieces.iter().map(image_of) {
            if let Err(error) = self.reject_private_image(&image).await {
                return self.handle_failed_start(instance, error, &image).await;
            }
        }
        // Only apps have persistent volumes and files, and they have one container.
        match Box::pin(self.seed_volumes(assignment, &pieces[0], &mut pull, listener, &abandoned)).await {
            Ok(true) => {}
            Ok(false) => return OperationResult::Cancelled,
            Err(error) => return self.handle_failed_start(instance, error, &image_of(&pieces[0])).await,
        }
        if let Err(error) = self.prepare_host(assignment, &place.dirs).await {
            return self.handle_failed_start(instance, error, "").await;
        }
        let attached = if connectivity == Connectivity::Offline {
            pieces.iter_mut().for_each(spec::take_offline);
            Ok(None)
        } else {
            self.attach_to_gateway(cluster, assignment, &mut pieces).await
        };
        let bridge = match attached {
            Ok(bridge) => bridge,
            Err(error) => return self.handle_failed_start(instance, error, "").await,
        };
        match fetch_into_sandboxes(assignment, &place.dirs, &fetcher, listener, &abandoned).await {
            Ok(()) => {}
            Err(fetch::Error::Cancelled) => return OperationResult::Cancelled,
            Err(error) => return self.handle_failed_start(instance, local_rejection(error.to_string()), "").await,
        }
        // Nothing writes to the sandbox between this check and the start.
        if let Err(error) = spec::check_fetched(assignment, &place.dirs) {
            return self.handle_failed_start(instance, local_rejection(error.to_string()), "").await;
        }
        if let Err(error) = self.write_files(assignment, &pieces[0]).await {
            return self.handle_failed_start(instance, error, "").await;
        }
        loop {
            while let Some(image) = pull.pop_first() {
                match abandoned
                    .run_until_cancelled(self.pull(&image, assignment.secrets.get(LOGIN_NAME), listener))
                    .await
                {
                    Some(Ok(())) => {}
                    Some(Err(error)) => return self.handle_failed_start(instance, error, &image).await,
                    None => return OperationResult::Cancelled,
                }
                pulled.insert(image);
            }
            let turn = abandoned.run_until_cancelled(self.inner.starts.acquire()).await;
            let Some(Ok(turn)) = turn else { return OperationResult::Cancelled };
            let mut start = std::pin::pin!(self.create_and_start(assignment, &pieces, bridge.as_ref(), listener));
            let started = if let Ok(started) = timeout(SLOW, &mut start).await {
                started
            } else {
                (listener.slow)();
                start.await
            };
            // Release the slot before inspecting the result.
            drop(turn);
            match started {
                Ok(()) => return self.current_state(instance).await,
                Err((Error::Refused { status: 404, message }, at))
                    if is_missing_image(&message) && !pulled.contains(&image_of(&pieces[at])) =>
                {
                    pull.insert(image_of(&pieces[at]));
                }
                Err((error, at)) => return self.handle_failed_start(instance, error, &image_of(&pieces[at])).await,
            }
        }
    }

    /// Bind-mounts the instance's host paths at the locations that are passed to Docker.
    async fn bind(&self, pieces: &[ContainerRequest]) -> Result<StagedMounts, VolumeError> {
        let wanted: Vec<_> = pieces.iter().flat_map(|it| it.wanted.clone()).collect();
        let Some(first) = wanted.first().map(|it| it.path.clone()) else { return Ok(StagedMounts::default()) };
        let failed = |problem| VolumeError::Bind { path: first.clone(), problem };
        bind_mounts::check_mount_namespace(&self.inner.host).await.map_err(failed)?;
        let allowed = self.inner.place.volumes_allowed.clone();
        let bound = tokio::task::spawn_blocking(move || StagedMounts::mount_all(&wanted, &allowed)).await;
        bound.unwrap_or_else(|it| Err(failed(it.to_string())))
    }

    /// Creates the directories and networks that the containers need.
    async fn prepare_host(&self, assignment: &Assignment, dirs: &Dirs) -> Result<(), Error> {
        let Some(run) = assignment.spec.as_ref().map(|it| &it.run) else { return Ok(()) };
        let paths: Vec<String> = spec::persistent(run).map(str::to_owned).collect();
        let sandboxes: Vec<PathBuf> = spec::sandboxes(assignment, dirs).into_iter().map(|it| it.0).collect();
        let (instance, reservation) = (assignment.instance, assignment.reservation);
        if !paths.is_empty() || !sandboxes.is_empty() {
            let dirs = dirs.clone();
            let made = self.inner.place.pool.run(move || {
                if let Some(reservation) = reservation.filter(|_| !paths.is_empty()) {
                    dirs.make_volumes(reservation, &paths.iter().map(String::as_str).collect::<Vec<_>>())?;
                }
                if sandboxes.is_empty() || dirs.is_prepared(instance) {
                    return Ok(());
                }
                dirs.make_sandboxes(instance, &sandboxes)
            });
            let made = made.await.unwrap_or(Ok(()));
            made.map_err(|it: crate::dirs::Error| local_rejection(it.to_string()))?;
        }
        self.make_shared_volumes(assignment).await?;
        if let Network::Container { name, .. } = &run.network {
            self.ensure_network(name).await?;
        }
        Ok(())
    }

    async fn pull(&self, image: &str, login: Option<&Plaintext>, listener: &StartListener) -> Result<(), Error> {
        (listener.progress)(format!("pulling image {image}"));
        self.pull_image(image, login).await
    }

    /// Sets the store from which uploaded images are loaded.
    pub(crate) fn use_uploads(&self, uploads: crate::uploads::Uploads) {
        self.inner.images.uploads.get_or_init(|| uploads);
    }

    pub(crate) fn uploads(&self) -> Option<&crate::uploads::Uploads> {
        self.inner.images.uploads.get()
    }

    /// Returns the name of this node.
    pub(crate) fn node(&self) -> &NodeId {
        &self.inner.place.node
    }

    /// Pulls the images that the node lacks, or that a start would pull anyway. Returns why one is unavailable.
    pub(crate) async fn ensure_images(
        &self,
        images: &[RequiredImage],
        login: Option<&Plaintext>,
    ) -> Result<(), String> {
        for RequiredImage { name, force_pull } in images {
            if !force_pull && self.call("inspect-image", READ_DEADLINE, |it| it.inspect_image(name)).await.is_ok() {
                continue;
            }
            self.pull_image(name, login).await.map_err(|error| match error {
                Error::Refused { status, message } => explain_docker_error(status, message, name),
                Error::Unavailable(message) => format!("cannot pull image {name}: Docker is unavailable: {message}"),
            })?;
        }
        Ok(())
    }

    async fn pull_image(&self, image: &str, login: Option<&Plaintext>) -> Result<(), Error> {
        if [pause::IMAGE, model::BUILDER_IMAGE].contains(&image) {
            return self.generate_image(image).await;
        }
        let client = self.client()?.clone();
        let begun = Instant::now();
        let result = self.inner.images.pull(client, image, login).await;
        self.inner.metrics.docker("pull", if result.is_ok() { "ok" } else { "refused" }, begun.elapsed());
        result
    }

    /// Creates missing containers, then starts those that were never started. An error includes the container's index.
    async fn create_and_start(
        &self,
        assignment: &Assignment,
        pieces: &[ContainerRequest],
        bridge: Option<&zones::Bridge>,
        listener: &StartListener,
    ) -> Result<(), (Error, usize)> {
        let _bridge_in_use = match bridge {
            Some(bridge) => Some(self.ensure_bridge(bridge).await.map_err(|it| (it, 0))?),
            None => None,
        };
        let instance = assignment.instance;
        if let Some(first) = pieces.first() {
            self.inner.names.insert(instance, &first.name);
        }
        let mut to_start = Vec::with_capacity(pieces.len());
        for (n, piece) in pieces.iter().enumerate() {
            if self.create(assignment, piece).await.map_err(|it| (it, n))? {
                to_start.push((n, piece));
            }
        }
        for (n, piece) in to_start {
            self.chown_secrets(piece).await.map_err(|it| (with_container_name(it, piece), n))?;
            self.chown_files(assignment, piece).await.map_err(|it| (it, n))?;
            self.capture_job(assignment, &piece.name).await;
            let options = None::<StartContainerOptions>;
            let started = self.call("start", WRITE_DEADLINE, |it| it.start_container(&piece.name, options)).await;
            started.map_err(|it| (with_container_name(it, piece), n))?;
            self.size_terminal(piece).await;
            // The gateway identifies callers by address, and a pod's first container may call before the last starts.
            if n == 0
                && pieces.len() > 1
                && assignment.gateway.is_some()
                && let Ok(Some(found)) = self.find_container(&piece.name, instance).await
                && let Container::Running { ip: Some(ip), .. } = found.part.container
            {
                (listener.network)(ip);
            }
        }
        Ok(())
    }

    /// Creates a container unless its name exists. Returns `false` if it was started before.
    async fn create(&self, assignment: &Assignment, piece: &ContainerRequest) -> Result<bool, Error> {
        let instance = assignment.instance;
        let options = CreateContainerOptions { name: Some(piece.name.clone()), ..Default::default() };
        let mut body = piece.body.clone();
        if let (Some(spec), Some(image), Some(env)) = (&assignment.spec, &body.image, &mut body.env) {
            self.prefer_image_variables(image, &spec.run.default_variables(), env).await?;
        }
        match self.call("create", WRITE_DEADLINE, |it| it.create_container(Some(options), body)).await {
            Ok(_) => Ok(true),
            // If the labels match, an earlier start created it and the response was lost. Never create a second one.
            Err(Error::Refused { status: 409, message }) => match self.find_container(&piece.name, instance).await? {
                Some(found) => Ok(found.part.container == Container::Created),
                None => Err(Error::Refused { status: 409, message }),
            },
            Err(error) => Err(error),
        }
    }

    /// Fails a start for a reason of the agent's own, and cleans up.
    pub(crate) async fn abort_start(&self, instance: InstanceId, reason: String) -> OperationResult {
        self.handle_failed_start(instance, local_rejection(reason), "").await
    }

    /// Classifies a failed start and cleans up after it.
    async fn handle_failed_start(&self, instance: InstanceId, error: Error, image: &str) -> OperationResult {
        match error {
            Error::Unavailable(message) => OperationResult::Unavailable { message },
            Error::Refused { status, message } => {
                let container = match self.inspect(instance).await {
                    Ok(Container::Created | Container::Absent) => match self.remove(instance).await {
                        OperationResult::Succeeded(container) => container,
                        _ => Container::Created,
                    },
                    Ok(container) => container,
                    Err(_) => Container::Created,
                };
                if message.contains("no space left on device") {
                    let message = format!("Docker's disk is full: {message}");
                    return OperationResult::DiskFull { message, container };
                }
                OperationResult::Rejected { message: explain_docker_error(status, message, image), container }
            }
        }
    }

    async fn current_state(&self, instance: InstanceId) -> OperationResult {
        match self.inspect(instance).await {
            Ok(container) => OperationResult::Succeeded(container),
            Err(error) => OperationResult::Unavailable { message: error.to_string() },
        }
    }

    async fn handle_refusal(&self, instance: InstanceId, error: Error) -> OperationResult {
        match (error, self.current_state(instance).await) {
            (Error::Refused { message, .. }, OperationResult::Succeeded(container)) => {
                OperationResult::Rejected { message, container }
            }
            (error, _) => OperationResult::Unavailable { message: error.to_string() },
        }
    }

    /// Subscribes to container events. The stream ends when the daemon stops.
    pub(crate) async fn events(&self, cluster: ClusterId) -> Result<Pin<Box<dyn Stream<Item = Input> + Send>>, Error> {
        // The previous stream ended, so the daemon may have been replaced.
        self.inner.api_version.reset();
        let _ = timeout(READ_DEADLINE, self.inner.api_version.negotiate(self.client()?)).await;
        let mut filters = Self::filters(cluster);
        filters.insert("type".to_owned(), vec!["container".to_owned()]);
        filters.insert("event".to_owned(), EVENTS.map(str::to_owned).into());
        let options = EventsOptions { filters: Some(filters), ..Default::default() };
        let (events, inner) = (self.client()?.events(Some(options)), Arc::clone(&self.inner));
        inner.event_filter.reset();
        Ok(Box::pin(
            events.filter_map(move |it| std::future::ready(it.ok().and_then(|it| inner.event_filter.interpret(it)))),
        ))
    }
}

/// Fetches files into an instance's sandboxes. Runs only once, because containers may be using them afterwards.
async fn fetch_into_sandboxes(
    assignment: &Assignment,
    dirs: &Dirs,
    fetcher: &Fetcher,
    listener: &StartListener,
    abandoned: &CancellationToken,
) -> Result<(), fetch::Error> {
    let (instance, sandboxes) = (assignment.instance, spec::sandboxes(assignment, dirs));
    if sandboxes.is_empty() || dirs.is_prepared(instance) {
        return Ok(());
    }
    let start = fetch::FetchContext { instance, abandoned, progress: &*listener.progress };
    fetcher.fetch_all(&sandboxes, &start).await?;
    dirs.mark_prepared(instance).map_err(fetch::Error::Dirs)
}

/// Returns an error for a request that the agent itself rejects.
fn local_rejection(message: String) -> Error {
    Error::Refused { status: 400, message }
}

/// Prefixes an error with the name of the pod container.
fn with_container_name(error: Error, piece: &ContainerRequest) -> Error {
    match (error, piece.body.labels.as_ref().and_then(|it| it.get(LABEL_CONTAINER))) {
        (Error::Refused { status, message }, Some(name)) => {
            Error::Refused { status, message: format!("container {name}: {message}") }
        }
        (error, _) => error,
    }
}
