//! Tests for the gateway's list of instances, and for draining before a stop.

use super::*;
use model::gateway::{Attachment, InstanceState, LocalInstance};
use model::{AppSpec, HostPortSpec, Network, ReadinessCheck, ReadinessResponse};
use std::net::{IpAddr, Ipv4Addr};

const DIRECT: GatewayAccess = GatewayAccess { host: IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1)), is_direct: true };

fn started(spec: AppSpec, ports: &[u16], container: Container) -> Harness {
    let mut it = Harness::new(false);
    it.assign_all(vec![Assignment { ports: ports.to_vec(), ..testing::assignment(instance(1), spec) }]);
    it.done(1, OperationResult::Succeeded(container));
    it
}

fn serving() -> (Harness, Vec<LocalInstance>) {
    let it = started(testing::app("/web", 1), &[31_000], running());
    let list = it.agent.local_instances(DIRECT, &[]).unwrap();
    assert_eq!(list[0].state, InstanceState::Serving);
    (it, list)
}

/// Updates `list` as the driver does, and returns the first instance's state.
fn state(it: &Harness, list: &mut Vec<LocalInstance>) -> InstanceState {
    *list = it.agent.local_instances(DIRECT, list).unwrap();
    list[0].state
}

fn drained_stop(drain_timeout_ms: u64, stop_delay_ms: u64) -> Vec<Assignment> {
    let attachment = Attachment { drain_timeout_ms, stop_delay_ms, ..Attachment::default() };
    vec![Assignment { gateway: Some(Box::new(attachment)), ..stop(1) }]
}

fn stops(outputs: &[Output]) -> bool {
    outputs.iter().any(|it| matches!(it, Output::Stop { .. }))
}

#[test]
fn lists_an_address_for_each_port() {
    let mut bridge = testing::app("/web", 2);
    (bridge.run.ports[0].container_port, bridge.run.ports[0].host_port) = (5432, HostPortSpec::None);
    let mut host = testing::app("/web", 1);
    host.run.network = Network::Host;
    for (spec, container, is_direct, expect) in [
        (&bridge, running(), true, "[172.17.0.2:5432, 172.17.0.2:8080]"),
        (&bridge, running(), false, "[172.17.0.2:5432, 10.0.0.1:31000]"),
        (&host, Container::Running { ip: None, ipv6: None }, true, "[10.0.0.1:31000]"),
    ] {
        let it = started(spec.clone(), &[31_000], container);
        let list = it.agent.local_instances(GatewayAccess { is_direct, ..DIRECT }, &[]).unwrap();
        assert_eq!(format!("{:?}", list[0].ports), expect);
    }
}

#[test]
fn lists_a_pod_as_soon_as_its_network_has_an_address() {
    let mut it = Harness::new(false);
    it.assign_all(vec![assignment(1)]);
    it.feed(Input::NetworkStarted { instance: instance(1), ip: "172.17.0.2".into() });
    let list = it.agent.local_instances(DIRECT, &[]).unwrap();
    assert_eq!((list[0].ip, list[0].state), ("172.17.0.2".parse().ok(), InstanceState::Unavailable));
    it.done(1, OperationResult::Rejected { message: "no".into(), container: Container::Absent });
    assert_eq!(it.agent.local_instances(DIRECT, &list), Some(Vec::new()));
}

#[test]
fn serves_only_once_ready() {
    let mut spec = testing::app("/web", 1);
    spec.run.ports[0].name = Some("http".into());
    spec.policy.readiness_checks = vec![ReadinessCheck {
        name: "ready".into(),
        tls: false,
        path: "/".into(),
        port_name: "http".into(),
        interval_ms: 1_000,
        timeout_ms: 500,
        codes: vec![200],
        keep_response: false,
    }];
    let (mut it, mut list) = (started(spec, &[31_000], running()), Vec::new());
    assert_eq!(state(&it, &mut list), InstanceState::Unavailable);
    let response = ReadinessResponse { status: 200, content_type: String::new(), body: String::new() };
    it.feed(Input::ReadinessProbed { instance: instance(1), answer: Ok(response) });
    assert_eq!(state(&it, &mut list), InstanceState::Serving);
}

#[test]
fn follows_health_checks_but_keeps_the_last_instance_after_one_failure() {
    let mut spec = testing::app("/web", 1);
    spec.policy.health_checks = vec![testing::health_check(HealthKind::Tcp { port: CheckPort::Index(0) })];
    let (mut it, mut list) = (started(spec, &[31_000], running()), Vec::new());
    assert_eq!(state(&it, &mut list), InstanceState::Unavailable);
    let failure = || ProbeOutcome::Failure("timed out".into());
    for (outcome, expect) in [
        (ProbeOutcome::Success, InstanceState::Serving),
        (failure(), InstanceState::Serving),
        (failure(), InstanceState::Unavailable),
    ] {
        it.acknowledge();
        it.advance(60_000);
        it.feed(Input::Probed { instance: instance(1), check: 0, outcome });
        assert_eq!(state(&it, &mut list), expect);
    }
}

#[test]
fn an_unhealthy_instance_is_the_last_resort_if_its_app_allows_that() {
    let mut spec = testing::app("/web", 1);
    spec.policy.health_checks = vec![testing::health_check(HealthKind::Tcp { port: CheckPort::Index(0) })];
    spec.policy.settings.route_unhealthy = true.into();
    let (mut it, mut list) = (started(spec, &[31_000], running()), Vec::new());
    assert_eq!(state(&it, &mut list), InstanceState::Draining);
    assert_eq!(state(&it, &mut list), InstanceState::Draining);
    it.acknowledge();
    it.advance(60_000);
    it.feed(Input::Probed { instance: instance(1), check: 0, outcome: ProbeOutcome::Success });
    assert_eq!(state(&it, &mut list), InstanceState::Serving);
}

#[test]
fn keeps_instances_while_docker_or_the_agent_restarts() {
    let (mut it, list) = serving();
    it.feed(Input::ListFailed { message: "connection refused".into() });
    it.list(&[]);
    assert_eq!(it.agent.local_instances(DIRECT, &list).as_ref(), Some(&list), "only an inspection proves an exit");

    let listed = [(1, ListedState::Running { ip: Some("172.17.0.2".into()), ipv6: None })];
    let mut restarted = Harness::from_saved(false, it.agent.saved());
    assert_eq!(restarted.agent.local_instances(DIRECT, &[]), None);
    restarted.list(&listed);
    assert_eq!(restarted.agent.local_instances(DIRECT, &[]).as_ref(), Some(&list));

    let mut unsaved = Harness::from_saved(false, SavedState::default());
    unsaved.feed(Input::Connected { cluster: CLUSTER });
    unsaved.list(&listed);
    assert_eq!(unsaved.agent.local_instances(DIRECT, &[]), None);
    unsaved.assign_all(vec![Assignment { started: true, ..assignment(1) }]);
    assert_eq!(unsaved.agent.local_instances(DIRECT, &[]), None);
    unsaved.inspected(1, running());
    assert_eq!(unsaved.agent.local_instances(DIRECT, &[]), Some(list));
}

#[test]
fn stops_as_soon_as_the_gateway_has_drained() {
    let (mut it, mut list) = serving();
    let ports = list[0].ports.clone();
    assert!(!stops(&it.assign(drained_stop(30_000, 0))));
    assert_eq!(it.agent.drains(), [(instance(1), 30_000)].into());
    assert_eq!((state(&it, &mut list), &list[0].ports), (InstanceState::Draining, &ports));
    assert!(stops(&it.feed(Input::Drained { instance: instance(1) })));
    assert_eq!((state(&it, &mut list), it.agent.drains().len()), (InstanceState::Unavailable, 0));
}

#[test]
fn waits_for_the_stop_delay_after_the_drain_or_its_timeout() {
    for (timeout_ms, responds, stop_after_ms) in [(3_000, true, 1_500), (3_000, false, 3_500), (0, false, 500)] {
        let (mut it, _) = serving();
        let due = it.now.plus_ms(stop_after_ms);
        assert!(!stops(&it.assign(drained_stop(timeout_ms, 500))));
        if responds {
            it.advance(1_000);
            assert!(!stops(&it.feed(Input::Drained { instance: instance(1) })));
        }
        assert!(!stops(&it.advance(due.since_ms(it.now) - 1)));
        assert_eq!(it.agent.wake_at(), Some(due));
        assert!(stops(&it.advance(1)));
    }
}

#[test]
fn a_repeated_stop_request_ends_the_wait() {
    for expedited in [drained_stop(0, 0), vec![stop(1)]] {
        let (mut it, _) = serving();
        assert!(!stops(&it.assign(drained_stop(30_000, 10_000))));
        assert!(stops(&it.assign(expedited)));
    }
}

#[test]
fn serves_only_once_the_awaited_port_accepts_connections() {
    let attachment = Attachment { awaited_ports: [0].into(), ..Attachment::default() };
    let mut it = Harness::new(false);
    it.assign_all(vec![Assignment { gateway: Some(Box::new(attachment)), ..assignment(1) }]);
    let mut outputs = it.done(1, OperationResult::Succeeded(running()));
    let awaits_port = |it: &Harness| it.agent.saved().instances[0].readiness.closed_port.is_some();
    let probe = |outputs: &[Output]| {
        outputs.iter().find_map(|output| match output {
            // Docker's proxy accepts every connection, so the probe must look at the container's port too.
            Output::Probe { check, probe: Probe::Tcp { forwarded_to: Some(8080), .. }, .. } => Some(*check),
            _ => None,
        })
    };
    let mut list = Vec::new();
    for _ in 0..100 {
        let (check, outcome) = (probe(&outputs).unwrap(), ProbeOutcome::Refused("nothing listens".into()));
        it.feed(Input::Probed { instance: instance(1), check, outcome });
        assert!(awaits_port(&it) && state(&it, &mut list) == InstanceState::Unavailable);
        it.acknowledge();
        it.acknowledge();
        outputs = it.advance(1_000);
    }
    it.feed(Input::Probed { instance: instance(1), check: probe(&outputs).unwrap(), outcome: ProbeOutcome::Success });
    assert!(!awaits_port(&it) && state(&it, &mut list) == InstanceState::Serving);

    let mut restarted = Harness::from_saved(false, it.agent.saved());
    let outputs = restarted.list(&[(1, ListedState::Running { ip: Some("172.17.0.2".into()), ipv6: None })]);
    assert_eq!((probe(&outputs), state(&restarted, &mut Vec::new())), (None, InstanceState::Serving));
}
