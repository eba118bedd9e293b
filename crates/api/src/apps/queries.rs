//! `GET /v2/apps…`: apps and their running instances.

use super::selector::Selector;
use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::request::{Query, Request};
use crate::transport::response::is_visible;
use crate::transport::response::{app_of, ok};
use axum::response::Response;
use cluster::{App, State};
use render::{Embed, app_info};
use render::{Piece, separated};
use std::sync::Arc;
use wire::v2;

/// `GET /v2/apps?cmd=&id=&label=&embed=`
pub(crate) async fn list(api: &Api, request: &Request) -> Result<Response, Error> {
    let filter = Filter::read(&request.query)?;
    let state = api.state().await?;
    let apps = live_apps(&state).filter(|it| filter.matches(it));
    let pieces = list_of("{\"apps\":[", apps, "]}");
    list_response(api, request, pieces, state).await
}

/// `GET /v2/apps/{id}`
pub(crate) async fn get(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = request.app()?;
    let asked = embed(&request.query);
    let embed = Embed { tasks: true, last_task_failure: true, ..asked };
    let state = api.state().await?;
    let app = app_of(&state, &id)?;
    ok(&v2::AppSingle { app: app_info(&state, app, embed, api.control.moment()) })
}

/// `GET /v2/apps/{group}/*`
pub(crate) async fn list_below(api: &Api, request: &Request) -> Result<Response, Error> {
    let state = api.state().await?;
    let pieces = list_of("{\"*\":[", apps_below(&state, &request.params.path), "]}");
    list_response(api, request, pieces, state).await
}

/// Responds with a list of apps, always embedding counts and deployments.
async fn list_response(api: &Api, request: &Request, pieces: Vec<Piece>, state: Arc<State>) -> Result<Response, Error> {
    let embed = Embed { counts: true, deployments: true, ..embed(&request.query) };
    Ok(api.definitions.respond(pieces, state, embed, api.control.moment()).await)
}

/// Returns a list of apps between the JSON fragments `before` and `behind`.
pub(crate) fn list_of<'a>(
    before: &'static str,
    apps: impl Iterator<Item = &'a Arc<App>>,
    behind: &'static str,
) -> Vec<Piece> {
    let apps = separated(apps.map(|it| Piece::App(Arc::clone(it))));
    [Piece::literal(before)].into_iter().chain(apps).chain([Piece::literal(behind)]).collect()
}

/// Returns the user-visible apps, sorted by ID. Pods are excluded.
pub(crate) fn live_apps(state: &State) -> impl Iterator<Item = &Arc<App>> {
    state.apps().filter(|it| is_visible(it))
}

/// Returns the apps in a group, at any depth.
pub(crate) fn apps_below<'a>(state: &'a State, group: &str) -> impl Iterator<Item = &'a Arc<App>> + use<'a> {
    let prefix = if group.is_empty() { "/".to_owned() } else { format!("/{group}/") };
    live_apps(state).filter(move |it| it.id.as_str().starts_with(&prefix))
}

/// Parses the `embed` parameters. Unknown values are ignored, as in Marathon.
fn embed(query: &Query) -> Embed {
    let words = query.all("embed");
    embed_of(words.map(|it| ["group.apps.", "apps.", "app."].iter().find_map(|of| it.strip_prefix(of)).unwrap_or(it)))
}

/// Parses `embed` values whose prefix has been removed.
pub(crate) fn embed_of<'a>(words: impl Iterator<Item = &'a str>) -> Embed {
    let mut embed = Embed::default();
    for word in words {
        match word {
            "count" | "counts" => embed.counts = true,
            "deployments" => embed.deployments = true,
            "tasks" => (embed.tasks, embed.deployments) = (true, true),
            "failures" => (embed.tasks, embed.deployments, embed.last_task_failure) = (true, true, true),
            "lastTaskFailure" => embed.last_task_failure = true,
            "readiness" => embed.readiness = true,
            "taskStats" => embed.task_stats = true,
            _ => {}
        }
    }
    embed
}

/// The filter parameters of an app list.
struct Filter {
    id: Option<String>,
    cmd: Option<String>,
    labels: Selector,
}

impl Filter {
    fn read(query: &Query) -> Result<Self, Error> {
        let non_empty = |name| query.first(name).filter(|it| !it.is_empty());
        Ok(Self {
            id: non_empty("id").map(str::to_lowercase),
            cmd: non_empty("cmd").map(str::to_lowercase),
            labels: non_empty("label").map_or(Ok(Selector::default()), Selector::parse)?,
        })
    }

    fn matches(&self, app: &App) -> bool {
        let spec = &app.current.spec;
        self.id.as_ref().is_none_or(|it| app.id.as_str().contains(it.as_str()))
            && self.cmd.as_ref().is_none_or(|wanted| {
                spec.run.cmd.as_ref().is_some_and(|it| it.to_lowercase().contains(wanted.as_str()))
            })
            && self.labels.matches(|name| spec.policy.marathon_label(name))
    }
}
