//! The guard against giving up most nodes at once: somebody who knows better says so.

use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::handlers::ok;
use crate::transport::request::Request;
use axum::response::Response;
use cluster::{Command, NodeId, Rejected};
use control::{ControlPlane, SubmitError};
use wire::v3;

/// `POST /v3/breaker/force?node=`: silent nodes are lost indeed, those that are named or all; the guard stays for others.
pub(crate) async fn force(api: &Api, request: &Request) -> Result<Response, Error> {
    let silent = api.control.held().map(|it| it.silent).unwrap_or_default();
    let named: Vec<NodeId> = request.query.all("node").map(NodeId::new).collect();
    if let Some(other) = named.iter().find(|it| !silent.contains(it)) {
        return Err(Error::NotHeld(format!("node '{other}' is none of the silent ones that the breaker holds")));
    }
    if silent.is_empty() {
        return Err(Error::NotHeld("the breaker is closed: silent nodes are given up by themselves".to_owned()));
    }
    let meant = if named.is_empty() { silent } else { named };
    let mut nodes = Vec::new();
    for node in meant {
        match api.submit(request, Command::Lose { node: node.clone() }).await {
            // With the others gone the leader may have done it by itself in the meantime.
            Ok(_) | Err(SubmitError::Rejected(Rejected::Nothing)) => nodes.push(node.to_string()),
            // It was forgotten.
            Err(SubmitError::Rejected(Rejected::NoNode { .. })) => {}
            Err(error) => return Err(error.into()),
        }
    }
    tracing::warn!(nodes = nodes.join(", "), by = request.peer, "silent nodes are given up on request");
    ok(&v3::GivenUp { nodes })
}
