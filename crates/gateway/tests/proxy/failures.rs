//! Retries, ejection and lost nodes.

use crate::app::{App, full, refusing};
use crate::client::{Client, get, request};
use crate::cluster::{Cluster, EDGE, FAR, route};
use crate::{NEVER, eventually};
use model::gateway::{AppProtocol, Route};
use socket2::{SockFilter, SockRef};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;

/// Forwards to a local port until `cut`. Then its sockets drop every packet, as a machine without power does.
async fn cable(port: u16, cut: CancellationToken) -> u16 {
    /// The packet filter `ret #0`.
    const DROP_ALL: [SockFilter; 1] = [SockFilter::new(0x06, 0, 0, 0)];
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let own_port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Some(Ok((mut near, _))) = cut.run_until_cancelled(listener.accept()).await {
            let mut far = TcpStream::connect(SocketAddr::from(([127, 0, 0, 1], port))).await.unwrap();
            let cut = cut.clone();
            tokio::spawn(async move {
                if cut.run_until_cancelled(tokio::io::copy_bidirectional(&mut near, &mut far)).await.is_none() {
                    SockRef::from(&near).attach_filter(&DROP_ALL).unwrap();
                    std::future::pending::<()>().await;
                }
            });
        }
        SockRef::from(&listener).attach_filter(&DROP_ALL).unwrap();
        std::future::pending::<()>().await;
    });
    own_port
}

#[tokio::test]
async fn an_unsent_request_goes_to_another_instance_whatever_its_size() {
    for node in [EDGE, FAR] {
        let (mut cluster, (_socket, closed)) = (Cluster::start(), refusing());
        cluster.web("a", node, closed);
        cluster.run("a", EDGE, App::start("app").await.address);
        let mut client = Client::http1(cluster.http).await;
        for _ in 0..3 {
            assert_eq!(
                client.send(request("POST", "a.test/", &[], full(vec![0; 1_500_000]))).await.seen()["bytes"],
                1_500_000
            );
        }
        assert!(cluster.nodes[EDGE].metric("ejections_total") > Some(0));
    }
}

#[tokio::test]
async fn a_sent_request_is_repeated_only_if_it_is_idempotent_and_small() {
    let (mut cluster, bad, good) = (Cluster::start(), App::start("bad").await, App::start("good").await);
    for (n, (method, size, expect)) in
        [("PUT", 60_000, 200), ("PUT", 70_000, 502), ("POST", 1, 502), ("POST", 0, 502)].into_iter().enumerate()
    {
        // A new app's first request goes to its first instance.
        let name = format!("app-{n}");
        cluster.web(&name, EDGE, bad.address);
        cluster.run(&name, EDGE, good.address);
        let request = request(method, &format!("{name}.test/crash/bad"), &[], full(vec![0; size]));
        let answer = Client::http1(cluster.http).await.send(request).await;
        assert_eq!((answer.status, bad.requests(), good.requests()), (expect, n + 1, 1), "{method} {size}");
        assert!(expect != 200 || answer.seen()["bytes"] == size);
    }
}

#[tokio::test]
async fn a_request_that_crashes_apps_is_not_repeated_forever() {
    for (node, method, expect) in [(EDGE, "GET", 3), (FAR, "GET", 3), (FAR, "POST", 1)] {
        let (mut cluster, app) = (Cluster::with(|it| it.limits.endpoint_wait = NEVER), App::start("bad").await);
        cluster.web("a", node, app.address);
        let answer = Client::http1(cluster.http).await.send(request(method, "a.test/crash/bad", &[], full(""))).await;
        assert_eq!((answer.status, app.requests()), (502, expect), "{method}");
    }
}

#[tokio::test]
async fn a_request_waits_for_an_instance() {
    let mut cluster = Cluster::with(|it| it.limits.endpoint_wait = NEVER);
    cluster.define("a", AppProtocol::Http, vec![Route::Http(route("a.test/"))]);
    let waiting = tokio::spawn(get(cluster.http, "a.test/"));
    eventually(async || cluster.nodes[EDGE].metric(r#"in_flight{app="/a",route="a.test/"}"#) == Some(1)).await;
    cluster.run("a", FAR, App::start("app").await.address);
    assert_eq!(waiting.await.unwrap().status, 200);
}

#[tokio::test]
async fn errors_say_what_went_wrong() {
    let (mut cluster, (_socket, closed)) = (Cluster::with(|it| it.limits.endpoint_wait = Duration::ZERO), refusing());
    cluster.define("empty", AppProtocol::Http, vec![Route::Http(route("empty.test/"))]);
    cluster.web("closed", FAR, closed);
    assert!(
        get(cluster.http, "empty.test/").await.text().starts_with("503 Service Unavailable: the app has no healthy")
    );
    assert!(get(cluster.http, "closed.test/").await.text().starts_with("502 Bad Gateway: cannot connect to the app"));
}

#[tokio::test]
async fn requests_in_flight_survive_a_power_cut() {
    let survive = async |has_gateway: bool| {
        let (mut cluster, cut) = (Cluster::start(), CancellationToken::new());
        let (lost, spare) = (App::start("lost").await, App::start("spare").await);
        spare.release.add_permits(1_000_000);
        cluster.web("a", FAR, lost.address);
        let peer_port = cable(cluster.entry(FAR).peer_port.unwrap(), cut.clone()).await;
        cluster.entry(FAR).peer_port = has_gateway.then_some(peer_port);
        cluster.service("a").endpoints[0].host_ports = vec![Some(cable(lost.address.port(), cut.clone()).await)];
        cluster.run("a", EDGE, spare.address);
        let mut requests = Vec::new();
        eventually(async || {
            requests.push(tokio::spawn(get(cluster.http, "a.test/hold")));
            lost.requests() > 0
        })
        .await;
        cut.cancel();
        requests.extend((0..4).map(|_| tokio::spawn(get(cluster.http, "a.test/hold"))));
        for request in requests {
            assert_eq!(request.await.unwrap().seen()["app"], "spare");
        }
    };
    tokio::join!(survive(true), survive(false));
}
