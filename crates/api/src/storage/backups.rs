//! The status of scheduled backups of apps' data, which [`background::data_backups`] takes.

use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::Response;
use cluster::{PathId, backups};
use wire::v3;

/// `GET /v3/backups?app=`
pub(crate) async fn list(api: &Api, request: &Request) -> Result<Response, Error> {
    let path = request.query.first("app").map_or_else(|| Ok(PathId::root()), PathId::parse);
    let path = path.map_err(|error| Error::Argument(format!("parameter 'app' is invalid: {error}")))?;
    let state = api.state().await?;
    let continuous = background::wal_archives::continuous_backups(&api.control, &state, &path).await;
    let reports = api.data_backups.reports(&state, &path, api.control.now());
    let unscheduled = backups::unscheduled_apps(&state).filter(|app| path.covers(app.id.as_str()));
    let not_yet = reports.iter().filter(|(_, report)| report.is_unprotected).map(|(app, _)| *app);
    ok(&v3::BackupList {
        backups: reports.iter().map(|(app, report)| render::backup(app, report)).collect(),
        continuous,
        unprotected: unscheduled.chain(not_yet).map(render::unprotected).collect(),
    })
}
