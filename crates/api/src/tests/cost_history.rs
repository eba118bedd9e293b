//! The task that records the cost history.

use crate::testing::FakeControlPlane;
use background::cost::{CostMeter, CostRecorder, LatestMeasurements};
use background::runner::Task as _;
use cluster::price::Money;
use cluster::state::format_version::COSTS;
use cluster::{Command, NodeDescription, Principal, Resources};
use control::SubmitError;
use std::sync::Arc;

fn control_plane() -> FakeControlPlane {
    let fake = FakeControlPlane::new();
    fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: COSTS.since() }).unwrap();
    fake
}

fn recorder(fake: &FakeControlPlane) -> CostRecorder {
    CostRecorder::new(Arc::new(fake.clone()), CostMeter::new(Arc::new(fake.clone()), LatestMeasurements::default()))
}

fn set_price(fake: &FakeControlPlane, price: &str) {
    let node = NodeDescription {
        capacity: Resources { cpu_milli: 1_000, memory_bytes: 1 << 30, disk_bytes: 0 },
        attributes: [("price_per_hour".to_owned(), price.to_owned())].into(),
        ..model::testing::node(1)
    };
    fake.apply(Principal::Agent(node.id.clone()), Command::Register { node }).unwrap();
}

async fn run(fake: &FakeControlPlane, recorder: &mut CostRecorder, minutes: u32) {
    for _ in 0..minutes {
        fake.advance_ms(60_000);
        recorder.run().await;
    }
}

/// Returns the number of entries, and the recorded minutes and cents.
fn recorded(fake: &FakeControlPlane) -> (usize, u64, String) {
    let entries = fake.log().iter().filter(|it| matches!(it.command, Command::RecordCosts { .. })).count();
    let state = fake.state();
    let months = || state.cost_history().months.values();
    let cost: Money = months().map(|it| it.costs.nodes).sum();
    (entries, months().map(|it| it.recorded_ms).sum::<u64>() / 60_000, cost.to_string())
}

#[tokio::test]
async fn writes_nothing_without_prices() {
    let fake = control_plane();
    fake.add_node("n1", 4, 4096);
    run(&fake, &mut recorder(&fake), 90).await;
    assert_eq!(recorded(&fake).0, 0);
}

#[tokio::test]
async fn retries_without_waiting_for_the_next_sample() {
    let fake = control_plane();
    let mut recorder = recorder(&fake);
    set_price(&fake, "1");
    fake.set_failure(Some(SubmitError::Unavailable { why: "no quorum".to_owned() }));
    recorder.run().await;
    assert_eq!(recorded(&fake).0, 0);
    fake.set_failure(None);
    recorder.run().await;
    assert_eq!(recorded(&fake).0, 1);
}

#[tokio::test]
async fn records_hourly_averages_across_a_leader_change_and_an_outage() {
    let fake = control_plane();
    let mut first = recorder(&fake);
    set_price(&fake, "1");
    run(&fake, &mut first, 31).await;
    set_price(&fake, "3");
    run(&fake, &mut first, 50).await;
    assert_eq!(recorded(&fake), (2, 60, "2.00".to_owned()), "half an hour at each price");

    fake.advance_ms(99 * 60_000);
    run(&fake, &mut recorder(&fake), 1).await;
    assert_eq!(recorded(&fake), (3, 180, "8.00".to_owned()), "the new leader charges the time since the last entry");
}
