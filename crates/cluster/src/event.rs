//! Events, the only notification of state changes.

use model::{
    AppId, AppVersion, Deployment, Environment, Health, Instance, Lock, LockEnd, Member, Node, NodeId, PathId,
    PerfReport, Release, Reservation, Run, Token, Version,
};
use std::sync::Arc;

/// A change to the cluster. The events of an entry are in chronological order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// An app was created or has a new desired version.
    AppPut {
        version: Arc<AppVersion>,
        /// Whether the app is new.
        created: bool,
    },
    /// The autoscaler changed an app's instance count.
    AppAutoscaled {
        app: AppId,
        /// The change and its cause.
        scaled: Arc<model::autoscale::Scaled>,
    },
    /// An app went to sleep, was woken, or serves again.
    SleepChanged {
        app: AppId,
        /// `None` once it is awake.
        phase: Option<model::SleepPhase>,
    },
    /// A `/v2` write removed settings of an app.
    SettingsDropped {
        app: AppId,
        /// The labels that the write left out.
        labels: Vec<String>,
    },
    /// The roles of a replicated service changed.
    ReplicationChanged { app: AppId },
    /// A replicated service has a new primary on this node.
    PrimaryChanged { app: AppId, node: NodeId, cause: model::PromotionCause },
    /// A deleted app's last instance stopped.
    AppRemoved { app: AppId },
    /// A deployment began.
    DeploymentStarted { deployment: Arc<Deployment> },
    /// A deployment advanced to its next step.
    DeploymentStepped {
        /// The updated deployment.
        deployment: Arc<Deployment>,
    },
    /// A deployment was paused.
    DeploymentPaused {
        /// The updated deployment.
        deployment: Arc<Deployment>,
    },
    /// A deployment was resumed.
    DeploymentResumed {
        /// The updated deployment.
        deployment: Arc<Deployment>,
    },
    /// One app of a deployment reached its desired state.
    DeploymentSettled {
        /// The updated deployment.
        deployment: Arc<Deployment>,
        app: AppId,
    },
    /// An app's canary got a verdict, another weight or another phase.
    CanaryChanged {
        /// The updated deployment.
        deployment: Arc<Deployment>,
        app: AppId,
        /// The verdict that caused the change, if one did.
        verdict: Option<Arc<model::CanaryVerdict>>,
    },
    /// A deployment ended and has an outcome.
    DeploymentEnded { deployment: Arc<Deployment> },
    /// An operation began or ended, or waits for something else than before.
    OperationChanged { operation: Arc<model::Operation> },
    /// A group was created, changed or removed.
    GroupChanged {
        group: PathId,
        /// The tree version of the change.
        version: Version,
    },
    /// A reservation has a new role, is to be destroyed, or was destroyed.
    ReservationChanged {
        /// The reservation's latest state.
        reservation: Arc<Reservation>,
    },
    /// An instance was placed.
    InstanceLaunched { instance: Arc<Instance> },
    /// An instance was told to stop.
    InstanceStopping { instance: Arc<Instance> },
    /// An instance's condition changed.
    InstanceChanged {
        /// The updated instance.
        instance: Arc<Instance>,
    },
    /// An instance's health changed.
    HealthChanged {
        /// The updated instance.
        instance: Arc<Instance>,
        /// The previous health.
        before: Health,
    },
    /// An instance passed its readiness check for the first time, or passed its new health checks.
    InstanceReady {
        /// The updated instance.
        instance: Arc<Instance>,
    },
    /// An instance's health checks, grace period or move request changed.
    InstanceReassigned {
        /// The updated instance.
        instance: Arc<Instance>,
    },
    /// A user ran a command in an instance.
    InstanceExec {
        instance: Arc<Instance>,
        /// The command line.
        command: String,
    },
    /// An instance's container is gone and its resources are free.
    InstanceRemoved {
        /// The instance's last state.
        instance: Arc<Instance>,
    },
    /// No node can accept a missing instance of an app.
    PlacementFailed {
        app: AppId,
        /// Why placement failed.
        reason: String,
    },
    /// An app's launch backoff expired or was reset.
    BackoffReset { app: AppId },
    /// A node was asked for the images of an app's next instances.
    PullRequested { app: AppId, node: NodeId },
    /// A requested pull succeeded or failed.
    PullEnded { app: AppId },
    /// A job run started, finished or was skipped.
    RunChanged {
        /// The job.
        app: AppId,
        /// The updated run.
        run: Arc<Run>,
    },
    /// A lock or pin was acquired or extended.
    LockTaken {
        /// The updated lock.
        lock: Arc<Lock>,
    },
    /// A lock or pin ended.
    LockEnded {
        /// The lock's last state.
        lock: Arc<Lock>,
        /// How it ended.
        how: LockEnd,
    },
    /// A server joined the control plane or changed its address.
    MemberAdded {
        id: u64,
        /// Its addresses.
        member: Member,
    },
    /// A server left the control plane.
    MemberRemoved { id: u64 },
    /// A token was created or replaced.
    TokenAdded { token: Arc<Token> },
    /// A token was revoked.
    TokenRevoked {
        /// The revoked token.
        token: Arc<Token>,
    },
    /// A secret was created or updated.
    SecretSet {
        /// The secret.
        path: PathId,
        /// The value's version.
        version: Version,
        /// Whether the secret is new.
        created: bool,
    },
    /// A secret was removed.
    SecretRemoved {
        /// The secret.
        path: PathId,
    },
    /// A run policy was set or removed.
    RunPolicyChanged {
        /// The policy's path.
        path: PathId,
        /// Whether a policy exists there now.
        exists: bool,
    },
    /// A release was added.
    ReleaseAdded {
        /// The project's group.
        project: PathId,
        release: Arc<Release>,
    },
    /// A performance report was added.
    PerfReportAdded { app: PathId, report: Arc<PerfReport> },
    /// An environment was created or extended.
    EnvironmentPut {
        /// The updated environment.
        environment: Arc<Environment>,
    },
    /// An environment will expire soon unless it is extended.
    EnvironmentEnding { environment: Arc<Environment> },
    /// An environment and its contents were removed.
    EnvironmentEnded {
        /// The environment's last state.
        environment: Arc<Environment>,
    },
    /// A node registered, reconnected, was lost, became degraded or recovered.
    NodeChanged {
        /// The updated node.
        node: Arc<Node>,
    },
    /// A node's trust level changed because instances failed or succeeded to start there.
    NodeTrustChanged {
        /// The updated node.
        node: Arc<Node>,
    },
    /// Orphans on a node were found, marked for removal or removed.
    OrphansChanged { node: NodeId },
    /// A node was removed or renamed.
    NodeRemoved {
        /// The node's former name.
        node: NodeId,
    },
}
