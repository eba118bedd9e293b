//! Queries about continuous backups that both tasks and API handlers send.

use crate::agents::{Agents, query_store_responses, search_backups};
use cluster::recovery::{self, BackupSearch};
use cluster::{App, AppId, ArchiverStatus, DataSnapshot, NodeId, PathId, RecoveryWindow, SnapshotOrigin, State};
use futures::{StreamExt as _, stream};
use model::protocol::{DataQuery, DataResponse};
use std::collections::BTreeMap;
use wire::v3;

/// Number of agents queried concurrently.
const CONCURRENT_QUERIES: usize = 16;

/// The recovery windows in each node's store, or why they could not be listed.
pub type WindowsByNode = BTreeMap<NodeId, Result<Vec<RecoveryWindow>, String>>;

/// Lists at least the windows of these names, or else all.
pub async fn list_windows(agents: &impl Agents, nodes: Vec<NodeId>, names: Option<Vec<PathId>>) -> WindowsByNode {
    let request = match names {
        Some(names) if names.is_empty() => return BTreeMap::new(),
        Some(names) => DataQuery::ListNamedWindows(names),
        None => DataQuery::ListWindows,
    };
    let responses = query_each(agents, nodes, &request).await.into_iter();
    responses.map(|(node, all)| (node, all.and_then(windows_in))).collect()
}

/// Returns the apps at or under `path` that lack their data.
pub fn apps_without_data(state: &State, path: &PathId) -> Vec<PathId> {
    let apps = state.app(&path.as_app()).into_iter().chain(state.apps_in(path));
    apps.filter(|app| !recovery::losses(state, app).is_empty()).map(|app| PathId::from(&app.id)).collect()
}

/// Searches the stores of these nodes for the snapshots and recovery windows of `apps`.
pub async fn search_all_backups(
    agents: &impl Agents,
    nodes: Vec<NodeId>,
    state: &State,
    apps: &[PathId],
) -> BackupSearch {
    if apps.is_empty() {
        return BackupSearch::default();
    }
    let (mut search, windows) =
        futures::join!(search_backups(agents, nodes.clone(), apps), list_windows(agents, nodes, Some(apps.to_vec())));
    search.usable.extend(last_moments(&windows, state));
    if apps.iter().filter_map(|path| state.app(&path.as_app())).any(|app| app.current.spec.is_postgres()) {
        for (node, reason) in windows.into_iter().filter_map(|(node, listed)| Some((node, listed.err()?))) {
            search.record(&node, Err(reason));
        }
    }
    search
}

/// Returns the status of the continuous backups at or under `path`.
pub async fn continuous_backups(agents: &impl Agents, state: &State, path: &PathId) -> Vec<v3::ContinuousBackup> {
    let apps = state.apps_in(path).chain(state.live_app(&path.as_app()));
    let mut ids: Vec<AppId> = apps
        .filter(|app| !app.removing && app.current.spec.has_continuous_backup())
        .map(|app| app.id.clone())
        .collect();
    ids.dedup();
    let mut nodes: Vec<NodeId> = ids.iter().flat_map(|id| archiving_nodes(state, id)).collect();
    nodes.sort();
    nodes.dedup();
    let responses = query_each(agents, nodes, &DataQuery::ListArchivers).await;
    let report = |id: &AppId| {
        let statuses =
            responses.iter().flat_map(|(_, all)| all.iter().flatten()).filter_map(|response| match response {
                DataResponse::Archiver(status) if status.app == *id => Some(status),
                _ => None,
            });
        let statuses: Vec<&ArchiverStatus> = statuses.collect();
        render::continuous_backup(id, &statuses, !archiving_nodes(state, id).is_empty())
    };
    ids.iter().map(report).collect()
}

/// Returns the windows in an agent's responses. Finding none is an error if a store could not be read.
fn windows_in(responses: Vec<DataResponse>) -> Result<Vec<RecoveryWindow>, String> {
    let (mut windows, mut incomplete) = (Vec::new(), None);
    for response in responses {
        match response {
            DataResponse::Window(window) => windows.push(window),
            DataResponse::Incomplete { reason } => incomplete = Some(reason),
            _ => {}
        }
    }
    incomplete.filter(|_| windows.is_empty()).map_or(Ok(windows), Err)
}

/// Returns the nodes on which an app with continuous backups runs.
pub fn archiving_nodes(state: &State, id: &AppId) -> Vec<NodeId> {
    let Some(app) = state.live_app(id).filter(|app| app.current.spec.has_continuous_backup()) else {
        return Vec::new();
    };
    state.instances_of(app).filter(|instance| instance.is_running()).map(|instance| instance.node.clone()).collect()
}

/// Sends a query to each of these nodes.
pub async fn query_each(
    agents: &impl Agents,
    nodes: Vec<NodeId>,
    query: &DataQuery,
) -> Vec<(NodeId, Result<Vec<DataResponse>, String>)> {
    let asked = stream::iter(nodes).map(|node| async move {
        let responses = query_store_responses(agents, &node, query.clone()).await;
        (node, responses)
    });
    asked.buffered(CONCURRENT_QUERIES).collect().await
}

/// Returns the last moment of each lost database as a snapshot of its volume, so that it is advised like one.
fn last_moments(windows: &WindowsByNode, state: &State) -> Vec<DataSnapshot> {
    let last_moment = |app: &App| {
        let volume = recovery::losses(state, app).first()?.data_id();
        // A window that ended before an import has the data that the import replaced.
        let imported = app.import.as_ref().filter(|import| import.loaded.contains(&volume));
        let own = windows.values().flatten().flatten().filter(|window| window.app == app.id);
        let last = own.filter(|window| state.has_had_id(window.cluster)).max_by_key(|window| window.until)?;
        imported.is_none_or(|import| last.from > import.started).then(|| DataSnapshot {
            name: last.source(),
            taken: last.until,
            app: app.id.clone(),
            volumes: Vec::new(),
            bytes: 0,
            kept_bytes: 0,
            origin: SnapshotOrigin { volume: Some(volume), is_moment: true, ..SnapshotOrigin::default() },
            format: cluster::SnapshotFormat::default(),
            verification: None,
            verification_attempt: None,
        })
    };
    state.apps().filter(|app| app.current.spec.is_postgres()).filter_map(|app| last_moment(app)).collect()
}
