//! Lists and kills tasks.

use super::queries::{apps_below, live_apps};
use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::response::{app_of, deployment_result, ok};
use axum::body::Body;
use axum::response::Response;
use cluster::{App, Command, Instance, InstanceId, Rejected, State};
use control::SubmitError;
use http::{HeaderValue, StatusCode, header};
use render::{Embed, is_listed, parse_task_id, task, task_state};
use render::{Piece, separated};
use std::fmt::Write;
use std::sync::Arc;
use wire::v2;

/// `GET /v2/tasks?status=`
pub(crate) async fn list(api: &Api, request: &Request) -> Result<Response, Error> {
    let mut states = Vec::new();
    for word in request.query.all("status") {
        states.push(match word {
            "running" => "TASK_RUNNING",
            "staging" => "TASK_STAGING",
            other => {
                return Err(Error::Argument(format!("parameter 'status' must be running or staging, got '{other}'")));
            }
        });
    }
    let state = api.state().await?;
    let chosen = select(&state, live_apps(&state).map(AsRef::as_ref), |it| {
        states.is_empty() || states.contains(&task_state(&state, it))
    });
    render(api, request, &state, chosen).await
}

/// `GET /v2/apps/{id}/tasks`
pub(crate) async fn list_for_app(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = request.app()?;
    let state = api.state().await?;
    let chosen = select(&state, [app_of(&state, &id)?].into_iter(), |_| true);
    render(api, request, &state, chosen).await
}

/// `GET /v2/apps/{group}/*/tasks`
pub(crate) async fn list_for_group(api: &Api, request: &Request) -> Result<Response, Error> {
    let state = api.state().await?;
    let apps = apps_below(&state, &request.params.path).map(AsRef::as_ref);
    let chosen = select(&state, apps, |_| true);
    render(api, request, &state, chosen).await
}

/// An app and its selected instances.
type Selection<'a> = (&'a App, Vec<&'a Arc<Instance>>);

fn select<'a>(
    state: &'a State,
    apps: impl Iterator<Item = &'a App>,
    takes: impl Fn(&Instance) -> bool,
) -> Vec<Selection<'a>> {
    let of = |app: &'a App| state.instances_of(app).filter(|it| is_listed(it) && takes(it)).collect();
    apps.map(|it| (it, of(it))).collect()
}

/// Renders JSON, or the plain text that legacy load balancer scripts read.
async fn render(
    api: &Api,
    request: &Request,
    state: &Arc<State>,
    chosen: Vec<Selection<'_>>,
) -> Result<Response, Error> {
    if request.prefers_text() {
        let mut text = String::new();
        for (app, instances) in &chosen {
            write_lines(&mut text, state, app, instances);
        }
        let mut response = Response::new(Body::from(text));
        response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("text/plain"));
        return Ok(response);
    }
    if !request.accepts("application/json") {
        return Err(Error::NotAcceptable);
    }
    let tasks = chosen.into_iter().flat_map(|(_, instances)| instances).map(|it| Piece::Task(Arc::clone(it)));
    let pieces = [Piece::literal("{\"tasks\":[")].into_iter().chain(separated(tasks)).chain([Piece::literal("]}")]);
    Ok(api.definitions.respond(pieces.collect(), Arc::clone(state), Embed::default(), api.control.moment()).await)
}

/// Writes one `app_id<TAB>service port<TAB>host:port…` line per port. An app without ports gets one line with its
/// hosts.
fn write_lines(text: &mut String, state: &State, app: &App, instances: &[&Arc<Instance>]) {
    let name = app.id.joined("_");
    let hosts = |of: &Instance| state.node(&of.node).map_or(of.node.to_string(), |it| it.description.address.clone());
    let ports = &app.current.spec.run.ports;
    if ports.is_empty() {
        let _ = write!(text, "{name}\t \t");
        for it in instances {
            let _ = write!(text, "{}\t", hosts(it));
        }
        text.push('\n');
    }
    for (n, port) in ports.iter().enumerate() {
        let _ = write!(text, "{name}\t{}\t", port.service_port);
        for it in instances {
            if let Some(number) = app.current.spec.host_port(n, &it.ports) {
                let _ = write!(text, "{}:{number}\t", hosts(it));
            }
        }
        text.push('\n');
    }
}

/// `DELETE /v2/apps/{id}/tasks?host=&scale=&force=&wipe=`
pub(crate) async fn delete_for_app(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = request.app()?;
    let kill = KillOptions::parse(request)?;
    let host = request.query.first("host").filter(|it| !matches!(*it, "" | "*"));
    let state = api.state().await?;
    let app = app_of(&state, &id)?;
    let there = |it: &Instance| {
        host.is_none_or(|host| {
            it.node.as_str() == host || state.node(&it.node).is_some_and(|it| it.description.address == host)
        })
    };
    let chosen = state.instances_of(app).filter(|it| it.is_desired() && there(it));
    let chosen: Vec<&Instance> = chosen.map(AsRef::as_ref).collect();
    kill.execute(api, request, &state, &chosen).await
}

/// `DELETE /v2/apps/{id}/tasks/{task}?scale=&force=&wipe=`
pub(crate) async fn delete_one(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = request.app()?;
    let kill = KillOptions::parse(request)?;
    let name = &request.params.name;
    let (_, instance) = parse_task_id(name).map_err(Error::Bad)?;
    let state = api.state().await?;
    app_of(&state, &id)?;
    let instance = state.instance(instance).filter(|it| it.app == id && is_listed(it));
    let instance = instance.ok_or_else(|| Error::no_task(name))?;
    if kill.scale {
        return kill.execute(api, request, &state, &[instance]).await;
    }
    kill.submit(api, request, vec![instance.id]).await?;
    ok(&v2::TaskSingle { task: task(&state, instance) })
}

/// `POST /v2/tasks/delete?scale=&force=&wipe=`
pub(crate) async fn delete(api: &Api, request: &Request) -> Result<Response, Error> {
    let kill = KillOptions::parse(request)?;
    let body = request.object()?;
    let ids = wire::parse::task_ids(&body)?;
    let mut instances = Vec::new();
    for id in &ids {
        let (path, instance) = parse_task_id(id).map_err(Error::Bad)?;
        instances.push((path, instance));
    }
    let state = api.state().await?;
    let chosen = instances.iter().filter_map(|(path, id)| {
        let found = state.instance(*id).filter(|it| !belongs_to_pod(&state, it))?;
        (found.app.joined("_") == *path && is_listed(found)).then_some(found.as_ref())
    });
    let chosen: Vec<&Instance> = chosen.collect();
    kill.execute(api, request, &state, &chosen).await
}

/// Returns whether the instance belongs to a pod. Those are not tasks and are killed through `/v2/pods`.
fn belongs_to_pod(state: &State, instance: &Instance) -> bool {
    state.app(&instance.app).is_some_and(|it| it.current.spec.run.pod.is_some())
}

struct KillOptions {
    scale: bool,
    force: bool,
    wipe: bool,
}

impl KillOptions {
    /// Parses the query. `wipe` also destroys the volumes of resident instances.
    fn parse(request: &Request) -> Result<Self, Error> {
        let scale = request.query.flag("scale", false)?;
        let force = request.query.flag("force", false)?;
        let wipe = request.query.flag("wipe", false)?;
        if scale && wipe {
            return Err(Error::Bad("You cannot use scale and wipe at the same time.".to_owned()));
        }
        Ok(Self { scale, force, wipe })
    }

    /// Kills the instances. Returns them, or with `scale`, the deployment that scales the apps down.
    async fn execute(
        &self,
        api: &Api,
        request: &Request,
        state: &State,
        chosen: &[&Instance],
    ) -> Result<Response, Error> {
        let ids: Vec<InstanceId> = chosen.iter().map(|it| it.id).collect();
        let applied = self.submit(api, request, ids).await?;
        match applied {
            Some(applied) if self.scale => Ok(deployment_result(StatusCode::OK, &applied)),
            _ => ok(&v2::TaskList { tasks: chosen.iter().map(|it| task(state, it)).collect() }),
        }
    }

    /// Submits the kill command. Succeeds if there is nothing to kill.
    async fn submit(
        &self,
        api: &Api,
        request: &Request,
        instances: Vec<InstanceId>,
    ) -> Result<Option<cluster::Applied>, Error> {
        if instances.is_empty() {
            return Ok(None);
        }
        let command = Command::Kill { instances, scale: self.scale, force: self.force, wipe: self.wipe };
        match api.submit(request, command).await {
            Err(SubmitError::Rejected(Rejected::NoChange)) => Ok(None),
            outcome => Ok(Some(outcome?)),
        }
    }
}
