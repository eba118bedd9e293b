//! Lists, adopts and removes orphans: containers without an assignment.

use crate::context::Api;
use crate::transport::error::{Error, Missing};
use crate::transport::problem;
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::{IntoResponse as _, Response};
use cluster::dry_run::adoption::dry_run;
use cluster::{Adoption, AppId, Command, Event, InstanceId, Node, NodeId, Orphan, Rejected, State};
use control::SubmitError;
use futures::{StreamExt, stream};
use http::StatusCode;
use model::protocol::{AdoptableOrphan, OrphanResponse};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::timeout;
use wire::v3;

/// Number of agents queried concurrently.
const QUERY_CONCURRENCY: usize = 16;

/// Timeout for an agent's response.
const QUERY_TIMEOUT: Duration = Duration::from_secs(10);

/// `GET /v3/orphans`
pub(crate) async fn list(api: &Api) -> Result<Response, Error> {
    let state = api.state().await?;
    ok(&v3::OrphanList { orphans: state.nodes().flat_map(|it| render::orphans(it)).collect() })
}

/// `DELETE /v3/orphans/{orphan}`: stops and removes an orphan.
pub(crate) async fn remove(api: &Api, request: &Request) -> Result<Response, Error> {
    let instance = parse(&request.params.name)?;
    api.submit(request, Command::RemoveOrphans { instances: vec![instance] }).await?;
    tracing::info!(orphan = %instance, by = request.peer, "orphan marked for removal");
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// `GET /v3/orphans/adoption?id=`: queries the agents and performs a dry run.
pub(crate) async fn dry_run_adoption(api: &Api, request: &Request) -> Result<Response, Error> {
    let (reported, _) = plan_adoption(api, request).await?;
    ok(&reported)
}

/// `POST /v3/orphans/adoption?id=`: adopts each app separately, so that one rejection does not block the others.
pub(crate) async fn adopt(api: &Api, request: &Request) -> Result<Response, Error> {
    let (mut reported, all) = plan_adoption(api, request).await?;
    for ((app, adoptions), reported) in
        all.into_iter().zip(&mut reported.apps).filter(|(_, reported)| reported.refused.is_none())
    {
        match api.submit(request, Command::AdoptOrphans { app: app.clone(), adoptions }).await {
            Ok(applied) => {
                record_outcome(reported, &*api.state().await?, &app, &applied.events);
                tracing::info!(app = reported.id, n = reported.orphans.len(), by = request.peer, "orphans adopted");
            }
            Err(SubmitError::Rejected(why)) if !applies_to_all_apps(&why) => {
                reported.refused = Some(problem::problem(&why.into()));
            }
            Err(error) => return Err(error.into()),
        }
    }
    ok(&reported)
}

/// Replaces the prediction with what the adoption did. `started` counts the instances that are still to be launched.
fn record_outcome(reported: &mut v3::AdoptedApp, state: &State, id: &AppId, events: &[Event]) {
    let Some(app) = state.live_app(id) else { return };
    let is_stop = |it: &&Event| matches!(it, Event::InstanceStopping { instance } if instance.app == *id);
    let is_adopted = |it: &InstanceId| reported.orphans.contains(&it.to_string());
    let n_kept =
        state.instances_of(app).filter(|it| it.is_desired() && (it.is_running() || is_adopted(&it.id))).count();
    reported.stopped = events.iter().filter(is_stop).count() as u32;
    reported.instances = app.instance_count();
    reported.started = app.instance_count().saturating_sub(n_kept as u32);
}

/// Returns whether the rejection would apply to every app.
const fn applies_to_all_apps(why: &Rejected) -> bool {
    matches!(why, Rejected::NoToken | Rejected::Forbidden(_) | Rejected::FormatNotEnabled)
}

fn parse(name: &str) -> Result<InstanceId, Error> {
    name.parse().map_err(|_| Error::NotFound(Missing::Orphan, format!("There is no orphan '{}'", name.escape_debug())))
}

/// Returns the predicted result of adopting the requested orphans (default: all), and the adoptions by app.
async fn plan_adoption(api: &Api, request: &Request) -> Result<(v3::Adoption, BTreeMap<AppId, Vec<Adoption>>), Error> {
    let named: BTreeSet<InstanceId> = request.query.all("id").map(parse).collect::<Result<_, _>>()?;
    let state = api.state().await?;
    if let Some(instance) = named.iter().find(|id| !state.nodes().any(|it| it.orphans.contains_key(*id))) {
        return Err(Rejected::NoOrphan { instance: *instance }.into());
    }
    let is_meant = |id: &InstanceId| named.is_empty() || named.contains(id);
    let nodes = state.nodes().filter(|it| it.orphans.keys().any(is_meant)).map(|it| it.id().clone());
    let responses: Vec<_> = stream::iter(nodes.collect::<Vec<_>>())
        .map(async |node| (query_agent(api, &node).await, node))
        .buffer_unordered(QUERY_CONCURRENCY)
        .collect()
        .await;
    let mut silent: BTreeMap<NodeId, String> = BTreeMap::new();
    let mut known: BTreeMap<InstanceId, (NodeId, AdoptableOrphan)> = BTreeMap::new();
    for (response, node) in responses {
        match response {
            Ok(all) => known.extend(all.into_iter().map(|it| (it.seen.instance, (node.clone(), it)))),
            Err(reason) => drop(silent.insert(node, reason)),
        }
    }
    let is_there = |id: &InstanceId, (node, _): &(NodeId, AdoptableOrphan)| {
        let orphan = state.node(node).and_then(|it| it.orphans.get(id));
        is_meant(id) && orphan.is_some_and(|it| !it.pending_removal)
    };
    known.retain(|id, it| is_there(id, it));
    let all = state.nodes().flat_map(|node| node.orphans.iter().map(move |(id, it)| (node, id, it)));
    let left = all.filter(|(_, id, _)| is_meant(id) && !known.contains_key(*id));
    let left = left.map(|(node, id, it)| v3::SkippedOrphan {
        id: id.to_string(),
        node: node.id().to_string(),
        app: it.app.clone(),
        why: skip_reason(node, it, silent.get(node.id())),
    });
    let left = left.collect();
    let all = Adoption::by_app(known.into_values());
    let apps = all.iter().map(|(app, adoptions)| predict_adoption(api, &state, app, adoptions)).collect();
    Ok((v3::Adoption { apps, left }, all))
}

async fn query_agent(api: &Api, node: &NodeId) -> Result<Vec<AdoptableOrphan>, String> {
    let mut responses = api.control.remembered(node);
    let all = async {
        let mut all = Vec::new();
        while let Some(response) = responses.next().await {
            match response {
                OrphanResponse::Remembered(it) => all.push(*it),
                OrphanResponse::End => break,
                OrphanResponse::Failed { reason } => return Err(reason),
            }
        }
        Ok(all)
    };
    let silence = || format!("its agent did not respond within {} s", QUERY_TIMEOUT.as_secs());
    timeout(QUERY_TIMEOUT, all).await.unwrap_or_else(|_| Err(silence()))
}

fn skip_reason(node: &Node, orphan: &Orphan, silence: Option<&String>) -> String {
    match silence {
        _ if orphan.pending_removal => "it is being removed".to_owned(),
        _ if !orphan.running => "it has exited".to_owned(),
        _ if node.is_lost() => "its node is lost; adopt it when the node reconnects".to_owned(),
        Some(reason) => reason.clone(),
        None => "the agent has no definition for it; deploy the app from its file, then remove the orphan".to_owned(),
    }
}

fn predict_adoption(api: &Api, state: &State, app: &AppId, adoptions: &[Adoption]) -> v3::AdoptedApp {
    let newest = adoptions.iter().max_by_key(|it| it.version);
    let orphans = adoptions.iter().flat_map(|it| &it.orphans).map(|it| it.seen.instance.to_string()).collect();
    let reported = v3::AdoptedApp {
        id: app.to_string(),
        orphans,
        image: newest.and_then(|it| render::image(&it.spec.run)).unwrap_or_default().to_owned(),
        ..v3::AdoptedApp::default()
    };
    match dry_run(state, app, adoptions.to_vec(), api.control.moment()) {
        Ok(it) => v3::AdoptedApp {
            returns: it.recreates_app,
            instances: it.instances,
            started: it.started,
            stopped: it.stopped,
            ..reported
        },
        Err(why) => v3::AdoptedApp { refused: Some(problem::problem(&why.into())), ..reported },
    }
}
