//! `/v2/groups`: groups and their contents.

use super::queries::{apps_below, embed_of, list_of};
use crate::context::Api;
use crate::transport::error::{Error, Missing};
use crate::transport::request::{Query, Request};
use crate::transport::response::{
    add_location_of, add_warnings, deployment_result, ok, parse_version, path_of, with_applied_warnings,
};
use axum::body::Body;
use axum::response::Response;
use cluster::{Applied, Command, Entry, Event, GroupUpdate, PathId, State, Version};
use http::StatusCode;
use render::{Embed, GroupEmbed, Tree};
use std::sync::Arc;
use wire::parse::{self, GroupChange, Problems, Warning};
use wire::{time, v2};

/// `GET /v2/groups/{id}?embed=`
pub(crate) async fn get(api: &Api, request: &Request) -> Result<Response, Error> {
    let path = path_of(request)?;
    let state = api.state().await?;
    check_exists(&state, &path)?;
    let tree = Tree::current(&state, &path);
    Ok(group_response(api, request, tree, state).await)
}

/// `GET /v2/groups/{id}/apps?embed=`: the group's apps, at any depth.
pub(crate) async fn apps(api: &Api, request: &Request) -> Result<Response, Error> {
    let path = path_of(request)?;
    let state = api.state().await?;
    check_exists(&state, &path)?;
    let pieces = list_of("[", apps_below(&state, &request.params.path), "]");
    let embed = embed(&request.query).app;
    Ok(api.definitions.respond(pieces, state, embed, api.control.moment()).await)
}

/// `GET /v2/groups/{id}/versions`: the tree versions in which the group existed, newest first.
pub(crate) async fn versions(api: &Api, request: &Request) -> Result<Response, Error> {
    let path = path_of(request)?;
    let state = api.state().await?;
    check_exists(&state, &path)?;
    let versions = state.tree_versions().rev().filter(|it| state.had_group(&path, *it));
    ok(&versions.map(time::print).collect::<Vec<_>>())
}

/// `GET /v2/groups/{id}/versions/{version}?embed=`
pub(crate) async fn version(api: &Api, request: &Request) -> Result<Response, Error> {
    let path = path_of(request)?;
    let version = parse_version(&request.params.name)?;
    let state = api.state().await?;
    if !state.had_group(&path, version) {
        return Err(Error::NotFound(
            Missing::Version,
            format!("Group '{path}' does not exist in version {}", time::print(version)),
        ));
    }
    let tree = Tree::at_version(&state, &path, version);
    Ok(group_response(api, request, tree, state).await)
}

/// `POST /v2/groups/{id}?force=`
pub(crate) async fn create(api: &Api, request: &Request) -> Result<Response, Error> {
    let force = request.query.flag("force", false)?;
    let ParsedGroupRequest { state, path, change, warnings, .. } = parse_request(api, request).await?;
    drop(state);
    let GroupChange::Put(update) = change else {
        return Err(Error::Argument("scaling a group or restoring a version requires PUT".to_owned()));
    };
    let applied = api.submit(request, Command::PutGroup { update, absent: true, force }).await?;
    let mut response = deployment_result(StatusCode::CREATED, &applied);
    add_location_of(&mut response, request, &format!("/v2/groups{path}"));
    add_warnings(&mut response, &with_applied_warnings(warnings, &applied));
    Ok(response)
}

/// `PUT /v2/groups/{id}?force=&dryRun=`
pub(crate) async fn put(api: &Api, request: &Request) -> Result<Response, Error> {
    let force = request.query.flag("force", false)?;
    let dry = request.query.flag("dryRun", false)?;
    let ParsedGroupRequest { state, path, current, change, warnings } = parse_request(api, request).await?;
    let command = match change {
        GroupChange::Put(update) => Command::PutGroup { update, absent: false, force },
        GroupChange::Restore(version) => Command::RestoreGroup { group: path, version, force },
        GroupChange::Scale(factor_ppm) => {
            let apps = state.apps_in(&path).filter(|it| !it.removing);
            parse::check_scaled(apps.map(|it| &it.current.spec), factor_ppm)?;
            Command::ScaleGroup { group: path, factor_ppm, force }
        }
    };
    let (mut response, applied) = if dry {
        let (steps, applied) = dry_run(api, request, &state, command)?;
        (ok(&steps)?, applied)
    } else {
        drop(state);
        let applied = api.submit(request, command).await?;
        let applied = with_version_of(applied, current);
        (deployment_result(StatusCode::OK, &applied), applied)
    };
    add_warnings(&mut response, &with_applied_warnings(warnings, &applied));
    Ok(response)
}

/// `PUT /v2/groups/{id}/versions/{version}?force=`: restores the group to that version.
pub(crate) async fn restore(api: &Api, request: &Request) -> Result<Response, Error> {
    let force = request.query.flag("force", false)?;
    let (path, version) = (path_of(request)?, parse_version(&request.params.name)?);
    let current = Tree::current(&*api.state().await?, &path).version();
    let applied = api.submit(request, Command::RestoreGroup { group: path, version, force }).await?;
    Ok(deployment_result(StatusCode::OK, &with_version_of(applied, current)))
}

/// Reports the group's own version for a no-op change. An app's version could be older than one returned earlier.
fn with_version_of(applied: Applied, current: Version) -> Applied {
    let is_idle = |it: &Event| match it {
        Event::DeploymentStarted { deployment } => deployment.changes.is_empty() && deployment.groups.is_empty(),
        _ => false,
    };
    if applied.events.iter().any(is_idle) { Applied { version: Some(current), ..applied } } else { applied }
}

/// `PATCH /v2/groups/{id}`, which Marathon only uses for `enforceRole`.
pub(crate) async fn patch(api: &Api, request: &Request) -> Result<Response, Error> {
    let path = path_of(request)?;
    let warnings = parse::group_patch(&path, &request.object()?)?;
    request.check_strict(&warnings)?;
    check_exists(&*api.state().await?, &path)?;
    let mut response = Response::new(Body::empty());
    add_warnings(&mut response, &warnings);
    Ok(response)
}

/// `DELETE /v2/groups/{id}?force=`
pub(crate) async fn delete(api: &Api, request: &Request) -> Result<Response, Error> {
    let force = request.query.flag("force", false)?;
    let applied = api.submit(request, Command::RemoveGroup { group: path_of(request)?, force }).await?;
    Ok(deployment_result(StatusCode::OK, &applied))
}

fn check_exists(state: &State, path: &PathId) -> Result<(), Error> {
    if state.has_group(path) {
        Ok(())
    } else {
        Err(Error::NotFound(Missing::Group, format!("Group '{path}' does not exist")))
    }
}

/// A parsed group request and the state it was parsed against.
struct ParsedGroupRequest {
    state: Arc<State>,
    path: PathId,
    /// The group's version in that state.
    current: Version,
    change: GroupChange,
    warnings: Vec<Warning>,
}

async fn parse_request(api: &Api, request: &Request) -> Result<ParsedGroupRequest, Error> {
    let base = path_of(request)?;
    let body = request.object()?;
    let path = parse::group_path(&base, &body)?;
    let state = api.state().await?;
    let current = Tree::current(&state, &path).version();
    let (change, warnings) = parse::group(&path, &body, state.settings(), current)?;
    if let GroupChange::Put(update) = &change {
        check_granted("", update, &state)?;
    }
    request.check_strict(&warnings)?;
    Ok(ParsedGroupRequest { state, path, current, change, warnings })
}

/// Checks that nodes allow the Docker options of a group's apps. `place` is the group's path in the input.
fn check_granted(place: &str, group: &GroupUpdate, state: &State) -> Result<(), Problems> {
    let mut problems = Problems::default();
    for (n, app) in group.apps.iter().flatten().enumerate() {
        if let Err(part) = parse::check_granted(&format!("{place}/apps({n})"), app, || state.nodes()) {
            problems.merge_nested("", part);
        }
    }
    for (n, inner) in group.groups.iter().flatten().enumerate() {
        if let Err(part) = check_granted(&format!("{place}/groups({n})"), inner, state) {
            problems.merge_nested("", part);
        }
    }
    if problems.is_empty() { Ok(()) } else { Err(problems) }
}

/// Applies `command` to a copy of the state and returns the deployment steps.
fn dry_run(
    api: &Api,
    request: &Request,
    state: &State,
    command: Command,
) -> Result<(v2::DeploymentSteps, Applied), Error> {
    let mut copy = state.clone();
    let (time, moment) = (api.control.now(), api.control.moment());
    let entry = Entry { index: copy.index() + 1, time, moment, principal: request.principal(), command };
    let applied = copy.apply(entry)?;
    let deployment = applied.deployment.and_then(|it| copy.deployment(it));
    let steps = deployment.map(|it| render::steps(it)).unwrap_or_default();
    Ok((v2::DeploymentSteps { steps }, applied))
}

async fn group_response(api: &Api, request: &Request, tree: Tree, state: Arc<State>) -> Response {
    let embed = embed(&request.query);
    api.definitions.respond(tree.pieces(embed), state, embed.app, api.control.moment()).await
}

/// Parses `embed`. If it names no part of a group, all parts are included.
fn embed(query: &Query) -> GroupEmbed {
    let words: Vec<&str> = query.all("embed").collect();
    let names = |it: &str| words.contains(&it);
    let app: Embed = embed_of(words.iter().filter_map(|it| it.strip_prefix("group.apps.")));
    let apps = names("group.apps") || app != Embed::default();
    let (groups, pods) = (names("group.groups"), names("group.pods"));
    let all = !names("group.apps") && !groups && !pods;
    GroupEmbed { groups: groups || all, apps: apps || all, pods: pods || all, app }
}
