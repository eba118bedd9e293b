//! Indexes an app's instances by kind, so that decisions need not visit every instance.
//!
//! Instances of one [`Kind`] differ only in their node and in how long they have been healthy, so one can represent
//! all. The index is derived from instances and nodes: it is never part of a snapshot and does not depend on history.

use crate::work;
use imbl::{OrdMap, OrdSet};
use model::{
    App, AppId, ClusterTime, Condition, Goal, Health, Instance, InstanceId, Node, NodeId, StopReason, Version,
};
use std::borrow::{Borrow, Cow};
use std::sync::Arc;

#[cfg(test)]
mod tests;

/// The properties of an instance and its node that decisions depend on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Kind {
    pub(crate) run: Version,
    pub(crate) follows: Version,
    pub(crate) checks_version: Version,
    /// When its node was lost, if it is.
    lost: Option<ClusterTime>,
    /// Its node cannot register new instances in Consul.
    consul_unavailable: bool,
    /// It must move to another node.
    moves: bool,
    /// It was explicitly marked to move.
    marked_to_move: bool,
    stage: Stage,
    /// Its goal is to run.
    should_run: bool,
    /// It was replaced while its node was lost.
    replaced: bool,
    health: Health,
    below_failure_threshold: bool,
    awaits_port: bool,
    /// Whether it has timestamps for running, healthy and ready.
    has_timestamps: [bool; 3],
}

/// An instance's lifecycle stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Staging,
    Running,
    Ended,
}

impl Kind {
    fn of(instance: &Instance, node: Option<&Node>) -> Self {
        let since = instance.since;
        Self {
            run: instance.run,
            follows: instance.follows,
            checks_version: instance.checks_version,
            lost: node.and_then(Node::lost_at),
            consul_unavailable: node.is_some_and(|it| it.consul_error.is_some()),
            moves: !instance.has_local_volume() && (instance.moves || node.is_some_and(Node::drains)),
            marked_to_move: instance.moves,
            stage: match instance.condition {
                Condition::Staging => Stage::Staging,
                Condition::Running => Stage::Running,
                Condition::Ended(_) => Stage::Ended,
            },
            should_run: instance.goal == Goal::Run,
            replaced: instance.goal == Goal::Stop(StopReason::Lost),
            health: instance.health,
            below_failure_threshold: instance.is_below_threshold(),
            awaits_port: instance.awaits_port(),
            has_timestamps: [since.running, since.healthy, since.ready].map(|it| it.is_some()),
        }
    }
}

/// The instances of one kind.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct KindInstances {
    ids: OrdSet<InstanceId>,
    /// Instance counts per node.
    per_node: OrdMap<NodeId, u32>,
    /// Instance counts per attribute value, for each field that the app's constraints count by.
    values: Vec<(String, OrdMap<String, u32>)>,
    /// Instances with a pending timer. Staging ones are keyed by their last update. Running ones are keyed by when they
    /// became healthy, until they are pruned.
    waiting: OrdSet<(ClusterTime, InstanceId)>,
    /// Instances healthy since this time or earlier have been pruned from `waiting`.
    pruned_until: Option<ClusterTime>,
    /// Whether health checks and a readiness check applied when `waiting` was built.
    required_checks: (bool, bool),
}

/// The times since which the instances of a healthy kind have been healthy.
pub(crate) struct HealthyTimes<'a> {
    n: usize,
    /// Excludes instances that passed the minimum healthy time long ago.
    recent: Cow<'a, OrdSet<(ClusterTime, InstanceId)>>,
}

/// An app's instances by kind, in a fixed order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct InstanceIndex(Arc<Vec<(Kind, KindInstances)>>);

impl KindInstances {
    /// Returns the IDs, oldest first.
    pub(crate) const fn ids(&self) -> &OrdSet<InstanceId> {
        &self.ids
    }

    /// Returns the instance counts per node.
    pub(crate) const fn per_node(&self) -> &OrdMap<NodeId, u32> {
        &self.per_node
    }

    /// Returns the instance counts per value of `field`, if a constraint counts by it.
    pub(crate) fn values(&self, field: &str) -> Option<&OrdMap<String, u32>> {
        self.values.iter().find(|it| it.0 == field).map(|it| &it.1)
    }

    /// Returns the staging instances, ordered by last update.
    pub(crate) const fn by_last_update(&self) -> &OrdSet<(ClusterTime, InstanceId)> {
        &self.waiting
    }

    /// Returns since when these healthy instances have been healthy, accurate enough to compare against `limit`. No
    /// instance meets a `limit` of `None`.
    pub(crate) fn ages<'a>(
        &'a self,
        all: &Instances,
        app: &App,
        one: &Instance,
        limit: Option<ClusterTime>,
    ) -> HealthyTimes<'a> {
        let asked = app.required_checks(one);
        let recent = if asked == self.required_checks && limit >= self.pruned_until {
            Cow::Borrowed(&self.waiting)
        } else {
            work::record(self.ids.len());
            let own = self.ids.iter().filter_map(|it| all.get(it));
            Cow::Owned(own.filter_map(|it| Some((it.good_since(asked.0, asked.1)?, it.id))).collect())
        };
        HealthyTimes { n: self.ids.len(), recent }
    }

    fn insert(&mut self, instance: &Instance, node: Option<&Node>, app: &App, all: &Instances) {
        if self.ids.is_empty() {
            self.values = app.counted_fields().map(|it| (it.to_owned(), OrdMap::new())).collect();
        }
        self.ids.insert(instance.id);
        add(&mut self.per_node, &instance.node, 1);
        for (field, counts) in &mut self.values {
            if let Some(value) = node.and_then(|it| it.field(field)) {
                add(counts, value, 1);
            }
        }
        let asked = app.required_checks(instance);
        self.set_required_checks(asked, all);
        if let Some(since) = waits_since(instance, asked).filter(|it| Some(*it) > self.pruned_until) {
            self.waiting.insert((since, instance.id));
        }
    }

    /// Rebuilds `waiting` if the required checks have changed.
    fn set_required_checks(&mut self, asked: (bool, bool), all: &Instances) {
        if asked != self.required_checks {
            work::record(self.ids.len());
            self.required_checks = asked;
            self.pruned_until = None;
            let own = self.ids.iter().filter_map(|it| all.get(it));
            self.waiting = own.filter_map(|it| Some((waits_since(it, asked)?, it.id))).collect();
        }
    }

    /// Recounts by the fields that the app's constraints now use.
    fn count_by(&mut self, app: &App, nodes: &Nodes) {
        let counts = |field: &str| {
            let mut counts = OrdMap::new();
            work::record(self.per_node.len());
            for (node, n) in &self.per_node {
                if let Some(value) = nodes.get(node).and_then(|it| it.field(field)) {
                    add(&mut counts, value, *n);
                }
            }
            counts
        };
        self.values = app.counted_fields().map(|it| (it.to_owned(), counts(it))).collect();
    }

    fn remove(&mut self, instance: &Instance, node: Option<&Node>) {
        self.ids.remove(&instance.id);
        subtract_one(&mut self.per_node, &instance.node);
        for (field, counts) in &mut self.values {
            if let Some(value) = node.and_then(|it| it.field(field)) {
                subtract_one(counts, value);
            }
        }
        if let Some(since) = waits_since(instance, self.required_checks) {
            self.waiting.remove(&(since, instance.id));
        }
    }

    /// Prunes instances that have been healthy since `limit` or earlier.
    fn prune(&mut self, limit: ClusterTime) {
        while self.waiting.get_min().is_some_and(|(since, _)| *since <= limit) {
            self.waiting.remove_min();
        }
        self.pruned_until = self.pruned_until.max(Some(limit));
    }
}

impl HealthyTimes<'_> {
    /// Returns how many instances have been healthy since `limit` or earlier.
    pub(crate) fn n_since(&self, limit: Option<ClusterTime>) -> usize {
        // Usually all or none.
        if self.first() > limit { 0 } else { self.n - self.after(limit).count() }
    }

    /// Returns the instances that became healthy after `limit`, earliest first.
    pub(crate) fn after(&self, limit: Option<ClusterTime>) -> impl Iterator<Item = &(ClusterTime, InstanceId)> {
        let first = limit.map_or(ClusterTime(0), |it| it.plus_ms(1));
        let none = limit == Some(ClusterTime(u64::MAX));
        let after = self.recent.range((first, InstanceId::FIRST)..).filter(move |_| !none);
        after.inspect(|_| work::record(1))
    }

    /// Returns whether all instances have been healthy since `limit` or earlier.
    pub(crate) fn all_since(&self, limit: Option<ClusterTime>) -> bool {
        self.after(limit).next().is_none()
    }

    /// Returns when the first instance became healthy, or time zero if it was pruned.
    pub(crate) fn first(&self) -> Option<ClusterTime> {
        let is_young = self.n == self.recent.len();
        if is_young { self.recent.get_min().map(|(since, _)| *since) } else { Some(ClusterTime(0)) }
    }
}

impl InstanceIndex {
    /// Returns each kind with its instances.
    pub(crate) fn kinds(&self) -> impl Iterator<Item = (&Kind, &KindInstances)> {
        self.0.iter().map(|(kind, members)| (kind, members))
    }

    fn insert(&mut self, instance: &Instance, node: Option<&Node>, app: &App, all: &Instances) {
        let kind = Kind::of(instance, node);
        let kinds = Arc::make_mut(&mut self.0);
        let at = kinds.binary_search_by(|it| it.0.cmp(&kind)).unwrap_or_else(|at| {
            kinds.insert(at, (kind, KindInstances::default()));
            at
        });
        kinds[at].1.insert(instance, node, app, all);
    }

    fn remove(&mut self, instance: &Instance, node: Option<&Node>) {
        let kind = Kind::of(instance, node);
        let kinds = Arc::make_mut(&mut self.0);
        if let Ok(at) = kinds.binary_search_by(|it| it.0.cmp(&kind)) {
            kinds[at].1.remove(instance, node);
            if kinds[at].1.ids.is_empty() {
                kinds.remove(at);
            }
        }
    }

    /// Prunes instances that have been healthy since `limit` or earlier.
    fn prune(&mut self, limit: ClusterTime) {
        let is_over = |it: &(Kind, KindInstances)| {
            it.0.stage == Stage::Running && it.1.waiting.get_min().is_some_and(|(since, _)| *since <= limit)
        };
        if self.0.iter().any(is_over) {
            let kinds = Arc::make_mut(&mut self.0);
            kinds.iter_mut().filter(|it| is_over(it)).for_each(|it| it.1.prune(limit));
        }
    }

    /// Updates the required checks and counted fields after a definition change.
    fn update_definition(&mut self, app: &App, all: &Instances, nodes: &Nodes) {
        let asked = |it: &KindInstances| {
            Some(app.required_checks(all.get(it.ids.get_min()?)?)).filter(|asked| *asked != it.required_checks)
        };
        let recounted = |it: &KindInstances| !it.values.iter().map(|it| it.0.as_str()).eq(app.counted_fields());
        if self.0.iter().any(|it| asked(&it.1).is_some() || recounted(&it.1)) {
            for (_, members) in Arc::make_mut(&mut self.0) {
                if let Some(asked) = asked(members) {
                    members.set_required_checks(asked, all);
                }
                members.count_by(app, nodes);
            }
        }
    }
}

/// The indexes of all apps that have instances.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct InstanceIndexes(OrdMap<AppId, InstanceIndex>);

impl InstanceIndexes {
    /// Builds the indexes from scratch.
    pub(crate) fn of(apps: &OrdMap<AppId, Arc<App>>, all: &Instances, nodes: &Nodes) -> Self {
        let mut rosters = Self::default();
        for app in apps.values() {
            for instance in app.instances.iter().filter_map(|it| all.get(it)) {
                rosters.change(app, None, Some((instance, nodes.get(&instance.node).map(AsRef::as_ref))), all);
            }
        }
        rosters
    }

    /// Returns the kinds of an app's instances, in a fixed order.
    pub(crate) fn kinds<'a>(&'a self, app: &AppId) -> impl Iterator<Item = (&'a Kind, &'a KindInstances)> + use<'a> {
        self.0.get(app).into_iter().flat_map(InstanceIndex::kinds)
    }

    /// Records an added, changed or removed instance. `before` and `after` each carry the node as it was at that time.
    pub(crate) fn change(
        &mut self,
        app: &App,
        before: Option<InstanceOnNode<'_>>,
        after: Option<InstanceOnNode<'_>>,
        all: &Instances,
    ) {
        if !self.0.contains_key(&app.id) {
            self.0.insert(app.id.clone(), InstanceIndex::default());
        }
        let Some(roster) = self.0.get_mut(&app.id) else { return };
        if let Some((instance, node)) = before {
            roster.remove(instance, node);
        }
        if let Some((instance, node)) = after {
            roster.insert(instance, node, app, all);
        }
        if roster.0.is_empty() {
            self.0.remove(&app.id);
        }
    }

    /// Records a change of an app's definition.
    pub(crate) fn update_definition(&mut self, app: &App, all: &Instances, nodes: &Nodes) {
        if let Some(roster) = self.0.get_mut(&app.id) {
            roster.update_definition(app, all, nodes);
        }
    }

    /// Prunes an app's instances that have been healthy since `limit` or earlier.
    pub(crate) fn prune(&mut self, app: &AppId, limit: ClusterTime) {
        if let Some(roster) = self.0.get_mut(app) {
            roster.prune(limit);
        }
    }

    /// Removes an app, including any instances that it leaves on lost nodes.
    pub(crate) fn remove_app(&mut self, app: &AppId) {
        self.0.remove(app);
    }
}

/// An instance and its node.
pub(crate) type InstanceOnNode<'a> = (&'a Instance, Option<&'a Node>);

/// All instances, by ID.
pub(crate) type Instances = OrdMap<InstanceId, Arc<Instance>>;

/// All nodes, by ID.
pub(crate) type Nodes = OrdMap<NodeId, Arc<Node>>;

fn add<K, Q>(counts: &mut OrdMap<K, u32>, key: &Q, n: u32)
where
    K: Ord + Clone + Borrow<Q>,
    Q: Ord + ToOwned<Owned = K> + ?Sized,
{
    match counts.get_mut(key) {
        Some(count) => *count += n,
        None => {
            counts.insert(key.to_owned(), n);
        }
    }
}

fn subtract_one<K: Ord + Clone + Borrow<Q>, Q: Ord + ?Sized>(counts: &mut OrdMap<K, u32>, key: &Q) {
    match counts.get_mut(key) {
        Some(count) if *count > 1 => *count -= 1,
        _ => {
            counts.remove(key);
        }
    }
}

/// Returns an instance's key in `waiting`, or `None` if no timer applies.
fn waits_since(instance: &Instance, asked: (bool, bool)) -> Option<ClusterTime> {
    let since = match instance.condition {
        Condition::Staging => Some(instance.last_update_at),
        Condition::Running => instance.good_since(asked.0, asked.1),
        Condition::Ended(_) => None,
    };
    since.filter(|_| instance.goal == Goal::Run)
}
