//! A view of the control plane that is restricted to a token's scope.
//!
//! Every handler reaches the control plane through this wrapper, so new routes cannot leak data from outside the
//! caller's scope.

use cluster::{AppSpec, Applied, Clear, Command, Moment, NodeId, PathId, Principal, Sealed, State, Timestamp};
use control::{
    Channel, ControlPlane, Conversation, EventItem, Freshness, Happened, Held, Leadership, MemberState, SubmitError,
};
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use model::protocol::{
    DataAnswer, DataQuery, ExecQuery, ImageAnswer, LogAnswer, LogFrom, LogQuery, LoggedLine, OrphanAnswer, StatsAnswer,
    StatsQuery,
};
use std::collections::BTreeSet;
use std::fmt;
use std::future::ready;
use std::io;
use std::sync::{Arc, Mutex, PoisonError};

/// A control plane, optionally restricted to a scope. Clones share state.
#[derive(Clone)]
pub(crate) struct Scoped {
    all: Arc<dyn ControlPlane>,
    part: Option<Arc<Part>>,
}

/// A scope and its cached state.
#[derive(Debug)]
struct Part {
    scope: PathId,
    /// The most recent filtered state, reused until the log index changes.
    last: Mutex<Option<Arc<State>>>,
}

impl Part {
    fn of(&self, state: &State) -> Arc<State> {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        match &*last {
            Some(it) if it.index() == state.index() => Arc::clone(it),
            _ => Arc::clone(last.insert(Arc::new(state.within(&self.scope)))),
        }
    }

    /// Filters events by scope. Returns `None` if none remain.
    fn seen(&self, item: EventItem) -> Option<EventItem> {
        let EventItem::Happened(all) = item else { return Some(item) };
        let events: Vec<_> = all.events.iter().filter_map(|it| it.within(&self.scope)).collect();
        let Happened { index, time, ref principal, .. } = *all;
        if events.is_empty() {
            return None;
        }
        Some(EventItem::Happened(Arc::new(Happened { index, time, principal: principal.clone(), events })))
    }

    /// Filters log lines by scope.
    fn lines(&self, answer: LogAnswer) -> LogAnswer {
        let LogAnswer::Lines(mut told) = answer else { return answer };
        let is_in = |it: &LogFrom| self.scope.covers(it.app.as_str());
        if told.sources.iter().all(is_in) {
            return LogAnswer::Lines(told);
        }
        let own: BTreeSet<_> = told.sources.iter().filter(|it| is_in(it)).map(|it| it.source.clone()).collect();
        told.places.retain(|source, _| own.contains(source));
        told.skipped.retain(|it| own.contains(&it.source));
        // Lines refer to their sources by index, so renumber them.
        let mut places = 0..;
        let places: Vec<_> = told.sources.iter().map(|it| if is_in(it) { places.next() } else { None }).collect();
        let place = |it: &LoggedLine| places.get(it.from as usize).copied().flatten();
        told.lines = told.lines.into_iter().filter_map(|it| Some(LoggedLine { from: place(&it)?, ..it })).collect();
        told.sources.retain(is_in);
        LogAnswer::Lines(told)
    }
}

impl Scoped {
    /// Creates an unrestricted view.
    pub(crate) fn new(all: impl ControlPlane) -> Self {
        Self { all: Arc::new(all), part: None }
    }

    /// Returns a view restricted to `scope`.
    pub(crate) fn within(&self, scope: PathId) -> Self {
        Self { all: Arc::clone(&self.all), part: Some(Arc::new(Part { scope, last: Mutex::default() })) }
    }

    pub(crate) async fn submit(&self, principal: Principal, command: Command) -> Result<Applied, SubmitError> {
        // The state machine authorizes commands when it applies them.
        self.all.submit(principal, command).await
    }

    pub(crate) async fn view(&self, freshness: Freshness) -> Result<Arc<State>, SubmitError> {
        let state = self.all.view(freshness).await?;
        Ok(match &self.part {
            None => state,
            Some(part) => part.of(&state),
        })
    }

    pub(crate) fn events(&self, after: Option<u64>) -> BoxStream<'static, EventItem> {
        let events = self.all.events(after);
        match self.part.clone() {
            None => events,
            Some(part) => events.filter_map(move |it| ready(part.seen(it))).boxed(),
        }
    }

    pub(crate) fn answering(&self) -> Vec<NodeId> {
        self.all.answering()
    }

    pub(crate) fn logs(&self, node: &NodeId, mut query: LogQuery) -> BoxStream<'static, LogAnswer> {
        let Some(part) = self.part.clone() else { return self.all.logs(node, query) };
        // Narrow a wider group to the scope.
        query.group = query.group.map(|it| if it.covers(part.scope.as_str()) { part.scope.clone() } else { it });
        self.all.logs(node, query).map(move |it| part.lines(it)).boxed()
    }

    pub(crate) fn stats(&self, node: &NodeId, query: StatsQuery) -> BoxStream<'static, StatsAnswer> {
        let answers = self.all.stats(node, query);
        let Some(part) = self.part.clone() else { return answers };
        let seen = move |answer| match answer {
            StatsAnswer::Used(mut some) => {
                some.retain(|it| part.scope.covers(it.app.as_str()));
                StatsAnswer::Used(some)
            }
            other => other,
        };
        answers.map(seen).boxed()
    }

    pub(crate) fn image(&self, node: &NodeId, name: &str, spec: &AppSpec) -> BoxStream<'static, ImageAnswer> {
        self.all.image(node, name, spec)
    }

    pub(crate) fn remembered(&self, node: &NodeId) -> BoxStream<'static, OrphanAnswer> {
        // Only unscoped callers may see orphans' definitions.
        let is_all = self.part.is_none();
        self.all.remembered(node).filter(move |_| ready(is_all)).boxed()
    }

    pub(crate) fn data(&self, node: &NodeId, query: DataQuery) -> BoxStream<'static, DataAnswer> {
        let Some(part) = self.part.clone() else { return self.all.data(node, query) };
        // The scoped state already restricts the source app, so only the snapshot's name is checked here.
        let name = match &query {
            DataQuery::List => None,
            DataQuery::Take(it) => Some(&it.name),
            DataQuery::Remove(it) => Some(&it.name),
        };
        if let Some(name) = name.filter(|it| !part.scope.covers(it.as_str())) {
            let reason = format!("the name {name} is outside the caller's scope {}", part.scope);
            return stream::iter([DataAnswer::Failed { reason }]).boxed();
        }
        let is_seen = move |it: &DataAnswer| match it {
            DataAnswer::Snapshot(it, _) => part.scope.covers(it.name.as_str()),
            DataAnswer::End | DataAnswer::Failed { .. } => true,
        };
        self.all.data(node, query).filter(move |it| ready(is_seen(it))).boxed()
    }

    pub(crate) fn seal(&self, path: &PathId, value: &Clear) -> Result<Sealed, String> {
        self.all.seal(path, value)
    }

    pub(crate) async fn exec(&self, node: &NodeId, query: ExecQuery) -> Result<Conversation, String> {
        // The scoped state restricts the instances, and a logged command authorizes the exec.
        self.all.exec(node, query).await
    }

    pub(crate) fn held(&self) -> Option<Held> {
        self.all.held()
    }

    pub(crate) fn leadership(&self) -> Leadership {
        self.all.leadership()
    }

    pub(crate) async fn reach(&self, member: &str) -> io::Result<Box<dyn Channel>> {
        self.all.reach(member).await
    }

    pub(crate) fn others(&self) -> Vec<String> {
        self.all.others()
    }

    pub(crate) async fn member(&self) -> MemberState {
        self.all.member().await
    }

    pub(crate) async fn abdicate(&self) -> Result<(), SubmitError> {
        self.all.abdicate().await
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.all.now()
    }

    pub(crate) fn moment(&self) -> Moment {
        self.all.moment()
    }
}

impl fmt::Debug for Scoped {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Scoped").field("part", &self.part).finish_non_exhaustive()
    }
}
