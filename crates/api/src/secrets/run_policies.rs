//! Sets, lists and removes run policies.

use crate::context::Api;
use crate::transport::error::{Error, json};
use crate::transport::request::Request;
use crate::transport::response::{add_location_of, ok, path_of};
use axum::body::Body;
use axum::response::Response;
use cluster::{Command, PathId, Rejected, State};
use http::StatusCode;
use wire::parse;
use wire::v3;

/// `GET /v3/policies`
pub(crate) async fn list(api: &Api) -> Result<Response, Error> {
    let state = api.state().await?;
    let policies = state.run_policies().map(|(path, it)| render::run_policy(&state, path, it)).collect();
    ok(&v3::RunPolicyList { policies })
}

/// `GET /v3/policies/{id}`
pub(crate) async fn get(api: &Api, request: &Request) -> Result<Response, Error> {
    ok(&render(&*api.state().await?, path_of(request)?)?)
}

/// `PUT /v3/policies/{id}`
pub(crate) async fn set(api: &Api, request: &Request) -> Result<Response, Error> {
    let path = path_of(request)?;
    let policy = Some(Box::new(parse::run_policy(&request.object()?)?));
    api.submit(request, Command::SetRunPolicy { path: path.clone(), policy }).await?;
    let mut response = json(StatusCode::OK, &render(&*api.state().await?, path.clone())?);
    add_location_of(&mut response, request, &format!("/v3/policies{path}"));
    Ok(response)
}

/// `DELETE /v3/policies/{id}`
pub(crate) async fn remove(api: &Api, request: &Request) -> Result<Response, Error> {
    api.submit(request, Command::SetRunPolicy { path: path_of(request)?, policy: None }).await?;
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::NO_CONTENT;
    Ok(response)
}

fn render(state: &State, path: PathId) -> Result<v3::RunPolicy, Error> {
    match state.run_policy(&path) {
        Some(policy) => Ok(render::run_policy(state, &path, policy)),
        None => Err(Rejected::NoRunPolicy { path }.into()),
    }
}
