//! Invariant checkers, one per module.
//!
//! A checker observes [`SimEvent`]s and keeps its own small model; it never calls the code that it checks.
//! [`crate::mutants`] validates the checkers by injecting bugs that they must detect.

mod agreement;
mod app_status;
mod availability;
mod backoff;
mod backups;
mod breaker;
mod canaries;
mod capacity;
mod claims;
mod constraints;
mod contact;
mod cordons;
mod dependencies;
mod diagnostics;
mod durability;
mod environments;
mod formats;
mod freshness;
mod hostnames;
mod idempotency;
mod identity;
mod images;
mod interruptions;
mod lifecycle;
mod linearizability;
mod locks;
mod migrations;
mod missing_data;
mod monotonicity;
mod operations;
mod pause;
mod preconditions;
mod previews;
mod progress;
mod pruning;
mod residents;
mod schema;
mod service_data;
mod triggers;
mod uniqueness;
mod update_limits;
mod volumes;
mod writes;

pub(crate) use linearizability::read_app;

use crate::histories;
use crate::sim::docker::{SimDocker, SimDockerError};
use crate::sim::machine::AppliedEntry;
use crate::sim::operations::disks::Disks;
use crate::sim::operations::store::Store;
use cluster::{
    App, AppId, AppSpec, AppVersion, Applied, ClusterTime, Command, Instance, InstanceId, NodeId, Rejected, State,
    Volume,
};
use std::fmt;
use std::ops::RangeInclusive;

/// An event in a simulation run.
#[derive(Debug)]
pub enum SimEvent<'a> {
    /// A server started from its disk.
    Started {
        /// The server's id.
        member: u64,
        /// The highest format version that its binary supports.
        format_version: u32,
        /// Its state, as of its last snapshot.
        state: &'a State,
    },
    /// A server applied an entry.
    Applied {
        /// The server's id.
        member: u64,
        /// Whether it is the first server to apply this entry.
        first: bool,
        /// The entry, with the states before and after.
        taken: &'a AppliedEntry,
        /// Simulated time since the run started.
        lived_ms: u64,
        /// The range of wall-clock readings when it was proposed, unless a clock was recently skewed.
        wall: Option<RangeInclusive<u64>>,
    },
    /// A server installed a snapshot from the leader.
    SnapshotInstalled {
        /// The server's id.
        member: u64,
        /// Its new state.
        state: &'a State,
    },
    /// A client sent a command.
    Requested {
        /// The request's unique name.
        name: &'a str,
        /// The command.
        command: &'a Command,
    },
    /// A client received a response.
    Responded {
        /// The request's name.
        name: &'a str,
        /// The response.
        answer: &'a ClientOutcome,
    },
    /// A user started to read an app.
    ReadStarted {
        /// The request's unique name.
        name: &'a str,
        /// The app's id.
        app: &'a AppId,
    },
    /// A read completed.
    Read {
        /// The request's name.
        name: &'a str,
        /// The app as read, or `None` if it does not exist.
        there: &'a Option<histories::App>,
        /// The server that responded.
        member: u64,
        /// The highest index acknowledged to any client when the read started.
        known: u64,
        /// The highest index that the response reflects.
        seen: u64,
    },
    /// An agent accepted new assignments.
    AssignmentsApplied {
        /// The agent's node.
        node: &'a NodeId,
        /// The generation of the assignments.
        generation: u64,
    },
    /// A leader decided to mark a node lost.
    LossDetected {
        /// The node.
        node: &'a NodeId,
        /// How long it has been the leader and able to receive heartbeats.
        listened_ms: u64,
        /// The minimum heartbeat timeout.
        least_ms: u64,
    },
    /// A node was marked lost.
    MarkedLost {
        /// The node.
        node: &'a NodeId,
        /// How long its agent could have reached the leader, directly or through another server.
        reachable_ms: u64,
        /// How long a reachable agent may need to deliver a heartbeat.
        allowed_ms: u64,
    },
    /// An agent started with a copy of another agent's data directory.
    Copied {
        /// The host that the directory came from.
        original: usize,
        /// The host with the copy.
        copy: usize,
    },
    /// The agent with the copy is about to be stopped.
    CopyStops {
        /// The server and term that the original agent is connected to, if any.
        served_by: Option<(u64, u64)>,
        /// The simulated time.
        at: u64,
    },
    /// A leader accepted or rejected an agent.
    Admission {
        /// The agent's host.
        machine: usize,
        /// The server and its term.
        by: (u64, u64),
        /// The connection's sequence number.
        link: u64,
        /// The sequence number of the newest connection.
        next_link: u64,
        /// The simulated time.
        at: u64,
        /// The reason, if it was rejected.
        refused: Option<&'a str>,
    },
    /// A message was sent to an agent.
    FrameSent {
        /// The frame size.
        bytes: usize,
        /// The receiver's frame size limit.
        bytes_max: usize,
        /// The kind of message.
        what: &'a str,
    },
    /// A Docker daemon performed or rejected an agent's request.
    Docker {
        /// The daemon's node.
        node: &'a NodeId,
        /// The action.
        did: DockerAction<'a>,
        /// The daemon's state afterwards.
        engine: &'a SimDocker,
    },
    /// A Docker daemon pulled an image.
    ImagePulled {
        /// The daemon's node.
        node: &'a NodeId,
        /// The image.
        image: &'a str,
    },
    /// Containers have written, or an entry was committed, in a run that models the data.
    Data {
        /// The state after the last committed entry.
        state: &'a State,
        /// That entry, if it is the cause of this event.
        taken: Option<&'a AppliedEntry>,
        /// The contents of the volumes.
        disks: &'a Disks,
        /// The backups.
        store: &'a Store,
    },
    /// Faults and requests have stopped. Emitted repeatedly until the cluster converges or time runs out.
    Quiescent {
        /// Time since they stopped.
        since_ms: u64,
        /// How long the cluster must stay converged.
        quiet_ms: u64,
        /// Every server's state.
        states: &'a [(u64, State)],
        /// The Docker daemon of every node that is not permanently gone.
        engines: &'a [(NodeId, SimDocker)],
        /// The cluster time.
        now: ClusterTime,
    },
}

/// Returns a node's host name. Renaming turns `n0` into `n0-1`, then `n0-2`.
pub(crate) fn host_of(node: &NodeId) -> &str {
    node.as_str().split('-').next().unwrap_or_default()
}

/// The response that a client received.
#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "nearly every outcome is the large variant")]
pub enum ClientOutcome {
    /// Committed at this index.
    Done(u64, Result<Applied, Rejected>),
    /// Nothing was changed.
    NotDone,
    /// The outcome is unknown.
    Unknown,
}

/// A Docker action, with the container name and instance where it has them.
#[derive(Clone, Copy, Debug)]
pub enum DockerAction<'a> {
    /// The container was created.
    Created(&'a str, InstanceId),
    /// The container was started.
    Started(&'a str, InstanceId),
    /// The running container was stopped.
    Stopped(&'a str, InstanceId),
    /// The agent saved the container's diagnostics.
    DiagnosticsSaved(&'a str, InstanceId),
    /// The container was removed.
    Removed(&'a str, InstanceId),
    /// The container failed to start.
    StartFailed(&'a str, InstanceId, &'a SimDockerError),
    /// The agent created this reservation's volume.
    CreatedVolume(InstanceId),
    /// The agent destroyed this reservation's volume.
    DestroyedVolume(InstanceId),
}

/// A violated invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The checker's name.
    pub invariant: &'static str,
    /// What went wrong.
    pub detail: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.invariant, self.detail)
    }
}

/// The checker of one invariant.
trait Check {
    fn name(&self) -> &'static str;

    /// Observes an event. An error describes the violation.
    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String>;
}

/// The checkers of one simulation run.
pub struct Checks {
    checks: Vec<Box<dyn Check>>,
    violation: Option<Violation>,
}

impl Default for Checks {
    fn default() -> Self {
        Self::new()
    }
}

impl Checks {
    /// Creates the checkers for the default workload.
    pub fn new() -> Self {
        let checks: Vec<Box<dyn Check>> = vec![
            Box::<agreement::Agreement>::default(),
            Box::<durability::Durability>::default(),
            Box::<formats::Formats>::default(),
            Box::<freshness::Freshness>::default(),
            Box::<linearizability::Linearizability>::default(),
            Box::<uniqueness::Uniqueness>::default(),
            Box::<contact::Contact>::default(),
            Box::<breaker::Breaker>::default(),
            Box::<constraints::Constraints>::default(),
            Box::<cordons::Cordons>::default(),
            Box::<preconditions::Preconditions>::default(),
            Box::<backoff::Backoff>::default(),
            Box::<capacity::Capacity>::default(),
            Box::<dependencies::DependencyOrder>::default(),
            Box::<update_limits::UpdateLimits>::default(),
            Box::<availability::Availability>::default(),
            Box::<pause::Pause>::default(),
            Box::<idempotency::Idempotency>::default(),
            Box::<locks::Locks>::default(),
            Box::<monotonicity::Monotonicity>::default(),
            Box::<identity::Identity>::default(),
            Box::<lifecycle::Lifecycle>::default(),
            Box::<residents::Residents>::default(),
            Box::<volumes::Volumes>::default(),
            Box::<missing_data::MissingData>::default(),
            Box::<images::Images>::default(),
            Box::<diagnostics::Diagnostics>::default(),
            Box::<progress::Progress>::default(),
            Box::<app_status::AppStatus>::default(),
            Box::<claims::Claims>::default(),
        ];
        Self { checks, violation: None }
    }

    /// The checkers for the workload of [`crate::sim::stack`].
    pub(crate) fn for_stack() -> Self {
        let checks: Vec<Box<dyn Check>> = vec![
            Box::<agreement::Agreement>::default(),
            Box::<capacity::Capacity>::default(),
            Box::<migrations::Migrations>::default(),
            Box::<triggers::Triggers>::default(),
            Box::<hostnames::Hostnames>::default(),
            Box::<previews::Previews>::default(),
            Box::<claims::Claims>::default(),
        ];
        Self { checks, violation: None }
    }

    /// The checkers for the workload of [`crate::sim::directories`].
    pub(crate) fn for_directories() -> Self {
        let checks: Vec<Box<dyn Check>> = vec![
            Box::<agreement::Agreement>::default(),
            Box::<capacity::Capacity>::default(),
            Box::<environments::Environments>::default(),
            Box::<pruning::Pruning>::default(),
            Box::<claims::Claims>::default(),
        ];
        Self { checks, violation: None }
    }

    /// The checkers for the workload of [`crate::sim::services`].
    pub(crate) fn for_services() -> Self {
        let checks: Vec<Box<dyn Check>> =
            vec![Box::<agreement::Agreement>::default(), Box::<service_data::ServiceData>::default()];
        Self { checks, violation: None }
    }

    /// The checkers for the workload of [`crate::sim::operations`].
    pub(crate) fn for_operations() -> Self {
        let checks: Vec<Box<dyn Check>> = vec![
            Box::<agreement::Agreement>::default(),
            Box::<uniqueness::Uniqueness>::default(),
            Box::<capacity::Capacity>::default(),
            Box::<migrations::Migrations>::default(),
            Box::<operations::Operations>::default(),
            Box::<writes::Writes>::default(),
            Box::<backups::Backups>::default(),
            Box::<schema::Schema>::default(),
            Box::<interruptions::Interruptions>::default(),
            Box::<claims::Claims>::default(),
        ];
        Self { checks, violation: None }
    }

    /// Adds the checker for [`crate::sim::canaries`].
    pub(crate) fn add_canaries(&mut self) {
        self.checks.push(Box::<canaries::Canaries>::default());
    }

    /// The checkers that apply to any sequence of log entries.
    pub(crate) fn for_entries() -> Self {
        let checks: Vec<Box<dyn Check>> = vec![
            Box::<uniqueness::Uniqueness>::default(),
            Box::<constraints::Constraints>::default(),
            Box::<cordons::Cordons>::default(),
            Box::<preconditions::Preconditions>::default(),
            Box::<capacity::Capacity>::default(),
            Box::<dependencies::DependencyOrder>::default(),
            Box::<pause::Pause>::default(),
            Box::<idempotency::Idempotency>::default(),
            Box::<locks::Locks>::default(),
            Box::<monotonicity::Monotonicity>::default(),
        ];
        Self { checks, violation: None }
    }

    /// Passes an event to all checkers and records the first violation.
    pub fn observe(&mut self, fact: &SimEvent<'_>) {
        for check in &mut self.checks {
            if self.violation.is_none()
                && let Err(detail) = check.observe(fact)
            {
                self.violation = Some(Violation { invariant: check.name(), detail });
            }
        }
    }

    /// Passes a quiescence event to all checkers. Fails if a liveness property does not hold yet.
    pub fn check_quiescent(&mut self, fact: &SimEvent<'_>) -> Result<(), Violation> {
        for check in &mut self.checks {
            check.observe(fact).map_err(|detail| Violation { invariant: check.name(), detail })?;
        }
        Ok(())
    }

    /// Records a failure that no checker can observe, such as a component giving up.
    pub fn fail(&mut self, invariant: &'static str, detail: String) {
        self.violation.get_or_insert(Violation { invariant, detail });
    }

    /// Returns the first violation.
    pub const fn violation(&self) -> Option<&Violation> {
        self.violation.as_ref()
    }
}

/// Returns the version that the app converges to. That is the previous one until its deployment reaches it.
fn target_version(app: &App) -> Option<&AppVersion> {
    match &app.held {
        Some(held) => app.versions.get(&held.at?).map(AsRef::as_ref),
        None => Some(&app.current),
    }
}

/// Returns the desired instance count, or the count at the time its deployment was paused.
fn n_desired(app: &App) -> u32 {
    app.held.and_then(|it| it.keeps).unwrap_or_else(|| target_version(app).map_or(0, |it| app.instance_count_of(it)))
}

/// Returns whether the latest pull of the target version's image failed, or the app's last failure was an unavailable
/// image.
fn failed_to_pull(app: &App) -> bool {
    let of_target = app.image_pulls.iter().filter(|pulls| target_version(app).is_some_and(|it| it.run == pulls.run));
    let latest = of_target.flat_map(|pulls| pulls.nodes.values()).max_by_key(|pull| pull.reported_at);
    latest.is_some_and(|pull| matches!(pull.status, cluster::PullStatus::Failed(_)))
        || app.last_failure.as_ref().is_some_and(|failure| failure.text.starts_with("cannot pull image "))
}

/// Returns whether the app has persistent volumes.
fn is_resident(spec: &AppSpec) -> bool {
    spec.run.volumes.iter().any(|it| matches!(it, Volume::Persistent(_)))
}

/// Returns whether an instance has health checks. Uses the version that its health is evaluated against, or else a
/// version that it runs.
fn has_health_checks(app: &App, instance: &Instance) -> bool {
    if let Some(judge) = app.versions.get(&instance.checks_version).filter(|it| it.run == instance.run) {
        return !judge.spec.policy.health_checks.is_empty();
    }
    let of_its_content = app.versions.values().rev().find(|it| it.run == instance.run);
    let aim = target_version(app).filter(|it| it.run == instance.run);
    aim.or(of_its_content.map(AsRef::as_ref)).is_some_and(|it| !it.spec.policy.health_checks.is_empty())
}
