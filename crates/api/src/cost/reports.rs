//! `GET /v3/cost` and `GET /v3/cost/history`.

use crate::context::Api;
use crate::transport::error::{Error, Missing};
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::Response;
use cluster::PathId;
use cluster::cost::Grouping;

/// `GET /v3/cost?group=&by=`
pub(super) async fn current(api: &Api, request: &Request) -> Result<Response, Error> {
    let by = request.query.first("by").map(str::parse::<Grouping>).transpose();
    let by = by.map_err(|error| Error::Argument(format!("parameter 'by' {error}")))?.unwrap_or_default();
    let path = visible_group(api, request)?;
    let (state, allocation) = api.costs.measure().await?;
    let report = render::cost_report(&state, &allocation, &path, &by, api.control.now());
    let exists = !report.lines.is_empty() || !report.budgets.is_empty() || state.has_group(&path);
    if !exists && path != api.control.scope() {
        return Err(no_group(&path));
    }
    ok(&report)
}

/// `GET /v3/cost/history?group=`
pub(super) async fn history(api: &Api, request: &Request) -> Result<Response, Error> {
    let path = visible_group(api, request)?;
    let (state, allocation) = api.costs.measure().await?;
    ok(&render::cost_history(&state, &allocation, &path, api.control.now()))
}

/// Returns the requested group, narrowed to the caller's scope. Costs are computed for the whole cluster, so this is
/// what keeps other apps out of the response.
fn visible_group(api: &Api, request: &Request) -> Result<PathId, Error> {
    let group = request.query.first("group").map(PathId::parse).transpose();
    let group = group.map_err(|error| Error::Argument(format!("parameter 'group': {error}")))?;
    let scope = api.control.scope();
    match group {
        Some(it) if scope.covers(it.as_str()) => Ok(it),
        Some(it) if !it.covers(scope.as_str()) => Err(no_group(&it)),
        _ => Ok(scope),
    }
}

fn no_group(path: &PathId) -> Error {
    Error::NotFound(Missing::Group, format!("Group '{path}' does not exist"))
}
