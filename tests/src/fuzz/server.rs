//! API fuzz targets, run against an in-process server with an in-memory control plane and a paused clock.

use super::history::check;
use api::shared::metrics::HttpMetrics;
use api::testing::FakeControlPlane;
use api::{Api, Config};
use axum::Router;
use axum::body::Body;
use cluster::{Command, PathId, Principal, Role, Settings, State, TokenOptions};
use http::{HeaderMap, Request};
use http_body_util::BodyExt;
use prometheus::Registry;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;
use tower_service::Service;

/// How long to read a possibly endless response. This costs no real time, because the paused clock skips ahead when
/// idle.
const READ_TIMEOUT: Duration = Duration::from_secs(25);

/// Maximum requests per input.
const REQUESTS_MAX: usize = 16;

pub(super) struct Server {
    pub(super) fake: FakeControlPlane,
    router: Router,
    runtime: Runtime,
}

/// A response, possibly truncated.
pub(super) struct FuzzResponse {
    pub(super) status: u16,
    pub(super) text: String,
}

impl Server {
    /// Creates a server with two nodes and a default image for command-only apps.
    pub(super) fn new() -> Self {
        let runtime = Builder::new_current_thread().enable_all().start_paused(true).build().expect("a runtime");
        let fake = FakeControlPlane::new();
        fake.add_node("n1", 4, 4096);
        fake.add_node("n2", 4, 4096);
        let settings = Settings { command_image: "alpine:3".to_owned(), ..fake.state().settings().clone() };
        fake.apply(Principal::Leader, Command::Configure { settings }).expect("the settings are accepted");
        let router = {
            let _in = runtime.enter();
            let metrics = HttpMetrics::register(&Registry::new()).expect("metrics register in a new registry");
            Api::new(fake.clone(), Config::default(), metrics, CancellationToken::new()).router()
        };
        Self { fake, router, runtime }
    }

    /// Sends a request such as `GET /v2/apps`. Returns `None` if it is not valid HTTP.
    ///
    /// # Panics
    ///
    /// Panics on status 500 or a malformed JSON response.
    pub(super) fn request(&self, line: &str, headers: &[(&str, &str)], body: &[u8]) -> Option<FuzzResponse> {
        let (method, uri) = line.split_once(' ')?;
        let mut request = Request::builder().method(method).uri(uri).header("host", "ekiden:8080");
        let mut names = HeaderMap::new();
        for (name, value) in headers {
            names.insert(http::HeaderName::from_bytes(name.as_bytes()).ok()?, value.parse().ok()?);
        }
        names.entry("content-type").or_insert(http::HeaderValue::from_static("application/json"));
        request.headers_mut()?.extend(names);
        let request = request.body(Body::from(body.to_vec())).ok()?;
        let response = self.runtime.block_on(read(self.router.clone(), request));
        assert_ne!(response.status, 500, "{line}: {}", response.text);
        Some(response)
    }
}

async fn read(mut router: Router, request: Request<Body>) -> FuzzResponse {
    let until = Instant::now() + READ_TIMEOUT;
    let Ok(answered) = timeout_at(until, router.call(request)).await else {
        // A request that waits for a deployment can outlast the timeout.
        return FuzzResponse { status: 0, text: String::new() };
    };
    let (parts, mut body) = answered.unwrap_or_else(|never| match never {}).into_parts();
    let (mut bytes, mut is_whole) = (Vec::new(), false);
    while let Ok(frame) = timeout_at(until, body.frame()).await {
        let Some(frame) = frame else {
            is_whole = true;
            break;
        };
        bytes.extend(frame.ok().and_then(|it| it.into_data().ok()).unwrap_or_default());
    }
    let text = String::from_utf8_lossy(&bytes).into_owned();
    let kind = parts.headers.get("content-type").and_then(|it| it.to_str().ok()).unwrap_or_default();
    if is_whole && !text.is_empty() && (kind.starts_with("application/json") || kind.contains("+json")) {
        assert!(serde_json::from_str::<Value>(&text).is_ok(), "the response is not JSON: {text}");
    }
    FuzzResponse { status: parts.status.as_u16(), text }
}

/// Each line is a request such as `PUT /v2/apps/a {"image":"x"}`, a header for the next request such as `if-match: x`,
/// or one of the actions `settle`, `plan`, `wait` and `forget`.
pub(super) fn requests(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    let server = Server::new();
    let mut headers = Vec::new();
    for line in text.lines().take(REQUESTS_MAX) {
        match line {
            "settle" => server.fake.settle(),
            "plan" => server.fake.plan(),
            "wait" => server.fake.advance_ms(3_600_000),
            "forget" => server.fake.discard_events(),
            _ => {
                if let Some(header) = line.split_once(": ").filter(|it| !it.0.contains(' ')) {
                    headers.push(header);
                    continue;
                }
                let mut parts = line.splitn(3, ' ');
                let head = format!("{} {}", parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
                let _ = server.request(&head, &headers, parts.next().unwrap_or_default().as_bytes());
                headers.clear();
            }
        }
    }
    check(&server.fake);
}

/// The input is an app's `constraints` array.
pub(super) fn constraints(bytes: &[u8]) {
    let Ok(constraints) = serde_json::from_slice::<Value>(bytes) else { return };
    let server = Server::new();
    let app = json!({ "id": "/a", "cmd": "x", "instances": 3, "cpus": 0.1, "mem": 32, "constraints": constraints });
    let posted = server.request("POST /v2/apps", &[], app.to_string().as_bytes()).expect("a request");
    if posted.status == 201 {
        server.fake.settle();
        let explained = server.request("GET /v3/apps/a/explain", &[], b"").expect("a request");
        assert_eq!(explained.status, 200, "{}", explained.text);
        let state = server.fake.state();
        let misses = state.n_instances() < 3;
        assert!(!misses || state.n_active_deployments() > 0, "the deployment finished with instances missing");
    }
    check(&server.fake);
}

/// A marker that a token scoped to `/team` must never see.
const HIDDEN: &str = "h1dden";

/// A token that may change `/team`. Requests without a token are denied.
const TOKEN: &str = "ekiden_0123456789012345678901234567890123456789012";

/// The first line is a request by an admin of `/team`, and the rest is its body.
pub(super) fn path(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    let (line, body) = text.split_once('\n').unwrap_or((text, ""));
    let server = Server::new();
    for id in ["/team/a", "/other/b", "/teams/c", "/d"] {
        let hidden = if id.starts_with("/team/") { "seen" } else { HIDDEN };
        let app = json!({ "id": id, "cmd": hidden, "cpus": 0.1, "mem": 32, "env": { "A": hidden }, "labels": { "b": hidden } });
        let posted = server.request("POST /v2/apps", &[], app.to_string().as_bytes()).expect("a request");
        assert_eq!(posted.status, 201, "{}", posted.text);
    }
    server.fake.settle();
    let scope = PathId::parse("/team").expect("a path");
    for (name, sum, role, scope) in [
        ("root", cluster::Hash128(1, 1), Role::Admin, PathId::root()),
        ("team", control::truncated_sha256(TOKEN), Role::Admin, scope.clone()),
    ] {
        let options = TokenOptions {
            name: name.to_owned(),
            sum,
            role,
            scope,
            for_ms: None,
            replaces: false,
            is_oidc_session: false,
        };
        let principal =
            Principal::User { address: String::new(), name: String::new(), token: Some(cluster::Hash128(1, 1)) };
        server.fake.apply(principal, Command::AddToken { options }).expect("a token");
    }
    let before = outside(&server.fake.state(), &scope);
    let login = format!("Bearer {TOKEN}");
    let Some(response) = server.request(line, &[("authorization", &login)], body.as_bytes()) else { return };
    assert!(
        !response.text.contains(HIDDEN) || line.contains(HIDDEN) || body.contains(HIDDEN),
        "the response leaks hidden data: {}",
        response.text
    );
    assert_eq!(
        outside(&server.fake.state(), &scope),
        before,
        "an app outside the scope was changed, with status {}",
        response.status
    );
    check(&server.fake);
}

/// Returns the apps and instances outside `scope`.
fn outside(state: &State, scope: &PathId) -> Vec<String> {
    let apps = state.apps().filter(|it| !scope.covers(it.id.as_str()));
    let instances = state.instances().filter(|it| !scope.covers(it.app.as_str()));
    apps.map(|it| format!("{it:?}")).chain(instances.map(|it| format!("{it:?}"))).collect()
}

/// The input is the `Last-Event-ID` with which a client resumes each stream.
pub(super) fn last_event_id(bytes: &[u8]) {
    let Ok(id) = std::str::from_utf8(bytes) else { return };
    let server = Server::new();
    for n in 0..2 {
        let app = json!({ "id": format!("/a{n}"), "cmd": "x", "cpus": 0.1, "mem": 32 });
        server.request("POST /v2/apps", &[], app.to_string().as_bytes()).expect("a request");
        server.fake.settle();
    }
    let newest = server.fake.state().index();
    let deployment = server.fake.state().deployments().next().map(|it| it.id).expect("a deployment");
    let of_deployment = format!("GET /v3/deployments/{deployment}/events");
    let headers = [("accept", "text/event-stream"), ("last-event-id", id)];
    for line in ["GET /v2/events", "GET /v3/events", "GET /v3/stream", "GET /v3/logs?app=/a0", &of_deployment] {
        let Some(response) = server.request(line, &headers, b"") else { return };
        assert!(matches!(response.status, 0 | 200 | 204 | 400 | 410 | 412 | 422), "{line}: {}", response.status);
        let Some(asked) = position(id).filter(|_| response.status == 200) else { continue };
        let is_reset = response.text.contains("event: reset");
        let is_of_cluster = matches!(line, "GET /v2/events" | "GET /v3/events");
        assert!(
            !is_of_cluster || is_reset == (asked[0] > newest),
            "{line}: expected a reset exactly if {asked:?} is ahead of the log"
        );
        let reported = response.text.lines().filter_map(|it| position(it.strip_prefix("id: ")?));
        for it in reported.filter(|_| !is_reset) {
            assert!(it > asked, "{line}: {it:?} was sent when resuming after {asked:?}");
        }
    }
}

/// Parses an event id.
fn position(id: &str) -> Option<Vec<u64>> {
    let parts: Option<Vec<u64>> = id.split('-').map(|it| it.parse().ok()).collect();
    parts.filter(|it| it.len() == 3)
}
