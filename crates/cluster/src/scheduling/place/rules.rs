//! Filters and ranks nodes for an app's instances.

use super::Reason;
use super::colocation::Restriction;
use super::rule::Rule;
use crate::scheduling::rollout;
use crate::state::State;
use crate::state::capacity::{self, Load, NodesByLoad};
use imbl::OrdMap;
use model::{
    App, AvoidedNodes, ClusterTime, Constraint, HostPortSpec, ImagePull, InstanceId, Node, NodeId, NodeStatus,
    Operator, Protocol, RequiredGrant, Resources, Trust, attribute,
};
use std::collections::{BTreeMap, BTreeSet};

/// The attribute that names a node's role.
const ROLE: &str = "role";

/// [`Rank::pull`] of a node that was not asked for the images.
const NOT_PULLED: u8 = 2;

/// An app's placement requirements and the locations of its instances.
pub struct PlacementRules<'a> {
    /// A node must have one of these roles. Empty allows any.
    roles: Vec<&'a str>,
    /// The grants that a node must have.
    pub(super) required_grants: Vec<RequiredGrant>,
    /// The app has files, which earlier agents would leave out.
    has_files: bool,
    /// New volumes start with the image's files, which earlier agents would not copy.
    seeds_volumes: bool,
    pub(super) needed: Resources,
    /// For resident apps: the free reservations by node.
    pub(super) free_reservations: BTreeMap<NodeId, Vec<InstanceId>>,
    /// The nodes on which an instance holds one of the app's volumes.
    held_reservations: BTreeSet<&'a NodeId>,
    /// For a replicated service: the nodes that have a replica, and so get no other.
    replica_nodes: Option<BTreeSet<&'a NodeId>>,
    pub(super) needed_on_reservation: Resources,
    /// The node on which a move has stopped an instance that must start again, even if the node is cordoned.
    pub(super) restart_node: Option<&'a NodeId>,
    /// The nodes to which shared volumes restrict the app.
    restriction: Option<Restriction>,
    /// Whether the app mounts another app's volume.
    pub(super) is_sharer: bool,
    /// For resident apps: how many new reservations may be created.
    pub(super) n_new_reservations: Option<usize>,
    pub(super) fixed_ports: Vec<(u16, Protocol)>,
    pub(super) n_dynamic_ports: usize,
    host_ports: Vec<(HostPortSpec, Protocol)>,
    pub(super) constraints: Vec<Rule<'a>>,
    /// The app's relevant instance counts by node, one map per kind of instance.
    pub(super) node_counts: Vec<&'a OrdMap<NodeId, u32>>,
    /// Instances placed during this plan.
    pub(super) placed: BTreeMap<NodeId, u32>,
    /// The app's custom container name, if any.
    name: Option<&'a str>,
    pub(super) name_in_use: BTreeSet<NodeId>,
    /// The nodes on which the app recently failed.
    avoided: &'a AvoidedNodes,
    /// The time at which `shunned` is evaluated. It excludes the backoff delay, or an app with a long backoff would
    /// keep returning to the same node.
    avoided_as_of: ClusterTime,
    /// The pulls of the images, by node.
    pub(super) pulls: Option<&'a OrdMap<NodeId, ImagePull>>,
    now: ClusterTime,
}

/// A node's rank for the next instance. Lower is better.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rank {
    /// The app's recent failures on the node.
    pub(super) app_failures: u32,
    /// The app's instances in the node's GROUP_BY group.
    group: u32,
    /// The app's instances on the node.
    pub(super) on_node: u32,
    /// 0 if the node has pulled the images for this launch, 1 if it was asked to, and otherwise [`NOT_PULLED`].
    pull: u8,
    /// Recent start failures of any app on the node.
    pub(super) failures: u32,
    /// The node's load.
    pub(super) load: Load,
}

impl<'a> PlacementRules<'a> {
    /// Builds the rules for placing an instance of the app's desired version.
    pub fn of(state: &'a State, app: &'a App, now: ClusterTime) -> Self {
        let mut rules = Self::alone(state, app, now);
        // The launch creates the volumes that their owners do not have yet.
        for owner in state.owners_for(app).into_iter().flatten().filter(|owner| owner.volume.is_none()) {
            for needed in [&mut rules.needed, &mut rules.needed_on_reservation] {
                needed.disk_bytes = needed.disk_bytes.saturating_add(owner.app.current.spec.volume_bytes());
            }
        }
        rules.restriction = Restriction::of(state, app, &rules, now);
        rules
    }

    /// Builds the app's own rules, without regard to the apps with which it shares volumes.
    ///
    /// Only instances of that version that are not lost count, so an instance never blocks its own replacement.
    /// Stopping instances count only toward UNIQUE and MAX_PER, while they still run.
    pub(crate) fn alone(state: &'a State, app: &'a App, now: ClusterTime) -> Self {
        let aim = app.target_version().unwrap_or(&app.current);
        let spec = &aim.spec;
        let patterns = aim.patterns.of(spec.policy.constraints.iter().map(Constraint::pattern));
        let host_ports: Vec<_> = spec.run.host_ports().collect();
        let fixed = |it: &(HostPortSpec, Protocol)| match it {
            (HostPortSpec::Fixed(port), protocol) => Some((*port, *protocol)),
            _ => None,
        };
        let fixed_ports: Vec<_> = host_ports.iter().filter_map(fixed).collect();
        let mut needed = spec.run.resources;
        needed.disk_bytes = needed.disk_bytes.saturating_add(spec.volume_bytes());
        let mut homes: BTreeMap<NodeId, Vec<InstanceId>> = BTreeMap::new();
        let moving = app.finishing_move().map(|current| current.source);
        for reservation in
            state.active_volumes(app).filter(|it| it.holder.is_none() && Some(it.id) != moving && spec.can_run_on(it))
        {
            homes.entry(reservation.node.clone()).or_default().push(reservation.id);
        }
        let held = state.active_volumes(app).filter(|volume| volume.holder.is_some());
        let resident = spec.is_resident();
        // While a scale-up is paused, a replacement must not get one of the volumes that are still to be created.
        let n_volumes = app.held.and_then(|it| it.keeps).map_or(spec.instances, |it| it.min(spec.instances));
        let mut rules = Self {
            roles: spec.policy.required_roles(),
            required_grants: spec.run.required_grants().collect(),
            has_files: !spec.run.files.is_empty(),
            seeds_volumes: spec.seeded_volumes().next().is_some(),
            needed,
            free_reservations: if resident { homes } else { BTreeMap::new() },
            held_reservations: held.map(|volume| &volume.node).collect(),
            replica_nodes: spec.is_replicated().then(|| state.replica_nodes(app).collect()),
            needed_on_reservation: spec.run.resources,
            restart_node: state.restart_node(app),
            restriction: None,
            is_sharer: spec.is_sharer(),
            n_new_reservations: resident.then(|| state.n_new_volumes(app, n_volumes)),
            n_dynamic_ports: host_ports.len() - fixed_ports.len(),
            fixed_ports,
            host_ports,
            constraints: spec.policy.constraints.iter().zip(patterns).map(Rule::of).collect(),
            node_counts: Vec::new(),
            placed: BTreeMap::new(),
            name: spec.run.container_name(),
            name_in_use: BTreeSet::new(),
            avoided: &app.avoided_nodes,
            avoided_as_of: ClusterTime(now.0.saturating_sub(app.backoff.delay_ms)),
            pulls: app.target_pulls(),
            now,
        };
        for (kind, members, one) in state.kinds(&app.id) {
            // A container keeps its name until it is removed.
            let launched = || app.versions.get(&kind.run).map(|it| it.spec.run.container_name());
            if rules.name.is_some() && launched().is_none_or(|it| it == rules.name) {
                rules.name_in_use.extend(members.per_node().keys().cloned());
            }
            if !app.is_current(one) {
                continue;
            }
            let is_leaving = !one.is_desired() && !one.has_ended() && !state.is_unreachable(one);
            let is_replaced = rollout::is_due_for_replacement(state, app, one, now) || state.must_move(one);
            let is_counted = one.is_desired() && !is_replaced;
            // An instance marked to move still counts against its node's rank.
            if is_counted || (one.moves && one.is_desired()) {
                rules.node_counts.push(members.per_node());
            }
            let asking = |it: &&mut Rule<'_>| {
                if is_counted { it.constraint.is_counted() } else { is_leaving && it.is_limit() }
            };
            for rule in rules.constraints.iter_mut().filter(asking) {
                rule.count_all(members);
            }
        }
        rules
    }

    /// Returns the first reason why a node rejects another instance, if any.
    pub fn rejection(&self, node: &Node) -> Option<Reason> {
        if self.sharing_obstacle(node).is_some() {
            Some(Reason::NoCorrespondingReservationFound)
        } else if self.free_reservations.contains_key(node.id()) {
            self.lacks(node, &self.needed_on_reservation)
        } else if !self.has_role(node) {
            Some(Reason::UnfulfilledRole)
        } else if !self.constraints.iter().all(|it| it.is_satisfied_by(node)) {
            Some(Reason::UnfulfilledConstraint)
        } else if self.n_new_reservations == Some(0) {
            Some(Reason::NoCorrespondingReservationFound)
        } else if self.replica_obstacle(node).is_some() || self.outdated_agent(node).is_some() {
            Some(Reason::UnfulfilledConstraint)
        } else {
            self.lacks(node, &self.needed)
        }
    }

    /// Returns whether a node could run an instance on a new volume, if the app lacked one.
    pub(crate) fn fits_new_volume(&self, node: &Node) -> bool {
        self.has_role(node)
            && self.constraints.iter().all(|rule| rule.is_satisfied_by(node))
            && self.replica_obstacle(node).is_none()
            && self.lacks(node, &self.needed).is_none()
    }

    /// Returns why shared volumes keep the app from a node.
    pub(super) fn sharing_obstacle(&self, node: &Node) -> Option<&str> {
        let is_too_old = self.is_sharer && !node.description.mounts_shared_volumes();
        let excluded = self.restriction.as_ref().and_then(|restriction| restriction.obstacle(node));
        excluded.or_else(|| is_too_old.then_some("its agent is too old to mount shared volumes"))
    }

    /// Returns why a node cannot get a new replica of a replicated service.
    fn replica_obstacle(&self, node: &Node) -> Option<&'static str> {
        if self.replica_nodes.as_ref()?.contains(node.id()) || self.placed.contains_key(node.id()) {
            return Some("it already has a replica of the service");
        }
        (!node.description.runs_replicas()).then_some("its agent is too old to run replicas")
    }

    /// Returns why a node could not run an instance whose volume is moved to it.
    pub(crate) fn move_obstacle(&self, node: &Node) -> Option<String> {
        let reason = if self.sharing_obstacle(node).is_some() {
            Reason::NoCorrespondingReservationFound
        } else if !self.has_role(node) {
            Reason::UnfulfilledRole
        } else if !self.constraints.iter().all(|rule| rule.is_satisfied_by(node)) {
            Reason::UnfulfilledConstraint
        } else {
            self.lacks(node, &self.needed_on_reservation)?
        };
        Some(self.detail(node, reason))
    }

    /// Returns the node that ranks best for the next instance.
    pub(crate) fn best_node<'n>(&self, nodes: impl Iterator<Item = &'n Node>) -> Option<&'n Node> {
        nodes.min_by_key(|node| self.rank(node))
    }

    pub(super) fn has_role(&self, node: &Node) -> bool {
        self.roles.is_empty() || node.field(ROLE).is_some_and(|it| self.roles.contains(&it))
    }

    /// Returns what the app needs that a node's agent is too old for.
    pub(super) fn outdated_agent(&self, node: &Node) -> Option<&'static str> {
        let seeds = self.seeds_volumes && !self.free_reservations.contains_key(node.id());
        let needs = if self.has_files { "mount `files`" } else { seeds.then_some("`seed` a new volume")? };
        (!node.description.mounts_files()).then_some(needs)
    }

    /// Returns a required grant that the node lacks.
    fn denied(&self, node: &Node) -> Option<&RequiredGrant> {
        self.required_grants.iter().find(|it| !node.description.grants.allows(it))
    }

    pub(super) fn lacks(&self, node: &Node, wanted: &Resources) -> Option<Reason> {
        let free = node.free();
        let is_restart = self.restart_node == Some(node.id()) && node.status == NodeStatus::Ready;
        let omits_files = self.has_files && !node.description.mounts_files();
        if self.denied(node).is_some() || omits_files || self.name_in_use.contains(node.id()) {
            Some(Reason::UnfulfilledConstraint)
        } else if !(node.is_schedulable() || is_restart) || !self.may_try(node) {
            Some(Reason::AgentMaintenance)
        } else if free.cpu_milli < wanted.cpu_milli {
            Some(Reason::InsufficientCpus)
        } else if free.memory_bytes < wanted.memory_bytes {
            Some(Reason::InsufficientMemory)
        } else if free.disk_bytes < wanted.disk_bytes {
            Some(Reason::InsufficientDisk)
        } else if !self.has_ports(node) {
            Some(Reason::InsufficientPorts)
        } else {
            None
        }
    }

    /// Returns whether the node is trusted, or may use this app for its trial. An app that also fails elsewhere would
    /// prove nothing.
    pub(super) fn may_try(&self, node: &Node) -> bool {
        match node.trust(self.now) {
            Trust::Full => true,
            Trust::Cooldown(_) | Trust::Trial { taken: true } => false,
            Trust::Trial { taken: false } => !self.avoided.avoids_other_than(node.id(), self.now),
        }
    }

    fn describe_cooldown(&self, node: &Node) -> String {
        let reason = node.degraded().unwrap_or_default();
        let then = match node.trust(self.now) {
            Trust::Full => return String::new(),
            Trust::Cooldown(until) => format!("next attempt in {} s", until.since_ms(self.now).div_ceil(1000)),
            Trust::Trial { taken: true } => "a trial instance is starting".to_owned(),
            Trust::Trial { taken: false } => "waiting for a trial instance of another app".to_owned(),
        };
        format!("the node is degraded, {then}: {reason}")
    }

    /// Describes why a node rejects the instance.
    pub fn detail(&self, node: &Node, reason: Reason) -> String {
        let lack = |what: &str, of: fn(&Resources) -> u64, reported: fn(u64) -> String| {
            let lack = format!("needs {} {what}, {} are free", reported(of(&self.needed)), reported(of(&node.free())));
            match of(&node.used_by_orphans()) {
                0 => lack,
                taken => format!("{lack}, and orphans use {} (ekiden orphan list)", reported(taken)),
            }
        };
        let mebibytes = |bytes: u64| (bytes / (1024 * 1024)).to_string();
        let cores = |milli: u64| format!("{}.{:03}", milli / 1000, milli % 1000);
        match reason {
            Reason::UnfulfilledRole => format!(
                "its attribute 'role' must be {}: it {}",
                self.roles.join(" or "),
                node.field(ROLE).map_or("has none".to_owned(), |it| format!("is {it}"))
            ),
            Reason::UnfulfilledConstraint => {
                let broken = self.constraints.iter().find(|it| !it.is_satisfied_by(node));
                let denied = || Some(format!("'{}' is not in its agent's parameters_allowed", self.denied(node)?));
                let named = || {
                    let name = self.name.filter(|_| self.name_in_use.contains(node.id()))?;
                    Some(format!(
                        "another instance of the app on this node uses the container name '{name}' (Docker parameter \
                         'name')"
                    ))
                };
                broken
                    .map(|it| it.describe_violation(node))
                    .or_else(denied)
                    .or_else(named)
                    .or_else(|| Some(format!("its agent is too old to {}; upgrade it", self.outdated_agent(node)?)))
                    .or_else(|| self.replica_obstacle(node).map(str::to_owned))
                    .unwrap_or_default()
            }
            Reason::NoCorrespondingReservationFound if let Some(why) = self.sharing_obstacle(node) => why.to_owned(),
            Reason::NoCorrespondingReservationFound if self.held_reservations.contains(node.id()) => {
                "another instance still holds the app's volume on this node".to_owned()
            }
            Reason::NoCorrespondingReservationFound => "the app's volumes are on other nodes".to_owned(),
            Reason::AgentMaintenance => match &node.status {
                NodeStatus::Ready => match &node.cordon {
                    Some(cordon) => format!("the node {}", cordon.describe()),
                    None => self.describe_cooldown(node),
                },
                NodeStatus::Degraded { reason } => format!("the node is degraded: {reason}"),
                NodeStatus::Lost { .. } => "the node is lost: heartbeat timed out".to_owned(),
            },
            Reason::InsufficientCpus => lack("cpus", |it| it.cpu_milli, cores),
            Reason::InsufficientMemory => lack("MiB of memory", |it| it.memory_bytes, mebibytes),
            Reason::InsufficientDisk => lack("MiB of disk", |it| it.disk_bytes, mebibytes),
            Reason::InsufficientPorts => self.describe_port_shortage(node),
        }
    }

    /// Chooses the host ports for an instance on a node that accepts it.
    pub(super) fn choose_ports(&self, node: &Node) -> Vec<u16> {
        let range = node.description.ports;
        let start = node.next_port.clamp(range.first, range.last);
        let mut drawn = (start..=range.last)
            .chain(range.first..start)
            .filter(|it| !node.ports.contains_key(it) && !self.fixed_ports.iter().any(|(fixed, _)| fixed == it));
        let draw = |(wanted, _): &(HostPortSpec, Protocol)| match wanted {
            HostPortSpec::Fixed(port) => Some(*port),
            _ => drawn.next(),
        };
        self.host_ports.iter().filter_map(draw).collect()
    }

    /// Pairs the chosen host ports with their protocols.
    pub(super) fn with_protocols<'p>(&'p self, ports: &'p [u16]) -> impl Iterator<Item = (u16, Protocol)> + 'p {
        ports.iter().copied().zip(self.host_ports.iter().map(|(_, protocol)| *protocol))
    }

    pub(super) fn has_ports(&self, node: &Node) -> bool {
        if self.fixed_ports.iter().any(|(port, protocol)| node.port_holder(*port, *protocol).is_some()) {
            return false;
        }
        if self.n_dynamic_ports == 0 {
            return true;
        }
        let range = node.description.ports;
        let size = usize::from(range.last.saturating_sub(range.first)) + 1;
        let needed = self.n_dynamic_ports + self.fixed_ports.len();
        // Count exactly only when the estimate is close.
        node.ports.len() + needed <= size || {
            let taken = node.ports.range(range.first..=range.last).count();
            let fixed: BTreeSet<u16> = self.fixed_ports.iter().map(|(port, _)| *port).collect();
            let own = fixed.range(range.first..=range.last).filter(|it| !node.ports.contains_key(*it)).count();
            taken + own + self.n_dynamic_ports <= size
        }
    }

    fn describe_port_shortage(&self, node: &Node) -> String {
        let taken = self.fixed_ports.iter().find_map(|(port, it)| Some((port, node.port_holder(*port, *it)?)));
        match taken {
            Some((port, holder)) if node.orphans.contains_key(&holder) => {
                format!("host port {port} is held by orphan {holder} (ekiden orphan list)")
            }
            Some((port, holder)) => format!("host port {port} is held by instance {holder}"),
            None => format!("needs {} ports from the node's range, but fewer are free", self.n_dynamic_ports),
        }
    }

    pub(super) fn rank(&self, node: &Node) -> Rank {
        let group = |it: &Rule<'_>| {
            let value = node.field(&it.constraint.field)?;
            (it.constraint.operator == Operator::GroupBy).then(|| it.counts.get(value).copied().unwrap_or(0))
        };
        let group = self.constraints.iter().filter_map(group).max().unwrap_or(0);
        let pull = self.pulls.and_then(|pulls| pulls.get(node.id()));
        let failed_pulls = pull.map_or(0, |it| it.failures);
        Rank {
            // Prefer nodes that can register the instance in Consul, but do not require it.
            app_failures: self.avoided.failures_on(node.id(), self.avoided_as_of)
                + u32::from(node.consul_error.is_some())
                + failed_pulls,
            group,
            on_node: self.on_node(node.id()),
            pull: pull.map_or(NOT_PULLED, |it| u8::from(!it.is_ready(self.now))),
            failures: node.trouble.as_ref().map_or(0, |it| it.decayed_total(self.now)),
            load: capacity::load(node),
        }
    }

    /// Returns the number of the app's relevant instances on a node.
    fn on_node(&self, id: &NodeId) -> u32 {
        let placed = if self.placed.is_empty() { None } else { self.placed.get(id) };
        self.node_counts.iter().filter_map(|it| it.get(id)).chain(placed).sum()
    }

    /// Records a placement on a node.
    pub(super) fn count(&mut self, node: &Node) {
        *self.placed.entry(node.id().clone()).or_default() += 1;
        if self.name.is_some() {
            self.name_in_use.insert(node.id().clone());
        }
        for rule in self.constraints.iter_mut().filter(|it| it.constraint.is_counted()) {
            if let Some(value) = node.field(&rule.constraint.field) {
                rule.count(value, 1);
            }
        }
    }

    /// Returns the best possible rank for a node with these attributes, or `None` if a GROUP_BY attribute is missing.
    pub(super) fn best_of(&self, attributes: &BTreeMap<String, String>, order: &NodesByLoad) -> Option<Rank> {
        let (load, _) = order.get_min()?;
        let mut group = 0;
        for rule in self
            .constraints
            .iter()
            .filter(|it| it.constraint.operator == Operator::GroupBy && !it.constraint.is_by_name())
        {
            let value = attribute(attributes, &rule.constraint.field)?;
            group = rule.counts.get(value).copied().unwrap_or(0).max(group);
        }
        Some(Rank { app_failures: 0, group, on_node: 0, pull: NOT_PULLED, failures: 0, load: *load })
    }

    /// Returns whether every class must be searched, because a constraint counts instances by attribute.
    pub(super) fn by_class(&self) -> bool {
        self.constraints.iter().any(|it| it.constraint.is_counted() && !it.constraint.is_by_name())
    }

    /// Returns whether some classes may be ruled out.
    pub(super) fn chooses_class(&self) -> bool {
        !self.roles.is_empty() || self.constraints.iter().any(Rule::is_attribute_only)
    }

    /// Returns whether the node's class passes the filters that depend only on attributes.
    pub(super) fn admits_class_of(&self, node: &Node) -> bool {
        self.has_role(node)
            && self.constraints.iter().filter(|it| it.is_attribute_only()).all(|it| it.is_satisfied_by(node))
    }
}
