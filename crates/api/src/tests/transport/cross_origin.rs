//! Cross-origin requests from browsers are rejected, and other clients are unaffected.

use crate::Config;
use crate::testing::FakeControlPlane;
use crate::tests::harness::{TestApi, app};
use crate::transport::origin::AllowedHosts;
use axum::body::Body;
use http::Request;
use serde_json::{Value, json};
use tower::ServiceExt;

type Headers = &'static [(&'static str, &'static str)];

const JSON: (&str, &str) = ("content-type", "application/json");
const FOREIGN: (&str, &str) = ("origin", "https://evil.example");
const OWN: (&str, &str) = ("origin", "http://ekiden:8080");

/// Returns a valid request for each kind of write.
async fn changes(world: &TestApi) -> Vec<(String, Value)> {
    world.run(app("/a", 1)).await;
    let task = world.tasks("/a").await.remove(0);
    vec![
        ("POST /v2/apps".to_owned(), app("/b", 1)),
        ("PUT /v2/apps/b".to_owned(), app("/b", 1)),
        ("PUT /v2/apps".to_owned(), json!([app("/b", 1)])),
        ("PATCH /v2/apps/a".to_owned(), json!({ "instances": 2 })),
        ("POST /v2/apps/a/restart".to_owned(), Value::Null),
        ("DELETE /v2/apps/a".to_owned(), Value::Null),
        ("POST /v2/groups".to_owned(), json!({ "id": "/g" })),
        ("DELETE /v2/groups".to_owned(), Value::Null),
        ("POST /v2/tasks/delete".to_owned(), json!({ "ids": [task] })),
        ("DELETE /v2/apps/a/tasks".to_owned(), Value::Null),
        ("DELETE /v2/queue/a/delay".to_owned(), Value::Null),
        ("DELETE /v2/leader".to_owned(), Value::Null),
        ("POST /v2/eventSubscriptions?callbackUrl=http://a/".to_owned(), Value::Null),
    ]
}

fn text(body: &Value) -> String {
    if body.is_null() { String::new() } else { body.to_string() }
}

#[tokio::test]
async fn rejects_cross_origin_writes() {
    let world = TestApi::new();
    for (line, body) in changes(&world).await {
        let before = world.fake.state().index();
        let table: &[(Headers, u16)] = &[
            (&[FOREIGN], 403),
            (&[FOREIGN, JSON], 403),
            (&[FOREIGN, ("content-type", "text/plain")], 403),
            (&[("origin", "null"), JSON], 403),
            (&[("sec-fetch-site", "cross-site"), JSON], 403),
            (&[("sec-fetch-site", "same-site"), JSON], 403),
            (&[("content-type", "text/plain")], 415),
            (&[("content-type", "Text/Plain; charset=utf-8")], 415),
            (&[("content-type", "multipart/form-data; boundary=x")], 415),
            (&[OWN, ("content-type", "application/x-www-form-urlencoded")], 415),
            (&[("host", "evil.example:8080"), JSON], 400),
        ];
        for (headers, expect) in table {
            let response = world.send(&line, headers, text(&body)).await;
            assert_eq!(response.status, *expect, "{line} {headers:?}: {}", response.text);
            assert_eq!(world.fake.state().index(), before, "{line} {headers:?} changed something");
        }
    }
}

#[tokio::test]
async fn browser_requests_need_json_content_type() {
    let world = TestApi::new();
    let body = app("/b", 1).to_string();
    for headers in [&[OWN][..], &[("sec-fetch-site", "same-origin")], &[OWN, ("content-type", "")]] {
        let response = world.send("POST /v2/apps", headers, body.clone()).await;
        assert_eq!(response.status, 415, "{headers:?}: {}", response.text);
    }
    assert_eq!(world.fake.state().n_apps(), 0);
}

#[tokio::test]
async fn accepts_same_origin_and_non_browser_clients() {
    let table: &[Headers] = &[
        &[JSON],
        &[],
        &[("content-type", "application/json; charset=utf-8"), ("user-agent", "Mozilla/5.0")],
        &[OWN, JSON],
        &[OWN, JSON, ("sec-fetch-site", "same-origin"), ("sec-fetch-mode", "cors")],
        &[JSON, ("sec-fetch-site", "none")],
    ];
    for headers in table {
        let world = TestApi::new();
        for (line, body) in changes(&world).await {
            let response = world.send(&line, headers, text(&body)).await;
            // Other errors are acceptable here.
            let refused = [415, 421].contains(&response.status) || response.text.contains("cross-origin changes from");
            assert!(!refused, "{line} {headers:?}: {}", response.text);
        }
    }
    // `curl -X POST -d ''` sends this content type by default.
    let world = TestApi::new();
    world.run(app("/a", 1)).await;
    let form = ("content-type", "application/x-www-form-urlencoded");
    assert_eq!(world.send("POST /v2/apps/a/restart", &[form], "").await.status, 200);
}

#[tokio::test]
async fn accepts_only_known_host_names() {
    let allowed_hosts = AllowedHosts::new(["m1.pay.example:8080"], &["ekiden.example".to_owned()]);
    let world = TestApi::with(FakeControlPlane::new(), Config { allowed_hosts, ..Config::default() });
    let ask = async |host: &str, path: &str| {
        let request = Request::builder().uri(path).header("host", host).body(Body::empty()).unwrap();
        world.router.clone().oneshot(request).await.unwrap().status().as_u16()
    };
    for path in ["/v2/apps", "/ping", "/metrics", "/v2/events", "/"] {
        assert_eq!(ask("evil.example:8080", path).await, 421, "{path}");
        for host in
            ["127.0.0.1:8080", "[::1]:8080", "marathon", "ekiden.service.consul", "m1.pay.example:80", "ekiden.example"]
        {
            let status = ask(host, path).await;
            assert!([200, 302].contains(&status), "{path} at {host}: {status}");
        }
    }
}

#[tokio::test]
async fn cross_origin_reads_are_opaque_and_streams_rejected() {
    let world = TestApi::new();
    let from_there = [FOREIGN, ("sec-fetch-site", "cross-site")];
    let (status, headers) = world.head("GET /v2/apps", &from_there).await;
    assert_eq!((status, headers.get("access-control-allow-origin")), (200, None));
    assert_eq!(headers["cross-origin-resource-policy"], "same-origin");
    assert_eq!(world.head("GET /v2/events", &from_there).await.0, 403, "a stream would use a subscriber slot");
    let preflight = world.send("OPTIONS /v2/apps", &[FOREIGN, ("access-control-request-method", "PUT")], "").await;
    assert_eq!(preflight.status, 405);
    assert!(preflight.headers.get("access-control-allow-methods").is_none());
}
