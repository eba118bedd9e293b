//! The errors with which the state machine rejects commands.

use model::{
    AppId, DeploymentId, ENVIRONMENTS_MAX, InstanceId, LOGINS_MAX, Lock, LockId, MEMBERS_MAX, NodeId, ObjectId, PathId,
    RUN_POLICIES_MAX, Role, SECRETS_MAX, TOKENS_MAX, Timestamp, Version,
};
use std::fmt;
use std::sync::Arc;

/// Why an entry changed nothing. Every server computes the same rejection.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Rejected {
    /// No such app.
    #[error("App '{app}' does not exist")]
    NoApp { app: AppId },
    /// No such deployment, or it has ended.
    #[error("DeploymentPlan {deployment} does not exist")]
    NoDeployment { deployment: DeploymentId },
    /// No such instance, or it is not running.
    #[error("instance {instance} is not running")]
    NotRunning { instance: InstanceId },
    /// No such node.
    #[error("Node '{node}' does not exist")]
    NoNode { node: NodeId },
    /// The app already exists.
    #[error("An app with id [{app}] already exists.")]
    Exists { app: AppId },
    /// One app's path would be nested in another's.
    #[error("App '{app}' cannot be created: it would contain or be nested in app '{other}'. Choose another id.")]
    Nested {
        /// The new app.
        app: AppId,
        /// The existing app.
        other: AppId,
    },
    /// The app was changed since it was read.
    #[error("App '{app}' has changed and no longer has the expected version. Read it again and retry.")]
    Changed { app: AppId },
    /// No such group.
    #[error("Group '{group}' does not exist")]
    NoGroup { group: PathId },
    /// There was no such group at that version.
    #[error("Group '{group}' does not exist in that version")]
    NoGroupVersion { group: PathId },
    /// The group already exists.
    #[error("Group {group} is already created. Use PUT to change this group.")]
    GroupExists { group: PathId },
    /// The path is in use by an app.
    #[error("An app with the path {path} already exists.")]
    PathIsApp { path: PathId },
    /// An app would replace a pod, or the reverse.
    #[error(
        "'{path}' is {existing}: an app and a pod cannot have the same path. Choose another id, or delete it first."
    )]
    OtherKind {
        path: PathId,
        /// The existing kind.
        existing: &'static str,
    },
    /// The path is in use by a group.
    #[error("'{path}' is a group: an app and a group cannot have the same path. Choose another id.")]
    PathIsGroup { path: PathId },
    /// The dependencies form a cycle.
    #[error("Dependency graph has cyclic dependencies.")]
    Cyclic,
    /// A dependency chain is too long.
    #[error(
        "App '{app}' has a dependency chain of {length} apps, and the limit is {max}. Remove some dependencies from \
         the chain."
    )]
    TooDeep {
        /// The last app of the chain.
        app: AppId,
        /// The chain's length.
        length: u32,
        /// The limit.
        max: u32,
    },
    /// Persistent volumes would change while they hold data.
    #[error(
        "App '{app}' has persistent volumes: {what} cannot be changed. Create another app, or delete this one first."
    )]
    Resident {
        app: AppId,
        /// What would change.
        what: &'static str,
    },
    /// A definition no longer declares a persistent volume that holds data, or changes its mode.
    #[error(
        "App '{app}' has data in its volume '{volume}', which the new definition drops or changes. To return to a \
         version from before that volume, deploy its image with the volume still declared."
    )]
    DropsVolume { app: AppId, volume: String },
    /// Another app uses this non-shared external volume.
    #[error("External volume '{volume}' is already used by app '{app}' and is not shared.")]
    VolumeTaken {
        /// The volume's name.
        volume: String,
        /// The app that uses it.
        app: AppId,
    },
    /// No such uploaded image, or none that the caller's token may use.
    #[error(
        "the cluster has no image {image}, or it belongs to apps outside the token's scope; build and upload it again \
         with `ekiden deploy` or `ekiden build --push`"
    )]
    NoImage { image: String },
    /// The limit of uploaded images is reached.
    #[error("the cluster stores the maximum of {} images; push to a registry instead", model::STORED_IMAGES_MAX)]
    TooManyImages,
    /// No such persistent volume.
    #[error("volume {volume} does not exist; run `ekiden volume list` to see all volumes")]
    NoVolume { volume: InstanceId },
    /// The cluster settings cannot be changed in this way.
    #[error("{0}")]
    InvalidDefaults(model::DefaultsError),
    /// A change to persistent volumes is not possible in their current state. The text has the problem and the fix.
    #[error("{0}")]
    VolumeConflict(String),
    /// The table of conflicts refuses the change while another one is in progress.
    #[error("{}", .0.refusal())]
    InProgress(model::operation::Conflict),
    /// No such operation.
    #[error("operation {operation} does not exist; run `ekiden operation list --all` to list operations")]
    NoOperation { operation: model::OperationId },
    /// The operation has ended, or must run to its end.
    #[error("the {} {}", .kind.noun(), if *.has_ended { "has already ended" } else { "cannot be cancelled" })]
    NotCancellable { kind: model::OperationKind, has_ended: bool },
    /// Another app has this Consul service name, and unique names are required.
    #[error(
        "App '{}' would register in Consul as '{}', which app '{}' already uses. Choose another id or port name, or \
         set the service name with the 'consul' label.",
        .0.app, .0.service, .0.other
    )]
    ServiceTaken(SharedService),
    /// Another app has this route.
    #[error(
        "App '{app}' cannot have the route {route}: app '{owner}' already uses it. Choose another one, or remove it \
         from that app."
    )]
    RouteTaken {
        /// The route's name.
        route: String,
        /// The app being changed.
        app: AppId,
        /// The app that has the route.
        owner: AppId,
    },
    /// An app declares a malformed route.
    #[error("App '{app}' has an invalid route: {why}")]
    InvalidRoute {
        app: AppId,
        /// The problem and the fix.
        why: String,
    },
    /// Too many deployments are active.
    #[error(
        "Max number ({max}) of running deployments is achieved. Wait for existing deployments to complete or cancel \
         one using force=true parameter. You can increase max deployment number by using --max-deployments parameter"
    )]
    TooManyDeployments {
        /// The limit.
        max: u32,
    },
    /// Active deployments lock an app.
    #[error(
        "App is locked by one or more deployments. Override with the option '?force=true'. View details at '/v2/deployments/<DEPLOYMENT_ID>'."
    )]
    Locked {
        /// Those deployments.
        deployments: Vec<DeploymentId>,
    },
    /// The idempotency key belongs to a different request.
    #[error("this Idempotency-Key was already used for a different request (deployment {deployment})")]
    KeyTaken {
        /// The deployment of that request.
        deployment: DeploymentId,
    },
    /// The path is locked by another user or pinned.
    #[error("{0}")]
    LockConflict(LockConflict),
    /// There is no such lock, or it has ended.
    #[error("Lock '{lock}' does not exist: run `ekiden locks` to list locks")]
    NoLock { lock: LockId },
    /// There is nothing to lock.
    #[error("No app, pod or group exists at '{path}'")]
    NoPath { path: PathId },
    /// The lock limit is reached.
    #[error("The limit of {max} locks is reached: release one with `ekiden unlock`")]
    TooManyLocks {
        /// The limit.
        max: usize,
    },
    /// The version never existed or was pruned.
    #[error("App '{app}' does not exist in version {version}")]
    NoAppVersion { app: AppId, version: Version },
    /// No service port is free.
    #[error("All ports in the range of the setting 'service_ports' are already in use")]
    NoServicePort,
    /// Another agent has this name.
    #[error(
        "Node name '{node}' is in use by an active agent with a different data directory. Give this agent another \
         name, or stop the other one."
    )]
    NameTaken {
        /// The name.
        node: NodeId,
    },
    /// No such orphan.
    #[error("Orphan '{instance}' does not exist: run `ekiden orphan list` to list orphans")]
    NoOrphan { instance: InstanceId },
    /// An orphan cannot be adopted.
    #[error(
        "orphan '{instance}' cannot be adopted: {why}. Once its app has other instances, remove it with `ekiden \
             orphan remove`"
    )]
    Unadoptable {
        instance: InstanceId,
        /// The reason.
        why: String,
    },
    /// The node is not lost.
    #[error("Node '{node}' is not lost: stop its agent first, then remove it.")]
    NodeAlive { node: NodeId },
    /// The caller has no valid token.
    #[error("authentication required: the token is missing, expired or revoked")]
    NoToken,
    /// The caller's token does not allow the command.
    #[error("{0}")]
    Forbidden(Box<AccessDenied>),
    /// A token with this name exists.
    #[error("'{name}' already has a token: revoke or replace it")]
    NameHasToken { name: String },
    /// No token has this name.
    #[error("'{name}' has no token: run `ekiden token list` to list tokens")]
    UnknownTokenName { name: String },
    /// A non-expiring, cluster-wide admin token must always exist.
    #[error("a non-expiring admin token for '/' must always exist: create one first")]
    NoRootAdmin,
    /// The mute limit is reached.
    #[error("the limit of {} mutes is reached: end one with `ekiden problem unmute`", model::MUTES_MAX)]
    TooManyMutes,
    /// The token limit is reached.
    #[error("the limit of {TOKENS_MAX} tokens is reached: revoke one with `ekiden token revoke`")]
    TooManyTokens,
    /// The login session limit is reached.
    #[error("the limit of {LOGINS_MAX} login sessions is reached: try again when one has ended")]
    TooManyLogins,
    /// No such secret.
    #[error("Secret '{path}' does not exist: run `ekiden secret list` to list secrets")]
    NoSecret {
        /// The secret.
        path: PathId,
    },
    /// An app references a missing secret.
    #[error(
        "App '{app}' uses the secret '{path}', which does not exist or is not available to it: create it with \
         `ekiden secret set {path}`"
    )]
    SecretMissing {
        app: AppId,
        /// The secret.
        path: PathId,
    },
    /// An app uses a secret that exists but is not available to it.
    #[error(
        "App '{app}' cannot use the secret '{path}': it is available only to apps in '{}', and to previews of those apps \
         that are deployed with a token for that group. Create a separate secret in the app's own group",
        .path.parent()
    )]
    SecretOutOfScope {
        app: AppId,
        /// The secret.
        path: PathId,
    },
    /// A deployment has no canary to promote.
    #[error("Deployment {deployment} has no canary in progress")]
    NoCanary { deployment: DeploymentId },
    /// An update has a canary, but no gateway could count its requests.
    #[error(
        "App '{app}' has a canary, but the cluster has no gateway to judge it: start `ekiden gateway`, or remove `update.canary`"
    )]
    CanaryWithoutGateway { app: AppId },
    /// A release command or a preview's job cannot run, or a release command has not succeeded.
    #[error("App '{app}' cannot be deployed: {why}")]
    ReleaseCommand {
        app: AppId,
        /// The problem and its fix.
        why: String,
    },
    /// An app's running instances could not be replaced after a service's password changes.
    #[error(
        "A new password would lock out app '{app}', which runs an earlier version because its last deployment failed"
    )]
    RotationBlocked { app: AppId },
    /// A backing service would have several instances.
    #[error(
        "Service '{app}' cannot have more than one instance, because each would have its own data behind the same name"
    )]
    ServiceInstances {
        /// The service.
        app: AppId,
    },
    /// A service cannot have the replicas that its definition asks for.
    #[error("Service '{app}' cannot be replicated like this: {why}")]
    Replicas {
        app: AppId,
        /// The problem and its fix.
        why: String,
    },
    /// An app would get other data while its old instance may still accept writes.
    #[error(
        "App '{app}' may still be running on node '{node}', which cannot confirm that it has stopped. Both instances \
         would accept writes, and the old one's would not be in the new data"
    )]
    WriterMayRun {
        app: AppId,
        /// The node of its volume.
        node: NodeId,
    },
    /// An app would restart with a secret's value from a backup.
    #[error(
        "App '{app}' cannot start new instances: the secret '{path}' has changed since the backup that the cluster was \
         restored from, and the cluster lacks its current value. Run `{fix}`"
    )]
    SecretChanged {
        app: AppId,
        /// The secret.
        path: PathId,
        /// The command that gives the secret a value again.
        fix: String,
    },
    /// An apply would change an object that another environment has.
    #[error("{0}")]
    OtherEnvironment(Box<ForeignObject>),
    /// An apply would replace an environment's secret with the shared value, because the environment's file is missing.
    #[error(
        "The secret '{path}' was applied from {file}, which is missing, so it would get the value that all environments \
         share"
    )]
    SecretsFileMissing {
        /// The secret.
        path: PathId,
        /// The file's path within the directory.
        file: String,
    },
    /// An apply would change a backing service that another directory created and uses.
    #[error("The service '{app}' belongs to the directory '{directory}', which gives it other settings")]
    ForeignService {
        /// The service.
        app: AppId,
        /// The name of the directory that owns it.
        directory: String,
    },
    /// A backing service would start on data that it may be unable to read.
    #[error(
        "App '{app}' cannot become {to} in place, because it has the data of {}. To move the data: 1. stop the apps \
         that write to it; 2. run `ekiden data snapshot {app}`; 3. run `ekiden app remove {app} --wait`, which retains \
         the volume; 4. add `data: {app}` to the service in `use`, and deploy again",
        .from.as_deref().unwrap_or("an app that `use` did not create")
    )]
    ServiceVersion {
        /// The service.
        app: AppId,
        /// Its type and major version, or `None` if it is an ordinary app.
        from: Option<String>,
        /// The requested type and major version.
        to: String,
    },
    /// A database would get an image that sorts text differently.
    #[error(
        "Service '{app}' cannot change from {from} to {to} in place: their C libraries have different sort orders, so \
         its indexes would miss rows"
    )]
    SortOrder {
        app: AppId,
        /// The image that wrote the data.
        from: String,
        /// The requested image.
        to: String,
    },
    /// An app uses the secret.
    #[error(
        "App '{app}' uses the secret '{path}', or could roll back to a version that does: change or remove the app \
         first"
    )]
    SecretUsed {
        /// The first app that uses it.
        app: AppId,
        /// The secret.
        path: PathId,
    },
    /// The limit on the number or size of secrets is reached.
    #[error(
        "the limit of {SECRETS_MAX} secrets, or on their total size, is reached: remove one with `ekiden secret \
             rm`"
    )]
    TooManySecrets,
    /// No such run policy.
    #[error("No run policy exists for '{path}': run `ekiden policy list` to list policies")]
    NoRunPolicy {
        /// The policy's path.
        path: PathId,
    },
    /// A different release has this name.
    #[error("release {name} of '{project}' already exists for another commit: see `ekiden release list`")]
    ReleaseExists {
        /// The project's group.
        project: PathId,
        /// The release's name.
        name: String,
    },
    /// The run policy limit is reached.
    #[error("the limit of {RUN_POLICIES_MAX} run policies is reached: remove one with `ekiden policy rm`")]
    TooManyRunPolicies,
    /// The change violates run policies.
    #[error("{}", PolicyViolation::list(.0))]
    PolicyViolations(Vec<PolicyViolation>),
    /// No such environment.
    #[error("Environment '{path}' does not exist: run `ekiden env list` to list environments")]
    NoEnvironment {
        /// The environment.
        path: PathId,
    },
    /// The requested environment is invalid for this path.
    #[error("cannot use '{path}' for this environment: {why}")]
    InvalidEnvironment {
        path: PathId,
        /// The problem and the fix.
        why: String,
    },
    /// The environment limit is reached.
    #[error("the limit of {ENVIRONMENTS_MAX} environments is reached: remove one with `ekiden env remove`")]
    TooManyEnvironments,
    /// Apps reference services that cannot be resolved.
    #[error("{}", UnresolvedService::list(.0))]
    UnresolvedServices(Vec<UnresolvedService>),
    /// An app calls others by name, and a node has no gateway that provides the names.
    #[error("app '{app}' {why}, or set `requireServiceNames: false` if the app does not need them")]
    NoServiceNames { app: AppId, why: String },
    /// An app with `autoscale.min: 0` has no route and no service address.
    #[error(
        "app '{app}' has `autoscale.min: 0`, but no request could wake it: give it a port with an `ingress` route or a \
         service address, and run `ekiden gateway`; or set `autoscale.min` to at least 1"
    )]
    CannotWake { app: AppId },
    /// No such server.
    #[error("server {member} does not exist: run `ekiden server list` to list servers")]
    NoMember {
        /// The server.
        member: u64,
    },
    /// The server with this ID was removed.
    #[error("server {member} was removed, and IDs are not reused: join it as a new server")]
    FormerMember {
        /// The server.
        member: u64,
    },
    /// The server's disk lacks entries that it acknowledged.
    #[error(
        "server {member} has lost its data, including entries that it acknowledged, so it cannot rejoin with this \
         ID. Run `ekiden server remove {member}`, empty its data directory and join it as a new server with `ekiden \
         server join-token server`"
    )]
    LostDisk {
        /// The server.
        member: u64,
    },
    /// Removing the server would lose the quorum.
    #[error(
        "removing server {member} would lose the quorum, because these are unresponsive: {unresponsive}. Start or remove \
         them first"
    )]
    NoQuorum {
        /// The server.
        member: u64,
        /// The unresponsive servers, as a comma-separated list.
        unresponsive: String,
    },
    /// The last server cannot be removed.
    #[error("cannot remove the last server: it holds the only copy of the cluster state")]
    LastMember,
    /// The server limit is reached.
    #[error("the limit of {MEMBERS_MAX} servers is reached: remove one first")]
    TooManyMembers,
    /// The command needs a newer format version than the cluster has enabled.
    #[error(
        "this requires a newer format version: upgrade all servers (see `ekiden server list`) and unset \
         `pin_format_version` on each"
    )]
    FormatNotEnabled,
    /// The entry has no effect, such as a repeated report or an outdated plan.
    #[error("nothing to do")]
    NoChange,
}

/// The details of an authorization failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccessDenied {
    /// The token's name.
    pub name: String,
    /// The token's role.
    pub role: Role,
    /// The token's scope.
    pub scope: PathId,
    /// The required role.
    pub needs: Role,
    /// The path outside the scope, or `None` if the role is insufficient.
    pub path: Option<PathId>,
}

impl fmt::Display for AccessDenied {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, role, scope, needs, path } = self;
        match path {
            None => write!(f, "'{name}' has the role {role} on '{scope}', but this requires the role {needs}"),
            Some(path) if path.is_root() => {
                write!(f, "'{name}' has the role {role} on '{scope}', but this requires access to '/'")
            }
            Some(path) => write!(f, "'{name}' has the role {role} on '{scope}', which does not include '{path}'"),
        }
    }
}

/// A violated rule of a run policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PolicyViolation {
    /// The policy's path.
    pub path: PathId,
    /// The rule's name in the API.
    pub rule: &'static str,
    /// The violation and the allowed values.
    pub why: String,
}

impl PolicyViolation {
    /// Maximum number listed in a message.
    const MAX_LISTED: usize = 20;

    fn list(all: &[Self]) -> String {
        let reported: Vec<String> = all.iter().take(Self::MAX_LISTED).map(ToString::to_string).collect();
        let more = if all.len() > Self::MAX_LISTED {
            format!("; and {} more", all.len() - Self::MAX_LISTED)
        } else {
            String::new()
        };
        format!(
            "{}{more}. An admin of the enclosing group can change the policy: see `ekiden policy show`",
            reported.join("; ")
        )
    }
}

impl fmt::Display for PolicyViolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { path, rule, why } = self;
        write!(f, "rule '{rule}' of the run policy for '{path}' is violated: {why}")
    }
}

/// A service reference that cannot be resolved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnresolvedService {
    pub app: AppId,
    /// The name in the reference.
    pub name: String,
    /// The problem and the fix.
    pub why: String,
}

impl UnresolvedService {
    /// Maximum number listed in a message.
    const MAX_LISTED: usize = 20;

    fn list(all: &[Self]) -> String {
        let reported = all.iter().take(Self::MAX_LISTED);
        let reported: Vec<String> = reported
            .map(|Self { app, name, why }| format!("app '{app}' references '${{service.{name}}}': {why}"))
            .collect();
        let more = if all.len() > Self::MAX_LISTED {
            format!("; and {} more", all.len() - Self::MAX_LISTED)
        } else {
            String::new()
        };
        format!("{}{more}", reported.join("; "))
    }
}

/// An object that an apply may not change, because another environment has it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForeignObject {
    pub object: ObjectId,
    /// The other environment, or empty if the object was applied without one.
    pub owner: String,
    /// The environment of the apply, or empty.
    pub applied: String,
}

impl fmt::Display for ForeignObject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const SEPARATE: &str = "Give each environment its own `project`, and keep its secrets under that project";
        let Self { object, owner, applied } = self;
        write!(f, "The {} '{}' ", object.kind.name(), object.path)?;
        match (owner.as_str(), applied.as_str()) {
            (_, "") => write!(
                f,
                "belongs to the environment '{owner}', so an apply without an environment cannot change or use it. Pass \
                 `--env {owner}`."
            ),
            ("", _) => write!(
                f,
                "was applied without an environment, so the environment '{applied}' cannot change it. {SEPARATE}. If \
                 '{applied}' is meant to replace what was applied without an environment, pass `--adopt` once."
            ),
            _ => write!(f, "belongs to the environment '{owner}', so '{applied}' cannot change it. {SEPARATE}."),
        }
    }
}

/// Another user's lock, or a pin, that blocks a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockConflict {
    /// The path that would have changed.
    pub path: PathId,
    pub lock: Arc<Lock>,
    /// When it expires, in wall-clock time, if ever.
    pub until: Option<Timestamp>,
}

impl fmt::Display for LockConflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { path, lock, until } = self;
        let Lock { owner, reason, link, since, .. } = &**lock;
        match lock.pinned {
            Some(version) => write!(f, "'{path}' is pinned to version {version} by {owner} since {since}")?,
            None => write!(f, "'{path}' is locked by {owner} since {since}")?,
        }
        if lock.path != *path {
            write!(f, ", as part of '{}'", lock.path)?;
        }
        if let Some(until) = until {
            write!(f, ", until {until}")?;
        }
        if !reason.is_empty() {
            write!(f, ": {reason}")?;
        }
        if !link.is_empty() {
            write!(f, " ({link})")?;
        }
        let at = &lock.path;
        match lock.pinned {
            Some(_) => write!(f, ". Run `ekiden unpin {at}` to allow changes"),
            None => write!(f, ". Ask {owner}, wait, or break the lock: `ekiden unlock {at} --break REASON`"),
        }
    }
}

/// Two apps with the same Consul service name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedService {
    /// The app being changed.
    pub app: AppId,
    /// The service name.
    pub service: String,
    /// The other app.
    pub other: AppId,
}
