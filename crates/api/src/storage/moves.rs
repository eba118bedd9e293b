//! Volume moves, which [`background::volume_moves`] carries out.

use super::imports::app_id;
use crate::context::Api;
use crate::transport::error::{Error, Missing, json};
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::Response;
use background::volume_moves::Activity;
use cluster::{AppId, Command, Rejected, VolumeChange, volume_moves};
use http::StatusCode;
use wire::parse::{self, MoveRequest};
use wire::v3;

/// `POST /v3/moves`
pub(crate) async fn start(api: &Api, request: &Request) -> Result<Response, Error> {
    let MoveRequest { volume, to } = parse::volume_move(&request.object()?)?;
    let state = api.state().await?;
    let source = state.reservation(volume).ok_or(Rejected::NoVolume { volume })?;
    let (app, to) =
        (source.app.clone(), volume_moves::choose_target(&state, source, to.as_ref(), api.control.moment())?);
    drop(state);
    api.submit(request, Command::ChangeVolumes { change: VolumeChange::Move { volume, to } }).await?;
    Ok(json(StatusCode::ACCEPTED, &latest(api, &app).await?))
}

/// `GET /v3/moves/{id}`
pub(crate) async fn get(api: &Api, request: &Request) -> Result<Response, Error> {
    ok(&latest(api, &app_id(request)?).await?)
}

/// `DELETE /v3/moves/{id}`
pub(crate) async fn cancel(api: &Api, request: &Request) -> Result<Response, Error> {
    let app = app_id(request)?;
    api.submit(request, Command::ChangeVolumes { change: VolumeChange::CancelMove { app: app.clone() } }).await?;
    ok(&latest(api, &app).await?)
}

async fn latest(api: &Api, id: &AppId) -> Result<v3::VolumeMove, Error> {
    let state = api.state().await?;
    let latest = state.latest_move(id).ok_or_else(|| match state.live_app(id) {
        Some(_) => Error::NotFound(Missing::Other, format!("no volume of {id} has been moved")),
        None => Error::no_app(id),
    })?;
    let mut rendered = render::volume_move(id, latest);
    let work = model::operation::Work::Move { target: latest.target };
    rendered.operation =
        state.operations().rfind(|operation| operation.work == work).map(|operation| operation.id.to_string());
    match api.moves.of(latest.target).filter(|_| latest.is_running()) {
        Some(Activity::Waiting(reason)) => rendered.waiting = Some(reason),
        Some(Activity::Copying(progress)) => {
            rendered.changed_bytes = Some(progress.changed_bytes);
            rendered.received_bytes = Some(progress.received_bytes);
        }
        None => {}
    }
    Ok(rendered)
}
