//! Indexes an app's instances by kind, so that decisions need not visit every instance.
//!
//! Instances of one [`Kind`] differ only in their node and in how long they have been healthy, so one can represent
//! all. The index is derived from instances and nodes: it is never part of a snapshot and does not depend on history.

use crate::work;
use imbl::{OrdMap, OrdSet};
use model::{App, AppId, Condition, Goal, Health, Instance, InstanceId, Moment, Node, NodeId, StopReason, Version};
use std::borrow::{Borrow, Cow};
use std::sync::Arc;

#[cfg(test)]
mod tests;

/// The properties of an instance and its node that decisions depend on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Kind {
    pub(crate) run: Version,
    pub(crate) follows: Version,
    pub(crate) judged_by: Version,
    /// When its node was lost, if it is.
    lost: Option<Moment>,
    /// Its node cannot register new instances in Consul.
    mute: bool,
    /// It must move to another node.
    moves: bool,
    /// It was explicitly marked to move.
    told: bool,
    stage: Stage,
    /// Its goal is to run.
    stays: bool,
    /// It was replaced while its node was lost.
    replaced: bool,
    health: Health,
    forgiven: bool,
    /// Whether it has timestamps for running, healthy and ready.
    marks: [bool; 3],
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
            judged_by: instance.judged_by,
            lost: node.and_then(Node::lost_at),
            mute: node.is_some_and(|it| it.mute.is_some()),
            moves: instance.reservation.is_none() && (instance.moves || node.is_some_and(Node::drains)),
            told: instance.moves,
            stage: match instance.condition {
                Condition::Staging => Stage::Staging,
                Condition::Running => Stage::Running,
                Condition::Ended(_) => Stage::Ended,
            },
            stays: instance.goal == Goal::Run,
            replaced: instance.goal == Goal::Stop(StopReason::Lost),
            health: instance.health,
            forgiven: instance.is_forgiven(),
            marks: [since.running, since.healthy, since.ready].map(|it| it.is_some()),
        }
    }
}

/// The instances of one kind.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Members {
    ids: OrdSet<InstanceId>,
    /// Instance counts per node.
    places: OrdMap<NodeId, u32>,
    /// Instance counts per attribute value, for each field that the app's constraints count by.
    values: Vec<(String, OrdMap<String, u32>)>,
    /// Instances with a pending timer. Staging ones are keyed by their last update. Running ones are keyed by when they
    /// became healthy, until they are pruned.
    waiting: OrdSet<(Moment, InstanceId)>,
    /// Instances healthy since this time or earlier have been pruned from `waiting`.
    forgotten: Option<Moment>,
    /// Whether health checks and a readiness check applied when `waiting` was built.
    asked: (bool, bool),
}

/// The times since which the instances of a healthy kind have been healthy.
pub(crate) struct Ages<'a> {
    n: usize,
    /// Excludes instances that passed the minimum healthy time long ago.
    young: Cow<'a, OrdSet<(Moment, InstanceId)>>,
}

/// An app's instances by kind, in a fixed order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Roster(Arc<Vec<(Kind, Members)>>);

impl Members {
    /// Returns the IDs, oldest first.
    pub(crate) const fn ids(&self) -> &OrdSet<InstanceId> {
        &self.ids
    }

    /// Returns the instance counts per node.
    pub(crate) const fn places(&self) -> &OrdMap<NodeId, u32> {
        &self.places
    }

    /// Returns the instance counts per value of `field`, if a constraint counts by it.
    pub(crate) fn values(&self, field: &str) -> Option<&OrdMap<String, u32>> {
        self.values.iter().find(|it| it.0 == field).map(|it| &it.1)
    }

    /// Returns the staging instances, ordered by last update.
    pub(crate) const fn by_news(&self) -> &OrdSet<(Moment, InstanceId)> {
        &self.waiting
    }

    /// Returns since when these healthy instances have been healthy, accurate enough to compare against `limit`. No
    /// instance meets a `limit` of `None`.
    pub(crate) fn ages<'a>(&'a self, all: &Instances, app: &App, one: &Instance, limit: Option<Moment>) -> Ages<'a> {
        let asked = app.asks(one);
        let young = if asked == self.asked && limit >= self.forgotten {
            Cow::Borrowed(&self.waiting)
        } else {
            work::did(self.ids.len());
            let own = self.ids.iter().filter_map(|it| all.get(it));
            Cow::Owned(own.filter_map(|it| Some((it.good_since(asked.0, asked.1)?, it.id))).collect())
        };
        Ages { n: self.ids.len(), young }
    }

    fn insert(&mut self, instance: &Instance, node: Option<&Node>, app: &App, all: &Instances) {
        if self.ids.is_empty() {
            self.values = app.counted_fields().map(|it| (it.to_owned(), OrdMap::new())).collect();
        }
        self.ids.insert(instance.id);
        add(&mut self.places, &instance.node, 1);
        for (field, counts) in &mut self.values {
            if let Some(value) = node.and_then(|it| it.field(field)) {
                add(counts, value, 1);
            }
        }
        let asked = app.asks(instance);
        self.ask(asked, all);
        if let Some(since) = waits_since(instance, asked).filter(|it| Some(*it) > self.forgotten) {
            self.waiting.insert((since, instance.id));
        }
    }

    /// Rebuilds `waiting` if the required checks have changed.
    fn ask(&mut self, asked: (bool, bool), all: &Instances) {
        if asked != self.asked {
            work::did(self.ids.len());
            self.asked = asked;
            self.forgotten = None;
            let own = self.ids.iter().filter_map(|it| all.get(it));
            self.waiting = own.filter_map(|it| Some((waits_since(it, asked)?, it.id))).collect();
        }
    }

    /// Recounts by the fields that the app's constraints now use.
    fn count_by(&mut self, app: &App, nodes: &Nodes) {
        let counts = |field: &str| {
            let mut counts = OrdMap::new();
            work::did(self.places.len());
            for (node, n) in &self.places {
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
        subtract_one(&mut self.places, &instance.node);
        for (field, counts) in &mut self.values {
            if let Some(value) = node.and_then(|it| it.field(field)) {
                subtract_one(counts, value);
            }
        }
        if let Some(since) = waits_since(instance, self.asked) {
            self.waiting.remove(&(since, instance.id));
        }
    }

    /// Prunes instances that have been healthy since `limit` or earlier.
    fn forget(&mut self, limit: Moment) {
        while self.waiting.get_min().is_some_and(|(since, _)| *since <= limit) {
            self.waiting.remove_min();
        }
        self.forgotten = self.forgotten.max(Some(limit));
    }
}

impl Ages<'_> {
    /// Returns how many instances have been healthy since `limit` or earlier.
    pub(crate) fn n_since(&self, limit: Option<Moment>) -> usize {
        // Usually all or none.
        if self.first() > limit { 0 } else { self.n - self.after(limit).count() }
    }

    /// Returns the instances that became healthy after `limit`, earliest first.
    pub(crate) fn after(&self, limit: Option<Moment>) -> impl Iterator<Item = &(Moment, InstanceId)> {
        let first = limit.map_or(Moment(0), |it| it.plus_ms(1));
        let none = limit == Some(Moment(u64::MAX));
        let after = self.young.range((first, InstanceId::FIRST)..).filter(move |_| !none);
        after.inspect(|_| work::did(1))
    }

    /// Returns whether all instances have been healthy since `limit` or earlier.
    pub(crate) fn all_since(&self, limit: Option<Moment>) -> bool {
        self.after(limit).next().is_none()
    }

    /// Returns when the first instance became healthy, or time zero if it was pruned.
    pub(crate) fn first(&self) -> Option<Moment> {
        let is_young = self.n == self.young.len();
        if is_young { self.young.get_min().map(|(since, _)| *since) } else { Some(Moment(0)) }
    }
}

impl Roster {
    /// Returns each kind with its instances.
    pub(crate) fn kinds(&self) -> impl Iterator<Item = (&Kind, &Members)> {
        self.0.iter().map(|(kind, members)| (kind, members))
    }

    fn insert(&mut self, instance: &Instance, node: Option<&Node>, app: &App, all: &Instances) {
        let kind = Kind::of(instance, node);
        let kinds = Arc::make_mut(&mut self.0);
        let at = kinds.binary_search_by(|it| it.0.cmp(&kind)).unwrap_or_else(|at| {
            kinds.insert(at, (kind, Members::default()));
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
    fn forget(&mut self, limit: Moment) {
        let is_over = |it: &(Kind, Members)| {
            it.0.stage == Stage::Running && it.1.waiting.get_min().is_some_and(|(since, _)| *since <= limit)
        };
        if self.0.iter().any(is_over) {
            let kinds = Arc::make_mut(&mut self.0);
            kinds.iter_mut().filter(|it| is_over(it)).for_each(|it| it.1.forget(limit));
        }
    }

    /// Updates the required checks and counted fields after a definition change.
    fn ask(&mut self, app: &App, all: &Instances, nodes: &Nodes) {
        let asked = |it: &Members| Some(app.asks(all.get(it.ids.get_min()?)?)).filter(|asked| *asked != it.asked);
        let recounted = |it: &Members| !it.values.iter().map(|it| it.0.as_str()).eq(app.counted_fields());
        if self.0.iter().any(|it| asked(&it.1).is_some() || recounted(&it.1)) {
            for (_, members) in Arc::make_mut(&mut self.0) {
                if let Some(asked) = asked(members) {
                    members.ask(asked, all);
                }
                members.count_by(app, nodes);
            }
        }
    }
}

/// The indexes of all apps that have instances.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Rosters(OrdMap<AppId, Roster>);

impl Rosters {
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
    pub(crate) fn kinds<'a>(&'a self, app: &AppId) -> impl Iterator<Item = (&'a Kind, &'a Members)> + use<'a> {
        self.0.get(app).into_iter().flat_map(Roster::kinds)
    }

    /// Records an added, changed or removed instance. `before` and `after` each carry the node as it was at that time.
    pub(crate) fn change(&mut self, app: &App, before: Option<On<'_>>, after: Option<On<'_>>, all: &Instances) {
        if !self.0.contains_key(&app.id) {
            self.0.insert(app.id.clone(), Roster::default());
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
    pub(crate) fn define(&mut self, app: &App, all: &Instances, nodes: &Nodes) {
        if let Some(roster) = self.0.get_mut(&app.id) {
            roster.ask(app, all, nodes);
        }
    }

    /// Prunes an app's instances that have been healthy since `limit` or earlier.
    pub(crate) fn forget(&mut self, app: &AppId, limit: Moment) {
        if let Some(roster) = self.0.get_mut(app) {
            roster.forget(limit);
        }
    }

    /// Removes an app, including any instances that it leaves on lost nodes.
    pub(crate) fn dismiss(&mut self, app: &AppId) {
        self.0.remove(app);
    }
}

/// An instance and its node.
pub(crate) type On<'a> = (&'a Instance, Option<&'a Node>);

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
fn waits_since(instance: &Instance, asked: (bool, bool)) -> Option<Moment> {
    let since = match instance.condition {
        Condition::Staging => Some(instance.news_at),
        Condition::Running => instance.good_since(asked.0, asked.1),
        Condition::Ended(_) => None,
    };
    since.filter(|_| instance.goal == Goal::Run)
}
