//! The test harness: an API over a fake control plane, with one-line requests.

use crate::shared::metrics::HttpMetrics;
use crate::testing::FakeControlPlane;
use crate::{Api, Config};
use axum::Router;
use axum::body::Body;
use cluster::{Command, Principal, Settings};
use http::response::Parts;
use http::{HeaderMap, Request};
use http_body_util::BodyExt;
use model::operation::OperationChange;
use prometheus::Registry;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

/// An API and its control plane.
pub(crate) struct TestApi {
    pub(crate) fake: FakeControlPlane,
    pub(crate) router: Router,
    pub(crate) shutdown: CancellationToken,
}

/// A fully read response.
#[derive(Debug)]
pub(crate) struct TestResponse {
    pub(crate) status: u16,
    pub(crate) headers: HeaderMap,
    pub(crate) text: String,
}

impl TestResponse {
    /// Returns the body as JSON, or `null` if it is not JSON.
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.text).unwrap_or(Value::Null)
    }

    /// Returns a header's value, or an empty string.
    pub(crate) fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", |it| it.to_str().unwrap())
    }
}

impl TestApi {
    /// Creates a cluster of two nodes.
    pub(crate) fn new() -> Self {
        let fake = FakeControlPlane::new();
        fake.add_node("n1", 4, 4096);
        fake.add_node("n2", 4, 4096);
        Self::with(fake, Config::default())
    }

    /// Creates a cluster of two nodes with a default image for plain commands.
    pub(crate) fn with_commands() -> Self {
        let world = Self::new();
        let settings = Settings { command_image: "alpine:3".to_owned(), ..world.fake.state().settings().clone() };
        world.fake.apply(Principal::Leader, Command::Configure { settings }).unwrap();
        world
    }

    /// Creates an API with this control plane and configuration.
    pub(crate) fn with(fake: FakeControlPlane, config: Config) -> Self {
        let shutdown = CancellationToken::new();
        let metrics = HttpMetrics::register(&Registry::new()).unwrap();
        let router = Api::new(fake.clone(), config, metrics, shutdown.clone()).router();
        Self { fake, router, shutdown }
    }

    /// Sends a request such as `GET /v2/apps`, with an optional JSON body.
    pub(crate) async fn call(&self, line: &str, body: impl Into<Value>) -> TestResponse {
        let body = body.into();
        let text = if body.is_null() { String::new() } else { body.to_string() };
        self.send(line, &[("content-type", "application/json")], text).await
    }

    /// Sends a request without a body and returns the response's headers and bytes.
    pub(crate) async fn bytes(&self, line: &str, headers: &[(&str, &str)]) -> (HeaderMap, Vec<u8>) {
        let (parts, body) = self.exchange(line, headers, Body::empty()).await;
        (parts.headers, body)
    }

    /// Sends a request without a body and returns only the status and headers.
    pub(crate) async fn head(&self, line: &str, headers: &[(&str, &str)]) -> (u16, HeaderMap) {
        let response = self.router.clone().oneshot(request(line, headers, Body::empty())).await.unwrap();
        (response.status().as_u16(), response.headers().clone())
    }

    /// Sends a request with these headers.
    pub(crate) async fn send(&self, line: &str, headers: &[(&str, &str)], body: impl Into<Body>) -> TestResponse {
        let (parts, body) = self.exchange(line, headers, body.into()).await;
        let text = String::from_utf8(body).unwrap();
        super::raml::check_response(line, parts.status.as_u16(), &text);
        TestResponse { status: parts.status.as_u16(), headers: parts.headers, text }
    }

    /// Sends a request and returns the response without validating it.
    pub(crate) async fn raw(&self, line: &str, headers: &[(&str, &str)], body: String) -> (u16, HeaderMap, Vec<u8>) {
        let (parts, body) = self.exchange(line, headers, body.into()).await;
        (parts.status.as_u16(), parts.headers, body)
    }

    async fn exchange(&self, line: &str, headers: &[(&str, &str)], body: Body) -> (Parts, Vec<u8>) {
        let response = self.router.clone().oneshot(request(line, headers, body)).await.unwrap();
        let (parts, body) = response.into_parts();
        (parts, body.collect().await.unwrap().to_bytes().to_vec())
    }

    /// Posts an app and waits for the cluster to converge.
    pub(crate) async fn run(&self, app: Value) {
        let response = self.call("POST /v2/apps", app).await;
        assert_eq!(response.status, 201, "{}", response.text);
        self.fake.settle();
    }

    /// Requests a snapshot, which the fake agent stores at once, and confirms it as the leader's task would.
    pub(crate) async fn take_snapshot(&self, body: Value) -> TestResponse {
        let response = self.call("POST /v3/data", body).await;
        if let Some(id) = response.json()["operation"].as_str().map(|id| id.parse().unwrap()) {
            for change in [OperationChange::Stored(id), OperationChange::Finish { id, failure: None }] {
                self.fake.apply(Principal::Leader, Command::ChangeOperation { change: Box::new(change) }).unwrap();
            }
        }
        response
    }

    /// Returns an app's task IDs.
    pub(crate) async fn tasks(&self, app: &str) -> Vec<String> {
        let response = self.call(&format!("GET /v2/apps{app}/tasks"), Value::Null).await.json();
        response["tasks"].as_array().unwrap().iter().map(|it| it["id"].as_str().unwrap().to_owned()).collect()
    }
}

fn request(line: &str, headers: &[(&str, &str)], body: Body) -> Request<Body> {
    let (method, uri) = line.split_once(' ').unwrap();
    let mut request = Request::builder().method(method).uri(uri).header("host", "ekiden:8080");
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    request.body(body).unwrap()
}

/// Returns a small app on the bridge network with a health check.
pub(crate) fn app(id: &str, instances: u32) -> Value {
    json!({
        "id": id,
        "instances": instances,
        "cpus": 0.1,
        "mem": 32,
        "container": {
            "docker": { "image": "nginx:1.25" },
            "portMappings": [{ "containerPort": 80, "name": "web" }],
        },
        "networks": [{ "mode": "container/bridge" }],
        "healthChecks": [{ "path": "/health" }],
    })
}
