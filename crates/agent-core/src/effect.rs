//! Inputs and outputs of the agent state machine.

use super::{Container, Exit, ProbeOutcome};
use model::catalog::{DesiredServices, GoneWriters, Writer};
use model::protocol::{Assignment, Observation};
use model::{
    AppId, CheckResult, ClusterId, Diagnostics, Footprint, Gap, HealthCheck, HealthCheckFailure, InstanceId, Readiness,
    ReadinessResponse, Termination, UnassignedContainer, Version,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// An input to the agent state machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The cluster was restored from backups and has no record of instances launched in these gaps. Precedes
    /// [`Input::Connected`].
    Restored {
        /// All gaps.
        gaps: Vec<Gap>,
    },
    /// A server accepted the agent's connection.
    Connected {
        /// The cluster that the agent now belongs to.
        cluster: ClusterId,
    },
    /// The connection closed. Containers are not affected.
    Disconnected,
    /// A server refused the agent because its node was removed. The cluster has replaced its instances.
    Revoked,
    /// [`model::protocol::ToAgent::Assign`].
    Assigned {
        /// The log index at which the assignments were read.
        generation: u64,
        /// New or changed assignments.
        assignments: Vec<Assignment>,
        /// Instances whose removal the cluster has recorded.
        forget: Vec<InstanceId>,
        /// Reservations whose volumes must be destroyed.
        destroy: Vec<InstanceId>,
        /// This is the full set, sent first on each connection. [`super::AssignmentAssembler`] reassembles it.
        complete: bool,
    },
    /// A dependency other than Docker became unavailable or recovered.
    DependencyStatus {
        /// Why new instances cannot start.
        reason: Option<String>,
    },
    /// A report was committed.
    Reported {
        /// The report's sequence number.
        sequence: u64,
    },
    /// Other agents of the cluster have registrations at this node's Consul agent.
    ConsulWriters {
        /// The owners of those registrations.
        writers: BTreeSet<Writer>,
    },
    /// Response to [`Output::Writers`].
    WritersGone {
        /// The owners that are no longer agents of the cluster.
        gone: GoneWriters,
    },
    /// Response to [`Output::List`]: all of the cluster's containers on the Docker daemon, regardless of creator or
    /// name.
    ContainersListed {
        /// The request's epoch.
        epoch: u64,
        containers: Vec<ListedContainer>,
    },
    /// Listing failed because Docker is down or hanging.
    ListFailed {
        /// The error message.
        message: String,
    },
    /// Docker reported a container event. Events are only hints: they may be wrong, late or missing.
    Hint { instance: InstanceId },
    /// Docker reported that an app's container exited. For a container known to be running, this replaces an
    /// inspection, which would block until Docker has cleaned up.
    Died {
        instance: InstanceId,
        /// The exit status.
        exit: Exit,
    },
    /// Response to [`Output::Inspect`].
    Inspected {
        instance: InstanceId,
        /// The request's epoch.
        epoch: u64,
        /// The container's state, or an error message.
        container: Result<Container, String>,
    },
    /// Progress of a slow start.
    Progress {
        instance: InstanceId,
        /// The current step, such as `pulling image x`.
        message: String,
    },
    /// A pod's network container is running, while the others are still starting.
    NetworkStarted {
        instance: InstanceId,
        /// The pod's IP address.
        ip: String,
    },
    /// An instance in [`super::Agent::drains`] has no active requests, or the node's gateway is not running.
    Drained { instance: InstanceId },
    /// A Docker call has been pending for several seconds.
    DockerSlow,
    /// Docker's disk usage.
    DiskUsage {
        /// Current usage in percent.
        used: u8,
        /// The usage at which new instances are blocked. 100 disables the limit.
        max: u8,
    },
    /// The single response to each [`Output::Start`], [`Output::Stop`] and [`Output::Remove`].
    Completed { instance: InstanceId, result: OperationResult },
    /// Response to [`Output::SaveDiagnostics`].
    DiagnosticsSaved { instance: InstanceId, result: SaveDiagnosticsResult },
    /// Response to [`Output::Probe`].
    Probed {
        instance: InstanceId,
        /// The number of the check.
        check: u32,
        /// The result.
        outcome: ProbeOutcome,
    },
    /// Response to [`Output::Destroy`].
    Destroyed { reservation: InstanceId, result: Result<(), String> },
    /// Response to [`Output::ProbeReadiness`].
    ReadinessProbed {
        instance: InstanceId,
        /// The response, or an error message.
        answer: Result<ReadinessResponse, String>,
    },
    /// An [`Output::Publish`] took effect.
    Published {
        /// The latest revision applied.
        revision: u64,
    },
    /// Updating Consul failed. The I/O layer keeps retrying.
    PublishFailed {
        /// The error message.
        reason: String,
    },
    /// The result of a check of the volumes in [`super::Agent::mounted_volumes`].
    VolumesChecked {
        /// The instance that runs on them.
        instance: InstanceId,
        /// One of their directories no longer exists.
        is_missing: bool,
    },
    /// A timer tick.
    Tick,
}

/// The result of a container operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OperationResult {
    /// The operation succeeded. Contains the container's new state.
    Succeeded(Container),
    /// Docker rejected the operation.
    Rejected {
        /// The error message.
        message: String,
        /// The container's current state.
        container: Container,
    },
    /// Docker rejected the operation because its disk is full.
    DiskFull {
        /// The error message.
        message: String,
        /// The container's current state.
        container: Container,
    },
    /// Docker did not respond, so the outcome is unknown.
    Unavailable {
        /// The error message.
        message: String,
    },
    /// The operation was cancelled before it had any effect.
    Cancelled,
}

/// The result of saving an instance's diagnostics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SaveDiagnosticsResult {
    /// Saved to the node's disk. Contains the summary to report.
    Saved(Arc<Diagnostics>),
    /// Neither the container nor any diagnostics exist.
    Gone,
    /// Some data could not be read or written. A retry may succeed.
    Partial {
        /// The error message.
        message: String,
        /// The summary to report.
        evidence: Arc<Diagnostics>,
    },
    /// Docker did not respond.
    Unavailable {
        /// The error message.
        message: String,
    },
}

/// A container in Docker's list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedContainer {
    pub instance: InstanceId,
    /// The listed state.
    pub listing: ListedState,
    /// The container's origin.
    pub origin: ContainerOrigin,
}

/// A container's origin, app and resources, read from its labels.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ContainerOrigin {
    /// The app's path.
    pub app: String,
    /// The name of the node that created it.
    pub node: String,
    /// The agent's identity. Absent on containers created by older versions.
    pub agent: Option<u64>,
    /// The resources allocated to the instance. Absent on containers created by older versions.
    pub footprint: Option<Footprint>,
}

/// A container's state in Docker's list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ListedState {
    /// Created but never started.
    Created,
    /// Running.
    Running {
        /// The container's IP address, if any.
        ip: Option<String>,
        /// The container's IPv6 address, if any.
        ipv6: Option<String>,
    },
    /// Exited. An inspection gives the exit status.
    Exited,
}

/// An action requested by the agent state machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// List all containers of this cluster.
    List {
        /// Echoed in the response.
        epoch: u64,
    },
    /// Inspect a container.
    Inspect {
        instance: InstanceId,
        /// Echoed in the response.
        epoch: u64,
    },
    /// Pull the image if needed, then create and start a container. An existing container with this name is started if
    /// it never ran, and otherwise only inspected. A failed start must leave nothing behind.
    Start {
        /// What to run.
        assignment: Assignment,
    },
    /// Cancel a start that has not reached the container yet.
    CancelStart { instance: InstanceId },
    /// Stop a container.
    Stop {
        instance: InstanceId,
        /// Milliseconds between the stop signal and SIGKILL.
        grace_ms: u64,
    },
    /// Send SIGKILL to a stopping container. Only the pending stop gets a response.
    Kill { instance: InstanceId },
    /// Save an exited instance's diagnostics on the node: exit statuses and last log lines.
    SaveDiagnostics {
        instance: InstanceId,
        app: AppId,
        /// The app version that it was launched with.
        version: Version,
        /// The last response to a failing health check.
        health: Option<HealthCheckFailure>,
    },
    /// Remove a stopped container.
    Remove { instance: InstanceId },
    /// Destroy a reservation's volumes, unless a container still uses them.
    Destroy { reservation: InstanceId },
    /// Run a health probe.
    Probe {
        instance: InstanceId,
        /// The number of the check.
        check: u32,
        /// The probe to run.
        probe: Probe,
        /// The probe's timeout in milliseconds.
        timeout_ms: u64,
    },
    /// Run a readiness probe.
    ProbeReadiness {
        instance: InstanceId,
        /// The request to send.
        get: HttpGet,
        /// The probe's timeout in milliseconds.
        timeout_ms: u64,
        /// The instance uses the host network. Another process may respond instead, and its response must not be shown
        /// as the app's.
        host_network: bool,
    },
    /// Send [`model::protocol::FromAgent::Report`].
    Report {
        /// The report's sequence number on this connection.
        sequence: u64,
        /// The observed states.
        observations: Vec<Observation>,
        /// Reservations whose volumes were destroyed as requested.
        destroyed: Vec<InstanceId>,
    },
    /// Send [`model::protocol::FromAgent::Unassigned`].
    Orphans {
        /// All of the cluster's containers on this node that have no assignment.
        unassigned: Vec<UnassignedContainer>,
        /// The node's inventory, once per connection.
        inventory: Option<Box<model::protocol::Inventory>>,
    },
    /// Send [`model::protocol::FromAgent::Writers`].
    Writers {
        /// Other agents of the cluster with registrations at this node's Consul agent.
        writers: BTreeSet<Writer>,
    },
    /// Send [`model::protocol::FromAgent::Degraded`].
    Degraded {
        /// Why new instances cannot start.
        reason: Option<String>,
        /// Why new instances cannot be registered for discovery.
        discovery_error: Option<String>,
    },
    /// Reconcile Consul with the desired registrations. Supersedes earlier requests.
    Publish {
        /// Increases with each request.
        revision: u64,
        /// The assignment generation that the request is based on.
        generation: u64,
        /// The desired registrations.
        desired: DesiredServices,
    },
    /// Close the connection and dial again.
    Reconnect { reason: String },
    /// [`super::Agent::saved`] changed and should be persisted soon.
    Save,
    /// Log a notice for the operator.
    Note(Note),
}

/// An HTTP GET request. Redirects are not followed, so only the instance is contacted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpGet {
    /// The target host.
    pub host: String,
    /// The target port.
    pub port: u16,
    /// Path and query.
    pub path: String,
    /// Use TLS, without certificate verification.
    pub tls: bool,
}

/// A health probe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Probe {
    /// 200–399 is a success.
    Http {
        /// The request to send.
        get: HttpGet,
        /// Ignore 1xx responses.
        ignore_1xx: bool,
        /// The container port that Docker forwards to, if the request goes to a published port of the node.
        forwarded_to: Option<u16>,
        /// The instance uses the host network. See [`Output::ProbeReadiness`].
        host_network: bool,
    },
    /// Succeeds if the instance accepts a connection.
    Tcp {
        /// The target host.
        host: String,
        /// The target port.
        port: u16,
        /// The container port that Docker forwards to, if `port` is a published port of the node.
        forwarded_to: Option<u16>,
        /// The instance shares the node's network, so another process may own the port.
        host_network: bool,
    },
    /// A command inside the container; exit code 0 is a success.
    Command {
        /// The container of a pod; empty for an app.
        container: String,
        /// The program and its arguments.
        command: Vec<String>,
    },
}

/// A notice for the node's operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Note {
    /// A container has the cluster's labels but no assignment. It is left untouched.
    Quarantined(InstanceId),
    /// A scheduler sent stale assignments.
    Outdated {
        /// The generation received.
        generation: u64,
        /// The newest generation known.
        known: u64,
    },
    /// A container could not be stopped or removed. The agent will retry.
    Stuck {
        instance: InstanceId,
        /// Docker's error message.
        message: String,
    },
    /// The agent gave up saving an instance's complete diagnostics.
    DiagnosticsNotSaved {
        instance: InstanceId,
        /// The error message.
        message: String,
    },
    /// A reservation's volumes could not be destroyed. The agent will retry.
    NotDestroyed {
        reservation: InstanceId,
        /// The error message.
        message: String,
    },
    /// An instance exited unexpectedly.
    Exited {
        instance: InstanceId,
        app: AppId,
        /// How it exited.
        end: Termination,
    },
    /// An exited instance is restarted locally because no scheduler is reachable to replace it.
    RestartedLocally { instance: InstanceId, app: AppId },
}

/// The agent's persistent state. It lets health checks and Consul registration resume after a restart without a
/// scheduler.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedState {
    /// The cluster that the agent belongs to, if any.
    pub cluster: Option<ClusterId>,
    /// The newest generation of assignments.
    pub generation: u64,
    pub instances: Vec<SavedInstance>,
    /// Recently removed instances that were told to stop. The stop still applies if one of their containers reappears.
    pub gone: Vec<Assignment>,
    /// The latest use of each persistent volume.
    #[serde(default, skip_serializing_if = "std::collections::BTreeMap::is_empty")]
    pub volumes: std::collections::BTreeMap<InstanceId, model::protocol::VolumeUse>,
}

/// The persistent state of one instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedInstance {
    pub assignment: Assignment,
    /// The health checks' results.
    pub checks: Vec<CheckResult>,
    /// How it exited, if it did.
    pub ended: Option<Termination>,
    /// The agent saw it running.
    pub ran: bool,
    /// The cluster has committed the instance's exit.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_over: bool,
    /// The readiness check's result.
    #[serde(default)]
    pub readiness: Readiness,
    /// Set once the diagnostics are saved.
    #[serde(default)]
    pub kept: Option<SavedDiagnostics>,
    /// The health checks in effect and their version, if they differ from the assignment's.
    #[serde(default)]
    pub judged: Option<(Version, Vec<HealthCheck>)>,
}

/// Marks an instance's diagnostics as saved or abandoned.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedDiagnostics {
    /// The summary to report, if any.
    pub evidence: Option<Arc<Diagnostics>>,
}
