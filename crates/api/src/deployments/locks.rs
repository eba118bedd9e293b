//! Locks, pins and rollbacks (which create pins).

use crate::context::Api;
use crate::transport::error::{Error, Missing, json};
use crate::transport::request::Request;
use crate::transport::response::{add_deployment, add_location_of, deployment_of, ok};
use axum::body::Body;
use axum::response::Response;
use cluster::state::rollback::GroupRollback;
use cluster::{AppId, Applied, Command, LockId, PathId, Version};
use http::StatusCode;
use wire::parse;
use wire::{time, v3};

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

/// `POST /v3/apps/{id}/rollback?force=`
pub(crate) async fn roll_back(api: &Api, request: &Request) -> Result<Response, Error> {
    let (app, force) = (request.app()?, request.query.flag("force", false)?);
    let body = if request.body.trim_ascii().is_empty() { serde_json::Map::new() } else { request.object()? };
    let parse::RollbackRequest { to, pin } = parse::rollback_request(&body)?;
    let (state, path) = (api.state().await?, PathId::from(&app));
    if state.live_app(&app).is_none() && state.has_group(&path) {
        let GroupRollback { restored, newer } = state.group_rollback(&path, to);
        let Some(version) = restored.iter().map(|it| it.1).max() else {
            return Err(Error::NotFound(Missing::Version, nothing_to_restore(&path, &newer)));
        };
        let apps = restored.iter().map(|(id, to)| v3::RolledBackApp { id: id.to_string(), to: time::print(*to) });
        let (apps, kept) = (apps.collect(), newer.iter().map(ToString::to_string).collect());
        let applied = api.submit(request, Command::RestoreApps { apps: restored, pin, force }).await?;
        return Ok(accepted(request, &v3::Rollback { apps, kept, ..rollback(api, &applied, version) }));
    }
    let version = if let Some(version) = to {
        version
    } else {
        let there = state.live_app(&app).ok_or_else(|| Error::no_app(&app))?;
        let before = state.good_version_before(there).ok_or_else(|| {
            Error::NotFound(
                Missing::Version,
                format!("App '{app}' has no earlier working version with a different definition"),
            )
        })?;
        before.version
    };
    let applied = api.submit(request, Command::RestoreApp { app, version, pin, force }).await?;
    Ok(accepted(request, &rollback(api, &applied, version)))
}

fn nothing_to_restore(group: &PathId, newer: &[AppId]) -> String {
    let newer: Vec<&str> = newer.iter().map(AppId::as_str).collect();
    if newer.is_empty() {
        return format!("Group '{group}' has no earlier version that differs from the current one");
    }
    format!(
        "Group '{group}' cannot be rolled back: its last change affected only apps without an earlier working version ({}). \
         Remove them, or choose a version with `--to`",
        newer.join(", ")
    )
}

fn rollback(api: &Api, applied: &Applied, to: Version) -> v3::Rollback {
    v3::Rollback {
        to: time::print(to),
        version: time::print(applied.version.unwrap_or(to)),
        lock: acquired_lock(api, applied),
        deployment_id: deployment_of(applied).to_string(),
        apps: Vec::new(),
        kept: Vec::new(),
    }
}

fn accepted(request: &Request, body: &v3::Rollback) -> Response {
    let mut response = json(StatusCode::ACCEPTED, body);
    add_deployment(&mut response, &body.deployment_id);
    add_location_of(&mut response, request, &format!("/v3/deployments/{}", body.deployment_id));
    response
}

/// Returns the lock that a command acquired.
fn acquired_lock(api: &Api, applied: &Applied) -> Option<v3::Lock> {
    applied.lock.as_ref().map(|it| render::lock(it, (api.control.now(), api.control.moment())))
}

/// A malformed ID is reported as not found.
fn id(request: &Request) -> Result<LockId, Error> {
    request.params.name.parse().map_err(|_| unknown(request))
}

fn unknown(request: &Request) -> Error {
    Error::NotFound(Missing::Lock, format!("There is no lock '{}'", request.params.name))
}
