//! The replicated cluster state and its queries.

pub(crate) mod access;
mod awaited_ports;
mod before_operations;
mod builds;
pub mod canaries;
pub(crate) mod canary_counts;
pub mod capacity;
pub mod certificates;
pub mod directories;
pub mod divergence;
mod domain;
pub(crate) mod environments;
pub(crate) mod external_volumes;
pub mod format_version;
mod image_pulls;
mod inherited_guards;
pub(crate) mod instance_index;
pub mod layers;
mod lookups;
pub(crate) mod missing_volumes;
pub(crate) mod names;
pub(crate) mod needed_images;
pub(crate) mod operations;
pub(crate) mod release_jobs;
pub mod replicas;
pub mod restore;
mod returned;
pub mod rollback;
mod route_options;
pub mod routes;
pub(crate) mod run_policies;
pub mod secrets;
pub(crate) mod services;
pub mod shared_volumes;
mod sleep;
pub mod stored_images;
mod tally;
pub(crate) mod upgrade;
pub(crate) mod volumes;
pub mod wait_queue;

use crate::work;
use capacity::CapacityIndex;
use external_volumes::ExternalVolumeIndex;
use imbl::{OrdMap, OrdSet, Vector};
pub(crate) use lookups::Lookups;
use model::catalog::service_names;
use model::gateway::GatewayInfo;
use model::protocol::Assignment;
use model::{
    App, AppId, AppSpec, AppVersion, ClusterId, ClusterTime, Comparison, CompletedRequest, Deployment, DeploymentId,
    Environment, Gap, Group, GroupSpec, Hash128, Instance, InstanceId, Lock, LockId, Member, Node, NodeId, PathId,
    PerfReport, PodCommand, Policy, Release, Reservation, RevocationList, RunPolicy, RunSpec, Secret, Settings, Shared,
    Timestamp, Token, Tombstone, Trust, Version,
};
use restore::Restore;
use routes::RouteIndex;
use serde::{Deserialize, Serialize};
use services::Services;
use std::collections::BTreeMap;
use std::sync::Arc;

pub use tally::{InstanceCounts, Tally};

/// Default time between the stop signal and the kill signal, in milliseconds. Matches Mesos.
pub const KILL_GRACE_MS: u64 = 3_000;

/// The whole cluster state. Clones are cheap, independent snapshots.
///
/// Only [`State::apply`] changes it. Raft snapshots contain its encoded form; call [`State::indexed`] after decoding.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct State {
    pub(crate) cluster: ClusterId,
    pub(crate) index: u64,
    pub(crate) time: Timestamp,
    /// Zero in state written by older versions; see `upgrade`.
    #[serde(default)]
    pub(crate) moment: ClusterTime,
    /// The newest version assigned so far. Versions strictly increase, even if clocks go back.
    #[serde(default)]
    pub(crate) newest_version: Version,
    pub(crate) apps: OrdMap<AppId, Arc<App>>,
    pub(crate) instances: OrdMap<InstanceId, Arc<Instance>>,
    pub(crate) nodes: OrdMap<NodeId, Arc<Node>>,
    pub(crate) deployments: OrdMap<DeploymentId, Arc<Deployment>>,
    /// The deployments in progress.
    pub(crate) active: OrdSet<DeploymentId>,
    /// The long-running changes that are in progress or have ended recently.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) operations: OrdMap<model::OperationId, Arc<model::Operation>>,
    /// Explicitly created groups, including those removed since the oldest retained tree version.
    pub(crate) groups: OrdMap<PathId, Arc<Group>>,
    /// The retained versions of the group tree, oldest first. Each deployment that changes the tree adds one.
    pub(crate) tree: OrdSet<Version>,
    /// Apps deleted since the oldest retained tree version, by ID and time of deletion.
    #[serde(rename = "graves")]
    pub(crate) tombstones: OrdMap<AppId, OrdMap<Version, Arc<Tombstone>>>,
    pub(crate) reservations: OrdMap<InstanceId, Arc<Reservation>>,
    /// The latest move of each app's volumes, if that is of a retained one.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) retained_moves: OrdMap<AppId, Arc<model::VolumeMove>>,
    pub(crate) settings: Settings,
    /// Reference counts of the service ports in desired versions.
    pub(crate) service_ports: OrdMap<u16, u32>,
    /// Where the search for the next free service port starts.
    pub(crate) next_service_port: u16,
    /// The latest pruned removal from each existing group, as a lower bound for the group's version.
    #[serde(default)]
    pub(crate) removals: OrdMap<PathId, Version>,
    /// Results of idempotent requests, by log index.
    #[serde(rename = "answered", default)]
    pub(crate) completed_requests: OrdMap<u64, CompletedRequest>,
    /// Locks and pins.
    #[serde(default)]
    pub(crate) locks: OrdMap<LockId, Arc<Lock>>,
    /// The format version for writes; see [`State::format_version`]. Zero until a server reports what it supports.
    #[serde(rename = "level", default, skip_serializing_if = "model::is_default")]
    pub(crate) format_version: u32,
    /// The control plane servers. Empty until the bootstrap servers have registered.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) members: OrdMap<u64, Member>,
    /// IDs of removed servers.
    #[serde(default, skip_serializing_if = "OrdSet::is_empty")]
    pub(crate) former_members: OrdSet<u64>,
    /// The highest server ID assigned so far.
    #[serde(default, skip_serializing_if = "model::is_default")]
    pub(crate) last_member: u64,
    /// The format version that each server supports, by server ID.
    #[serde(rename = "readers", default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) supported_formats: OrdMap<u64, u32>,
    /// Agents whose certificates are revoked.
    #[serde(default, skip_serializing_if = "model::is_default")]
    pub(crate) revoked: RevocationList,
    /// API tokens, by hash.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) tokens: OrdMap<Hash128, Arc<Token>>,
    /// Secrets, by path.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) secrets: OrdMap<PathId, Arc<Secret>>,
    /// Run policies, by group.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) run_policies: OrdMap<PathId, Arc<RunPolicy>>,
    /// The cluster settings.
    #[serde(default, skip_serializing_if = "model::is_default")]
    pub(crate) node_defaults: Arc<model::NodeDefaults>,
    /// The record of notifications, by channel name.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) ledgers: OrdMap<String, Arc<model::notification::Ledger>>,
    /// What each directory last applied, by object.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) applied_records: directories::AppliedRecords,
    /// The routes that a pruned app keeps until it is removed, although its replacement claims them.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) route_holders: OrdMap<String, AppId>,
    /// Groups that are removed as a unit, by path. They do not nest.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) environments: OrdMap<PathId, Arc<Environment>>,
    /// Releases by project, newest last.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) releases: OrdMap<PathId, Vector<Arc<Release>>>,
    /// Uploaded images, by name.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) images: OrdMap<String, Arc<model::StoredImage>>,
    /// Performance reports by app, newest last.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) perf_reports: OrdMap<PathId, Vector<Arc<PerfReport>>>,
    /// The nodes' gateways, by agent ID. A gateway may register before its node does.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) gateways: OrdMap<u64, GatewayInfo>,
    /// The agent IDs of the nodes whose gateways may receive the routes' private keys.
    #[serde(default, skip_serializing_if = "OrdSet::is_empty")]
    pub(crate) approved_edges: OrdSet<u64>,
    /// The routes' certificates, with the ACME accounts and orders.
    #[serde(default, skip_serializing_if = "model::is_default")]
    pub(crate) certificates: model::gateway::Certificates,
    /// The mutes by problem key. An expired one stays until the next change of a mute.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub(crate) mutes: OrdMap<String, model::Mute>,
    /// What the cluster and its apps have cost.
    #[serde(default, skip_serializing_if = "model::is_default")]
    pub(crate) costs: model::CostHistory,
    /// The consistency check of the servers' states.
    #[serde(default, skip_serializing_if = "Comparison::is_none")]
    pub(crate) comparison: Comparison,
    /// Lost nodes that the circuit breaker still counts as unresponsive, however long ago they were lost.
    #[serde(default, skip_serializing_if = "OrdSet::is_empty")]
    pub(crate) lost_together: OrdSet<NodeId>,
    /// Index ranges lost in restores from backups.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) gaps: Vec<Gap>,
    /// The IDs that the cluster had before it was rebuilt on new hosts, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) former_ids: Vec<ClusterId>,
    /// The progress of the latest restore from a backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) restore: Option<Arc<Restore>>,
    /// Secrets whose values are older than those of running instances, until they are set again.
    #[serde(default, skip_serializing_if = "OrdSet::is_empty")]
    pub(crate) changed_secrets: OrdSet<PathId>,
    /// Number of service ports in use within the dynamic range. Derived from `service_ports` and `settings`.
    #[serde(skip)]
    pub(crate) n_service_ports: usize,
    /// Free capacity per node, for placement. Derived from `nodes`.
    #[serde(skip)]
    pub(crate) capacity: CapacityIndex,
    /// Users of external volumes. Derived from `apps`.
    #[serde(skip)]
    pub(crate) external: ExternalVolumeIndex,
    /// Secondary indexes. Derived from the other fields.
    #[serde(skip)]
    pub(crate) lookups: Lookups,
    /// Apps by service name. Derived from `apps`.
    #[serde(skip)]
    pub(crate) services: Services,
    /// Claims to routes. Derived from `apps`, `environments` and `settings`. A scoped state keeps all of them.
    #[serde(skip)]
    pub(crate) routes: RouteIndex,
}

impl PartialEq for State {
    /// Compares only the replicated fields.
    fn eq(&self, other: &Self) -> bool {
        (self.cluster, self.index, self.time) == (other.cluster, other.index, other.time)
            && (self.moment, self.newest_version) == (other.moment, other.newest_version)
            && self.apps == other.apps
            && self.instances == other.instances
            && (&self.nodes, &self.lost_together) == (&other.nodes, &other.lost_together)
            && self.deployments == other.deployments
            && self.active == other.active
            && self.operations == other.operations
            && (&self.groups, &self.tree, &self.tombstones) == (&other.groups, &other.tree, &other.tombstones)
            && self.reservations == other.reservations
            && self.settings == other.settings
            && self.service_ports == other.service_ports
            && self.next_service_port == other.next_service_port
            && self.removals == other.removals
            && self.completed_requests == other.completed_requests
            && self.locks == other.locks
            && self.applied_records == other.applied_records
            && self.route_holders == other.route_holders
            && self.certificates == other.certificates
            && self.images == other.images
            && self.mutes == other.mutes
            && self.costs == other.costs
            && self.node_defaults == other.node_defaults
            && self.ledgers == other.ledgers
            && self.former_ids == other.former_ids
            && self.retained_moves == other.retained_moves
            && (&self.restore, &self.changed_secrets) == (&other.restore, &other.changed_secrets)
            && (&self.gateways, &self.approved_edges) == (&other.gateways, &other.approved_edges)
            && (&self.tokens, &self.secrets, &self.run_policies) == (&other.tokens, &other.secrets, &other.run_policies)
            && (&self.environments, &self.releases, &self.perf_reports)
                == (&other.environments, &other.releases, &other.perf_reports)
            && (&self.revoked, &self.comparison, &self.gaps) == (&other.revoked, &other.comparison, &other.gaps)
            && (self.format_version, &self.supported_formats) == (other.format_version, &other.supported_formats)
            && (&self.members, &self.former_members, self.last_member)
                == (&other.members, &other.former_members, other.last_member)
    }
}

impl State {
    /// Returns the state of a cluster that is not bootstrapped yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the cluster settings.
    pub const fn node_defaults(&self) -> &Arc<model::NodeDefaults> {
        &self.node_defaults
    }

    /// Returns a channel's record of notifications. A scoped state has no ledgers.
    pub fn ledger(&self, channel: &str) -> Option<&model::notification::Ledger> {
        self.ledgers.get(channel).map(AsRef::as_ref)
    }

    /// Rebuilds the derived fields of a decoded state.
    #[must_use]
    pub fn indexed(mut self) -> Self {
        self.upgrade_decoded();
        self.apps = self.apps.iter().map(|(id, app)| (id.clone(), Arc::new(app.deduplicated()))).collect();
        self.capacity = CapacityIndex::of(self.nodes.values().map(AsRef::as_ref));
        self.external = ExternalVolumeIndex::of(self.apps.values().map(AsRef::as_ref));
        self.lookups = Lookups::of(&self);
        self.count_chosen_service_ports();
        self.services = Services::of(self.apps.values().map(AsRef::as_ref));
        self.routes = RouteIndex::of(&self);
        self.init_status_histories();
        self
    }

    /// Updates the indexes for an added, changed or removed app definition.
    pub(crate) fn index_definition(&mut self, before: Option<&AppSpec>, after: Option<&AppSpec>) {
        self.index_routes(before, after);
        if !before.zip(after).is_some_and(|(before, after)| before.shares_all(after)) {
            self.external.replace(before, after);
            self.services.replace(before, after);
            self.lookups.put_definition(before, after);
        }
    }

    /// Returns the cluster ID, or `ClusterId(0)` before bootstrap.
    pub const fn cluster(&self) -> ClusterId {
        self.cluster
    }

    /// Returns the servers by ID. Empty until the bootstrap servers have registered.
    pub const fn members(&self) -> &OrdMap<u64, Member> {
        &self.members
    }

    /// Returns the ID for the next server, or `None` until the bootstrap servers have registered.
    pub fn next_member(&self) -> Option<u64> {
        (!self.members.is_empty()).then_some(self.last_member + 1)
    }

    /// Returns whether the server with this ID was removed.
    pub fn is_former_member(&self, id: u64) -> bool {
        self.former_members.contains(&id)
    }

    /// Returns whether an agent's certificate is revoked. `since` is the admission index in the certificate.
    pub fn is_revoked(&self, agent: u64, since: u64) -> bool {
        self.revoked.is_revoked(agent, since)
    }

    /// Returns the index of the last applied entry.
    pub const fn index(&self) -> u64 {
        self.index
    }

    /// Returns the wall-clock time of the last applied entry. It can go backwards, so do not time delays with it.
    pub const fn time(&self) -> Timestamp {
        self.time
    }

    /// Returns the monotonic cluster time of the last applied entry. All delays and deadlines use it.
    pub const fn moment(&self) -> ClusterTime {
        self.moment
    }

    /// Converts `now`, a cluster time after the last applied entry, to wall-clock time.
    pub const fn clock(&self, now: ClusterTime) -> Timestamp {
        self.time.plus_ms(now.since_ms(self.moment))
    }

    /// Returns all apps in ID order, including those being removed.
    pub fn apps(&self) -> impl DoubleEndedIterator<Item = &Arc<App>> {
        self.apps.values()
    }

    /// Returns the number of apps.
    pub fn n_apps(&self) -> usize {
        self.apps.len()
    }

    /// Returns an app, even if it is being removed.
    pub fn app(&self, id: &AppId) -> Option<&Arc<App>> {
        self.apps.get(id)
    }

    /// Returns an app, unless it is being removed.
    pub fn live_app(&self, id: &AppId) -> Option<&Arc<App>> {
        self.apps.get(id).filter(|it| !it.removing)
    }

    /// Returns all instances, oldest first, including exited ones whose removal is not confirmed yet.
    pub fn instances(&self) -> impl DoubleEndedIterator<Item = &Arc<Instance>> {
        self.instances.values()
    }

    /// Returns the number of instances.
    pub fn n_instances(&self) -> usize {
        self.instances.len()
    }

    /// Returns an instance.
    pub fn instance(&self, id: InstanceId) -> Option<&Arc<Instance>> {
        self.instances.get(&id)
    }

    /// Returns an app's instances, oldest first.
    pub fn instances_of<'a>(&'a self, app: &'a App) -> impl Iterator<Item = &'a Arc<Instance>> {
        app.instances.iter().inspect(|_| work::record(1)).filter_map(|it| self.instances.get(it))
    }

    /// Returns a node's instances, oldest first.
    pub fn instances_on<'a>(&'a self, node: &'a Node) -> impl Iterator<Item = &'a Arc<Instance>> {
        node.instances.iter().inspect(|_| work::record(1)).filter_map(|it| self.instances.get(it))
    }

    /// Returns all nodes, ordered by name.
    pub fn nodes(&self) -> impl Iterator<Item = &Arc<Node>> {
        self.nodes.values()
    }

    /// Returns the number of nodes.
    pub fn n_nodes(&self) -> usize {
        self.nodes.len()
    }

    /// Returns a node.
    pub fn node(&self, id: &NodeId) -> Option<&Arc<Node>> {
        self.nodes.get(id)
    }

    /// Returns when the next node cooldown ends.
    pub(crate) fn next_cooldown_end(&self, now: ClusterTime) -> Option<ClusterTime> {
        let nodes = self.lookups.in_cooldown.iter().filter_map(|it| self.nodes.get(it));
        let cooldowns = |it: &Arc<Node>| if let Trust::Cooldown(until) = it.trust(now) { Some(until) } else { None };
        nodes.filter_map(cooldowns).min()
    }

    /// Returns the retained releases by project, newest last.
    pub fn releases(&self) -> impl Iterator<Item = (&PathId, &Arc<Release>)> {
        self.releases.iter().flat_map(|(project, all)| all.iter().map(move |it| (project, it)))
    }

    /// Returns the performance reports by app, newest last.
    pub fn perf_reports(&self) -> impl Iterator<Item = (&PathId, &Arc<PerfReport>)> {
        self.perf_reports.iter().flat_map(|(app, all)| all.iter().map(move |it| (app, it)))
    }

    /// Returns a project's release by name.
    pub fn release(&self, project: &PathId, name: &str) -> Option<&Arc<Release>> {
        self.releases.get(project)?.iter().find(|it| it.name == name)
    }

    /// Returns all active and retained deployments, oldest first.
    pub fn deployments(&self) -> impl DoubleEndedIterator<Item = &Arc<Deployment>> {
        self.deployments.values()
    }

    /// Returns a deployment.
    pub fn deployment(&self, id: DeploymentId) -> Option<&Arc<Deployment>> {
        self.deployments.get(&id)
    }

    /// Returns the active deployments, oldest first.
    pub fn active_deployments(&self) -> impl Iterator<Item = &Arc<Deployment>> {
        self.active.iter().filter_map(|it| self.deployments.get(it))
    }

    /// Returns the number of active deployments.
    pub fn n_active_deployments(&self) -> usize {
        self.active.len()
    }

    /// Returns when a deployment fails unless it makes progress: [`Deployment::due`], extended by the timeout of any
    /// job that it is running.
    pub fn fails_at(&self, deployment: &Deployment) -> Option<ClusterTime> {
        let due = deployment.due().filter(|_| self.operations_in(deployment.id).all(|part| !part.is_waiting()))?;
        let runs = deployment.changes.iter().filter(|(_, it)| it.runs && !it.settled);
        let tries = runs.filter_map(|(id, _)| {
            let app = self.apps.get(id)?;
            app.overdue_at(self.instances.get(&app.run()?.instance?)?)
        });
        Some(tries.map(|it| it.plus_ms(deployment.deadline_ms)).fold(due, ClusterTime::max))
    }

    /// Returns the change that an app's active deployment makes to it.
    pub fn change_of(&self, app: &App) -> Option<&model::Change> {
        self.deployments.get(&app.deployment?)?.changes.get(&app.id)
    }

    /// Returns the apps in a group at any depth, in ID order, including those being removed.
    pub fn apps_in(&self, group: &PathId) -> impl Iterator<Item = &Arc<App>> {
        let group = group.clone();
        self.apps.range(group.first_inside()..).map(|(_, it)| it).take_while(move |it| group.contains(it.id.as_str()))
    }

    /// Returns the explicitly created groups in path order. Excludes groups that an app's path only implies.
    pub fn groups(&self) -> impl Iterator<Item = &Arc<Group>> {
        self.groups.values().filter(|it| it.current().is_some())
    }

    /// Returns an explicitly created group, if it exists.
    pub fn group(&self, id: &PathId) -> Option<&Arc<Group>> {
        self.groups.get(id).filter(|it| it.current().is_some())
    }

    /// Returns the explicitly created subgroups at any depth, including removed ones that are still retained.
    fn groups_in(&self, group: &PathId) -> impl Iterator<Item = &Arc<Group>> {
        let group = group.clone();
        let first = PathId::from(&group.first_inside());
        let there = self.groups.range(first..).map(|(_, it)| it);
        // The root's range starts with the root itself.
        there.skip_while(|it| it.id.is_root()).take_while(move |it| group.contains(it.id.as_str()))
    }

    /// Returns whether a group exists, explicitly or as an ancestor of a group or app.
    pub fn has_group(&self, id: &PathId) -> bool {
        let made_inside = || self.groups_in(id).any(|it| it.current().is_some());
        id.is_root() || self.group(id).is_some() || self.apps_in(id).any(|it| !it.removing) || made_inside()
    }

    /// Returns the retained versions of the group tree, oldest first.
    pub fn tree_versions(&self) -> impl DoubleEndedIterator<Item = Version> {
        self.tree.iter().copied()
    }

    /// Returns whether a group existed, explicitly or as an ancestor, at a retained tree version.
    pub fn had_group(&self, id: &PathId, version: Version) -> bool {
        let had_app = |it: &Arc<App>| self.existed_at(it, version) && it.versions.get_prev(&version).is_some();
        let buried = || {
            let tombstones =
                self.tombstones.range(id.first_inside()..).take_while(|(app, _)| id.contains(app.as_str()));
            tombstones.into_iter().any(|(_, it)| tombstone_at(it, version).is_some())
        };
        self.tree.contains(&version)
            && (id.is_root()
                || self.groups_at(id, version).next().is_some()
                || self.apps_in(id).any(had_app)
                || buried())
    }

    /// Returns a group's apps as of a tree version.
    pub fn apps_at(&self, group: &PathId, version: Version) -> Vec<Arc<AppVersion>> {
        let mut then: BTreeMap<AppId, Arc<AppVersion>> = BTreeMap::new();
        let tombstones = self.tombstones.range(group.first_inside()..);
        for (app, tombstones) in tombstones.take_while(|(app, _)| group.contains(app.as_str())) {
            if let Some(it) = tombstone_at(tombstones, version) {
                then.insert(app.clone(), Arc::clone(it));
            }
        }
        for app in self.apps_in(group) {
            if let Some((_, it)) = app.versions.get_prev(&version).filter(|_| self.existed_at(app, version)) {
                then.insert(app.id.clone(), Arc::clone(it));
            }
        }
        then.into_values().collect()
    }

    /// Returns whether the app's removal, if any, came after this tree version.
    fn existed_at(&self, app: &App, version: Version) -> bool {
        self.removed_in(app).is_none_or(|it| version < it)
    }

    /// Returns the version of the latest pruned removal from a group.
    pub fn last_removal(&self, group: &PathId) -> Option<Version> {
        self.removals.get(group).copied()
    }

    /// Returns the retained removals inside a group, each with its tree version.
    pub fn removals_in(&self, group: &PathId) -> impl Iterator<Item = (PathId, Version)> {
        let inside = group.clone();
        let tombstones =
            self.tombstones.range(group.first_inside()..).take_while(move |(app, _)| inside.contains(app.as_str()));
        let buried = tombstones.filter_map(|(app, it)| Some((PathId::from(app), it.get_max()?.0)));
        let going = self.apps_in(group).filter_map(|it| Some((PathId::from(&it.id), self.removed_in(it)?)));
        let groups = self.groups_in(group).filter(|it| it.current().is_none());
        let groups = groups.filter_map(|it| Some((it.id.clone(), it.versions.get_max()?.0)));
        buried.chain(going).chain(groups)
    }

    /// Returns the tree version that removed an app whose removal is still in progress.
    fn removed_in(&self, app: &App) -> Option<Version> {
        self.deployment(app.deployment.filter(|_| app.removing)?).map(|it| it.version)
    }

    /// Returns this group and its explicitly created subgroups as of a tree version.
    pub fn groups_at(&self, group: &PathId, version: Version) -> impl Iterator<Item = (&PathId, &GroupSpec)> {
        let around = self.groups.get(group).into_iter().chain(self.groups_in(group));
        around.filter_map(move |it| Some((&it.id, it.at(version)?)))
    }

    /// Returns all reservations, oldest first.
    pub fn reservations(&self) -> impl Iterator<Item = &Arc<Reservation>> {
        self.reservations.values()
    }

    /// Returns a reservation.
    pub fn reservation(&self, id: InstanceId) -> Option<&Arc<Reservation>> {
        self.reservations.get(&id)
    }

    /// Returns the reservations on a node whose volumes must be deleted now.
    pub fn pending_volume_deletes<'a>(&'a self, node: &'a Node) -> impl Iterator<Item = InstanceId> + 'a {
        let pending_removal = |it: &&Arc<Reservation>| it.pending_removal && !self.is_mounted(it);
        node.reservations.iter().filter_map(|it| self.reservations.get(it)).filter(pending_removal).map(|it| it.id)
    }

    /// Returns all active locks and pins, oldest first.
    pub fn locks(&self) -> impl Iterator<Item = &Arc<Lock>> {
        self.locks.values().filter(|it| it.is_live(self.moment))
    }

    /// Returns a lock or pin, if it is active.
    pub fn lock(&self, id: LockId) -> Option<&Arc<Lock>> {
        self.locks.get(&id).filter(|it| it.is_live(self.moment))
    }

    /// Returns the active locks and pins on a path and its ancestors.
    pub fn locks_over(&self, path: &PathId) -> impl Iterator<Item = &Arc<Lock>> {
        let around = (!self.locks.is_empty()).then(|| std::iter::once(path.clone()).chain(path.ancestors()));
        around.into_iter().flatten().flat_map(|it| self.lookups.locks_at(&it)).filter_map(|it| self.lock(it))
    }

    /// Returns the mutes that have not expired. A scoped state has none.
    pub fn mutes(&self, now: Timestamp) -> impl Iterator<Item = &model::Mute> {
        self.mutes.values().filter(move |mute| now < mute.until)
    }

    /// Returns the pin of an app or pod.
    pub fn pin(&self, app: &AppId) -> Option<&Arc<Lock>> {
        self.locks_over(&PathId::from(app)).find(|it| it.pinned.is_some())
    }

    /// Returns the cluster settings.
    pub const fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Replaces the settings and nothing else, for a snapshot file that stores some of them separately.
    #[must_use]
    pub fn with_settings(self, settings: Settings) -> Self {
        Self { settings, ..self }
    }

    /// Returns whether an instance's node is lost, so that its state is unknown.
    pub fn is_unreachable(&self, instance: &Instance) -> bool {
        !self.lookups.lost.is_empty() && self.lookups.lost.contains(&instance.node)
    }

    /// Returns whether an instance must move, because its node is draining or it is marked to move. Instances with
    /// local volumes stay, and jobs are left to finish.
    pub fn must_move(&self, instance: &Instance) -> bool {
        let drains = !self.lookups.draining.is_empty() && self.lookups.draining.contains(&instance.node);
        let is_job = || self.apps.get(&instance.app).is_some_and(|it| it.is_job());
        (drains || instance.moves) && !instance.has_local_volume() && !self.is_unreachable(instance) && !is_job()
    }

    /// Returns the instances that are marked to move and not yet stopping.
    pub fn moving(&self) -> impl Iterator<Item = InstanceId> {
        let kinds = self.apps.keys().flat_map(|it| self.kinds(it));
        kinds.filter(|(_, _, one)| one.moves && one.is_desired()).flat_map(|(_, members, _)| members.ids()).copied()
    }

    /// Returns why an instance may not be discoverable: its agent cannot register it in Consul. Returns `None` unless
    /// updates wait for Consul and the app has services.
    pub fn discovery_error(&self, app: &App, instance: &Instance) -> Option<&str> {
        let is_mute =
            !self.lookups.consul_unavailable.is_empty() && self.lookups.consul_unavailable.contains(&instance.node);
        let is_to_be_found = || !service_names(&app.target_version().unwrap_or(&app.current).spec).is_empty();
        let hides = self.settings.wait_for_consul && is_mute && is_to_be_found();
        self.nodes.get(&instance.node).filter(|_| hides)?.consul_error.as_deref()
    }

    /// Returns an instance's definition: the version it was launched with, plus the newest policy that applies. Returns
    /// `None` once the app is gone.
    pub fn spec_of(&self, instance: &Instance) -> Option<Arc<AppSpec>> {
        let app = self.apps.get(&instance.app)?;
        let launched = app.versions.get(&instance.run)?;
        let AppSpec { id, instances, run, policy: _ } = &launched.spec;
        let policy = app.policy_version(instance)?.spec.policy.clone();
        Some(Arc::new(AppSpec { id: id.clone(), instances: *instances, run: self.resolve_run_spec(run), policy }))
    }

    /// Returns the run spec that agents receive, with the default image and service addresses filled in.
    pub(crate) fn resolve_run_spec(&self, run: &Shared<RunSpec>) -> Shared<RunSpec> {
        let mut run = run.clone();
        if !run.addresses.is_empty() {
            run.expand_addresses();
        }
        if run.image.is_empty() || run.pod.is_some() {
            self.add_command_image(&mut run);
        }
        run
    }

    /// Fills in the default image. Its entrypoint is overridden, because the definition gives the whole command.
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

    /// Returns how long a new instance must be healthy before it counts, in milliseconds.
    pub fn min_healthy_time_ms(&self, policy: &Policy) -> u64 {
        let seconds = policy.settings.min_healthy_time_s.value();
        seconds.map_or(self.settings.min_live_ms, |it| it.saturating_mul(1000))
    }

    /// Returns how many consecutive health check failures deregister an instance.
    pub fn deregister_after_failures(&self, policy: &Policy) -> u32 {
        policy.settings.deregister_after_failures.value().unwrap_or(self.settings.leave_after).max(1)
    }

    /// Returns an instance's kill grace period in milliseconds, from the app's current definition. A repeated stop
    /// request caps it at the default.
    pub fn kill_grace_ms(&self, instance: &Instance) -> u64 {
        let given = self.apps.get(&instance.app).and_then(|it| it.current.spec.policy.kill_grace_ms);
        let grace_ms = given.unwrap_or(KILL_GRACE_MS);
        if instance.expedited { grace_ms.min(KILL_GRACE_MS) } else { grace_ms }
    }

    /// Returns the assignment for an instance's agent.
    pub fn assignment(&self, instance: &Instance) -> Assignment {
        let stop = self.must_stop(instance);
        let followed = self.apps.get(&instance.app).and_then(|it| it.policy_version(instance));
        let policy = followed.map(|it| &it.spec.policy);
        Assignment {
            instance: instance.id,
            app: instance.app.clone(),
            version: instance.version,
            ports: instance.ports.clone(),
            stop,
            // An instance from a backup may have been replaced since, so its agent must not start it.
            started: instance.is_running() || instance.has_ended() || self.predates_restore(instance),
            kill_grace_ms: self.kill_grace_ms(instance),
            min_live_ms: policy.map_or(0, |it| self.min_healthy_time_ms(it)),
            leave_after: policy.map_or(1, |it| self.deregister_after_failures(it)),
            reservation: instance.reservation,
            has_data: instance.reservation.and_then(|it| self.reservations.get(&it)).is_some_and(|it| it.has_data),
            shared: instance.shared.iter().map(|(owner, id)| (owner.clone(), self.shared_mount(*id))).collect(),
            replica: instance.reservation.filter(|_| !stop).and_then(|_| self.replica_start(instance)),
            hints: if stop { Arc::default() } else { Arc::new(self.adoption_hints(instance)) },
            policy: followed.map_or_else(Version::default, |it| it.configured),
            spec: if stop { None } else { self.spec_of(instance).map(|it| self.with_initial_data(instance, it)) },
            gateway: self.attachment(instance),
            secrets: BTreeMap::new(),
        }
    }
}

/// Returns a deleted app's definition at a tree version, if it existed then.
fn tombstone_at(tombstones: &OrdMap<Version, Arc<Tombstone>>, version: Version) -> Option<&Arc<AppVersion>> {
    let (_, tombstone) = tombstones.iter().find(|(removed, _)| **removed > version)?;
    tombstone.versions.get_prev(&version).map(|(_, it)| it)
}
