//! A simulated Docker daemon whose containers can exit, fail to start or be removed externally.
//!
//! The image name selects a container's behaviour:
//!
//! | Image | Behaviour |
//! |---|---|
//! | `web:…` | becomes healthy quickly |
//! | `slow:…` | becomes healthy late, and takes the full grace period to stop |
//! | `sick:…` | runs but never passes a health check |
//! | `busy:…` | becomes healthy quickly but never ready |
//! | `crash:…` | exits with code 1 soon after starting |
//! | `brief:…` | becomes healthy quickly, then exits with code 1 after a few seconds |
//! | `job:…` | exits with code 0 after a few seconds |
//! | `faint:…` | becomes healthy quickly, then unhealthy after a few seconds |
//! | `missing:…` | cannot be pulled |

use super::rng::Rng;
use agent_core::ContainerOrigin;
use cluster::{InstanceId, NodeId, Protocol, Resources};
use std::collections::{BTreeMap, BTreeSet};

/// One node's Docker daemon and host state.
#[derive(Clone, Debug)]
pub struct SimDocker {
    /// The host's resources.
    pub capacity: Resources,
    /// The daemon's availability.
    pub daemon: DaemonStatus,
    /// Whether containers keep running when the daemon stops.
    pub live_restore: bool,
    /// All containers by name.
    pub containers: BTreeMap<String, Container>,
    /// A permanent defect of this daemon, if any.
    pub defect: Option<Defect>,
    /// Requests received while it was hung.
    pub backlog: Vec<Request>,
    /// The volumes on the host's disk, by reservation.
    pub volumes: BTreeSet<InstanceId>,
    /// Whether the host runs a Consul agent.
    pub consul: bool,
    /// The instances registered in Consul, each with the agent id and node name that registered it.
    pub registered: BTreeMap<InstanceId, (u64, NodeId)>,
    images: BTreeSet<String>,
}

/// A permanent defect of a daemon.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Defect {
    /// Creates fail, as when no network is available.
    CreateFails,
    /// Starts fail, as with a broken runtime.
    StartFails,
}

/// A daemon's availability.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DaemonStatus {
    /// It responds.
    Up,
    /// It accepts requests but never responds.
    Hung,
    /// It refuses connections.
    Down,
}

/// A simulated container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Container {
    /// The instance id from its labels.
    pub instance: InstanceId,
    /// The creator and app from its labels.
    pub maker: ContainerOrigin,
    /// Its image.
    pub image: String,
    /// Its resource limits.
    pub resources: Resources,
    /// The host ports that it binds while running.
    pub ports: Vec<(u16, Protocol)>,
    /// The reservation whose volume it mounts, if any.
    pub volume: Option<InstanceId>,
    /// Its lifecycle phase.
    pub phase: Phase,
    /// When it last started.
    pub started_at: u64,
    /// The number of starts. An exit scheduled for an earlier start is ignored.
    pub n_starts: u32,
}

/// A container's lifecycle phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Created but never started.
    Created,
    /// Running.
    Running,
    /// Exited.
    Exited {
        /// The exit code.
        code: i64,
        /// Whether it was OOM-killed.
        oom: bool,
    },
}

/// A request to the daemon.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Lists the cluster's containers.
    List,
    /// Pulls an image.
    Pull(String),
    /// Creates a container with this name.
    Create(String, Box<Container>),
    /// Starts a container.
    Start(String),
    /// Stops a container, with a grace period in milliseconds.
    Stop(String, u64),
    /// Removes a container that is not running.
    Remove(String),
}

/// The daemon's response.
pub type DockerResponse = Result<Vec<(String, Container)>, SimDockerError>;

/// The reason that a request failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SimDockerError {
    /// The daemon is down.
    Down,
    /// The request timed out. It may still have taken effect.
    Timeout,
    /// There is no such image.
    NoImage,
    /// There is no such container.
    NoContainer,
    /// There is no such volume.
    NoVolume,
    /// The name is already in use.
    NameTaken,
    /// A running container has bound this host port.
    PortTaken(u16),
    /// The container is still running.
    StillRunning,
    /// Any other error.
    Broken,
}

/// Failure rates, per thousand.
#[derive(Clone, Copy, Debug, Default)]
pub struct FailureRates {
    /// The rate of failed starts.
    pub start_fails: u64,
    /// The rate of failed pulls.
    pub pull_fails: u64,
}

impl SimDocker {
    /// Creates a daemon without containers.
    pub fn new(capacity: Resources, live_restore: bool) -> Self {
        Self {
            capacity,
            daemon: DaemonStatus::Up,
            live_restore,
            containers: BTreeMap::new(),
            defect: None,
            backlog: Vec::new(),
            volumes: BTreeSet::new(),
            consul: false,
            registered: BTreeMap::new(),
            images: BTreeSet::new(),
        }
    }

    /// Performs a request.
    pub fn perform(&mut self, request: &Request, now: u64, luck: FailureRates, rng: &mut Rng) -> DockerResponse {
        match request {
            Request::List => return Ok(self.containers.iter().map(|(name, it)| (name.clone(), it.clone())).collect()),
            Request::Pull(image) => {
                if image.starts_with("missing:") {
                    return Err(SimDockerError::NoImage);
                }
                if rng.chance(luck.pull_fails) {
                    return Err(SimDockerError::Broken);
                }
                self.images.insert(image.clone());
            }
            Request::Create(name, container) => {
                if !self.images.contains(&container.image) {
                    return Err(SimDockerError::NoImage);
                }
                if self.containers.contains_key(name) {
                    return Err(SimDockerError::NameTaken);
                }
                if container.volume.is_some_and(|it| !self.volumes.contains(&it)) {
                    return Err(SimDockerError::NoVolume);
                }
                if self.defect == Some(Defect::CreateFails) {
                    return Err(SimDockerError::Broken);
                }
                self.containers.insert(name.clone(), Container::clone(container));
            }
            Request::Start(name) => self.start(name, now, luck, rng)?,
            Request::Stop(name, _) => {
                let container = self.containers.get_mut(name).ok_or(SimDockerError::NoContainer)?;
                if container.phase == Phase::Running {
                    // A container that ignores SIGTERM is killed after the grace period.
                    let code = if container.image.starts_with("slow:") { 137 } else { 143 };
                    container.phase = Phase::Exited { code, oom: false };
                }
            }
            Request::Remove(name) => {
                let container = self.containers.get(name).ok_or(SimDockerError::NoContainer)?;
                if container.phase == Phase::Running {
                    return Err(SimDockerError::StillRunning);
                }
                self.containers.remove(name);
            }
        }
        Ok(Vec::new())
    }

    fn start(&mut self, name: &str, now: u64, luck: FailureRates, rng: &mut Rng) -> Result<(), SimDockerError> {
        let container = self.containers.get(name).ok_or(SimDockerError::NoContainer)?;
        if container.phase == Phase::Running {
            return Ok(());
        }
        let running = || self.containers.values().filter(|it| it.phase == Phase::Running);
        let taken = |(port, protocol): &&(u16, Protocol)| {
            running().flat_map(|it| &it.ports).any(|(other, by)| other == port && by.overlaps(*protocol))
        };
        if let Some((port, _)) = container.ports.iter().find(taken) {
            return Err(SimDockerError::PortTaken(*port));
        }
        if rng.chance(luck.start_fails) || self.defect == Some(Defect::StartFails) {
            return Err(SimDockerError::Broken);
        }
        if let Some(container) = self.containers.get_mut(name) {
            container.phase = Phase::Running;
            container.started_at = now;
            container.n_starts += 1;
        }
        Ok(())
    }

    /// Makes a running container exit. Returns `None` if it does not exist.
    pub fn exit_container(&mut self, name: &str, code: i64, oom: bool) -> Option<&Container> {
        let container = self.containers.get_mut(name)?;
        if container.phase == Phase::Running {
            container.phase = Phase::Exited { code, oom };
        }
        Some(container)
    }

    /// Stops the daemon, and all containers unless live-restore is on.
    pub fn stop_daemon(&mut self) {
        self.daemon = DaemonStatus::Down;
        self.backlog.clear();
        if !self.live_restore {
            self.power_off();
        }
    }

    /// Cuts the host's power.
    pub fn power_off(&mut self) {
        self.daemon = DaemonStatus::Down;
        self.backlog.clear();
        for container in self.containers.values_mut().filter(|it| it.phase == Phase::Running) {
            // Docker reports 255 for containers that it finds dead at startup.
            container.phase = Phase::Exited { code: 255, oom: false };
        }
    }

    /// Returns a request's latency in milliseconds.
    pub fn latency(&self, request: &Request, rng: &mut Rng) -> u64 {
        match request {
            Request::List => rng.range(1, 20),
            Request::Pull(image) if self.images.contains(image) => 1,
            Request::Pull(_) => rng.range(100, 3_000),
            Request::Start(_) => rng.range(50, 500),
            Request::Stop(name, grace) => {
                let slow = self.containers.get(name).is_some_and(|it| it.image.starts_with("slow:"));
                if slow { *grace } else { rng.range(10, 300) }
            }
            Request::Create(..) | Request::Remove(_) => rng.range(5, 100),
        }
    }
}

impl Container {
    /// Returns whether it passes its health checks.
    pub fn is_healthy(&self, now: u64) -> bool {
        let after = if self.image.starts_with("slow:") { 3_000 } else { 400 };
        let until = if self.image.starts_with("faint:") { self.started_at + 2_000 } else { u64::MAX };
        let in_time = (self.started_at + after..until).contains(&now);
        self.phase == Phase::Running && !self.image.starts_with("sick:") && in_time
    }

    /// Returns whether it passes its readiness checks.
    pub fn is_ready(&self, now: u64) -> bool {
        self.is_healthy(now) && !self.image.starts_with("busy:") && now >= self.started_at + 1_500
    }

    /// Returns its exit code when it exits on its own.
    pub fn exit_code(&self) -> i64 {
        i64::from(!self.image.starts_with("job:"))
    }

    /// Returns how long it runs before exiting on its own, if it does.
    pub fn exits_after(&self, rng: &mut Rng) -> Option<u64> {
        match self.image.split(':').next() {
            Some("crash") => Some(rng.range(100, 1_500)),
            Some("brief" | "job") => Some(rng.range(500, 4_000)),
            _ => None,
        }
    }
}
