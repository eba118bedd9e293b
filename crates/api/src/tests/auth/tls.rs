//! The API over TLS, including plaintext clients and slow handshakes.

use crate::Config;
use crate::server::Limits;
use crate::testing::FakeControlPlane;
use crate::tests::harness::{TestApi, app};
use crate::tests::transport::server::{TestServer, get, post};
use axum::body::Body;
use http::{Request, Response};
use http_client::tls::{Certificate, TlsError, Trust, connector};
use hyper::body::Incoming;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use std::path::PathBuf;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Returns a file of the test CA or of its certificate for `localhost`.
fn file(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../agent/src/fetch/testdata").join(name)
}

fn certificate() -> Certificate {
    let read = |name| std::fs::read(file(name)).unwrap();
    Certificate::new(&read("server.pem"), &read("server.key")).unwrap()
}

async fn start_tls_server(limits: Limits) -> TestServer {
    let world = TestApi::with(FakeControlPlane::new(), Config { is_secure: true, ..Config::default() });
    let served = TestServer::start_with_certificate(Some(certificate()), world, limits).await;
    served.become_leader();
    served
}

/// Sends a request over a new connection. Returns the TLS error on failure.
async fn send(trust: &Trust, request: Request<Body>) -> Result<Response<Incoming>, Option<TlsError>> {
    let mut plain = HttpConnector::new();
    plain.enforce_http(false);
    let client = Client::builder(TokioExecutor::new()).build(connector(plain, trust, true).unwrap());
    client.request(request).await.map_err(|it| TlsError::from_error(&it))
}

fn request(host: &str, served: &TestServer, line: &str, body: String) -> Request<Body> {
    let (method, path) = line.split_once(' ').unwrap();
    let url = format!("https://{host}:{}{path}", served.address.port());
    Request::builder().method(method).uri(url).body(Body::from(body)).unwrap()
}

#[tokio::test]
async fn tls_responses_use_https_urls() {
    let served = start_tls_server(Limits::default()).await;
    let trust = Trust::File(file("ca.pem"));
    let made = send(&trust, request("localhost", &served, "POST /v2/apps", app("/a", 0).to_string())).await.unwrap();
    assert_eq!(made.status(), 201);
    let port = served.address.port();
    assert_eq!(made.headers()["location"], format!("https://localhost:{port}/v2/apps/a"));
    assert_eq!(made.headers()["x-marathon-leader"], format!("https://127.0.0.1:{port}"));
}

#[tokio::test]
async fn distinguishes_tls_errors() {
    let served = start_tls_server(Limits::default()).await;
    let ping = |host: &str| request(host, &served, "GET /ping", String::new());
    let unknown = send(&Trust::System, ping("localhost")).await.unwrap_err();
    let Some(TlsError::UnknownCa(authority)) = unknown else { panic!("{unknown:?}") };
    // The server sends no chain, so the fingerprint is that of its own certificate.
    let known = Trust::Pinned(authority);
    assert_eq!(send(&known, ping("localhost")).await.unwrap().status(), 200);
    let other = Trust::Pinned("0".repeat(32).parse().unwrap());
    assert!(matches!(send(&other, ping("localhost")).await, Err(Some(TlsError::UnknownCa(_)))));
    let renamed = send(&Trust::File(file("ca.pem")), ping("127.0.0.1")).await.unwrap_err().unwrap();
    assert_eq!(renamed.to_string(), "its certificate is valid for localhost, not for 127.0.0.1");

    let plain = TestServer::start(TestApi::new(), Limits::default()).await;
    let refused = send(&Trust::System, request("localhost", &plain, "GET /ping", String::new())).await;
    assert_eq!(refused.unwrap_err(), Some(TlsError::NotTls));
}

#[tokio::test]
async fn plaintext_request_is_rejected_or_redirected() {
    let served = start_tls_server(Limits::default()).await;
    let reported = served.exchange(&post("/v2/apps", &app("/a", 0).to_string(), "")).await;
    assert!(reported.starts_with("HTTP/1.1 400") && reported.contains("use https://x/v2/apps,"), "{reported}");
    assert_eq!(served.world.fake.state().n_apps(), 0);
    let reported = served.exchange(&get("/v3/apps", "")).await;
    assert!(reported.contains("application/problem+json") && reported.contains("E0125"), "{reported}");
    let sent = served.exchange(&get("/ui/?a=b", "Accept: text/html,*/*\r\n")).await;
    assert!(sent.starts_with("HTTP/1.1 307") && sent.contains("location: https://x/ui/?a=b\r\n"), "{sent}");
}

#[tokio::test]
async fn slow_handshake_times_out_without_blocking_others() {
    let limits = Limits { handshake_timeout: Duration::from_secs(2), ..Limits::default() };
    let served = start_tls_server(limits).await;
    let mut slow = Vec::new();
    for output in [&[][..], &[22], &[22, 3, 1, 2, 0, 1]] {
        let mut stream = TcpStream::connect(served.address).await.unwrap();
        stream.write_all(output).await.unwrap();
        slow.push(stream);
    }
    let trust = Trust::File(file("ca.pem"));
    let ping = send(&trust, request("localhost", &served, "GET /ping", String::new())).await.unwrap();
    assert_eq!(ping.status(), 200);
    for mut stream in slow {
        assert_eq!(stream.read(&mut [0; 64]).await.unwrap_or(0), 0, "closed without a response");
    }
}

#[test]
fn invalid_certificate_does_not_replace_current_one() {
    let read = |name| std::fs::read(file(name)).unwrap();
    let shown = certificate();
    for (certificates, key, why) in [
        (read("ca.pem"), read("server.key"), "does not match the key"),
        (b"x".to_vec(), read("server.key"), "no PEM certificate found"),
        (read("server.pem"), read("server.pem"), "cannot read the key"),
    ] {
        let refused = shown.replace(&certificates, &key).unwrap_err();
        assert!(refused.contains(why), "{refused}");
    }
    shown.replace(&read("server.pem"), &read("server.key")).unwrap();
}
