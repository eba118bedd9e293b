//! Failover times against Patroni, and throughput against replication that is set up by hand: `make replica-bench`.

use super::super::clients::now_ms;
use super::commits::Clients;
use super::{DB, Shop, url};
use crate::harness::process::{Scratch, stdout_of};
use crate::harness::seconds;
use crate::harness::wait::print_measurement;
use crate::lab::{N, lab_command};
use serde_json::json;
use std::path::Path;

const SAMPLES: usize = 3;

fn peers(arguments: &[&str]) -> String {
    stdout_of(Path::new(env!("CARGO_MANIFEST_DIR")).join("lab/postgres-peers"), arguments)
}

/// Prints the samples, and returns their median.
fn median(what: &str, mut samples: Vec<u64>) -> f64 {
    samples.sort_unstable();
    print_measurement(what, format!("{samples:?}"));
    samples[samples.len() / 2] as f64
}

/// Cuts the power of the primary, and returns the milliseconds until the next commit.
fn failovers(what: &str, whole_primary: impl Fn() -> u64) -> f64 {
    let clients = Clients::start();
    let sample = |_| {
        let host = whole_primary();
        let ms = clients.longest_pause(|| drop(lab_command(&format!("off {host}"))));
        clients.await_commit(now_ms());
        lab_command(&format!("on {host}"));
        ms
    };
    let samples = (0..SAMPLES).map(sample).collect();
    whole_primary();
    clients.check();
    median(&format!("{what}: ms from a power cut to the next commit"), samples)
}

/// Returns the transactions per second through a host.
fn pgbench(what: &str, host: u64) -> f64 {
    stdout_of("pgbench", &["--initialize", "--quiet", "--scale", "8", &url(host)]);
    let sample = |_| {
        let output = stdout_of("pgbench", &["--client", "8", "--time", "10", &url(host)]);
        let tps = output.lines().find_map(|line| line.strip_prefix("tps = ")?.split('.').next()?.parse().ok());
        tps.unwrap_or_else(|| panic!("no result in:\n{output}"))
    };
    median(&format!("{what}: pgbench transactions per second"), (0..SAMPLES).map(sample).collect())
}

#[test]
#[ignore = "needs the lab hosts and disrupts them: make replica-bench"]
fn compares_with_patroni_and_haproxy() {
    let patroni = ["default", "fastest"].map(|settings| {
        peers(&["patroni", settings]);
        let ms =
            failovers(&format!("Patroni, {settings} settings"), || peers(&["primary"]).trim().parse().expect("a host"));
        peers(&["stop"]);
        ms
    });
    peers(&["by-hand"]);
    let by_hand = pgbench("By hand, behind HAProxy", N);
    peers(&["stop"]);

    let scratch = Scratch::new();
    let Some(shop) = Shop::form(&scratch) else { return };
    shop.deploy(json!({ "replicas": 2, "size": "4GiB" }), 0);
    // As with HAProxy, the clients connect to the host that has no replica.
    let (primary, standby) = (shop.primary(), shop.hosts_of("synchronous")[0]);
    let tps = pgbench("Ekiden", (1..=N).find(|host| ![primary, standby].contains(host)).expect("a free host"));
    shop.deploy(json!({ "replicas": 3, "size": "4GiB" }), 0);
    let clients = Clients::start();
    let switch_over = |_| {
        shop.await_standbys(2);
        clients.longest_pause(|| drop(shop.operator.run(&format!("ekiden service switchover {DB}"))))
    };
    median("Ekiden: ms without commits in a switchover", (0..SAMPLES).map(switch_over).collect());
    drop(clients);
    let failover = failovers("Ekiden", || {
        shop.await_standbys(2);
        // A failover that follows another waits longer.
        std::thread::sleep(seconds(30));
        shop.primary()
    });
    print_measurement(
        "failover time",
        format!("{:.2} of Patroni's, {:.2} of its fastest", failover / patroni[0], failover / patroni[1]),
    );
    print_measurement("pgbench", format!("{:.2} of replication by hand", tps / by_hand));
}
