//! Ordinary deploys, drains and backups for `MINUTES` send no message.

use super::{POLL_INTERVAL, Setup, Shop, describe, problems};
use crate::harness::seconds;
use crate::harness::wait::print_measurement;
use crate::lab::{N, StopOnDrop};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// The pause after each step. A step that took long is followed by a longer one, which suits a slow machine.
const PAUSE_MIN: Duration = seconds(5);

/// Longer than a problem needs to be listed and announced.
const AFTERMATH: Duration = seconds(45);

/// Returns the commands of a round. Each round drains another host.
fn commands(round: u64) -> [String; 11] {
    let node = format!("machine-{}", round % N + 1);
    [
        format!("app update /shop/orders env.ROUND=r{round} --wait"),
        "data snapshot /shop/db".to_owned(),
        format!("app update /shop/notes env.ROUND=r{round} --wait"),
        format!("node drain {node} --move-volumes"),
        format!("node uncordon {node}"),
        "data snapshot /shop/notes".to_owned(),
        "app scale /shop/site 3 --wait".to_owned(),
        "app restart /shop/db --wait".to_owned(),
        "app scale /shop/site 2 --wait".to_owned(),
        "app restart /shop/cache --wait".to_owned(),
        "leader step-down".to_owned(),
    ]
}

#[test]
#[ignore = "needs the lab hosts: make quiet-hour"]
fn ordinary_work_sends_no_message() {
    let minutes = std::env::var("MINUTES").map_or(60, |text| text.parse().expect("MINUTES is a number"));
    Shop::run(&Setup { is_pinned: false, backup_schedule: "*/3 * * * *", pause: seconds(2) }, |shop| {
        let (began, is_over, mut n_rounds) = (Instant::now(), AtomicBool::new(false), 0);
        let assert_silence = || assert_eq!(shop.webhook.events("")[1..], [], "only the test message was sent");
        std::thread::scope(|scope| {
            let _stop = StopOnDrop(&is_over);
            scope.spawn(|| print_listed(&is_over));
            while began.elapsed() < Duration::from_mins(minutes) {
                for command in commands(n_rounds) {
                    let started = Instant::now();
                    // A scheduled backup may be running.
                    shop.operator.run(&format!("ekiden {command} --wait-for-lock 5m"));
                    std::thread::sleep(PAUSE_MIN.max(started.elapsed() / 2));
                    assert_silence();
                }
                n_rounds += 1;
            }
            std::thread::sleep(AFTERMATH);
        });
        assert_silence();
        shop.await_calm().unwrap();
        let (n_rows, n_failures) = (shop.client.check_rows().unwrap(), shop.client.failures_since(began).len());
        let minutes = began.elapsed().as_secs() / 60;
        let summary = format!("{n_rounds} rounds in {minutes} minutes, {n_rows} rows, {n_failures} failed requests");
        print_measurement("no message", summary);
    });
}

/// Prints the problems as they appear, including those that end before they would be announced.
fn print_listed(is_over: &AtomicBool) {
    let mut before = Vec::new();
    while !is_over.load(Ordering::Relaxed) {
        let listed = problems(1).unwrap_or_default();
        let keys: Vec<_> =
            listed.all().filter(|found| found.needs_attention()).map(|found| found.key.clone()).collect();
        if keys != before {
            print_measurement(&format!("the list at {}", listed.checked_at), format!("\n{}", describe(&listed)));
        }
        before = keys;
        std::thread::sleep(POLL_INTERVAL * 2);
    }
}
