//! Scenario tests for the agent's state machine. Randomized tests are in a submodule.

mod checks;
mod diagnostics;
mod disconnected;
mod gateway;
mod orphans;
mod pods;
mod randomized;
mod volumes;

use super::*;
use model::catalog::DesiredServices;
use model::protocol::{Assignment, Observation, ObservedState, estimated_size};
use model::testing;
use model::{
    CheckPort, ClusterId, Health, HealthCheck, HealthKind, InstanceId, NodeCondition, NodeId, Readiness, Termination,
    TerminationKind, Timestamp,
};
use std::collections::BTreeMap;

const CLUSTER: ClusterId = ClusterId(0xabc);

fn instance(n: u32) -> InstanceId {
    InstanceId::derive(CLUSTER, 1, n)
}

fn settings(consul: bool) -> Settings {
    Settings { node: NodeId::new("n1"), agent: AGENT, address: "10.0.0.1".into(), consul, drain_ms: 250 }
}

/// The ID of the agent under test.
const AGENT: u64 = 0xa1;

fn maker() -> ContainerOrigin {
    ContainerOrigin { app: "/web".into(), node: "n1".into(), agent: Some(AGENT), footprint: None }
}

fn assignment(n: u32) -> Assignment {
    testing::assignment(instance(n), testing::app("/web", 1))
}

fn stop(n: u32) -> Assignment {
    Assignment { stop: true, spec: None, ..assignment(n) }
}

fn running() -> Container {
    Container::Running { ip: Some("172.17.0.2".into()), ipv6: None }
}

fn exited(code: i64) -> Container {
    Container::Exited(Exit { code: Some(code), ..Exit::default() })
}

/// An agent under test, with a simulated clock.
struct Harness {
    agent: Agent,
    now: Timestamp,
    generation: u64,
}

impl Harness {
    /// Returns a connected agent that has listed an empty Docker daemon.
    fn new(consul: bool) -> Self {
        let mut desk = Self::from_saved(consul, SavedState::default());
        desk.feed(Input::Connected { cluster: CLUSTER });
        desk.list(&[]);
        desk
    }

    fn from_saved(consul: bool, saved: SavedState) -> Self {
        Self { agent: Agent::new(settings(consul), saved), now: Timestamp(1_000_000), generation: 10 }
    }

    /// Handles an input and returns the outputs, except bookkeeping ones. Saving diagnostics completes immediately,
    /// with no data.
    fn feed(&mut self, input: Input) -> Vec<Output> {
        let mut outputs = self.feed_raw(input);
        while let Some(n) = outputs.iter().position(|it| matches!(it, Output::SaveDiagnostics { .. })) {
            let Output::SaveDiagnostics { instance, .. } = outputs.remove(n) else { unreachable!() };
            outputs.extend(self.feed_raw(Input::DiagnosticsSaved { instance, result: SaveDiagnosticsResult::Gone }));
        }
        outputs
    }

    /// Like `feed`, but returns the requests to save diagnostics.
    fn feed_raw(&mut self, input: Input) -> Vec<Output> {
        self.agent.handle(input, self.now);
        let dull = |it: &Output| {
            matches!(
                it,
                Output::Save
                    | Output::Publish { .. }
                    | Output::List { .. }
                    | Output::Orphans { .. }
                    | Output::Writers { .. }
                    | Output::Note(_)
            )
        };
        self.agent.drain().into_iter().filter(|it| !dull(it)).collect()
    }

    fn advance(&mut self, ms: u64) -> Vec<Output> {
        self.now = self.now.plus_ms(ms);
        self.feed(Input::Tick)
    }

    fn assign(&mut self, assignments: Vec<Assignment>) -> Vec<Output> {
        self.generation += 1;
        self.feed(Input::Assigned {
            generation: self.generation,
            assignments,
            forget: vec![],
            destroy: vec![],
            complete: false,
        })
    }

    fn assign_all(&mut self, assignments: Vec<Assignment>) -> Vec<Output> {
        self.generation += 1;
        self.feed(Input::Assigned {
            generation: self.generation,
            assignments,
            forget: vec![],
            destroy: vec![],
            complete: true,
        })
    }

    fn done(&mut self, n: u32, result: OperationResult) -> Vec<Output> {
        self.feed(Input::Completed { instance: instance(n), result })
    }

    fn list(&mut self, containers: &[(u32, ListedState)]) -> Vec<Output> {
        let listed = |(n, listing): &(u32, ListedState)| ListedContainer {
            instance: instance(*n),
            listing: listing.clone(),
            origin: maker(),
        };
        self.feed(Input::ContainersListed { epoch: u64::MAX, containers: containers.iter().map(listed).collect() })
    }

    /// Delivers an inspection result.
    fn inspected(&mut self, n: u32, container: Container) -> Vec<Output> {
        self.feed(Input::Inspected { instance: instance(n), epoch: u64::MAX, container: Ok(container) })
    }

    /// Acknowledges every report.
    fn acknowledge(&mut self) -> Vec<Output> {
        self.feed(Input::Reported { sequence: u64::MAX })
    }
}

fn report(sequence: u64, n: u32, seen: ObservedState) -> Output {
    let observation = Observation {
        instance: instance(n),
        checks_version: Timestamp(1_000),
        trial: None,
        seen,
        evidence: None,
        volume_missing: false,
    };
    Output::Report { sequence, observations: vec![observation], destroyed: vec![] }
}

fn seen_running() -> ObservedState {
    ObservedState::Running {
        ip: Some("172.17.0.2".into()),
        health: Health::Unknown,
        checks: vec![],
        readiness: Readiness::default(),
    }
}

fn ended(kind: TerminationKind, exit_code: Option<i64>, message: &str) -> ObservedState {
    ObservedState::Ended(Termination { kind, exit_code, message: message.into() })
}

fn is_inspect(outputs: &[Output], n: u32) -> bool {
    outputs.iter().any(|it| matches!(it, Output::Inspect { instance: it, .. } if *it == instance(n)))
}

#[test]
fn runs_full_instance_lifecycle() {
    let mut desk = Harness::new(false);
    assert_eq!(desk.assign(vec![assignment(1)]), [Output::Start { assignment: assignment(1) }]);
    assert_eq!(desk.done(1, OperationResult::Succeeded(running())), [report(1, 1, seen_running())]);
    assert_eq!(desk.acknowledge(), []);
    assert_eq!(desk.assign(vec![Assignment { started: true, ..assignment(1) }]), []);
    assert_eq!(desk.assign(vec![stop(1)]), [Output::Stop { instance: instance(1), grace_ms: 3_000 }]);
    let killed = ended(TerminationKind::Killed, Some(143), "stopped by Ekiden");
    assert_eq!(
        desk.done(1, OperationResult::Succeeded(exited(143))),
        [report(2, 1, killed), Output::Remove { instance: instance(1) }]
    );
    desk.acknowledge();
    assert_eq!(desk.done(1, OperationResult::Succeeded(Container::Absent)), [report(3, 1, ObservedState::Removed)]);
    desk.acknowledge();
    desk.generation += 1;
    let (generation, forget) = (desk.generation, vec![instance(1)]);
    desk.feed(Input::Assigned { generation, assignments: vec![], forget, destroy: vec![], complete: false });
    assert_eq!(desk.agent.counts(), Counts::default());
}

#[test]
fn shorter_grace_period_speeds_up_pending_stop() {
    let mut desk = Harness::new(false);
    desk.assign(vec![assignment(1)]);
    desk.done(1, OperationResult::Succeeded(running()));
    desk.acknowledge();
    let patient = Assignment { kill_grace_ms: 600_000, ..stop(1) };
    assert_eq!(desk.assign(vec![patient.clone()]), [Output::Stop { instance: instance(1), grace_ms: 600_000 }]);
    desk.advance(4_000);
    assert_eq!(
        desk.assign(vec![Assignment { kill_grace_ms: 900_000, ..stop(1) }]),
        [],
        "the grace period is never extended"
    );
    assert_eq!(desk.assign(vec![Assignment { kill_grace_ms: 10_000, ..stop(1) }]), []);
    assert!(desk.agent.wake_at() <= Some(desk.now.plus_ms(6_000)));
    assert_eq!(desk.advance(5_999), []);
    assert_eq!(desk.advance(1), [Output::Kill { instance: instance(1) }]);
    assert_eq!(desk.advance(60_000), [], "once");

    let mut desk = Harness::new(false);
    desk.assign(vec![assignment(1)]);
    desk.done(1, OperationResult::Succeeded(running()));
    desk.acknowledge();
    desk.assign(vec![patient]);
    desk.advance(30_000);
    assert_eq!(
        desk.assign(vec![stop(1)]),
        [Output::Kill { instance: instance(1) }],
        "the new grace period has already passed"
    );
}

#[test]
fn reports_exit_and_keeps_container_until_told_to_remove() {
    for (container, kind, message) in [
        (exited(0), TerminationKind::Finished, "exited with code 0"),
        (exited(3), TerminationKind::Failed, "exited with code 3"),
    ] {
        let Container::Exited(Exit { code, .. }) = container else { unreachable!() };
        let mut desk = Harness::new(false);
        desk.assign(vec![assignment(1)]);
        desk.done(1, OperationResult::Succeeded(running()));
        desk.acknowledge();
        assert!(is_inspect(&desk.feed(Input::Hint { instance: instance(1) }), 1));
        assert_eq!(desk.inspected(1, container.clone()), [report(2, 1, ended(kind, code, message))]);
        desk.acknowledge();
        assert_eq!(desk.advance(60_000), [], "it is neither started again nor removed");
        assert_eq!(desk.assign(vec![stop(1)]), [Output::Remove { instance: instance(1) }]);
        assert_eq!(desk.done(1, OperationResult::Succeeded(Container::Absent)), [report(3, 1, ObservedState::Removed)]);
    }
}

#[test]
fn trusts_exit_event_without_inspecting() {
    let died = |code, out_of_memory| Input::Died {
        instance: instance(1),
        exit: Exit { code: Some(code), out_of_memory, ..Exit::default() },
    };
    for (input, kind, code) in
        [(died(3, false), TerminationKind::Failed, 3), (died(137, true), TerminationKind::OutOfMemory, 137)]
    {
        let mut desk = Harness::new(false);
        desk.assign(vec![assignment(1)]);
        desk.done(1, OperationResult::Succeeded(running()));
        desk.acknowledge();
        assert!(is_inspect(&desk.feed(Input::Hint { instance: instance(1) }), 1), "an inspection is in progress");
        let reported = desk.feed(input.clone());
        let [Output::Report { observations, .. }] = &reported[..] else { panic!("{reported:?}") };
        let ObservedState::Ended(end) = &observations[0].seen else { panic!("{observations:?}") };
        assert_eq!((end.kind, end.exit_code), (kind, Some(code)));
        desk.acknowledge();
        assert_eq!(desk.inspected(1, running()), [], "that inspection is stale");
        assert_eq!(desk.feed(input), [], "an exit is reported once");
        assert_eq!(desk.agent.counts().ended, 1);
    }
}

#[test]
fn exit_event_during_an_operation_triggers_inspection() {
    let died = || Input::Died { instance: instance(1), exit: Exit { code: Some(0), ..Exit::default() } };
    let mut desk = Harness::new(false);
    assert_eq!(desk.feed(died()), [], "the instance is not assigned");
    desk.assign(vec![assignment(1)]);
    assert_eq!(desk.feed(died()), [], "its start is in progress");
    assert!(is_inspect(&desk.done(1, OperationResult::Succeeded(running())), 1), "it is inspected afterwards");
}

#[test]
fn rejected_start_is_reported_and_cleaned_up() {
    let mut desk = Harness::new(false);
    desk.assign(vec![assignment(1)]);
    let message = "no such image: web:1".to_owned();
    let refused = OperationResult::Rejected { message: message.clone(), container: Container::Created };
    let report = report(1, 1, ended(TerminationKind::NotStarted, None, &message));
    assert_eq!(desk.done(1, refused), [Output::Remove { instance: instance(1) }, report]);
    assert_eq!(desk.done(1, OperationResult::Succeeded(Container::Absent)), []);
    desk.acknowledge();
    assert_eq!(desk.advance(60_000), []);
}

#[test]
fn docker_outage_delays_starts_and_stops_nothing() {
    let mut desk = Harness::new(false);
    desk.assign(vec![assignment(1)]);
    desk.done(1, OperationResult::Succeeded(running()));
    desk.acknowledge();
    desk.assign(vec![assignment(2)]);
    let away = || OperationResult::Unavailable { message: "timed out".into() };
    let staging = ObservedState::Staging { message: "waiting for Docker: timed out".into() };
    assert_eq!(desk.done(2, away()), [report(2, 2, staging)]);
    desk.acknowledge();
    let mut reported = Vec::new();
    for _ in 0..20 {
        reported.extend(desk.feed(Input::ListFailed { message: "timed out".into() }));
        reported.extend(desk.advance(5_000));
    }
    let reason = Some("Docker does not answer: timed out".to_owned());
    assert_eq!(reported, [Output::Degraded { reason, discovery_error: None }]);
    let healed = desk.list(&[(1, ListedState::Running { ip: Some("172.17.0.2".into()), ipv6: None })]);
    assert_eq!(
        healed,
        [Output::Start { assignment: assignment(2) }, Output::Degraded { reason: None, discovery_error: None }]
    );
}

#[test]
fn full_disk_fails_start_and_degrades_node_temporarily() {
    let mut desk = Harness::new(false);
    desk.assign(vec![assignment(1)]);
    let full = OperationResult::DiskFull { message: "no space left on device".into(), container: Container::Absent };
    let degraded = Output::Degraded { reason: Some("no space left on device".into()), discovery_error: None };
    assert!(desk.done(1, full).contains(&degraded));
    desk.acknowledge();
    assert_eq!(desk.advance(29_000), []);
    assert_eq!(desk.advance(1_000), [Output::Degraded { reason: None, discovery_error: None }]);
}

#[test]
fn disk_pressure_degrades_node_until_space_is_freed() {
    let mut desk = Harness::new(false);
    let mut closes = |used, max| match &desk.feed(Input::DiskUsage { used, max })[..] {
        [] => None,
        [Output::Degraded { reason, discovery_error: None }] => Some(reason.as_deref().map(NodeCondition::of_reason)),
        other => panic!("{other:?}"),
    };
    assert_eq!(closes(84, 85), None);
    assert_eq!(closes(85, 85), Some(Some(NodeCondition::DiskPressure)));
    assert_eq!((closes(99, 85), closes(80, 85)), (None, None), "it is reported once");
    assert_eq!(closes(79, 85), Some(None));
    assert_eq!(closes(100, 100), None, "a threshold of 100 disables the check");
}

#[test]
fn reports_stalled_disk_and_prefers_worse_condition() {
    let mut desk = Harness::new(false);
    let tied = |it: Option<&str>| Input::DependencyStatus { reason: it.map(str::to_owned) };
    let degraded = |it: Option<&str>| [Output::Degraded { reason: it.map(str::to_owned), discovery_error: None }];
    assert_eq!(desk.feed(tied(Some("the disk hangs"))), degraded(Some("the disk hangs")));
    assert_eq!(desk.advance(1_000), []);
    for _ in 0..2 {
        desk.feed(Input::ListFailed { message: "timed out".into() });
    }
    desk.feed(Input::Disconnected);
    let away = "Docker does not answer: timed out";
    assert_eq!(desk.feed(Input::Connected { cluster: CLUSTER }), degraded(Some(away)), "it is reported to each leader");
    assert_eq!(desk.list(&[]), degraded(Some("the disk hangs")));
    assert_eq!(desk.feed(tied(None)), degraded(None));
}

#[test]
fn reports_stay_within_command_size_limit() {
    let mut desk = Harness::new(false);
    desk.assign((1..=500).map(assignment).collect());
    let noise = "x".repeat(1 << 20);
    let mut reported = BTreeMap::new();
    for n in 1..=500 {
        let refused = OperationResult::Rejected { message: noise.clone(), container: Container::Absent };
        for output in desk.done(n, refused) {
            let Output::Report { observations, .. } = output else { continue };
            let bytes: usize = observations.iter().map(estimated_size).sum();
            assert!(bytes < 512 << 10, "{bytes}");
            reported.extend(observations.into_iter().map(|it| (it.instance, it.seen)));
        }
    }
    for _ in 0..10 {
        for output in desk.acknowledge() {
            let Output::Report { observations, .. } = output else { continue };
            let bytes: usize = observations.iter().map(estimated_size).sum();
            assert!(bytes < 512 << 10, "{bytes}");
            reported.extend(observations.into_iter().map(|it| (it.instance, it.seen)));
        }
    }
    assert_eq!(reported.len(), 500, "every instance is eventually reported");
}

#[test]
fn missing_container_is_reported_after_inspection() {
    let vanished = ended(TerminationKind::Vanished, None, "its container was removed outside Ekiden");
    let mut desk = Harness::new(false);
    desk.assign(vec![assignment(1)]);
    desk.done(1, OperationResult::Succeeded(running()));
    desk.acknowledge();
    assert!(is_inspect(&desk.list(&[]), 1), "a listing alone is not trusted");
    assert_eq!(desk.inspected(1, Container::Absent), [report(2, 1, vanished.clone())]);

    let mut desk = Harness::new(false);
    let before = Assignment { started: true, ..assignment(1) };
    assert!(is_inspect(&desk.assign(vec![before]), 1), "another process started it");
    assert_eq!(desk.inspected(1, Container::Absent), [report(1, 1, vanished)]);
}

#[test]
fn restarted_agent_adopts_containers_and_starts_only_confirmed_ones() {
    let mut desk = Harness::new(true);
    let mut spec = testing::app("/web", 1);
    spec.policy.health_checks = vec![HealthCheck {
        kind: HealthKind::Tcp { port: CheckPort::Index(0) },
        mesos: false,
        container: String::new(),
        ipv6: false,
        grace_ms: 60_000,
        interval_ms: 10_000,
        timeout_ms: 2_000,
        max_failures: 3,
        delay_ms: 0,
    }];
    desk.assign(vec![testing::assignment(instance(1), spec), assignment(2), assignment(3)]);
    desk.done(1, OperationResult::Succeeded(running()));
    desk.feed(Input::Probed { instance: instance(1), check: 0, outcome: ProbeOutcome::Success });
    desk.done(2, OperationResult::Rejected { message: "bad".into(), container: Container::Absent });
    let saved = desk.agent.saved();

    let mut desk = Harness::from_saved(true, saved);
    assert_eq!(desk.agent.cluster(), Some(CLUSTER));
    desk.agent.handle(Input::Tick, desk.now);
    let first = desk.agent.drain();
    assert!(matches!(first[..], [Output::List { .. }]), "Consul is not updated before Docker is listed: {first:?}");
    let listing = ListedState::Running { ip: None, ipv6: None };
    let containers = vec![ListedContainer { instance: instance(1), listing, origin: maker() }];
    desk.agent.handle(Input::ContainersListed { epoch: u64::MAX, containers }, desk.now);
    let requested = published(&desk.agent.drain()).expect("a Consul update");
    assert!(requested.services.contains_key(&instance(1).to_string()), "it stays healthy across the restart");
    let confirmed = desk.advance(60_000);
    assert!(!confirmed.iter().any(|it| matches!(it, Output::Start { .. } | Output::Stop { .. })), "{confirmed:?}");
    desk.feed(Input::Connected { cluster: CLUSTER });
    let mut all = vec![assignment(1), assignment(2), assignment(3)];
    all[0].started = true;
    let outputs = desk.assign_all(all);
    let starts: Vec<_> = outputs.iter().filter(|it| matches!(it, Output::Start { .. })).collect();
    assert_eq!(starts, [&Output::Start { assignment: assignment(3) }], "instance 2 has exited and is not restarted");
}

#[test]
fn leaves_unassigned_containers_alone() {
    let mut desk = Harness::new(true);
    desk.assign(vec![assignment(1)]);
    desk.done(1, OperationResult::Succeeded(running()));
    desk.feed(Input::Disconnected);
    desk.feed(Input::Connected { cluster: CLUSTER });
    desk.assign_all(vec![]);
    let unknown = [
        (1, ListedState::Running { ip: Some("172.17.0.2".into()), ipv6: None }),
        (9, ListedState::Running { ip: None, ipv6: None }),
        (8, ListedState::Created),
    ];
    for _ in 0..3 {
        assert_eq!(desk.list(&unknown), []);
        desk.advance(10_000);
    }
    assert_eq!(desk.agent.counts().quarantined, 3);
    assert_eq!(desk.agent.counts().serving, 0, "orphans get no traffic");
    let adopted = desk.assign(vec![stop(9)]);
    assert!(is_inspect(&adopted, 9), "an explicit stop applies to an orphan: {adopted:?}");
    assert_eq!(desk.inspected(9, running()).len(), 1);
}

#[test]
fn ignores_older_control_plane() {
    let mut desk = Harness::new(false);
    desk.assign(vec![assignment(1)]);
    desk.done(1, OperationResult::Succeeded(running()));
    desk.acknowledge();
    let old = Input::Assigned {
        generation: 3,
        assignments: vec![stop(1)],
        forget: vec![instance(1)],
        destroy: vec![],
        complete: true,
    };
    let reason = "stale assignments: received generation 3 after generation 11".to_owned();
    assert_eq!(desk.feed(old), [Output::Reconnect { reason }]);
    assert_eq!(desk.advance(60_000), []);
}

#[test]
fn stop_cancels_start_during_image_pull() {
    let mut desk = Harness::new(false);
    desk.assign(vec![assignment(1)]);
    let pulling = Input::Progress { instance: instance(1), message: "pulling image web:1".into() };
    assert_eq!(desk.feed(pulling), [report(1, 1, ObservedState::Staging { message: "pulling image web:1".into() })]);
    desk.acknowledge();
    assert_eq!(desk.assign(vec![stop(1)]), [Output::CancelStart { instance: instance(1) }]);
    assert_eq!(desk.assign(vec![stop(1)]), []);
    assert_eq!(desk.done(1, OperationResult::Cancelled), [report(2, 1, ObservedState::Removed)]);
}

#[test]
fn deregisters_from_consul_before_stopping() {
    let deployed = || {
        let mut desk = Harness::new(true);
        desk.assign(vec![assignment(1)]);
        desk.agent.handle(
            Input::Completed { instance: instance(1), result: OperationResult::Succeeded(running()) },
            desk.now,
        );
        let requested = published(&desk.agent.drain()).expect("a Consul update");
        assert_eq!(requested.services.len(), 1);
        desk.agent.handle(
            Input::Assigned {
                generation: 20,
                assignments: vec![stop(1)],
                forget: vec![],
                destroy: vec![],
                complete: false,
            },
            desk.now,
        );
        let outputs = desk.agent.drain();
        assert_eq!(published(&outputs), Some(DesiredServices::default()));
        assert!(!outputs.iter().any(|it| matches!(it, Output::Stop { .. })));
        desk.acknowledge();
        desk
    };
    let stop = [Output::Stop { instance: instance(1), grace_ms: 3_000 }];
    let mut desk = deployed();
    assert_eq!(desk.feed(Input::Published { revision: 3 }), []);
    assert_eq!(desk.advance(249), []);
    assert_eq!(desk.advance(1), stop, "after the drain");
    let mut desk = deployed();
    assert_eq!(desk.advance(999), []);
    assert_eq!(desk.advance(1), stop, "an unresponsive Consul delays it by one second");
    let away = || Input::PublishFailed { reason: "connection refused".to_owned() };
    let reported = |consul_error: Option<&str>| Output::Degraded {
        reason: None,
        discovery_error: consul_error.map(str::to_owned),
    };
    let [stop] = stop;
    let mut desk = deployed();
    assert_eq!(desk.feed(away()), [reported(Some("connection refused"))]);
    assert_eq!(desk.feed(away()), [], "it is reported once");
    assert_eq!(desk.advance(250), [stop], "a failed deregistration delays it no longer than a successful one");
    assert_eq!(desk.feed(Input::Published { revision: 3 }), [reported(None)]);
}

#[test]
fn retries_stuck_container_with_backoff() {
    let mut desk = Harness::new(false);
    desk.assign(vec![assignment(1)]);
    desk.done(1, OperationResult::Succeeded(running()));
    desk.assign(vec![stop(1)]);
    let mut pauses = Vec::new();
    for _ in 0..8 {
        desk.done(
            1,
            OperationResult::Rejected { message: "did not receive an exit event".into(), container: running() },
        );
        desk.acknowledge();
        let since = desk.now;
        while !desk.advance(100).iter().any(|it| matches!(it, Output::Stop { .. })) {}
        pauses.push(desk.now.since_ms(since));
    }
    assert_eq!(pauses, [500, 1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000]);
}

#[test]
fn removes_container_that_reappears() {
    let mut desk = Harness::new(false);
    desk.assign(vec![stop(1)]);
    desk.acknowledge();
    desk.feed(Input::Disconnected);
    desk.feed(Input::Connected { cluster: CLUSTER });
    desk.assign_all(vec![]);
    assert_eq!(desk.agent.counts(), Counts::default());
    assert_eq!(desk.list(&[(1, ListedState::Created)]), [Output::Remove { instance: instance(1) }]);
}

#[test]
fn stale_inspection_does_not_override_newer_operation() {
    let mut desk = Harness::new(false);
    desk.assign(vec![assignment(1)]);
    desk.done(1, OperationResult::Succeeded(running()));
    desk.acknowledge();
    assert_eq!(desk.feed(Input::ContainersListed { epoch: 1, containers: vec![] }), []);
    let look = Input::Inspected { instance: instance(1), epoch: 1, container: Ok(Container::Absent) };
    assert_eq!(desk.feed(look), []);
}

#[test]
fn republishes_services_after_first_assignments() {
    let mut desk = Harness::from_saved(true, SavedState::default());
    let mut publications = Vec::new();
    let list = Input::ContainersListed { epoch: u64::MAX, containers: vec![] };
    let all = Input::Assigned { generation: 50, assignments: vec![], forget: vec![], destroy: vec![], complete: true };
    for input in [Input::Connected { cluster: CLUSTER }, list.clone(), all, list] {
        desk.agent.handle(input, desk.now);
        publications.extend(desk.agent.drain().into_iter().filter_map(|it| match it {
            Output::Publish { revision, generation, .. } => Some((revision, generation)),
            _ => None,
        }));
    }
    // At generation 0, every existing Consul entry would count as newer and be kept.
    assert_eq!(publications, [(1, 0), (2, 50)]);
}

fn published(outputs: &[Output]) -> Option<DesiredServices> {
    outputs
        .iter()
        .rev()
        .find_map(|it| if let Output::Publish { desired, .. } = it { Some(desired.clone()) } else { None })
}
