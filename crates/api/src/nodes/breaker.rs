//! Manual override of the node-loss circuit breaker.

use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::Response;
use cluster::{Command, NodeId, Rejected};
use control::SubmitError;
use wire::v3;

/// `POST /v3/breaker/force?node=`: marks the named unresponsive nodes, or all of them, as lost. The breaker still
/// protects the others.
pub(crate) async fn force(api: &Api, request: &Request) -> Result<Response, Error> {
    let silent = api.control.held().map(|it| it.unresponsive).unwrap_or_default();
    let named: Vec<NodeId> = request.query.all("node").map(NodeId::new).collect();
    if let Some(other) = named.iter().find(|it| !silent.contains(it)) {
        return Err(Error::NotHeld(format!(
            "node '{other}' is not one of the unresponsive nodes that the breaker protects"
        )));
    }
    if silent.is_empty() {
        return Err(Error::NotHeld(
            "the breaker is closed: unresponsive nodes are marked lost automatically".to_owned(),
        ));
    }
    let meant = if named.is_empty() { silent } else { named };
    let mut nodes = Vec::new();
    for node in meant {
        match api.submit(request, Command::MarkLost { node: node.clone() }).await {
            // The leader may already have marked it lost once the others were.
            Ok(_) | Err(SubmitError::Rejected(Rejected::NoChange)) => nodes.push(node.to_string()),
            // The node was removed.
            Err(SubmitError::Rejected(Rejected::NoNode { .. })) => {}
            Err(error) => return Err(error.into()),
        }
    }
    tracing::warn!(nodes = nodes.join(", "), by = request.peer, "marked unresponsive nodes as lost on request");
    ok(&v3::BreakerForceResponse { nodes })
}
