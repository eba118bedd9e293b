//! Posts deployments to Grafana as annotations, so that charts show what changed.
//!
//! The leader posts one annotation per finished deployment. It spans the deployment's duration and has the tags that
//! the dashboards in `deploy/grafana` use.

use crate::runner::{RunsOn, Task};
use bytes::Bytes;
use cluster::{Deployment, Event};
use control::{ControlPlane, EventItem, Freshness};
use futures::StreamExt;
use http::{HeaderValue, Method, Uri, header};
use http_body_util::Full;
use http_client::tls::Trust;
use http_client::{Client, Proxies};
use link::causes::with_causes;
use serde_json::{Value, json};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use wire::v3;

/// Request timeout. Failed annotations are not retried.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of app tags per annotation.
const APPS_MAX: usize = 20;

/// Grafana connection settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Grafana {
    /// The base URL, such as `http://grafana.example:3000`.
    pub url: String,
    /// The token of a service account that may write annotations.
    pub token: Option<String>,
    /// The CA file for `https`. Defaults to the system's trust store.
    pub ca: Option<PathBuf>,
}

pub struct Annotator {
    control: Arc<dyn ControlPlane>,
    grafana: Grafana,
    client: Client,
    /// The last request failed, which has been logged.
    is_failing: bool,
}

impl Task for Annotator {
    // A follower subscribes too, so that it misses no deployment when it becomes the leader.
    const RUNS_ON: RunsOn = RunsOn::EveryServer;
    const INTERVAL: Duration = Duration::from_secs(1);

    /// Follows the event stream until a leadership change ends it.
    async fn run(&mut self) {
        let mut items = self.control.events(None);
        while let Some(EventItem::Batch(batch)) = items.next().await {
            for event in &batch.events {
                if let Event::DeploymentEnded { deployment } = event
                    && self.control.leader_term().is_some()
                {
                    self.annotate(deployment).await;
                }
            }
        }
    }
}

impl Annotator {
    /// Logs an error and returns `None` if the TLS settings are unusable.
    pub fn new(control: Arc<dyn ControlPlane>, grafana: Grafana) -> Option<Self> {
        let trust = grafana.ca.clone().map_or(Trust::System, Trust::File);
        let client = Client::new(Proxies::from_env(), REQUEST_TIMEOUT, &trust, grafana.url.starts_with("https:"));
        let client = client.inspect_err(|why| tracing::error!(why, "Grafana annotations are disabled")).ok()?;
        Some(Self { control, grafana, client, is_failing: false })
    }

    async fn annotate(&mut self, deployment: &Deployment) {
        let Some(annotation) = self.annotation(deployment).await else { return };
        let result = self.post(&annotation).await;
        if let (Err(why), false) = (&result, self.is_failing) {
            tracing::warn!(
                url = self.grafana.url,
                why,
                "cannot post annotations to Grafana; further failures are not logged until one succeeds"
            );
        }
        self.is_failing = result.is_err();
    }

    async fn post(&self, annotation: &Value) -> Result<(), String> {
        let request = request(&self.grafana, annotation).ok_or("invalid URL or token")?;
        match timeout(REQUEST_TIMEOUT, self.client.request(request)).await {
            Ok(Ok(response)) if response.status().is_success() => Ok(()),
            Ok(Ok(response)) => Err(format!("it responded with {}", response.status())),
            Ok(Err(error)) => Err(with_causes(&error)),
            Err(_) => Err(format!("no response within {} s", REQUEST_TIMEOUT.as_secs())),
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
fn request(grafana: &Grafana, annotation: &Value) -> Option<http::Request<Full<Bytes>>> {
    let mut request = http::Request::new(Full::from(annotation.to_string()));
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
