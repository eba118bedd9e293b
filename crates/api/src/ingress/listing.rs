//! `GET /v3/routes`: lists apps' routes.

use super::warnings::Warnings;
use super::{problems, traefik, traffic};
use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::Response;
use cluster::state::routes::RouteSource;
use cluster::{App, AppId, PathId, State, routing_table};
use control::GatewayActivity;
use model::gateway::{Route, Tls};
use std::collections::BTreeMap;
use wire::v3;

pub(super) async fn list(api: &Api, request: &Request) -> Result<Response, Error> {
    let query = &request.query;
    let path = |text: &str| PathId::parse(text).map_err(|it| Error::Bad(format!("invalid 'app' parameter: {it}")));
    let mut paths = query.all("app").map(path).collect::<Result<Vec<_>, _>>()?;
    if paths.is_empty() {
        paths.push(PathId::root());
    }
    let state = api.state().await?;
    let apps = paths.iter().flat_map(|it| state.app(&it.as_app()).into_iter().chain(state.apps_in(it)));
    let apps: BTreeMap<&AppId, &App> = apps.map(|it| (&it.id, &**it)).collect();
    match query.first("format") {
        None => {
            let uses_tls = |route: &Route| matches!(route, Route::Http(it) if it.tls.needs_certificate());
            let has_tls = apps.values().any(|it| state.routes_of(it).iter().any(uses_tls));
            let certificates = if has_tls { api.control.certificates(&PathId::root()).await? } else { Vec::new() };
            ok(&render(&state, apps.into_values(), &api.control.gateway_activity(), &certificates))
        }
        Some("traefik") => ok(&traefik::configuration(&state, apps.into_values(), query.first("certResolver"))),
        Some(_) => Err(Error::Bad("the 'format' parameter must be 'traefik' or omitted".to_owned())),
    }
}

fn render<'a>(
    state: &State,
    apps: impl Iterator<Item = &'a App>,
    activity: &GatewayActivity,
    certificates: &[v3::Certificate],
) -> v3::RouteList {
    let warnings = Warnings::new(state, activity, certificates);
    let (edge, are_edges_down) = (state.edge(), problems::are_edges_down(state, activity));
    let mut list = v3::RouteList::default();
    for app in apps {
        // This is where users check their marathon-lb labels before they start an edge.
        let messages =
            if state.has_edge() { problems::of(state, app, are_edges_down) } else { state.route_problems(app, true) };
        list.problems.extend(messages.into_iter().map(|message| v3::RouteProblem { app: app.id.to_string(), message }));
        let mut endpoints = None;
        for &(source, ref route) in &state.effective_routes(app) {
            let http = if let Route::Http(it) = route { Some(it) } else { None };
            let (tls, secret) = match http.map(|it| &it.tls) {
                None | Some(Tls::Off) => ("off", None),
                Some(Tls::Passthrough) => ("passthrough", None),
                Some(Tls::Auto) => ("auto", None),
                Some(Tls::Secret(path)) => ("secret", Some(path.to_string())),
            };
            let counters = activity.traffic.get(&(app.id.clone(), route.name()));
            list.routes.push(v3::Route {
                name: route.name(),
                url: edge.url(route),
                app: app.id.to_string(),
                source: if source == RouteSource::Ingress { "ingress" } else { "marathon-lb" }.to_owned(),
                host: http.map(|it| it.host.clone()),
                tls: tls.to_owned(),
                secret,
                options: route.options().map(super::option_summary::describe).unwrap_or_default(),
                maintenance: route.options().is_some_and(|it| it.maintenance.is_some()),
                endpoints: *endpoints.get_or_insert_with(|| routing_table::endpoints(state, app).len() as u32),
                warning: warnings.of(route),
                traffic: counters.map(|it| traffic::summarize(it, activity.window_ms)).unwrap_or_default(),
            });
        }
    }
    list
}
