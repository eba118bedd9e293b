//! Rolls apps and groups back to earlier versions, or shows what that would do.

use super::locks::acquired_lock;
use crate::context::Api;
use crate::transport::error::{Error, Missing, json};
use crate::transport::problem;
use crate::transport::request::Request;
use crate::transport::response::{add_deployment, add_location_of, deployment_of, ok};
use axum::response::Response;
use cluster::dry_run::prediction::predict;
use cluster::state::rollback::GroupRollback;
use cluster::{AppId, Applied, Command, PathId, Principal, Rejected, State, Version};
use http::StatusCode;
use model::LockOptions;
use std::collections::{BTreeMap, BTreeSet};
use wire::parse;
use wire::{time, v3};

/// `POST /v3/apps/{id}/rollback?force=`
pub(crate) async fn roll_back(api: &Api, request: &Request) -> Result<Response, Error> {
    let (app, force) = (request.app()?, request.query.flag("force", false)?);
    let body = if request.body.trim_ascii().is_empty() { serde_json::Map::new() } else { request.object()? };
    let parse::RollbackRequest { to, pin } = parse::rollback_request(&body)?;
    let (state, path) = (api.state().await?, PathId::from(&app));
    if is_group(&state, &app) {
        let chosen = state.group_rollback(&path, to);
        if chosen.restored.is_empty() {
            return Err(Error::NotFound(Missing::Version, nothing_to_restore(&path, &chosen.newer)));
        }
        let applied = api.submit(request, Command::RestoreApps { apps: chosen.restored.clone(), pin, force }).await?;
        return Ok(accepted(request, &rollback_of_many(api, &applied, &chosen)));
    }
    let version = if let Some(version) = to {
        version
    } else {
        let there = state.live_app(&app).ok_or_else(|| Error::no_app(&app))?;
        let before = state.good_version_before(there).ok_or_else(|| {
            Error::NotFound(
                Missing::Version,
                format!("App '{app}' has no earlier working version with a different definition"),
            )
        })?;
        before.version
    };
    let applied = api.submit(request, Command::RestoreApp { app, version, pin, force }).await?;
    Ok(accepted(request, &rollback(api, &applied, version)))
}

/// `POST /v3/rollback?force=`: several apps or groups in one deployment.
pub(crate) async fn roll_back_many(api: &Api, request: &Request) -> Result<Response, Error> {
    let force = request.query.flag("force", false)?;
    let parse::BatchRollbackRequest { targets, pin } = parse::batch_rollback_request(&request.object()?)?;
    let chosen = choose(&*api.state().await?, &targets)?;
    if chosen.restored.is_empty() {
        let message = "None of the apps has an earlier working version with a different definition";
        return Err(Error::NotFound(Missing::Version, message.to_owned()));
    }
    let applied = api.submit(request, command(&chosen, pin, force)).await?;
    Ok(accepted(request, &rollback_of_many(api, &applied, &chosen)))
}

/// `POST /v3/rollback/plan`: changes nothing.
pub(crate) async fn plan(api: &Api, request: &Request) -> Result<Response, Error> {
    let parse::BatchRollbackRequest { targets, pin } = parse::batch_rollback_request(&request.object()?)?;
    let state = api.state().await?;
    let chosen = choose(&state, &targets)?;
    let mut plan = v3::RollbackPlan { apps: restored(&chosen), kept: kept(&chosen), ..v3::RollbackPlan::default() };
    if chosen.restored.is_empty() {
        return ok(&plan);
    }
    let ask = |principal, pin, force| predict(&state, principal, command(&chosen, pin, force), api.control.moment());
    let seen = match ask(request.principal(), pin.clone(), false) {
        // As for a deploy, plan as if unblocked and report the rejection.
        Err(why @ (Rejected::Locked { .. } | Rejected::LockConflict(_) | Rejected::TooManyDeployments { .. })) => {
            plan.refused = Some(problem::problem(&why.into()));
            ask(Principal::Leader, pin, true)?
        }
        seen => seen?,
    };
    let v3::Plan { apps: changes, waiting, .. } = render::dry_run_plan(&seen);
    ok(&v3::RollbackPlan { changes, waiting, ..plan })
}

/// Chooses the version that each app returns to. An app that several targets cover follows the last one.
fn choose(state: &State, targets: &[(AppId, Option<Version>)]) -> Result<GroupRollback, Error> {
    let (mut restored, mut newer) = (BTreeMap::new(), BTreeSet::new());
    for (id, to) in targets {
        if is_group(state, id) {
            let group = state.group_rollback(&PathId::from(id), *to);
            restored.extend(group.restored);
            newer.extend(group.newer);
            continue;
        }
        let app = state.live_app(id).ok_or_else(|| Error::no_app(id))?;
        if let Some(version) = to.or_else(|| state.good_version_before(app).map(|it| it.version)) {
            restored.insert(id.clone(), version);
        } else {
            newer.insert(id.clone());
        }
    }
    let newer = newer.into_iter().filter(|it| !restored.contains_key(it)).collect();
    Ok(GroupRollback { restored: restored.into_iter().collect(), newer })
}

fn command(chosen: &GroupRollback, pin: Option<LockOptions>, force: bool) -> Command {
    match &chosen.restored[..] {
        // Clusters with an older format version have only this command.
        [(app, version)] => Command::RestoreApp { app: app.clone(), version: *version, pin, force },
        apps => Command::RestoreApps { apps: apps.to_vec(), pin, force },
    }
}

fn is_group(state: &State, id: &AppId) -> bool {
    state.live_app(id).is_none() && state.has_group(&PathId::from(id))
}

fn nothing_to_restore(group: &PathId, newer: &[AppId]) -> String {
    let newer: Vec<&str> = newer.iter().map(AppId::as_str).collect();
    if newer.is_empty() {
        return format!("Group '{group}' has no earlier version that differs from the current one");
    }
    format!(
        "Group '{group}' cannot be rolled back: its last change affected only apps without an earlier working version ({}). \
         Remove them, or choose a version with `--to`",
        newer.join(", ")
    )
}

fn restored(chosen: &GroupRollback) -> Vec<v3::RolledBackApp> {
    chosen.restored.iter().map(|(id, to)| v3::RolledBackApp { id: id.to_string(), to: time::print(*to) }).collect()
}

fn kept(chosen: &GroupRollback) -> Vec<String> {
    chosen.newer.iter().map(ToString::to_string).collect()
}

fn rollback_of_many(api: &Api, applied: &Applied, chosen: &GroupRollback) -> v3::Rollback {
    let newest = chosen.restored.iter().map(|it| it.1).max().unwrap_or_default();
    v3::Rollback { apps: restored(chosen), kept: kept(chosen), ..rollback(api, applied, newest) }
}

fn rollback(api: &Api, applied: &Applied, to: Version) -> v3::Rollback {
    v3::Rollback {
        to: time::print(to),
        version: time::print(applied.version.unwrap_or(to)),
        lock: acquired_lock(api, applied),
        deployment_id: deployment_of(applied).to_string(),
        apps: Vec::new(),
        kept: Vec::new(),
    }
}

fn accepted(request: &Request, body: &v3::Rollback) -> Response {
    let mut response = json(StatusCode::ACCEPTED, body);
    add_deployment(&mut response, &body.deployment_id);
    add_location_of(&mut response, request, &format!("/v3/deployments/{}", body.deployment_id));
    response
}
