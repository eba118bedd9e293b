//! Probes of other gateways, and requests that keep failing.

use crate::app::{App, full, refusing};
use crate::client::{Client, request};
use crate::cluster::{Cluster, EDGE, FAR};
use crate::eventually;
use gateway::proxy::Reachability;
use model::gateway::{AppProtocol, Route, TcpRoute};
use model::outcomes::RequestFault;
use std::net::TcpListener;
use std::time::Duration;

async fn failing_ports(cluster: &Cluster, from: usize, reachability: &mut Reachability) -> Vec<(u16, bool)> {
    let failures = cluster.nodes[from].proxy.probe_gateways(reachability).await.unwrap();
    failures.iter().map(|failure| (failure.port, failure.is_public)).collect()
}

#[tokio::test]
async fn a_one_way_fault_is_reported_by_the_gateway_that_cannot_connect() {
    let (mut cluster, (_socket, closed)) = (Cluster::start(), refusing());
    cluster.entry(FAR).peer_port = Some(closed.port());
    cluster.publish();
    assert_eq!(failing_ports(&cluster, EDGE, &mut Reachability::default()).await, [(closed.port(), false)]);
    assert_eq!(failing_ports(&cluster, FAR, &mut Reachability::default()).await, []);
}

#[tokio::test]
async fn a_gateway_that_rejects_this_node_counts_as_unreachable() {
    let mut cluster = Cluster::start();
    cluster.entry(EDGE).revoked_before = 1;
    cluster.publish();
    assert_eq!(failing_ports(&cluster, EDGE, &mut Reachability::default()).await.len(), 1);
}

#[tokio::test]
async fn a_public_port_is_reported_only_if_it_was_open_before() {
    let (mut cluster, (_socket, never_open)) = (Cluster::start(), refusing());
    let (listener, mut reachability) = (TcpListener::bind("127.0.0.1:0").unwrap(), Reachability::default());
    let port = listener.local_addr().unwrap().port();
    cluster.entry(EDGE).public_ports = vec![cluster.http.port(), cluster.https.port(), never_open.port(), port];
    cluster.publish();
    assert_eq!(failing_ports(&cluster, FAR, &mut reachability).await, []);
    drop(listener);
    assert_eq!(failing_ports(&cluster, FAR, &mut reachability).await, [(port, true)]);
}

#[tokio::test]
async fn the_port_of_a_tcp_route_is_probed_without_a_connection() {
    let (mut cluster, mut reachability) = (Cluster::start(), Reachability::default());
    let socket = TcpListener::bind("127.0.0.1:0").unwrap();
    socket.set_nonblocking(true).unwrap();
    let listen = socket.local_addr().unwrap().port();
    cluster.entry(EDGE).public_ports = vec![cluster.http.port()];
    cluster.define("a", AppProtocol::Tcp, vec![Route::Tcp(TcpRoute { listen, port: 0, http: false, options: None })]);
    for _ in 0..5 {
        assert_eq!(failing_ports(&cluster, FAR, &mut reachability).await, []);
    }
    // A probe that stalls does complete its handshake.
    assert!(socket.incoming().map_while(Result::ok).count() < 5);
    drop(socket);
    assert_eq!(failing_ports(&cluster, FAR, &mut reachability).await, [(listen, true)]);
}

#[tokio::test]
async fn the_edge_reports_the_route_and_the_instances_own_gateway_the_instance() {
    let (mut cluster, app) = (Cluster::start(), App::start("bad").await);
    let instance = cluster.web("a", FAR, app.address);
    let judge = |node: usize| {
        let failing = cluster.nodes[node].proxy.failing_requests(Duration::from_secs(6));
        failing.into_iter().map(|failure| (failure.route, failure.instance, failure.fault)).collect::<Vec<_>>()
    };
    let post = async |url| drop(Client::http1(cluster.http).await.send(request("POST", url, &[], full(""))).await);
    for _ in 0..3 {
        assert_eq!((judge(EDGE), judge(FAR)), (vec![], vec![]));
        post("a.test/crash/bad").await;
    }
    assert_eq!(judge(EDGE), [("a.test/".to_owned(), None, RequestFault::Broken)]);
    assert_eq!(judge(FAR), [(String::new(), Some(instance), RequestFault::Broken)]);
    for _ in 0..3 {
        post("a.test/").await;
    }
    assert_eq!((judge(EDGE), judge(FAR)), (vec![], vec![]));
}

#[tokio::test]
async fn requests_that_hang_are_reported_before_they_end() {
    let (mut cluster, app) = (Cluster::start(), App::start("app").await);
    cluster.web("a", FAR, app.address);
    let hold = async || Client::http1(cluster.http).await.send(request("GET", "a.test/hold", &[], full(""))).await;
    let judge = async {
        eventually(async || app.requests() == 3).await;
        let failing = cluster.nodes[EDGE].proxy.failing_requests(Duration::from_mins(3));
        app.release.add_permits(3);
        failing
    };
    let (failing, ..) = tokio::join!(judge, hold(), hold(), hold());
    assert_eq!(failing.iter().map(|failure| failure.fault).collect::<Vec<_>>(), [RequestFault::NoResponse]);
}
