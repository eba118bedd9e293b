//! The launch queue: apps that are missing instances, and why.

use crate::context::Api;
use crate::transport::error::{Error, Missing};
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::body::Body;
use axum::response::Response;
use cluster::scheduling::explain;
use cluster::{Command, Rejected};
use control::SubmitError;
use http::StatusCode;
use wire::v2;

/// `GET /v2/queue?embed=lastUnusedOffers`
pub(crate) async fn list(api: &Api, request: &Request) -> Result<Response, Error> {
    let embed = request.query.all("embed").any(|it| it == "lastUnusedOffers");
    let state = api.state().await?;
    let now @ (_, moment) = (api.control.now(), api.control.moment());
    let waiting = explain::waiting(&state, moment);
    let queue = waiting.iter().filter_map(|it| render::queue_item(&state, it, embed, now)).collect();
    ok(&v2::Queue { queue })
}

/// `DELETE /v2/queue/{id}/delay`
pub(crate) async fn delete_delay(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = request.app()?;
    let state = api.state().await?;
    let is_queued = state.live_app(&id).is_some_and(|it| explain::app(&state, it, api.control.moment()).is_some());
    if !is_queued {
        return Err(Error::NotFound(Missing::App, format!("Application {id} not found in tasks queue.")));
    }
    match api.submit(request, Command::ResetBackoff { app: id }).await {
        // There was no delay.
        Ok(_) | Err(SubmitError::Rejected(Rejected::NoChange)) => {}
        Err(error) => return Err(error.into()),
    }
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::NO_CONTENT;
    Ok(response)
}
