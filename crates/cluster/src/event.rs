//! What happened: the only way to learn of a change.

use model::{
    AppId, AppVersion, Deployment, Environment, Health, Instance, Lock, LockEnd, Member, Node, NodeId, PathId,
    PerfReport, Release, Reservation, Run, Token, Version,
};
use std::sync::Arc;

/// A change of the cluster that took place. Order within an entry is the order in which it happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// An app was created or has a new wanted version.
    AppPut {
        /// The version.
        version: Arc<AppVersion>,
        /// Whether it is new.
        created: bool,
    },
    /// An app's last instance ended after its deletion.
    AppRemoved {
        /// Which app.
        app: AppId,
    },
    /// A deployment began.
    DeploymentStarted {
        /// The deployment.
        deployment: Arc<Deployment>,
    },
    /// A deployment goes on to its next step.
    DeploymentStepped {
        /// The deployment, as it is now.
        deployment: Arc<Deployment>,
    },
    /// A deployment does nothing from now on.
    DeploymentPaused {
        /// The deployment, as it is now.
        deployment: Arc<Deployment>,
    },
    /// A deployment that was paused goes on.
    DeploymentContinued {
        /// The deployment, as it is now.
        deployment: Arc<Deployment>,
    },
    /// One app of a deployment is as wanted.
    DeploymentSettled {
        /// The deployment, as it is now.
        deployment: Arc<Deployment>,
        /// The app.
        app: AppId,
    },
    /// A deployment ended; its outcome says how.
    DeploymentEnded {
        /// The deployment.
        deployment: Arc<Deployment>,
    },
    /// A group was made, changed or removed.
    GroupChanged {
        /// Which group.
        group: PathId,
        /// The version of the tree from which on it is so.
        version: Version,
    },
    /// A reservation has a new role, is to be destroyed, or was destroyed.
    ReservationChanged {
        /// The reservation, as it is now or was last.
        reservation: Arc<Reservation>,
    },
    /// An instance was placed.
    InstanceLaunched {
        /// The instance.
        instance: Arc<Instance>,
    },
    /// An instance shall end.
    InstanceStopping {
        /// The instance.
        instance: Arc<Instance>,
    },
    /// An instance's condition changed.
    InstanceChanged {
        /// The instance, as it is now.
        instance: Arc<Instance>,
    },
    /// An instance's health changed.
    HealthChanged {
        /// The instance, as it is now.
        instance: Arc<Instance>,
        /// What was known before.
        before: Health,
    },
    /// An instance came closer to taking an old one's place: it said for the first time that it is ready, or has passed
    /// the health checks that its version asks now.
    InstanceReady {
        /// The instance, as it is now.
        instance: Arc<Instance>,
    },
    /// An instance's agent is to know something else of it: whose health checks it follows, or that its end has no time; or
    /// somebody wants it to move, or it is to stay after all.
    InstanceTold {
        /// The instance, as it is now.
        instance: Arc<Instance>,
    },
    /// A user has run a command inside of an instance.
    InstanceEntered {
        /// The instance.
        instance: Arc<Instance>,
        /// The command line.
        command: String,
    },
    /// An instance's container is gone, and what it held is free.
    InstanceRemoved {
        /// The instance, as it was last.
        instance: Arc<Instance>,
    },
    /// No node takes an instance that an app misses.
    PlacementFailed {
        /// Which app.
        app: AppId,
        /// Why not, for people.
        reason: String,
    },
    /// An app's launch delay ended or was reset.
    BackoffReset {
        /// Which app.
        app: AppId,
    },
    /// A run of a job began, ended, or was left out.
    RunChanged {
        /// The job.
        app: AppId,
        /// The run, as it is now.
        run: Arc<Run>,
    },
    /// Somebody has locked or pinned something, or holds it for longer.
    LockTaken {
        /// The lock, as it is now.
        lock: Arc<Lock>,
    },
    /// A lock or a pin holds nothing any more.
    LockEnded {
        /// The lock, as it was last.
        lock: Arc<Lock>,
        /// How it came to that.
        how: LockEnd,
    },
    /// A member belongs to the control plane, or is reached elsewhere.
    MemberAdded {
        /// Its number.
        id: u64,
        /// Where it is reached.
        member: Member,
    },
    /// A member does not belong to the control plane any more.
    MemberRemoved {
        /// Its number.
        id: u64,
    },
    /// Somebody has a token, or another one.
    TokenAdded {
        /// The token.
        token: Arc<Token>,
    },
    /// Somebody has no token any more.
    TokenRevoked {
        /// The token, as it was.
        token: Arc<Token>,
    },
    /// A secret has a value, or another one.
    SecretSet {
        /// Which secret.
        path: PathId,
        /// The value's version.
        version: Version,
        /// Whether it is new.
        created: bool,
    },
    /// There is no such secret any more.
    SecretRemoved {
        /// Which one.
        path: PathId,
    },
    /// What apps of a group may ask for has changed.
    RunPolicyChanged {
        /// Which group.
        path: PathId,
        /// Whether there is a policy for it now.
        there: bool,
    },
    /// There is another release.
    ReleaseAdded {
        /// The project's group.
        project: PathId,
        /// The release.
        release: Arc<Release>,
    },
    /// It is known what a comparison has shown of an app's build.
    PerfReportAdded {
        /// The app.
        app: PathId,
        /// The report.
        report: Arc<PerfReport>,
    },
    /// An environment is there, or goes on for longer.
    EnvironmentPut {
        /// The environment, as it is now.
        environment: Arc<Environment>,
    },
    /// An environment ends soon, unless somebody says that it goes on.
    EnvironmentEnding {
        /// The environment.
        environment: Arc<Environment>,
    },
    /// An environment is over, and nothing of it is left.
    EnvironmentEnded {
        /// The environment, as it was last.
        environment: Arc<Environment>,
    },
    /// A node came, came back, was lost, degraded or restored.
    NodeChanged {
        /// The node, as it is now.
        node: Arc<Node>,
    },
    /// A node is trusted less with new instances, or again, for what started there and what did not.
    NodeJudged {
        /// The node, as it is now.
        node: Arc<Node>,
    },
    /// Containers that no assignment covers were found on a node, are to be removed, or are gone.
    OrphansChanged {
        /// Which node.
        node: NodeId,
    },
    /// There is no node of this name any more: it was forgotten, or has another name.
    NodeRemoved {
        /// Which node.
        node: NodeId,
    },
}
