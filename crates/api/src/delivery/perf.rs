//! Stores and lists performance comparison reports.

use crate::context::Api;
use crate::transport::error::{Error, json};
use crate::transport::request::Request;
use crate::transport::response::{ok, path_of};
use axum::response::Response;
use cluster::{Command, PathId};
use http::StatusCode;
use wire::{parse, v3};

/// `GET /v3/perf?app=`
pub(crate) async fn list(api: &Api, request: &Request) -> Result<Response, Error> {
    let app = request.query.first("app").map(PathId::parse).transpose();
    let app = app.map_err(|err| Error::Argument(format!("parameter 'app': {err}")))?;
    let state = api.state().await?;
    let wanted = state.perf_reports().filter(|it| app.as_ref().is_none_or(|app| app == it.0));
    let mut reports: Vec<_> = wanted.collect();
    reports.sort_by_key(|it| std::cmp::Reverse(it.1.at));
    let reports = reports.into_iter().map(|(app, it)| render::perf_report(app, it)).collect();
    ok(&v3::PerfReportList { reports })
}

/// `POST /v3/perf/{id}`
pub(crate) async fn add(api: &Api, request: &Request) -> Result<Response, Error> {
    let app = path_of(request)?;
    let report = Box::new(parse::perf_report(&request.object()?)?);
    api.submit(request, Command::AddPerfReport { app: app.clone(), report }).await?;
    let state = api.state().await?;
    let newest = state.perf_reports().filter(|it| *it.0 == app).last();
    let reported = newest.map(|(app, it)| render::perf_report(app, it)).unwrap_or_default();
    Ok(json(StatusCode::CREATED, &reported))
}
