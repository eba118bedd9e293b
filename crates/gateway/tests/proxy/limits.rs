//! Limits, timeouts and malformed requests.

use crate::app::{App, full};
use crate::client::{Client, connect, get, raw, read_all, request};
use crate::cluster::{Cluster, EDGE, FAR};
use crate::{NEVER, eventually, within};
use http_body_util::BodyExt as _;
use std::time::Duration;
use tokio::io::AsyncWriteExt as _;

const SHORT: Duration = Duration::from_millis(50);

#[tokio::test]
async fn rejects_malformed_and_oversized_requests() {
    let (mut cluster, app) = (Cluster::with(|it| it.limits.max_header_bytes = 4096), App::start("app").await);
    cluster.web("a", FAR, app.address);
    let large = |size| format!("GET / HTTP/1.1\r\nhost: a.test\r\nx: {}", "x".repeat(size));
    for (head, status) in [
        ("not http", 400),
        ("GET / HTTP/1.1", 400),
        ("GET / HTTP/1.1\r\nhost: a.test\r\nhost: b.test", 400),
        ("GET / HTTP/1.1\r\nhost: b@a.test", 400),
        ("OPTIONS * HTTP/1.1\r\nhost: a.test", 400),
        ("POST / HTTP/1.1\r\nhost: a.test\r\ncontent-length: 1\r\ncontent-length: 2", 400),
        ("POST / HTTP/1.1\r\nhost: a.test\r\ntransfer-encoding: gzip, chunked", 501),
        ("CONNECT a.test:80 HTTP/1.1\r\nhost: a.test", 501),
        (&large(100_000), 431),
        (&large(4_000), 200),
    ] {
        let mut stream = connect(cluster.http).await;
        stream.write_all(format!("{head}\r\nconnection: close\r\n\r\n").as_bytes()).await.unwrap();
        let response = read_all(&mut stream).await;
        assert!(response.starts_with(&format!("HTTP/1.1 {status}")), "{head:.80}: {response:.80}");
    }
    let oversized = request("GET", "a.test/", &[("x", &"x".repeat(5_000))], full(""));
    assert_eq!(Client::http2(cluster.http).await.send(oversized).await.status, 431);
    assert_eq!(app.requests(), 1);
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
