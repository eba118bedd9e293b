//! Locks and pins.

use crate::context::Api;
use crate::transport::error::{Error, Missing, json};
use crate::transport::request::Request;
use crate::transport::response::{add_location_of, ok};
use axum::body::Body;
use axum::response::Response;
use cluster::{Applied, Command, LockId, PathId};
use http::StatusCode;
use wire::parse;
use wire::v3;

/// `GET /v3/locks?path=`
pub(crate) async fn list(api: &Api, request: &Request) -> Result<Response, Error> {
    let path = request.query.first("path").map(PathId::parse).transpose();
    let path = path.map_err(|error| Error::Argument(format!("parameter 'path': {error}")))?;
    let state = api.state().await?;
    let now = (api.control.now(), api.control.moment());
    // A lock applies to its path and everything below it.
    let concerns = |lock: &PathId| {
        path.as_ref().is_none_or(|it| it == lock || lock.contains(it.as_str()) || it.contains(lock.as_str()))
    };
    let locks = state.locks().filter(|it| concerns(&it.path)).map(|it| render::lock(it, now)).collect();
    ok(&v3::LockList { locks })
}

/// `GET /v3/locks/{lock}`
pub(crate) async fn get(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = id(request)?;
    let state = api.state().await?;
    let lock = state.lock(id).ok_or_else(|| unknown(request))?;
    ok(&render::lock(lock, (api.control.now(), api.control.moment())))
}

/// `POST /v3/locks`
pub(crate) async fn add(api: &Api, request: &Request) -> Result<Response, Error> {
    let parse::LockRequest { path, is_pin, options } = parse::lock(&request.object()?)?;
    let state = api.state().await?;
    let who = request.principal();
    let own =
        state.locks_over(&path).find(|it| it.pinned.is_none() && it.path == path && it.owner == who.display_name());
    let is_new = is_pin || own.is_none();
    if is_new && !is_pin && options.reason.is_empty() {
        let mut problems = parse::Problems::default();
        problems.invalid("/reason", "must not be empty: it is shown to users who are blocked by the lock");
        return Err(problems.into());
    }
    let command = if is_pin {
        let app = state.apps_in(&path.parent()).find(|it| !it.removing && PathId::from(&it.id) == path);
        let app =
            app.ok_or_else(|| Error::NotFound(Missing::Other, format!("There is no app or pod '{path}'")))?.id.clone();
        Command::Pin { app, options }
    } else {
        Command::Lock { path, options }
    };
    drop(state);
    let applied = api.submit(request, command).await?;
    let lock = acquired_lock(api, &applied).ok_or(Error::Panicked)?;
    let mut response = json(if is_new { StatusCode::CREATED } else { StatusCode::OK }, &lock);
    add_location_of(&mut response, request, &format!("/v3/locks/{}", lock.id));
    Ok(response)
}

/// `DELETE /v3/locks/{lock}?break=`
pub(crate) async fn delete(api: &Api, request: &Request) -> Result<Response, Error> {
    let lock = id(request)?;
    let broken = request.query.first("break").map(|it| it.trim().to_owned());
    if broken.as_ref().is_some_and(String::is_empty) {
        return Err(Error::Argument("parameter 'break' must give the reason for breaking the lock".to_owned()));
    }
    api.submit(request, Command::Unlock { lock, broken }).await?;
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::NO_CONTENT;
    Ok(response)
}

/// Returns the lock that a command acquired.
pub(super) fn acquired_lock(api: &Api, applied: &Applied) -> Option<v3::Lock> {
    applied.lock.as_ref().map(|it| render::lock(it, (api.control.now(), api.control.moment())))
}

/// A malformed ID is reported as not found.
fn id(request: &Request) -> Result<LockId, Error> {
    request.params.name.parse().map_err(|_| unknown(request))
}

fn unknown(request: &Request) -> Error {
    Error::NotFound(Missing::Lock, format!("There is no lock '{}'", request.params.name))
}
