//! `GET /v3/recovery`: what is missing after a failure, and the commands that get it back.

use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::Response;
use background::wal_archives::{apps_without_data, search_all_backups};
use cluster::{PathId, State};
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
    let apps = apps_without_data(state, path);
    let search = search_all_backups(&api.control, api.control.answering(), state, &apps).await;
    render::recovery_steps(state, path, &search)
}
