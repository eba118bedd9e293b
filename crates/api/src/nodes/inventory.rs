//! `/v3/nodes`: lists, shows and removes nodes.

use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::{IntoResponse, Response};
use cluster::{Command, Rejected};
use http::StatusCode;
use wire::v3;

/// `GET /v3/nodes`
pub(crate) async fn nodes(api: &Api) -> Result<Response, Error> {
    let state = api.state().await?;
    let held = api.control.held();
    let nodes = state.nodes().map(|it| render::node(&state, held.as_ref(), it, false)).collect();
    ok(&v3::NodeList { nodes, breaker: render::breaker(&state, held) })
}

/// `GET /v3/nodes/{node}`
pub(crate) async fn node(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = request.node()?;
    let state = api.state().await?;
    let node = state.node(&id).ok_or_else(|| Rejected::NoNode { node: id.clone() })?;
    ok(&render::node(&state, api.control.held().as_ref(), node, true))
}

/// `DELETE /v3/nodes/{node}`: removes a lost node and everything on it.
pub(crate) async fn delete_node(api: &Api, request: &Request) -> Result<Response, Error> {
    let node = request.node()?;
    api.submit(request, Command::RemoveNode { node }).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}
