//! Queries to agents that both tasks and API handlers send.

use cluster::backups::progress;
use cluster::recovery::BackupSearch;
use cluster::{DataSnapshot, NodeDescription, NodeId, PathId, State};
use control::{ControlPlane, Freshness};
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{StreamExt, stream};
use model::protocol::{
    DataQuery, DataResponse, DataState, InstanceUsage, StatsQuery, StatsResponse, StoreReport, Usage,
};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// An agent that sends nothing about its store for this long is reported as unreachable.
const STORE_TIMEOUT: Duration = Duration::from_secs(10);

/// The limit for a whole query. It is below the minute for which clients and followers wait.
const STORE_DEADLINE: Duration = Duration::from_secs(50);

/// A way to reach agents. A task sees all responses, and a handler only those in its caller's scope.
pub trait Agents: Sync {
    fn query_stats(&self, node: &NodeId, query: StatsQuery) -> BoxStream<'static, StatsResponse>;

    fn query_data(&self, node: &NodeId, query: DataQuery) -> BoxStream<'static, DataResponse>;

    /// Returns the state whose operations decide which listed snapshots count as finished.
    fn cluster_state(&self, _freshness: Freshness) -> BoxFuture<'_, Option<Arc<State>>> {
        Box::pin(std::future::ready(None))
    }
}

impl Agents for Arc<dyn ControlPlane> {
    fn query_stats(&self, node: &NodeId, query: StatsQuery) -> BoxStream<'static, StatsResponse> {
        self.stats(node, query)
    }

    fn query_data(&self, node: &NodeId, query: DataQuery) -> BoxStream<'static, DataResponse> {
        self.data(node, query)
    }

    fn cluster_state(&self, freshness: Freshness) -> BoxFuture<'_, Option<Arc<State>>> {
        Box::pin(async move { self.view(freshness).await.ok() })
    }
}

/// Number of agents queried concurrently.
pub const QUERY_CONCURRENCY: usize = 64;

/// Timeout per agent. Agents that exceed it are reported as failed.
pub const QUERY_TIMEOUT: Duration = Duration::from_secs(5);

/// The responses of all nodes.
#[derive(Debug, Default)]
pub struct GatheredUsage {
    /// Sorted by node, then by instance.
    pub used: Vec<(NodeId, InstanceUsage)>,
    /// Nodes with missing or incomplete responses, and the reason.
    pub failed: Vec<(NodeId, String)>,
}

/// Collects resource usage from these nodes.
pub async fn gather(agents: &impl Agents, nodes: Vec<NodeId>, query: &StatsQuery) -> GatheredUsage {
    let ask = |node: NodeId| async move {
        let mut responses = agents.query_stats(&node, query.clone());
        let (mut used, mut failed) = (Vec::new(), None);
        let reported = timeout(QUERY_TIMEOUT, async {
            while let Some(response) = responses.next().await {
                match response {
                    StatsResponse::Usage(some) => used.extend(some),
                    StatsResponse::End => return,
                    StatsResponse::Failed { reason } => failed = Some(reason),
                }
            }
        });
        if reported.await.is_err() {
            failed = Some(format!("no response within {} s", QUERY_TIMEOUT.as_secs()));
        }
        (node, used, failed)
    };
    let mut responses: Vec<_> = stream::iter(nodes).map(ask).buffer_unordered(QUERY_CONCURRENCY).collect().await;
    responses.sort_by(|a, b| a.0.cmp(&b.0));
    let mut gathered = GatheredUsage::default();
    for (node, used, failed) in responses {
        gathered.used.extend(used.into_iter().map(|it| (node.clone(), it)));
        gathered.failed.extend(failed.map(|it| (node, it)));
    }
    gathered
}

/// Returns the value of each series at this index.
pub fn usage_at(used: &Usage<Vec<Option<u64>>>, at: usize) -> Usage<Option<u64>> {
    let value = |row: &Vec<Option<u64>>| row.get(at).copied().flatten();
    Usage {
        cpu_micro: value(&used.cpu_micro),
        waiting_micro: value(&used.waiting_micro),
        memory_bytes: value(&used.memory_bytes),
        oom_kills: value(&used.oom_kills),
        received_bytes: value(&used.received_bytes),
        sent_bytes: value(&used.sent_bytes),
        read_bytes: value(&used.read_bytes),
        written_bytes: value(&used.written_bytes),
    }
}

/// An agent's response to a query for snapshots.
#[derive(Debug, Default)]
pub struct StoreListing {
    pub snapshots: Vec<(DataSnapshot, DataState)>,
    /// Why there may be more snapshots.
    pub incomplete: Option<String>,
    /// The node is running a verification.
    pub is_verifying: bool,
}

/// Sends `query` to the snapshot store of one node.
///
/// # Errors
///
/// Returns the reason that the agent gave, that it did not respond, or why its list is incomplete.
pub async fn query_store(
    agents: &impl Agents,
    node: &NodeId,
    query: DataQuery,
) -> Result<Vec<(DataSnapshot, DataState)>, String> {
    let listing = list_store(agents, node, query).await?;
    listing.incomplete.map_or(Ok(listing.snapshots), Err)
}

/// Like [`query_store`], for callers that can use an incomplete list.
///
/// # Errors
///
/// Returns the reason that the agent gave, or that it did not respond.
pub async fn list_store(agents: &impl Agents, node: &NodeId, query: DataQuery) -> Result<StoreListing, String> {
    query_store_responses(agents, node, query).await.map(StoreListing::from)
}

impl From<Vec<DataResponse>> for StoreListing {
    fn from(responses: Vec<DataResponse>) -> Self {
        let mut listing = Self::default();
        for response in responses {
            match response {
                DataResponse::Snapshot(snapshot, state) => {
                    listing.is_verifying |= snapshot.is_being_verified();
                    listing.snapshots.push((snapshot, state));
                }
                DataResponse::Incomplete { reason } => listing.incomplete = Some(reason),
                DataResponse::Verifying => listing.is_verifying = true,
                _ => {}
            }
        }
        listing
    }
}

/// Has a node run a [`DataQuery::CheckStores`].
///
/// # Errors
///
/// Returns why the agent sent no report.
pub async fn check_stores(
    agents: &impl Agents,
    node: &NodeDescription,
    query: DataQuery,
) -> Result<StoreReport, String> {
    if !node.follows_defaults() {
        return Err("its agent is too old to apply the cluster settings".to_owned());
    }
    match query_store_responses(agents, &node.id, query).await?.pop() {
        Some(DataResponse::Stores(report)) => Ok(*report),
        _ => Err("its agent sent no report".to_owned()),
    }
}

/// Searches the stores of these nodes for backups of `apps`, and keeps track of what could not be read.
pub async fn search_backups(agents: &impl Agents, nodes: Vec<NodeId>, apps: &[PathId]) -> BackupSearch {
    let ask = |node: NodeId| async move { (list_backups(agents, &node, apps).await, node) };
    let listings: Vec<_> = stream::iter(nodes).map(ask).buffered(QUERY_CONCURRENCY).collect().await;
    let mut search = BackupSearch::default();
    for (responses, node) in listings {
        search.record(&node, responses);
    }
    search
}

/// Lists the whole store, because a manual snapshot can have any name. If that is slow, the backups under the apps' own
/// names are enough, provided that each app has one.
async fn list_backups(agents: &impl Agents, node: &NodeId, apps: &[PathId]) -> Result<Vec<DataResponse>, String> {
    let named = query_store_responses(agents, node, DataQuery::ListNamed(apps.to_vec())).await?;
    let has_backup = |app: &PathId| {
        named.iter().any(|response| {
            matches!(response, DataResponse::Snapshot(snapshot, DataState::Kept)
                if snapshot.name == *app && !snapshot.has_failed_verification())
        })
    };
    let all = query_store_responses(agents, node, DataQuery::List);
    if !apps.iter().all(has_backup) {
        return all.await;
    }
    timeout(QUERY_TIMEOUT, all).await.unwrap_or(Ok(named))
}

/// Like [`query_store`], for queries that return something other than snapshots.
///
/// # Errors
///
/// Returns the reason that the agent gave, or that it did not respond.
pub async fn query_store_responses(
    agents: &impl Agents,
    node: &NodeId,
    query: DataQuery,
) -> Result<Vec<DataResponse>, String> {
    // A backup can begin, or be discarded, while the store is being listed.
    let before = agents.cluster_state(Freshness::Local).await;
    let mut responses = query_agent(agents, node, query).await?;
    for state in [before, agents.cluster_state(Freshness::Local).await].into_iter().flatten() {
        responses.retain_mut(|response| match response {
            DataResponse::Snapshot(snapshot, listed) => progress::reconcile(&state, snapshot, listed),
            _ => true,
        });
    }
    Ok(responses)
}

/// Returns an agent's responses as they are, including snapshots that the log has not confirmed.
pub(crate) async fn query_agent(
    agents: &impl Agents,
    node: &NodeId,
    query: DataQuery,
) -> Result<Vec<DataResponse>, String> {
    let mut responses = agents.query_data(node, query);
    let silence = |_| format!("its agent did not respond within {} s", STORE_TIMEOUT.as_secs());
    let all = async {
        let mut all = Vec::new();
        while let Some(response) = timeout(STORE_TIMEOUT, responses.next()).await.map_err(silence)? {
            match response {
                DataResponse::End => break,
                DataResponse::Failed { reason } => return Err(reason),
                DataResponse::Heartbeat => {}
                other => all.push(other),
            }
        }
        Ok(all)
    };
    let seconds = STORE_DEADLINE.as_secs();
    let slow = |_| Err(format!("its agent was still waiting for the snapshot store after {seconds} s; try again"));
    timeout(STORE_DEADLINE, all).await.unwrap_or_else(slow)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An agent that sends each response after this many seconds.
    struct SlowAgent(u64, Vec<DataResponse>);

    impl Agents for SlowAgent {
        fn query_stats(&self, _: &NodeId, _: StatsQuery) -> BoxStream<'static, StatsResponse> {
            stream::empty().boxed()
        }

        fn query_data(&self, _: &NodeId, _: DataQuery) -> BoxStream<'static, DataResponse> {
            let delay = Duration::from_secs(self.0);
            let send = move |response| async move {
                tokio::time::sleep(delay).await;
                response
            };
            stream::iter(self.1.clone()).then(send).boxed()
        }
    }

    /// An agent that lists `/db` immediately, and `/db` and `/manual` after this many seconds.
    struct LargeStore(usize);

    impl Agents for LargeStore {
        fn query_stats(&self, _: &NodeId, _: StatsQuery) -> BoxStream<'static, StatsResponse> {
            stream::empty().boxed()
        }

        fn query_data(&self, node: &NodeId, query: DataQuery) -> BoxStream<'static, DataResponse> {
            let stored = |name: &str| {
                let snapshot = DataSnapshot {
                    name: PathId::parse(name).unwrap(),
                    taken: model::Timestamp(1),
                    app: model::AppId::parse("/db").unwrap(),
                    volumes: Vec::new(),
                    bytes: 1,
                    kept_bytes: 1,
                    origin: model::SnapshotOrigin::default(),
                    format: model::SnapshotFormat::default(),
                    verification: None,
                    verification_attempt: None,
                };
                DataResponse::Snapshot(snapshot, DataState::Kept)
            };
            if query != DataQuery::List {
                return stream::iter([stored("/db")]).boxed();
            }
            let heartbeats = SlowAgent(1, vec![DataResponse::Heartbeat; self.0]).query_data(node, query);
            heartbeats.chain(stream::iter([stored("/db"), stored("/manual")])).boxed()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn gives_up_a_slow_listing_only_if_every_app_has_a_backup_under_its_own_name() {
        let apps = ["/db", "/other"].map(|name| PathId::parse(name).unwrap());
        for (seconds, n_apps, n_listed) in [(4, 1, Some(2)), (6, 1, Some(1)), (40, 2, Some(2)), (60, 2, None)] {
            let listed = list_backups(&LargeStore(seconds), &NodeId::new("n1"), &apps[..n_apps]).await;
            assert_eq!(listed.ok().map(|snapshots| snapshots.len()), n_listed, "{seconds} s, {n_apps} apps");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn waits_for_a_working_agent_and_never_returns_a_partial_list() {
        let incomplete = DataResponse::Incomplete { reason: "access denied".to_owned() };
        for (agent, expected) in [
            (SlowAgent(2, vec![DataResponse::Heartbeat; 20]), "Ok([])"),
            (SlowAgent(2, vec![DataResponse::Heartbeat; 30]), "still waiting"),
            (SlowAgent(11, vec![DataResponse::End]), "did not respond"),
            (SlowAgent(0, vec![incomplete]), "access denied"),
        ] {
            let result = format!("{:?}", query_store(&agent, &NodeId::new("n1"), DataQuery::List).await);
            assert!(result.contains(expected), "{result}");
        }
    }
}
