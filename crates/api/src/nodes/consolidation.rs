//! Plans for freeing nodes. Clients apply a plan with the cordon route.

use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::Response;
use cluster::dry_run::consolidation::{Options, consolidate};
use cluster::{NodeId, Rejected};

/// `GET /v3/consolidation`: a dry run on a copy of the state, which takes seconds in a large cluster.
pub(crate) async fn plan(api: &Api, request: &Request) -> Result<Response, Error> {
    let options = Options {
        keep: request.query.all("keep").map(NodeId::new).collect(),
        only_marked: request.query.flag("cordoned", false)?,
        move_volumes: request.query.flag("moveVolumes", false)?,
    };
    let state = api.state().await?;
    // A misspelled name would leave the node unprotected.
    if let Some(node) = options.keep.iter().find(|it| state.node(it).is_none()) {
        return Err(Rejected::NoNode { node: node.clone() }.into());
    }
    ok(&render::consolidation(&state, &consolidate(&state, &options, api.control.moment())))
}
