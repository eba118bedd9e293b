//! Exec sessions: authorization, the WebSocket protocol and events.

use crate::server::Limits;
use crate::tests::harness::{TestApi, app};
use crate::tests::transport::server::{TestServer, get};
use cluster::{Grants, NodeDescription, NodeId, Principal};
use futures::{SinkExt, StreamExt};
use serde_json::Value;
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_tungstenite::{WebSocketStream, client_async};

type Socket = WebSocketStream<TcpStream>;

/// Starts an app with one instance and returns its task ID.
async fn setup() -> (TestApi, String) {
    let world = TestApi::new();
    world.run(app("/web", 1)).await;
    let task = world.tasks("/web").await.remove(0);
    (world, task)
}

async fn open(served: &TestServer, target: &str) -> Result<Socket, (u16, Value)> {
    let stream = TcpStream::connect(served.address).await.unwrap();
    match client_async(format!("ws://{}{target}", served.address), stream).await {
        Ok((socket, _)) => Ok(socket),
        Err(Error::Http(response)) => {
            let body = serde_json::from_slice(response.body().as_deref().unwrap_or_default()).unwrap_or_default();
            Err((response.status().as_u16(), body))
        }
        Err(error) => panic!("{error}"),
    }
}

async fn send(socket: &mut Socket, bytes: &[u8]) {
    socket.send(Message::Binary(bytes.to_vec().into())).await.unwrap();
}

/// Returns the next binary message, or `None` once the socket closes.
async fn receive(socket: &mut Socket) -> Option<String> {
    loop {
        match socket.next().await?.unwrap() {
            Message::Binary(bytes) => return Some(String::from_utf8(bytes.to_vec()).unwrap()),
            Message::Close(_) => return None,
            _ => {}
        }
    }
}

#[tokio::test]
async fn exec_works_directly_and_through_follower() {
    let (world, task) = setup().await;
    let leader = TestServer::start(world, Limits::default()).await;
    leader.become_leader();
    let follower = TestServer::start(TestApi::new(), Limits::default()).await;
    follower.become_follower(Some(leader.address.to_string()));
    for served in [&leader, &follower] {
        let target = format!("/v3/instances/{task}/exec?command=sh&command=-c&command=echo+it%27s&tty=true");
        let mut socket = open(served, &target).await.unwrap();
        send(&mut socket, b"\0hello").await;
        assert_eq!(receive(&mut socket).await.unwrap(), "\x01hello");
        // Invalid and unknown messages are ignored.
        for odd in [&b""[..], b"\x07x", b"\x04{}", b"\x04{\"width\":0,\"height\":1}", b"\xff\x01"] {
            send(&mut socket, odd).await;
        }
        send(&mut socket, b"\x04{\"width\":100,\"height\":30}").await;
        assert_eq!(receive(&mut socket).await.unwrap(), "\x02100x30");
        send(&mut socket, b"\xff\0").await;
        assert_eq!(receive(&mut socket).await.unwrap(), "\x03{\"exitCode\":7}");
        assert_eq!(receive(&mut socket).await, None, "the server closes the connection");
    }
    let events = leader.world.call("GET /v3/events?type=instance-entered&app=/web", Value::Null).await.text;
    assert_eq!(events.lines().count(), 2, "{events}");
    assert!(events.contains(r"a user ran `sh -c 'echo it'\\''s'` in the container"), "{events}");
}

#[tokio::test]
async fn rejects_invalid_exec_before_upgrade() {
    let (world, task) = setup().await;
    let served = TestServer::start(world, Limits::default()).await;
    served.become_leader();
    let target = format!("/v3/instances/{task}/exec");
    for (query, status, code) in [
        ("?width=0&height=x", 422, "E0110"),
        ("?command=a%00", 422, "E0110"),
        // These names could address another container on the node.
        ("?container=/../victim", 422, "E0110"),
        ("?container=a%23", 422, "E0110"),
        ("?command=nothing", 409, "E0505"),
    ] {
        let (seen, problem) = open(&served, &format!("{target}{query}")).await.unwrap_err();
        assert_eq!((seen, problem["code"].as_str()), (status, Some(code)), "{query}: {problem}");
    }
    let missing = open(&served, "/v3/instances/web.1/exec").await.unwrap_err();
    assert_eq!((missing.0, missing.1["code"].as_str()), (404, Some("E0206")));
    let plain = served.exchange(&get(&target, "")).await;
    assert!(plain.starts_with("HTTP/1.1 426") && plain.contains("upgrade: websocket"), "{plain}");
    // Browsers let any page open a cross-origin WebSocket.
    let headers = "Origin: http://evil.example\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n";
    let foreign = served.exchange(&get(&target, headers)).await;
    assert!(foreign.starts_with("HTTP/1.1 403") && foreign.contains("E0112"), "{foreign}");

    // The nodes no longer allow exec.
    for name in ["n1", "n2"] {
        let id = NodeId::new(name);
        let there = served.world.fake.state();
        let node = NodeDescription { grants: Grants::default(), ..(*there.node(&id).unwrap().description).clone() };
        served.world.fake.apply(Principal::Agent(id), cluster::Command::Register { node }).unwrap();
    }
    let (status, problem) = open(&served, &target).await.unwrap_err();
    assert_eq!((status, problem["code"].as_str()), (403, Some("E0503")), "{problem}");
}
