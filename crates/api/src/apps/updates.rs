//! Creates, updates, rolls back, restarts and deletes apps.

use crate::context::Api;
use crate::transport::error::{Error, Missing, json};
use crate::transport::handlers::{
    add_deployment, add_location, add_warnings, app_of, deployment_of, deployment_result, with_shared_services,
};
use crate::transport::request::Request;
use axum::response::Response;
use cluster::{AppId, AppSpec, Applied, Command, Event, Expect, Rejected, Scaling, State};
use control::{ControlPlane, SubmitError};
use http::StatusCode;
use serde_json::{Map, Value};
use wire::from_wire::{self, ChangeSize, Merge, Problems, Update, Warning};
use wire::{time, to_wire, v2};

/// Maximum attempts for an update that conflicts with concurrent changes.
const ATTEMPTS: usize = 5;

/// `POST /v2/apps?force=`
pub(crate) async fn create(api: &Api, request: &Request) -> Result<Response, Error> {
    let force = request.query.flag("force", false)?;
    let definition = request.object()?;
    let id = from_wire::app_id(&definition)?;
    // The local state may be stale, so confirm a validation error with a linearizable read.
    let (spec, warnings) = match read(&id, &definition, &*api.recent().await?) {
        Err(_) => read(&id, &definition, &*api.state().await?)?,
        read => read?,
    };
    request.check_strict(&warnings)?;
    let command = Command::PutApps { apps: vec![(spec, Expect::Absent)], force };
    let applied = api.submit(request, command).await?;

    let deployment = deployment_of(&applied).to_string();
    let stored = applied.events.iter().find_map(|it| match it {
        Event::AppPut { version, .. } if version.spec.id == id => Some(to_wire::app(version)),
        _ => None,
    });
    let body = v2::AppInfo {
        app: stored.unwrap_or_else(|| v2::App { id: id.to_string(), ..v2::App::default() }),
        deployments: vec![v2::DeploymentRef { id: deployment.clone() }],
        ..v2::AppInfo::default()
    };
    let mut response = json(StatusCode::CREATED, &body);
    add_deployment(&mut response, &deployment);
    add_location(&mut response, request, &id);
    add_warnings(&mut response, &with_shared_services(warnings, &applied));
    Ok(response)
}

/// `PUT /v2/apps/{id}?force=&partialUpdate=`
pub(crate) async fn put(api: &Api, request: &Request) -> Result<Response, Error> {
    let kind = put_kind(request)?;
    change(api, request, vec![Asked::one(request.app()?, request.object()?, kind)]).await
}

/// `PATCH /v2/apps/{id}?force=`
pub(crate) async fn patch(api: &Api, request: &Request) -> Result<Response, Error> {
    change(api, request, vec![Asked::one(request.app()?, request.object()?, patch_kind(request))]).await
}

/// `PUT /v2/apps?force=&partialUpdate=`
pub(crate) async fn put_many(api: &Api, request: &Request) -> Result<Response, Error> {
    let kind = put_kind(request)?;
    change(api, request, many(request, kind)?).await
}

/// `PATCH /v2/apps?force=`
pub(crate) async fn patch_many(api: &Api, request: &Request) -> Result<Response, Error> {
    change(api, request, many(request, patch_kind(request))?).await
}

/// `POST /v2/apps/{id}/restart?force=`
pub(crate) async fn restart(api: &Api, request: &Request) -> Result<Response, Error> {
    let force = request.query.flag("force", false)?;
    let app = request.app()?;
    app_of(&*api.state().await?, &app)?;
    let applied = api.submit(request, Command::RestartApp { app, force }).await?;
    Ok(deployment_result(StatusCode::OK, &applied))
}

/// `DELETE /v2/apps/{id}?force=`. As in Marathon, `force` defaults to true.
pub(crate) async fn delete(api: &Api, request: &Request) -> Result<Response, Error> {
    let force = request.query.flag("force", true)?;
    let app = request.app()?;
    app_of(&*api.state().await?, &app)?;
    let applied = api.submit(request, Command::RemoveApp { app, force }).await?;
    Ok(deployment_result(StatusCode::OK, &applied))
}

/// A requested update to one app.
#[derive(Debug)]
pub(crate) struct Asked {
    pub(crate) id: AppId,
    pub(crate) update: Map<String, Value>,
    pub(crate) kind: Kind,
    /// Path of the update in the request body. Empty if it is the whole body.
    pub(crate) place: String,
}

impl Asked {
    const fn one(id: AppId, update: Map<String, Value>, kind: Kind) -> Self {
        Self { id, update, kind, place: String::new() }
    }

    fn names_version(&self) -> bool {
        self.update.get("version").is_some_and(|it| !it.is_null())
    }
}

/// Parses an array of updates.
fn many(request: &Request, kind: Kind) -> Result<Vec<Asked>, Error> {
    let updates = from_wire::updates(request.array()?)?;
    let is_one = updates.len() == 1;
    let place = |n: usize| if is_one { String::new() } else { format!("({n})") };
    let asked = updates.into_iter().enumerate();
    Ok(asked.map(|(n, (id, update))| Asked { id, update, kind, place: place(n) }).collect())
}

/// How an update is combined with the existing app.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Merge into the app, or create it.
    Put,
    /// Replace the app, or create it.
    Replace,
    /// Merge into the app, which must exist.
    Patch(Merge),
}

fn patch_kind(request: &Request) -> Kind {
    Kind::Patch(if request.is_merge_patch() { Merge::NullUnsets } else { Merge::NullKeeps })
}

fn put_kind(request: &Request) -> Result<Kind, Error> {
    let partial = request.query.flag("partialUpdate", true)?;
    Ok(if partial { Kind::Put } else { Kind::Replace })
}

/// Submits all apps as one change, conditional on the versions read. Retries on conflict.
async fn change(api: &Api, request: &Request, asked: Vec<Asked>) -> Result<Response, Error> {
    let force = request.query.flag("force", false)?;
    let names_version = asked.iter().any(Asked::names_version);
    let mut attempt = 0;
    loop {
        attempt += 1;
        // The first attempt uses the local state; the expected version prevents lost updates. Any error is confirmed
        // with a linearizable read.
        let state = if attempt == 1 { api.recent().await? } else { api.state().await? };
        let defined = define_all(&state, &asked);
        drop(state);
        let (apps, warnings) = match defined {
            Err(_) if attempt == 1 => continue,
            defined => defined?,
        };
        request.check_strict(&warnings)?;
        let created = asked.len() == 1 && matches!(apps[0].expect, Expect::Absent);
        match api.submit(request, command(apps, force)).await {
            Err(SubmitError::Rejected(Rejected::Changed { .. } | Rejected::Exists { .. } | Rejected::NoApp { .. }))
                if attempt == 1 || (attempt < ATTEMPTS && !names_version) => {}
            outcome => return Ok(changed(request, &outcome?, created.then(|| &asked[0].id), &warnings)),
        }
    }
}

fn changed(request: &Request, applied: &Applied, created: Option<&AppId>, warnings: &[Warning]) -> Response {
    let status = if created.is_some() { StatusCode::CREATED } else { StatusCode::OK };
    let mut response = deployment_result(status, applied);
    if let Some(id) = created {
        add_location(&mut response, request, id);
    }
    add_warnings(&mut response, &with_shared_services(warnings.to_vec(), applied));
    response
}

/// The result of applying an update to an app.
pub(crate) struct Defined {
    pub(crate) spec: AppSpec,
    /// The version that the update was applied to.
    pub(crate) expect: Expect,
    /// Whether only the instance count changed.
    is_scaled: bool,
}

/// Builds the smallest command for the change, because definitions are large and every server decodes them.
fn command(apps: Vec<Defined>, force: bool) -> Command {
    if !apps.is_empty() && apps.iter().all(|it| it.is_scaled) {
        let scaling = |Defined { spec, expect, .. }| Scaling { app: spec.id, instances: spec.instances, expect };
        return Command::ScaleApps { apps: apps.into_iter().map(scaling).collect(), force };
    }
    Command::PutApps { apps: apps.into_iter().map(|it| (it.spec, it.expect)).collect(), force }
}

/// Resolves all updates into definitions and reports all errors together.
pub(crate) fn define_all(state: &State, asked: &[Asked]) -> Result<(Vec<Defined>, Vec<Warning>), Error> {
    let mut problems = Problems::default();
    let (mut apps, mut size) = (Vec::new(), ChangeSize::default());
    for Asked { id, update, kind, place } in asked {
        match define(state, id, update.clone(), *kind) {
            Ok((defined, warnings)) => {
                problems.warn(place, warnings);
                if asked.len() > 1 && !size.add(&mut problems, &defined.spec) {
                    break;
                }
                apps.push(defined);
            }
            Err(Error::Invalid(part)) if !place.is_empty() => problems.absorb(place, part),
            Err(error) => return Err(error),
        }
    }
    Ok(problems.into_result(apps)?)
}

/// Resolves one update into a definition.
fn define(state: &State, id: &AppId, update: Map<String, Value>, kind: Kind) -> Result<(Defined, Vec<Warning>), Error> {
    let current = app_of(state, id);
    if let (Err(_), Kind::Patch(_)) = (&current, kind) {
        return Err(Error::no_app(id));
    }
    // Includes pods. The state machine rejects an app that would replace a pod.
    let there = state.live_app(id).map(|it| it.current.version);
    let expect = there.map_or(Expect::Absent, Expect::Version);
    let definition = match from_wire::one_update(update, there)? {
        Update::Define(update) => update,
        Update::RollBack(version) => {
            let stored = current?.versions.get(&version).ok_or_else(|| {
                Error::NotFound(
                    Missing::Version,
                    format!("App '{id}' does not exist in version {}", time::print(version)),
                )
            })?;
            return Ok((Defined { spec: stored.spec.clone(), expect, is_scaled: false }, Vec::new()));
        }
    };
    if let (Ok(current), Kind::Put | Kind::Patch(_)) = (&current, kind)
        && let Some(spec) = from_wire::scaled(&current.current.spec, &definition)?
    {
        from_wire::check_granted("", &spec, state)?;
        return Ok((Defined { spec, expect, is_scaled: true }, Vec::new()));
    }
    let definition = match (current, kind) {
        (Ok(current), Kind::Put) => from_wire::merge(to_wire::app_map(&current.current), definition, Merge::NullKeeps),
        (Ok(current), Kind::Patch(merge)) => from_wire::merge(to_wire::app_map(&current.current), definition, merge),
        _ => definition,
    };
    let (spec, warnings) = read(id, &definition, state)?;
    Ok((Defined { spec, expect, is_scaled: false }, warnings))
}

/// Parses a definition and checks that this cluster can run it.
fn read(id: &AppId, definition: &Map<String, Value>, state: &State) -> Result<(AppSpec, Vec<Warning>), Problems> {
    let (spec, warnings) = from_wire::app_in_cluster(id, definition, state)?;
    from_wire::check_granted("", &spec, state)?;
    Ok((spec, warnings))
}
