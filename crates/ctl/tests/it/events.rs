//! Tests of `ekiden events`.

use crate::fake::wire::*;
use crate::fake::{FakeServer, User, check};
use serde_json::{Value, json};

/// Encodes events as a server-sent event stream.
fn frames(events: &[(&str, Value)]) -> String {
    let frame = |(id, data): &(&str, Value)| {
        let name = data["type"].as_str().unwrap_or_default();
        format!("event: {name}\r\nid: {id}\r\ndata: {data}\r\n\r\n")
    };
    events.iter().map(frame).collect::<String>() + "\r\n"
}

fn event(kind: &str, at: &str) -> Value {
    json!({ "type": kind, "at": at, "message": "x" })
}

#[tokio::test]
async fn events_are_one_line_each() {
    let events = frames(&[
        ("3-9-0", json!({ "type": "reset", "at": V1, "message": "older events are no longer kept" })),
        ("4-0-0", json!({ "type": "app-created", "at": V1, "message": "version 1", "app": "/demo/web", "by": "anna" })),
        (
            "5-1-0",
            json!({
                "type": "instance-exited", "at": V2, "message": "exited with code 1\u{1b}[2J",
                "app": "/demo/web", "instance": "demo_web.1", "node": "vm-1",
            }),
        ),
        ("6-0-0", json!({ "type": "node-lost", "at": V2, "message": "heartbeat timed out", "node": "vm-1" })),
        ("7-0-0", json!({ "type": "deployment-ended", "at": V2, "message": "succeeded", "deployment": ID })),
    ]);
    let narrow = "GET /v3/events?app=/demo&node=vm-1&since=10m&tail=5&type=a&type=b";
    let fake = FakeServer::new().on("GET /v3/events", 200, &events).on(narrow, 200, "");
    check(
        &fake.run("events").await,
        r"
-- stdout
11-21 05:19:52  app-created  /demo/web  version 1  by anna
11-21 05:24:40  instance-exited  demo_web.1  on vm-1  exited with code 1\u{1b}[2J
11-21 05:24:40  node-lost  vm-1  heartbeat timed out
11-21 05:24:40  deployment-ended  12345678-9abc-8000-8000-000010000000  succeeded
-- stderr
older events are no longer kept
-- exit 0
",
    );
    let wide = fake.run("events -o wide --after 2-0-0").await;
    assert!(wide.contains("\n6-0-0  2026-11-21T05:24:40.000Z  node-lost  vm-1  heartbeat timed out\n"), "{wide}");
    let json = fake.run("events -o json").await;
    assert!(json.contains("{\"type\":\"node-lost\",\"at\":\"2026-11-21T05:24:40.000Z\""), "{json}");
    check(&fake.run("events demo --node vm-1 --since 10m -n 5 -t a -t b").await, "-- exit 0\n");
    check(
        &fake.requests().join("\n"),
        &format!("GET /v3/events\nGET /v3/events after 2-0-0\nGET /v3/events\n{narrow}"),
    );
}

#[tokio::test]
async fn follow_resumes_after_stream_ends() {
    let fake = FakeServer::new()
        .once("GET /v3/events?follow=true", 200, frames(&[("4-0-0", event("a", V1))]))
        .once("GET /v3/events?follow=true", 503, json!({ "message": "no leader" }))
        .once("GET /v3/events?follow=true", 200, frames(&[("5-0-0", event("b", V2))]))
        .once("GET /v3/events?follow=true", 200, frames(&[("6-0-0", event("c", V2))]))
        .on("GET /v3/events?follow=true", 200, "");
    let user = User { interrupts_after: Some("  c  x"), ..User::default() };
    check(
        &fake.run_as(&user, "events --follow -q").await,
        "
-- stdout
11-21 05:19:52  a  x
11-21 05:24:40  b  x
11-21 05:24:40  c  x
-- stderr
error: interrupted
-- exit 130
",
    );
    check(
        &fake.requests()[..4].join("\n"),
        "
GET /v3/events?follow=true
GET /v3/events?follow=true after 4-0-0
GET /v3/events?follow=true after 4-0-0
GET /v3/events?follow=true after 5-0-0",
    );
}

#[tokio::test]
async fn reports_server_errors() {
    let fake = FakeServer::new().on("GET /v3/events", 400, json!({ "message": "Last-Event-ID must be an event ID" }));
    check(
        &fake.run("events --after x").await,
        "
-- stderr
error: Last-Event-ID must be an event ID
  at: GET http://fake/v3/events
-- exit 65
",
    );
    let user = User::default();
    let closed = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let seen = user.run(&format!("http://{closed}"), "events -f").await;
    assert!(seen.contains("cannot connect") && seen.ends_with("-- exit 69\n"), "{seen}");
}
