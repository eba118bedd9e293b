//! `GET /v3/…/explain`: explains the state of an app, deployment, instance or node, and suggests fixes.

use crate::context::Api;
use crate::ingress::problems;
use crate::storage::recovery;
use crate::transport::error::{Error, Missing};
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::Response;
use cluster::DeploymentId;

/// `GET /v3/apps/{id}/explain`, which also works for pods. Suggestions are tested in a dry run, which may be slow.
pub(crate) async fn app(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = request.app()?;
    let (state, now) = (api.state().await?, api.control.moment());
    let app = state.live_app(&id).ok_or_else(|| Error::no_app(&id))?;
    let mut explanation = render::explanation(&state, app, now);
    explanation.autoscaling = render::autoscaling(&state, app, api.autoscale.decision(app).as_ref(), now);
    if !state.routes_of(app).is_empty() {
        explanation.certificates = api.control.certificates(&(&id).into()).await?;
        explanation.certificates.retain(|it| it.status != "valid" || it.message.is_some());
    }
    let are_edges_down = problems::are_edges_down(&state, &api.control.gateway_activity());
    explanation.waiting.extend(problems::of(&state, app, are_edges_down).iter().map(|it| format!("{id}: {it}")));
    explanation.recovery = recovery::steps(api, &state, &(&id).into()).await;
    ok(&explanation)
}

/// `GET /v3/deployments/{deployment}/explain`
pub(crate) async fn deployment(api: &Api, request: &Request) -> Result<Response, Error> {
    let name = &request.params.name;
    let state = api.state().await?;
    let found = name.parse().ok().and_then(|it: DeploymentId| state.deployment(it));
    let found =
        found.ok_or_else(|| Error::NotFound(Missing::Deployment, format!("DeploymentPlan {name} does not exist")))?;
    ok(&render::explain_deployment(&state, found, api.control.moment()))
}

/// `GET /v3/instances/{instance}/explain`
pub(crate) async fn instance(api: &Api, request: &Request) -> Result<Response, Error> {
    let name = &request.params.name;
    let state = api.state().await?;
    let id = name.parse().ok().or_else(|| render::parse_task_id(name).ok().map(|it| it.1));
    let account = id.and_then(|it| render::explain_instance(&state, it, api.control.moment()));
    ok(&account.ok_or_else(|| Error::no_task(name))?)
}

/// `GET /v3/nodes/{node}/explain`
pub(crate) async fn node(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = request.node()?;
    let state = api.state().await?;
    let node = state.node(&id).ok_or_else(|| Error::NotFound(Missing::Node, format!("Node '{id}' does not exist")))?;
    ok(&render::explain_node(&state, api.control.held().as_ref(), node, api.control.moment()))
}
