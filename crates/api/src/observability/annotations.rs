//! Posts deployments to Grafana as annotations, so that charts show what changed.
//!
//! The leader posts one annotation per finished deployment. It spans the deployment's duration and has the tags that
//! the dashboards in `deploy/grafana` use.

use crate::context::{Api, Grafana};
use bytes::Bytes;
use cluster::{Deployment, Event};
use control::{EventItem, Freshness};
use futures::StreamExt;
use http::{HeaderValue, Method, Uri, header};
use http_body_util::Full;
use http_client::tls::Trust;
use http_client::{Client, Proxies};
use link::causes::with_causes;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::time::{sleep, timeout};
use wire::{render, v3};

/// Request timeout. Failed annotations are not retried.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// Delay before resubscribing after a leadership change ends the event stream.
const RESUBSCRIBE_DELAY: Duration = Duration::from_secs(1);
/// Maximum number of app tags per annotation.
const APPS_MAX: usize = 20;

impl Api {
    /// Posts annotations until the API shuts down, if Grafana is configured.
    pub async fn run_annotator(self) {
        let Some(grafana) = self.config.grafana.clone() else { return };
        let trust = grafana.ca.clone().map_or(Trust::System, Trust::File);
        let client = match Client::new(Proxies::from_env(), REQUEST_TIMEOUT, &trust, grafana.url.starts_with("https:"))
        {
            Ok(client) => client,
            Err(why) => return tracing::error!(why, "Grafana annotations are disabled"),
        };
        let mut is_failing = false;
        loop {
            let mut items = self.control.events(None);
            loop {
                let item = tokio::select! {
                    () = self.shutdown.cancelled() => return,
                    item = items.next() => item,
                };
                let Some(EventItem::Batch(batch)) = item else { break };
                let ended = batch.events.iter().filter_map(|it| match it {
                    Event::DeploymentEnded { deployment } => Some(deployment),
                    _ => None,
                });
                // Every server sees the event, but only the leader posts.
                for deployment in ended.filter(|_| self.control.leadership().leading) {
                    let Some(mark) = self.annotation(deployment).await else { continue };
                    let sent = request(&grafana, &mark).map(|it| timeout(REQUEST_TIMEOUT, client.request(it)));
                    let failure = match sent {
                        None => Some("invalid URL or token".to_owned()),
                        Some(sent) => match sent.await {
                            Ok(Ok(response)) if response.status().is_success() => None,
                            Ok(Ok(response)) => Some(format!("it responded with {}", response.status())),
                            Ok(Err(error)) => Some(with_causes(&error)),
                            Err(_) => Some(format!("no response within {} s", REQUEST_TIMEOUT.as_secs())),
                        },
                    };
                    if let (Some(why), false) = (&failure, is_failing) {
                        tracing::warn!(
                            url = grafana.url,
                            why,
                            "cannot post annotations to Grafana; further failures are not logged until one succeeds"
                        );
                    }
                    is_failing = failure.is_some();
                }
            }
            sleep(RESUBSCRIBE_DELAY).await;
        }
    }

    async fn annotation(&self, it: &Deployment) -> Option<Value> {
        let state = self.control.view(Freshness::Local).await.ok()?;
        let reported = render::deployment_report(&state, it, self.control.moment());
        let apps = it.changes.keys().take(APPS_MAX).map(ToString::to_string);
        let tags: Vec<String> = ["ekiden".to_owned(), reported.status.clone()].into_iter().chain(apps).collect();
        Some(json!({ "time": it.version.0, "timeEnd": it.ended_at?.0, "tags": tags, "text": text(&reported) }))
    }
}

/// Returns the annotation text: changes, outcome, requester and commit.
fn text(it: &v3::Deployment) -> String {
    let changes = it.changes.iter().take(APPS_MAX).map(|it| format!("{} {}", it.action, it.app));
    let from = &it.provenance;
    let by = from.requested_by.name.as_deref().or(from.requested_by.address.as_deref()).map(|it| format!("by {it}"));
    let commit = from.git.as_ref().and_then(|it| it.sha.as_deref()).map(|it| format!("commit {it}"));
    let facts = [Some(it.status.clone()), by, commit, from.comment.clone()].into_iter().flatten();
    format!("{}: {}", changes.collect::<Vec<_>>().join(", "), facts.collect::<Vec<_>>().join(", "))
}

/// Builds Grafana's `POST /api/annotations` request.
fn request(grafana: &Grafana, mark: &Value) -> Option<http::Request<Full<Bytes>>> {
    let mut request = http::Request::new(Full::from(mark.to_string()));
    *request.method_mut() = Method::POST;
    *request.uri_mut() = format!("{}/api/annotations", grafana.url.trim_end_matches('/')).parse::<Uri>().ok()?;
    request.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    if let Some(token) = &grafana.token {
        let mut value = HeaderValue::from_str(&format!("Bearer {token}")).ok()?;
        value.set_sensitive(true);
        request.headers_mut().insert(header::AUTHORIZATION, value);
    }
    Some(request)
}
