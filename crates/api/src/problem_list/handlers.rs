//! `/v3/problems`: lists and mutes problems.

use crate::context::Api;
use crate::transport::error::{Error, Missing};
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::{IntoResponse as _, Response};
use cluster::{Command, Mute, MutedProblem, PathId, Rejected};
use control::{Freshness, SubmitError};
use http::{StatusCode, header};
use problems::Kind;

/// `GET /v3/problems?app=&refresh=`
pub(super) async fn list(api: &Api, request: &Request) -> Result<Response, Error> {
    let path = request.query.first("app").map_or_else(|| Ok(PathId::root()), PathId::parse);
    let path = path.map_err(|error| Error::Argument(format!("parameter 'app' is invalid: {error}")))?;
    let scope = api.control.scope();
    // A refresh makes every node write to its store.
    if request.query.flag("refresh", false)? && scope.is_root() {
        api.problems.refresh(api.server_query()).await;
    }
    let list = api.problems.list(Freshness::Linearizable).await?;
    if scope.is_root() && path.is_root() { ok(list.whole()) } else { ok(&list.about(&scope, &path)) }
}

/// `POST /v3/problems/mutes`
pub(super) async fn mute(api: &Api, request: &Request) -> Result<Response, Error> {
    let (problem, until, reason) = wire::parse::mute(&request.object()?, api.control.now())?;
    api.submit(request, Command::Mute { problem: problem.clone(), until, reason: reason.clone() }).await?;
    let by = request.principal().display_name().to_owned();
    ok(&problems::render_mute(&Mute { problem, until, reason, by }))
}

/// `DELETE /v3/problems/mutes?code=&subject=`
pub(super) async fn unmute(api: &Api, request: &Request) -> Result<Response, Error> {
    let required = |name: &str| {
        let value = request.query.first(name).map(str::to_owned);
        value.ok_or_else(|| Error::Argument(format!("parameter '{name}' is required")))
    };
    let problem = MutedProblem { code: required("code")?, subject: required("subject")? };
    let unknown = format!("'{}' is not muted; see `ekiden problem list`", problem.key().escape_debug());
    match api.submit(request, Command::Unmute { problem }).await {
        Ok(_) => Ok(StatusCode::NO_CONTENT.into_response()),
        Err(SubmitError::Rejected(Rejected::NoChange)) => Err(Error::NotFound(Missing::Other, unknown)),
        Err(error) => Err(error.into()),
    }
}

/// `GET /v3/problems/runbooks/{problem}`
pub(super) fn runbook(request: &Request) -> Result<Response, Error> {
    let code = &request.params.name;
    let unknown = || Error::NotFound(Missing::Other, format!("Unknown problem code '{}'", code.escape_debug()));
    let text = Kind::parse(code).ok_or_else(unknown)?.declaration().runbook;
    Ok(([(header::CONTENT_TYPE, "text/markdown; charset=utf-8")], text).into_response())
}
