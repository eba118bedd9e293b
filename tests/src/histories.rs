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
pub enum Told {
    /// The write succeeded.
    Done {
        /// The app's new version, if the response includes it.
        version: Option<String>,
    },
    /// A read returned this app.
    Is(App),
    /// The app does not exist.
    NoApp,
    /// The operation failed without effect.
    Refused,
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
pub struct Figures {
    /// Distinct apps.
    pub apps: u64,
    /// Completed writes.
    pub writes: u64,
    /// Completed reads.
    pub reads: u64,
    /// Indeterminate writes.
    pub open: u64,
    /// Apps that were left unchecked because they had too many concurrent operations.
    pub given_up: u64,
}

/// A response that no linearization explains.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Counterexample {
    /// The app.
    pub app: String,
    /// The response and the events before it.
    pub how: String,
}

/// The response is wrong at this point of the order.
struct Misfit;

#[derive(Clone, Debug)]
struct Call {
    app: String,
    op: Op,
    told: Option<Told>,
}

#[derive(Clone, Copy, Debug)]
enum Event {
    Asked(usize),
    Answered(usize),
}

/// The search budget per response. It covers eight concurrent writers, and all the indeterminate writes of a simulation
/// run of several hours.
const STEPS_MAX: usize = 2_000_000;

/// The number of events that a counterexample shows.
const LINES: usize = 16;

impl History {
    /// Records a request before it is sent. Returns its id for [`History::returned`].
    pub fn call(&mut self, app: &str, op: Op) -> usize {
        self.calls.push(Call { app: app.to_owned(), op, told: None });
        self.events.push(Event::Asked(self.calls.len() - 1));
        self.calls.len() - 1
    }

    /// Records a response. Calling this is optional if none arrives.
    ///
    /// # Panics
    ///
    /// Panics if `id` is unknown.
    pub fn returned(&mut self, id: usize, told: Told) {
        self.calls[id].told = Some(told);
        self.events.push(Event::Answered(id));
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
    pub fn check(&self) -> Result<Figures, Counterexample> {
        let mut apps: BTreeMap<&str, Vec<Event>> = BTreeMap::new();
        for event in &self.events {
            let (Event::Asked(id) | Event::Answered(id)) = *event;
            apps.entry(&self.calls[id].app).or_default().push(*event);
        }
        let told = |it: &&Call| !matches!(it.told, None | Some(Told::Refused | Told::Unknown));
        let (reads, writes): (Vec<&Call>, _) = self.calls.iter().partition(|it| it.op == Op::Read);
        let mut figures = Figures {
            apps: apps.len() as u64,
            writes: writes.iter().copied().filter(told).count() as u64,
            reads: reads.iter().copied().filter(told).count() as u64,
            open: writes.iter().filter(|it| it.is_open()).count() as u64,
            given_up: 0,
        };
        for (app, events) in apps {
            match self.check_one(&events) {
                Ok(()) => {}
                Err(None) => figures.given_up += 1,
                Err(Some(at)) => {
                    return Err(Counterexample { app: app.to_owned(), how: self.tell(&events[..=at]) });
                }
            }
        }
        Ok(figures)
    }

    /// Checks one app. The error is the index of the offending event, or `None` if the search budget ran out.
    fn check_one(&self, events: &[Event]) -> Result<(), Option<usize>> {
        let mut ways = Ways::default();
        ways.take(Way::default(), &self.calls);
        let mut under_way: Vec<usize> = Vec::new();
        for (at, event) in events.iter().enumerate() {
            match *event {
                Event::Asked(id) if self.calls[id].counts() => under_way.push(id),
                Event::Answered(id) if self.calls[id].counts() && !self.calls[id].is_open() => {
                    ways = self.answer(ways, id, &under_way).ok_or(None)?;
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
    fn answer(&self, before: Ways, id: usize, under_way: &[usize]) -> Option<Ways> {
        let (mut after, mut seen, mut n_steps) = (Ways::default(), Ways::default(), 0);
        let mut next: VecDeque<Way> = before.into_iter().collect();
        while let Some(way) = next.pop_front() {
            if way.done.contains(&id) {
                after.take(way.without(id), &self.calls);
                continue;
            }
            n_steps += under_way.len();
            if n_steps > STEPS_MAX {
                return None;
            }
            for it in under_way.iter().filter(|it| !way.done.contains(it)) {
                let Ok(app) = self.calls[*it].does(way.app.as_ref()) else { continue };
                let mut done = way.done.clone();
                done.insert(*it);
                let way = Way { app, done };
                if *it == id {
                    after.take(way.without(id), &self.calls);
                } else if seen.take(way.clone(), &self.calls) {
                    next.push_back(way);
                }
            }
        }
        Some(after)
    }

    fn tell(&self, events: &[Event]) -> String {
        let mut text = "no linearization explains the last response:".to_owned();
        for event in events.iter().skip(events.len().saturating_sub(LINES)) {
            // Writing to a `String` cannot fail.
            let _ = match *event {
                Event::Asked(id) => write!(text, "\n    {id} calls {:?}", self.calls[id].op),
                Event::Answered(id) => write!(text, "\n    {id} returns {:?}", self.calls[id].told),
            };
        }
        text
    }
}

impl Call {
    /// Returns whether the call observed or may have changed anything.
    fn counts(&self) -> bool {
        self.told != Some(Told::Refused) && !(self.op == Op::Read && self.is_open())
    }

    const fn is_open(&self) -> bool {
        matches!(self.told, None | Some(Told::Unknown))
    }

    /// Applies the call to `there`, or fails if that contradicts its response. Unknown fields match anything.
    fn does(&self, there: Option<&App>) -> Result<Option<App>, Misfit> {
        let version = match &self.told {
            Some(Told::Done { version }) => version.clone(),
            _ => None,
        };
        match (&self.op, &self.told) {
            (_, Some(Told::NoApp)) => there.map_or(Ok(None), |_| Err(Misfit)),
            (Op::Put { mark, instances }, _) => {
                let instances = instances.or_else(|| there?.instances);
                Ok(Some(App { mark: Some(mark.clone()), instances, version }))
            }
            (Op::Scale { instances }, _) => {
                let mark = there.ok_or(Misfit)?.mark.clone();
                Ok(Some(App { mark, instances: Some(*instances), version }))
            }
            // A repeated delete also succeeds while the app is being removed.
            (Op::Remove, _) => Ok(None),
            (Op::Read, Some(Told::Is(app))) => there.ok_or(Misfit)?.meets(app).map(Some),
            (Op::Read, _) => Err(Misfit),
        }
    }
}

impl App {
    /// Merges two observations of one app, or fails if they conflict.
    fn meets(&self, other: &Self) -> Result<Self, Misfit> {
        fn both<T: Clone + PartialEq>(a: Option<&T>, b: Option<&T>) -> Result<Option<T>, Misfit> {
            if a.is_some() && b.is_some() && a != b { Err(Misfit) } else { Ok(a.or(b).cloned()) }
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
struct Way {
    app: Option<App>,
    /// Calls that have taken effect but not yet returned.
    done: BTreeSet<usize>,
}

impl Way {
    fn without(mut self, id: usize) -> Self {
        self.done.remove(&id);
        self
    }
}

/// A set of possible configurations. If two differ only in indeterminate calls, the one that applied a subset of them
/// subsumes the other.
#[derive(Debug, Default)]
struct Ways(BTreeMap<(Option<App>, CallIds), Vec<CallIds>>);

type CallIds = BTreeSet<usize>;

impl Ways {
    /// Adds a configuration. Returns false if an existing one subsumes it.
    fn take(&mut self, way: Way, calls: &[Call]) -> bool {
        let (open, awaited): (BTreeSet<usize>, _) = way.done.into_iter().partition(|it| calls[*it].is_open());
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

    fn into_iter(self) -> impl Iterator<Item = Way> {
        self.0.into_iter().flat_map(|((app, awaited), open)| {
            let done = move |it: BTreeSet<usize>| it.into_iter().chain(awaited.iter().copied()).collect();
            open.into_iter().map(done).map(move |done| Way { app: app.clone(), done }).collect::<Vec<_>>()
        })
    }
}

impl fmt::Display for Counterexample {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.app, self.how)
    }
}

#[cfg(test)]
mod tests;
