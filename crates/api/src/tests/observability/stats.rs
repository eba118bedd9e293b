//! Resource usage: node selection, aggregation and missing data.

use crate::tests::harness::{TestApi, app};
use cluster::{AppId, InstanceId};
use model::protocol::{InstanceUsage, StatsQuery, StatsResponse, Usage};
use serde_json::{Value, json};

/// The sample number at the fake's start time, 2026-11-21T00:00:00Z. The latest complete sample is the one before.
const START: u64 = 1_795_219_200 / 5;

fn instance(n: u64) -> InstanceId {
    format!("00000000-0000-8000-8000-{n:012x}").parse().unwrap()
}

/// Returns an instance's usage per step, as millicores and MiB.
fn used(n: u64, of: &str, steps: &[Option<(u64, u64)>]) -> InstanceUsage {
    InstanceUsage {
        instance: instance(n),
        app: AppId::parse(of).unwrap(),
        slot: Some(0),
        cpu_milli: 500,
        memory_limit_bytes: Some(64 << 20),
        ended_ms: None,
        failed: false,
        missing: Vec::new(),
        used: Usage {
            cpu_micro: steps.iter().map(|it| it.map(|it| it.0 * 1_000)).collect(),
            waiting_micro: steps.iter().map(|it| it.map(|_| n * 100_000)).collect(),
            memory_bytes: steps.iter().map(|it| it.map(|it| it.1 << 20)).collect(),
            ..Usage::default()
        },
    }
}

#[tokio::test]
async fn unfiltered_query_returns_current_usage() {
    let world = TestApi::new();
    world
        .fake
        .set_stats("n1", vec![StatsResponse::Usage(vec![used(1, "/web", &[Some((250, 10))])]), StatsResponse::End]);
    world
        .fake
        .set_stats("n2", vec![StatsResponse::Usage(vec![used(2, "/db", &[Some((1_500, 30))])]), StatsResponse::End]);
    let reported = world.call("GET /v3/stats", Value::Null).await;
    assert_eq!(reported.status, 200, "{}", reported.text);
    let reported = reported.json();
    assert_eq!(reported["step"], 15);
    assert_eq!(
        reported["instances"][1],
        json!({
            "instance": "web.00000000-0000-8000-8000-000000000001", "app": "/web", "node": "n1", "slot": 0,
            "cpusAsked": 0.5, "memoryLimitBytes": 64 << 20, "failed": false,
            "values": [{
                "time": "2026-11-20T23:59:45.000Z", "cpus": 0.25, "waiting": 0.1, "memoryBytes": 10 << 20,
            }],
        })
    );
    assert_eq!(
        reported["total"],
        json!([{
            "time": "2026-11-20T23:59:45.000Z", "instances": 2, "failures": 0, "cpusAsked": 1,
            "memoryLimitBytes": 128 << 20, "cpus": 1.75, "waiting": 0.2, "memoryBytes": 40 << 20,
        }])
    );
    assert!(reported.get("notices").is_none());
    let expect = StatsQuery { first: START - 3, step: 3, count: 1, ..StatsQuery::default() };
    assert_eq!(world.fake.stats_queries(), [expect.clone(), expect]);
}

#[tokio::test]
async fn app_query_returns_history() {
    let world = TestApi::new();
    let old = InstanceUsage {
        ended_ms: Some((START - 10) * 5_000),
        failed: true,
        ..used(1, "/web", &[Some((100, 10)), None])
    };
    let new = used(2, "/web", &[None, Some((200, 20))]);
    world
        .fake
        .set_stats("n1", vec![StatsResponse::Usage(vec![old]), StatsResponse::Usage(vec![new]), StatsResponse::End]);
    world.fake.set_stats("n2", vec![StatsResponse::End]);
    let reported = world.call("GET /v3/stats?app=/web&since=2m&step=1m", Value::Null).await.json();
    let asked = world.fake.stats_queries().remove(0);
    assert_eq!((asked.first % 12, asked.step, asked.count), (0, 12, 2), "aligned to whole minutes");
    assert_eq!(asked.apps, [AppId::parse("/web").unwrap()]);
    let names: Vec<_> =
        reported["instances"].as_array().unwrap().iter().map(|it| it["instance"].as_str().unwrap()).collect();
    assert!(names[0].ends_with('2') && names[1].ends_with('1'), "running instances come first: {names:?}");
    assert_eq!(reported["instances"][1]["endedAt"], "2026-11-20T23:59:10.000Z");
    let total = |field: &str| [reported["total"][0][field].clone(), reported["total"][1][field].clone()];
    assert_eq!(total("cpus"), [json!(0.1), json!(0.2)]);
    assert_eq!(total("instances"), [json!(1), json!(1)]);
    assert_eq!(total("failures"), [json!(0), json!(1)]);

    for (query, first, step) in [("", 180, 1), ("&since=1h", 720, 3), ("&since=2030-01-01T00:00:00Z", 1, 1)] {
        world.call(&format!("GET /v3/stats?instance={}{query}", instance(1)), Value::Null).await;
        let asked = world.fake.stats_queries().pop().unwrap();
        assert_eq!(asked.step, step, "{query}");
        assert!(START - asked.first >= first && START - asked.first < first + 3, "{query}: {asked:?}");
        assert_eq!(
            asked.first + u64::from(asked.count * asked.step),
            (START - 1) / u64::from(step) * u64::from(step) + u64::from(step)
        );
    }
}

#[tokio::test]
async fn total_includes_omitted_instances() {
    let world = TestApi::new();
    let all = (1..=60).map(|n| used(n, "/web", &[Some((100, 1))])).collect();
    world.fake.set_stats("n1", vec![StatsResponse::Usage(all), StatsResponse::End]);
    world.fake.set_stats("n2", vec![StatsResponse::End]);
    let reported = world.call("GET /v3/stats?node=n1", Value::Null).await.json();
    assert_eq!(reported["instances"].as_array().unwrap().len(), 50);
    assert_eq!((&reported["leftOut"], &reported["total"][0]["instances"]), (&json!(10), &json!(60)));
    assert_eq!(world.fake.stats_queries().len(), 1, "the other node is not queried");
}

#[tokio::test]
async fn reports_nodes_with_missing_data() {
    let world = TestApi::new();
    world.fake.add_node("n3", 4, 4096);
    world.fake.set_stats("n1", vec![StatsResponse::Usage(vec![used(1, "/web", &[Some((1, 1))])]), StatsResponse::End]);
    world.fake.set_stats("n2", vec![StatsResponse::Failed { reason: "it hung up".to_owned() }]);
    let reported = world.call("GET /v3/stats", Value::Null).await.json();
    let messages: Vec<_> =
        reported["notices"].as_array().unwrap().iter().map(|it| it["message"].as_str().unwrap()).collect();
    assert_eq!(
        messages,
        [
            "usage data from node n2 is missing: it hung up",
            "usage data from node n3 is missing: its agent is not connected",
        ]
    );
}

#[tokio::test]
async fn reports_all_invalid_parameters() {
    let world = TestApi::new();
    let wrong = world.call("GET /v3/stats?app=/A&instance=x&since=soon&step=7s", Value::Null).await;
    assert_eq!(wrong.status, 422);
    for name in ["app", "instance", "since", "step"] {
        assert!(wrong.text.contains(&format!("parameter '{name}'")), "{name}: {}", wrong.text);
    }
    for step in ["0s", "2h", "5ms", "-5s", ""] {
        let wrong = world.call(&format!("GET /v3/stats?node=n1&step={step}"), Value::Null).await;
        assert_eq!(wrong.status, 422, "{step}");
    }
    let vague = world.call("GET /v3/stats?since=1h", Value::Null).await;
    assert!(vague.status == 422 && vague.text.contains("require 'app', 'instance' or 'node'"), "{}", vague.text);
    assert_eq!(world.call("GET /v3/stats?app=/none", Value::Null).await.status, 404);
    assert_eq!(world.call("GET /v3/stats?node=none", Value::Null).await.status, 404);
    world.run(app("/web", 1)).await;
    assert_eq!(world.call("GET /v3/stats?app=/web", Value::Null).await.status, 200, "nothing was measured yet");
}
