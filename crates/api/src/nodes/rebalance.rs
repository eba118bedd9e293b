//! Manual rebalancing of instances across nodes.

use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::{IntoResponse as _, Response};
use cluster::dry_run::rebalancing::rebalance;
use cluster::{Command, InstanceId, Rejected};
use control::SubmitError;
use http::StatusCode;
use wire::{parse, v3};

/// `GET /v3/rebalance`: a dry run, which can be slow.
pub(crate) async fn dry_run(api: &Api) -> Result<Response, Error> {
    let state = api.state().await?;
    match state.moving().count() as u32 {
        0 => ok(&render::rebalance(&rebalance(&state, api.control.moment()))),
        moving => ok(&v3::Rebalance { moving, ..v3::Rebalance::default() }),
    }
}

/// `POST /v3/rebalance`
pub(crate) async fn start(api: &Api, request: &Request) -> Result<Response, Error> {
    let named = parse::rebalance_instances(&request.object()?)?;
    let id = |name: &String| {
        let id = name.parse().ok().or_else(|| render::parse_task_id(name).ok().map(|it| it.1));
        id.ok_or_else(|| Error::no_task(name))
    };
    submit_moves(api, request, named.iter().map(id).collect::<Result<_, _>>()?).await?;
    let moving = api.state().await?.moving().count() as u32;
    ok(&v3::Rebalance { moving, ..v3::Rebalance::default() })
}

/// `DELETE /v3/rebalance`: instances without a replacement stay where they are.
pub(crate) async fn cancel(api: &Api, request: &Request) -> Result<Response, Error> {
    submit_moves(api, request, Vec::new()).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

async fn submit_moves(api: &Api, request: &Request, instances: Vec<InstanceId>) -> Result<(), Error> {
    match api.submit(request, Command::Move { instances }).await {
        Ok(_) | Err(SubmitError::Rejected(Rejected::NoChange)) => Ok(()),
        Err(error) => Err(error.into()),
    }
}
