//! Random faults, also in the middle of a failover. `ROUNDS` and `SEED` select them.

use super::super::clients::now_ms;
use super::commits::Clients;
use super::{DB, Shop};
use crate::harness::process::Scratch;
use crate::harness::wait::print_measurement;
use crate::harness::{eventually, seconds};
use crate::lab::{N, lab_command};
use fastrand::Rng;
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Duration;

/// A fault lasts until a commit gets through, but at most this long: some leave no majority, or no synchronous standby.
const FAULT_MS: u64 = 12_000;

/// The faults that are in effect.
#[derive(Default)]
struct Faults {
    off: BTreeSet<u64>,
    frozen: BTreeSet<u64>,
    names: Vec<String>,
}

impl Faults {
    /// Causes a fault of a host that has none yet.
    fn inject(&mut self, shop: &Shop<'_>, host: u64, rng: &mut Rng) {
        let other = (host + rng.u64(..N - 1)) % N + 1;
        let commands = match rng.u8(..10) {
            _ if self.off.contains(&host) || self.frozen.contains(&host) => return,
            0..=3 => {
                self.off.insert(host);
                vec![format!("crash {host}")]
            }
            4..=5 => {
                self.frozen.insert(host);
                vec![format!("freeze {host}")]
            }
            6 => vec![format!("drop {host} {other}")],
            7 => (1..=N).filter(|n| *n != host).map(|n| format!("drop {n} {host}")).collect(),
            8 => (1..=N).filter(|n| *n != host).map(|n| format!("drop {host} {n}")).collect(),
            _ => {
                self.names.push("leader change".to_owned());
                // There may be no leader to step down.
                return drop(shop.operator.attempt("timeout 3 ekiden cluster leader step-down --yes"));
            }
        };
        for command in commands {
            lab_command(&command);
            self.names.push(command);
        }
    }

    fn end(&self) {
        lab_command("pass");
        self.frozen.iter().for_each(|host| drop(lab_command(&format!("thaw {host}"))));
        self.off.iter().for_each(|host| drop(lab_command(&format!("on {host}"))));
    }
}

fn number(variable: &str, default: u64) -> u64 {
    std::env::var(variable).ok().and_then(|text| text.parse().ok()).unwrap_or(default)
}

#[test]
#[ignore = "needs the lab hosts and disrupts them: make replicas"]
fn no_acknowledged_commit_is_lost() {
    let scratch = Scratch::new();
    let Some(shop) = Shop::form(&scratch) else { return };
    let (rounds, mut rng) = (number("ROUNDS", 10), Rng::with_seed(number("SEED", 1)));
    let mut n_standbys = 1;
    shop.deploy(json!({ "replicas": 2 }), 0);
    let clients = Clients::start();
    for round in 1..=rounds {
        if round == rounds / 2 + 1 {
            n_standbys = 2;
            shop.deploy(json!({ "replicas": 3 }), 0);
        }
        let (primary, mut faults) = (shop.primary(), Faults::default());
        if rng.u8(..8) == 0 {
            faults.names.push("switchover".to_owned());
            // The faults hit the switchover while it runs.
            drop(shop.operator.attempt(&format!("ekiden service switchover {DB} --timeout 0s")));
        }
        faults.inject(&shop, if rng.u8(..4) == 0 { rng.u64(1..=N) } else { primary }, &mut rng);
        if rng.u8(..3) == 0 {
            // A failover happens after about four seconds.
            std::thread::sleep(Duration::from_millis(rng.u64(3_000..6_000)));
            faults.inject(&shop, rng.u64(1..=N), &mut rng);
        }
        let since_ms = now_ms();
        let is_over = || clients.time_to_commit(since_ms).is_some() || now_ms() > since_ms + FAULT_MS;
        eventually("the fault is over", seconds(60), || is_over().then_some(()).ok_or("not yet"));
        let pause = clients
            .time_to_commit(since_ms)
            .map_or_else(|| "no commit".to_owned(), |ms| format!("a commit after {ms} ms"));
        faults.end();
        let (n_rows, n_primaries) = clients.check();
        shop.await_standbys(n_standbys);
        let names = faults.names.join(", ");
        print_measurement(
            &format!("round {round}"),
            format!("primary {primary}; {names}; {pause}; {n_rows} rows from {n_primaries} primaries"),
        );
    }
    shop.await_green_status();
    let (n_rows, n_primaries) = clients.check();
    print_measurement(
        "commits",
        format!("all {n_rows} acknowledged rows exist after {rounds} rounds and {n_primaries} primaries"),
    );
}
