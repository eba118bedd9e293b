//! Service addresses, and who may use them.

use crate::app::{App, tcp_app};
use crate::client::{Client, finish, get};
use crate::cluster::{Cluster, EDGE, FAR, PORT};
use model::PathId;
use model::gateway::{AppProtocol, Replicas};
use serde_json::json;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

#[tokio::test]
async fn balances_http_per_request_and_leaves_headers_alone() {
    let mut cluster = Cluster::start();
    cluster.web("api", EDGE, App::start("near").await.address);
    cluster.run("api", FAR, App::start("far").await.address);
    for is_http2 in [false, true] {
        let mut client = Client::over(cluster.call(None, "api", PORT).await, is_http2).await;
        for app in ["near", "far"] {
            crate::eventually(async || {
                let seen = client.get("Api:8080/").await.seen();
                assert_eq!(seen["headers"], json!({ "host": "Api:8080" }));
                seen["app"] == app
            })
            .await;
        }
    }
}

#[tokio::test]
async fn forwards_declared_and_undeclared_tcp_ports() {
    let mut cluster = Cluster::start();
    for (name, node) in [("near", EDGE), ("far", FAR)] {
        cluster.define(name, AppProtocol::Tcp, Vec::new());
        cluster.run(name, node, tcp_app().await);
        for port in [PORT, tcp_app().await.port()] {
            assert_eq!(finish(cluster.call(None, name, port).await, name).await, format!("hello {name}"));
        }
    }
}

#[tokio::test]
async fn both_gateways_enforce_isolation() {
    let mut cluster = Cluster::with(|it| it.limits.endpoint_wait = Duration::ZERO);
    for name in ["vault/db", "vault/web", "other"] {
        cluster.define(name, AppProtocol::Tcp, Vec::new());
    }
    cluster.run("vault/db", FAR, tcp_app().await);
    assert_eq!(finish(cluster.call(Some("other"), "vault/db", PORT).await, "").await, "hello ");
    cluster.service("vault/db").scope.isolated = PathId::parse("/vault").ok();
    // The first gateway still has the old table, and then the new one.
    for node in [FAR, EDGE] {
        cluster.nodes[node].apply(&cluster.table);
        for (caller, expect) in [(Some("other"), ""), (None, ""), (Some("vault/web"), "hello ")] {
            assert_eq!(finish(cluster.call(caller, "vault/db", PORT).await, "").await, expect, "{caller:?}");
        }
        assert_eq!(cluster.nodes[node].metric(r#"rejections_total{reason="denied"}"#), Some(2));
    }
}

#[tokio::test]
async fn isolation_applies_to_open_http_connections() {
    let mut cluster = Cluster::start();
    cluster.web("api", EDGE, App::start("api").await.address);
    let mut client = Client::over(cluster.call(None, "api", PORT).await, false).await;
    assert_eq!(client.get("api/").await.status, 200);
    cluster.service("api").scope.isolated = PathId::parse("/api").ok();
    cluster.publish();
    assert_eq!(client.get("api/").await.status, 403);
    assert_eq!(get(cluster.http, "api.test/").await.status, 200);
}

#[tokio::test]
async fn a_gateway_serves_only_the_nodes_in_its_table() {
    let mut cluster = Cluster::with(|it| it.limits.endpoint_wait = Duration::ZERO);
    let app = App::start("app").await;
    cluster.web("a", FAR, app.address);
    let mut client = Client::http1(cluster.http).await;
    assert_eq!(client.get("a.test/").await.status, 200);
    cluster.table.nodes.remove(&cluster.nodes[EDGE].name);
    cluster.publish();
    // One request uses the open connection between the gateways, and a call over TCP needs a new one.
    assert_eq!(client.get("a.test/").await.status, 502);
    assert_eq!(finish(cluster.call(None, "a", tcp_app().await.port()).await, "").await, "");
    assert_eq!(app.requests(), 1);
}

#[tokio::test]
async fn a_revoked_certificate_is_refused_at_either_end() {
    for node in [EDGE, FAR] {
        let mut cluster = Cluster::with(|it| it.limits.endpoint_wait = Duration::ZERO);
        let app = App::start("app").await;
        cluster.web("a", FAR, app.address);
        let mut client = Client::http1(cluster.http).await;
        assert_eq!(client.get("a.test/").await.status, 200);
        cluster.entry(node).revoked_before = 7;
        cluster.publish();
        // The connection between the gateways is still open.
        assert_eq!((client.get("a.test/").await.status, app.requests()), (502, 1));
        assert_eq!(finish(cluster.call(None, "a", tcp_app().await.port()).await, "").await, "");

        cluster.readmit(node, 7);
        crate::eventually(async || get(cluster.http, "a.test/").await.status == 200).await;
    }
}

/// Returns a server that sends its name, and then keeps the connection open.
async fn named_server(name: &'static str) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        let mut open = Vec::new();
        while let Ok((mut stream, _)) = listener.accept().await {
            stream.write_all(name.as_bytes()).await.unwrap();
            open.push(stream);
        }
    });
    address
}

#[tokio::test]
async fn connections_follow_the_roles_of_replicas() {
    let mut cluster = Cluster::start();
    cluster.define("db", AppProtocol::Tcp, Vec::new());
    let (near, far) =
        (cluster.run("db", EDGE, named_server("n").await), cluster.run("db", FAR, named_server("f").await));
    let roles = |epoch, primary, reader| Some(Replicas { epoch, primary, read_port: PORT + 1, readers: vec![reader] });
    for (epoch, (primary, reader, names)) in (1..).step_by(2).zip([(near, far, *b"nf"), (far, near, *b"fn")]) {
        // A connection waits while there is no primary.
        cluster.service("db").replicas = roles(epoch, None, reader);
        cluster.publish();
        let mut writer = cluster.call(None, "db", PORT).await;
        for _ in 0..3 {
            assert_eq!(cluster.call(None, "db", PORT + 1).await.read_u8().await.unwrap(), names[1]);
        }
        cluster.service("db").replicas = roles(epoch, Some(primary), reader);
        cluster.publish();
        assert_eq!(writer.read_u8().await.unwrap(), names[0]);

        cluster.service("db").replicas = roles(epoch + 1, None, reader);
        cluster.publish();
        assert!(writer.read_u8().await.is_err(), "the connection to the former primary is closed");
    }
}
