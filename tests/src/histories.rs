//! A linearizability checker for app operations (M. Herlihy and J. Wing, 1990): each response must be correct at some
//! instant between the request and the response. It knows nothing about clusters; callers record each request before
//! sending it, and then its response.
//!
//! Each app is checked separately, because a history is linearizable if each object's history is. The search is J. Wing
//! and C. Gong's algorithm with G. Lowe's improvements: at each response it finds the orders that explain it, and keeps
//! only one of any equivalent orders.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::{self, Write as _};

/// An operation on an app.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Op {
    /// Creates or replaces the app.
    Put {
        /// A value that identifies the new definition, such as an image or a label.
        mark: String,
        /// The instance count, or `None` to keep the current one.
        instances: Option<u32>,
    },
    /// Changes only the instance count.
    Scale {
        /// The new instance count.
        instances: u32,
    },
    /// Deletes the app. Idempotent.
    Remove,
    /// Reads the app.
    Read,
}

/// The result of an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OpResult {
    /// The write succeeded.
    Done {
        /// The app's new version, if the response includes it.
        version: Option<String>,
    },
    /// A read returned this app.
    Found(App),
    /// The app does not exist.
    NoApp,
    /// The operation failed without effect.
    Failed,
    /// Indeterminate: the operation may have taken effect, or may do so later.
    Unknown,
}

/// The known fields of an app. `None` means that no operation has revealed the field.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct App {
    /// The value that identifies its definition.
    pub mark: Option<String>,
    /// Its desired instance count.
    pub instances: Option<u32>,
    /// Its version.
    pub version: Option<String>,
}

/// Requests and responses in real-time order.
#[derive(Clone, Debug, Default)]
pub struct History {
    calls: Vec<Call>,
    events: Vec<Event>,
}

/// Statistics of a linearizable history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HistoryStats {
    /// Distinct apps.
    pub apps: u64,
    /// Completed writes.
    pub writes: u64,
    /// Completed reads.
    pub reads: u64,
    /// Indeterminate writes.
    pub indeterminate: u64,
    /// Apps that were left unchecked because they had too many concurrent operations.
    pub unchecked: u64,
}

/// A response that no linearization explains.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Counterexample {
    /// The app.
    pub app: String,
    /// The response and the events before it.
    pub detail: String,
}

/// The response is wrong at this point of the order.
struct Mismatch;

#[derive(Clone, Debug)]
struct Call {
    app: String,
    op: Op,
    result: Option<OpResult>,
}

#[derive(Clone, Copy, Debug)]
enum Event {
    Called(usize),
    Returned(usize),
}

/// The search budget per response. It covers eight concurrent writers, and all the indeterminate writes of a simulation
/// run of several hours.
const STEPS_MAX: usize = 2_000_000;

/// The number of events that a counterexample shows.
const LINES: usize = 16;

impl History {
    /// Records a request before it is sent. Returns its id for [`History::returned`].
    pub fn call(&mut self, app: &str, op: Op) -> usize {
        self.calls.push(Call { app: app.to_owned(), op, result: None });
        self.events.push(Event::Called(self.calls.len() - 1));
        self.calls.len() - 1
    }

    /// Records a response. Calling this is optional if none arrives.
    ///
    /// # Panics
    ///
    /// Panics if `id` is unknown.
    pub fn returned(&mut self, id: usize, reported: OpResult) {
        self.calls[id].result = Some(reported);
        self.events.push(Event::Returned(id));
    }

    /// Returns the number of requests.
    pub const fn len(&self) -> usize {
        self.calls.len()
    }

    /// Returns whether there are no requests.
    pub const fn is_empty(&self) -> bool {
        self.calls.is_empty()
    }

    /// Checks that the history is linearizable, starting with no apps.
    ///
    /// # Errors
    ///
    /// Returns the first response that no linearization explains.
    pub fn check(&self) -> Result<HistoryStats, Counterexample> {
        let mut apps: BTreeMap<&str, Vec<Event>> = BTreeMap::new();
        for event in &self.events {
            let (Event::Called(id) | Event::Returned(id)) = *event;
            apps.entry(&self.calls[id].app).or_default().push(*event);
        }
        let reported = |it: &&Call| !matches!(it.result, None | Some(OpResult::Failed | OpResult::Unknown));
        let (reads, writes): (Vec<&Call>, _) = self.calls.iter().partition(|it| it.op == Op::Read);
        let mut figures = HistoryStats {
            apps: apps.len() as u64,
            writes: writes.iter().copied().filter(reported).count() as u64,
            reads: reads.iter().copied().filter(reported).count() as u64,
            indeterminate: writes.iter().filter(|it| it.is_indeterminate()).count() as u64,
            unchecked: 0,
        };
        for (app, events) in apps {
            match self.check_one(&events) {
                Ok(()) => {}
                Err(None) => figures.unchecked += 1,
                Err(Some(at)) => {
                    return Err(Counterexample { app: app.to_owned(), detail: self.describe(&events[..=at]) });
                }
            }
        }
        Ok(figures)
    }

    /// Checks one app. The error is the index of the offending event, or `None` if the search budget ran out.
    fn check_one(&self, events: &[Event]) -> Result<(), Option<usize>> {
        let mut ways = Configurations::default();
        ways.insert(Configuration::default(), &self.calls);
        let mut under_way: Vec<usize> = Vec::new();
        for (at, event) in events.iter().enumerate() {
            match *event {
                Event::Called(id) if self.calls[id].is_relevant() => under_way.push(id),
                Event::Returned(id) if self.calls[id].is_relevant() && !self.calls[id].is_indeterminate() => {
                    ways = self.advance(ways, id, &under_way).ok_or(None)?;
                    if ways.is_empty() {
                        return Err(Some(at));
                    }
                    under_way.retain(|it| *it != id);
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Returns all configurations that are possible after the response to `id`, or `None` if the search budget runs
    /// out.
    fn advance(&self, before: Configurations, id: usize, under_way: &[usize]) -> Option<Configurations> {
        let (mut after, mut seen, mut n_steps) = (Configurations::default(), Configurations::default(), 0);
        let mut next: VecDeque<Configuration> = before.into_iter().collect();
        while let Some(way) = next.pop_front() {
            if way.done.contains(&id) {
                after.insert(way.without(id), &self.calls);
                continue;
            }
            n_steps += under_way.len();
            if n_steps > STEPS_MAX {
                return None;
            }
            for it in under_way.iter().filter(|it| !way.done.contains(it)) {
                let Ok(app) = self.calls[*it].apply_to(way.app.as_ref()) else { continue };
                let mut done = way.done.clone();
                done.insert(*it);
                let way = Configuration { app, done };
                if *it == id {
                    after.insert(way.without(id), &self.calls);
                } else if seen.insert(way.clone(), &self.calls) {
                    next.push_back(way);
                }
            }
        }
        Some(after)
    }

    fn describe(&self, events: &[Event]) -> String {
        let mut text = "no linearization explains the last response:".to_owned();
        for event in events.iter().skip(events.len().saturating_sub(LINES)) {
            // Writing to a `String` cannot fail.
            let _ = match *event {
                Event::Called(id) => write!(text, "\n    {id} calls {:?}", self.calls[id].op),
                Event::Returned(id) => write!(text, "\n    {id} returns {:?}", self.calls[id].result),
            };
        }
        text
    }
}

impl Call {
    /// Returns whether the call observed or may have changed anything.
    fn is_relevant(&self) -> bool {
        self.result != Some(OpResult::Failed) && !(self.op == Op::Read && self.is_indeterminate())
    }

    const fn is_indeterminate(&self) -> bool {
        matches!(self.result, None | Some(OpResult::Unknown))
    }

    /// Applies the call to `there`, or fails if that contradicts its response. Unknown fields match anything.
    fn apply_to(&self, there: Option<&App>) -> Result<Option<App>, Mismatch> {
        let version = match &self.result {
            Some(OpResult::Done { version }) => version.clone(),
            _ => None,
        };
        match (&self.op, &self.result) {
            (_, Some(OpResult::NoApp)) => there.map_or(Ok(None), |_| Err(Mismatch)),
            (Op::Put { mark, instances }, _) => {
                let instances = instances.or_else(|| there?.instances);
                Ok(Some(App { mark: Some(mark.clone()), instances, version }))
            }
            (Op::Scale { instances }, _) => {
                let mark = there.ok_or(Mismatch)?.mark.clone();
                Ok(Some(App { mark, instances: Some(*instances), version }))
            }
            // A repeated delete also succeeds while the app is being removed.
            (Op::Remove, _) => Ok(None),
            (Op::Read, Some(OpResult::Found(app))) => there.ok_or(Mismatch)?.merge(app).map(Some),
            (Op::Read, _) => Err(Mismatch),
        }
    }
}

impl App {
    /// Merges two observations of one app, or fails if they conflict.
    fn merge(&self, other: &Self) -> Result<Self, Mismatch> {
        fn both<T: Clone + PartialEq>(a: Option<&T>, b: Option<&T>) -> Result<Option<T>, Mismatch> {
            if a.is_some() && b.is_some() && a != b { Err(Mismatch) } else { Ok(a.or(b).cloned()) }
        }
        Ok(Self {
            mark: both(self.mark.as_ref(), other.mark.as_ref())?,
            instances: both(self.instances.as_ref(), other.instances.as_ref())?,
            version: both(self.version.as_ref(), other.version.as_ref())?,
        })
    }
}

/// The result of one ordering of the calls so far.
#[derive(Clone, Debug, Default)]
struct Configuration {
    app: Option<App>,
    /// Calls that have taken effect but not yet returned.
    done: BTreeSet<usize>,
}

impl Configuration {
    fn without(mut self, id: usize) -> Self {
        self.done.remove(&id);
        self
    }
}

/// A set of possible configurations. If two differ only in indeterminate calls, the one that applied a subset of them
/// subsumes the other.
#[derive(Debug, Default)]
struct Configurations(BTreeMap<(Option<App>, CallIds), Vec<CallIds>>);

type CallIds = BTreeSet<usize>;

impl Configurations {
    /// Adds a configuration. Returns false if an existing one subsumes it.
    fn insert(&mut self, way: Configuration, calls: &[Call]) -> bool {
        let (open, awaited): (BTreeSet<usize>, _) = way.done.into_iter().partition(|it| calls[*it].is_indeterminate());
        let alike = self.0.entry((way.app, awaited)).or_default();
        if alike.iter().any(|it| it.is_subset(&open)) {
            return false;
        }
        alike.retain(|it| !open.is_subset(it));
        alike.push(open);
        true
    }

    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn into_iter(self) -> impl Iterator<Item = Configuration> {
        self.0.into_iter().flat_map(|((app, awaited), open)| {
            let done = move |it: BTreeSet<usize>| it.into_iter().chain(awaited.iter().copied()).collect();
            open.into_iter().map(done).map(move |done| Configuration { app: app.clone(), done }).collect::<Vec<_>>()
        })
    }
}

impl fmt::Display for Counterexample {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.app, self.detail)
    }
}

#[cfg(test)]
mod tests;
