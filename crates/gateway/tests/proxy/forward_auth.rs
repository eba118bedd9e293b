//! Forward authentication, with a service in the cluster or at a URL.

use crate::app::{App, Body, full, refusing};
use crate::auth::{basic, clients, get_with, login, set_users};
use crate::client::{Answer, Client, get, request};
use crate::cluster::{Cluster, EDGE, FAR, id, route};
use crate::tls::TlsFront;
use crate::within;
use bytes::Bytes;
use futures::stream;
use http::request::Parts;
use http::{HeaderMap, Request, Response};
use http_body_util::{BodyExt as _, StreamBody};
use http_client::tls::Trust;
use hyper::body::{Frame, Incoming};
use hyper_util::rt::{TokioExecutor, TokioIo};
use model::PathId;
use model::gateway::{AppProtocol, Auth, AuthMethod, AuthService, ForwardAuth, HttpRoute, Route, RouteOptions};
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::net::TcpListener;

const VALID: (&str, &str) = ("cookie", "session=valid");

/// An authentication service whose response depends on the `session` cookie.
struct Service {
    address: SocketAddr,
    requests: Arc<Mutex<Vec<Parts>>>,
}

impl Service {
    async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let service = Self { address: listener.local_addr().unwrap(), requests: Arc::default() };
        let requests = Arc::clone(&service.requests);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                stream.set_nodelay(true).unwrap();
                let requests = Arc::clone(&requests);
                let respond = hyper::service::service_fn(move |request: Request<Incoming>| {
                    let head = request.into_parts().0;
                    let cookie = head.headers.get("cookie").map(|it| it.to_str().unwrap().to_owned());
                    requests.lock().unwrap().push(head);
                    decide(cookie.unwrap_or_default())
                });
                tokio::spawn(async move {
                    let builder = hyper_util::server::conn::auto::Builder::new(TokioExecutor::new());
                    let _ = builder.serve_connection(TokioIo::new(stream), respond).await;
                });
            }
        });
        service
    }

    fn last(&self) -> Parts {
        self.requests.lock().unwrap().pop().unwrap()
    }
}

async fn decide(cookie: String) -> io::Result<Response<Body>> {
    let response = Response::builder().header("set-cookie", "a=1").header("set-cookie", "b=2");
    let response = match cookie.trim_start_matches("session=") {
        "valid" => {
            let response = response.status(202).header("remote-user", "alice").header("remote-unlisted", "1");
            response.header("remote-groups", "ops").header("remote-groups", "dev").body(full("Authenticated"))
        }
        "anonymous" => response.body(full("")),
        "failing" => response.status(500).header("remote-user", "alice").body(full("stack trace")),
        "large" => response.status(403).body(full(vec![0; 300_000])),
        "crashing" => return Err(io::Error::other("crashed")),
        "hanging" => std::future::pending().await,
        _ => response.status(302).header("location", "https://login.test/?rd=1").body(full("Log in")),
    };
    Ok(response.unwrap())
}

fn forward(service: AuthService) -> Auth {
    let headers = ["remote-user", "remote-groups", "authorization"].map(str::to_owned).to_vec();
    Auth { method: AuthMethod::Forward(ForwardAuth { service, headers }), except: vec!["/app/open".to_owned()] }
}

fn in_cluster() -> AuthService {
    AuthService::App { app: id("login"), port: None, path: "/verify?policy=1".to_owned() }
}

/// Runs an app at `a.test/app`, with `stripPath`.
async fn protect(cluster: &mut Cluster, node: usize, auth: Vec<Auth>, timeout_ms: Option<u64>) -> App {
    let options = RouteOptions { auth, timeout_ms, ..RouteOptions::default() }.shared();
    let route = HttpRoute { options, strip_path: true, ..route("a.test/app") };
    cluster.define("a", AppProtocol::Http, vec![Route::Http(route)]);
    let app = App::start("app").await;
    cluster.run("a", node, app.address);
    app
}

async fn start(node: usize) -> (Cluster, App, Service) {
    let mut cluster = Cluster::with(|it| it.trusted_proxies = vec!["127.0.0.0/8".parse().unwrap()]);
    let service = Service::start().await;
    cluster.web("login", node, service.address);
    let app = protect(&mut cluster, node, vec![forward(in_cluster())], None).await;
    (cluster, app, service)
}

async fn visit(cluster: &Cluster, session: &str) -> Answer {
    get_with(&mut Client::http1(cluster.http).await, "a.test/app", &[("cookie", &format!("session={session}"))]).await
}

#[track_caller]
fn assert_denies(answer: &Answer, status: u16, reason: &str) {
    assert!(answer.status == status && answer.text().contains(reason), "{answer:?}");
}

#[tokio::test]
async fn describes_the_request_as_traefik_does_and_copies_the_listed_headers() {
    let forged = ["x-forwarded-uri", "x-forwarded-host", "x-forwarded-method", "x-original-url", "remote-user"];
    let mut headers = forged.map(|it| (it, "forged")).to_vec();
    headers.extend([VALID, ("authorization", "Bearer 1"), ("x-forwarded-for", "192.0.2.1, 192.0.2.2")]);
    for node in [EDGE, FAR] {
        let (cluster, _app, service) = start(node).await;
        for mut client in clients(&cluster).await {
            let answer = client.send(request("POST", "a.test:81/app/x%20y?q=1", &headers, full("body"))).await;
            let asked = service.last();
            assert_eq!((asked.method.as_str(), asked.uri.to_string().as_str()), ("GET", "/verify?policy=1"));
            for (name, value) in [
                ("host", "login.ekiden.internal:8080"),
                ("x-forwarded-method", "POST"),
                ("x-forwarded-proto", "http"),
                ("x-forwarded-host", "a.test:81"),
                ("x-forwarded-uri", "/app/x%20y?q=1"),
                ("x-forwarded-for", "192.0.2.2"),
                ("authorization", "Bearer 1"),
                VALID,
            ] {
                assert_eq!(asked.headers[name], value, "{name}");
            }
            assert!(asked.headers.values().all(|it| it != "forged") && !asked.headers.contains_key("content-length"));

            let seen = answer.seen();
            assert!(seen["uri"] == "/x%20y?q=1" && seen["bytes"] == 4, "{seen}");
            assert_eq!([&seen["headers"]["remote-user"], &seen["headers"]["remote-groups"]], ["alice", "dev"]);
            assert!(seen["headers"]["remote-unlisted"].is_null() && seen["headers"]["authorization"].is_null());
            assert_eq!(answer.headers.get_all("set-cookie").iter().collect::<Vec<_>>(), ["a=1", "b=2"]);
        }
    }
}

#[tokio::test]
async fn sends_a_denial_to_the_client() {
    for node in [EDGE, FAR] {
        let (cluster, app, _service) = start(node).await;
        for mut client in clients(&cluster).await {
            for (method, body) in [("HEAD", ""), ("GET", "Log in")] {
                let answer = client.send(request(method, "a.test/app", &[], full(""))).await;
                assert_eq!((answer.status, answer.text()), (302, body));
                assert_eq!(answer.headers["location"], "https://login.test/?rd=1");
                assert_eq!(answer.headers.get_all("set-cookie").iter().count(), 2);
            }
        }
        assert_eq!(app.requests(), 0);
    }
}

#[tokio::test]
async fn a_client_cannot_send_a_listed_header_or_trailer() {
    let headers = [("cookie", "session=anonymous"), ("Remote-User", "forged"), ("remote_groups", "forged")];
    for node in [EDGE, FAR] {
        let (cluster, _app, _service) = start(node).await;
        for mut client in clients(&cluster).await {
            for target in ["a.test/app", "a.test/app/open"] {
                let answer = get_with(&mut client, target, &headers).await;
                assert!(answer.status == 200 && !answer.text().contains("forged"), "{answer:?}");
            }
            let names = ["digest", "remote-user", "remote_groups", "x.forwarded.user"];
            let trailers: HeaderMap = names.map(|it| (it.parse().unwrap(), 1.into())).into_iter().collect();
            let frames = [Frame::data(Bytes::from("body")), Frame::trailers(trailers)].map(Ok);
            let (body, declared) = (StreamBody::new(stream::iter(frames)).boxed_unsync(), names.join(", "));
            let sent = [VALID, ("trailer", &declared)];
            let seen = client.send(request("POST", "a.test/app/trailers", &sent, body)).await.seen();
            assert_eq!(seen["trailers"], serde_json::json!(["digest"]), "{seen}");
        }
    }
}

#[tokio::test]
async fn a_failing_service_denies_access() {
    for node in [EDGE, FAR] {
        let mut cluster = Cluster::with(|it| it.limits.endpoint_wait = Duration::ZERO);
        let app = protect(&mut cluster, node, vec![forward(in_cluster())], None).await;
        assert_denies(&visit(&cluster, "valid").await, 503, "the authentication app does not exist");
        cluster.define("login", AppProtocol::Http, Vec::new());
        assert_denies(&visit(&cluster, "valid").await, 503, "the authentication app has no healthy instance");
        let (_reserved, address) = refusing();
        cluster.run("login", node, address);
        assert_denies(&visit(&cluster, "valid").await, 502, "cannot connect to the authentication service");

        cluster.nodes[node].local.retain(|it| it.app != id("login"));
        cluster.web("login", node, Service::start().await.address);
        assert_denies(&visit(&cluster, "failing").await, 502, "responded with a server error");
        assert_denies(&visit(&cluster, "large").await, 502, "above 256 KiB");
        assert_denies(&visit(&cluster, "crashing").await, 502, "without a valid response");
        let impatient = protect(&mut cluster, node, vec![forward(in_cluster())], Some(50)).await;
        assert_denies(&visit(&cluster, "hanging").await, 504, "the authentication service did not respond");
        assert_eq!(app.requests() + impatient.requests(), 0);
    }
}

#[tokio::test]
async fn isolation_applies_to_the_service() {
    let (mut cluster, _app, service) = start(FAR).await;
    cluster.service("login").scope.isolated = PathId::parse("/login").ok();
    cluster.publish();
    assert_denies(&visit(&cluster, "valid").await, 502, "isolated");
    assert!(service.requests.lock().unwrap().is_empty());
}

#[tokio::test]
async fn both_checks_of_a_route_must_pass() {
    let (mut cluster, _app, service) = start(EDGE).await;
    protect(&mut cluster, EDGE, vec![basic(), forward(in_cluster())], None).await;
    set_users(&mut cluster, "bob:secret");
    let (mut client, bob) = (Client::http1(cluster.http).await, login("bob:secret"));
    assert_eq!(get_with(&mut client, "a.test/app/open", &[VALID]).await.status, 401);
    assert_eq!(get_with(&mut client, "a.test/app", &[("authorization", &bob)]).await.status, 302);
    let seen = get_with(&mut client, "a.test/app", &[VALID, ("authorization", &bob)]).await.seen();
    assert_eq!([&seen["headers"]["x-forwarded-user"], &seen["headers"]["remote-user"]], ["bob", "alice"]);
    assert!(!service.last().headers.contains_key("authorization"));
}

#[tokio::test]
async fn asks_a_url_and_verifies_its_certificate() {
    let service = Service::start().await;
    let (trusted, unknown) = (TlsFront::start(service.address).await, TlsFront::start(service.address).await);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, &trusted.certificate.chain).unwrap();
    let mut cluster = Cluster::with(|it| {
        (it.auth_urls.trust, it.auth_urls.allow_loopback) = (Trust::File(file.path().into()), true);
    });
    for origin in [format!("http://{}", service.address), format!("https://localhost:{}", trusted.address.port())] {
        protect(&mut cluster, FAR, vec![forward(AuthService::Url(format!("{origin}?a=1")))], None).await;
        for mut client in clients(&cluster).await {
            assert_eq!(get_with(&mut client, "a.test/app", &[VALID]).await.seen()["headers"]["remote-user"], "alice");
            let asked = service.last();
            assert!(asked.uri == "/?a=1" && origin.ends_with(asked.headers["host"].to_str().unwrap()), "{asked:?}");
            assert_eq!(client.get("a.test/app").await.status, 302);
        }
    }
    let (_reserved, closed) = refusing();
    for (url, reason) in [
        (format!("https://localhost:{}/", unknown.address.port()), "TLS handshake"),
        (format!("https://{}/", trusted.address), "TLS handshake"),
        (format!("http://{closed}/"), "cannot connect"),
    ] {
        protect(&mut cluster, FAR, vec![forward(AuthService::Url(url))], None).await;
        assert_denies(&visit(&cluster, "valid").await, 502, reason);
    }
}

#[tokio::test]
async fn a_url_cannot_lead_to_loopback() {
    let (mut cluster, service) = (Cluster::start(), Service::start().await);
    for host in ["127.0.0.1", "localhost"] {
        let url = format!("http://{host}:{}/", service.address.port());
        protect(&mut cluster, EDGE, vec![forward(AuthService::Url(url))], None).await;
        assert_denies(&visit(&cluster, "valid").await, 502, "has a loopback");
    }
    assert!(service.requests.lock().unwrap().is_empty());
}

#[tokio::test]
async fn a_url_that_leads_to_its_own_route_does_not_loop() {
    let mut cluster = Cluster::with(|it| it.auth_urls.allow_loopback = true);
    let auth = vec![forward(AuthService::Url(format!("http://{}/", cluster.http)))];
    let options = RouteOptions { auth, ..RouteOptions::default() }.shared();
    cluster.define("a", AppProtocol::Http, vec![Route::Http(HttpRoute { options, ..route("*/") })]);
    assert_denies(&within(get(cluster.http, "a.test/")).await, 502, "itself uses forward authentication");
    assert_eq!(cluster.nodes[EDGE].metric(r#"rejections_total{reason="authentication"}"#), Some(2));
}

#[tokio::test]
async fn a_private_address_is_limited_to_the_configured_networks_or_else_reported() {
    let service = Service::start().await;
    for (network, status) in [(None, 200), (Some("127.0.0.1/32"), 200), (Some("127.0.0.2/32"), 502)] {
        let mut cluster = Cluster::with(|config| {
            config.auth_urls.allow_loopback = true;
            config.auth_urls.private_networks = network.map(|text| vec![text.parse().unwrap()]);
        });
        protect(&mut cluster, EDGE, vec![forward(AuthService::Url(format!("http://{}/", service.address)))], None)
            .await;
        assert_eq!(visit(&cluster, "valid").await.status, status);
        assert_eq!(cluster.nodes[EDGE].proxy.problems().concat().contains("forward_auth_networks"), network.is_none());
    }
    assert_eq!(service.requests.lock().unwrap().len(), 2);
}

#[tokio::test]
async fn a_renewed_cookie_is_private_even_with_a_shared_cache() {
    let (mut cluster, _app, _service) = start(EDGE).await;
    let options = RouteOptions { auth: vec![forward(in_cluster())], shared_cache: true, ..RouteOptions::default() };
    cluster.service("a").routes = vec![Route::Http(HttpRoute { options: options.shared(), ..route("a.test/") })];
    cluster.publish();
    assert_eq!(visit(&cluster, "valid").await.headers["cache-control"], "private");
}
