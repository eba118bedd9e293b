//! The replicas of services, which [`background::replication`] watches.

use super::imports::app_id;
use crate::context::Api;
use crate::transport::error::{Error, json};
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::Response;
use cluster::replication::Monitor;
use cluster::scheduling::replica_status;
use cluster::state::replicas::successors;
use cluster::{App, Command, InstanceId, PathId, Rejected, State, VolumeChange};
use http::StatusCode;
use wire::{parse, v3};

/// `GET /v3/replicas?app=`
pub(crate) async fn list(api: &Api, request: &Request) -> Result<Response, Error> {
    let path = request.query.first("app").map_or(Ok(PathId::root()), PathId::parse);
    let path = path.map_err(|error| Error::Argument(format!("parameter 'app' is invalid: {error}")))?;
    let state = api.state().await?;
    let apps =
        state.app(&path.as_app()).into_iter().chain(state.apps_in(&path)).filter(|app| app.replication.is_some());
    let services = apps.filter_map(|app| render::replicated_service(&state, app, &api.monitors.of(&app.id)));
    ok(&v3::ReplicatedServiceList { services: services.collect() })
}

/// `POST /v3/switchovers/{id}`
pub(crate) async fn switch_over(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = app_id(request)?;
    let wanted = parse::switchover(&request.object()?)?;
    let state = api.state().await?;
    let app = state.live_app(&id).ok_or_else(|| Error::no_app(&id))?;
    let to = choose(&state, app, &api.monitors.of(&id), wanted.to.as_deref()).map_err(Rejected::VolumeConflict)?;
    drop(state);
    let change = VolumeChange::Switchover { app: id.clone(), to, force: wanted.force };
    api.submit(request, Command::ChangeVolumes { change }).await?;
    let state = api.state().await?;
    let service = state.app(&id).and_then(|app| render::replicated_service(&state, app, &api.monitors.of(&id)));
    Ok(json(StatusCode::ACCEPTED, &service.ok_or_else(|| Error::no_app(&id))?))
}

/// Returns the replica on `node`, or else the standby with the least lag.
fn choose(state: &State, app: &App, monitor: &Monitor, node: Option<&str>) -> Result<InstanceId, String> {
    let id = &app.id;
    let roles = app.replication.as_deref().ok_or_else(|| format!("{id} has no replicas; set `replicas` in `use`"))?;
    let chosen = match node {
        Some(node) => roles.replicas().find(|volume| replica_status::node_of(state, app, *volume) == node),
        None => {
            successors(state, app, roles).min_by_key(|standby| monitor.lag_bytes(roles, *standby).unwrap_or(u64::MAX))
        }
    };
    let problem = || {
        node.map_or_else(
            || "no synchronous standby that can take over".to_owned(),
            |node| format!("no replica on {node}"),
        )
    };
    chosen.ok_or_else(|| format!("{id} has {}; see `ekiden service replicas {id}`", problem()))
}
