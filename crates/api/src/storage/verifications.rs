//! Verifies a snapshot on request. Its agent runs the verification and stores the result.

use super::data::{self, Stores};
use crate::context::Api;
use crate::transport::error::{Error, Missing, json};
use crate::transport::request::Request;
use axum::response::Response;
use background::backup_operations::start_verification;
use cluster::backups::temporary_instance::{self, NoRoom};
use cluster::{DataSnapshot, SnapshotName};
use http::StatusCode;
use model::protocol::{DataQuery, DataState};
use wire::parse;

/// `POST /v3/verifications`
pub(crate) async fn start(api: &Api, request: &Request) -> Result<Response, Error> {
    let name = parse::verification(&request.object()?)?;
    let mut stores = data::list_named(api, &name).await;
    if name.taken.is_none() && matches!(find(&name, &stores), Err(Error::NotFound(..))) {
        // It may be an app whose snapshots have other names.
        stores = data::query_all_agents(api, &DataQuery::List).await;
    }
    let snapshot = find(&name, &stores)?;
    let id = snapshot.id();
    let cannot = |reason: &str| format!("cannot verify snapshot {id}: {reason}");
    let (mut nodes, mut damage) = (Vec::new(), None);
    for (node, list) in &stores {
        let Some((copy, state)) = list.iter().flatten().find(|(it, _)| it.id() == id) else { continue };
        api.data_backups.record_listed(node, copy, state);
        if let Some(running) = copy.verification_attempt.as_ref().filter(|_| copy.is_being_verified()) {
            return Ok(json(StatusCode::ACCEPTED, &render::verification(&id, running)));
        }
        match state {
            DataState::Kept => nodes.push(node),
            DataState::Broken(reason) => damage = Some(reason),
            DataState::Making | DataState::Failed(_) => {}
        }
    }
    if let Some(reason) = damage.filter(|_| nodes.is_empty()) {
        return Err(Error::NotImportable(format!("snapshot {id} cannot be restored: {reason}")));
    }
    let state = api.state().await?;
    let app = state.live_app(&snapshot.app).ok_or_else(|| {
        let reason = format!("that needs the definition of {}, which does not exist; deploy it first", snapshot.app);
        Error::NotFound(Missing::Other, cannot(&reason))
    })?;
    let verify = temporary_instance::request(&state, app, snapshot, nodes, api.control.now())
        .map_err(|NoRoom(reason)| Error::NotVerifiable(cannot(&reason)))?;
    let (node, started) = (verify.node.clone(), verify.verification());
    let begun = start_verification(&api.control, request.principal(), app.id.clone(), verify).await;
    let begun =
        begun.map_err(|error| data::start_error(request, error, |reason| Error::NotVerifiable(cannot(&reason))))?;
    let operation = begun.map(|id| id.to_string());
    api.data_backups.invalidate(&id.name);
    tracing::info!(snapshot = %id, %node, by = request.peer, "requested a verification");
    Ok(json(StatusCode::ACCEPTED, &wire::v3::Verification { operation, ..render::verification(&id, &started) }))
}

/// Finds a snapshot by its name, or else the newest snapshot of the app with that name.
fn find<'a>(name: &SnapshotName, stores: &'a Stores) -> Result<&'a DataSnapshot, Error> {
    let listed = stores.iter().flat_map(|(_, list)| list.iter().flatten());
    let of_app = listed.filter(|(it, state)| *state == DataState::Kept && it.app.as_str() == name.name.as_str());
    let newest_of_app = of_app.map(|(it, _)| it).max_by_key(|it| it.taken).filter(|_| name.taken.is_none());
    let found = data::select(name, stores)?.or(newest_of_app);
    // A store that cannot be listed may have the snapshot, or a newer one.
    let unlisted = stores.iter().find_map(|(node, list)| Some((node, list.as_ref().err()?)));
    if let Some((node, error)) = unlisted.filter(|_| found.is_none() || name.taken.is_none()) {
        return Err(Error::NotVerifiable(format!("cannot list the snapshots on node {node}: {error}")));
    }
    if stores.is_empty() {
        return Err(Error::NotVerifiable("cannot list the snapshots: no agent is connected".to_owned()));
    }
    found.ok_or_else(|| {
        Error::NotFound(Missing::Other, format!("there is no snapshot {name}; `ekiden data list` shows all snapshots"))
    })
}
