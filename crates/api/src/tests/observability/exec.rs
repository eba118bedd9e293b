//! Commands inside of containers: who may, what is said on the way, and what others learn of it.

use crate::server::Limits;
use crate::tests::transport::served::{Served, get};
use crate::tests::world::{World, app};
use cluster::{Grants, NodeDescription, NodeId, Principal};
use futures::{SinkExt, StreamExt};
use serde_json::Value;
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_tungstenite::{WebSocketStream, client_async};

type Socket = WebSocketStream<TcpStream>;

/// An app with one instance that runs, and that instance's task.
async fn world() -> (World, String) {
    let world = World::new();
    world.run(app("/web", 1)).await;
    let task = world.tasks("/web").await.remove(0);
    (world, task)
}

async fn open(served: &Served, target: &str) -> Result<Socket, (u16, Value)> {
    let stream = TcpStream::connect(served.address).await.unwrap();
    match client_async(format!("ws://{}{target}", served.address), stream).await {
        Ok((socket, _)) => Ok(socket),
        Err(Error::Http(answer)) => {
            let body = serde_json::from_slice(answer.body().as_deref().unwrap_or_default()).unwrap_or_default();
            Err((answer.status().as_u16(), body))
        }
        Err(error) => panic!("{error}"),
    }
}

async fn say(socket: &mut Socket, bytes: &[u8]) {
    socket.send(Message::Binary(bytes.to_vec().into())).await.unwrap();
}

/// The next message that means something.
async fn hear(socket: &mut Socket) -> Option<String> {
    loop {
        match socket.next().await?.unwrap() {
            Message::Binary(bytes) => return Some(String::from_utf8(bytes.to_vec()).unwrap()),
            Message::Close(_) => return None,
            _ => {}
        }
    }
}

#[tokio::test]
async fn a_command_is_talked_to_also_through_a_member_that_does_not_lead() {
    let (world, task) = world().await;
    let leader = Served::start(world, Limits::default()).await;
    leader.leads();
    let follower = Served::start(World::new(), Limits::default()).await;
    follower.follows(Some(leader.address.to_string()));
    for served in [&leader, &follower] {
        let target = format!("/v3/instances/{task}/exec?command=sh&command=-c&command=echo+it%27s&tty=true");
        let mut socket = open(served, &target).await.unwrap();
        say(&mut socket, b"\0hello").await;
        assert_eq!(hear(&mut socket).await.unwrap(), "\x01hello");
        // What means nothing, or nothing yet, is passed over.
        for odd in [&b""[..], b"\x07x", b"\x04{}", b"\x04{\"width\":0,\"height\":1}", b"\xff\x01"] {
            say(&mut socket, odd).await;
        }
        say(&mut socket, b"\x04{\"width\":100,\"height\":30}").await;
        assert_eq!(hear(&mut socket).await.unwrap(), "\x02100x30");
        say(&mut socket, b"\xff\0").await;
        assert_eq!(hear(&mut socket).await.unwrap(), "\x03{\"exitCode\":7}");
        assert_eq!(hear(&mut socket).await, None, "the server hangs up");
    }
    let events = leader.world.ask("GET /v3/events?type=instance-entered&app=/web", Value::Null).await.text;
    assert_eq!(events.lines().count(), 2, "{events}");
    assert!(events.contains(r"a user runs `sh -c 'echo it'\\''s'` in it"), "{events}");
}

#[tokio::test]
async fn what_cannot_be_run_is_refused_before_anything_is_switched() {
    let (world, task) = world().await;
    let served = Served::start(world, Limits::default()).await;
    served.leads();
    let target = format!("/v3/instances/{task}/exec");
    for (query, status, code) in [
        ("?width=0&height=x", 422, "E0110"),
        ("?command=a%00", 422, "E0110"),
        // What would lead to another container of the node.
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
    // A page from elsewhere, which a browser lets open a WebSocket to anywhere.
    let headers = "Origin: http://evil.example\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n";
    let foreign = served.exchange(&get(&target, headers)).await;
    assert!(foreign.starts_with("HTTP/1.1 403") && foreign.contains("E0112"), "{foreign}");

    // The operator of the node says otherwise.
    for name in ["n1", "n2"] {
        let id = NodeId::new(name);
        let there = served.world.fake.state();
        let node = NodeDescription { grants: Grants::default(), ..(*there.node(&id).unwrap().description).clone() };
        served.world.fake.apply(Principal::Agent(id), cluster::Command::Register { node }).unwrap();
    }
    let (status, problem) = open(&served, &target).await.unwrap_err();
    assert_eq!((status, problem["code"].as_str()), (403, Some("E0503")), "{problem}");
}
