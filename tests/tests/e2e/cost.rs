//! Costs and budgets, with measurements from a real agent.

use crate::harness::ekiden::run_cli;
use crate::harness::world::World;
use crate::harness::{Tool, eventually, have, http, seconds, web};
use serde_json::Value;

#[test]
fn costs_add_up_and_survive_the_leader() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let mut world = World::<3>::start();
    world.agent("node-1", "node-1", "price_per_hour = '36.000001'");
    world.wait_for_nodes(1);
    let leader = world.leader();
    let follower = world.servers[(leader + 1) % 3].cluster;
    follower.deploy(&web("/shop/web", 1));
    let set = run_cli(&follower, &["policy", "set", "/shop", "--budget", "0.01", "--enforce"]);
    assert_eq!(set.code, 0, "{set:?}");
    let refused = run_cli(&follower, &["app", "scale", "/shop/web", "2"]);
    assert!(refused.code != 0 && refused.err.contains("the budget is 0.01"), "{refused:?}");

    let csv = run_cli(&follower, &["cost", "-o", "csv"]).out;
    let amounts = csv.lines().skip(1).map(|it| it.split(',').nth(6).and_then(|it| it.parse::<f64>().ok()).expect(it));
    assert_eq!(amounts.map(|it| (it * 1e6).round() as u64).sum::<u64>(), 36_000_001 * 730, "{csv}");

    // Requests can fail while the servers elect a leader.
    let report = || -> Result<Value, String> {
        let output = run_cli(&follower, &["cost", "-o", "json"]);
        serde_json::from_str(&output.out).map_err(|_| output.err)
    };
    let spent = eventually("use is measured and spending is recorded", seconds(90), || {
        let report = report()?;
        let spent = report["budgets"][0]["spent"].as_f64().filter(|it| *it > 0.0);
        spent.filter(|_| report["lines"][0]["memUsed"].as_f64() > Some(0.0)).ok_or_else(|| report.to_string())
    });
    world.servers[leader].process.kill_hard();
    eventually("the new leader continues the history and exports it", seconds(90), || {
        let (report, metrics) = (report()?, [1, 2].map(|n| world.servers[(leader + n) % 3].cluster.http));
        let exports =
            |it| http::get(it, "/metrics/prometheus").is_ok_and(|it| it.to_string().contains("ekiden_budget{"));
        let n_exporting = metrics.into_iter().filter(|it| exports(*it)).count();
        let has_grown = report["budgets"][0]["spent"].as_f64() > Some(spent);
        if has_grown && n_exporting == 1 { Ok(()) } else { Err(format!("{n_exporting} exporting: {report}")) }
    });
}
