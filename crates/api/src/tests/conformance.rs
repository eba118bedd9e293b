//! Checks the API against `/v3/openapi.json` with Schemathesis, which generates valid and invalid requests from the
//! document alone.

use super::harness::{TestApi, app};
use super::observability::logging::FakeLogging;
use super::transport::server::TestServer;
use crate::Config;
use crate::router::routes::ROUTES;
use crate::server::Limits;
use crate::testing::FakeControlPlane;
use serde_json::{Value, json};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::process::Command;

/// About three times the duration on a slow host.
const TIMEOUT: Duration = Duration::from_mins(15);
/// Endpoints whose responses never end.
const STREAMS: [&str; 3] = ["/v2/events", "/v3/events", "/v3/stream"];
/// Statuses, content types and schemas must match the document, and there must be no 5xx.
const CHECKS: &str = "not_a_server_error,status_code_conformance,content_type_conformance,response_headers_conformance,response_schema_conformance";

/// Returns the binary that `scripts/setup schemathesis` installs, if present.
fn schemathesis() -> Option<PathBuf> {
    let cache = std::env::var_os("XDG_CACHE_HOME").filter(|it| !it.is_empty()).map(PathBuf::from);
    let home = || PathBuf::from(std::env::var_os("HOME").unwrap_or_default()).join(".cache");
    let program = cache.unwrap_or_else(home).join("ekiden/schemathesis/bin/schemathesis");
    let is_installed =
        program.exists() || test_skip::skip("schemathesis is not installed: run scripts/setup schemathesis");
    is_installed.then_some(program)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn responses_match_openapi_document() {
    let Some(program) = schemathesis() else { return };
    let fake = FakeControlPlane::new();
    fake.add_node("n1", 4, 4096);
    fake.add_node("n2", 4, 4096);
    let config = Config { logging: Some(Arc::new(FakeLogging::default())), ..Config::default() };
    let limits = Limits { connections_per_address_max: 1000, ..Limits::default() };
    let served = TestServer::start(TestApi::with(fake, config), limits).await;
    served.become_leader();

    let url = format!("http://{}/v3/openapi.json", served.address);
    let mut tester = Command::new(program);
    tester.args(["run", &url, "--checks", CHECKS, "--phases", "examples,coverage,fuzzing"]);
    tester.args(["--max-examples", "5", "--generation-deterministic", "--no-shrink"]);
    // Streams never end. Their own test modules cover them.
    for path in STREAMS {
        tester.args(["--exclude-path", path]);
    }
    tester.args(["--continue-on-failure", "--request-timeout", "10"]);
    tester.args(["--no-color", "--warnings", "off", "--max-redirects", "0", "--workers", "1"]);
    // Use one worker, because the tool's source cache is not thread-safe. It writes its findings to the working
    // directory.
    let scratch = std::env::temp_dir().join(format!("ekiden-conformance-{}", std::process::id()));
    std::fs::create_dir_all(&scratch).unwrap();
    tester.current_dir(&scratch).kill_on_drop(true);
    let running = tester.output();
    tokio::pin!(running);
    let run = async {
        loop {
            tokio::select! {
                output = &mut running => return output.unwrap(),
                () = tokio::time::sleep(Duration::from_millis(20)) => ensure_apps(&served.world).await,
            }
        }
    };
    let output = tokio::time::timeout(TIMEOUT, run).await.expect("schemathesis timed out");
    let _ = std::fs::remove_dir_all(&scratch);
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{said}{}", String::from_utf8_lossy(&output.stderr));
    let tested = format!("Tested: {}", ROUTES.len() - STREAMS.len() - 1);
    assert!(said.contains(&tested), "expected all routes except the streams and the document: {said}");
}

/// Re-creates the test apps, which the generated requests may have deleted.
async fn ensure_apps(world: &TestApi) {
    world.fake.settle();
    let posted = world.call("POST /v2/apps?force=true", app("/pay/api", 2)).await;
    assert!(matches!(posted.status, 201 | 409), "{}", posted.text);
    let large = json!({ "id": "/pay/large", "cpus": 100, "container": { "docker": { "image": "nginx" } } });
    world.call("POST /v2/apps?force=true", large).await;
    world.fake.settle();
}

#[tokio::test]
async fn serves_schemas_and_route_list() {
    let world = TestApi::new();
    let document = world.call("GET /v3/openapi.json", Value::Null).await.json();
    assert_eq!(document["openapi"], "3.0.3");
    let info = &document["components"]["schemas"]["AppInfo"];
    assert_eq!(info["properties"]["tasksStaged"]["type"], "integer", "{info}");
    assert_eq!(document["components"]["schemas"]["Number"]["type"], "number");
    let required = info["required"].as_array().unwrap();
    assert!(required.contains(&json!("tasksRunning")) && !required.contains(&json!("tasks")), "{required:?}");

    let schema = world.call("GET /v2/schemas/app", Value::Null).await.json();
    assert_eq!(schema["$schema"], "http://json-schema.org/draft-04/schema#");
    assert_eq!(schema["required"], json!(["id"]));
    assert_eq!(schema["properties"]["container"]["properties"]["docker"]["properties"]["image"]["type"], "string");
    assert!(!schema.to_string().contains("\"$ref\"") && !schema.to_string().contains("nullable"), "{schema}");
    let group = world.call("GET /v2/schemas/group", Value::Null).await.json();
    assert_eq!(group["properties"]["groups"]["items"], json!({ "$ref": "#" }));
    assert_eq!(group["definitions"]["app"]["properties"]["id"]["type"], "string");
    assert_eq!(world.call("GET /v3/schemas/app-file", Value::Null).await.json(), appfile::schema());

    let help = world.send("GET /help", &[("accept", "text/html")], "").await;
    assert_eq!((help.status, help.header("content-type")), (200, "text/html; charset=utf-8"));
    for shown in ["/v2/apps/{id}/versions", "/v3/openapi.json", "Kills one instance of an app"] {
        assert!(help.text.contains(shown), "{shown}");
    }
    for line in ["GET /", "HEAD /"] {
        let moved = world.send(line, &[("accept", "*/*")], "").await;
        assert_eq!((moved.status, moved.header("location")), (302, "/ui/"), "{line}");
    }
    for line in ["GET /v2/plugins/x", "GET /v2/plugins/x/y/z", "POST /v2/plugins/x/y"] {
        assert_eq!(world.call(line, Value::Null).await.status, 404, "{line}");
    }
}

#[tokio::test]
async fn head_matches_get() {
    let world = TestApi::new();
    world.run(app("/a", 1)).await;
    for route in ROUTES.iter().filter(|it| it.method == "GET" && !it.path.contains('{')) {
        let accept = [("accept", "*/*")];
        let head = world.head(&format!("HEAD {}", route.path), &accept).await;
        let get = world.head(&format!("GET {}", route.path), &accept).await;
        assert_eq!(head.0, get.0, "{}", route.path);
        assert_eq!(head.1.get("content-type"), get.1.get("content-type"), "{}", route.path);
    }
}
