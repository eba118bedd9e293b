//! What can be asked of the cluster: the content of the replicated log.

use crate::event::Event;
pub use crate::rejected::{Barred, Guard, Misnamed, Refusal, Rejected, SharedService};
use model::protocol::Observation;
use model::{
    AppId, AppSpec, Asker, Closeness, ClusterId, CordonTerms, DeploymentId, EnvironmentTerms, GroupUpdate, InstanceId,
    Lock, LockId, LockTerms, Member, Moment, NodeDescription, NodeId, Once, PathId, PerfReport, Provenance, Release,
    RunPolicy, Sealed, Settings, StopReason, Stranger, Sum, Timestamp, TokenTerms, Version, VolumeChange,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// One entry of the log, as every member applies it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Its place in the log. Not part of the encoded entry: raft knows it.
    #[serde(skip)]
    pub index: u64,
    /// When the leader proposed it, by the members' wall clocks.
    pub time: Timestamp,
    /// When the leader proposed it, in the cluster's own time. `apply` takes the later of this and the last entry's.
    #[serde(default)]
    pub moment: Moment,
    /// Who asked.
    pub principal: Principal,
    /// What was asked.
    pub command: Command,
}

/// Who asked for a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Principal {
    /// The control plane itself: plans and liveness.
    Leader,
    /// A node's agent.
    Agent(NodeId),
    /// A member of the control plane, for itself.
    Member(u64),
    /// A user of the API.
    User {
        /// Where the request came from.
        address: String,
        /// Who it is; empty where nobody says so. A claim, where there is no token.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        name: String,
        /// By which token it is known, where there are any: the name is its then.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        token: Option<Sum>,
    },
}

impl Principal {
    /// A user's name has no more characters.
    pub const NAME_CHARS_MAX: usize = 64;

    /// A user who does not say who it is.
    pub fn at(address: impl Into<String>) -> Self {
        Self::named(address, "")
    }

    /// A user who says who it is, and has no token.
    pub fn named(address: impl Into<String>, name: impl Into<String>) -> Self {
        Self::User { address: address.into(), name: name.into(), token: None }
    }

    /// Whether a user may have this name: up to [`Self::NAME_CHARS_MAX`] characters that can be seen, and single spaces
    /// between them.
    pub fn is_name(text: &str) -> bool {
        let is_seen = |it: char| matches!(it, '"' | '\'' | '\\') || it.escape_debug().len() == 1;
        (1..=Self::NAME_CHARS_MAX).contains(&text.chars().count())
            && text.split(' ').all(|it| !it.is_empty() && it.chars().all(is_seen))
    }

    /// Whom to name to people: a user's name, or the address where it has none.
    pub fn who(&self) -> &str {
        match self {
            Self::Leader | Self::Member(_) => "ekiden",
            Self::Agent(node) => node.as_str(),
            Self::User { address, name, .. } if name.is_empty() => address,
            Self::User { name, .. } => name,
        }
    }

    /// Who asked, as it is kept with what came of it.
    pub fn asker(&self) -> Asker {
        match self {
            Self::Leader | Self::Member(_) => Asker::default(),
            Self::Agent(node) => Asker { address: node.to_string(), ..Asker::default() },
            Self::User { address, name, .. } => Asker { address: address.clone(), name: name.clone() },
        }
    }
}

/// A change of the cluster. The only way to change anything.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Gives the cluster its name; the first leader's first entry. Ignored when it has one.
    Found {
        /// 48 random bits.
        cluster: ClusterId,
    },
    /// Takes what the operator has set.
    Configure {
        /// All of it.
        settings: Settings,
    },
    /// Creates or changes apps, in one deployment.
    PutApps {
        /// Each app with the condition on what is there.
        apps: Vec<(AppSpec, Expect)>,
        /// Take over from deployments that hold one of the apps.
        force: bool,
    },
    /// Sets how many instances apps shall have, in one deployment; all else of them stays as it is.
    ScaleApps {
        /// Each app with its number.
        apps: Vec<Scaling>,
        /// Take over from deployments that hold one of the apps.
        force: bool,
    },
    /// Replaces all instances of an app by new ones of the same content.
    RestartApp {
        /// Which app.
        app: AppId,
        /// Take over from a deployment that holds it.
        force: bool,
    },
    /// Deletes an app.
    RemoveApp {
        /// Which app.
        app: AppId,
        /// Take over from a deployment that holds it.
        force: bool,
    },
    /// Gives an app the definition again that it had at one of its versions; it keeps its number of instances.
    RestoreApp {
        /// Which app or pod.
        app: AppId,
        /// Which version.
        version: Version,
        /// Pin it there.
        pin: Option<LockTerms>,
        /// Take over from a deployment that holds it.
        force: bool,
    },
    /// Restores earlier definitions of several apps in one deployment. Each keeps its number of instances.
    RestoreApps {
        /// Each app with the version to restore.
        apps: Vec<(AppId, Version)>,
        /// Pin the apps to those versions.
        pin: Option<LockTerms>,
        /// Take over from deployments that hold one of the apps.
        force: bool,
    },
    /// Creates or changes a group and what is in it, in one deployment.
    PutGroup {
        /// Its new content.
        update: GroupUpdate,
        /// There must be no such group.
        absent: bool,
        /// Take over from deployments that hold one of its apps.
        force: bool,
    },
    /// Multiplies the instances of every app in a group.
    ScaleGroup {
        /// Which group.
        group: PathId,
        /// By how much, parts per million; the product is rounded up.
        factor_ppm: u64,
        /// Take over from deployments that hold one of its apps.
        force: bool,
    },
    /// Makes a group what it was at a version of the tree.
    RestoreGroup {
        /// Which group.
        group: PathId,
        /// Which version.
        version: Version,
        /// Take over from deployments that hold one of its apps.
        force: bool,
    },
    /// Deletes a group and what is in it; the root group only becomes empty.
    RemoveGroup {
        /// Which group.
        group: PathId,
        /// Take over from deployments that hold one of its apps.
        force: bool,
    },
    /// Ends a deployment by a new one that reverts its changes.
    RollBack {
        /// Which deployment.
        deployment: DeploymentId,
    },
    /// Ends a deployment where it stands.
    Cancel {
        /// Which deployment.
        deployment: DeploymentId,
    },
    /// Creates or changes apps for somebody who waits for the end, in one deployment.
    Deploy {
        /// All of it.
        order: Box<Order>,
    },
    /// Makes a group an environment, or has one go on for longer, and creates or changes apps in it, in one deployment.
    PutEnvironment {
        /// The group. One that is there and is no environment is not taken over.
        path: PathId,
        /// What is said of it.
        terms: EnvironmentTerms,
        /// The apps; perhaps none.
        order: Box<Order>,
    },
    /// Keeps a release of a project.
    AddRelease {
        /// The project's group.
        project: PathId,
        /// The release.
        release: Box<Release>,
    },
    /// Keeps what a comparison has shown of an app's build.
    AddPerfReport {
        /// The app; it need not be there.
        app: PathId,
        /// The report.
        report: Box<PerfReport>,
    },
    /// Ends an environment: nothing of it is left.
    EndEnvironment {
        /// Which one.
        path: PathId,
    },
    /// Holds a deployment where it is.
    Pause {
        /// Which deployment.
        deployment: DeploymentId,
    },
    /// Lets a deployment that is paused go on.
    Continue {
        /// Which deployment.
        deployment: DeploymentId,
    },
    /// Kills instances. Without `scale`, others take their places.
    Kill {
        /// Which ones; unknown and already stopping ones are passed over.
        instances: Vec<InstanceId>,
        /// Also lower the apps' wanted numbers by as many, in a deployment.
        scale: bool,
        /// With `scale`: take over from deployments that hold one of the apps.
        force: bool,
        /// Also destroy the volumes of resident ones.
        wipe: bool,
    },
    /// Removes or restores persistent volumes, or starts or cancels an import.
    ChangeVolumes {
        /// The change.
        change: VolumeChange,
    },
    /// Ends an app's launch delay.
    ResetBackoff {
        /// Which app.
        app: AppId,
    },
    /// Locks an app, a pod, or a group and everything in it: others change nothing there. Extends the lock that who asks
    /// has there.
    Lock {
        /// What.
        path: PathId,
        /// Why, and for how long.
        terms: LockTerms,
    },
    /// Pins an app or a pod to the version that it has: its definition stays until it is unpinned.
    Pin {
        /// Which one.
        app: AppId,
        /// Why, and for how long.
        terms: LockTerms,
    },
    /// Ends a lock or a pin.
    Unlock {
        /// Which one.
        lock: LockId,
        /// Why it is ended although it is somebody else's; absent: only who has it ends it. A pin is nobody's.
        broken: Option<String>,
    },
    /// A user runs a command inside of a container: nothing changes, and everybody can learn of it.
    Enter {
        /// Which instance.
        instance: InstanceId,
        /// The command line, as far as it is kept.
        command: String,
    },
    /// Makes a token, or another one for who has one. The first one is its owner's who looks after all others.
    AddToken {
        /// What it is to be.
        terms: TokenTerms,
    },
    /// Ends whatever tokens somebody has, those of his logins too: he may do nothing any more.
    RevokeToken {
        /// Whose.
        name: String,
    },
    /// Ends the login by which this is asked for.
    LogOut {
        /// Also all others of the same person.
        everywhere: bool,
    },
    /// Gives a secret a value, or another one.
    SetSecret {
        /// Which secret.
        path: PathId,
        /// The value.
        sealed: Sealed,
        /// Give it to the apps that have the secret at once, by new instances; they have the one from before otherwise, until
        /// they are deployed or restarted.
        restart: bool,
        /// With `restart`: take over from deployments that hold one of them.
        force: bool,
    },
    /// Forgets a secret that no app has, with all its values.
    RemoveSecret {
        /// Which one.
        path: PathId,
    },
    /// Says what apps of a group may ask for, and how much they may take together.
    SetRunPolicy {
        /// Which group, with all in it; or an app, or a pod.
        path: PathId,
        /// What they may; absent: whatever the groups around it allow.
        policy: Option<Box<RunPolicy>>,
    },
    /// Has members compare the states that they have right after this entry.
    Compare {},
    /// A member says what its state was.
    Compared {
        /// Which member.
        member: u64,
        /// After which entry.
        index: u64,
        /// The beginning of the SHA-256 of the state as a snapshot has it.
        sum: Sum,
    },
    /// A member says which formats its program reads.
    Announce {
        /// Which member.
        member: u64,
        /// The level, with all before it.
        level: u32,
    },
    /// A number is given to somebody who is to be a member.
    InviteMember {
        /// The number: the next one that nobody had.
        member: u64,
    },
    /// Members come, or are reached elsewhere. The first that lead say so of all that they began with.
    AddMembers {
        /// Each with its id.
        members: BTreeMap<u64, Member>,
    },
    /// A member goes for good.
    RemoveMember {
        /// Which one.
        member: u64,
    },
    /// An agent that is there gets a certificate anew, by an invitation: those from before count no more.
    Revoke {
        /// Its identity.
        agent: u64,
    },
    /// All members read the formats of this level: they may be written from now on.
    Raise {
        /// The level.
        level: u32,
    },
    /// An agent introduced its node; also brings a lost node back.
    Register {
        /// The node.
        node: NodeDescription,
    },
    /// A node's agent was not heard of for too long.
    Lose {
        /// The node.
        node: NodeId,
    },
    /// The breaker counts these lost nodes among the silent ones, however long ago they were lost: the next leader is to do so too.
    Hold {
        /// The nodes; none when that is over.
        lost: BTreeSet<NodeId>,
    },
    /// A node's agent says whether new instances would start, and would be found.
    Degrade {
        /// The node.
        node: NodeId,
        /// Why they would not start; absent when all is well again.
        reason: Option<String>,
        /// Why they would not be found, as [`crate::Node::mute`] has it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        mute: Option<String>,
        /// How wrong its machine's clock is, as [`crate::Node::clock`] has it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        clock: Option<String>,
    },
    /// Closes a node for new instances, and may have the others move away; or opens it.
    Cordon {
        /// The node.
        node: NodeId,
        /// What is said of it; absent: it is open again.
        terms: Option<CordonTerms>,
    },
    /// Has instances move to nodes that are better for them, where their successors serve first. Who was told so before, and
    /// is none of these, stays: with none of them nothing moves any more.
    Move {
        /// Which ones; those that cannot are passed over.
        instances: Vec<InstanceId>,
    },
    /// Forgets a lost node and all that was on it.
    RemoveNode {
        /// The node.
        node: NodeId,
    },
    /// The containers on a node's engine that its agent has no assignment for: all of them.
    FindStrangers {
        /// The agent's node.
        node: NodeId,
        /// The containers.
        strangers: Vec<Stranger>,
    },
    /// Ends and removes containers that no assignment covers.
    RemoveOrphans {
        /// Whose containers.
        instances: Vec<InstanceId>,
    },
    /// Makes containers that no assignment covers instances of their app again, as they run.
    AdoptOrphans {
        /// The app, which may be gone.
        app: AppId,
        /// The containers, by what they run.
        adoptions: Vec<Adoption>,
    },
    /// What an agent saw of its instances.
    Report {
        /// The agent's node.
        node: NodeId,
        /// What it saw; each replaces what was known.
        observations: Vec<Observation>,
        /// Reservations whose volumes it has destroyed, as it was told to.
        destroyed: Vec<InstanceId>,
    },
    /// The next steps of the leader's plan; each is checked again and taken or passed over.
    Execute {
        /// The steps, in order.
        steps: Vec<Step>,
    },
}

impl Command {
    /// Whether users may ask for it; the rest is for leaders and agents to ask.
    pub const fn is_a_users(&self) -> bool {
        match self {
            Self::PutApps { .. }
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
            | Self::PutEnvironment { .. }
            | Self::EndEnvironment { .. }
            | Self::Pause { .. }
            | Self::Continue { .. }
            | Self::Kill { .. }
            | Self::ChangeVolumes { .. }
            | Self::ResetBackoff { .. }
            | Self::Lock { .. }
            | Self::Pin { .. }
            | Self::Unlock { .. }
            | Self::Enter { .. }
            | Self::AddToken { .. }
            | Self::RevokeToken { .. }
            | Self::LogOut { .. }
            | Self::SetSecret { .. }
            | Self::RemoveSecret { .. }
            | Self::SetRunPolicy { .. }
            | Self::AddRelease { .. }
            | Self::AddPerfReport { .. }
            | Self::Cordon { .. }
            | Self::Move { .. }
            | Self::RemoveNode { .. }
            | Self::RemoveMember { .. }
            | Self::RemoveOrphans { .. }
            | Self::AdoptOrphans { .. } => true,
            Self::Found { .. }
            | Self::Configure { .. }
            | Self::Announce { .. }
            | Self::Compare {}
            | Self::Compared { .. }
            | Self::InviteMember { .. }
            | Self::AddMembers { .. }
            | Self::Revoke { .. }
            | Self::Raise { .. }
            | Self::Register { .. }
            | Self::Lose { .. }
            | Self::Hold { .. }
            | Self::Degrade { .. }
            | Self::FindStrangers { .. }
            | Self::Report { .. }
            | Self::Execute { .. } => false,
        }
    }
}

/// A condition on what is there when an app is put.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Expect {
    /// None: create or change.
    Any,
    /// There must be no such app.
    Absent,
    /// The app's wanted version must be this one: nothing changed since it was read.
    Version(Version),
}

/// A change of apps by somebody who asks once, and wants to know how it ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    /// Each app with the condition on what is there.
    pub apps: Vec<(AppSpec, Expect)>,
    /// Take over from deployments that hold one of the apps.
    pub force: bool,
    /// By what it is known when it comes again: it is carried out once.
    pub once: Option<Once>,
    /// How it is to be carried out.
    pub terms: Terms,
}

/// How a deployment is to be carried out, and where it comes from.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terms {
    /// How long it may go without progress, milliseconds; 0: for ever. Absent: as its apps and the operator say.
    #[serde(default)]
    pub deadline_ms: Option<u64>,
    /// Whether it is rolled back when it has failed. Absent: as its apps and the operator say.
    #[serde(default)]
    pub rolls_back: Option<bool>,
    /// What it was made of; who asked is said by the entry.
    #[serde(default)]
    pub provenance: Provenance,
}

/// Containers of one app that run the same, and that no assignment covers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Adoption {
    /// The newest of the app's versions that their agents were told of.
    pub version: Version,
    /// What they run, and by which policy.
    pub spec: AppSpec,
    /// The containers.
    pub orphans: Vec<Adopted>,
}

/// A container that is to be an instance again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Adopted {
    /// The node whose agent remembers it.
    pub node: NodeId,
    /// Its host ports, in the order of the app's ports that want one.
    pub ports: Vec<u16>,
    /// The reservation whose volumes it has, where it is resident.
    pub reservation: Option<InstanceId>,
    /// Which instance it is, and how its agent sees it.
    pub seen: Observation,
}

/// How many instances an app shall have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scaling {
    /// Which app.
    pub app: AppId,
    /// So many.
    pub instances: u32,
    /// The condition on what is there.
    pub expect: Expect,
}

/// One step of a plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// Place a new instance of the app's wanted version.
    Launch {
        /// Which app.
        app: AppId,
        /// The app's wanted version that was planned with: another by now makes the step void.
        version: Version,
        /// Where.
        node: NodeId,
        /// The host ports, one for each of the app's ports that wants one.
        ports: Vec<u16>,
        /// The reservation to take, where the app is resident and has one free.
        reservation: Option<InstanceId>,
    },
    /// End an instance and remove its container.
    Stop {
        /// Which one.
        instance: InstanceId,
        /// Why.
        reason: StopReason,
    },
    /// Judge a running instance by the health checks of the app's wanted version from now on.
    Follow {
        /// Which one.
        instance: InstanceId,
        /// The app's wanted version that was planned with: another by now makes the step void.
        version: Version,
    },
    /// One app of a deployment is as wanted.
    Settle {
        /// Which deployment.
        deployment: DeploymentId,
        /// Which app of it.
        app: AppId,
    },
    /// A deployment came closer to its end.
    Progress {
        /// Which deployment.
        deployment: DeploymentId,
        /// By which of its apps.
        app: AppId,
        /// How close that one is now.
        closeness: Closeness,
    },
    /// A deployment made no progress until its deadline.
    Expire {
        /// Which deployment.
        deployment: DeploymentId,
        /// What it waits for, for people.
        reason: String,
    },
    /// A lock's time is over.
    Unlock {
        /// Which one.
        lock: LockId,
    },
    /// An environment's time has come: to end, to have that announced, or to sleep.
    EndEnvironment {
        /// Which one.
        path: PathId,
    },
    /// A retained volume has expired.
    ExpireVolume {
        /// The volume.
        volume: InstanceId,
    },
    /// A node was closed for a time that is over.
    Uncordon {
        /// Which one.
        node: NodeId,
    },
    /// It is time for a run of a job.
    Tick {
        /// Which one.
        app: AppId,
        /// The time of its schedule.
        at: Timestamp,
    },
    /// No node is much better for an instance that was told to move: it stays where it is.
    Stay {
        /// Which one.
        instance: InstanceId,
    },
    /// No node takes an instance that an app misses.
    Decline {
        /// Which app.
        app: AppId,
        /// The app's wanted version that was planned with: another by now makes the step void.
        version: Version,
        /// Why not, for people.
        reason: String,
    },
}

impl Step {
    /// What the names of fields, the numbers and the ids of a step take in the log, at most.
    pub(crate) const FRAME_BYTES: usize = 160;

    /// What the end of an instance takes, at most.
    pub(crate) const STOP_BYTES: usize = 96;

    /// What a host port takes.
    pub(crate) const PORT_BYTES: usize = 3;

    /// So many bytes it has at most in the log.
    pub fn bytes_max(&self) -> usize {
        let texts = match self {
            Self::Launch { app, node, ports, .. } => {
                app.as_str().len() + node.as_str().len() + ports.len() * Self::PORT_BYTES
            }
            Self::Settle { app, .. } | Self::Progress { app, .. } | Self::Tick { app, .. } => app.as_str().len(),
            Self::Expire { reason, .. } => reason.len(),
            Self::Decline { app, reason, .. } => app.as_str().len() + reason.len(),
            Self::Stop { .. } => return Self::STOP_BYTES,
            Self::Uncordon { node } => node.as_str().len(),
            Self::EndEnvironment { path } => path.as_str().len(),
            Self::Follow { .. } | Self::Unlock { .. } | Self::Stay { .. } | Self::ExpireVolume { .. } => 0,
        };
        Self::FRAME_BYTES + texts
    }
}

/// What an accepted entry did.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Applied {
    /// The entry's index.
    pub index: u64,
    /// The version of what was put, removed or restarted.
    pub version: Option<Version>,
    /// The deployment that carries the change out.
    pub deployment: Option<DeploymentId>,
    /// It was carried out before: this is the answer to the first request of its name.
    pub repeated: bool,
    /// The instances that a kill took.
    pub killed: Vec<InstanceId>,
    /// The lock or the pin that was taken.
    pub lock: Option<Arc<Lock>>,
    /// Apps that came to a name in Consul that another app has as well.
    pub shared_services: Vec<SharedService>,
    /// Apps whose new instances do not get the data that the user may expect.
    pub volume_notices: Vec<(AppId, VolumeNotice)>,
    /// What happened, in order.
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
    fn a_name_is_what_people_can_read() {
        for name in ["anna", "Jörg Müller", "github-actions[bot]", "o'neil@example.com", "山田", &"x".repeat(64)] {
            assert!(Principal::is_name(name), "{name:?}");
        }
        for text in ["", " ", " anna", "anna ", "a  b", "a\nb", "a\u{202e}b", "a\u{1b}[2J", "a\u{a0}b", &"x".repeat(65)]
        {
            assert!(!Principal::is_name(text), "{text:?}");
        }
        assert_eq!(Principal::at("10.0.0.1").who(), "10.0.0.1");
        assert_eq!(Principal::named("10.0.0.1", "anna").who(), "anna");
    }
}
