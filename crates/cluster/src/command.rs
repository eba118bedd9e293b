//! Commands: the contents of the replicated log.

mod directory;

pub use directory::{ApplyCommand, DesiredPolicy, DesiredSecret};
pub use model::DeploymentOptions;

use crate::event::Event;
pub use crate::rejected::{AccessDenied, LockConflict, PolicyViolation, Rejected, SharedService, UnresolvedService};
use model::gateway::GatewayInfo;
use model::protocol::{AdoptableOrphan, AdoptionHints, Inventory, Observation};
use model::{
    AppId, AppSpec, ChangeProgress, Ciphertext, ClusterId, ClusterTime, CordonOptions, DeploymentId,
    EnvironmentOptions, GroupUpdate, Hash128, IdempotencyKey, InstanceId, Lock, LockId, LockOptions, Member,
    NodeDescription, NodeId, PathId, PerfReport, Release, Requester, RunPolicy, Settings, StopReason, Timestamp,
    TokenOptions, UnassignedContainer, Version, VolumeChange,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A log entry, applied by every server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The log index. Supplied by Raft and not encoded.
    #[serde(skip)]
    pub index: u64,
    /// The wall-clock time at which the leader proposed it.
    pub time: Timestamp,
    /// The cluster time at which the leader proposed it. `apply` uses the later of this and the previous entry's.
    #[serde(default)]
    pub moment: ClusterTime,
    /// The caller.
    pub principal: Principal,
    pub command: Command,
}

/// The originator of a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Principal {
    /// The control plane itself: plans and liveness.
    Leader,
    /// A node's agent.
    Agent(NodeId),
    /// A server, acting on its own behalf.
    Member(u64),
    /// A user of the API.
    User {
        /// The client's address.
        address: String,
        /// The user's name, or empty if unknown. Unverified without a token.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        name: String,
        /// The hash of the user's token, if any. `name` is then the token's name.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        token: Option<Hash128>,
    },
}

impl Principal {
    /// Creates an anonymous user.
    pub fn anonymous(address: impl Into<String>) -> Self {
        Self::named(address, "")
    }

    /// Creates a named user without a token.
    pub fn named(address: impl Into<String>, name: impl Into<String>) -> Self {
        Self::User { address: address.into(), name: name.into(), token: None }
    }

    /// Returns the name to display: the user's name, or else the address.
    pub fn display_name(&self) -> &str {
        match self {
            Self::Leader | Self::Member(_) => "ekiden",
            Self::Agent(node) => node.as_str(),
            Self::User { address, name, .. } if name.is_empty() => address,
            Self::User { name, .. } => name,
        }
    }

    /// Returns the caller in the form stored with a change.
    pub fn requester(&self) -> Requester {
        match self {
            Self::Leader | Self::Member(_) => Requester::default(),
            Self::Agent(node) => Requester { address: node.to_string(), ..Requester::default() },
            Self::User { address, name, .. } => Requester { address: address.clone(), name: name.clone() },
        }
    }
}

/// A change to the cluster state. Nothing else modifies it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Sets the cluster ID. This is the first leader's first entry, and is ignored once an ID is set.
    #[serde(rename = "Found")]
    Bootstrap {
        /// 48 random bits.
        cluster: ClusterId,
    },
    /// Sets the cluster settings.
    Configure {
        /// The complete settings.
        settings: Settings,
    },
    /// Creates or changes apps, in one deployment.
    PutApps {
        /// Each app with its precondition.
        apps: Vec<(AppSpec, Expect)>,
        /// Supersede deployments that lock any of the apps.
        force: bool,
    },
    /// Sets the instance counts of apps in one deployment.
    ScaleApps {
        /// Each app with its count.
        apps: Vec<Scaling>,
        /// Supersede deployments that lock any of the apps.
        force: bool,
    },
    /// Sets the count of an autoscaled app, without a version or a deployment.
    Autoscale {
        app: AppId,
        /// The count that the decision was based on. The command is rejected if it has changed.
        from: u32,
        /// The new count.
        to: u32,
        /// The load that caused it.
        readings: Vec<model::autoscale::Reading>,
    },
    /// Puts idle apps to sleep or wakes them, without a version or a deployment.
    ChangeSleep { change: model::SleepChange },
    /// Replaces all instances of an app without changing its definition.
    RestartApp {
        app: AppId,
        /// Supersede a deployment that locks it.
        force: bool,
    },
    /// Deletes an app.
    RemoveApp {
        app: AppId,
        /// Supersede a deployment that locks it.
        force: bool,
    },
    /// Restores an earlier definition of an app, keeping its instance count.
    RestoreApp {
        /// The app or pod.
        app: AppId,
        /// The version to restore.
        version: Version,
        /// Pin the app to that version.
        pin: Option<LockOptions>,
        /// Supersede a deployment that locks it.
        force: bool,
    },
    /// Restores earlier definitions of several apps in one deployment. Each keeps its number of instances.
    RestoreApps {
        /// Each app with the version to restore.
        apps: Vec<(AppId, Version)>,
        /// Pin the apps to those versions.
        pin: Option<LockOptions>,
        /// Supersede deployments that lock any of the apps.
        force: bool,
    },
    /// Creates or changes a group and its contents in one deployment.
    PutGroup {
        /// Its new content.
        update: GroupUpdate,
        /// Fail if the group exists.
        absent: bool,
        /// Supersede deployments that lock any of its apps.
        force: bool,
    },
    /// Multiplies the instances of every app in a group.
    ScaleGroup {
        group: PathId,
        /// The factor in parts per million. The product is rounded up.
        factor_ppm: u64,
        /// Supersede deployments that lock any of its apps.
        force: bool,
    },
    /// Restores a group to an earlier tree version.
    RestoreGroup {
        group: PathId,
        /// The version to restore.
        version: Version,
        /// Supersede deployments that lock any of its apps.
        force: bool,
    },
    /// Deletes a group and its contents. The root group is only emptied.
    RemoveGroup {
        group: PathId,
        /// Supersede deployments that lock any of its apps.
        force: bool,
    },
    /// Replaces a deployment with one that reverts its changes.
    RollBack { deployment: DeploymentId },
    /// Cancels a deployment without rolling back.
    Cancel { deployment: DeploymentId },
    /// Creates or changes apps in one deployment whose outcome the client waits for.
    Deploy {
        #[serde(rename = "order")]
        request: Box<DeployCommand>,
    },
    /// Applies the apps, secrets and policies of a directory, all or none of them.
    Apply {
        #[serde(rename = "order")]
        request: Box<ApplyCommand>,
    },
    /// Creates or extends an environment, and creates or changes apps in it in one deployment.
    PutEnvironment {
        /// The environment's group. It must not be an existing ordinary group.
        path: PathId,
        /// The environment's options.
        #[serde(rename = "terms")]
        options: EnvironmentOptions,
        /// The apps to deploy, if any.
        #[serde(rename = "order")]
        request: Box<DeployCommand>,
    },
    /// Stores a release of a project.
    AddRelease {
        /// The project's group.
        project: PathId,
        release: Box<Release>,
    },
    /// Stores a performance report for an app.
    AddPerfReport {
        /// The app, which need not exist.
        app: PathId,
        report: Box<PerfReport>,
    },
    /// Deletes an environment and everything in it.
    EndEnvironment {
        /// The environment.
        path: PathId,
    },
    /// Pauses a deployment.
    Pause { deployment: DeploymentId },
    /// Resumes a paused deployment.
    Continue { deployment: DeploymentId },
    /// Records the leader's verdict on a canary's current step. It is rejected with [`Rejected::NoChange`] if that
    /// observation has ended, or if it is a pass before the interval is over or with fewer than the minimum requests.
    JudgeCanary {
        deployment: DeploymentId,
        app: AppId,
        /// When the observation began, from [`State::observed_canaries`](crate::State::observed_canaries).
        since: ClusterTime,
        verdict: Box<model::CanaryVerdict>,
    },
    /// Skips the remaining steps of a deployment's canaries.
    PromoteCanaries {
        deployment: DeploymentId,
        /// Skip only the current step.
        one_step: bool,
    },
    /// Kills instances. Without `scale`, they are replaced.
    Kill {
        /// The instances. Unknown and already stopping ones are skipped.
        instances: Vec<InstanceId>,
        /// Also lower the apps' instance counts to match, in a deployment.
        scale: bool,
        /// With `scale`, supersede deployments that lock any of the apps.
        force: bool,
        /// Also destroy the volumes of resident instances.
        wipe: bool,
    },
    /// Removes or restores persistent volumes, or starts or cancels an import.
    ChangeVolumes { change: VolumeChange },
    /// Cancels an operation, or begins or ends a backup or verification.
    ChangeOperation { change: Box<model::operation::OperationChange> },
    /// Resets an app's launch backoff.
    ResetBackoff { app: AppId },
    /// Puts an app's routes into maintenance, or with `None` takes them out.
    SetMaintenance { app: AppId, maintenance: Option<model::gateway::Maintenance> },
    /// Locks an app, pod or group against changes by other users, or extends the caller's existing lock.
    Lock {
        /// The path to lock.
        path: PathId,
        /// The reason and TTL.
        #[serde(rename = "terms")]
        options: LockOptions,
    },
    /// Pins an app or pod to its current version, so that its definition cannot change.
    Pin {
        /// The app or pod.
        app: AppId,
        /// The reason and TTL.
        #[serde(rename = "terms")]
        options: LockOptions,
    },
    /// Releases a lock or pin.
    Unlock {
        /// The lock or pin.
        lock: LockId,
        /// The reason for breaking another user's lock. Without one, only the owner may release it. Pins have no owner.
        broken: Option<String>,
    },
    /// Records that a user ran a command in a container. Only emits an event.
    #[serde(rename = "Enter")]
    RecordExec {
        instance: InstanceId,
        /// The command line, possibly truncated.
        command: String,
    },
    /// Creates or replaces a token. The first token must be a cluster-wide admin token.
    AddToken {
        /// The token's properties.
        #[serde(rename = "terms")]
        options: TokenOptions,
    },
    /// Revokes all of a user's tokens, including login sessions.
    RevokeToken {
        /// The user's name.
        name: String,
    },
    /// Ends the caller's login session.
    LogOut {
        /// Also end the user's other sessions.
        everywhere: bool,
    },
    /// Sets a secret's value.
    SetSecret {
        /// The secret.
        path: PathId,
        /// The encrypted value.
        sealed: Ciphertext,
        /// Restart the apps that use the secret. Otherwise they keep the old value until their next deployment or
        /// restart.
        restart: bool,
        /// With `restart`, supersede deployments that lock any of those apps.
        force: bool,
    },
    /// Deletes an unused secret and all its values.
    RemoveSecret {
        /// The secret.
        path: PathId,
    },
    /// Sets the rules and quotas for the apps under a path.
    SetRunPolicy {
        /// The group, app or pod.
        path: PathId,
        /// The policy. `None` removes it, leaving those of enclosing groups.
        policy: Option<Box<RunPolicy>>,
    },
    /// Records an image that nodes have stored.
    AddImage {
        /// Its name, which derives from its content and from the path that it was uploaded for.
        name: String,
        image: Box<model::StoredImage>,
    },
    /// Records where images are stored, or removes unused ones.
    ChangeImages { change: model::ImageChange },
    /// Records a queued or delivered notification.
    ChangeLedger { channel: String, change: Box<model::notification::LedgerChange> },
    /// Adds the time since the previous such entry to the cost history.
    RecordCosts {
        /// The average monthly rates in that time.
        monthly: model::Costs,
    },
    /// Asks the leader to obtain a new certificate now.
    RenewCertificate {
        /// The certificate's host name or wildcard.
        name: String,
    },
    /// Stores a certificate, an ACME account or order, or a failure.
    ChangeCertificates { change: Box<model::gateway::CertificateChange> },
    /// Asks all servers to checksum their state as of this entry.
    Compare {},
    /// Reports a server's state checksum.
    Compared {
        /// The server.
        member: u64,
        /// The index of the `Compare` entry.
        index: u64,
        /// A prefix of the SHA-256 of the state's snapshot encoding.
        sum: Hash128,
    },
    /// Reports the newest format version that a server's binary can read.
    Announce {
        /// The server.
        member: u64,
        /// The format version. Earlier ones are implied.
        #[serde(rename = "level")]
        format_version: u32,
    },
    /// Reserves an ID for a joining server.
    InviteMember {
        /// The next unused ID.
        member: u64,
    },
    /// Adds servers or updates their addresses. The first leader records all initial servers this way.
    AddMembers {
        /// The servers by ID.
        members: BTreeMap<u64, Member>,
    },
    /// Removes a server permanently.
    RemoveMember {
        /// The server.
        member: u64,
    },
    /// Revokes an agent's earlier certificates when it rejoins with a join token.
    Revoke {
        /// The agent's identity.
        agent: u64,
    },
    /// Enables a format version that all servers can read.
    #[serde(rename = "Raise")]
    RaiseFormatVersion {
        #[serde(rename = "level")]
        format_version: u32,
    },
    /// Registers a node, or returns a lost one to service.
    Register { node: NodeDescription },
    /// Marks a node as lost after its heartbeat timed out.
    #[serde(rename = "Lose")]
    MarkLost { node: NodeId },
    /// Records the lost nodes that the node-loss circuit breaker still counts as unresponsive, so that the next leader
    /// does too.
    #[serde(rename = "Hold")]
    SetBreakerNodes {
        /// The nodes. Empty clears the record.
        lost: BTreeSet<NodeId>,
    },
    /// Reports whether new instances on a node can start and be registered.
    Degrade {
        node: NodeId,
        /// Why they cannot start. `None` when the node has recovered.
        reason: Option<String>,
        /// Why they cannot be registered. See [`crate::Node::consul_error`].
        #[serde(rename = "mute", default, skip_serializing_if = "Option::is_none")]
        consul_error: Option<String>,
        /// The node's clock skew. See [`crate::Node::clock`].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        clock: Option<String>,
    },
    /// Cordons, drains or uncordons a node.
    Cordon {
        node: NodeId,
        /// The cordon's options. `None` uncordons the node.
        #[serde(rename = "terms")]
        options: Option<CordonOptions>,
    },
    /// Moves instances to better nodes, starting their replacements first. This replaces any earlier request, so an
    /// empty list cancels all moves.
    Move {
        /// The instances. Those that cannot move are skipped.
        instances: Vec<InstanceId>,
    },
    /// Removes a lost node and everything on it.
    RemoveNode { node: NodeId },
    /// Registers or updates a node's gateway.
    RegisterGateway {
        /// The ID of the node's agent.
        agent: u64,
        /// What the gateway offers.
        info: GatewayInfo,
    },
    /// Changes the cluster settings.
    SetNodeDefaults { change: Box<model::DefaultsChange> },
    /// Lets a node's gateway receive the routes' private keys, or withdraws that.
    ApproveEdge {
        /// The ID of the node's agent.
        agent: u64,
        /// Whether it is approved from now on.
        approved: bool,
    },
    /// Mutes a problem, or replaces its mute.
    Mute { problem: model::MutedProblem, until: Timestamp, reason: String },
    /// Ends a mute early.
    Unmute { problem: model::MutedProblem },
    /// Removes a node's gateway, so that its instances are reached by host port.
    RemoveGateway { node: NodeId },
    /// Reports the full list of unassigned containers on a node.
    #[serde(rename = "FindStrangers")]
    ReportUnassigned {
        /// The agent's node.
        node: NodeId,
        /// The containers.
        #[serde(rename = "strangers")]
        unassigned: Vec<UnassignedContainer>,
    },
    /// Reports a node's unassigned containers together with its inventory.
    ReportInventory {
        /// The agent's node.
        node: NodeId,
        /// The unassigned containers.
        #[serde(rename = "strangers")]
        unassigned: Vec<UnassignedContainer>,
        /// The inventory. An agent of an earlier release has none.
        inventory: Option<Box<Inventory>>,
    },
    /// Stops and removes orphaned containers.
    RemoveOrphans {
        /// The orphans' instance IDs.
        instances: Vec<InstanceId>,
    },
    /// Adopts running orphans as instances of their app.
    AdoptOrphans {
        /// The app, which may no longer exist.
        app: AppId,
        /// The orphans, grouped by run spec.
        adoptions: Vec<Adoption>,
    },
    /// Reports an agent's observations of its instances.
    Report {
        /// The agent's node.
        node: NodeId,
        /// The observations. Each replaces the previous one.
        observations: Vec<Observation>,
        /// Reservations whose volumes it destroyed as requested.
        destroyed: Vec<InstanceId>,
    },
    /// Reports the result of a [`Step::Pull`].
    ReportPull {
        /// The agent's node.
        node: NodeId,
        result: model::protocol::PullResult,
    },
    /// Executes steps of the leader's plan. Each is rechecked and skipped if no longer valid.
    Execute {
        /// The steps, in order.
        steps: Vec<Step>,
    },
}

impl Command {
    /// Returns whether users may submit this command. The others are for servers and agents.
    pub const fn is_user_command(&self) -> bool {
        match self {
            Self::ChangeOperation { change } => change.is_for_users(),
            Self::PutApps { .. }
            | Self::AddImage { .. }
            | Self::ScaleApps { .. }
            | Self::RestartApp { .. }
            | Self::RemoveApp { .. }
            | Self::RestoreApp { .. }
            | Self::RestoreApps { .. }
            | Self::PutGroup { .. }
            | Self::ScaleGroup { .. }
            | Self::RestoreGroup { .. }
            | Self::RemoveGroup { .. }
            | Self::RollBack { .. }
            | Self::Cancel { .. }
            | Self::Deploy { .. }
            | Self::Apply { .. }
            | Self::PutEnvironment { .. }
            | Self::EndEnvironment { .. }
            | Self::Pause { .. }
            | Self::Continue { .. }
            | Self::PromoteCanaries { .. }
            | Self::Kill { .. }
            | Self::ChangeVolumes { .. }
            | Self::ResetBackoff { .. }
            | Self::SetMaintenance { .. }
            | Self::Lock { .. }
            | Self::Pin { .. }
            | Self::Unlock { .. }
            | Self::RecordExec { .. }
            | Self::AddToken { .. }
            | Self::RevokeToken { .. }
            | Self::LogOut { .. }
            | Self::SetSecret { .. }
            | Self::RenewCertificate { .. }
            | Self::RemoveSecret { .. }
            | Self::SetRunPolicy { .. }
            | Self::SetNodeDefaults { .. }
            | Self::AddRelease { .. }
            | Self::AddPerfReport { .. }
            | Self::Cordon { .. }
            | Self::Move { .. }
            | Self::RemoveNode { .. }
            | Self::RemoveGateway { .. }
            | Self::ApproveEdge { .. }
            | Self::Mute { .. }
            | Self::Unmute { .. }
            | Self::RemoveMember { .. }
            | Self::RemoveOrphans { .. }
            | Self::AdoptOrphans { .. } => true,
            Self::Bootstrap { .. }
            | Self::Configure { .. }
            | Self::Announce { .. }
            | Self::Compare {}
            | Self::Compared { .. }
            | Self::InviteMember { .. }
            | Self::AddMembers { .. }
            | Self::Revoke { .. }
            | Self::RaiseFormatVersion { .. }
            | Self::Register { .. }
            | Self::RegisterGateway { .. }
            | Self::MarkLost { .. }
            | Self::ChangeCertificates { .. }
            | Self::ChangeLedger { .. }
            | Self::RecordCosts { .. }
            | Self::ChangeImages { .. }
            | Self::SetBreakerNodes { .. }
            | Self::JudgeCanary { .. }
            | Self::Autoscale { .. }
            | Self::ChangeSleep { .. }
            | Self::Degrade { .. }
            | Self::ReportUnassigned { .. }
            | Self::ReportInventory { .. }
            | Self::Report { .. }
            | Self::ReportPull { .. }
            | Self::Execute { .. } => false,
        }
    }
}

/// A precondition for changing an app.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Expect {
    /// No precondition: create or update.
    Any,
    /// The app must not exist.
    Absent,
    /// The app's desired version must still be this one.
    Version(Version),
}

/// An idempotent request to deploy apps, whose outcome the client waits for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeployCommand {
    /// Each app with its precondition.
    pub apps: Vec<(AppSpec, Expect)>,
    /// Supersede deployments that lock any of the apps.
    pub force: bool,
    /// The idempotency key.
    pub once: Option<IdempotencyKey>,
    /// The deployment's options.
    #[serde(rename = "terms")]
    pub options: DeploymentOptions,
    /// Generated passwords of backing services. Each is stored only if its secret does not exist.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub passwords: Vec<(PathId, Ciphertext)>,
}

/// Orphans of one app that share a run spec.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Adoption {
    /// The newest app version in their last assignments.
    pub version: Version,
    /// Their run spec and policy.
    pub spec: AppSpec,
    /// The containers.
    pub orphans: Vec<OrphanToAdopt>,
}

/// An orphan to adopt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrphanToAdopt {
    /// The node whose agent has its last assignment.
    pub node: NodeId,
    /// Its host ports, in the order of the app's ports that need one.
    pub ports: Vec<u16>,
    /// The reservation that holds its volumes, for resident apps.
    pub reservation: Option<InstanceId>,
    /// The reservations of other apps that it mounts.
    #[serde(default, skip_serializing_if = "model::is_default")]
    pub shared: model::SharedReservations,
    /// The agent's observation of it.
    pub seen: Observation,
    /// What its last assignment said about its app.
    #[serde(default, skip_serializing_if = "model::is_default")]
    pub hints: Arc<AdoptionHints>,
}

impl Adoption {
    /// Groups orphans by app and run spec.
    pub fn by_app(orphans: impl IntoIterator<Item = (NodeId, AdoptableOrphan)>) -> BTreeMap<AppId, Vec<Self>> {
        let mut all: BTreeMap<AppId, Vec<Self>> = BTreeMap::new();
        for (node, AdoptableOrphan { assignment, seen }) in orphans {
            let Some(spec) = assignment.spec else { continue };
            let version = assignment.version.max(assignment.policy);
            let (ports, reservation, hints) = (assignment.ports, assignment.reservation, assignment.hints);
            let shared = assignment.shared.into_iter().map(|(owner, mount)| (owner, mount.reservation)).collect();
            let orphan = OrphanToAdopt { node, ports, reservation, shared, seen, hints };
            let of_app = all.entry(assignment.app).or_default();
            match of_app.iter_mut().find(|it| it.spec.run == spec.run) {
                Some(same) => {
                    if same.version < version {
                        (same.version, same.spec.policy) = (version, spec.policy.clone());
                    }
                    same.orphans.push(orphan);
                }
                None => of_app.push(Self { version, spec: (*spec).clone(), orphans: vec![orphan] }),
            }
        }
        all
    }
}

/// A new instance count for an app.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scaling {
    pub app: AppId,
    /// The desired count.
    pub instances: u32,
    /// The precondition.
    pub expect: Expect,
}

/// One step of a plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// Launch an instance of the app's desired version or, while a canary runs, of the old one.
    Launch {
        app: AppId,
        /// The desired version at planning time. The step is skipped if it has changed.
        version: Version,
        node: NodeId,
        /// A host port for each of the app's ports that needs one.
        ports: Vec<u16>,
        /// A free reservation to reuse, for resident apps.
        reservation: Option<InstanceId>,
    },
    /// Stop an instance and remove its container.
    Stop { instance: InstanceId, reason: StopReason },
    /// Have a node pull the images of the app's desired version, so that an instance may stop for its replacement.
    Pull {
        app: AppId,
        /// The desired version at planning time. The step is skipped if it has changed.
        version: Version,
        node: NodeId,
    },
    /// Switch a running instance to the desired version's health checks.
    Follow {
        instance: InstanceId,
        /// The desired version at planning time. The step is skipped if it has changed.
        version: Version,
    },
    /// Give a canary's step its weight, or take the weight away because no new instance is healthy.
    ShiftCanary { app: AppId },
    /// Mark one app of a deployment as complete.
    Settle { deployment: DeploymentId, app: AppId },
    /// Record a deployment's progress.
    Progress {
        deployment: DeploymentId,
        /// The app that made progress.
        app: AppId,
        /// The app's progress.
        #[serde(rename = "closeness")]
        progress: ChangeProgress,
    },
    /// Fail a deployment that exceeded its progress deadline.
    Expire {
        deployment: DeploymentId,
        /// A description of what it was waiting for.
        reason: String,
    },
    /// Release an expired lock.
    Unlock { lock: LockId },
    /// Expire, announce the expiry of, or suspend an environment.
    EndEnvironment {
        /// The environment.
        path: PathId,
    },
    /// A retained volume has expired.
    ExpireVolume { volume: InstanceId },
    /// Apply the agents' inventories to a restored cluster.
    FinishRestore,
    /// Lift an expired cordon.
    Uncordon { node: NodeId },
    /// Start a scheduled run of a job.
    Tick {
        /// The job.
        app: AppId,
        /// The scheduled time.
        at: Timestamp,
    },
    /// Cancel an instance's move, because no node is significantly better.
    #[serde(rename = "Stay")]
    CancelMove { instance: InstanceId },
    /// Record that no node can accept a missing instance.
    Decline {
        app: AppId,
        /// The desired version at planning time. The step is skipped if it has changed.
        version: Version,
        /// Why placement failed.
        reason: String,
    },
}

impl Step {
    /// Maximum encoded size of a step's field names, numbers and IDs.
    pub(crate) const FRAME_BYTES: usize = 160;

    /// Maximum encoded size of a stop step.
    pub(crate) const STOP_BYTES: usize = 96;

    /// Encoded size of a host port.
    pub(crate) const PORT_BYTES: usize = 3;

    /// Returns an upper bound on the step's encoded size.
    pub fn bytes_max(&self) -> usize {
        let texts = match self {
            Self::Launch { app, node, ports, .. } => {
                app.as_str().len() + node.as_str().len() + ports.len() * Self::PORT_BYTES
            }
            Self::ShiftCanary { app }
            | Self::Settle { app, .. }
            | Self::Progress { app, .. }
            | Self::Tick { app, .. } => app.as_str().len(),
            Self::Pull { app, node, .. } => app.as_str().len() + node.as_str().len(),
            Self::Expire { reason, .. } => reason.len(),
            Self::Decline { app, reason, .. } => app.as_str().len() + reason.len(),
            Self::Stop { .. } | Self::FinishRestore => return Self::STOP_BYTES,
            Self::Uncordon { node } => node.as_str().len(),
            Self::EndEnvironment { path } => path.as_str().len(),
            Self::Follow { .. } | Self::Unlock { .. } | Self::CancelMove { .. } | Self::ExpireVolume { .. } => 0,
        };
        Self::FRAME_BYTES + texts
    }
}

/// The result of an accepted entry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Applied {
    /// The entry's index.
    pub index: u64,
    /// The version created by the change.
    pub version: Option<Version>,
    /// The deployment that applies the change.
    pub deployment: Option<DeploymentId>,
    /// The backup or verification that was begun.
    pub operation: Option<model::OperationId>,
    /// The request is a duplicate, and this is the original's result.
    pub repeated: bool,
    /// The instances that were killed.
    pub killed: Vec<InstanceId>,
    /// The lock or pin that was acquired.
    pub lock: Option<Arc<Lock>>,
    /// Apps that now share a Consul service name with another app.
    pub shared_services: Vec<SharedService>,
    /// Apps whose new instances do not get the data that the user may expect.
    pub volume_notices: Vec<(AppId, VolumeNotice)>,
    /// Why routes of the deployed apps are not served, or not as declared.
    pub route_problems: Vec<(AppId, String)>,
    /// Why deployed apps cannot reach the apps that they call by name.
    pub name_problems: Vec<(AppId, String)>,
    /// The events, in order.
    pub events: Vec<Event>,
}

/// Which volumes the new instances of an app get.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VolumeNotice {
    /// The app was scaled up, and instances do not share volumes.
    ScaledUp {
        /// The number of instances that get a new volume.
        created: u32,
        /// The number of instances that get a volume left over from scaling down.
        reused: u32,
    },
    /// The app is new, and does not get the retained volumes of an earlier app with the same id.
    Retained,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn user_names_must_be_printable() {
        for name in ["anna", "Jörg Müller", "github-actions[bot]", "o'neil@example.com", "山田", &"x".repeat(64)] {
            assert!(Requester::is_name(name), "{name:?}");
        }
        for text in ["", " ", " anna", "anna ", "a  b", "a\nb", "a\u{202e}b", "a\u{1b}[2J", "a\u{a0}b", &"x".repeat(65)]
        {
            assert!(!Requester::is_name(text), "{text:?}");
        }
        assert_eq!(Principal::anonymous("10.0.0.1").display_name(), "10.0.0.1");
        assert_eq!(Principal::named("10.0.0.1", "anna").display_name(), "anna");
    }
}
