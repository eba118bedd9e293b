//! The cluster's state, and what can be asked of it.

pub(crate) mod access;
pub mod capacity;
pub mod comparison;
pub(crate) mod environments;
pub(crate) mod external;
pub mod layers;
pub mod level;
pub mod line;
mod lookups;
pub(crate) mod needed_images;
pub(crate) mod older;
pub(crate) mod release_jobs;
pub mod rollback;
pub(crate) mod roster;
pub(crate) mod run_policies;
pub mod secrets;
pub(crate) mod services;
mod tally;
pub(crate) mod volumes;

use crate::work;
use capacity::Capacity;
use external::External;
use imbl::{OrdMap, OrdSet, Vector};
pub(crate) use lookups::Lookups;
use model::catalog::service_names;
use model::protocol::Assignment;
use model::{
    Answered, App, AppId, AppSpec, AppVersion, ClusterId, Comparison, Deployment, DeploymentId, Environment, Gap, Goal,
    Grave, Group, GroupSpec, Instance, InstanceId, Lock, LockId, Member, Moment, Node, NodeId, PathId, PerfReport,
    PodCommand, Policy, Release, Reservation, Revoked, RunPolicy, RunSpec, Secret, Settings, Shared, StopReason, Sum,
    Timestamp, Token, Trust, Version,
};
use serde::{Deserialize, Serialize};
use services::Services;
use std::collections::BTreeMap;
use std::sync::Arc;

pub use tally::{Part, Tally};

/// From the polite to the hard stop signal where an app does not say, milliseconds; Mesos' own default.
pub const KILL_GRACE_MS: u64 = 3_000;

/// The label by which an app says how long a new instance must live before it counts, in seconds.
pub const MIN_LIVE_LABEL: &str = "EKIDEN_MIN_LIVE";

/// The label by which an app says after how many failed health checks in a row an instance leaves discovery.
pub const LEAVE_AFTER_LABEL: &str = "EKIDEN_LEAVE_AFTER";

/// Everything the cluster knows. A clone is cheap and independent: a snapshot.
///
/// Changed only by [`State::apply`]. The encoded form is the content of raft snapshots; [`State::indexed`] must be
/// called on a decoded one.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct State {
    pub(crate) cluster: ClusterId,
    pub(crate) index: u64,
    pub(crate) time: Timestamp,
    /// Absent, that is 0, in what older programs wrote; see `older`.
    #[serde(default)]
    pub(crate) moment: Moment,
    /// The newest version that anything was given: none is given twice, and none before it, whatever the clocks say.
    #[serde(default)]
    pub(crate) newest_version: Version,
    pub apps: OrdMap<AppId, Arc<App>>,
    pub(crate) instances: OrdMap<InstanceId, Arc<Instance>>,
    pub(crate) nodes: OrdMap<NodeId, Arc<Node>>,
    pub(crate) deployments: OrdMap<DeploymentId, Arc<Deployment>>,
    /// Those of them that are under way.
    pub(crate) active: OrdSet<DeploymentId>,
    /// The groups that somebody made, and those removed since the oldest kept version of the tree.
    pub(crate) groups: OrdMap<PathId, Arc<Group>>,
    /// The kept versions of the tree of groups and apps, oldest first; each deployment that changes it makes one.
    pub(crate) tree: OrdSet<Version>,
    /// Apps that were deleted since the oldest kept version of the tree, by name and by when.
    pub graves: OrdMap<AppId, OrdMap<Version, Arc<Grave>>>,
    pub(crate) reservations: OrdMap<InstanceId, Arc<Reservation>>,
    pub settings: Settings,
    /// How many ports of wanted versions have this service port.
    pub(crate) service_ports: OrdMap<u16, u32>,
    /// Where the search for the next free service port starts.
    pub(crate) next_service_port: u16,
    /// When something last went from a group that is there, of what is no longer remembered: its version does not fall
    /// behind that.
    #[serde(default)]
    pub(crate) removals: OrdMap<PathId, Version>,
    /// What came of requests that are carried out once, by the entry that did it: the oldest first.
    #[serde(default)]
    pub(crate) answered: OrdMap<u64, Answered>,
    /// What is locked and pinned.
    #[serde(default)]
    pub(crate) locks: OrdMap<LockId, Arc<Lock>>,
    /// What may be written, as [`State::level`] has it; 0 where no member has said what it reads.
    #[serde(default, skip_serializing_if = "model::is_none_yet")]
    pub(crate) level: u32,
    /// Who belongs to the control plane; nobody where its founders have not said so yet.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) members: OrdMap<u64, Member>,
    /// Who did.
    #[serde(default, skip_serializing_if = "OrdSet::is_empty")]
    pub(crate) former_members: OrdSet<u64>,
    /// The highest number that a member was given.
    #[serde(default, skip_serializing_if = "model::is_none_yet")]
    pub(crate) last_member: u64,
    /// What each member's program reads, by its id.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) readers: OrdMap<u64, u32>,
    /// The agents whose certificates count no more.
    #[serde(default, skip_serializing_if = "model::is_none_yet")]
    pub(crate) revoked: Revoked,
    /// By what users are known; the sum of each token.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) tokens: OrdMap<Sum, Arc<Token>>,
    /// Values that apps have and nobody reads, by path.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) secrets: OrdMap<PathId, Arc<Secret>>,
    /// What apps may ask for, by group.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) run_policies: OrdMap<PathId, Arc<RunPolicy>>,
    /// Groups that go as a whole, by path. None lies in another.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) environments: OrdMap<PathId, Arc<Environment>>,
    /// What builds have made, by project: the newest last.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) releases: OrdMap<PathId, Vector<Arc<Release>>>,
    /// What comparisons have shown of apps' builds, by app: the newest last.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) perf_reports: OrdMap<PathId, Vector<Arc<PerfReport>>>,
    /// Whether all members have this state.
    #[serde(default, skip_serializing_if = "Comparison::is_none")]
    pub(crate) comparison: Comparison,
    /// The lost nodes that the breaker counts among the silent ones, however long ago they were lost.
    #[serde(default, skip_serializing_if = "OrdSet::is_empty")]
    pub(crate) lost_together: OrdSet<NodeId>,
    /// What the backups did not have from which the cluster was restored.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) gaps: Vec<Gap>,
    /// How many service ports of the range from which they are chosen are held; follows from `service_ports` and
    /// `settings`.
    #[serde(skip)]
    pub(crate) n_service_ports: usize,
    /// Free room by node, for placement; follows from `nodes`.
    #[serde(skip)]
    pub(crate) capacity: Capacity,
    /// Who has which external volume; follows from `apps`.
    #[serde(skip)]
    pub(crate) external: External,
    /// Few among many; follows from the rest.
    #[serde(skip)]
    pub(crate) lookups: Lookups,
    /// Which apps are found under which name; follows from `apps`.
    #[serde(skip)]
    pub(crate) services: Services,
}

impl PartialEq for State {
    /// Equal in all that is replicated.
    fn eq(&self, other: &Self) -> bool {
        (self.cluster, self.index, self.time) == (other.cluster, other.index, other.time)
            && (self.moment, self.newest_version) == (other.moment, other.newest_version)
            && self.apps == other.apps
            && self.instances == other.instances
            && (&self.nodes, &self.lost_together) == (&other.nodes, &other.lost_together)
            && self.deployments == other.deployments
            && self.active == other.active
            && (&self.groups, &self.tree, &self.graves) == (&other.groups, &other.tree, &other.graves)
            && self.reservations == other.reservations
            && self.settings == other.settings
            && self.service_ports == other.service_ports
            && self.next_service_port == other.next_service_port
            && self.removals == other.removals
            && self.answered == other.answered
            && self.locks == other.locks
            && (&self.tokens, &self.secrets, &self.run_policies) == (&other.tokens, &other.secrets, &other.run_policies)
            && (&self.environments, &self.releases, &self.perf_reports)
                == (&other.environments, &other.releases, &other.perf_reports)
            && (&self.revoked, &self.comparison, &self.gaps) == (&other.revoked, &other.comparison, &other.gaps)
            && (self.level, &self.readers) == (other.level, &other.readers)
            && (&self.members, &self.former_members, self.last_member)
                == (&other.members, &other.former_members, other.last_member)
    }
}

impl State {
    /// A cluster that nobody has founded yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// Rebuilds what follows from the replicated parts; for a state that was just decoded.
    #[must_use]
    pub fn indexed(mut self) -> Self {
        self.take_over();
        self.apps = self.apps.iter().map(|(id, app)| (id.clone(), Arc::new(app.sharing()))).collect();
        self.capacity = Capacity::of(self.nodes.values().map(AsRef::as_ref));
        self.external = External::of(self.apps.values().map(AsRef::as_ref));
        self.lookups = Lookups::of(&self);
        self.count_chosen_service_ports();
        self.services = Services::of(self.apps.values().map(AsRef::as_ref));
        self.begin_standings();
        self
    }

    /// Takes note of an app that has another wanted definition, comes or goes.
    pub(crate) fn note_wanted(&mut self, before: Option<&AppSpec>, after: Option<&AppSpec>) {
        if !before.zip(after).is_some_and(|(before, after)| before.shares_all(after)) {
            self.external.replace(before, after);
            self.services.replace(before, after);
        }
    }

    /// The cluster's name; `ClusterId(0)` before it was founded.
    pub const fn cluster(&self) -> ClusterId {
        self.cluster
    }

    /// Who belongs to the control plane, by number; nobody where its founders have not said so yet.
    pub const fn members(&self) -> &OrdMap<u64, Member> {
        &self.members
    }

    /// The number of who becomes a member next. None: its founders have not said yet who they are.
    pub fn next_member(&self) -> Option<u64> {
        (!self.members.is_empty()).then_some(self.last_member + 1)
    }

    /// Whether there was such a member, which was removed.
    pub fn is_former_member(&self, id: u64) -> bool {
        self.former_members.contains(&id)
    }

    /// Whether an agent's certificate counts no more that says `since` which entry it is taken in.
    pub fn is_revoked(&self, agent: u64, since: u64) -> bool {
        self.revoked.has(agent, since)
    }

    /// The last applied entry.
    pub const fn index(&self) -> u64 {
        self.index
    }

    /// The last applied entry's time by the members' wall clocks: for people, never to count by. It may go back.
    pub const fn time(&self) -> Timestamp {
        self.time
    }

    /// The last applied entry's moment: what every delay and every deadline is counted by. It never goes back.
    pub const fn moment(&self) -> Moment {
        self.moment
    }

    /// What clocks show at `now`, which is later than the last applied entry.
    pub const fn clock(&self, now: Moment) -> Timestamp {
        self.time.plus_ms(now.since_ms(self.moment))
    }

    /// Every app, by id; also those that are being removed.
    pub fn apps(&self) -> impl DoubleEndedIterator<Item = &Arc<App>> {
        self.apps.values()
    }

    /// How many apps there are.
    pub fn n_apps(&self) -> usize {
        self.apps.len()
    }

    /// One app; also one that is being removed.
    pub fn app(&self, id: &AppId) -> Option<&Arc<App>> {
        self.apps.get(id)
    }

    /// The app that users see under this id: there and not being removed.
    pub fn live_app(&self, id: &AppId) -> Option<&Arc<App>> {
        self.apps.get(id).filter(|it| !it.removing)
    }

    /// Every instance, oldest first; also ended ones that were not yet confirmed removed.
    pub fn instances(&self) -> impl DoubleEndedIterator<Item = &Arc<Instance>> {
        self.instances.values()
    }

    /// How many instances there are.
    pub fn n_instances(&self) -> usize {
        self.instances.len()
    }

    /// One instance.
    pub fn instance(&self, id: InstanceId) -> Option<&Arc<Instance>> {
        self.instances.get(&id)
    }

    /// An app's instances, oldest first.
    pub fn instances_of<'a>(&'a self, app: &'a App) -> impl Iterator<Item = &'a Arc<Instance>> {
        app.instances.iter().inspect(|_| work::did(1)).filter_map(|it| self.instances.get(it))
    }

    /// A node's instances, oldest first.
    pub fn instances_on<'a>(&'a self, node: &'a Node) -> impl Iterator<Item = &'a Arc<Instance>> {
        node.instances.iter().inspect(|_| work::did(1)).filter_map(|it| self.instances.get(it))
    }

    /// Every node, by name.
    pub fn nodes(&self) -> impl Iterator<Item = &Arc<Node>> {
        self.nodes.values()
    }

    /// How many nodes there are.
    pub fn n_nodes(&self) -> usize {
        self.nodes.len()
    }

    /// One node.
    pub fn node(&self, id: &NodeId) -> Option<&Arc<Node>> {
        self.nodes.get(id)
    }

    /// When the next of the resting nodes has rested.
    pub(crate) fn next_trial(&self, now: Moment) -> Option<Moment> {
        let nodes = self.lookups.resting.iter().filter_map(|it| self.nodes.get(it));
        let rests = |it: &Arc<Node>| if let Trust::Rests(until) = it.trust(now) { Some(until) } else { None };
        nodes.filter_map(rests).min()
    }

    /// The kept releases of all projects, by project, the newest last.
    pub fn releases(&self) -> impl Iterator<Item = (&PathId, &Arc<Release>)> {
        self.releases.iter().flat_map(|(project, all)| all.iter().map(move |it| (project, it)))
    }

    /// What comparisons have shown, by app, the newest last.
    pub fn perf_reports(&self) -> impl Iterator<Item = (&PathId, &Arc<PerfReport>)> {
        self.perf_reports.iter().flat_map(|(app, all)| all.iter().map(move |it| (app, it)))
    }

    /// A release of a project.
    pub fn release(&self, project: &PathId, name: &str) -> Option<&Arc<Release>> {
        self.releases.get(project)?.iter().find(|it| it.name == name)
    }

    /// Every deployment that is under way or still remembered, oldest first.
    pub fn deployments(&self) -> impl DoubleEndedIterator<Item = &Arc<Deployment>> {
        self.deployments.values()
    }

    /// One deployment.
    pub fn deployment(&self, id: DeploymentId) -> Option<&Arc<Deployment>> {
        self.deployments.get(&id)
    }

    /// The deployments that are under way, oldest first.
    pub fn active_deployments(&self) -> impl Iterator<Item = &Arc<Deployment>> {
        self.active.iter().filter_map(|it| self.deployments.get(it))
    }

    /// How many deployments are under way.
    pub fn n_active_deployments(&self) -> usize {
        self.active.len()
    }

    /// When a deployment has failed if nothing comes closer till then, as [`Deployment::due`] has it; a job that it runs has
    /// all the time that the job may take.
    pub fn fails_at(&self, deployment: &Deployment) -> Option<Moment> {
        let due = deployment.due()?;
        let runs = deployment.changes.iter().filter(|(_, it)| it.runs && !it.settled);
        let tries = runs.filter_map(|(id, _)| {
            let app = self.apps.get(id)?;
            app.overdue_at(self.instances.get(&app.run()?.instance?)?)
        });
        Some(tries.map(|it| it.plus_ms(deployment.deadline_ms)).fold(due, Moment::max))
    }

    /// What a deployment does to an app, while it holds it.
    pub fn change_of(&self, app: &App) -> Option<&model::Change> {
        self.deployments.get(&app.deployment?)?.changes.get(&app.id)
    }

    /// The apps inside a group, at any depth, by id; also those that are being removed.
    pub fn apps_in(&self, group: &PathId) -> impl Iterator<Item = &Arc<App>> {
        let group = group.clone();
        self.apps.range(group.first_inside()..).map(|(_, it)| it).take_while(move |it| group.contains(it.id.as_str()))
    }

    /// The groups that somebody made and that are there, by path; not those that are only the path of an app.
    pub fn groups(&self) -> impl Iterator<Item = &Arc<Group>> {
        self.groups.values().filter(|it| it.current().is_some())
    }

    /// A group that somebody made, and that is there.
    pub fn group(&self, id: &PathId) -> Option<&Arc<Group>> {
        self.groups.get(id).filter(|it| it.current().is_some())
    }

    /// The groups inside a group, at any depth, that somebody made; also those that are remembered only.
    fn groups_in(&self, group: &PathId) -> impl Iterator<Item = &Arc<Group>> {
        let group = group.clone();
        let first = PathId::from(&group.first_inside());
        let there = self.groups.range(first..).map(|(_, it)| it);
        // The root is the first inside itself.
        there.skip_while(|it| it.id.is_root()).take_while(move |it| group.contains(it.id.as_str()))
    }

    /// Whether there is a group of this path: made by somebody, the path of one that is, or of an app.
    pub fn has_group(&self, id: &PathId) -> bool {
        let made_inside = || self.groups_in(id).any(|it| it.current().is_some());
        id.is_root() || self.group(id).is_some() || self.apps_in(id).any(|it| !it.removing) || made_inside()
    }

    /// The kept versions of the tree of groups and apps, oldest first.
    pub fn tree_versions(&self) -> impl DoubleEndedIterator<Item = Version> {
        self.tree.iter().copied()
    }

    /// Whether there was a group of this path at a version of the tree that is kept: made by somebody, the path of one
    /// that was, or of an app.
    pub fn had_group(&self, id: &PathId, version: Version) -> bool {
        let had_app = |it: &Arc<App>| self.was_there(it, version) && it.versions.get_prev(&version).is_some();
        let buried = || {
            let graves = self.graves.range(id.first_inside()..).take_while(|(app, _)| id.contains(app.as_str()));
            graves.into_iter().any(|(_, it)| buried_at(it, version).is_some())
        };
        self.tree.contains(&version)
            && (id.is_root()
                || self.groups_at(id, version).next().is_some()
                || self.apps_in(id).any(had_app)
                || buried())
    }

    /// The apps inside a group as they were at a version of the tree.
    pub fn apps_at(&self, group: &PathId, version: Version) -> Vec<Arc<AppVersion>> {
        let mut then: BTreeMap<AppId, Arc<AppVersion>> = BTreeMap::new();
        let graves = self.graves.range(group.first_inside()..);
        for (app, graves) in graves.take_while(|(app, _)| group.contains(app.as_str())) {
            if let Some(it) = buried_at(graves, version) {
                then.insert(app.clone(), Arc::clone(it));
            }
        }
        for app in self.apps_in(group) {
            if let Some((_, it)) = app.versions.get_prev(&version).filter(|_| self.was_there(app, version)) {
                then.insert(app.id.clone(), Arc::clone(it));
            }
        }
        then.into_values().collect()
    }

    /// Whether an app that has not gone yet had not been removed at a version of the tree.
    fn was_there(&self, app: &App, version: Version) -> bool {
        self.removed_in(app).is_none_or(|it| version < it)
    }

    /// When something last went from a group, of what is no longer remembered.
    pub fn last_removal(&self, group: &PathId) -> Option<Version> {
        self.removals.get(group).copied()
    }

    /// What was removed from inside a group, and in which version of the tree, as far as that is remembered.
    pub fn removals_in(&self, group: &PathId) -> impl Iterator<Item = (PathId, Version)> {
        let inside = group.clone();
        let graves =
            self.graves.range(group.first_inside()..).take_while(move |(app, _)| inside.contains(app.as_str()));
        let buried = graves.filter_map(|(app, it)| Some((PathId::from(app), it.get_max()?.0)));
        let going = self.apps_in(group).filter_map(|it| Some((PathId::from(&it.id), self.removed_in(it)?)));
        let groups = self.groups_in(group).filter(|it| it.current().is_none());
        let groups = groups.filter_map(|it| Some((it.id.clone(), it.versions.get_max()?.0)));
        buried.chain(going).chain(groups)
    }

    /// The version of the tree from which on an app that is still being removed is not there.
    fn removed_in(&self, app: &App) -> Option<Version> {
        self.deployment(app.deployment.filter(|_| app.removing)?).map(|it| it.version)
    }

    /// The groups that somebody had made by a version of the tree, this one or inside it, as they were then.
    pub fn groups_at(&self, group: &PathId, version: Version) -> impl Iterator<Item = (&PathId, &GroupSpec)> {
        let around = self.groups.get(group).into_iter().chain(self.groups_in(group));
        around.filter_map(move |it| Some((&it.id, it.at(version)?)))
    }

    /// Every reservation, oldest first.
    pub fn reservations(&self) -> impl Iterator<Item = &Arc<Reservation>> {
        self.reservations.values()
    }

    /// One reservation.
    pub fn reservation(&self, id: InstanceId) -> Option<&Arc<Reservation>> {
        self.reservations.get(&id)
    }

    /// The reservations on a node whose volumes are to be destroyed now.
    pub fn doomed_on<'a>(&'a self, node: &'a Node) -> impl Iterator<Item = InstanceId> + 'a {
        let doomed = |it: &&Arc<Reservation>| it.doomed && it.holder.is_none();
        node.reservations.iter().filter_map(|it| self.reservations.get(it)).filter(doomed).map(|it| it.id)
    }

    /// Every lock and every pin in force, oldest first.
    pub fn locks(&self) -> impl Iterator<Item = &Arc<Lock>> {
        self.locks.values().filter(|it| it.holds(self.moment))
    }

    /// A lock or a pin that is in force.
    pub fn lock(&self, id: LockId) -> Option<&Arc<Lock>> {
        self.locks.get(&id).filter(|it| it.holds(self.moment))
    }

    /// The locks and pins in force on an app, a pod or a group, and on the groups around it.
    pub fn locks_over(&self, path: &PathId) -> impl Iterator<Item = &Arc<Lock>> {
        let around = (!self.locks.is_empty()).then(|| std::iter::once(path.clone()).chain(path.ancestors()));
        around.into_iter().flatten().flat_map(|it| self.lookups.locks_at(&it)).filter_map(|it| self.lock(it))
    }

    /// The pin of an app or a pod.
    pub fn pin(&self, app: &AppId) -> Option<&Arc<Lock>> {
        self.locks_over(&PathId::from(app)).find(|it| it.pinned.is_some())
    }

    /// What the operator has set.
    pub const fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Whether an instance's node was given up: it may run or not, and counts as neither.
    pub fn is_unreachable(&self, instance: &Instance) -> bool {
        !self.lookups.lost.is_empty() && self.lookups.lost.contains(&instance.node)
    }

    /// Whether another instance is to take an instance's place elsewhere, because its node is drained or somebody has
    /// told it to move: not one whose volumes are there, nor a job's, which ends by itself.
    pub fn is_to_move(&self, instance: &Instance) -> bool {
        let drains = !self.lookups.draining.is_empty() && self.lookups.draining.contains(&instance.node);
        let is_job = || self.apps.get(&instance.app).is_some_and(|it| it.is_job());
        (drains || instance.moves) && instance.reservation.is_none() && !self.is_unreachable(instance) && !is_job()
    }

    /// Those that were told to move, and have not been told to end yet.
    pub fn moving(&self) -> impl Iterator<Item = InstanceId> {
        let kinds = self.apps.keys().flat_map(|it| self.kinds(it));
        kinds.filter(|(_, _, one)| one.moves && one.is_wanted()).flat_map(|(_, members, _)| members.ids()).copied()
    }

    /// Why whoever looks for an instance may not find it: it should be in Consul, which its node's agent cannot tell, and
    /// updates wait for that. Absent: all is well, or does not matter.
    pub fn hidden_by(&self, app: &App, instance: &Instance) -> Option<&str> {
        let is_mute = !self.lookups.mute.is_empty() && self.lookups.mute.contains(&instance.node);
        let is_to_be_found = || !service_names(&app.aim().unwrap_or(&app.current).spec).is_empty();
        let hides = self.settings.wait_for_consul && is_mute && is_to_be_found();
        self.nodes.get(&instance.node).filter(|_| hides)?.mute.as_deref()
    }

    /// The definition an instance runs: of the version it was launched with, with the newest policy for it; absent
    /// once the app is gone.
    pub fn spec_of(&self, instance: &Instance) -> Option<Arc<AppSpec>> {
        let app = self.apps.get(&instance.app)?;
        let launched = app.versions.get(&instance.run)?;
        let AppSpec { id, instances, run, policy: _ } = &launched.spec;
        let policy = app.followed_by(instance)?.spec.policy.clone();
        Some(Arc::new(AppSpec { id: id.clone(), instances: *instances, run: self.told(run), policy }))
    }

    /// What agents are told to run: with an image also where none is named, and with addresses for names of services.
    pub(crate) fn told(&self, run: &Shared<RunSpec>) -> Shared<RunSpec> {
        let mut run = run.clone();
        if !run.addresses.is_empty() {
            run.put_addresses();
        }
        if run.image.is_empty() || run.pod.is_some() {
            self.add_command_image(&mut run);
        }
        run
    }

    /// Gives an image to what names none. Nobody chose it for its entrypoint: what was said is the whole command.
    fn add_command_image(&self, run: &mut RunSpec) {
        for container in run.pod.iter_mut().flat_map(|it| &mut it.containers).filter(|it| it.image.is_empty()) {
            container.image.clone_from(&self.settings.command_image);
            if let Some(PodCommand::Argv { override_entrypoint, .. }) = &mut container.command {
                *override_entrypoint = true;
            }
        }
        if run.image.is_empty() {
            run.image.clone_from(&self.settings.command_image);
            if run.cmd.is_none() && !run.args.is_empty() {
                run.parameters.push(("entrypoint".to_owned(), run.args.remove(0)));
            }
        }
    }

    /// How long a new instance of this policy must have lived before it counts, milliseconds.
    pub fn min_live_ms(&self, policy: &Policy) -> u64 {
        let label = policy.labels.get(MIN_LIVE_LABEL).and_then(|it| it.parse::<u64>().ok());
        label.map_or(self.settings.min_live_ms, |it| it.saturating_mul(1000))
    }

    /// After how many failures of a health check in a row an instance of this policy leaves discovery.
    pub fn leave_after(&self, policy: &Policy) -> u32 {
        let label = policy.labels.get(LEAVE_AFTER_LABEL).and_then(|it| it.parse().ok());
        label.unwrap_or(self.settings.leave_after).max(1)
    }

    /// From the polite to the hard stop signal for an instance, milliseconds: what its app says now. Who asked for an
    /// end that is under way once more has no more patience than the default's.
    pub fn kill_grace_ms(&self, instance: &Instance) -> u64 {
        let given = self.apps.get(&instance.app).and_then(|it| it.current.spec.policy.kill_grace_ms);
        let grace_ms = given.unwrap_or(KILL_GRACE_MS);
        if instance.hurried { grace_ms.min(KILL_GRACE_MS) } else { grace_ms }
    }

    /// Whether an instance is to end now. One that was replaced because its node was lost, and that serves when the node
    /// is back, ends only when as many others serve as shall (INV-F7).
    pub fn ends(&self, instance: &Instance) -> bool {
        let is_needed = |app: &Arc<App>| {
            let serves = app.is_served_by(instance) && !self.is_unreachable(instance);
            let Tally { new, old, .. } = self.tally(app);
            // Where successors are still to be placed, or an update has room for so many only, those that go make it.
            let n_there = new.staged + new.running + old.staged + old.running;
            let are_placed = !app.is_turning() && n_there >= app.n_wanted();
            serves && are_placed && new.serving + old.serving < app.n_wanted()
        };
        match instance.goal {
            Goal::Run => false,
            Goal::Stop(StopReason::Lost) => !self.live_app(&instance.app).is_some_and(is_needed),
            Goal::Stop(_) => true,
        }
    }

    /// Those of an app's instances that were replaced while their nodes were lost, and whose nodes are back: of these
    /// [`State::ends`] depends on others.
    pub fn returned(&self, app: &AppId) -> impl Iterator<Item = &Arc<Instance>> {
        let is_back = |it: &Instance| it.goal == Goal::Stop(StopReason::Lost) && !self.is_unreachable(it);
        let kinds = self.kinds(app).filter(move |it| is_back(it.2));
        kinds.flat_map(|it| it.1.ids()).filter_map(|it| self.instances.get(it))
    }

    /// What an instance's agent shall do.
    pub fn assignment(&self, instance: &Instance) -> Assignment {
        let stop = self.ends(instance);
        let followed = self.apps.get(&instance.app).and_then(|it| it.followed_by(instance));
        let policy = followed.map(|it| &it.spec.policy);
        Assignment {
            instance: instance.id,
            app: instance.app.clone(),
            version: instance.version,
            ports: instance.ports.clone(),
            stop,
            started: instance.is_running() || instance.has_ended(),
            kill_grace_ms: self.kill_grace_ms(instance),
            min_live_ms: policy.map_or(0, |it| self.min_live_ms(it)),
            leave_after: policy.map_or(1, |it| self.leave_after(it)),
            reservation: instance.reservation,
            policy: followed.map_or_else(Version::default, |it| it.configured),
            spec: if stop { None } else { self.spec_of(instance).map(|it| self.with_import(instance, it)) },
            secrets: BTreeMap::new(),
        }
    }
}

/// What a deleted app was at a version of the tree, if it was there.
fn buried_at(graves: &OrdMap<Version, Arc<Grave>>, version: Version) -> Option<&Arc<AppVersion>> {
    let (_, grave) = graves.iter().find(|(removed, _)| **removed > version)?;
    grave.versions.get_prev(&version).map(|(_, it)| it)
}
