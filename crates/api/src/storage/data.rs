//! Lists, takes and removes snapshots of app data. Agents store them, and the server only forwards requests.

use super::recovery_windows::Windows;
use crate::context::Api;
use crate::transport::error::{Error, json};
use crate::transport::request::Request;
use crate::transport::response::{ok, path_of};
use axum::response::{IntoResponse as _, Response};
use background::agents::{list_store, query_store, query_store_responses};
use background::backup_operations::{StartError, start_backup};
use cluster::{App, AppSpec, Command, DataSnapshot, InstanceId, NodeId, Rejected, SnapshotName, State, Timestamp};
use control::SubmitError;
use futures::{StreamExt as _, stream};
use http::StatusCode;
use model::operation::BackupRequest;
use model::protocol::{DataQuery, DataResponse, DataState, TakeSnapshotRequest};
use std::collections::{BTreeMap, BTreeSet};
use wire::parse::{self, DataSnapshotRequest};
use wire::v3;

/// Number of agents queried concurrently.
const CONCURRENT_QUERIES: usize = 16;

/// What each node's store contains, or why it could not be listed.
pub(crate) type Stores = [(NodeId, Result<Vec<(DataSnapshot, DataState)>, String>)];

/// `GET /v3/data?name=&pending=`
pub(crate) async fn list(api: &Api, request: &Request) -> Result<Response, Error> {
    let name = request.query.first("name").map(str::parse::<SnapshotName>).transpose();
    let name = name.map_err(|err| Error::Argument(format!("parameter 'name' {err}")))?;
    let mut all: BTreeMap<_, (DataSnapshot, DataState, Vec<String>)> = BTreeMap::new();
    let (mut queried, mut unreachable) = (BTreeSet::new(), Vec::new());
    let state = api.local_state().await?;
    let only_pending = request.query.flag("pending", false)?;
    let names = if only_pending { Some(Vec::new()) } else { name.as_ref().map(|name| vec![name.name.clone()]) };
    let query = names.clone().map_or(DataQuery::List, DataQuery::ListNamed);
    let listings = stream::iter(api.control.answering()).map(async |node| {
        let responses = query_store_responses(&api.control, &node, query.clone()).await;
        (node, responses)
    });
    let (stores, windows) =
        futures::join!(listings.buffered(CONCURRENT_QUERIES).collect::<Vec<_>>(), Windows::list_named(api, names));
    for (node, responses) in stores {
        let mut snapshots = Vec::new();
        for response in responses.unwrap_or_else(|reason| vec![DataResponse::Incomplete { reason }]) {
            match response {
                DataResponse::Snapshot(_, DataState::Kept | DataState::Broken(_)) if only_pending => {}
                DataResponse::Snapshot(snapshot, state) => snapshots.push((snapshot, state)),
                DataResponse::Incomplete { reason } => {
                    unreachable.push(v3::UnreachableStore { node: node.to_string(), reason });
                }
                _ => {}
            }
        }
        for (it, state) in snapshots.into_iter().filter(|it| name.as_ref().is_none_or(|name| it.0.name == name.name)) {
            let key = (it.taken, it.name.clone());
            api.data_backups.record_listed(&node, &it, &state);
            match all.get_mut(&key) {
                Some(known) if precedence(&known.1) == precedence(&state) => {
                    known.2.push(node.to_string());
                    // Only the node that runs a verification knows of it.
                    let started = |snapshot: &DataSnapshot| snapshot.latest_verification().map(|it| it.started);
                    if started(&it) > started(&known.0) {
                        known.0 = it;
                    }
                }
                Some(known) if precedence(&known.1) > precedence(&state) => {}
                _ => drop(all.insert(key, (it, state, vec![node.to_string()]))),
            }
        }
        queried.insert(node);
    }
    // A queued snapshot is unknown to its agent, and a client must not take it for lost.
    for request in state.agent_operations().filter_map(|operation| Some(&operation.backup()?.request)) {
        if name.as_ref().is_none_or(|name| name.name == request.name)
            && let Some((node, take)) = locate(&state, request)
        {
            all.entry((request.at, request.name.clone()))
                .or_insert_with(|| (take.snapshot(), DataState::Making, vec![node.to_string()]));
        }
    }
    for (node, reason) in windows.failures() {
        // Older agents have no windows, and reject the query.
        let may_have_windows = state.node(node).is_some_and(|node| node.description.follows_defaults());
        if may_have_windows && unreachable.iter().all(|known| known.node != node.as_str()) {
            unreachable.push(v3::UnreachableStore { node: node.to_string(), reason: reason.clone() });
        }
    }
    // A disconnected node may have the snapshot in its own store, so "there is none" would be a guess.
    let windows = windows.render(&state, name.as_ref().map(|name| &name.name));
    let has_local_stores = all.values().any(|(snapshot, _, nodes)| snapshot.origin.node_local && nodes.len() == 1);
    if has_local_stores || all.is_empty() && windows.is_empty() {
        let disconnected = state.nodes().filter(|it| !queried.contains(it.id()));
        let reason = "its agent is not connected";
        unreachable
            .extend(disconnected.map(|it| v3::UnreachableStore { node: it.id().to_string(), reason: reason.into() }));
    }
    if let Some(store) = state.node_defaults().store.as_ref().filter(|_| state.nodes().next().is_none()) {
        return Err(Error::NoData(format!(
            "cannot list the snapshots in {}, because the cluster has no node; add one with `ekiden node add`",
            store.location.url
        )));
    }
    let cluster = state.cluster();
    let snapshots =
        all.into_values().rev().map(|(it, state, nodes)| render::data(&it, state, nodes, cluster)).collect();
    ok(&v3::DataList { snapshots, windows, unreachable })
}

/// Decides which state is shown when nodes disagree. A shared store lists a snapshot before its agent has finished.
const fn precedence(state: &DataState) -> u8 {
    match state {
        DataState::Making => 3,
        DataState::Kept => 2,
        DataState::Failed(_) => 1,
        DataState::Broken(_) => 0,
    }
}

/// `POST /v3/data`
pub(crate) async fn take(api: &Api, request: &Request) -> Result<Response, Error> {
    let requested = parse::data(&request.object()?)?;
    let state = api.state().await?;
    let app = state.live_app(&requested.app).ok_or_else(|| Error::no_app(&requested.app))?;
    state
        .check_admissible(app.backup_kind(), &app.id)
        .map_err(|rejected| start_error(request, StartError::Submit(rejected.into()), Error::NoData))?;
    let located =
        backup_request(&state, app, &requested, api.control.now())?.and_then(|backup| locate(&state, &backup));
    let (node, take) =
        located.ok_or_else(|| Error::NoData(format!("{} has no running instance and no stored data", app.id)))?;
    if let Some(instance) = take.instance {
        // Record it in the log first, like a user's exec.
        let command = format!("{}{} --name {}", cluster::SNAPSHOT_COMMAND, requested.app, requested.name);
        api.submit(request, Command::RecordExec { instance, command }).await?;
    }
    let snapshot = take.snapshot();
    let started = start_backup(&api.control, request.principal(), &node, take).await;
    let operation = started.map_err(|error| start_error(request, error, Error::NoData))?.map(|id| id.to_string());
    tracing::info!(snapshot = %snapshot.id(), app = %snapshot.app, by = request.peer, "requested a data snapshot");
    let rendered = render::data(&snapshot, DataState::Making, vec![node.to_string()], state.cluster());
    Ok(json(StatusCode::ACCEPTED, &v3::DataSnapshot { operation, ..rendered }))
}

/// Gives a refusal the route's own error code, unless the caller has asked to wait for its turn.
pub(super) fn start_error(request: &Request, error: StartError, own: impl FnOnce(String) -> Error) -> Error {
    match error {
        StartError::Submit(SubmitError::Rejected(Rejected::InProgress(conflict)))
            if request.query.first("waitForLock").is_none() =>
        {
            let watch = conflict.operation.map(|id| format!("; `ekiden operation watch {id}` follows it"));
            own(conflict.refusal() + &watch.unwrap_or_default())
        }
        StartError::Submit(error) => error.into(),
        StartError::Failed { reason } => own(reason),
    }
}

/// `DELETE /v3/data/{id}?taken=`: removes the snapshot from every store.
pub(crate) async fn remove(api: &Api, request: &Request) -> Result<Response, Error> {
    let taken = request.query.first("taken").and_then(|it| it.parse().ok());
    let taken = taken.ok_or_else(|| {
        Error::Argument(
            "parameter 'taken' must be the snapshot's timestamp, such as 2026-12-24T13:05:00.000Z".to_owned(),
        )
    })?;
    let name = SnapshotName { name: path_of(request)?, taken: Some(taken) };
    if api.control.answering().is_empty() {
        return Err(Error::NoData("cannot remove the snapshot: no agent is connected".to_owned()));
    }
    for (node, response) in query_all_agents(api, &DataQuery::Remove(name.clone())).await {
        response.map_err(|reason| Error::NoData(format!("the snapshot may still exist on node {node}: {reason}")))?;
    }
    api.data_backups.invalidate(&name.name);
    tracing::info!(snapshot = %name, by = request.peer, "removed a data snapshot");
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Returns the node that has the requested data now, with the request for its agent.
fn locate(state: &State, request: &BackupRequest) -> Option<(NodeId, TakeSnapshotRequest)> {
    let source = state.backup_source(request)?;
    let take = cluster::backups::take_request(state, request, &source)?;
    Some((source.node, take))
}

/// Selects the data of a snapshot, if there is any. Instances without their own volume are interchangeable.
fn backup_request(
    state: &State,
    app: &App,
    requested: &DataSnapshotRequest,
    at: Timestamp,
) -> Result<Option<BackupRequest>, Error> {
    if app.can_wake() && app.current.spec.policy.settings.data_dump.get().is_some() {
        let id = &app.id;
        return Err(Error::NoData(format!(
            "{id} is sleeping, and its dump command needs an instance; wake it with `ekiden app start {id} --wait`"
        )));
    }
    let instance = requested.instance.as_deref().map(|text| find_instance(state, app, text)).transpose()?;
    let volumes = state.active_volumes(app).filter(|volume| !volume.unused && !volume.is_standby);
    let volumes: Vec<_> = volumes.filter(|volume| instance.is_none() || volume.holder == instance).collect();
    if volumes.len() > 1 {
        let ids = volumes.iter().filter_map(|volume| Some(volume.holder?.to_string())).collect::<Vec<_>>().join(", ");
        return Err(Error::NoData(format!("several instances have their own data: specify one of {ids}")));
    }
    let volume = volumes.first().map(|volume| volume.data_id());
    let is_running = instance.and_then(|id| state.instance(id)).is_none_or(|named| named.is_running());
    let has_data = volume.is_some() || (app.replication.is_none() && is_running);
    let (name, keep) = (requested.name.clone(), requested.keep);
    Ok(has_data.then(|| BackupRequest { app: app.id.clone(), name, at, volume, instance, keep, due: None }))
}

/// Finds an instance of an app by its task ID, its instance ID, or the end of either, which `task list` prints.
fn find_instance(state: &State, app: &App, text: &str) -> Result<InstanceId, Error> {
    let end = render::parse_task_id(text).map_or_else(|_| text.to_owned(), |it| it.1.to_string());
    let ids = state.instances_of(app).map(|it| it.id);
    match ids.filter(|it| it.to_string().ends_with(&end)).collect::<Vec<_>>()[..] {
        [] => Err(Error::no_task(text)),
        [id] => Ok(id),
        _ => Err(Error::NoData(format!("'{text}' matches several instances of {}; use a longer ID", app.id))),
    }
}

/// Returns the snapshot that a name refers to, among those that the nodes have listed.
pub(crate) fn select<'a>(name: &SnapshotName, stores: &'a Stores) -> Result<Option<&'a DataSnapshot>, Error> {
    let listed = stores.iter().flat_map(|(_, list)| list.iter().flatten());
    let finished = listed.filter(|(_, state)| matches!(state, DataState::Kept | DataState::Broken(_)));
    let stored = finished.map(|(snapshot, state)| (snapshot, *state == DataState::Kept));
    cluster::backups::select_snapshot(name, stored)
        .map_err(|ambiguous| Error::NotImportable(format!("{ambiguous}; nothing was changed")))
}

/// Rejects new apps whose `data` snapshot is ambiguous. Their agents would refuse to start them.
pub(crate) async fn check_initial_data(api: &Api, state: &State, apps: &[AppSpec]) -> Result<(), Error> {
    let new = apps.iter().filter(|spec| state.live_app(&spec.id).is_none());
    let names = new.filter_map(|spec| spec.policy.settings.data_snapshot.get().cloned());
    let names: Vec<_> = names.filter(|name| name.taken.is_none()).collect();
    for name in names {
        select(&name, &list_named(api, &name).await)?;
    }
    Ok(())
}

/// Lists the snapshots of one name on all connected nodes.
///
/// An incomplete list is an error, because it may lack the newest, unless it has the exact snapshot that `name` means.
pub(crate) async fn list_named(
    api: &Api,
    name: &SnapshotName,
) -> Vec<(NodeId, Result<Vec<(DataSnapshot, DataState)>, String>)> {
    let listings = stream::iter(api.control.answering()).map(async |node| {
        let listing = list_store(&api.control, &node, DataQuery::ListNamed(vec![name.name.clone()])).await;
        let snapshots = listing.and_then(|listing| {
            let is_found =
                listing.snapshots.iter().any(|(snapshot, state)| *state == DataState::Kept && snapshot.id() == *name);
            listing.incomplete.filter(|_| !is_found).map_or(Ok(listing.snapshots), Err)
        });
        (node, snapshots)
    });
    listings.buffered(CONCURRENT_QUERIES).collect().await
}

/// Sends `query` to all connected agents.
pub(crate) async fn query_all_agents(
    api: &Api,
    query: &DataQuery,
) -> Vec<(NodeId, Result<Vec<(DataSnapshot, DataState)>, String>)> {
    let asked = stream::iter(api.control.answering()).map(async |node| {
        let response = query_store(&api.control, &node, query.clone()).await;
        (node, response)
    });
    asked.buffered(CONCURRENT_QUERIES).collect().await
}
