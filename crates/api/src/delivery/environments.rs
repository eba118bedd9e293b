//! Creates, lists and removes preview environments, which consist of copies of a base group's apps.

use super::preview_data;
use crate::context::Api;
use crate::deployments::deploy::{Deployed, deploy_response};
use crate::secrets::passwords;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::response::{ok, path_of, with_applied_warnings};
use axum::body::Body;
use axum::response::Response;
use cluster::copies::copies;
use cluster::state::format_version::{GATEWAYS, PREVIEW_JOBS};
use cluster::{AppSpec, Applied, Command, DeployCommand, DeploymentOptions, Expect, PathId, Rejected, State};
use http::StatusCode;
use wire::parse::{self, ChangeSize, EnvironmentRequest, Problems};
use wire::v3;

/// `GET /v3/environments`
pub(crate) async fn list(api: &Api) -> Result<Response, Error> {
    let (state, now) = (api.state().await?, (api.control.now(), api.control.moment()));
    let environments = state.environments().map(|it| render::environment(&state, it, now)).collect();
    ok(&v3::EnvironmentList { environments })
}

/// `GET /v3/environments/{id}`
pub(crate) async fn get(api: &Api, request: &Request) -> Result<Response, Error> {
    environment_response(api, path_of(request)?).await
}

/// `PUT /v3/environments/{id}`
pub(crate) async fn put(api: &Api, request: &Request) -> Result<Response, Error> {
    let (path, requested) = (path_of(request)?, parse::environment(&request.object()?)?);
    let state = api.state().await?;
    let (mut apps, has_isolation) = (copy(api, &state, &path, &requested)?, state.supports(GATEWAYS));
    crate::storage::data::check_initial_data(api, &state, &apps).await?;
    crate::storage::pinned_snapshots::pin_snapshots(api, &state, &mut apps).await?;
    let EnvironmentRequest { mut options, force, .. } = requested;
    // Until every server supports isolation, all apps share one network anyway.
    options.network_of = options.network_of.filter(|_| has_isolation);
    options.allows_base_migration = options.allows_base_migration.filter(|_| state.supports(PREVIEW_JOBS));
    let apps = apps.into_iter().map(|it| (it, Expect::Any)).collect();
    let mut command = Box::new(DeployCommand {
        apps,
        force,
        once: None,
        options: DeploymentOptions::default(),
        passwords: Vec::new(),
    });
    passwords::generate(api, &state, &mut command)?;
    drop(state);
    let applied =
        api.submit(request, Command::PutEnvironment { path: path.clone(), options, request: command }).await?;
    change_response(api, request, path, &applied).await
}

/// `DELETE /v3/environments/{id}`
pub(crate) async fn remove(api: &Api, request: &Request) -> Result<Response, Error> {
    let path = path_of(request)?;
    let applied = api.submit(request, Command::EndEnvironment { path: path.clone() }).await?;
    if applied.deployment.is_none() {
        let mut response = Response::new(Body::empty());
        *response.status_mut() = StatusCode::NO_CONTENT;
        return Ok(response);
    }
    change_response(api, request, path, &applied).await
}

/// Builds the requested app copies.
fn copy(api: &Api, state: &State, path: &PathId, requested: &EnvironmentRequest) -> Result<Vec<AppSpec>, Error> {
    if requested.apps.is_empty() && !requested.full {
        return Ok(Vec::new());
    }
    let mut problems = Problems::default();
    let there = state.environment(path).and_then(|it| it.base.as_ref());
    let Some(base) = requested.options.base.as_ref().or(there) else {
        problems.invalid("/base", "must name the group whose apps are copied");
        return Err(problems.into());
    };
    if !state.has_group(base) {
        return Err(Rejected::NoGroup { group: base.clone() }.into());
    }
    let copies =
        copies(state, base, path, &requested.apps, requested.full, requested.release).unwrap_or_else(|wrong| {
            for it in wrong {
                problems.invalid(&format!("/apps{}", it.app), it.why);
            }
            Vec::new()
        });
    let mut size = ChangeSize::default();
    for copy in &copies {
        parse::check_copy(&mut problems, &format!("/apps{}", &copy.id.as_str()[path.as_str().len()..]), copy);
        if !size.add(&mut problems, copy) {
            break;
        }
    }
    if !problems.is_empty() {
        return Err(problems.into());
    }
    preview_data::check_secrets(api, state, base, path, &copies)?;
    Ok(copies)
}

/// Responds with the deployment, or with the environment if nothing is deployed.
async fn change_response(api: &Api, request: &Request, path: PathId, applied: &Applied) -> Result<Response, Error> {
    let Some(deployment) = applied.deployment else { return environment_response(api, path).await };
    let state = api.state().await?;
    let warnings = with_applied_warnings(preview_data::warning(&state, &path).into_iter().collect(), applied);
    let deployed = Deployed { deployment, apps: &[], warnings, is_repeated: false };
    deploy_response(api, request, &state, &deployed)
}

async fn environment_response(api: &Api, path: PathId) -> Result<Response, Error> {
    let (state, now) = (api.state().await?, (api.control.now(), api.control.moment()));
    match state.environment(&path) {
        Some(it) => ok(&render::environment(&state, it, now)),
        None => Err(Rejected::NoEnvironment { path }.into()),
    }
}
