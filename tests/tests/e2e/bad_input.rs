//! Invalid requests. Each must be rejected with a proper response and change nothing.

use crate::harness::app::with;
use crate::harness::cluster::Cluster;
use crate::harness::{Dev, Tool, have, http, web};
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::TcpStream;

/// The path of a task that never existed.
const NO_TASK: &str = "/v2/apps/there/tasks/there.12345678-1234-8123-8123-123456789abc";

/// An app with zero instances.
fn idle(id: &str) -> Value {
    with(web(id, 0), json!({ "healthChecks": null }))
}

#[test]
fn rejects_invalid_requests() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    cluster.post("/v2/apps", &idle("/there"));
    cluster.wait_for_deployments();
    let before = cluster.get("/v2/apps");

    let app = |fields: Value| with(idle("/a"), fields).to_string();
    let container = |fields: Value| app(json!({ "container": with(idle("/a")["container"].clone(), fields) }));
    let port = |it: Value| container(json!({ "portMappings": [it] }));
    let oversized = format!("{{\"id\":\"/a\",\"cmd\":\"{}\"}}", "x".repeat(20 << 20));
    let deep = format!("{}1{}", "[".repeat(100_000), "]".repeat(100_000));
    let bad_apps = [
        ("an empty body", String::new(), 400),
        ("a truncated object", "{\"id\":".to_owned(), 400),
        ("not JSON", "id = /a".to_owned(), 400),
        ("two documents", "{}{}".to_owned(), 400),
        ("a bare NaN", "{\"cpus\":NaN}".to_owned(), 400),
        ("a duplicate key", "{\"id\":\"/a\",\"id\":\"/b\"}".to_owned(), 400),
        ("excessive nesting", deep, 400),
        ("an oversized body", oversized, 413),
        ("an array for an object", "[]".to_owned(), 422),
        ("a string for an object", "\"/a\"".to_owned(), 422),
        ("no id", app(json!({ "id": null })), 422),
        ("a number as id", app(json!({ "id": 7 })), 422),
        ("an uppercase id", app(json!({ "id": "/A" })), 422),
        ("an id with a space", app(json!({ "id": "/a b" })), 422),
        ("an id with path traversal", app(json!({ "id": "/../.." })), 422),
        ("an id that is a route", app(json!({ "id": "/a/tasks" })), 422),
        ("a segment of 64 characters", app(json!({ "id": format!("/{}", "a".repeat(64)) })), 422),
        ("a string for a number", app(json!({ "instances": "three" })), 422),
        ("a fractional instance count", app(json!({ "instances": 1.5 })), 422),
        ("a negative instance count", app(json!({ "instances": -1 })), 422),
        ("negative cpus", app(json!({ "cpus": -0.1 })), 422),
        ("absurdly large memory", app(json!({ "mem": 1e300 })), 422),
        ("an array for labels", app(json!({ "labels": [] })), 422),
        ("an array in the environment", app(json!({ "env": { "A": [1] } })), 422),
        ("an object for an array", app(json!({ "healthChecks": {} })), 422),
        ("an unknown protocol", app(json!({ "healthChecks": [{ "protocol": "SMTP" }] })), 422),
        ("a check of a nonexistent port", app(json!({ "healthChecks": [{ "portIndex": 7 }] })), 422),
        ("a capacity above 1", app(json!({ "upgradeStrategy": { "minimumHealthCapacity": 1.1 } })), 422),
        ("a constraint without operator", app(json!({ "constraints": [["hostname"]] })), 422),
        ("an unknown operator", app(json!({ "constraints": [["hostname", "NEAR", "x"]] })), 422),
        ("an invalid regex", app(json!({ "constraints": [["hostname", "LIKE", "("]] })), 422),
        ("a host port out of range", port(json!({ "containerPort": 8080, "hostPort": 65_536 })), 422),
        ("a host port below 0", port(json!({ "containerPort": 8080, "hostPort": -1 })), 422),
        ("a container port out of range", port(json!({ "containerPort": 70_000 })), 422),
        ("a string for a port", port(json!({ "containerPort": "http" })), 422),
        (
            "duplicate port names",
            app(json!({ "container": with(idle("/a")["container"].clone(), json!({
            "portMappings": [{ "containerPort": 1, "name": "a" }, { "containerPort": 2, "name": "a" }],
        })) })),
            422,
        ),
        ("no image", container(json!({ "docker": {} })), 422),
        ("an empty image", container(json!({ "docker": { "image": "" } })), 422),
        (
            "residency without a persistent volume",
            app(json!({ "residency": { "taskLostBehavior": "WAIT_FOREVER" } })),
            422,
        ),
        ("an unknown secret", app(json!({ "secrets": { "a": { "source": "b" } } })), 422),
        ("a NUL in a string", app(json!({ "labels": { "a": "\u{0}" } })), 422),
    ];
    for (what, body, status) in &bad_apps {
        assert_rejected(&cluster, what, "POST", "/v2/apps", body, *status);
    }
    for (what, method, path, body, status) in [
        ("a duplicate app", "POST", "/v2/apps", &*idle("/there").to_string(), 409),
        ("an unknown app", "GET", "/v2/apps/nowhere", "", 404),
        ("tasks of an unknown app", "GET", "/v2/apps/nowhere/tasks", "", 404),
        ("versions of an unknown app", "GET", "/v2/apps/nowhere/versions", "", 404),
        ("an unknown version", "GET", "/v2/apps/there/versions/2001-01-01T00:00:00.000Z", "", 404),
        ("a malformed version", "GET", "/v2/apps/there/versions/yesterday", "", 422),
        ("patch of an unknown app", "PATCH", "/v2/apps/nowhere", "{\"instances\":1}", 404),
        ("restart of an unknown app", "POST", "/v2/apps/nowhere/restart", "", 404),
        ("removal of an unknown app", "DELETE", "/v2/apps/nowhere", "", 404),
        ("a mismatched id", "PUT", "/v2/apps/there", "{\"id\":\"/other\"}", 422),
        ("a malformed task id", "DELETE", "/v2/apps/there/tasks/there.nobody", "", 400),
        ("an unknown task", "DELETE", NO_TASK, "", 404),
        ("scale and wipe", "DELETE", "/v2/apps/there/tasks?scale=true&wipe=true", "", 400),
        ("a malformed boolean", "DELETE", "/v2/apps/there?force=perhaps", "", 422),
        ("an unknown deployment", "DELETE", "/v2/deployments/none", "", 404),
        ("a malformed label selector", "GET", "/v2/apps?label=%3D%3D", "", 422),
        ("an object for an array", "PUT", "/v2/apps", "{}", 422),
        ("an array with a null", "PUT", "/v2/apps", "[null]", 422),
        ("ids that are not a list", "POST", "/v2/tasks/delete", "{\"ids\":\"x\"}", 422),
        ("an unknown path", "GET", "/v2/nothing", "", 404),
        ("another unknown path", "GET", "/favicon.ico", "", 404),
        ("an unsupported method", "DELETE", "/v2/apps", "", 405),
        ("an unknown method", "BREW", "/v2/apps", "", 405),
        ("path traversal", "GET", "/v2/apps/../../etc/passwd", "", 400),
        ("a bare percent sign", "GET", "/v2/apps/%", "", 400),
        ("invalid UTF-8", "GET", "/v2/apps/%ff%fe", "", 400),
    ] {
        assert_rejected(&cluster, what, method, path, body, status);
    }
    for (what, bytes) in [
        ("not HTTP", &b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"[..]),
        ("a malformed request line", b"GET\r\n\r\n"),
        ("a negative length", b"POST /v2/apps HTTP/1.1\r\nhost: x\r\ncontent-length: -5\r\n\r\n{}"),
        (
            "conflicting lengths",
            b"POST /v2/apps HTTP/1.1\r\nhost: x\r\ncontent-length: 2\r\ncontent-length: 3\r\n\r\n{}",
        ),
        ("a truncated body", b"POST /v2/apps HTTP/1.1\r\nhost: x\r\ncontent-length: 100\r\n\r\n{\"id\""),
    ] {
        assert_raw_rejected(&cluster, what, bytes);
    }
    let media = http::request("POST", "/v2/apps", &[("content-type", "text/xml")], b"<app/>");
    assert_eq!(http::exchange(cluster.http, &media).expect("a response").status, 415);

    assert_eq!(cluster.get("/v2/apps"), before, "the requests changed nothing");
    assert!(!dev.log_text().contains("panicked"), "{}", dev.log_text());
}

/// Asserts that the response has this status, a message and well-formed details, and that the server survives.
#[track_caller]
fn assert_rejected(cluster: &Cluster, what: &str, method: &str, path: &str, body: &str, status: u16) {
    let response = http::send(cluster.http, method, path, body.as_bytes());
    let response = response.unwrap_or_else(|error| panic!("{what}: {error}"));
    assert_eq!(response.status, status, "{what}: {response}");
    let output = response.json();
    assert!(output["message"].as_str().is_some_and(|it| !it.is_empty()), "{what}: {response}");
    if let Some(details) = output["details"].as_array() {
        let is_well_formed =
            |it: &Value| it["path"].is_string() && it["errors"].as_array().is_some_and(|it| !it.is_empty());
        assert!(!details.is_empty() && details.iter().all(is_well_formed), "{what}: {response}");
    }
    assert_eq!(http::get(cluster.http, "/ping").expect("the server is still up").status, 200, "after {what}");
}

/// Asserts that malformed HTTP gets a 4xx response or none, and that the server survives.
#[track_caller]
fn assert_raw_rejected(cluster: &Cluster, what: &str, bytes: &[u8]) {
    let mut stream = TcpStream::connect(cluster.http).expect("the server listens");
    stream.write_all(bytes).expect("the server reads");
    let _ = stream.shutdown(std::net::Shutdown::Write);
    let mut response = Vec::new();
    let _ = stream.read_to_end(&mut response);
    let first = String::from_utf8_lossy(&response).lines().next().unwrap_or_default().to_owned();
    assert!(first.is_empty() || first.starts_with("HTTP/1.1 4"), "{what}: {first}");
    assert_eq!(http::get(cluster.http, "/ping").expect("the server is still up").status, 200, "after {what}");
}
