//! Why something that is asked of the cluster changes nothing.

use model::{
    AppId, DeploymentId, ENVIRONMENTS_MAX, InstanceId, LOGINS_MAX, Lock, LockId, MEMBERS_MAX, NodeId, PathId,
    RUN_POLICIES_MAX, Role, SECRETS_MAX, TOKENS_MAX, Timestamp, Version,
};
use std::fmt;
use std::sync::Arc;

/// Why an entry changed nothing: an answer, the same on every member.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Rejected {
    /// No such app.
    #[error("App '{app}' does not exist")]
    NoApp {
        /// Which.
        app: AppId,
    },
    /// No such deployment, or it has ended.
    #[error("DeploymentPlan {deployment} does not exist")]
    NoDeployment {
        /// Which.
        deployment: DeploymentId,
    },
    /// No such instance, or it does not run.
    #[error("instance {instance} does not run")]
    NotRunning {
        /// Which.
        instance: InstanceId,
    },
    /// No such node.
    #[error("Node '{node}' does not exist")]
    NoNode {
        /// Which.
        node: NodeId,
    },
    /// There is an app of this name already.
    #[error("An app with id [{app}] already exists.")]
    Exists {
        /// Which.
        app: AppId,
    },
    /// One app's path would lie inside another's.
    #[error(
        "App '{app}' cannot be created: its path lies inside, or around, that of app '{other}'. Choose another id."
    )]
    Nested {
        /// The new one.
        app: AppId,
        /// The one that is there.
        other: AppId,
    },
    /// The app was changed since it was read.
    #[error("App '{app}' was changed meanwhile: its version is not the expected one. Read it again and repeat.")]
    Changed {
        /// Which.
        app: AppId,
    },
    /// No such group.
    #[error("Group '{group}' does not exist")]
    NoGroup {
        /// Which.
        group: PathId,
    },
    /// There was no such group at that version.
    #[error("Group '{group}' does not exist in that version")]
    NoGroupVersion {
        /// Which.
        group: PathId,
    },
    /// There is a group of this name already.
    #[error("Group {group} is already created. Use PUT to change this group.")]
    GroupExists {
        /// Which.
        group: PathId,
    },
    /// An app has the path of a group, or a group that of an app.
    #[error("An app with the path {path} already exists.")]
    PathIsApp {
        /// Which.
        path: PathId,
    },
    /// What is there is a pod, and what is to come an app, or the other way about.
    #[error("'{path}' is {there}: an app and a pod cannot have the same path. Choose another id, or delete it first.")]
    OtherKind {
        /// Which.
        path: PathId,
        /// What is there.
        there: &'static str,
    },
    /// A group has the path of an app.
    #[error("'{path}' is a group: an app and a group cannot have the same path. Choose another id.")]
    PathIsGroup {
        /// Which.
        path: PathId,
    },
    /// Apps depend on each other in a circle.
    #[error("Dependency graph has cyclic dependencies.")]
    Cyclic,
    /// Too many apps would wait for each other.
    #[error(
        "The dependencies of app '{app}' are a chain of {length} apps that wait for each other, and at most {max} may: let it, or those that it depends on, depend on fewer."
    )]
    TooDeep {
        /// Who would wait for all others.
        app: AppId,
        /// How many they are, with it.
        length: u32,
        /// The limit.
        max: u32,
    },
    /// Volumes or what belongs to them would change, while instances hold them.
    #[error(
        "App '{app}' has persistent volumes: {what} cannot be changed. Create another app, or delete this one first."
    )]
    Resident {
        /// Which.
        app: AppId,
        /// What would change.
        what: &'static str,
    },
    /// Another app has an external volume of this name, and it is not shared.
    #[error("External volume '{volume}' is used by app '{app}' already, and is not shared.")]
    VolumeTaken {
        /// The volume's name.
        volume: String,
        /// Who has it.
        app: AppId,
    },
    /// No such persistent volume.
    #[error("volume {volume} does not exist; run `ekiden volume list` to see all volumes")]
    NoVolume {
        /// The volume.
        volume: InstanceId,
    },
    /// A change to persistent volumes is not possible in their current state. The text has the problem and the fix.
    #[error("{0}")]
    VolumeConflict(String),
    /// Another app is found under this name, and the operator wants one for each.
    #[error(
        "App '{}' would be found in Consul as '{}', as app '{}' is. Choose another id or port name, or name the service by the label 'consul'.",
        .0.app, .0.service, .0.other
    )]
    ServiceTaken(SharedService),
    /// Too many deployments are under way.
    #[error(
        "Max number ({max}) of running deployments is achieved. Wait for existing deployments to complete or cancel one using force=true parameter. You can increase max deployment number by using --max_running_deployments parameter"
    )]
    TooManyDeployments {
        /// The limit.
        max: u32,
    },
    /// Deployments under way hold an app.
    #[error(
        "App is locked by one or more deployments. Override with the option '?force=true'. View details at '/v2/deployments/<DEPLOYMENT_ID>'."
    )]
    Locked {
        /// Those deployments.
        deployments: Vec<DeploymentId>,
    },
    /// Another request had this name.
    #[error("this Idempotency-Key was used for another request, which deployment {deployment} carries out")]
    KeyTaken {
        /// What came of that.
        deployment: DeploymentId,
    },
    /// Somebody has locked it, or it is pinned.
    #[error("{0}")]
    Guarded(Guard),
    /// There is no such lock, or it has ended.
    #[error("There is no lock '{lock}': `ekiden locks` shows which there are")]
    NoLock {
        /// Which.
        lock: LockId,
    },
    /// There is nothing to lock.
    #[error("There is no app, pod or group '{path}'")]
    NoPath {
        /// Where.
        path: PathId,
    },
    /// There are as many locks as there may be.
    #[error("There are {max} locks already, and there may be no more: `ekiden unlock` ends one")]
    TooManyLocks {
        /// The limit.
        max: usize,
    },
    /// The app was never so, or it is forgotten.
    #[error("App '{app}' does not exist in version {version}")]
    NoAppVersion {
        /// Which.
        app: AppId,
        /// Which version.
        version: Version,
    },
    /// No service port is left to choose.
    #[error("All ports in the range of the setting 'service_ports' are already in use")]
    NoServicePort,
    /// Another agent has this name.
    #[error(
        "Node name '{node}' is taken: another agent, with another data directory, has it and is not lost. Give this agent another name, or stop the other one."
    )]
    NameTaken {
        /// Which name.
        node: NodeId,
    },
    /// No container of this instance is known as an orphan.
    #[error("There is no orphan '{instance}': `ekiden orphan list` shows which there are")]
    NoOrphan {
        /// Which.
        instance: InstanceId,
    },
    /// A container cannot be an instance again.
    #[error("orphan '{instance}' cannot be adopted: {why}. `ekiden orphan remove` ends it when its app runs otherwise")]
    Unadoptable {
        /// Which.
        instance: InstanceId,
        /// Why.
        why: String,
    },
    /// The node is not lost.
    #[error("Node '{node}' is not lost: stop its agent first, then remove it.")]
    NodeAlive {
        /// Which.
        node: NodeId,
    },
    /// Who asks is not known, or not any more.
    #[error("this needs a token, and the request has none, or one that is not good any more")]
    NoToken,
    /// The token of who asks does not allow it.
    #[error("{0}")]
    Forbidden(Box<Refusal>),
    /// Somebody has a token of this name.
    #[error("'{name}' has a token already: revoke it first, or have it replaced")]
    NameHasToken {
        /// Whose.
        name: String,
    },
    /// Nobody has a token of this name.
    #[error("'{name}' has no token: `ekiden token list` shows who has one")]
    NobodysToken {
        /// Whose.
        name: String,
    },
    /// There must always be somebody who can make tokens.
    #[error("there must be an admin's token for '/' that does not end: make that one first, and revoke it last")]
    NoMaster,
    /// There are as many tokens as there may be.
    #[error("there are {TOKENS_MAX} tokens, and there may be no more: `ekiden token revoke` ends one")]
    TooManyTokens,
    /// As many people are logged in as may be.
    #[error("there are {LOGINS_MAX} logins, and there may be no more: one that ends makes room")]
    TooManyLogins,
    /// No such secret.
    #[error("There is no secret '{path}': `ekiden secret list` shows which there are")]
    NoSecret {
        /// Which.
        path: PathId,
    },
    /// An app could not start for want of a secret.
    #[error(
        "App '{app}' has the secret '{path}', which is not there, or is for other groups: `ekiden secret set {path}` gives it a value"
    )]
    SecretMissing {
        /// The app.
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
        /// The app.
        app: AppId,
        /// The secret.
        path: PathId,
    },
    /// A release command cannot run, or has not succeeded.
    #[error("App '{app}' cannot be deployed: {why}")]
    ReleaseCommand {
        /// The app.
        app: AppId,
        /// The problem and its fix.
        why: String,
    },
    /// An app has the secret.
    #[error(
        "App '{app}' has the secret '{path}', or would go back to a version that has: change or remove the app first"
    )]
    SecretUsed {
        /// The first that has it.
        app: AppId,
        /// The secret.
        path: PathId,
    },
    /// There are as many secrets as there may be.
    #[error("there are {SECRETS_MAX} secrets, or their values are too long together: `ekiden secret rm` removes one")]
    TooManySecrets,
    /// No such run policy.
    #[error("There is no run policy for '{path}': `ekiden policy list` shows which there are")]
    NoRunPolicy {
        /// For which group.
        path: PathId,
    },
    /// There is another release of this name.
    #[error("there is a release {name} of '{project}' already, of another commit: `ekiden release list` shows it")]
    ReleaseExists {
        /// The project's group.
        project: PathId,
        /// The release's name.
        name: String,
    },
    /// There are as many run policies as there may be.
    #[error("there are {RUN_POLICIES_MAX} run policies, and there may be no more: `ekiden policy rm` removes one")]
    TooManyRunPolicies,
    /// Run policies do not allow it.
    #[error("{}", Barred::list(.0))]
    Barred(Vec<Barred>),
    /// No such environment.
    #[error("There is no environment '{path}': `ekiden env list` shows which there are")]
    NoEnvironment {
        /// Which.
        path: PathId,
    },
    /// A group cannot be an environment, or not this one.
    #[error("'{path}' cannot be this environment: {why}")]
    NoSuchEnvironment {
        /// Which.
        path: PathId,
        /// Why not, and what to do.
        why: String,
    },
    /// There are as many environments as there may be.
    #[error("there are {ENVIRONMENTS_MAX} environments, and there may be no more: `ekiden env remove` ends one")]
    TooManyEnvironments,
    /// Apps name services that cannot be looked up.
    #[error("{}", Misnamed::list(.0))]
    Misnamed(Vec<Misnamed>),
    /// No such member.
    #[error("there is no member {member}: `ekiden member list` shows which there are")]
    NoMember {
        /// Which.
        member: u64,
    },
    /// A member of this number was removed, with what it had on its disk.
    #[error("member {member} was removed, and its number is not given again: have it join under another one")]
    FormerMember {
        /// Which.
        member: u64,
    },
    /// What a member says it had acknowledged is not on its disk.
    #[error(
        "member {member} has lost its disk: what it acknowledged is not there any more, so it does not belong under this number. Remove it by `ekiden member remove {member}`, empty its data directory, and have it join as a new one: `ekiden server invite member`"
    )]
    LostDisk {
        /// Which.
        member: u64,
    },
    /// Without it the others could not go on.
    #[error(
        "without member {member} the others have no majority, because these are silent: {silent}. Start them, or remove them first"
    )]
    NoMajority {
        /// Which.
        member: u64,
        /// Who is not heard of, as `member 2, member 3`.
        silent: String,
    },
    /// Somebody has to be there.
    #[error("this is the only member: what it has, nobody else has")]
    LastMember,
    /// There are as many members as there may be.
    #[error("there are {MEMBERS_MAX} members, and there may be no more: remove one first")]
    TooManyMembers,
    /// Some members could not read it.
    #[error(
        "members of an earlier version could not read this: it is possible once all have the same version, which `ekiden member list` shows, and none has `hold_formats` set"
    )]
    NotYet,
    /// The entry says nothing new: a repeated report, a plan overtaken by events.
    #[error("nothing to do")]
    Nothing,
}

/// What a user's token does not allow.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// Whose token.
    pub name: String,
    /// What its owner may do …
    pub role: Role,
    /// … with what.
    pub scope: PathId,
    /// What is needed for this.
    pub needs: Role,
    /// What would have changed outside of the scope; absent: it is the role that does not do.
    pub path: Option<PathId>,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, role, scope, needs, path } = self;
        match path {
            None => write!(f, "'{name}' is {role} of '{scope}', and this needs the role {needs}"),
            Some(path) if path.is_root() => write!(f, "'{name}' is {role} of '{scope}', and this is for all of '/'"),
            Some(path) => write!(f, "'{name}' is {role} of '{scope}', and '{path}' is not in it"),
        }
    }
}

/// A rule of a run policy that a change would break.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Barred {
    /// For which group the policy is.
    pub path: PathId,
    /// The rule, by its name in the API.
    pub rule: &'static str,
    /// What breaks it, and what would not.
    pub why: String,
}

impl Barred {
    /// So many are told at once.
    const TOLD: usize = 20;

    fn list(all: &[Self]) -> String {
        let told: Vec<String> = all.iter().take(Self::TOLD).map(ToString::to_string).collect();
        let more =
            if all.len() > Self::TOLD { format!("; and {} more", all.len() - Self::TOLD) } else { String::new() };
        format!("{}{more}. An admin of what is around it can change that: `ekiden policy show`", told.join("; "))
    }
}

impl fmt::Display for Barred {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { path, rule, why } = self;
        write!(f, "the run policy of '{path}' forbids it by '{rule}': {why}")
    }
}

/// A service that an app names, and that has no address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Misnamed {
    /// The app.
    pub app: AppId,
    /// The name, as it stands between the brackets.
    pub name: String,
    /// Why it has none, and what to do.
    pub why: String,
}

impl Misnamed {
    /// So many are told at once.
    const TOLD: usize = 20;

    fn list(all: &[Self]) -> String {
        let told = all.iter().take(Self::TOLD);
        let told: Vec<String> =
            told.map(|Self { app, name, why }| format!("app '{app}' names '${{service.{name}}}': {why}")).collect();
        let more =
            if all.len() > Self::TOLD { format!("; and {} more", all.len() - Self::TOLD) } else { String::new() };
        format!("{}{more}", told.join("; "))
    }
}

/// What stands in the way of a change: a lock that somebody else has, or a pin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Guard {
    /// What would have changed.
    pub path: PathId,
    /// The lock.
    pub lock: Arc<Lock>,
    /// Until when it holds, on the calendar; absent: until somebody ends it.
    pub until: Option<Timestamp>,
}

impl fmt::Display for Guard {
    /// Who, why, until when, and what to do about it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { path, lock, until } = self;
        let Lock { owner, reason, link, since, .. } = &**lock;
        match lock.pinned {
            Some(version) => write!(f, "'{path}' is pinned to version {version} by {owner} since {since}")?,
            None => write!(f, "'{path}' is locked by {owner} since {since}")?,
        }
        if lock.path != *path {
            write!(f, ", as all of '{}'", lock.path)?;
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
            Some(_) => write!(f, ". `ekiden unpin {at}` lets it change again"),
            None => write!(f, ". Ask {owner}, wait, or break the lock: `ekiden unlock {at} --break REASON`"),
        }
    }
}

/// Two apps that are found under one name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedService {
    /// The one that was put.
    pub app: AppId,
    /// The name.
    pub service: String,
    /// The one that has it as well.
    pub other: AppId,
}
