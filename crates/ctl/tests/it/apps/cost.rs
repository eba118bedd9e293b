//! Tests of `ekiden cost` and of budgets.

use crate::fake::{FakeServer, check};
use serde_json::json;

fn cluster() -> FakeServer {
    let priced = json!({
        "name": "=SUM(A1)", "monthly": 146.123_456, "instances": 3, "unpricedInstances": 1, "cpus": 1.5,
        "cpusUsed": 0.25, "mem": 3072, "memUsed": 100.5,
    });
    let unknown = json!({ "instances": 1, "unpricedInstances": 1, "cpus": 0.5, "mem": 64 });
    let budget =
        json!({ "group": "/pay", "budget": 100, "enforced": true, "spent": 40, "forecast": 140, "status": "forecast" });
    let report = json!({
        "group": "/", "by": "label:team", "lines": [priced, unknown], "apps": priced, "idle": 437.876_544, "nodes": 584,
        "unpricedNodes": ["vm-2"], "budgets": [budget], "notices": ["the cost of node vm-2 is unknown"],
    });
    let month = json!({ "start": "2026-11-01T00:00:00.000Z", "hours": 720, "apps": 72, "reserved": 70, "used": 9.5 });
    let history = json!({ "group": "/pay", "days": [], "months": [month] });
    FakeServer::new().on("GET /v3/cost?by=label:team", 200, report).on("GET /v3/cost/history?group=/pay", 200, history)
}

#[tokio::test]
async fn table_shows_idle_unknown_costs_and_budgets() {
    check(
        &cluster().run("cost --by label:team").await,
        "
-- stdout
LABEL       INSTANCES  CPUS  CPUS USED  MEMORY  MEMORY USED  MONTHLY
=SUM(A1)            3   1.5       0.25      3G         101M   146.12  1 instance on nodes without a price
(none)              1   0.5          -     64M            -  unknown  1 instance on nodes without a price
(idle)                                                        437.88
(no price)                                                   unknown  1 node
Total                                                         584.00  without nodes that have no price

GROUP  BUDGET  SPENT THIS MONTH  MONTH-END FORECAST  ENFORCED  STATUS
/pay   100.00             40.00              140.00  yes       forecast exceeds budget
-- stderr
warning: the cost of node vm-2 is unknown
-- exit 0
",
    );
}

#[tokio::test]
async fn csv_has_exact_numbers_and_no_formula_or_total() {
    check(
        &cluster().run("cost --by label:team -o csv").await,
        "
-- stdout
name,instances,cpus,cpus_used,mem,mem_used,monthly,note
'=SUM(A1),3,1.5,0.25,3072,100.5,146.123456,1 instance on nodes without a price
(none),1,0.5,,64,,,1 instance on nodes without a price
(idle),,,,,,437.876544,
(no price),,,,,,,1 node
-- stderr
warning: the cost of node vm-2 is unknown
-- exit 0
",
    );
}

#[tokio::test]
async fn history_of_a_group_has_no_idle_column() {
    check(
        &cluster().run("cost pay --history months").await,
        "
-- stdout
MONTH    HOURS  RESERVED  USED   APPS
2026-11  720.0     70.00  9.50  72.00
-- exit 0
",
    );
}

#[test]
fn rejects_invalid_options() {
    for (line, expect) in [
        ("cost --by team", "label:KEY"),
        ("policy set pay --digests --budget NaN", "positive number"),
        ("policy set pay --budget 300EUR", "without a currency"),
        ("policy set pay --enforce", "--budget"),
    ] {
        let words = std::iter::once("ekiden").chain(line.split(' '));
        let error = ctl::client_cli("ekiden").try_get_matches_from(words).unwrap_err().to_string();
        assert!(error.contains(expect), "{line}: {error}");
    }
}

#[tokio::test]
async fn plan_prints_the_monthly_difference() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("web.yaml");
    std::fs::write(&file, "id: /demo/web\nimage: web:1\n").unwrap();
    let cost = json!({ "before": 20, "after": 12.5, "difference": -7.5, "afterAtMost": 50, "unpricedNodes": 2 });
    let plan = json!({ "token": "t", "changes": 1, "apps": [], "cost": cost });
    let printed =
        FakeServer::new().on("POST /v3/plan?strict=true", 200, plan).run(&format!("plan {}", file.display())).await;
    let expect = "monthly cost: -7.50 (20.00 → 12.50 for the changed apps); autoscaling can raise their cost to 50.00; \
                  estimated without 2 nodes whose price is unknown\n";
    assert!(printed.contains(expect), "{printed}");
}
