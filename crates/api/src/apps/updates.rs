//! Creates, updates, rolls back, restarts and deletes apps.

use super::cli_versions;
use crate::context::Api;
use crate::transport::error::{Error, Missing, json};
use crate::transport::request::Request;
use crate::transport::response::{
    add_deployment, add_location, add_warnings, app_of, deployment_of, deployment_result, with_applied_warnings,
};
use axum::response::Response;
use cluster::{AppId, AppSpec, Applied, Command, Event, Expect, Rejected, Scaling, State};
use control::SubmitError;
use http::StatusCode;
use serde_json::{Map, Value};
use wire::parse::{self, ChangeSize, Merge, Problems, Update, Warning};
use wire::{time, v2};

/// Maximum attempts for an update that conflicts with concurrent changes.
const ATTEMPTS: usize = 5;

/// `POST /v2/apps?force=`
pub(crate) async fn create(api: &Api, request: &Request) -> Result<Response, Error> {
    let force = request.query.flag("force", false)?;
    let definition = request.object()?;
    let id = parse::app_id(&definition)?;
    // The local state may be stale, so confirm a validation error with a linearizable read.
    let (spec, warnings) = match parse_definition(&id, &definition, &*api.local_state().await?) {
        Err(_) => parse_definition(&id, &definition, &*api.state().await?)?,
        read => read?,
    };
    request.check_strict(&warnings)?;
    let command = Command::PutApps { apps: vec![(spec, Expect::Absent)], force };
    let applied = api.submit(request, command).await?;

    let deployment = deployment_of(&applied).to_string();
    let stored = applied.events.iter().find_map(|it| match it {
        Event::AppPut { version, .. } if version.spec.id == id => Some(render::app(version)),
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
    add_warnings(&mut response, &with_applied_warnings(warnings, &applied));
    Ok(response)
}

/// `PUT /v2/apps/{id}?force=&partialUpdate=`
pub(crate) async fn put(api: &Api, request: &Request) -> Result<Response, Error> {
    let kind = put_kind(request)?;
    change(api, request, vec![UpdateRequest::one(request.app()?, request.object()?, kind)]).await
}

/// `PATCH /v2/apps/{id}?force=`
pub(crate) async fn patch(api: &Api, request: &Request) -> Result<Response, Error> {
    change(api, request, vec![UpdateRequest::one(request.app()?, request.object()?, patch_kind(request))]).await
}

/// `PUT /v2/apps?force=&partialUpdate=`
pub(crate) async fn put_many(api: &Api, request: &Request) -> Result<Response, Error> {
    let kind = put_kind(request)?;
    change(api, request, parse_updates(request, kind)?).await
}

/// `PATCH /v2/apps?force=`
pub(crate) async fn patch_many(api: &Api, request: &Request) -> Result<Response, Error> {
    change(api, request, parse_updates(request, patch_kind(request))?).await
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
#[derive(Clone, Debug)]
pub(crate) struct UpdateRequest {
    pub(crate) id: AppId,
    pub(crate) update: Map<String, Value>,
    pub(crate) kind: UpdateKind,
    /// Path of the update in the request body. Empty if it is the whole body.
    pub(crate) body_path: String,
}

impl UpdateRequest {
    const fn one(id: AppId, update: Map<String, Value>, kind: UpdateKind) -> Self {
        Self { id, update, kind, body_path: String::new() }
    }

    /// Returns whether the request has the app's whole definition.
    pub(crate) fn is_complete(&self) -> bool {
        self.kind == UpdateKind::Replace && !self.specifies_version()
    }

    pub(crate) fn specifies_version(&self) -> bool {
        self.update.get("version").is_some_and(|it| !it.is_null())
    }
}

/// Parses an array of updates.
fn parse_updates(request: &Request, kind: UpdateKind) -> Result<Vec<UpdateRequest>, Error> {
    let updates = parse::updates(request.array()?)?;
    let is_one = updates.len() == 1;
    let place = |n: usize| if is_one { String::new() } else { format!("({n})") };
    let asked = updates.into_iter().enumerate();
    Ok(asked.map(|(n, (id, update))| UpdateRequest { id, update, kind, body_path: place(n) }).collect())
}

/// How an update is combined with the existing app.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum UpdateKind {
    /// Merge into the app, or create it.
    Put,
    /// Replace the app, or create it.
    Replace,
    /// Merge into the app, which must exist.
    Patch(Merge),
}

fn patch_kind(request: &Request) -> UpdateKind {
    UpdateKind::Patch(if request.is_merge_patch() { Merge::NullUnsets } else { Merge::NullKeeps })
}

fn put_kind(request: &Request) -> Result<UpdateKind, Error> {
    let partial = request.query.flag("partialUpdate", true)?;
    Ok(if partial { UpdateKind::Put } else { UpdateKind::Replace })
}

/// Submits all apps as one change, conditional on the versions read. Retries on conflict.
async fn change(api: &Api, request: &Request, asked: Vec<UpdateRequest>) -> Result<Response, Error> {
    let force = request.query.flag("force", false)?;
    let names_version = asked.iter().any(UpdateRequest::specifies_version);
    let mut attempt = 0;
    loop {
        attempt += 1;
        // The first attempt uses the local state; the expected version prevents lost updates. Any error is confirmed
        // with a linearizable read.
        let state = if attempt == 1 { api.local_state().await? } else { api.state().await? };
        let defined = resolve_all(&state, &asked).and_then(|(mut apps, mut warnings)| {
            let specs = apps.iter_mut().map(|app| &mut app.spec).collect();
            warnings.extend(cli_versions::reconcile(&state, &asked, specs, false)?);
            Ok((apps, warnings))
        });
        drop(state);
        let (apps, warnings) = match defined {
            Err(_) if attempt == 1 => continue,
            defined => defined?,
        };
        request.check_strict(&warnings)?;
        if !apps.iter().all(|it| it.is_scale_only) {
            check_no_rescaling(&apps)?;
        }
        let created = asked.len() == 1 && matches!(apps[0].expect, Expect::Absent);
        match api.submit(request, command(apps, force)).await {
            Err(SubmitError::Rejected(Rejected::Changed { .. } | Rejected::Exists { .. } | Rejected::NoApp { .. }))
                if attempt == 1 || (attempt < ATTEMPTS && !names_version) => {}
            outcome => return Ok(update_response(request, &outcome?, created.then(|| &asked[0].id), &warnings)),
        }
    }
}

fn update_response(request: &Request, applied: &Applied, created: Option<&AppId>, warnings: &[Warning]) -> Response {
    let status = if created.is_some() { StatusCode::CREATED } else { StatusCode::OK };
    let mut response = deployment_result(status, applied);
    if let Some(id) = created {
        add_location(&mut response, request, id);
    }
    add_warnings(&mut response, &with_applied_warnings(warnings.to_vec(), applied));
    response
}

/// The result of applying an update to an app.
pub(crate) struct ResolvedUpdate {
    pub(crate) spec: AppSpec,
    /// The version that the update was applied to.
    pub(crate) expect: Expect,
    /// Whether only the instance count changed.
    is_scale_only: bool,
}

/// Builds the smallest command for the change, because definitions are large and every server decodes them.
fn command(apps: Vec<ResolvedUpdate>, force: bool) -> Command {
    if !apps.is_empty() && apps.iter().all(|it| it.is_scale_only) {
        let scaling = |ResolvedUpdate { spec, expect, .. }| Scaling { app: spec.id, instances: spec.instances, expect };
        return Command::ScaleApps { apps: apps.into_iter().map(scaling).collect(), force };
    }
    Command::PutApps { apps: apps.into_iter().map(|it| (it.spec, it.expect)).collect(), force }
}

/// Rejects scaling an autoscaled app as part of a larger change, in which its definition would not carry the count.
pub(crate) fn check_no_rescaling(apps: &[ResolvedUpdate]) -> Result<(), Problems> {
    let mut problems = Problems::default();
    for it in apps.iter().filter(|it| it.is_scale_only && it.spec.instances > 0 && it.spec.autoscale().is_some()) {
        let why = format!("app '{0}' is autoscaled, so scale it on its own: `ekiden app scale {0} N`", it.spec.id);
        problems.invalid("/", why);
    }
    problems.into_result(()).map(drop)
}

/// Resolves all updates into definitions and reports all errors together.
pub(crate) fn resolve_all(
    state: &State,
    asked: &[UpdateRequest],
) -> Result<(Vec<ResolvedUpdate>, Vec<Warning>), Error> {
    let mut problems = Problems::default();
    let (mut apps, mut size) = (Vec::new(), ChangeSize::default());
    for UpdateRequest { id, update, kind, body_path } in asked {
        match resolve(state, id, update.clone(), *kind) {
            Ok((defined, warnings)) => {
                problems.warn(body_path, warnings);
                if asked.len() > 1 && !size.add(&mut problems, &defined.spec) {
                    break;
                }
                apps.push(defined);
            }
            Err(Error::Invalid(part)) if !body_path.is_empty() => problems.merge_nested(body_path, part),
            Err(error) => return Err(error),
        }
    }
    Ok(problems.into_result(apps)?)
}

/// Resolves one update into a definition.
fn resolve(
    state: &State,
    id: &AppId,
    update: Map<String, Value>,
    kind: UpdateKind,
) -> Result<(ResolvedUpdate, Vec<Warning>), Error> {
    let current = app_of(state, id);
    if let (Err(_), UpdateKind::Patch(_)) = (&current, kind) {
        return Err(Error::no_app(id));
    }
    // Includes pods. The state machine rejects an app that would replace a pod.
    let there = state.live_app(id).map(|it| it.current.version);
    let expect = there.map_or(Expect::Absent, Expect::Version);
    let definition = match parse::one_update(update, there)? {
        Update::Define(update) => update,
        Update::RollBack(version) => {
            let stored = current?.versions.get(&version).ok_or_else(|| {
                Error::NotFound(
                    Missing::Version,
                    format!("App '{id}' does not exist in version {}", time::print(version)),
                )
            })?;
            return Ok((ResolvedUpdate { spec: stored.spec.clone(), expect, is_scale_only: false }, Vec::new()));
        }
    };
    if let (Ok(current), UpdateKind::Put | UpdateKind::Patch(_)) = (&current, kind)
        && let Some(spec) = parse::scaled(&current.current.spec, &definition)?
    {
        parse::check_granted("", &spec, || state.nodes())?;
        return Ok((ResolvedUpdate { spec, expect, is_scale_only: true }, Vec::new()));
    }
    let definition = match (current, kind) {
        (Ok(current), UpdateKind::Put) => parse::merge(merge_base(current), definition, Merge::NullKeeps),
        (Ok(current), UpdateKind::Patch(merge)) => parse::merge(merge_base(current), definition, merge),
        _ => definition,
    };
    let (spec, warnings) = parse_definition(id, &definition, state)?;
    Ok((ResolvedUpdate { spec, expect, is_scale_only: false }, warnings))
}

/// Returns the definition that an update is merged into. Turning autoscaling off keeps the current count.
fn merge_base(app: &cluster::App) -> Map<String, Value> {
    let mut fields = render::app_map(&app.current);
    fields.insert("instances".to_owned(), app.instance_count().into());
    fields
}

/// Parses a definition and checks that this cluster can run it.
fn parse_definition(
    id: &AppId,
    definition: &Map<String, Value>,
    state: &State,
) -> Result<(AppSpec, Vec<Warning>), Problems> {
    let base_ids: Vec<AppId> = state.base_ids(id).collect();
    let (mut spec, warnings) = parse::app_in_cluster(id, definition, state.settings(), &base_ids)?;
    // The state machine keeps the record only once every server has been upgraded.
    if let Some(app) = state.live_app(id) {
        spec.policy.preview = app.current.spec.policy.preview.clone();
    }
    parse::check_granted("", &spec, || state.nodes())?;
    Ok((spec, warnings))
}
