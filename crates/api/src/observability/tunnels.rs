//! Forwarded ports, file copies and the input of jobs. They are recorded and relayed as [`super::exec`] sessions are.

use super::exec::{self, Session};
use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::request::Request;
use axum::response::Response;
use cluster::{Instance, State};
use model::protocol::{TunnelQuery, TunnelTarget, is_container_name};
use model::{AppSpec, Network};
use wire::shell::shell_quote;

/// Linux's `PATH_MAX`.
const PATH_BYTES_MAX: usize = 4096;

/// `GET /v3/instances/{instance}/port-forward?port=`
pub(crate) async fn port_forward(api: &Api, request: &Request) -> Result<Response, Error> {
    let state = api.state().await?;
    let instance = exec::allowed_instance(&state, request)?;
    let assignment = state.assignment(instance);
    let spec: &AppSpec = assignment.spec.as_ref().ok_or(cluster::Rejected::NotRunning { instance: instance.id })?;
    let port = match request.query.first("port") {
        Some(text) => text.parse().ok().filter(|port| *port > 0),
        None => spec.port_inside(0, &assignment.ports),
    };
    let port = port.ok_or_else(|| {
        Error::Argument("parameter 'port' must be a number from 1 to 65535, unless the app declares a port".to_owned())
    })?;
    let target = TunnelTarget::Port { port, is_host_network: spec.run.network == Network::Host };
    open(api, request, &state, instance, target).await
}

/// `GET /v3/instances/{instance}/download?path=&container=`
pub(crate) async fn download(api: &Api, request: &Request) -> Result<Response, Error> {
    let state = api.state().await?;
    let instance = exec::allowed_instance(&state, request)?;
    open(api, request, &state, instance, TunnelTarget::Download { path: path(request)? }).await
}

/// `GET /v3/instances/{instance}/upload?path=&name=&container=`
pub(crate) async fn upload(api: &Api, request: &Request) -> Result<Response, Error> {
    let state = api.state().await?;
    let instance = exec::allowed_instance(&state, request)?;
    let name = request.query.first("name");
    if name.is_some_and(|name| matches!(name, "" | "." | "..") || name.contains(['/', '\0'])) {
        return Err(Error::Argument("parameter 'name' must be a file name".to_owned()));
    }
    let target = TunnelTarget::Upload { path: path(request)?, name: name.map(str::to_owned) };
    open(api, request, &state, instance, target).await
}

/// `GET /v3/instances/{instance}/attach`
pub(crate) async fn attach(api: &Api, request: &Request) -> Result<Response, Error> {
    let state = api.state().await?;
    let instance = exec::named_instance(&state, request)?;
    let spec = state.spec_of(instance).filter(|spec| spec.policy.is_job() && spec.policy.settings.job_stdin());
    let spec = spec.ok_or_else(|| Error::NoTunnel(format!("{} is not a job that waits for input", instance.app)))?;
    let node = &instance.node;
    if !state.node(node).is_some_and(|node| node.description.attaches_to_jobs()) {
        return Err(Error::NoTunnel(format!("the agent on {node} is too old to pass input to a job; upgrade it")));
    }
    open(api, request, &state, instance, TunnelTarget::Stdin { is_terminal: spec.run.tty }).await
}

fn path(request: &Request) -> Result<String, Error> {
    let is_valid = |path: &&str| path.starts_with('/') && path.len() < PATH_BYTES_MAX && !path.contains('\0');
    let path = request.query.first("path").filter(is_valid).map(str::to_owned);
    path.ok_or_else(|| Error::Argument("parameter 'path' must be an absolute path in the container".to_owned()))
}

async fn open(
    api: &Api,
    request: &Request,
    state: &State,
    instance: &Instance,
    target: TunnelTarget,
) -> Result<Response, Error> {
    let container = request.query.first("container").unwrap_or_default().to_owned();
    if !is_container_name(&container) {
        return Err(Error::Argument(
            "parameter 'container' must be the name of one of the pod's containers".to_owned(),
        ));
    }
    let node = &instance.node;
    if !state.node(node).is_some_and(|node| node.description.opens_tunnels()) {
        return Err(Error::NoTunnel(format!(
            "the agent on {node} is too old to forward ports or copy files; upgrade it"
        )));
    }
    let record = match &target {
        TunnelTarget::Port { port, .. } => format!("ekiden port-forward {} {port}", instance.app),
        TunnelTarget::Stdin { .. } => model::protocol::ATTACH_COMMAND.to_owned(),
        TunnelTarget::Build { .. } => model::protocol::BUILD_COMMAND.to_owned(),
        TunnelTarget::Download { path } => format!("ekiden cp from {}", shell_quote(path)),
        TunnelTarget::Upload { path, .. } => format!("ekiden cp to {}", shell_quote(path)),
    };
    let session = Session::Tunnel(TunnelQuery { instance: instance.id, container, target });
    exec::start(api, request, instance, session, record).await
}
