//! Limits, timeouts and malformed requests.

use crate::app::{App, full};
use crate::client::{Client, connect, finish, get, raw, request};
use crate::cluster::{Cluster, EDGE, FAR, PORT};
use crate::{NEVER, eventually, within};
use gateway::proxy::AccessLog;
use http_body_util::BodyExt as _;
use std::time::Duration;
use tokio::io::AsyncWriteExt as _;

const SHORT: Duration = Duration::from_millis(50);

#[tokio::test]
async fn explains_and_logs_malformed_and_oversized_requests() {
    let (directory, app) = (tempfile::tempdir().unwrap(), App::start("app").await);
    let log = directory.path().join("access.log");
    let mut cluster =
        Cluster::with(|it| (it.limits.max_header_bytes, it.access_log) = (4096, AccessLog::File(log.clone())));
    cluster.web("a", FAR, app.address);
    let large = |size| format!("GET / HTTP/1.1\r\nhost: a.test\r\nx: {}", "x".repeat(size));
    let post = |rest: &str| format!("POST / HTTP/1.1\r\nhost: a.test\r\n{rest}");
    let rejected = [
        ("GET / FTP/1.1", 400, "the first line"),
        ("GET /a b HTTP/1.1", 400, "without spaces"),
        ("GET /\x01?secret HTTP/1.1\r\nHost: a.test", 400, "percent-encode"),
        ("GET / HTTP/1.1", 400, "Host"),
        ("GET / HTTP/1.1\r\nhost: a.test\r\nhost: b.test", 400, "Host"),
        ("GET / HTTP/1.1\r\nhost: b@a.test", 400, "Host"),
        ("GET * HTTP/1.1\r\nhost: a.test", 400, "must be a path"),
        (&post("content-length: 1\r\ncontent-length: 2"), 400, "ambiguous"),
        (&post("content-length: +1"), 400, "ambiguous"),
        (&post("transfer-encoding: chunked, gzip"), 400, "ambiguous"),
        (&post("transfer-encoding : chunked"), 400, "invalid name"),
        (&post("transfer-encoding:\r\n chunked"), 400, "folded"),
        (&post("transfer-encoding: gzip, chunked"), 501, "transfer codings"),
        ("CONNECT a.test:80 HTTP/1.1\r\nhost: a.test", 501, "CONNECT"),
        (&large(100_000), 431, "too large"),
    ];
    for (head, status, reason) in rejected {
        let response = finish(connect(cluster.http).await, &format!("{head}\r\n\r\n")).await;
        let is_explained = response.contains(reason) && response.ends_with("(Ekiden gateway)\n");
        assert!(response.starts_with(&format!("HTTP/1.1 {status}")) && is_explained, "{head:.80}: {response}");
    }
    assert!(raw(cluster.http, &(large(4_000) + "\r\nconnection: close\r\n\r\n")).await.starts_with("HTTP/1.1 200"));
    let oversized = request("GET", "a.test/", &[("x", &"x".repeat(5_000))], full(""));
    assert!(Client::http2(cluster.http).await.send(oversized).await.text().starts_with("431 Request Header Fields"));
    assert!(finish(cluster.call(None, "a", PORT).await, "GET / FTP/1.1\r\n").await.contains("the first line"));
    assert!(finish(cluster.call(None, "a", PORT).await, "GET / HTTP/1.1\r\n\r\n").await.contains("Host"));

    let logged = || std::fs::read_to_string(&log).unwrap();
    eventually(async || logged().matches(r#""error":"#).count() == rejected.len() + 3).await;
    assert!(logged().contains(r#""host":"a.test","path":"/\u0001","status":400"#), "{}", logged());
    assert_eq!(app.requests(), 1);
}

#[tokio::test]
async fn never_takes_the_body_of_a_rejected_request_for_a_request() {
    let (mut cluster, app) = (Cluster::start(), App::start("app").await);
    cluster.web("a", EDGE, app.address);
    let body = b"GET /caf\xe9 HTTP/1.1\r\nhost: a.test\r\n\r\n";
    let head = format!("POST http://[/ HTTP/1.1\r\nhost: a.test\r\ncontent-length: {}\r\n\r\n", body.len());
    let mut stream = connect(cluster.http).await;
    stream.write_all(&[head.as_bytes(), body].concat()).await.unwrap();
    assert!(finish(stream, "").await.starts_with("HTTP/1.1 400"));
    assert_eq!(app.requests(), 0);
}

#[tokio::test]
async fn closes_slow_clients() {
    let silent = Cluster::with(|it| it.limits.handshake_timeout = SHORT);
    for address in [silent.http, silent.https] {
        assert_eq!(raw(address, "").await, "");
    }
    let slow = Cluster::with(|it| (it.limits.header_timeout, it.limits.keepalive_timeout) = (SHORT, NEVER));
    let mut stream = connect(slow.http).await;
    stream.write_all(b"GET / HTTP/1.1\r\nx: ").await.unwrap();
    eventually(async || stream.write_all(b"x").await.is_err()).await;
    assert_eq!(slow.nodes[EDGE].metric(r#"rejections_total{reason="header_timeout"}"#), Some(1));
}

#[tokio::test]
async fn closes_idle_connections_but_not_busy_ones() {
    let (mut cluster, app) = (Cluster::with(|it| it.limits.keepalive_timeout = SHORT), App::start("app").await);
    cluster.web("a", EDGE, app.address);
    let held = tokio::spawn(get(cluster.http, "a.test/hold"));
    eventually(async || app.requests() == 1).await;
    assert!(raw(cluster.http, "GET / HTTP/1.1\r\nhost: a.test\r\n\r\n").await.starts_with("HTTP/1.1 200"));
    let Client::Http2(idle) = Client::http2(cluster.http).await else { unreachable!() };
    eventually(async || idle.is_closed()).await;
    app.release.add_permits(1);
    assert_eq!(held.await.unwrap().status, 200);
}

#[tokio::test]
async fn a_silent_app_times_out() {
    let mut cluster = Cluster::with(|it| it.limits.idle_timeout = 4 * SHORT);
    cluster.web("a", EDGE, App::start("app").await.address);
    for is_http2 in [false, true] {
        let answer = Client::over(connect(cluster.http).await, is_http2).await.get("a.test/hold").await;
        assert!(answer.text().starts_with("504 Gateway Timeout: the app did not respond"));
    }
    let mut client = Client::http1(cluster.http).await;
    let events = client.start(request("GET", "a.test/events", &[], full(""))).await;
    // On a loaded machine, even the headers can be too late.
    assert!(events.status() == 504 || within(events.collect()).await.is_err());
}

#[tokio::test]
async fn refuses_connections_over_the_limit() {
    let cluster = Cluster::with(|it| it.limits.max_connections = 1);
    let mut first = Client::http1(cluster.http).await;
    assert_eq!(first.get("a.test/").await.status, 404);
    let attempt = async || raw(cluster.http, "GET / HTTP/1.0\r\n\r\n").await;
    assert_eq!(attempt().await, "");
    drop(first);
    eventually(async || attempt().await.contains("404")).await;
}
