//! Orphaned containers are reported and deregistered, but stopped only on request.

use super::*;
use model::catalog::{GoneWriters, Writer};
use model::{Footprint, Protocol, UnassignedContainer};
use std::collections::BTreeSet;

/// Handles an input and returns all outputs, including orphan reports.
fn take(desk: &mut Harness, input: Input) -> Vec<Output> {
    desk.agent.handle(input, desk.now);
    desk.agent.drain()
}

fn feed_all_assignments(desk: &mut Harness, assignments: Vec<Assignment>) -> Vec<Output> {
    desk.generation += 1;
    let generation = desk.generation;
    take(desk, Input::Assigned { generation, assignments, forget: vec![], destroy: vec![], complete: true })
}

fn list(desk: &mut Harness, containers: &[(u32, ContainerOrigin)]) -> Vec<Output> {
    let listing = || ListedState::Running { ip: Some("172.17.0.2".into()), ipv6: None };
    let listed = |it: &(u32, ContainerOrigin)| ListedContainer {
        instance: instance(it.0),
        listing: listing(),
        origin: it.1.clone(),
    };
    take(desk, Input::ContainersListed { epoch: u64::MAX, containers: containers.iter().map(listed).collect() })
}

fn reported_orphans(outputs: &[Output]) -> Option<Vec<(InstanceId, Option<u64>, bool)>> {
    outputs.iter().rev().find_map(|it| match it {
        Output::Orphans { unassigned, .. } => {
            Some(unassigned.iter().map(|it| (it.instance, it.agent, it.running)).collect())
        }
        _ => None,
    })
}

#[test]
fn reports_orphans_after_full_assignments_and_on_change() {
    let mut desk = Harness::from_saved(true, SavedState::default());
    let other = ContainerOrigin { agent: Some(7), ..maker() };
    assert_eq!(
        reported_orphans(&list(&mut desk, &[(8, maker()), (9, other.clone())])),
        None,
        "the agent is not connected"
    );
    take(&mut desk, Input::Connected { cluster: CLUSTER });
    assert_eq!(reported_orphans(&desk.feed(Input::Tick)), None, "the assignments are not known yet");
    let first = feed_all_assignments(&mut desk, vec![]);
    let both = vec![(instance(8), Some(AGENT), true), (instance(9), Some(7), true)];
    assert_eq!(reported_orphans(&first), Some(both.clone()));
    assert_eq!(reported_orphans(&list(&mut desk, &[(8, maker()), (9, other.clone())])), None, "already reported");
    desk.now = desk.now.plus_ms(60_000);
    let again = list(&mut desk, &[(8, maker()), (9, other)]);
    assert_eq!(
        reported_orphans(&again),
        Some(both),
        "repeated, since the cluster's view of their agents may have changed"
    );
    assert_eq!(reported_orphans(&list(&mut desk, &[(8, maker())])), Some(vec![(instance(8), Some(AGENT), true)]));
    assert_eq!(reported_orphans(&list(&mut desk, &[])), Some(vec![]));
    desk.now = desk.now.plus_ms(60_000);
    assert_eq!(reported_orphans(&list(&mut desk, &[])), None, "nothing is reported when idle");
    take(&mut desk, Input::Disconnected);
    take(&mut desk, Input::Connected { cluster: CLUSTER });
    assert_eq!(
        reported_orphans(&feed_all_assignments(&mut desk, vec![])),
        Some(vec![]),
        "a new leader may have stale orphans on record"
    );
}

#[test]
fn queries_other_consul_writers_and_removes_stale_entries() {
    let mut desk = Harness::new(true);
    desk.assign(vec![]);
    let asked = |outputs: &[Output]| outputs.iter().any(|it| matches!(it, Output::Writers { .. }));
    let writers = BTreeSet::from([Writer::Agent(7), Writer::Agent(8)]);
    assert!(asked(&take(&mut desk, Input::ConsulWriters { writers: writers.clone() })));
    assert!(!asked(&take(&mut desk, Input::ConsulWriters { writers })), "already queried");
    let gone = GoneWriters { as_of: 20, writers: BTreeSet::from([Writer::Agent(7)]) };
    let outputs = take(&mut desk, Input::WritersGone { gone: gone.clone() });
    let requests = |outputs: &[Output]| -> Vec<GoneWriters> {
        let desired =
            |it: &Output| if let Output::Publish { desired, .. } = it { Some(desired.gone.clone()) } else { None };
        outputs.iter().filter_map(desired).collect()
    };
    assert_eq!(requests(&outputs), [gone]);
    desk.now = desk.now.plus_ms(60_000);
    assert!(asked(&take(&mut desk, Input::Tick)), "one of them may have been removed since");
    let nobody = GoneWriters { as_of: 30, writers: BTreeSet::new() };
    assert_eq!(requests(&take(&mut desk, Input::WritersGone { gone: nobody.clone() })), [GoneWriters::default()]);
    assert_eq!(requests(&take(&mut desk, Input::WritersGone { gone: GoneWriters { as_of: 31, ..nobody } })), []);
    take(&mut desk, Input::Disconnected);
    assert!(asked(&take(&mut desk, Input::Connected { cluster: CLUSTER })), "a new leader may know them");
}

#[test]
fn unassigned_instance_becomes_an_orphan() {
    let mut desk = Harness::new(true);
    desk.assign(vec![assignment(1)]);
    desk.done(1, OperationResult::Succeeded(running()));
    take(&mut desk, Input::Disconnected);
    take(&mut desk, Input::Connected { cluster: CLUSTER });
    let outputs = feed_all_assignments(&mut desk, vec![]);
    assert_eq!(reported_orphans(&outputs), Some(vec![(instance(1), Some(AGENT), true)]));
    let requested = published(&outputs).expect("a Consul update");
    assert!(requested.services.is_empty() && requested.keep.is_empty(), "it is deregistered: {requested:?}");
    assert!(!outputs.iter().any(|it| matches!(it, Output::Stop { .. } | Output::Remove { .. })), "it keeps running");
    // Only an explicit stop ends it.
    let mut stopping = desk.assign(vec![stop(1)]);
    stopping.extend(desk.advance(2_000));
    assert!(stopping.contains(&Output::Stop { instance: instance(1), grace_ms: 3_000 }), "{stopping:?}");
}

#[test]
fn orphan_stays_in_consul_until_assignments_arrive() {
    let mut desk = Harness::from_saved(true, SavedState { cluster: Some(CLUSTER), ..SavedState::default() });
    let unspoken = published(&list(&mut desk, &[(9, maker())])).expect("a Consul update");
    assert!(unspoken.keep.contains(&instance(9)), "an agent without saved state leaves entries unchanged");
    take(&mut desk, Input::Connected { cluster: CLUSTER });
    let spoken = published(&feed_all_assignments(&mut desk, vec![])).expect("another Consul update");
    assert!(spoken.keep.is_empty() && spoken.services.is_empty());
    take(&mut desk, Input::Disconnected);
    let later = list(&mut desk, &[(9, maker()), (8, maker())]);
    assert!(published(&later).is_none_or(|it| it.keep.is_empty()), "the last assignments still apply");
}

#[test]
fn orphan_is_described_by_its_labels() {
    let mut desk = Harness::new(true);
    let footprint = Some(Footprint { ports: vec![(80, Protocol::Tcp)], ..Footprint::default() });
    let other =
        ContainerOrigin { app: "/pay/api".into(), node: "before".into(), agent: None, footprint: footprint.clone() };
    list(&mut desk, &[(9, other)]);
    let outputs = feed_all_assignments(&mut desk, vec![]);
    let expect = UnassignedContainer {
        instance: instance(9),
        app: "/pay/api".into(),
        node: "before".into(),
        agent: None,
        running: true,
        footprint,
    };
    assert!(
        outputs.iter().any(|it| matches!(it, Output::Orphans { unassigned, .. } if *unassigned == [expect.clone()])),
        "{outputs:?}"
    );
}
