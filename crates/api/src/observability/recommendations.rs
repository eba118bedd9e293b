//! `GET /v3/recommendations`: CPU and memory for apps, from the usage history of all agents.

use crate::context::Api;
use crate::scoped::Scoped;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::Response;
use background::agents::{QUERY_CONCURRENCY, QUERY_TIMEOUT};
use cluster::cost::right_sizing::Sizing;
use cluster::{App, AppId, NodeId, PathId};
use futures::{StreamExt, stream};
use model::protocol::{UsageHistoryResponse, UsageSummary};
use std::collections::{BTreeMap, BTreeSet};
use tokio::time::timeout;
use wire::v3;

/// The merged responses of the agents.
#[derive(Default)]
struct History {
    usage: BTreeMap<AppId, UsageSummary>,
    /// The nodes without a complete response, and the reason.
    failed: BTreeMap<NodeId, String>,
}

/// `GET /v3/recommendations`
pub(crate) async fn get(api: &Api, request: &Request) -> Result<Response, Error> {
    let path = request.query.first("app").map_or_else(|| Ok(PathId::root()), PathId::parse);
    let path = path.map_err(|error| Error::Argument(format!("parameter 'app': {error}")))?;
    let state = api.state().await?;
    let named = if path.is_root() { None } else { state.live_app(&path.as_app()) };
    if named.is_none() && !state.has_group(&path) {
        return Err(Error::no_app(&path.as_app()));
    }
    let is_sized = |app: &&App| !app.removing && !app.is_job() && app.current.spec.run.pod.is_none();
    let apps: Vec<&App> = named.into_iter().chain(state.apps_in(&path)).map(AsRef::as_ref).filter(is_sized).collect();

    // An app may have run on any node during the last two weeks.
    let connected: BTreeSet<NodeId> = api.control.answering().into_iter().collect();
    let nodes = state.nodes().filter(|_| !apps.is_empty()).map(|it| it.id().clone());
    let (reachable, disconnected): (Vec<_>, Vec<_>) = nodes.partition(|it| connected.contains(it));
    let mut history = gather(&api.control, reachable, &path).await;
    history.failed.extend(disconnected.into_iter().map(|it| (it, "its agent is not connected".to_owned())));

    let (none, now) = (UsageSummary::default(), api.control.now());
    let sized = apps.into_iter().map(|app| {
        let usage = history.usage.get(&app.id).unwrap_or(&none);
        let is_missing = !history.failed.is_empty()
            && state.instances_of(app).any(|it| it.is_desired() && history.failed.contains_key(&it.node));
        (app, usage, Sizing::of(app, usage, !is_missing, now))
    });
    let notices = history.failed.iter().map(|(node, reason)| v3::UsageNotice {
        message: format!("usage history from node {node} is missing: {reason}"),
        node: node.to_string(),
    });
    ok(&render::recommendations(&state, &sized.collect::<Vec<_>>(), notices.collect()))
}

async fn gather(control: &Scoped, nodes: Vec<NodeId>, path: &PathId) -> History {
    let query = |node: NodeId| async move {
        let responses = timeout(QUERY_TIMEOUT, control.usage_history(&node, path.clone()).collect::<Vec<_>>()).await;
        let timed_out = |_| {
            vec![UsageHistoryResponse::Failed { reason: format!("no response within {} s", QUERY_TIMEOUT.as_secs()) }]
        };
        (node, responses.unwrap_or_else(timed_out))
    };
    let mut history = History::default();
    let mut all = stream::iter(nodes).map(query).buffer_unordered(QUERY_CONCURRENCY);
    while let Some((node, responses)) = all.next().await {
        for response in responses {
            match response {
                UsageHistoryResponse::Apps(apps) => {
                    for (app, usage) in apps {
                        history.usage.entry(app).or_default().merge(&usage);
                    }
                }
                UsageHistoryResponse::Failed { reason } => drop(history.failed.insert(node.clone(), reason)),
                UsageHistoryResponse::End => {}
            }
        }
    }
    history
}
