//! Serving the web UI to browsers, without affecting other clients.

use super::server::{TestServer, get};
use crate::Config;
use crate::server::Limits;
use crate::testing::FakeControlPlane;
use crate::tests::harness::{TestApi, TestResponse, app};
use crate::transport::ui::{Asset, INDEX_PAGE};
use flate2::Compression;
use flate2::write::GzEncoder;
use std::io::Write as _;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const BROWSER: (&str, &str) = ("accept", "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8");
const ACCEPT_GZIP: (&str, &str) = ("accept-encoding", "gzip, deflate, br");
const SCRIPT: &str = "console.log('a script of the UI');";
const TEXT: &str = "<!doctype html><title>Ekiden</title><script type=module src=/ui/assets/main-1a2b.js></script>";

fn gzip(text: &str) -> &'static [u8] {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
    encoder.write_all(text.as_bytes()).unwrap();
    encoder.finish().unwrap().leak()
}

/// Returns an API with a UI of two files.
fn with_ui() -> TestApi {
    let assets = vec![
        Asset { name: INDEX_PAGE, hash: "0123456789abcdef", gzip: gzip(TEXT) },
        Asset { name: "main-1a2b.js", hash: "fedcba9876543210", gzip: gzip(SCRIPT) },
    ];
    TestApi::with(FakeControlPlane::new(), Config { ui: assets.leak(), ..Config::default() })
}

async fn browse(world: &TestApi, line: &str) -> TestResponse {
    world.send(line, &[BROWSER], "").await
}

#[tokio::test]
async fn serves_index_page_for_every_ui_path() {
    let world = with_ui();
    for line in ["GET /", "GET /ui", "GET /ui/", "GET /ui/apps", "GET /ui/app/pay/api", "GET /ui/nodes?view=table"] {
        let response = browse(&world, line).await;
        assert_eq!((response.status, response.text.as_str()), (200, TEXT), "{line}");
        assert_eq!(response.header("content-type"), "text/html; charset=utf-8", "{line}");
        assert_eq!(response.header("cache-control"), "no-cache", "{line}");
    }
    assert_eq!(browse(&world, "HEAD /").await.status, 200);
    assert_eq!(browse(&world, "POST /ui/apps").await.status, 405);
}

#[tokio::test]
async fn non_ui_requests_are_unaffected() {
    let world = with_ui();
    for accept in ["*/*", "application/json", "text/plain", "application/json, */*;q=0.5"] {
        let response = world.send("GET /", &[("accept", accept)], "").await;
        assert_eq!((response.status, response.header("location")), (302, "/ui/"), "{accept}");
    }
    for line in ["GET /none", "GET /v2", "GET /v2/none", "GET /uix", "GET /apps"] {
        let response = browse(&world, line).await;
        assert_eq!((response.status, response.header("content-type")), (404, "application/json"), "{line}");
        assert!(response.json()["message"].is_string(), "{line}: {}", response.text);
    }
    assert_eq!(browse(&world, "GET /help").await.header("content-type"), "text/html; charset=utf-8");
}

#[tokio::test]
async fn assets_are_immutable_and_page_is_revalidated() {
    let world = with_ui();
    let script = browse(&world, "GET /ui/assets/main-1a2b.js").await;
    assert_eq!((script.status, script.text.as_str()), (200, SCRIPT));
    assert_eq!(script.header("content-type"), "text/javascript; charset=utf-8");
    assert_eq!(script.header("cache-control"), "public, max-age=31536000, immutable");
    assert!(script.headers.get("pragma").is_none() && script.headers.get("expires").is_none(), "{:?}", script.headers);

    for (line, hash) in [("GET /ui/", "0123456789abcdef"), ("GET /ui/assets/main-1a2b.js", "fedcba9876543210")] {
        let (headers, body) = world.bytes(line, &[BROWSER, ACCEPT_GZIP]).await;
        assert_eq!(headers["content-encoding"], "gzip", "{line}");
        assert!(body.starts_with(&[0x1f, 0x8b]), "{line}: {body:?}");
        assert_eq!(headers["etag"], format!("W/\"{hash}\""), "{line}");
        for known in [format!("W/\"{hash}\""), format!("\"x\", \"{hash}\"")] {
            let again = world.send(line, &[BROWSER, ("if-none-match", known.as_str())], "").await;
            assert_eq!((again.status, again.text.as_str()), (304, ""), "{line} {known}");
            assert_eq!(again.header("etag"), format!("W/\"{hash}\""), "{line}");
        }
        let other = world.send(line, &[BROWSER, ("if-none-match", "\"other\"")], "").await;
        assert_eq!(other.status, 200, "{line}");
    }
    // Path traversal is rejected before routing.
    for (missing, status) in [
        ("GET /ui/assets/main-0000.js", 404),
        ("GET /ui/assets/index.html", 404),
        ("GET /ui/assets/..%2Findex.html", 400),
    ] {
        let response = browse(&world, missing).await;
        assert_eq!((response.status, response.header("content-type")), (status, "application/json"), "{missing}");
    }
}

#[tokio::test]
async fn sets_strict_security_headers() {
    let world = with_ui();
    for line in ["GET /", "GET /ui/apps", "GET /ui/assets/main-1a2b.js"] {
        let response = browse(&world, line).await;
        let policy = response.header("content-security-policy");
        for part in ["default-src 'none'", "script-src 'self'", "style-src 'self'", "frame-ancestors 'none'"] {
            assert!(policy.contains(part), "{line}: {policy}");
        }
        assert!(!policy.contains("unsafe") && !policy.contains("http"), "{line}: {policy}");
        assert_eq!(response.header("x-content-type-options"), "nosniff", "{line}");
        assert_eq!(response.header("referrer-policy"), "no-referrer", "{line}");
        assert_eq!(response.header("x-frame-options"), "DENY", "{line}");
    }
}

#[tokio::test]
async fn binary_without_ui_explains_how_to_build_it() {
    let world = TestApi::new();
    for line in ["GET /", "GET /ui/", "GET /ui/apps"] {
        let response = browse(&world, line).await;
        assert_eq!((response.status, response.header("content-type")), (200, "text/html; charset=utf-8"), "{line}");
        for step in ["<code>make ui</code>", "Node.js 20.19", "<code>cargo install</code> with <code>--force</code>"] {
            assert!(response.text.contains(step), "{line}: {}", response.text);
        }
        assert!(!response.text.contains("<script") && !response.text.contains("style="), "{}", response.text);
    }
    assert_eq!(browse(&world, "GET /ui/assets/main-1a2b.js").await.status, 404);
}

#[tokio::test]
async fn serves_ui_without_leader() {
    let served = TestServer::start(with_ui(), Limits::default()).await;
    served.become_follower(None);
    let response = served.exchange(&get("/", "Accept: text/html\r\n")).await;
    assert!(response.starts_with("HTTP/1.1 200") && response.ends_with(TEXT), "{response}");
}

#[tokio::test]
async fn same_origin_writes_work_for_any_host_name() {
    for (host, origin) in [
        ("127.0.0.1:8080", "http://127.0.0.1:8080"),
        ("localhost:8080", "http://localhost:8080"),
        ("ekiden.internal", "https://ekiden.internal"),
    ] {
        let world = TestApi::new();
        let headers = [
            ("origin", origin),
            ("sec-fetch-site", "same-origin"),
            ("content-type", "application/json"),
            ("accept", "application/json"),
        ];
        // An absolute request URL takes precedence over `Host`.
        let line = format!("POST http://{host}/v2/apps");
        let response = world.send(&line, &headers, app("/a", 1).to_string()).await;
        assert_eq!(response.status, 201, "{origin}: {}", response.text);
        world.fake.settle();
        let line = format!("DELETE http://{host}/v2/apps/a");
        assert_eq!(world.send(&line, &headers[..2], "").await.status, 200, "{origin}");
    }
}

#[tokio::test]
async fn follower_proxies_event_stream_for_browsers() {
    let leader = TestServer::start(TestApi::new(), Limits::default()).await;
    let follower = TestServer::start(TestApi::new(), Limits::default()).await;
    leader.become_leader();
    follower.become_follower(Some(leader.address.to_string()));
    let page = "Accept: text/event-stream\r\nSec-Fetch-Site: same-origin\r\n";
    let events = follower.exchange(&get("/v2/events", page)).await;
    assert!(events.starts_with("HTTP/1.1 200") && events.contains("event_stream_attached"), "{events}");
    let elsewhere = "Accept: text/event-stream\r\nSec-Fetch-Site: cross-site\r\n";
    assert!(follower.exchange(&get("/v2/events", elsewhere)).await.starts_with("HTTP/1.1 403"));
    let client = follower.exchange(&get("/v2/events", "Accept: text/event-stream\r\n")).await;
    assert!(client.starts_with("HTTP/1.1 302"), "Marathon clients are redirected: {client}");
}

#[tokio::test]
async fn proxied_stream_does_not_block_shutdown() {
    let leader = TestServer::start(TestApi::new(), Limits::default()).await;
    let world = TestApi::new();
    let end = world.shutdown.clone();
    let follower = TestServer::start(world, Limits::default()).await;
    leader.become_leader();
    follower.become_follower(Some(leader.address.to_string()));
    let page = "Accept: text/event-stream\r\nSec-Fetch-Site: same-origin\r\n";
    let request = get("/v2/events", page);
    let mut stream = TcpStream::connect(follower.address).await.unwrap();
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut text = Vec::new();
    while !String::from_utf8_lossy(&text).contains("event_stream_attached") {
        assert!(stream.read_buf(&mut text).await.unwrap() > 0, "{}", String::from_utf8_lossy(&text));
    }
    end.cancel();
    tokio::time::timeout(Duration::from_secs(10), stream.read_to_end(&mut text)).await.unwrap().unwrap();
    assert!(text.ends_with(b"0\r\n\r\n"), "the stream ends cleanly: {}", String::from_utf8_lossy(&text));
}
