//! One failover, which is short enough for CI.

use super::super::clients::now_ms;
use super::Shop;
use super::commits::Clients;
use crate::harness::process::Scratch;
use crate::harness::wait::print_measurement;
use crate::lab::lab_command;
use serde_json::json;

#[test]
#[ignore = "needs the lab hosts and disrupts them: make three-hosts"]
fn the_standby_takes_over_with_every_commit_and_the_primary_rejoins() {
    let scratch = Scratch::new();
    let Some(shop) = Shop::form(&scratch) else { return };
    shop.deploy(json!({ "replicas": 2 }), 1);
    shop.await_standbys(1);
    let clients = Clients::start();
    let (_, n_primaries_before) = clients.check();

    let primary = shop.primary();
    lab_command(&format!("crash {primary}"));
    let pause_ms = clients.await_commit(now_ms());
    let (_, n_primaries) = clients.check();
    assert!(n_primaries > n_primaries_before, "no other primary acknowledged a commit");

    lab_command(&format!("on {primary}"));
    shop.await_standbys(1);
    shop.await_green_status();
    let (n_rows, _) = clients.check();
    print_measurement("power cut", format!("a commit after {pause_ms} ms, and all {n_rows} acknowledged rows exist"));
}
