//! Draining instances and replacing gateways.

use crate::app::{App, full, tcp_app};
use crate::client::{Client, assert_echoes, close_code, finish, get, request, websocket};
use crate::cluster::{Cluster, EDGE, FAR, PORT};
use crate::{NEVER, eventually, within};
use futures::poll;
use http_body_util::BodyExt as _;
use model::Timestamp;
use model::gateway::AppProtocol;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;
use tokio::io::AsyncReadExt as _;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// Clients that keep sending requests that cannot be repeated, and fail the test if one fails.
struct Load {
    clients: JoinSet<()>,
    responses: Vec<Arc<AtomicUsize>>,
    stop: CancellationToken,
}

impl Load {
    fn start(address: SocketAddr, use_http2: &[bool]) -> Self {
        let mut load = Self { clients: JoinSet::new(), responses: Vec::new(), stop: CancellationToken::new() };
        for &is_http2 in use_http2 {
            let (responses, stop) = (Arc::<AtomicUsize>::default(), load.stop.clone());
            load.responses.push(Arc::clone(&responses));
            load.clients.spawn(async move {
                let mut client = Client::over(crate::client::connect(address).await, is_http2).await;
                while !stop.is_cancelled() {
                    let answer = client.send(request("POST", "a.test/", &[], full("body"))).await;
                    assert_eq!(answer.seen()["bytes"], 4);
                    if answer.headers.get("connection").is_some_and(|it| it == "close") {
                        client = Client::http1(address).await;
                    }
                    responses.fetch_add(1, SeqCst);
                }
            });
        }
        load
    }

    /// Waits until each client has had a few more responses.
    async fn progress(&mut self) {
        let goals: Vec<_> = self.responses.iter().map(|it| it.load(SeqCst) + 5).collect();
        eventually(async || {
            assert!(self.clients.try_join_next().is_none(), "a client failed");
            self.responses.iter().zip(&goals).all(|(it, goal)| it.load(SeqCst) >= *goal)
        })
        .await;
    }

    async fn finish(self) {
        self.stop.cancel();
        self.clients.join_all().await;
    }
}

#[tokio::test]
async fn a_drain_waits_for_requests_and_is_final() {
    let (mut cluster, old) = (Cluster::with(|it| it.limits.endpoint_wait = Duration::ZERO), App::start("old").await);
    let instance = cluster.web("a", FAR, old.address);
    let held = tokio::spawn(get(cluster.http, "a.test/hold"));
    eventually(async || old.requests() == 1).await;
    let proxy = cluster.nodes[FAR].proxy.clone();
    let mut drain = pin!(proxy.drain(instance, NEVER));
    assert!(poll!(&mut drain).is_pending());
    assert_eq!(get(cluster.http, "a.test/").await.seen()["app"], "old");
    assert!(poll!(&mut drain).is_pending());
    old.release.add_permits(1);
    within(drain).await;
    assert_eq!(held.await.unwrap().status, 200);

    proxy.set_local(Vec::new());
    cluster.publish();
    assert_eq!((get(cluster.http, "a.test/").await.status, old.requests()), (503, 2));
}

#[tokio::test]
async fn a_waiting_request_follows_its_route_to_another_app() {
    for node in [EDGE, FAR] {
        let (mut cluster, new) = (Cluster::with(|it| it.limits.endpoint_wait = NEVER), App::start("new").await);
        let old = cluster.web("a", node, App::start("old").await.address);
        cluster.define("b", AppProtocol::Http, Vec::new());
        cluster.run("b", node, new.address);
        within(cluster.nodes[node].proxy.drain(old, NEVER)).await;
        let mut waiting = pin!(get(cluster.http, "a.test/"));
        assert!(tokio::time::timeout(Duration::from_millis(100), &mut waiting).await.is_err());
        cluster.service("b").routes = std::mem::take(&mut cluster.service("a").routes);
        cluster.publish();
        assert_eq!(waiting.await.seen()["app"], "new");
    }
}

#[tokio::test]
async fn a_drain_closes_websockets_and_leaves_tcp_alone() {
    for node in [EDGE, FAR] {
        let mut cluster = Cluster::start();
        let web = cluster.web("a", node, App::start("app").await.address);
        cluster.define("db", AppProtocol::Tcp, Vec::new());
        let db = cluster.run("db", node, tcp_app().await);
        let (socket, mut stream) = (websocket(cluster.http, "a.test").await, cluster.call(None, "db", PORT).await);
        within(stream.read_exact(&mut [0; 6])).await.unwrap();
        let proxy = &cluster.nodes[node].proxy;
        assert_eq!(tokio::join!(close_code(socket), within(proxy.drain(web, NEVER))).0, 1001);
        within(proxy.drain(db, NEVER)).await;
        assert_eq!(finish(stream, "still open").await, "still open");
    }
}

#[tokio::test]
async fn endless_responses_end_at_the_drain_timeout() {
    for node in [EDGE, FAR] {
        let mut cluster = Cluster::start();
        let instance = cluster.web("a", node, App::start("app").await.address);
        let mut clients = [Client::http1(cluster.http).await, Client::http1(cluster.http).await];
        let events = clients[0].start(request("GET", "a.test/events", &[], full(""))).await;
        let download = clients[1].start(request("GET", "a.test/endless", &[], full(""))).await;
        within(cluster.nodes[node].proxy.drain(instance, Duration::from_millis(20))).await;
        assert!(within(events.collect()).await.is_ok());
        assert!(within(download.collect()).await.is_err());
    }
}

#[tokio::test]
async fn a_rolling_update_fails_no_request_even_with_a_stale_table() {
    let (mut cluster, mut app) = (Cluster::start(), App::start("app").await);
    let mut old = (EDGE, cluster.web("a", EDGE, app.address));
    let mut load = Load::start(cluster.http, &[false, false, true, true]);
    for node in [FAR, FAR, EDGE, EDGE, FAR] {
        load.progress().await;
        let next = App::start("app").await;
        let new = cluster.run("a", node, next.address);
        within(cluster.nodes[old.0].proxy.drain(old.1, NEVER)).await;
        let served = app.requests();
        load.progress().await;
        assert_eq!(app.requests(), served);
        (old, app) = ((node, new), next);
    }
    load.finish().await;
}

#[tokio::test]
async fn a_replaced_version_is_a_last_resort_while_its_agent_still_lists_it() {
    let mut cluster = Cluster::start();
    cluster.web("a", EDGE, App::start("old").await.address);
    let new = cluster.run("a", EDGE, App::start("new").await.address);
    cluster.nodes[EDGE].local[1].version = Timestamp(1);
    cluster.service("a").endpoints.remove(0);
    cluster.service("a").endpoints[0].version = Timestamp(1);
    cluster.publish();
    for _ in 0..4 {
        assert_eq!(get(cluster.http, "a.test/").await.seen()["app"], "new");
    }
    within(cluster.nodes[EDGE].proxy.drain(new, NEVER)).await;
    assert_eq!(get(cluster.http, "a.test/").await.seen()["app"], "old");
}

#[tokio::test]
async fn a_node_with_a_lost_agent_serves_only_the_instances_in_the_table() {
    let mut cluster = Cluster::with(|it| it.limits.endpoint_wait = Duration::ZERO);
    cluster.web("kept", EDGE, App::start("kept").await.address);
    cluster.web("moved", EDGE, App::start("old").await.address);
    cluster.web("stopped", EDGE, App::start("stopped").await.address);
    cluster.run("moved", FAR, App::start("new").await.address);
    cluster.service("moved").endpoints.remove(0);
    cluster.service("stopped").endpoints.clear();
    cluster.publish();
    cluster.entry(EDGE).is_lost = true;
    cluster.publish();
    for _ in 0..4 {
        assert_eq!(get(cluster.http, "moved.test/").await.seen()["app"], "new");
    }
    assert_eq!(get(cluster.http, "kept.test/").await.seen()["app"], "kept");
    assert_eq!(get(cluster.http, "stopped.test/").await.status, 503);

    cluster.entry(EDGE).is_lost = false;
    cluster.publish();
    assert_eq!(get(cluster.http, "stopped.test/").await.status, 200);
}

#[tokio::test]
async fn replacing_gateways_fails_no_request() {
    let mut cluster = Cluster::start();
    cluster.web("a", FAR, App::start("app").await.address);
    let mut load = Load::start(cluster.http, &[false; 4]);
    for node in [FAR, EDGE] {
        load.progress().await;
        within(cluster.replace(node).shutdown(NEVER)).await;
    }
    load.progress().await;
    load.finish().await;
}

#[tokio::test]
async fn a_shutdown_leaves_busy_http2_and_websockets_until_its_end() {
    let mut cluster = Cluster::start();
    cluster.web("a", EDGE, App::start("app").await.address);
    let mut socket = websocket(cluster.http, "a.test").await;
    let (mut http1, mut http2) = (Client::http1(cluster.http).await, Client::http2(cluster.http).await);
    let _events = http2.start(request("GET", "a.test/events", &[], full(""))).await;
    assert_eq!(http1.get("a.test/").await.status, 200);
    let old = cluster.replace(EDGE);
    let still_open = async {
        eventually(async || http1.get("a.test/").await.headers.contains_key("connection")).await;
        assert_eq!(http2.get("a.test/").await.status, 200);
        assert_echoes(&mut socket, "still open".into()).await;
    };
    tokio::select! {
        () = old.shutdown(NEVER) => panic!("connections are still open"),
        () = still_open => {}
    }
    // Each shutdown is abandoned in its last quarter, so that it never cuts the connection, however slow the machine.
    let almost_shut_down = async {
        loop {
            tokio::select! {
                biased;
                () = tokio::time::sleep(Duration::from_millis(350)) => {}
                () = old.shutdown(Duration::from_millis(400)) => {}
            }
        }
    };
    tokio::select! {
        code = close_code(socket) => assert_eq!(code, 1001),
        () = almost_shut_down => {}
    }
}
