//! Cordoning and draining nodes.

use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::{IntoResponse as _, Response};
use cluster::dry_run::evacuation::preview_drain;
use cluster::{Command, Rejected};
use http::StatusCode;
use wire::parse;

/// `PUT /v3/nodes/{node}/cordon`
pub(crate) async fn cordon(api: &Api, request: &Request) -> Result<Response, Error> {
    let options = parse::cordon(&request.object()?)?;
    let id = request.node()?;
    api.submit(request, Command::Cordon { node: id.clone(), options: Some(options) }).await?;
    let state = api.state().await?;
    let node = state.node(&id).ok_or(Rejected::NoNode { node: id })?;
    ok(&render::node(&state, api.control.held().as_ref(), node, false))
}

/// `DELETE /v3/nodes/{node}/cordon`
pub(crate) async fn uncordon(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = request.node()?;
    let state = api.state().await?;
    let node = state.node(&id).ok_or_else(|| Rejected::NoNode { node: id.clone() })?;
    if node.cordon.is_some() {
        api.submit(request, Command::Cordon { node: id, options: None }).await?;
    }
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// `GET /v3/nodes/{node}/drain`: a dry run on a copy of the state, which may be slow.
pub(crate) async fn drain(api: &Api, request: &Request) -> Result<Response, Error> {
    let state = api.state().await?;
    let node = request.node()?;
    let found = preview_drain(&state, &node, api.control.moment())?;
    ok(&render::drain(&state, &node, &found))
}
