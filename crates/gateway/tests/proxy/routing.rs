//! Routes, headers, certificates and challenges.

use crate::app::{App, full};
use crate::client::{Client, assert_echoes, get, presents, raw, request, tls, websocket};
use crate::cluster::{Cluster, EDGE, FAR, id, route};
use model::gateway::{AppProtocol, Challenge, HttpRoute, Route, TlsCertificate};
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::Arc;

fn certificate(extensions: Vec<rcgen::CustomExtension>) -> TlsCertificate {
    let (mut params, key) =
        (rcgen::CertificateParams::default(), rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap());
    params.custom_extensions = extensions;
    TlsCertificate { chain: params.self_signed(&key).unwrap().pem(), key: key.serialize_pem() }
}

#[tokio::test]
async fn routes_by_host_and_path() {
    let mut cluster = Cluster::start();
    cluster.web("shop", EDGE, App::start("shop").await.address);
    cluster.define(
        "api",
        AppProtocol::Tcp,
        vec![Route::Http(HttpRoute { strip_path: true, ..route("shop.test/api") })],
    );
    cluster.run("api", FAR, App::start("api").await.address);
    for mut client in [Client::http1(cluster.http).await, Client::http2(cluster.http).await] {
        let seen = client.get("SHOP.test:81/apis?a").await.seen();
        assert_eq!([&seen["app"], &seen["uri"], &seen["headers"]["host"]], ["shop", "/apis?a", "SHOP.test:81"]);
        let seen = client.get("shop.test/api/a%2Fb?c").await.seen();
        assert_eq!([&seen["app"], &seen["uri"], &seen["headers"]["x-forwarded-prefix"]], ["api", "/a%2Fb?c", "/api"]);
        assert_eq!(client.get("shop.test/x/%2e%2e/api").await.status, 400);
        let missing = client.get("other.test/").await;
        assert_eq!(missing.text(), "404 Not Found: no app has a route for this host and path (Ekiden gateway)\n");
        assert_eq!(client.send(request("HEAD", "other.test/", &[], full(""))).await.status, 404);
        assert_eq!(client.send(request("HEAD", "shop.test/api", &[], full(""))).await.status, 200);
    }
}

#[tokio::test]
async fn a_route_moves_between_apps_and_streams_stay_open() {
    let mut cluster = Cluster::start();
    cluster.web("a", FAR, App::start("a").await.address);
    cluster.web("b", EDGE, App::start("b").await.address);
    let mut socket = websocket(cluster.http, "a.test").await;
    let [a, b] = ["a", "b"].map(|it| cluster.service(it).routes.clone());
    (cluster.service("a").routes, cluster.service("b").routes) = (b, a);
    cluster.publish();
    assert_eq!(get(cluster.http, "a.test/").await.seen()["app"], "b");
    assert_eq!(get(cluster.http, "b.test/").await.seen()["app"], "a");
    cluster.table.services.remove(&id("b"));
    cluster.publish();
    assert_eq!(get(cluster.http, "a.test/").await.status, 404);
    assert_echoes(&mut socket, "still open".into()).await;
}

#[tokio::test]
async fn forged_and_internal_headers_pass_in_neither_direction() {
    let mut cluster = Cluster::start();
    let app = App::start("app").await;
    for (name, node) in [("near", EDGE), ("far", FAR)] {
        cluster.web(name, node, app.address);
        let forged =
            ["x-forwarded-for", "x-forwarded-proto", "x-real-ip", "forwarded", "x-request-id", "x-ekiden-gateway"];
        let host = format!("{name}.test");
        let forged = request("GET", &format!("{host}/"), &forged.map(|it| (it, "forged")), full(""));
        let answer = Client::http1(cluster.http).await.send(forged).await;
        let request_id = answer.headers["x-request-id"].to_str().unwrap();
        let expect = json!({
            "host": host, "x-forwarded-host": host, "x-forwarded-proto": "http", "x-forwarded-port": "80",
            "x-forwarded-for": "127.0.0.1", "x-real-ip": "127.0.0.1", "x-request-id": request_id,
        });
        assert_eq!(answer.seen()["headers"], expect);
        assert_eq!(request_id.len(), 32);
        assert!(!answer.headers.contains_key("x-ekiden-gateway") && !answer.headers.contains_key("keep-alive"));
    }
}

#[tokio::test]
async fn only_trusted_proxies_may_use_the_proxy_protocol() {
    let app = App::start("app").await;
    let plain = "GET / HTTP/1.0\r\nhost: a.test\r\nx-forwarded-for: 192.0.2.9\r\n\r\n";
    let proxied = format!("PROXY TCP4 192.0.2.1 192.0.2.2 1 80\r\n{plain}");
    let start = |trusted: &str| {
        let mut cluster =
            Cluster::with(|it| (it.proxy_protocol, it.trusted_proxies) = (true, vec![trusted.parse().unwrap()]));
        cluster.web("a", EDGE, app.address);
        cluster
    };
    let (trusting, other) = (start("127.0.0.0/8"), start("10.0.0.0/8"));
    assert!(raw(trusting.http, &proxied).await.contains(r#""x-forwarded-for":"192.0.2.1""#));
    assert_eq!(raw(trusting.http, plain).await, "");
    assert!(raw(other.http, &proxied).await.starts_with("HTTP/1.1 400"));
    assert!(raw(other.http, plain).await.contains(r#""x-forwarded-for":"127.0.0.1""#));
}

#[tokio::test]
async fn redirects_to_https_except_for_challenges_and_trusted_proxies() {
    let mut cluster =
        Cluster::with(|it| (it.https_port, it.trusted_proxies) = (8443, vec!["127.0.0.1/32".parse().unwrap()]));
    cluster.define("a", AppProtocol::Http, vec![Route::Http(HttpRoute { redirect: true, ..route("a.test/") })]);
    for host in ["a.test", "unrouted.test"] {
        let challenge = Challenge::Http { token: "token".to_owned(), response: host.to_owned() };
        cluster.table.challenges.insert(host.to_owned(), challenge);
        cluster.publish();
        assert_eq!(get(cluster.http, &format!("{host}:80/.well-known/acme-challenge/token")).await.text(), host);
    }
    cluster.run("a", EDGE, App::start("a").await.address);
    assert_eq!(get(cluster.http, "a.test/.well-known/acme-challenge/other").await.status, 308);
    assert_eq!(get(cluster.http, "a.test:8000/x?y").await.headers["location"], "https://a.test:8443/x?y");
    let terminated = request("GET", "a.test/", &[("x-forwarded-proto", "https")], full(""));
    assert_eq!(Client::http1(cluster.http).await.send(terminated).await.status, 200);
    for alpn in ["http/1.1", "h2"] {
        let mut client = Client::over(tls(cluster.https, "a.test", alpn).await.unwrap(), alpn == "h2").await;
        assert_eq!(client.get("a.test/").await.seen()["headers"]["x-forwarded-proto"], "https");
    }
}

#[tokio::test]
async fn chooses_certificates_by_server_name() {
    let mut cluster = Cluster::start();
    let [exact, wildcard, default, renewed] = [(); 4].map(|()| certificate(Vec::new()));
    let mismatched = TlsCertificate { key: wildcard.key.clone(), ..exact.clone() };
    let challenge = certificate(vec![rcgen::CustomExtension::new_acme_identifier(&[0; 32])]);
    for (host, it) in [("a.test", &exact), ("*.test", &wildcard), ("broken.test", &mismatched)] {
        cluster.table.certificates.insert(host.to_owned(), Arc::new(it.clone()));
    }
    cluster.table.challenges.insert("a.test".to_owned(), Challenge::TlsAlpn(challenge.clone()));
    cluster.publish();
    let https = cluster.https;
    let shows = async |name, alpn, expect: &TlsCertificate| presents(&tls(https, name, alpn).await.unwrap(), expect);
    assert!(shows("A.test", "h2", &exact).await);
    assert!(shows("b.test", "h2", &wildcard).await);
    assert!(shows("broken.test", "h2", &wildcard).await);
    assert!(!shows("a.b.test", "h2", &wildcard).await);
    assert!(shows("a.test", "acme-tls/1", &challenge).await);
    assert!(tls(https, "b.test", "acme-tls/1").await.is_err());

    cluster.table.certificates.insert("a.test".to_owned(), Arc::new(renewed.clone()));
    cluster.table.certificates.insert("*".to_owned(), Arc::new(default.clone()));
    cluster.publish();
    assert!(shows("a.test", "h2", &renewed).await);
    assert!(shows("127.0.0.1", "h2", &default).await);
}

#[tokio::test]
async fn a_sticky_client_keeps_its_instance_until_that_drains() {
    let mut cluster = Cluster::start();
    cluster.define("a", AppProtocol::Http, vec![Route::Http(HttpRoute { sticky: true, ..route("a.test/") })]);
    cluster.run("a", EDGE, App::start("one").await.address);
    cluster.run("a", FAR, App::start("two").await.address);
    let three = cluster.run("a", FAR, App::start("three").await.address);
    let mut client = Client::http1(cluster.http).await;
    let mut send = async |cookie: &str| {
        let answer = client.send(request("GET", "a.test/", &[("cookie", cookie)], full(""))).await;
        let set = answer.headers.get("set-cookie").map(|it| it.to_str().unwrap().split(';').next().unwrap().to_owned());
        (answer.seen()["app"].as_str().unwrap().to_owned(), set)
    };
    let mut sessions = BTreeSet::new();
    crate::eventually(async || {
        let (app, cookie) = send("ekiden_sticky=unknown").await;
        sessions.insert((app, cookie.unwrap()));
        sessions.len() == 3
    })
    .await;
    for (app, cookie) in sessions.iter().cycle().take(9) {
        // A loaded machine can make the other node seem slow for a moment.
        crate::eventually(async || send(&format!("a=b; {cookie}")).await == (app.clone(), None)).await;
    }
    cluster.nodes[FAR].proxy.drain(three, crate::NEVER).await;
    let (app, cookie) = send(&sessions.iter().find(|it| it.0 == "three").unwrap().1).await;
    assert!(app != "three" && sessions.contains(&(app, cookie.unwrap())));
}
