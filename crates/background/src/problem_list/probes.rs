//! Collects the observations that take a request to another process. Each probe runs as a task of its own, so that a
//! slow store delays neither the list nor the other probes.

use super::{ProblemTask, reuse_ms};
use crate::agents::{QUERY_CONCURRENCY, check_stores};
use crate::cost::CostMeter;
use crate::runner::{RunsOn, Task};
use crate::wal_archives::{apps_without_data, continuous_backups, search_all_backups};
use cluster::{Node, NodeDescription, PathId, State};
use control::Freshness;
use futures::future::{BoxFuture, join_all};
use futures::{StreamExt as _, stream};
use model::protocol::{DataQuery, StoreReport};
use problems::{Observations, Observed, needs_store_test};
use std::sync::Arc;
use std::time::Duration;
use wire::v3;

const SERVERS_INTERVAL_S: u64 = 2;
const ARCHIVERS_INTERVAL_S: u64 = 10;

/// Computing costs visits every instance.
const BUDGETS_INTERVAL_S: u64 = 300;

/// A store charges for each request, so a working one is tested rarely.
const STORE_INTERVAL_S: u64 = 600;
const FAILING_STORE_INTERVAL_S: u64 = 20;

/// The limits of the interval between two searches for backups. Each asks every node, so it is one second per node.
const SEARCH_INTERVAL_S: (u64, u64) = (10, 120);

/// The limit for a refresh. It is below the minute for which clients and followers wait.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(55);

/// Returns each server's own status. The API provides it, because servers exchange it over HTTP.
pub type ServerQuery = Arc<dyn Fn() -> BoxFuture<'static, Vec<v3::Member>> + Send + Sync>;

#[derive(Clone)]
enum Probe {
    Servers(ServerQuery),
    Archivers,
    Stores,
    BackupSearch,
    Budgets,
}

pub struct ProbeTask {
    list: ProblemTask,
    probe: Probe,
}

/// One run of a probe.
struct Run<'a> {
    list: &'a ProblemTask,
    term: u64,
    state: Arc<State>,
    /// Whether to repeat observations that are still recent.
    is_forced: bool,
}

impl ProblemTask {
    /// Returns the tasks that collect this list's observations.
    pub fn probes(&self, servers: Option<ServerQuery>) -> Vec<ProbeTask> {
        let others = [Probe::Archivers, Probe::Stores, Probe::BackupSearch, Probe::Budgets];
        let probes = servers.map(Probe::Servers).into_iter().chain(others);
        probes.map(|probe| ProbeTask { list: self.clone(), probe }).collect()
    }

    /// Runs every probe now, on every node.
    pub async fn refresh(&self, servers: ServerQuery) {
        let probes = self.probes(Some(servers));
        let runs: Vec<_> = probes.iter().map(|probe| probe.observe(true)).collect();
        if tokio::time::timeout(REFRESH_TIMEOUT, join_all(runs)).await.is_err() {
            tracing::warn!("some checks did not finish in time; their previous results remain");
        }
        let mut term = self.control.leader_term().and_then(|term| self.results.problems.in_term(term));
        if let Some(latest) = term.as_mut().and_then(|term| term.latest.as_mut()) {
            latest.reusable_until = cluster::ClusterTime(0);
        }
    }
}

impl Task for ProbeTask {
    const RUNS_ON: RunsOn = RunsOn::Leader;
    const INTERVAL: Duration = Duration::from_secs(1);

    async fn run(&mut self) {
        self.observe(false).await;
        let pause_ms = self.list.control.view(Freshness::Local).await.map_or(0, |state| reuse_ms(&state));
        tokio::time::sleep(Duration::from_millis(pause_ms)).await;
    }
}

impl ProbeTask {
    async fn observe(&self, is_forced: bool) {
        let control = &self.list.control;
        let (Some(term), Ok(state)) = (control.leader_term(), control.view(Freshness::Local).await) else { return };
        let run = Run { list: &self.list, term, state, is_forced };
        match &self.probe {
            Probe::Servers(query) => run.servers(query).await,
            Probe::Archivers => run.archivers().await,
            Probe::Stores => run.stores().await,
            Probe::BackupSearch => run.backup_search().await,
            Probe::Budgets => run.budgets().await,
        }
    }
}

impl Run<'_> {
    async fn servers(&self, query: &ServerQuery) {
        if self.with(|seen| self.recent(seen.servers.as_ref(), SERVERS_INTERVAL_S).is_none()) {
            let servers = query().await;
            self.with(|seen| seen.servers = Some(self.stamp(servers)));
        }
    }

    async fn archivers(&self) {
        if self.with(|seen| self.recent(seen.continuous_backups.as_ref(), ARCHIVERS_INTERVAL_S).is_none()) {
            let backups = continuous_backups(&self.list.control, &self.state, &PathId::root()).await;
            self.with(|seen| seen.continuous_backups = Some(self.stamp(backups)));
        }
    }

    async fn backup_search(&self) {
        let apps = apps_without_data(&self.state, &PathId::root());
        let interval_s = (self.state.n_nodes() as u64).clamp(SEARCH_INTERVAL_S.0, SEARCH_INTERVAL_S.1);
        if apps.is_empty() {
            self.with(|seen| seen.backup_search = None);
        } else if self
            .with(|seen| self.recent(seen.backup_search.as_ref(), interval_s).is_none_or(|last| last.0 != apps))
        {
            let control = &self.list.control;
            let search = search_all_backups(control, control.queryable_nodes(), &self.state, &apps).await;
            self.with(|seen| seen.backup_search = Some(self.stamp((apps, search))));
        }
    }

    async fn budgets(&self) {
        let is_due = self.with(|seen| {
            let reports = self.recent(seen.budgets.as_ref(), BUDGETS_INTERVAL_S);
            self.state.budgets().any(|(path, _)| reports.into_iter().flatten().all(|report| report.path != *path))
        });
        let meter = CostMeter::new(Arc::clone(&self.list.control), self.list.results.measurements.clone());
        if is_due && let Ok((state, allocation)) = meter.latest().await {
            let reports = state.budget_reports(&allocation, &PathId::root(), self.list.control.now());
            self.with(|seen| seen.budgets = Some(self.stamp(reports)));
        }
    }

    async fn stores(&self) {
        let test = |node: Arc<NodeDescription>| async move {
            let report = check_stores(&self.list.control, &node, DataQuery::CheckStores(None)).await;
            self.with(|seen| seen.stores.insert(node.id.clone(), self.stamp(report)));
        };
        stream::iter(self.due_store_tests()).for_each_concurrent(QUERY_CONCURRENCY, test).await;
    }

    fn due_store_tests(&self) -> Vec<Arc<NodeDescription>> {
        let Some(mut term) = self.list.results.problems.in_term(self.term) else { return Vec::new() };
        let settings = self.state.node_defaults();
        let are_settings_new = std::mem::replace(&mut term.tested_settings, Arc::clone(settings)) != *settings;
        term.probed.stores.retain(|node, _| self.state.node(node).is_some());
        let is_clean = |report: &StoreReport| {
            report.write_error.is_none() && report.read_errors.is_empty() && report.unlisted.is_empty()
        };
        let is_due = |node: &Node| {
            let last = term.probed.stores.get(node.id());
            let has_failed = last.is_some_and(|last| !(*last.value).as_ref().is_ok_and(is_clean));
            let interval_s = if has_failed { FAILING_STORE_INTERVAL_S } else { STORE_INTERVAL_S };
            (self.is_forced || has_failed || needs_store_test(&self.state, node))
                && (are_settings_new || self.recent(last, interval_s).is_none())
        };
        let due = self.state.nodes().filter(|node| !node.is_lost() && is_due(node));
        due.map(|node| Arc::clone(&node.description)).collect()
    }

    /// Reads or changes the observations, unless this run's term has ended.
    fn with<T: Default>(&self, access: impl FnOnce(&mut Observations) -> T) -> T {
        self.list.results.problems.in_term(self.term).map(|mut term| access(&mut term.probed)).unwrap_or_default()
    }

    /// Returns an observation, unless it is due to be repeated.
    fn recent<'a, T>(&self, last: Option<&'a Observed<T>>, interval_s: u64) -> Option<&'a T> {
        last.filter(|_| !self.is_forced)?.fresh(self.list.control.moment(), interval_s)
    }

    fn stamp<T>(&self, value: T) -> Observed<T> {
        Observed::new(self.list.control.moment(), value)
    }
}
