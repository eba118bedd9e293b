//! Server limits and request forwarding, over real sockets.

use crate::Config;
use crate::server::{Limits, Port, serve};
use crate::shared::metrics::HttpMetrics;
use crate::testing::FakeControlPlane;
use crate::tests::harness::{TestApi, app};
use cluster::{Command, Principal};
use control::Leadership;
use control::PeerConnection;
use http_client::tls::Certificate;
use prometheus::Registry;
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

/// A test API that listens on a loopback socket.
pub(crate) struct TestServer {
    pub(crate) world: TestApi,
    pub(crate) address: SocketAddr,
    /// Channel for connections from other servers.
    pub(crate) members: mpsc::Sender<PeerConnection>,
    shutdown: CancellationToken,
    task: tokio::task::JoinHandle<std::io::Result<()>>,
}

impl TestServer {
    pub(crate) async fn start(world: TestApi, limits: Limits) -> Self {
        Self::start_with_certificate(None, world, limits).await
    }

    /// Starts a server, with TLS if there is a certificate.
    pub(crate) async fn start_with_certificate(
        certificate: Option<Certificate>,
        world: TestApi,
        limits: Limits,
    ) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (members, from_members) = mpsc::channel(1);
        let port = Port { listener, certificate, peers: from_members };
        let shutdown = CancellationToken::new();
        let metrics = HttpMetrics::register(&Registry::new()).unwrap();
        let task = tokio::spawn(serve(port, world.router.clone(), limits, metrics, shutdown.clone()));
        Self { world, address, members, shutdown, task }
    }

    pub(crate) fn become_leader(&self) {
        let this_http = self.address.to_string();
        self.world.fake.set_leadership(Leadership { leading: true, leader_http: Some(this_http.clone()), this_http });
    }

    pub(crate) fn become_follower(&self, leader: Option<String>) {
        let this_http = self.address.to_string();
        self.world.fake.set_leadership(Leadership { leading: false, leader_http: leader, this_http });
    }

    /// Sends a raw request and reads until the server closes the connection or a read times out.
    pub(crate) async fn exchange(&self, text: &str) -> String {
        let mut stream = TcpStream::connect(self.address).await.unwrap();
        stream.write_all(text.as_bytes()).await.unwrap();
        read_all(&mut stream).await
    }
}

async fn read_all(stream: &mut TcpStream) -> String {
    let mut bytes = Vec::new();
    let mut chunk = [0; 4096];
    while let Ok(Ok(n)) = tokio::time::timeout(Duration::from_secs(5), stream.read(&mut chunk)).await {
        if n == 0 {
            break;
        }
        bytes.extend_from_slice(&chunk[..n]);
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

pub(crate) fn get(path: &str, headers: &str) -> String {
    format!("GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n{headers}\r\n")
}

pub(crate) fn post(path: &str, body: &str, headers: &str) -> String {
    let length = body.len();
    format!("POST {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: {length}\r\n{headers}\r\n{body}")
}

#[tokio::test]
async fn header_timeout_is_shorter_than_idle_timeout() {
    let limits =
        Limits { head_timeout: Duration::from_millis(300), idle_timeout: Duration::from_secs(4), ..Limits::default() };
    let served = TestServer::start(TestApi::new(), limits).await;
    let mut slow = TcpStream::connect(served.address).await.unwrap();
    slow.write_all(b"GET /ping HTTP/1.1\r\nHo").await.unwrap();
    let started = Instant::now();
    assert_eq!(slow.read(&mut [0; 64]).await.unwrap_or(0), 0, "closed without a response");
    assert!(started.elapsed() < Duration::from_secs(3), "{:?}", started.elapsed());

    let mut idle = TcpStream::connect(served.address).await.unwrap();
    for _ in 0..2 {
        tokio::time::sleep(Duration::from_millis(500)).await;
        idle.write_all(b"GET /ping HTTP/1.1\r\nHost: x\r\n\r\n").await.unwrap();
        let n = idle.read(&mut [0; 2048]).await.unwrap();
        assert!(n > 0, "a connection is kept between requests");
    }
    let started = Instant::now();
    assert_eq!(idle.read(&mut [0; 64]).await.unwrap_or(0), 0);
    assert!(started.elapsed() > Duration::from_secs(2));
}

#[tokio::test]
async fn limits_header_size_and_connections() {
    let served =
        TestServer::start(TestApi::new(), Limits { connections_per_address_max: 2, ..Limits::default() }).await;
    let many = "X: y\r\n".repeat(200);
    assert!(served.exchange(&get("/ping", &many)).await.starts_with("HTTP/1.1 431"));
    let long = format!("X: {}\r\n", "y".repeat(100_000));
    let response = served.exchange(&get("/ping", &long)).await;
    assert!(response.is_empty() || response.starts_with("HTTP/1.1 431"), "expected a close or a 431: {response}");
    assert!(served.exchange("nonsense\r\n\r\n").await.starts_with("HTTP/1.1 400"));

    let mut first = TcpStream::connect(served.address).await.unwrap();
    let mut second = TcpStream::connect(served.address).await.unwrap();
    let third = served.exchange(&get("/ping", "")).await;
    assert!(third.starts_with("HTTP/1.1 200"), "{third}");
    assert_eq!(first.read(&mut [0; 64]).await.unwrap_or(0), 0, "the longest-idle connection is evicted");
    second.write_all(get("/ping", "").as_bytes()).await.unwrap();
    assert!(read_all(&mut second).await.starts_with("HTTP/1.1 200"), "the other connection stays open");
}

#[tokio::test]
async fn disconnects_client_that_does_not_read() {
    let limits = Limits { write_timeout: Duration::from_millis(300), ..Limits::default() };
    let served = TestServer::start(TestApi::new(), limits).await;
    for n in 0..80 {
        let mut body = app(&format!("/a{n}"), 0);
        body["env"] = serde_json::json!({ "A": "x".repeat(100_000), "B": "x".repeat(100_000) });
        assert_eq!(served.world.call("POST /v2/apps", body).await.status, 201);
    }
    let mut stream = TcpStream::connect(served.address).await.unwrap();
    stream.write_all(get("/v2/apps", "").as_bytes()).await.unwrap();
    stream.peek(&mut [0]).await.unwrap();
    tokio::time::sleep(Duration::from_millis(1500)).await;
    let n = read_all(&mut stream).await.len();
    assert!(n < 16_000_000, "the response is truncated: {n} bytes");
    let whole = served.exchange(&get("/v2/apps", "")).await.len();
    assert!(whole > 16_000_000, "a client that reads gets the whole response: {whole} bytes");
}

#[tokio::test]
async fn shutdown_drains_requests_in_progress() {
    let served = TestServer::start(TestApi::new(), Limits::default()).await;
    let mut stream = TcpStream::connect(served.address).await.unwrap();
    let body = app("/a", 0).to_string();
    let head = format!("POST /v2/apps HTTP/1.1\r\nHost: x\r\nContent-Length: {}\r\n\r\n", body.len());
    stream.write_all(head.as_bytes()).await.unwrap();
    tokio::time::sleep(Duration::from_millis(100)).await;
    served.shutdown.cancel();
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert!(!served.task.is_finished(), "the server waits for the request");
    stream.write_all(body.as_bytes()).await.unwrap();
    assert!(read_all(&mut stream).await.starts_with("HTTP/1.1 201"));
    tokio::time::timeout(Duration::from_secs(5), served.task).await.unwrap().unwrap().unwrap();
}

#[tokio::test]
async fn shutdown_serves_accept_backlog() {
    let served = TestServer::start(TestApi::new(), Limits::default()).await;
    assert!(served.exchange(&get("/ping", "")).await.starts_with("HTTP/1.1 200"));
    // The kernel has queued these connections, but the server, which runs on this thread, has not accepted them.
    let connected = (0..20).map(|_| std::net::TcpStream::connect(served.address).unwrap());
    let connected: Vec<std::net::TcpStream> = connected.collect();
    served.shutdown.cancel();
    while TcpStream::connect(served.address).await.is_ok() {}
    // Send all requests before reading any response, because the short grace periods run concurrently.
    for mut stream in &connected {
        std::io::Write::write_all(&mut stream, get("/ping", "").as_bytes()).unwrap();
    }
    for stream in connected {
        stream.set_nonblocking(true).unwrap();
        let mut stream = TcpStream::from_std(stream).unwrap();
        assert!(read_all(&mut stream).await.starts_with("HTTP/1.1 200"));
    }
    tokio::time::timeout(Duration::from_secs(5), served.task).await.unwrap().unwrap().unwrap();
}

#[tokio::test]
async fn follower_forwards_requests() {
    let leader = TestServer::start(TestApi::new(), Limits::default()).await;
    let follower = TestServer::start(TestApi::new(), Limits::default()).await;
    leader.become_leader();
    follower.become_follower(Some(leader.address.to_string()));

    let response = follower.exchange(&post("/v2/apps?strict=true", &app("/a", 0).to_string(), "")).await;
    assert!(response.starts_with("HTTP/1.1 201"), "{response}");
    assert!(response.contains(&format!("x-marathon-via: 1.1 {}", follower.address)), "{response}");
    assert!(response.contains(&format!("x-marathon-leader: http://{}", leader.address)), "{response}");
    assert!(response.contains("location: http://x/v2/apps/a"), "the client's own host: {response}");
    assert_eq!(leader.world.fake.state().n_apps(), 1);
    assert_eq!(follower.world.fake.state().n_apps(), 0);

    let events = follower.exchange(&get("/v2/events?event_type=x", "Accept: text/event-stream\r\n")).await;
    assert!(events.starts_with("HTTP/1.1 302"), "{events}");
    assert!(events.contains(&format!("location: http://{}/v2/events?event_type=x", leader.address)), "{events}");

    let head = follower.exchange(&get("/v2/apps", "").replace("GET", "HEAD")).await;
    assert!(head.starts_with("HTTP/1.1 200") && head.ends_with("\r\n\r\n"), "{head}");

    for n in 0..20 {
        assert_eq!(leader.world.call("POST /v2/apps", app(&format!("/b{n}"), 0)).await.status, 201);
    }
    let packed = follower.exchange(&get("/v2/apps", "Accept-Encoding: gzip\r\n")).await;
    assert_eq!(packed.matches("content-encoding: gzip").count(), 1, "compressed only by the leader: {packed}");

    let ping = follower.exchange(&get("/ping", "")).await;
    assert!(ping.starts_with("HTTP/1.1 200") && !ping.contains("x-marathon-via"), "{ping}");
    let refused = follower.exchange(&get("/v2/apps/none", "")).await;
    assert!(refused.starts_with("HTTP/1.1 404") && refused.contains("App '/none' does not exist"), "{refused}");
}

#[tokio::test]
async fn forwarding_failures_return_502() {
    let one = TestServer::start(TestApi::new(), Limits::default()).await;
    let other = TestServer::start(TestApi::new(), Limits::default()).await;
    one.become_follower(Some(other.address.to_string()));
    other.become_follower(Some(one.address.to_string()));
    let looped = one.exchange(&get("/v2/apps", "")).await;
    assert!(looped.starts_with("HTTP/1.1 502") && looped.contains("Detected proxying loop."), "{looped}");

    one.become_follower(Some("127.0.0.1:1".to_owned()));
    let refused = one.exchange(&get("/v2/apps/a", "").replacen("GET", "DELETE", 1)).await;
    assert!(refused.starts_with("HTTP/1.1 502") && refused.contains("Connection to leader refused."), "{refused}");

    let mut stream = TcpStream::connect(one.address).await.unwrap();
    one.become_follower(None);
    stream.write_all(get("/v2/apps", "").as_bytes()).await.unwrap();
    tokio::time::sleep(Duration::from_secs(2)).await;
    let unknown = read_all(&mut stream).await;
    assert!(
        unknown.starts_with("HTTP/1.1 502") && unknown.contains("Could not determine the current leader"),
        "{unknown}"
    );
}

#[tokio::test]
async fn read_is_retried_on_next_leader() {
    let served = TestServer::start(TestApi::new(), Limits::default()).await;
    let leader = TcpListener::bind("127.0.0.1:0").await.unwrap();
    served.become_follower(Some(leader.local_addr().unwrap().to_string()));
    let goes_away = async {
        drop(leader.accept().await.unwrap());
        served.become_leader();
    };
    let request = get("/v2/apps", "");
    let (response, ()) = tokio::join!(served.exchange(&request), goes_away);
    assert!(response.starts_with("HTTP/1.1 200"), "{response}");
}

#[tokio::test]
async fn write_to_frozen_leader_fails_after_leader_change() {
    let served = TestServer::start(TestApi::new(), Limits::default()).await;
    // A frozen host: it accepts connections but never responds.
    let leader = TcpListener::bind("127.0.0.1:0").await.unwrap();
    served.become_follower(Some(leader.local_addr().unwrap().to_string()));
    let falls_silent = async {
        let held = leader.accept().await.unwrap();
        served.become_follower(Some("127.0.0.1:1".to_owned()));
        held
    };
    let request = get("/v2/apps/a", "").replacen("GET", "DELETE", 1);
    let (response, _held) = tokio::join!(served.exchange(&request), falls_silent);
    assert!(response.starts_with("HTTP/1.1 502") && response.contains("The leader stopped responding"), "{response}");
}

#[tokio::test]
async fn lists_servers_including_unreachable_ones() {
    let other = TestServer::start(TestApi::new(), Limits::default()).await;
    other.become_follower(None);
    let gone = TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap();
    let asked = TestServer::start(TestApi::with(FakeControlPlane::new(), Config::default()), Limits::default()).await;
    asked.world.fake.set_others(vec![other.address.to_string(), gone.to_string()]);
    asked.become_leader();
    for id in ["/a", "/b", "/c"] {
        asked.world.run(app(id, 1)).await;
    }
    let lost = cluster::Member { link: "lost:4800".to_owned(), http: gone.to_string(), disk: 0 };
    let members = BTreeMap::from([(7, lost)]);
    asked.world.fake.apply(Principal::Leader, Command::AddMembers { members }).unwrap();

    let response = asked.world.call("GET /v3/members", Value::Null).await.json();
    let all = response["members"].as_array().unwrap();
    let find = |it: SocketAddr| all.iter().find(|one| one["address"] == it.to_string()).unwrap();
    assert_eq!((all.len(), find(asked.address)["status"].as_str()), (3, Some("leading")));
    assert_eq!(find(asked.address)["state"]["behind"], 0);
    assert_eq!(find(other.address)["status"], "leaderless");
    assert_eq!(find(other.address)["state"]["diskFree"], 10240);
    assert!(find(other.address)["state"]["behind"].as_u64() > Some(0), "{response}");
    assert_eq!(find(gone)["status"], "unreachable");
    assert!(find(gone)["reason"].as_str().unwrap().contains("refused"), "{response}");
    assert_eq!(find(gone).get("state"), None);
    assert_eq!(find(gone)["id"], 7, "the ID is needed to remove it");
}
