//! `/v2/apps/{id}/versions`: an app's version history.

use crate::context::Api;
use crate::transport::error::{Error, Missing};
use crate::transport::request::Request;
use crate::transport::response::{app_of, ok, parse_version};
use axum::response::Response;
use wire::{time, v2};

/// `GET /v2/apps/{id}/versions`: newest first. Clients expect this order, although Marathon does not guarantee it.
pub(crate) async fn list(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = request.app()?;
    let state = api.state().await?;
    let versions = app_of(&state, &id)?.versions.keys().rev().map(|it| time::print(*it));
    ok(&v2::VersionList { versions: versions.collect() })
}

/// `GET /v2/apps/{id}/versions/{version}`
pub(crate) async fn get(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = request.app()?;
    let version = parse_version(&request.params.name)?;
    let state = api.state().await?;
    let stored = app_of(&state, &id)?.versions.get(&version);
    let stored = stored.ok_or_else(|| {
        Error::NotFound(Missing::Version, format!("App '{id}' does not exist in version {}", time::print(version)))
    })?;
    ok(&render::app(stored))
}

/// `GET /v3/apps/{id}/versions`, which also works for pods.
pub(crate) async fn history(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = request.app()?;
    let state = api.state().await?;
    let app = state.live_app(&id).ok_or_else(|| Error::no_app(&id))?;
    ok(&wire::v3::VersionList {
        versions: app.versions.values().rev().map(|it| render::version_info(&state, app, it)).collect(),
    })
}
