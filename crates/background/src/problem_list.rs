//! Keeps the leader's list of problems: the I/O shell around the [`problems`] crate.

mod probes;

pub use probes::{ProbeTask, ServerQuery};

use crate::runner::{RunsOn, Task};
use crate::{Error, TaskResults};
use cluster::{ClusterTime, PathId, State};
use control::{ControlPlane, Freshness, SubmitError};
use problems::{List, Observations, Tracker};
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// A list is reused for one second per this many apps and nodes, so that the checks take the same small share of the
/// leader's time in a cluster of any size.
const OBJECTS_PER_SECOND: usize = 400;
const REUSE_S_MAX: usize = 15;

/// The leader's newest list, and what it is computed from. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Problems {
    term: Arc<Mutex<Term>>,
    /// Held while the checks run, so that the tracker sees the states in order.
    computing: Arc<tokio::sync::Mutex<()>>,
    fixed: Option<Arc<(Observations, ClusterTime)>>,
}

/// What this server has learned in one term as the leader.
#[derive(Debug, Default)]
struct Term {
    number: u64,
    tracker: Tracker,
    /// The observations that take a request to another process.
    probed: Observations,
    /// The cluster settings at the last test of the stores.
    tested_settings: Arc<cluster::NodeDefaults>,
    latest: Option<Computed>,
}

#[derive(Clone, Debug)]
struct Computed {
    list: Arc<List>,
    index: u64,
    reusable_until: ClusterTime,
}

impl Problems {
    /// Returns a handle for tests, which uses these observations and this time, and applies no holds.
    pub fn with_observations(observations: Observations, now: ClusterTime) -> Self {
        Self { fixed: Some(Arc::new((observations, now))), ..Self::default() }
    }

    /// Returns the newest list that this server has computed as the leader of `term`.
    pub fn latest(&self, term: u64) -> Option<Arc<List>> {
        self.computed(term).map(|computed| computed.list)
    }

    fn computed(&self, term: u64) -> Option<Computed> {
        self.in_term(term)?.latest.clone()
    }

    /// Returns the knowledge of this term, unless a later one has begun. That of an earlier term is dropped.
    fn in_term(&self, number: u64) -> Option<MutexGuard<'_, Term>> {
        let mut term = self.term.lock().unwrap_or_else(PoisonError::into_inner);
        if term.number < number {
            *term = Term { number, ..Term::default() };
        }
        (term.number == number).then_some(term)
    }
}

/// Runs the checks, both periodically and for requests. It sees the whole cluster, so callers must filter by scope.
#[derive(Clone)]
pub struct ProblemTask {
    control: Arc<dyn ControlPlane>,
    results: TaskResults,
}

impl ProblemTask {
    pub fn new(control: Arc<dyn ControlPlane>, results: TaskResults) -> Self {
        Self { control, results }
    }

    /// Returns the list. With [`Freshness::Linearizable`], it reflects every acknowledged change.
    ///
    /// # Errors
    ///
    /// Fails unless this server is the leader.
    pub async fn list(&self, freshness: Freshness) -> Result<Arc<List>, Error> {
        let required_index = match freshness {
            Freshness::Linearizable => self.control.view(freshness).await?.index(),
            Freshness::Local => 0,
        };
        let computing = Arc::clone(&self.results.problems.computing).lock_owned().await;
        let not_leader = || SubmitError::NotLeader { leader: self.control.leadership().leader_http };
        let term = self.control.leader_term().ok_or_else(not_leader)?;
        if let Some(latest) = self.results.problems.computed(term)
            && latest.index >= required_index
            && self.control.moment() < latest.reusable_until
        {
            return Ok(latest.list);
        }
        let (task, state) = (self.clone(), self.control.view(Freshness::Local).await?);
        let computed = tokio::task::spawn_blocking(move || {
            let list = task.compute(&state, term);
            drop(computing);
            list
        });
        Ok(computed.await.map_err(|_| Error::Panicked)?.ok_or_else(not_leader)?)
    }

    /// Returns `None` if the term has ended.
    fn compute(&self, state: &State, term: u64) -> Option<Arc<List>> {
        let (shared, now) = (&self.results.problems, self.control.moment());
        let list = Arc::new(if let Some((seen, now)) = shared.fixed.as_deref() {
            Tracker::without_holds().update(state, &problems::problems(state, seen, *now), *now)
        } else {
            let probed = shared.in_term(term)?.probed.clone();
            let found = problems::problems(state, &self.observe(state, probed), now);
            shared.in_term(term)?.tracker.update(state, &found, now)
        });
        let reusable_until = now.plus_ms(reuse_ms(state));
        shared.in_term(term)?.latest = Some(Computed { list: Arc::clone(&list), index: state.index(), reusable_until });
        Some(list)
    }

    /// Adds the observations that the leader has in memory.
    fn observe(&self, state: &State, probed: Observations) -> Observations {
        let backups = self.results.data_backups.reports(state, &PathId::root(), self.control.now());
        Observations {
            breaker: self.control.open_breaker(),
            gateways: self.control.gateway_activity(),
            outcomes: self.control.outcomes(),
            backups: backups.into_iter().map(|(app, report)| (app.id.clone(), report)).collect(),
            volume_usage: self.results.volume_usages.observed(),
            edge_dns_error: self.results.edge_records.error(state),
            channel_errors: self.results.deliveries.channel_errors(state),
            heartbeat_error: self.results.deliveries.heartbeat_error(state),
            recovery: self.results.store_backups.status(state),
            ..probed
        }
    }
}

impl Task for ProblemTask {
    const RUNS_ON: RunsOn = RunsOn::Leader;
    const INTERVAL: Duration = Duration::from_secs(1);

    async fn run(&mut self) {
        if let Err(error) = self.list(Freshness::Local).await {
            tracing::debug!(%error, "cannot check for problems");
        }
    }
}

impl fmt::Debug for ProblemTask {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProblemTask").finish_non_exhaustive()
    }
}

fn reuse_ms(state: &State) -> u64 {
    ((state.n_apps() + state.n_nodes()) / OBJECTS_PER_SECOND).min(REUSE_S_MAX) as u64 * 1000
}
