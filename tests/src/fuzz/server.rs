//! A server in this process, with a control plane in memory and a clock of its own; and what is asked of it.

use super::history::check;
use api::shared::metrics::HttpMetrics;
use api::testing::Fake;
use api::{Api, Config};
use axum::Router;
use axum::body::Body;
use cluster::{Command, PathId, Principal, Role, Settings, State, TokenTerms};
use http::{HeaderMap, Request};
use http_body_util::BodyExt;
use prometheus::Registry;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;
use tower_service::Service;

/// So long a client reads an answer that may go on for ever. Nobody waits for it: the server's clock goes on when there is
/// nothing to do.
const READS_FOR: Duration = Duration::from_secs(25);

/// So many requests come one after another.
const REQUESTS_MAX: usize = 16;

pub(super) struct Server {
    pub(super) fake: Fake,
    router: Router,
    runtime: Runtime,
}

/// An answer, as far as it was read.
pub(super) struct Answer {
    pub(super) status: u16,
    pub(super) text: String,
}

impl Server {
    /// Of a cluster of two nodes, whose operator has chosen an image for commands.
    pub(super) fn new() -> Self {
        let runtime = Builder::new_current_thread().enable_all().start_paused(true).build().expect("a runtime");
        let fake = Fake::new();
        fake.add_node("n1", 4, 4096);
        fake.add_node("n2", 4, 4096);
        let settings = Settings { command_image: "alpine:3".to_owned(), ..fake.state().settings().clone() };
        fake.apply(Principal::Leader, Command::Configure { settings }).expect("it is accepted");
        let router = {
            let _in = runtime.enter();
            let metrics = HttpMetrics::register(&Registry::new()).expect("a registry of its own");
            Api::new(fake.clone(), Config::default(), metrics, CancellationToken::new()).router()
        };
        Self { fake, router, runtime }
    }

    /// Sends a request such as `GET /v2/apps`. `None`: no client could write it.
    ///
    /// # Panics
    /// It was not answered as a server should.
    pub(super) fn ask(&self, line: &str, headers: &[(&str, &str)], body: &[u8]) -> Option<Answer> {
        let (method, uri) = line.split_once(' ')?;
        let mut request = Request::builder().method(method).uri(uri).header("host", "ekiden:8080");
        let mut names = HeaderMap::new();
        for (name, value) in headers {
            names.insert(http::HeaderName::from_bytes(name.as_bytes()).ok()?, value.parse().ok()?);
        }
        names.entry("content-type").or_insert(http::HeaderValue::from_static("application/json"));
        request.headers_mut()?.extend(names);
        let request = request.body(Body::from(body.to_vec())).ok()?;
        let answer = self.runtime.block_on(read(self.router.clone(), request));
        assert_ne!(answer.status, 500, "{line}: {}", answer.text);
        Some(answer)
    }
}

async fn read(mut router: Router, request: Request<Body>) -> Answer {
    let until = Instant::now() + READS_FOR;
    let Ok(answered) = timeout_at(until, router.call(request)).await else {
        // Whoever waits for a deployment waits for long.
        return Answer { status: 0, text: String::new() };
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
        assert!(serde_json::from_str::<Value>(&text).is_ok(), "the answer is no JSON: {text}");
    }
    Answer { status: parts.status.as_u16(), text }
}

/// Lines of text, such as `PUT /v2/apps/a {"image":"x"}`. One like `if-match: x` is a header of the next request, and a
/// word alone has something happen: `settle`, `plan`, `wait`, `forget`.
pub(super) fn requests(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    let server = Server::new();
    let mut headers = Vec::new();
    for line in text.lines().take(REQUESTS_MAX) {
        match line {
            "settle" => server.fake.settle(),
            "plan" => server.fake.plan(),
            "wait" => server.fake.pass_ms(3_600_000),
            "forget" => server.fake.forget_events(),
            _ => {
                if let Some(header) = line.split_once(": ").filter(|it| !it.0.contains(' ')) {
                    headers.push(header);
                    continue;
                }
                let mut parts = line.splitn(3, ' ');
                let head = format!("{} {}", parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
                let _ = server.ask(&head, &headers, parts.next().unwrap_or_default().as_bytes());
                headers.clear();
            }
        }
    }
    check(&server.fake);
}

/// A list of constraints, as an app has them.
pub(super) fn constraints(bytes: &[u8]) {
    let Ok(constraints) = serde_json::from_slice::<Value>(bytes) else { return };
    let server = Server::new();
    let app = json!({ "id": "/a", "cmd": "x", "instances": 3, "cpus": 0.1, "mem": 32, "constraints": constraints });
    let posted = server.ask("POST /v2/apps", &[], app.to_string().as_bytes()).expect("a request");
    if posted.status == 201 {
        server.fake.settle();
        let explained = server.ask("GET /v3/apps/a/explain", &[], b"").expect("a request");
        assert_eq!(explained.status, 200, "{}", explained.text);
        let state = server.fake.state();
        let misses = state.n_instances() < 3;
        assert!(!misses || state.n_active_deployments() > 0, "it is done without all of its instances");
    }
    check(&server.fake);
}

/// What nobody may read who may see `/team` alone.
const HIDDEN: &str = "h1dden";

/// The token of somebody who may change `/team`; those who have none may do nothing.
const TOKEN: &str = "ekiden_0123456789012345678901234567890123456789012";

/// A request of somebody who may do everything in `/team`, on the first line, and its body on the others.
pub(super) fn path(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    let (line, body) = text.split_once('\n').unwrap_or((text, ""));
    let server = Server::new();
    for id in ["/team/a", "/other/b", "/teams/c", "/d"] {
        let hidden = if id.starts_with("/team/") { "seen" } else { HIDDEN };
        let app = json!({ "id": id, "cmd": hidden, "cpus": 0.1, "mem": 32, "env": { "A": hidden }, "labels": { "b": hidden } });
        let posted = server.ask("POST /v2/apps", &[], app.to_string().as_bytes()).expect("a request");
        assert_eq!(posted.status, 201, "{}", posted.text);
    }
    server.fake.settle();
    let scope = PathId::parse("/team").expect("a path");
    for (name, sum, role, scope) in [
        ("root", cluster::Sum(1, 1), Role::Admin, PathId::root()),
        ("team", control::sum_of(TOKEN), Role::Admin, scope.clone()),
    ] {
        let terms =
            TokenTerms { name: name.to_owned(), sum, role, scope, for_ms: None, replaces: false, of_login: false };
        let principal =
            Principal::User { address: String::new(), name: String::new(), token: Some(cluster::Sum(1, 1)) };
        server.fake.apply(principal, Command::AddToken { terms }).expect("a token");
    }
    let before = outside(&server.fake.state(), &scope);
    let login = format!("Bearer {TOKEN}");
    let Some(answer) = server.ask(line, &[("authorization", &login)], body.as_bytes()) else { return };
    assert!(
        !answer.text.contains(HIDDEN) || line.contains(HIDDEN) || body.contains(HIDDEN),
        "it is told: {}",
        answer.text
    );
    assert_eq!(
        outside(&server.fake.state(), &scope),
        before,
        "something else was changed, with status {}",
        answer.status
    );
    check(&server.fake);
}

/// What there is of apps outside of a group.
fn outside(state: &State, scope: &PathId) -> Vec<String> {
    let apps = state.apps().filter(|it| !scope.covers(it.id.as_str()));
    let instances = state.instances().filter(|it| !scope.covers(it.app.as_str()));
    apps.map(|it| format!("{it:?}")).chain(instances.map(|it| format!("{it:?}"))).collect()
}

/// The id by which somebody comes back to each of the streams.
pub(super) fn last_event_id(bytes: &[u8]) {
    let Ok(id) = std::str::from_utf8(bytes) else { return };
    let server = Server::new();
    for n in 0..2 {
        let app = json!({ "id": format!("/a{n}"), "cmd": "x", "cpus": 0.1, "mem": 32 });
        server.ask("POST /v2/apps", &[], app.to_string().as_bytes()).expect("a request");
        server.fake.settle();
    }
    let newest = server.fake.state().index();
    let deployment = server.fake.state().deployments().next().map(|it| it.id).expect("a deployment");
    let of_deployment = format!("GET /v3/deployments/{deployment}/events");
    let headers = [("accept", "text/event-stream"), ("last-event-id", id)];
    for line in ["GET /v2/events", "GET /v3/events", "GET /v3/stream", "GET /v3/logs?app=/a0", &of_deployment] {
        let Some(answer) = server.ask(line, &headers, b"") else { return };
        assert!(matches!(answer.status, 0 | 200 | 204 | 400 | 410 | 412 | 422), "{line}: {}", answer.status);
        let Some(asked) = position(id).filter(|_| answer.status == 200) else { continue };
        let is_reset = answer.text.contains("event: reset");
        let is_of_cluster = matches!(line, "GET /v2/events" | "GET /v3/events");
        assert!(!is_of_cluster || is_reset == (asked[0] > newest), "{line}: whether {asked:?} was told is not known");
        let told = answer.text.lines().filter_map(|it| position(it.strip_prefix("id: ")?));
        for it in told.filter(|_| !is_reset) {
            assert!(it > asked, "{line}: {it:?} is told behind {asked:?}");
        }
    }
}

/// Where an event of the log stands.
fn position(id: &str) -> Option<Vec<u64>> {
    let parts: Option<Vec<u64>> = id.split('-').map(|it| it.parse().ok()).collect();
    parts.filter(|it| it.len() == 3)
}
