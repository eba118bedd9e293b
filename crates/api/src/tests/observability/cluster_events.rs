//! `GET /v3/events`.

use crate::tests::harness::{TestApi, app};
use cluster::{Command, NodeId, Principal};
use control::SubmitError;
use render::EVENT_TYPES;
use serde_json::{Value, json};

async fn get_events(world: &TestApi, query: &str) -> Vec<Value> {
    let response = world.call(&format!("GET /v3/events{query}"), Value::Null).await;
    assert_eq!(response.status, 200, "{}", response.text);
    assert_eq!(response.headers["content-type"], "application/x-ndjson");
    response.text.lines().map(|it| serde_json::from_str(it).unwrap()).collect()
}

fn types(events: &[Value]) -> Vec<&str> {
    events.iter().filter_map(|it| it["type"].as_str()).collect()
}

#[tokio::test]
async fn filters_by_app_node_type_and_time() {
    let world = TestApi::new();
    world.run(app("/pay/a", 1)).await;
    world.run(app("/b", 1)).await;
    let lock = json!({ "path": "/pay", "reason": "load test" });
    assert_eq!(world.call("POST /v3/locks", lock).await.status, 201);
    world.fake.advance_ms(60_000);
    world.fake.apply(Principal::Leader, Command::MarkLost { node: NodeId::new("n1") }).unwrap();

    let of_pay = get_events(&world, "?app=/pay").await;
    let expect = [
        "app-created",
        "deployment-started",
        "instance-launched",
        "instance-running",
        "instance-healthy",
        "deployment-settled",
        "deployment-ended",
        "lock-taken",
    ];
    assert_eq!(types(&of_pay), expect, "{of_pay:?}");
    assert_eq!(of_pay[6]["message"], "succeeded");
    assert!(of_pay[0]["by"].is_string() && of_pay[3].get("by").is_none(), "{of_pay:?}");
    assert_eq!(types(&get_events(&world, "?since=30s").await), ["node-lost"]);
    assert_eq!(types(&get_events(&world, "?node=n1&type=node-lost&type=node-ready").await).last(), Some(&"node-lost"));
    assert_eq!(types(&get_events(&world, "?tail=2").await), ["lock-taken", "node-lost"]);
    assert_eq!(get_events(&world, "?app=/pa").await, [] as [Value; 0]);

    assert_eq!(world.call("GET /v3/events?after=x", Value::Null).await.status, 400);
    assert_eq!(world.head("GET /v3/events", &[("accept", "text/html")]).await.0, 406);
    world.fake.set_failure(Some(SubmitError::Unavailable { why: "no leader".to_owned() }));
    assert_eq!(types(&get_events(&world, "?tail=1").await), ["node-lost"], "works without a leader");
    world.fake.set_failure(None);
    let wrong = world.call("GET /v3/events?app=/A%20b&type=nodes&since=x&tail=-1", Value::Null).await;
    assert_eq!(wrong.status, 422);
    for name in ["'app'", "'type' must be one of app-created, ", "'since'", "'tail'"] {
        assert!(wrong.text.contains(name), "{name}: {}", wrong.text);
    }
}

#[tokio::test]
async fn resumes_or_sends_reset() {
    let world = TestApi::new();
    world.run(app("/a", 1)).await;
    let stream = [("accept", "text/event-stream")];
    let all = world.send("GET /v3/events", &stream, "").await.text;
    let ids: Vec<&str> = all.lines().filter_map(|it| it.strip_prefix("id: ")).collect();
    let [.., before, last] = ids[..] else { panic!("{all}") };
    let rest = world.send(&format!("GET /v3/events?after={before}&tail=0"), &stream, "").await.text;
    assert!(rest.contains(&format!("id: {last}\r\n")) && !rest.contains(&format!("id: {before}\r\n")), "{rest}");
    world.fake.discard_events();
    let late = world.send(&format!("GET /v3/events?after={before}"), &stream, "").await.text;
    assert!(late.starts_with("event: reset\r\n"), "{late}");
    assert_eq!(
        world.send("GET /v3/events", &stream, "").await.text,
        "",
        "a request without a cursor gets no reset event"
    );
}

#[test]
fn every_event_type_is_documented() {
    let page = include_str!("../../../../../docs/how-to/monitoring.md");
    for kind in EVENT_TYPES {
        assert!(page.contains(&format!("`{kind}`")), "{kind}");
    }
}
