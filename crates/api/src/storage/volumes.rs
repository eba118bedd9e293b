//! Persistent volumes: list, restore and remove.

use crate::context::Api;
use crate::transport::error::{Error, Missing};
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::{IntoResponse as _, Response};
use cluster::{AppId, Command, Event, InstanceId, PathId, Rejected, State, VolumeChange};
use http::StatusCode;
use std::collections::BTreeSet;
use wire::parse::{self, RestoreRequest};
use wire::v3;

/// `GET /v3/volumes?app=&node=`
pub(crate) async fn list(api: &Api, request: &Request) -> Result<Response, Error> {
    let path = request.query.first("app").map_or(Ok(PathId::root()), PathId::parse);
    let path = path.map_err(|error| Error::Argument(format!("parameter 'app' is not a valid path: {error}")))?;
    let node = request.query.first("node");
    let (state, now) = (api.state().await?, (api.control.now(), api.control.moment()));
    let in_path = state.reservations().filter(|it| path.covers(it.app.as_str()));
    let on_node = in_path.filter(|it| node.is_none_or(|node| it.node.as_str() == node));
    let mut volumes: Vec<_> =
        on_node.map(|it| render::volume(&state, it, api.volume_usages.used_bytes(it), now)).collect();
    volumes.sort_by(|a, b| a.app.cmp(&b.app));
    ok(&v3::VolumeList { volumes, retention_seconds: state.volume_retention_ms().div_ceil(1000) })
}

/// `DELETE /v3/volumes/{volume}`
pub(crate) async fn remove(api: &Api, request: &Request) -> Result<Response, Error> {
    let name = &request.params.name;
    let volume = name.parse().map_err(|_| Error::NotFound(Missing::Volume, format!("'{name}' is not a volume id")))?;
    owner(&*api.state().await?, volume)?;
    api.submit(request, Command::ChangeVolumes { change: VolumeChange::Remove { volume } }).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// `POST /v3/volumes/restore`
pub(crate) async fn restore(api: &Api, request: &Request) -> Result<Response, Error> {
    let RestoreRequest { volumes, app, replace, force } = parse::volume_restore(&request.object()?)?;
    let state = api.state().await?;
    let mut owners: BTreeSet<AppId> = volumes.iter().map(|it| owner(&state, *it)).collect::<Result<_, _>>()?;
    drop(state);
    let app = app.or_else(|| owners.pop_first().filter(|_| owners.is_empty()));
    let app = app.ok_or_else(|| {
        Error::Argument("the volumes belong to different apps; restore them one app at a time".to_owned())
    })?;
    let change = VolumeChange::Restore { volumes: volumes.clone(), app: app.clone(), replace, force };
    let applied = api.submit(request, Command::ChangeVolumes { change }).await?;
    let replaced = applied.events.iter().filter_map(|it| match it {
        Event::ReservationChanged { reservation } if !reservation.is_attached() => Some(reservation.id.to_string()),
        _ => None,
    });
    ok(&v3::VolumeRestore {
        app: app.to_string(),
        volumes: volumes.iter().map(ToString::to_string).collect(),
        replaced: replaced.collect(),
        deployment_id: applied.deployment.map(|it| it.to_string()),
    })
}

/// Returns the app that owns a volume. A volume outside the caller's scope is not found.
fn owner(state: &State, volume: InstanceId) -> Result<AppId, Rejected> {
    state.reservation(volume).map(|it| it.app.clone()).ok_or(Rejected::NoVolume { volume })
}
