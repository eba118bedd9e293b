//! `GET /v3/recovery`: what is missing after a failure, and the commands that get it back.

use super::data::query_all_agents;
use super::recovery_windows::Windows;
use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::Response;
use cluster::{DataSnapshot, PathId, State, recovery};
use model::protocol::{DataQuery, DataState};
use wire::v3;

/// `GET /v3/recovery?app=`
pub(crate) async fn list(api: &Api, request: &Request) -> Result<Response, Error> {
    let path = request.query.first("app").map_or_else(|| Ok(PathId::root()), PathId::parse);
    let path = path.map_err(|error| Error::Argument(format!("parameter 'app' is invalid: {error}")))?;
    let state = api.state().await?;
    ok(&v3::RecoveryList { steps: steps(api, &state, &path).await })
}

/// Returns the steps for the apps at or under `path`. The stores are listed only if an app lacks its data.
pub(crate) async fn steps(api: &Api, state: &State, path: &PathId) -> Vec<v3::RecoveryStep> {
    let needs_backup = {
        let mut apps = state.app(&path.as_app()).into_iter().chain(state.apps_in(path));
        apps.any(|app| !recovery::losses(state, app).is_empty())
    };
    let usable = if needs_backup { usable_snapshots(api, state).await } else { Vec::new() };
    render::recovery_steps(state, path, &usable)
}

async fn usable_snapshots(api: &Api, state: &State) -> Vec<DataSnapshot> {
    let (stores, windows) = futures::join!(query_all_agents(api, &DataQuery::List), Windows::list(api));
    let listed = stores.into_iter().flat_map(|(_, snapshots)| snapshots.unwrap_or_default());
    let intact = listed.filter(|(_, state)| *state == DataState::Kept).map(|(snapshot, _)| snapshot);
    intact.filter(|snapshot| !snapshot.has_failed_verification()).chain(windows.last_moments(state)).collect()
}
