//! `/v2/pods`: pods and their instances.

use crate::context::Api;
use crate::transport::error::{Error, Missing, json};
use crate::transport::request::Request;
use crate::transport::response::{
    add_deployment, add_location_of, add_warnings, deployment_of, ok, parse_version, with_applied_warnings,
};
use axum::body::Body;
use axum::response::Response;
use cluster::{App, AppId, AppSpec, Applied, Command, Event, Expect, Instance, Rejected, State};
use control::SubmitError;
use http::StatusCode;
use render::{is_listed, parse_task_id};
use serde_json::{Map, Value};
use wire::parse::{self, Problems, Warning};
use wire::{time, v2};

/// Maximum attempts for an update that conflicts with concurrent changes.
const ATTEMPTS: usize = 5;

/// `GET /v2/pods`. Clients also use `HEAD` to detect pod support.
pub(crate) async fn list(api: &Api) -> Result<Response, Error> {
    let state = api.state().await?;
    let pods = state.apps().filter(|it| is_pod(it) && !it.removing);
    ok(&pods.map(|it| render::pod(&it.current)).collect::<Vec<_>>())
}

/// `GET /v2/pods/{id}`
pub(crate) async fn get(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = request.app()?;
    let state = api.state().await?;
    ok(&render::pod(&pod_of(&state, &id)?.current))
}

/// `POST /v2/pods?force=`
pub(crate) async fn create(api: &Api, request: &Request) -> Result<Response, Error> {
    let force = request.query.flag("force", false)?;
    let definition = request.object()?;
    let id = parse::app_id(&definition)?;
    let state = api.local_state().await?;
    let (spec, warnings) = parse_pod(&state, request, &id, &definition)?;
    drop(state);
    let command = Command::PutApps { apps: vec![(spec, Expect::Absent)], force };
    let applied = match api.submit(request, command).await {
        Err(SubmitError::Rejected(Rejected::Exists { app })) => return Err(conflict_error(api, app).await?),
        outcome => outcome?,
    };
    let stored = stored(&applied, &id).unwrap_or_else(|| v2::Pod { id: id.to_string(), ..v2::Pod::default() });
    let mut response = pod_response(StatusCode::CREATED, &stored, &applied, &warnings);
    add_location_of(&mut response, request, &format!("/v2/pods{id}"));
    Ok(response)
}

/// `PUT /v2/pods/{id}?force=`: replaces the definition. Omitted fields take their defaults.
pub(crate) async fn put(api: &Api, request: &Request) -> Result<Response, Error> {
    let force = request.query.flag("force", false)?;
    let id = request.app()?;
    let definition = request.object()?;
    let given = parse::app_id(&definition)?;
    if given != id {
        return Err(Error::Bad(format!("'{id}' does not match definition's id ('{given}')")));
    }
    let mut attempt = 0;
    loop {
        attempt += 1;
        let state = api.state().await?;
        let current = pod_of(&state, &id)?.current.clone();
        let (spec, warnings) = parse_pod(&state, request, &id, &definition)?;
        drop(state);
        let command = Command::PutApps { apps: vec![(spec, Expect::Version(current.version))], force };
        match api.submit(request, command).await {
            Err(SubmitError::Rejected(Rejected::Changed { .. } | Rejected::NoApp { .. })) if attempt < ATTEMPTS => {}
            outcome => {
                let applied = outcome?;
                // If nothing changed, return the current pod.
                let pod = stored(&applied, &id).unwrap_or_else(|| render::pod(&current));
                return Ok(pod_response(StatusCode::OK, &pod, &applied, &warnings));
            }
        }
    }
}

/// `DELETE /v2/pods/{id}?force=`
pub(crate) async fn delete(api: &Api, request: &Request) -> Result<Response, Error> {
    let force = request.query.flag("force", false)?;
    let id = request.app()?;
    pod_of(&*api.state().await?, &id)?;
    let applied = match api.submit(request, Command::RemoveApp { app: id.clone(), force }).await {
        Err(SubmitError::Rejected(Rejected::NoApp { .. })) => return Err(no_pod(&id)),
        outcome => outcome?,
    };
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::ACCEPTED;
    add_deployment(&mut response, &deployment_of(&applied).to_string());
    Ok(response)
}

/// `GET /v2/pods::status`
pub(crate) async fn list_status(api: &Api) -> Result<Response, Error> {
    let state = api.state().await?;
    let pods = state.apps().filter(|it| is_pod(it));
    ok(&pods.map(|it| render::pod_status(&state, it)).collect::<Vec<_>>())
}

/// `GET /v2/pods/{id}::status`: also works for a deleted pod until its instances have stopped.
pub(crate) async fn status(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = request.app()?;
    let state = api.state().await?;
    let pod = state.app(&id).filter(|it| is_pod(it)).ok_or_else(|| no_pod(&id))?;
    ok(&render::pod_status(&state, pod))
}

/// `GET /v2/pods/{id}::versions`: newest first.
pub(crate) async fn versions(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = request.app()?;
    let state = api.state().await?;
    // Skip versions from when this ID belonged to an app.
    let versions = pod_of(&state, &id)?.versions.iter().rev().filter(|(_, it)| it.spec.run.pod.is_some());
    ok(&versions.map(|(version, _)| time::print(*version)).collect::<Vec<_>>())
}

/// `GET /v2/pods/{id}::versions/{version}`
pub(crate) async fn version(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = request.app()?;
    let version = parse_version(&request.params.name)?;
    let state = api.state().await?;
    let stored = pod_of(&state, &id)?.versions.get(&version).filter(|it| it.spec.run.pod.is_some());
    let unknown =
        || Error::NotFound(Missing::Version, format!("Pod '{id}' does not exist in version {}", time::print(version)));
    ok(&render::pod(stored.ok_or_else(unknown)?))
}

/// `DELETE /v2/pods/{id}::instances?wipe=`: kills the instances listed in the body. Ignores unknown ones.
pub(crate) async fn kill(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = request.app()?;
    let ids = parse::pod_instance_ids(&request.array()?)?;
    let state = api.state().await?;
    pod_of(&state, &id)?;
    let mut problems = Problems::default();
    let mut chosen = Vec::new();
    for (n, text) in ids.iter().enumerate() {
        match parse_task_id(text) {
            Ok(_) => chosen.extend(instance_of(&state, &id, text)),
            Err(why) => problems.invalid(&format!("({n})"), why),
        }
    }
    if !problems.is_empty() {
        return Err(problems.into());
    }
    let killed = submit_kill(api, request, &state, &chosen).await?;
    ok(&killed)
}

/// `DELETE /v2/pods/{id}::instances/{instance}?wipe=`
pub(crate) async fn kill_one(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = request.app()?;
    let name = &request.params.name;
    let state = api.state().await?;
    pod_of(&state, &id)?;
    let unknown = || Error::NotFound(Missing::Instance, format!("Instance '{name}' does not exist"));
    let instance = instance_of(&state, &id, name).ok_or_else(unknown)?;
    let killed = submit_kill(api, request, &state, &[instance]).await?;
    ok(killed.first().ok_or_else(unknown)?)
}

fn is_pod(app: &App) -> bool {
    app.current.spec.run.pod.is_some()
}

/// Returns the pod with this ID, unless it is being removed.
fn pod_of<'a>(state: &'a State, id: &AppId) -> Result<&'a App, Error> {
    state.live_app(id).map(AsRef::as_ref).filter(|it| is_pod(it)).ok_or_else(|| no_pod(id))
}

fn no_pod(id: &AppId) -> Error {
    Error::NotFound(Missing::App, format!("Pod '{id}' does not exist"))
}

fn pod_exists(id: &AppId) -> Error {
    Error::Conflict(format!("A pod with id [{id}] already exists."))
}

/// Returns the conflict error for an existing pod or app.
async fn conflict_error(api: &Api, id: AppId) -> Result<Error, Error> {
    let state = api.state().await?;
    Ok(if pod_of(&state, &id).is_ok() { pod_exists(&id) } else { Rejected::Exists { app: id }.into() })
}

fn parse_pod(
    state: &State,
    request: &Request,
    id: &AppId,
    definition: &Map<String, Value>,
) -> Result<(AppSpec, Vec<Warning>), Error> {
    let (spec, warnings) = parse::pod(id, definition, state.settings())?;
    parse::check_granted("", &spec, || state.nodes())?;
    request.check_strict(&warnings)?;
    Ok((spec, warnings))
}

/// Returns the pod after the change, or `None` if nothing changed.
fn stored(applied: &Applied, id: &AppId) -> Option<v2::Pod> {
    applied.events.iter().find_map(|it| match it {
        Event::AppPut { version, .. } if version.spec.id == *id => Some(render::pod(version)),
        _ => None,
    })
}

fn pod_response(status: StatusCode, pod: &v2::Pod, applied: &Applied, warnings: &[Warning]) -> Response {
    let mut response = json(status, pod);
    add_deployment(&mut response, &deployment_of(applied).to_string());
    add_warnings(&mut response, &with_applied_warnings(warnings.to_vec(), applied));
    response
}

/// Returns the pod's instance with this name, unless it has terminated.
fn instance_of<'a>(state: &'a State, pod: &AppId, name: &str) -> Option<&'a Instance> {
    let (path, id) = parse_task_id(name).ok()?;
    let instance = state.instance(id).filter(|it| it.app == *pod && is_listed(it))?;
    (pod.joined("_") == path).then_some(instance.as_ref())
}

/// Kills the instances and returns their new state. Succeeds if there is nothing to kill.
async fn submit_kill(
    api: &Api,
    request: &Request,
    state: &State,
    chosen: &[&Instance],
) -> Result<Vec<v2::PodInstance>, Error> {
    let wipe = request.query.flag("wipe", false)?;
    let instances: Vec<_> = chosen.iter().map(|it| it.id).collect();
    let mut events = Vec::new();
    if !instances.is_empty() {
        let command = Command::Kill { instances, scale: false, force: false, wipe };
        match api.submit(request, command).await {
            Err(SubmitError::Rejected(Rejected::NoChange)) => {}
            outcome => events = outcome?.events,
        }
    }
    let after = |before: &Instance| {
        events.iter().find_map(|it| match it {
            Event::InstanceStopping { instance } if instance.id == before.id => Some(instance.clone()),
            _ => None,
        })
    };
    let killed = chosen.iter().map(|it| match after(it) {
        Some(now) => render::pod_instance(state, &now),
        None => render::pod_instance(state, it),
    });
    Ok(killed.collect())
}
