//! `/v3/gateways`: lists, approves and removes gateways.

use crate::context::Api;
use crate::transport::error::{Error, Missing};
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::{IntoResponse, Response};
use cluster::{Command, Rejected};
use control::SubmitError;
use http::StatusCode;
use model::gateway::NameMode;
use wire::v3;

/// `GET /v3/gateways`
pub(super) async fn list(api: &Api) -> Result<Response, Error> {
    let state = api.state().await?;
    let mut connected = api.control.gateway_activity().connected;
    let gateways = state.nodes().filter_map(|node| {
        let info = state.gateway(node.description.agent)?;
        let problems = connected.remove(&node.description.agent);
        let names = match info.names {
            NameMode::Off => "off",
            NameMode::Resolver(_) => "resolver",
            NameMode::Aliases => "aliases",
        };
        Some(v3::Gateway {
            node: node.id().to_string(),
            address: node.description.address.clone(),
            edge: info.is_edge(),
            awaits_approval: state.awaits_approval(node.description.agent),
            http_port: info.http_port,
            https_port: info.https_port,
            peer_port: info.peer_port,
            names: names.to_owned(),
            connected: problems.is_some(),
            problems: problems.unwrap_or_default(),
        })
    });
    ok(&v3::GatewayList { gateways: gateways.collect() })
}

/// `DELETE /v3/gateways/{node}`
pub(super) async fn remove(api: &Api, request: &Request) -> Result<Response, Error> {
    let node = request.node()?;
    let state = api.state().await?;
    let agent = state.node(&node).ok_or_else(|| Rejected::NoNode { node: node.clone() })?.description.agent;
    if state.gateway(agent).is_none() {
        return Err(Error::NotFound(Missing::Other, format!("node '{node}' has no gateway")));
    }
    if api.control.gateway_activity().connected.contains_key(&agent) {
        return Err(Error::GatewayRunning(node));
    }
    api.submit(request, Command::RemoveGateway { node }).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// `PUT` and `DELETE /v3/gateways/{node}/approval`. A node can be approved before its gateway starts.
pub(super) async fn set_approval(api: &Api, request: &Request, approved: bool) -> Result<Response, Error> {
    let node = request.node()?;
    let agent = api.state().await?.node(&node).map(|it| it.description.agent);
    let agent = agent.ok_or(Rejected::NoNode { node })?;
    match api.submit(request, Command::ApproveEdge { agent, approved }).await {
        Ok(_) | Err(SubmitError::Rejected(Rejected::NoChange)) => Ok(StatusCode::NO_CONTENT.into_response()),
        Err(error) => Err(error.into()),
    }
}
