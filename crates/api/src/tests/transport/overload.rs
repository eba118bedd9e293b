//! Overload and handler panics, over real sockets.

use super::server::{TestServer, get, post};
use crate::Config;
use crate::server::Limits;
use crate::testing::FakeControlPlane;
use crate::tests::harness::{TestApi, app};
use crate::transport::subscribers::SubscriberLimits;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Asserts that a read and a small write succeed.
async fn assert_responsive(served: &TestServer, n: u32) {
    let ping = served.exchange(&get("/ping", "")).await;
    assert!(ping.starts_with("HTTP/1.1 200"), "{n}: {ping}");
    let written = served.exchange(&post("/v2/apps", &app(&format!("/w{n}"), 0).to_string(), "")).await;
    assert!(written.starts_with("HTTP/1.1 201"), "{n}: {written}");
}

async fn connect(address: SocketAddr, text: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).await.unwrap();
    // The write fails if the connection was already evicted.
    let _ = stream.write_all(text.as_bytes()).await;
    stream
}

#[tokio::test]
async fn serves_requests_at_connection_limit() {
    let limits = Limits { connections_max: 64, connections_per_address_max: 48, ..Limits::default() };
    let served = TestServer::start(TestApi::new(), limits).await;
    let body = "POST /v2/apps HTTP/1.1\r\nHost: x\r\nContent-Length: 1000\r\n\r\n{";
    for (n, text) in (0..).zip(["", "GET /ping HTTP/1.1\r\nHo", "GET /ping HTTP/1.1\r\nHost: x\r\n\r\n", body]) {
        let mut crowd = Vec::new();
        for _ in 0..200 {
            crowd.push(connect(served.address, text).await);
        }
        assert_responsive(&served, n).await;
        assert_eq!(crowd.len(), 200);
    }
}

#[tokio::test]
async fn subscriber_limit_leaves_capacity_for_requests() {
    let readers_max = SubscriberLimits { total: 40, per_address: 20 };
    let world = TestApi::with(FakeControlPlane::new(), Config { readers_max, ..Config::default() });
    let served = TestServer::start(world, Limits { connections_max: 128, ..Limits::default() }).await;
    let ask = get("/v2/events", "Accept: text/event-stream\r\n");
    let (mut reading, mut refused) = (Vec::new(), 0);
    for _ in 0..1000 {
        let mut stream = connect(served.address, &ask).await;
        let mut head = [0; 4096];
        let n = stream.read(&mut head).await.unwrap();
        let head = String::from_utf8_lossy(&head[..n]).into_owned();
        if head.starts_with("HTTP/1.1 200") {
            reading.push(stream);
        } else {
            assert!(head.starts_with("HTTP/1.1 503") && head.contains("retry-after: "), "{head}");
            assert!(head.contains("too many concurrent event subscribers"), "{head}");
            refused += 1;
        }
    }
    assert_eq!((reading.len(), refused), (20, 980));
    assert_responsive(&served, 0).await;
    // Disconnecting frees slots.
    drop(reading.split_off(10));
    for n in 1.. {
        assert_responsive(&served, n).await;
        let mut stream = connect(served.address, &ask).await;
        let mut head = [0; 12];
        stream.read_exact(&mut head).await.unwrap();
        if head == *b"HTTP/1.1 200" {
            break;
        }
        assert!(n < 100, "the disconnects were not detected");
    }
}

#[tokio::test]
async fn evicts_slowest_subscriber() {
    let readers_max = SubscriberLimits { total: 2, per_address: 2 };
    let world = TestApi::with(FakeControlPlane::new(), Config { readers_max, ..Config::default() });
    let served = TestServer::start(world, Limits::default()).await;
    let ask = get("/v2/events", "Accept: text/event-stream\r\n");
    let mut lazy = connect(served.address, &ask).await;
    let mut busy = connect(served.address, &ask).await;
    let reading = tokio::spawn(async move {
        let (mut chunk, mut bytes) = (vec![0; 1 << 16], 0);
        while let Ok(n @ 1..) = busy.read(&mut chunk).await {
            bytes += n;
        }
        bytes
    });
    // Exceed the socket buffers of the subscriber that does not read.
    for n in 0..100 {
        let mut body = app(&format!("/a{n}"), 0);
        body["env"] = serde_json::json!({ "A": "x".repeat(100_000), "B": "x".repeat(100_000) });
        assert_eq!(served.world.call("POST /v2/apps", body).await.status, 201);
    }
    for n in 0.. {
        assert!(n < 1000, "no subscriber was evicted");
        let mut newcomer = connect(served.address, &ask).await;
        let mut head = [0; 12];
        newcomer.read_exact(&mut head).await.unwrap();
        if head == *b"HTTP/1.1 200" {
            break;
        }
        // Let the active subscriber catch up.
        tokio::task::yield_now().await;
    }
    assert!(!reading.is_finished(), "the active subscriber must not be evicted");
    let mut chunk = vec![0; 1 << 16];
    while let Ok(1..) = lazy.read(&mut chunk).await {}
}

#[tokio::test]
async fn stalled_large_bodies_do_not_block_writes() {
    let world = TestApi::with(FakeControlPlane::new(), Config { bodies_bytes_max: 8 << 20, ..Config::default() });
    let served = TestServer::start(world, Limits::default()).await;
    let (most, rest) = (3 << 20, 1 << 20);
    let head = format!("PUT /v2/groups HTTP/1.1\r\nHost: x\r\nContent-Length: {}\r\n\r\n", most + rest);
    let (mut held, mut refused) = (Vec::new(), 0);
    for _ in 0..20 {
        let mut stream = connect(served.address, &head).await;
        if stream.write_all(&vec![b' '; most]).await.is_err() {
            refused += 1;
            continue;
        }
        let mut response = [0; 12];
        let early_read = tokio::time::timeout(Duration::from_millis(100), stream.read_exact(&mut response)).await;
        if early_read.is_err() {
            held.push(stream);
            continue;
        }
        assert!(response == *b"HTTP/1.1 503" || response == [0; 12], "{}", String::from_utf8_lossy(&response));
        refused += 1;
    }
    assert!(held.len() <= 2 && refused >= 18, "{} held, {refused} rejected", held.len());
    assert_responsive(&served, 0).await;
    drop(held);
    for n in 1.. {
        let long = format!("{{{}}}", " ".repeat(3 << 20));
        let response = served.exchange(&post("/v2/groups", &long, "")).await;
        if !response.starts_with("HTTP/1.1 503") {
            assert!(response.starts_with("HTTP/1.1 4"), "{response}");
            break;
        }
        assert!(n < 100, "the body budget was not released");
    }
}

#[tokio::test]
async fn handler_panic_returns_500_and_server_continues() {
    let served = TestServer::start(TestApi::new(), Limits::default()).await;
    let long = format!("{{{}\"id\":\"/g\"}}", " ".repeat(100_000));
    for request in [get("/v2/apps", ""), post("/v2/groups", &long, "")] {
        served.world.fake.panic_once();
        let response = served.exchange(&request).await;
        assert!(response.starts_with("HTTP/1.1 500") && response.contains("Internal Server Error"), "{response}");
        assert_responsive(&served, u32::try_from(request.len()).unwrap()).await;
    }
}

#[tokio::test]
async fn large_body_is_handled_on_blocking_thread() {
    #[derive(Debug, Default)]
    struct Threads(std::sync::Mutex<Vec<std::thread::ThreadId>>);
    impl crate::shared::logging::Logging for Threads {
        fn levels(&self) -> std::collections::BTreeMap<String, String> {
            std::collections::BTreeMap::new()
        }
        fn set(&self, _: &str, _: crate::shared::logging::Level, _: Option<Duration>) -> Result<(), String> {
            self.0.lock().unwrap().push(std::thread::current().id());
            Ok(())
        }
    }
    let threads = std::sync::Arc::new(Threads::default());
    let world = TestApi::with(FakeControlPlane::new(), Config { logging: Some(threads.clone()), ..Config::default() });
    for spaces in [0, 100_000] {
        let body = format!("{{{}\"logger\":\"x\",\"level\":\"info\"}}", " ".repeat(spaces));
        assert_eq!(world.send("POST /logging", &[("content-type", "application/json")], body).await.status, 200);
    }
    let here = std::thread::current().id();
    let seen: Vec<bool> = threads.0.lock().unwrap().iter().map(|it| *it == here).collect();
    assert_eq!(seen, [true, false], "whether each request ran on the runtime's only worker");
}

#[tokio::test]
async fn trusts_forwarded_for_only_from_servers() {
    let lies = "X-Forwarded-For: 10.9.9.9\r\nX-Marathon-Via: 1.1 m2:8080\r\n";
    let leader = TestServer::start(TestApi::new(), Limits::default()).await;
    leader.become_leader();
    let is_asked_through = async |asked: &TestServer| {
        let mut events = connect(leader.address, &get("/v2/events", "Accept: text/event-stream\r\n")).await;
        let body = app(&format!("/a{}", leader.world.fake.state().n_apps()), 0).to_string();
        let response = asked.exchange(&post("/v2/apps", &body, lies)).await;
        assert!(response.starts_with("HTTP/1.1 201"), "{response}");
        let mut reported = String::new();
        let mut chunk = [0; 4096];
        while !reported.contains("api_post_event") {
            let n = events.read(&mut chunk).await.unwrap();
            assert!(n > 0);
            reported.push_str(&String::from_utf8_lossy(&chunk[..n]));
        }
        reported.split("\"clientIp\":\"").nth(1).unwrap().split('"').next().unwrap().to_owned()
    };
    assert_eq!(is_asked_through(&leader).await, "127.0.0.1");
    // A proxy without a server certificate is an ordinary client.
    let other = TestServer::start(TestApi::new(), Limits::default()).await;
    other.become_follower(Some(leader.address.to_string()));
    assert_eq!(is_asked_through(&other).await, "127.0.0.1");
    // A server reports the real client address, ignoring the client's own header.
    let follower = TestServer::start(TestApi::new(), Limits::default()).await;
    follower.become_follower(Some(leader.address.to_string()));
    follower.world.fake.connect_peer(leader.address.to_string(), leader.members.clone());
    assert_eq!(is_asked_through(&follower).await, "127.0.0.1 via server 2");
}
