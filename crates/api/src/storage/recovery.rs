//! `GET /v3/recovery`: what is missing after a failure, and the commands that get it back.

use super::recovery_windows::Windows;
use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::Response;
use background::agents::search_backups;
use cluster::recovery::{self, BackupSearch};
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
    let apps = state.app(&path.as_app()).into_iter().chain(state.apps_in(path));
    let lacking: Vec<_> = apps.filter(|app| !recovery::losses(state, app).is_empty()).collect();
    if lacking.is_empty() {
        return render::recovery_steps(state, path, &BackupSearch::default());
    }
    let names: Vec<PathId> = lacking.iter().map(|app| PathId::from(&app.id)).collect();
    let (mut search, windows) = futures::join!(
        search_backups(&api.control, api.control.answering(), &names),
        Windows::list_named(api, Some(names.clone()))
    );
    search.usable.extend(windows.last_moments(state));
    if lacking.iter().any(|app| app.current.spec.is_postgres()) {
        for (node, reason) in windows.failures() {
            search.record(node, Err(reason.clone()));
        }
    }
    render::recovery_steps(state, path, &search)
}
