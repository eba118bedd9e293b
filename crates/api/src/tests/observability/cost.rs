//! Cost reports, budgets, the cost of a plan, and their metrics.

use crate::tests::harness::{TestApi, app};
use cluster::{Command, Costs, NodeDescription, PathId, Principal, Role, TokenOptions};
use control::{Leadership, truncated_sha256};
use model::protocol::{InstanceUsage, StatsResponse, Usage};
use serde_json::{Value, json};

/// Sets the nodes' hourly prices, and gives each 4 cores and 8 GiB.
fn set_prices(world: &TestApi, prices: &[&str]) {
    let state = world.fake.state();
    for (node, price) in state.nodes().zip(prices) {
        let mut node = NodeDescription::clone(&node.description);
        (node.capacity.cpu_milli, node.capacity.memory_bytes) = (4_000, 8 << 30);
        node.attributes.insert("price_per_hour".to_owned(), (*price).to_owned());
        world.fake.apply(Principal::Agent(node.id.clone()), Command::Register { node }).unwrap();
    }
}

/// Returns an app whose instances each cost 73 a month on a node at 0.8 an hour.
fn sized(id: &str, instances: u32) -> Value {
    let mut it = app(id, instances);
    (it["cpus"], it["mem"]) = (json!(0.5), json!(1024));
    it
}

/// Returns two nodes at 584 a month each, with two instances of `/pay/api` and one of `/shop/web`.
async fn priced() -> TestApi {
    let world = TestApi::new();
    set_prices(&world, &["0.8", "0.8"]);
    world.run(sized("/pay/api", 2)).await;
    world.run(sized("/shop/web", 1)).await;
    world
}

async fn get(world: &TestApi, path: &str) -> Value {
    let response = world.call(&format!("GET {path}"), Value::Null).await;
    assert_eq!(response.status, 200, "{}", response.text);
    response.json()
}

fn lines(report: &Value) -> Value {
    report["lines"].as_array().unwrap().iter().map(|it| json!([it["name"], it["monthly"], it["used"]])).collect()
}

#[tokio::test]
async fn report_uses_measurements_and_matches_the_metrics() {
    let world = priced().await;
    let web = world.fake.state().instances().find(|it| it.app.as_str() == "/shop/web").unwrap().clone();
    let used = InstanceUsage {
        instance: web.id,
        app: web.app.clone(),
        slot: None,
        cpu_milli: 500,
        memory_limit_bytes: None,
        ended_ms: None,
        failed: false,
        missing: Vec::new(),
        used: Usage { cpu_micro: vec![Some(2_000_000)], memory_bytes: vec![Some(256 << 20)], ..Usage::default() },
    };
    world.fake.set_stats(web.node.as_str(), vec![StatsResponse::Usage(vec![used]), StatsResponse::End]);
    world.call("PUT /v3/policies/pay", json!({ "budget": 20.5 })).await;
    let report = get(&world, "/v3/cost").await;
    assert_eq!(lines(&report), json!([["/shop/web", 182.5, 155.125], ["/pay/api", 146, null]]));
    assert_eq!(json!([report["apps"]["monthly"], report["idle"], report["nodes"]]), json!([328.5, 839.5, 1168]));
    assert_eq!(
        report["notices"],
        json!(["usage data is missing for 2 of 3 instances; their reservations count instead"])
    );
    assert_eq!(report["budgets"][0]["status"], "forecast");

    let metrics = world.call("GET /metrics/prometheus", Value::Null).await.text;
    for line in [
        "ekiden_app_cost_per_month{app=\"/shop/web\",kind=\"charged\"} 182.5\n",
        "ekiden_cost_per_month{kind=\"idle\"} 839.5\n",
        "ekiden_budget{group=\"/pay\",kind=\"limit\"} 20.5\n",
    ] {
        assert!(metrics.contains(line), "{line}");
    }
    world.fake.set_leadership(Leadership { leading: false, leader_http: None, this_http: "a:1".to_owned() });
    let metrics = world.call("GET /metrics/prometheus", Value::Null).await.text;
    assert!(metrics.contains("ekiden_apps") && !metrics.contains("ekiden_cost"), "a follower would double the sums");
}

#[tokio::test]
async fn node_without_a_price_is_unknown() {
    let world = TestApi::new();
    world.run(sized("/pay/api", 2)).await;
    world.call("PUT /v3/policies/pay", json!({ "budget": 900 })).await;
    let report = get(&world, "/v3/cost").await;
    assert_eq!(json!([lines(&report), report["idle"]]), json!([[["/pay/api", null, null]], null]));
    assert_eq!(report["unpricedNodes"], json!(["n1", "n2"]));

    set_prices(&world, &["0.8", "cheap"]);
    let report = get(&world, "/v3/cost").await;
    let line = &report["lines"][0];
    assert_eq!(json!([line["monthly"], line["unpricedInstances"], report["nodes"]]), json!([73, 1, 584]));
    assert!(report["notices"][0].as_str().unwrap().starts_with("the cost of node n2 is unknown"), "{report}");
    assert_eq!(report["budgets"][0]["status"], "unknown");
}

#[tokio::test]
async fn scoped_token_sees_only_its_own_costs() {
    let world = priced().await;
    for group in ["", "/pay", "/shop"] {
        assert_eq!(world.call(&format!("PUT /v3/policies{group}"), json!({ "budget": 900 })).await.status, 200);
    }
    world.fake.apply(Principal::Leader, Command::RecordCosts { monthly: Costs::default() }).unwrap();
    world.fake.advance_ms(10 * 3_600_000 - 2);
    for (name, role, scope) in [("ops", Role::Admin, "/"), ("secret", Role::Viewer, "/pay")] {
        let (sum, name, scope) = (truncated_sha256(name), name.to_owned(), PathId::parse(scope).unwrap());
        let options = TokenOptions { name, sum, role, scope, for_ms: None, replaces: false, is_oidc_session: false };
        world.fake.apply(Principal::Leader, Command::AddToken { options }).unwrap();
    }
    let get = async |path: &str| world.send(&format!("GET {path}"), &[("authorization", "Bearer secret")], "").await;
    let report = get("/v3/cost?group=/&by=group").await.json();
    assert_eq!(lines(&report), json!([["/pay", 146, null]]));
    assert_eq!(json!([report["idle"], report["nodes"], report["budgets"][1]]), json!([null, null, null]));
    assert_eq!(json!([report["budgets"][0]["group"], report["budgets"][0]["spent"]]), json!(["/pay", 2]));
    let day = &get("/v3/cost/history").await.json()["days"][0];
    assert_eq!(json!([day["hours"], day["apps"], day["idle"]]), json!([10, 2, null]));
    for path in ["/v3/cost?group=/shop", "/v3/cost/history?group=/shop"] {
        assert_eq!(get(path).await.status, 404);
    }
}

#[tokio::test]
async fn rejects_invalid_parameters_and_budgets() {
    let world = priced().await;
    for (query, status) in [("by=team", 422), ("by=label:", 422), ("group=/A%20b", 422), ("group=/none", 404)] {
        assert_eq!(world.call(&format!("GET /v3/cost?{query}"), Value::Null).await.status, status, "{query}");
    }
    for budget in [json!(0), json!(-5), json!("$300"), json!(1e12), json!([300])] {
        let response = world.call("PUT /v3/policies/pay", json!({ "budget": budget })).await;
        assert!(response.status == 422 && response.text.contains("such as 300"), "{budget}: {}", response.text);
    }
    assert_eq!(world.call("PUT /v3/policies/pay", json!({ "enforceBudget": true, "digests": true })).await.status, 422);
    assert_eq!(get(&world, "/v3/policies").await, json!({ "policies": [] }));
}

#[tokio::test]
async fn plan_shows_the_difference_and_checks_budgets() {
    let world = priced().await;
    let plan = async |instances| world.call("POST /v3/plan", json!({ "apps": [sized("/pay/api", instances)] })).await;
    assert_eq!(
        plan(1).await.json()["cost"],
        json!({ "before": 146, "after": 73, "difference": -73, "unpricedNodes": 0 })
    );
    world.call("PUT /v3/policies/pay", json!({ "budget": 200 })).await;
    let grown = plan(3).await.json();
    assert_eq!(grown["cost"]["difference"], 73);
    assert_eq!(
        grown["warnings"][0]["message"],
        "its apps would cost 219.00 a month, which exceeds its budget of 200.00"
    );

    let stored = world.call("PUT /v3/policies/pay", json!({ "budget": 200, "enforceBudget": true })).await.json();
    assert_eq!(world.call("PUT /v3/policies/pay", stored.clone()).await.json(), stored);
    let refused = plan(3).await;
    assert!(refused.status == 422 && refused.text.contains("rule 'budget'"), "{}", refused.text);
}
