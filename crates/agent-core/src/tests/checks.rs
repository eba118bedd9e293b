//! Tests for readiness and health checks.

use super::*;
use model::{AppSpec, HostPortSpec, Network, PortSpec, ReadinessCheck, ReadinessResponse};

fn readiness_check() -> ReadinessCheck {
    ReadinessCheck {
        name: "ready".into(),
        tls: true,
        path: "/ready".into(),
        port_name: "http".into(),
        interval_ms: 30_000,
        timeout_ms: 10_000,
        codes: vec![200],
        keep_response: true,
    }
}

fn spec_with_readiness() -> AppSpec {
    let mut spec = testing::app("/web", 1);
    spec.run.ports[0].name = Some("http".into());
    spec.policy.readiness_checks = vec![readiness_check()];
    spec
}

fn readiness_request() -> Output {
    let get = HttpGet { host: "10.0.0.1".into(), port: 31_000, path: "/ready".into(), tls: true };
    Output::ProbeReadiness { instance: instance(1), get, timeout_ms: 10_000, host_network: false }
}

fn response(status: u16) -> ReadinessResponse {
    ReadinessResponse { status, content_type: "text/plain".into(), body: "warming up".into() }
}

fn answer(answer: Result<ReadinessResponse, String>) -> Input {
    Input::ReadinessProbed { instance: instance(1), answer }
}

fn seen_with_readiness(ready: bool, status: u16) -> ObservedState {
    let ObservedState::Running { ip, health, checks, .. } = seen_running() else { unreachable!() };
    ObservedState::Running {
        ip,
        health,
        checks,
        readiness: Readiness { ready, response: Some(Box::new(response(status))), closed_port: None },
    }
}

#[test]
fn readiness_check_stops_once_ready_even_after_restart() {
    let mut desk = Harness::new(false);
    desk.assign(vec![testing::assignment(instance(1), spec_with_readiness())]);
    assert_eq!(
        desk.done(1, OperationResult::Succeeded(running())),
        [readiness_request(), report(1, 1, seen_running())]
    );
    desk.acknowledge();
    assert_eq!(desk.feed(answer(Err("connection refused".into()))), []);
    assert_eq!(desk.advance(99), []);
    assert_eq!(desk.advance(1), [readiness_request()]);
    assert_eq!(desk.feed(answer(Ok(response(503)))), [report(2, 1, seen_with_readiness(false, 503))]);
    desk.acknowledge();
    assert_eq!(desk.advance(200), [readiness_request()]);
    assert_eq!(desk.feed(answer(Ok(response(200)))), [report(3, 1, seen_with_readiness(true, 200))]);
    desk.acknowledge();
    assert_eq!(desk.advance(120_000), []);

    let mut desk = Harness::from_saved(false, desk.agent.saved());
    desk.feed(Input::Connected { cluster: CLUSTER });
    let again = desk.list(&[(1, ListedState::Running { ip: Some("172.17.0.2".into()), ipv6: None })]);
    assert_eq!(again, [report(1, 1, seen_with_readiness(true, 200))]);
    assert_eq!(desk.advance(120_000).len(), 1, "only an unacknowledged report, and no check");
}

#[test]
fn new_readiness_check_applies_to_running_instances() {
    let mut desk = Harness::new(false);
    let mut without = spec_with_readiness();
    without.policy.readiness_checks.clear();
    desk.assign(vec![testing::assignment(instance(1), without)]);
    assert_eq!(desk.done(1, OperationResult::Succeeded(running())), [report(1, 1, seen_running())]);
    desk.acknowledge();
    let with = testing::assignment(instance(1), spec_with_readiness());
    assert_eq!(desk.assign(vec![Assignment { started: true, ..with }]), [readiness_request()]);
    desk.feed(answer(Ok(response(200))));
    let other_port = {
        let mut spec = spec_with_readiness();
        spec.policy.readiness_checks[0].port_name = "none".into();
        spec
    };
    let mut desk = Harness::new(false);
    desk.assign(vec![testing::assignment(instance(1), other_port)]);
    assert_eq!(
        desk.done(1, OperationResult::Succeeded(running())),
        [report(1, 1, seen_running())],
        "there is no port to check"
    );
}

#[test]
fn health_checks_target_the_right_address() {
    let http = |port| HealthKind::Http { path: "/ok".into(), port, tls: true, ignore_1xx: false };
    let get_in = |host_network: bool, host: &str, port| Probe::Http {
        get: HttpGet { host: host.into(), port, path: "/ok".into(), tls: true },
        ignore_1xx: false,
        forwarded_to: (port == 31_000 && !host_network).then_some(8080),
        host_network,
    };
    let get = |host: &str, port| get_in(false, host, port);
    // On the host network, any process may own the port.
    let get_there = |host: &str, port| get_in(true, host, port);
    let tcp = |port| HealthKind::Tcp { port };
    let connect = |host: &str, port, forwarded_to, host_network| {
        Ok(Probe::Tcp { host: host.into(), port, forwarded_to, host_network })
    };
    let no_ipv6 = "the instance has no IPv6 address: its Docker network does not assign one";
    let (bridge, host) = (Network::Bridge, Network::Host);
    let mesh = Network::Container { name: "mesh".into(), labels: BTreeMap::new() };
    for (kind, ipv6, address, network, expect) in [
        (http(CheckPort::Index(0)), false, None, &bridge, Ok(get("10.0.0.1", 31_000))),
        (http(CheckPort::Number(9000)), false, None, &bridge, Ok(get("172.17.0.2", 9000))),
        (http(CheckPort::Number(9000)), false, None, &host, Ok(get_there("10.0.0.1", 9000))),
        (http(CheckPort::Number(9000)), true, None, &host, Ok(get_there("::1", 9000))),
        (http(CheckPort::Index(0)), true, None, &host, Ok(get_there("::1", 31_000))),
        (http(CheckPort::Index(0)), true, Some("fd00::2"), &bridge, Ok(get("fd00::2", 8080))),
        (http(CheckPort::Number(9000)), true, Some("fd00::2"), &bridge, Ok(get("fd00::2", 9000))),
        (http(CheckPort::Index(1)), false, None, &mesh, Ok(get("172.17.0.2", 1025))),
        (http(CheckPort::Index(1)), true, Some("fd00::2"), &mesh, Ok(get("fd00::2", 1025))),
        (http(CheckPort::Index(0)), true, None, &bridge, Err(no_ipv6)),
        (tcp(CheckPort::Index(0)), false, None, &bridge, connect("10.0.0.1", 31_000, Some(8080), false)),
        (tcp(CheckPort::Index(0)), false, None, &mesh, connect("10.0.0.1", 31_000, Some(8080), false)),
        (tcp(CheckPort::Index(1)), false, None, &mesh, connect("172.17.0.2", 1025, None, false)),
        (tcp(CheckPort::Index(0)), true, Some("fd00::2"), &bridge, connect("fd00::2", 8080, None, false)),
        (tcp(CheckPort::Index(0)), false, None, &host, connect("10.0.0.1", 31_000, None, true)),
        (http(CheckPort::Index(7)), false, None, &bridge, Err("no such port")),
        (
            HealthKind::Command { value: "true".into(), is_exec: false },
            false,
            None,
            &bridge,
            Ok(Probe::Command { container: "side".into(), command: ["/bin/sh", "-c", "true"].map(Into::into).into() }),
        ),
    ] {
        let mut spec = testing::app("/web", 1);
        spec.run.network = network.clone();
        let nowhere = PortSpec { container_port: 0, host_port: HostPortSpec::None, ..spec.run.ports[0].clone() };
        spec.run.ports.push(nowhere);
        spec.policy.health_checks = vec![HealthCheck {
            kind,
            mesos: false,
            container: "side".into(),
            ipv6,
            grace_ms: 1,
            interval_ms: 10_000,
            timeout_ms: 2_000,
            max_failures: 3,
            delay_ms: 0,
        }];
        let mut desk = Harness::new(false);
        desk.assign(vec![testing::assignment(instance(1), spec)]);
        let running = Container::Running { ip: Some("172.17.0.2".into()), ipv6: address.map(str::to_owned) };
        let mut outputs = desk.done(1, OperationResult::Succeeded(running));
        desk.acknowledge();
        outputs.extend(desk.advance(10_000));
        let probed = outputs.iter().find_map(|it| match it {
            Output::Probe { probe, .. } => Some(Ok(probe.clone())),
            _ => None,
        });
        let cause = outputs.iter().find_map(|it| match it {
            Output::Report { observations, .. } => match &observations[0].seen {
                ObservedState::Running { checks, .. } => checks.first()?.last_failure_cause.clone(),
                _ => None,
            },
            _ => None,
        });
        assert_eq!(probed.or(cause.map(Err)), Some(expect.map_err(str::to_owned)));
    }
}

#[test]
fn stays_registered_while_new_checks_are_on_trial() {
    let check = |kind, interval_ms| HealthCheck {
        kind,
        mesos: false,
        container: String::new(),
        ipv6: false,
        grace_ms: 0,
        interval_ms,
        timeout_ms: 2_000,
        max_failures: 3,
        delay_ms: 0,
    };
    let tcp = || HealthKind::Tcp { port: CheckPort::Index(0) };
    let order = |checks| {
        let mut spec = testing::app("/web", 1);
        spec.policy.health_checks = checks;
        Assignment { started: true, policy: POLICY, ..testing::assignment(instance(1), spec) }
    };
    let command = HealthKind::Command { value: "true".into(), is_exec: false };
    let tell = |desk: &mut Harness, input| {
        desk.agent.handle(input, desk.now);
        published(&desk.agent.drain())
    };
    let probed = |check, outcome| Input::Probed { instance: instance(1), check, outcome };
    for (before, after, known) in [
        (vec![check(tcp(), 5_000)], vec![check(tcp(), 10_000)], true),
        (vec![check(tcp(), 5_000)], vec![check(command, 5_000)], false),
        (vec![], vec![check(tcp(), 5_000)], false),
    ] {
        let mut desk = Harness::new(true);
        let is_checked = !before.is_empty();
        desk.assign(vec![Assignment { started: false, policy: Timestamp(1_000), ..order(before) }]);
        let mut requested =
            tell(&mut desk, Input::Completed { instance: instance(1), result: OperationResult::Succeeded(running()) });
        if is_checked {
            requested = tell(&mut desk, probed(0, ProbeOutcome::Success));
        }
        assert_eq!(requested.unwrap().services.len(), 1);
        let (generation, assignments) = (20, vec![order(after)]);
        let input = Input::Assigned { generation, assignments, forget: vec![], destroy: vec![], complete: false };
        assert_eq!(tell(&mut desk, input), None);
        let n = u32::from(is_checked);
        if !known {
            assert_eq!(
                tell(&mut desk, probed(n, ProbeOutcome::Refused("refused".into()))),
                None,
                "the new check is only on trial"
            );
            let passes = report_of(&mut desk, probed(n, ProbeOutcome::Success));
            assert_eq!(passes.map(|it| (it.checks_version, it.trial)), Some((POLICY, None)));
        }
        let requested = tell(&mut desk, probed(n, ProbeOutcome::Refused("refused".into()))).unwrap();
        assert!(requested.services.is_empty() && requested.keep.is_empty(), "it is known to be unhealthy");
    }
}

/// The version with new health checks.
const POLICY: Timestamp = Timestamp(2_000);

/// Handles an input and returns the resulting observation.
fn report_of(desk: &mut Harness, input: Input) -> Option<Observation> {
    // Flush pending reports first.
    while !desk.acknowledge().is_empty() {}
    desk.agent.handle(input, desk.now);
    let outputs = desk.agent.drain();
    desk.acknowledge();
    outputs.into_iter().find_map(|it| match it {
        Output::Report { observations, .. } => observations.into_iter().next(),
        _ => None,
    })
}

fn http_check(path: &str) -> HealthCheck {
    HealthCheck {
        kind: HealthKind::Http { path: path.into(), port: CheckPort::Index(0), tls: false, ignore_1xx: false },
        mesos: false,
        container: String::new(),
        ipv6: false,
        grace_ms: 0,
        interval_ms: 10_000,
        timeout_ms: 2_000,
        max_failures: 3,
        delay_ms: 0,
    }
}

/// Returns an assignment with these checks that deregisters after two failures.
fn tolerant_assignment(n: u32, checks: Vec<HealthCheck>) -> Assignment {
    let mut spec = testing::app("/web", 1);
    spec.policy.health_checks = checks;
    Assignment { leave_after: 2, min_live_ms: 5_000, ..testing::assignment(instance(n), spec) }
}

fn probe_result(n: u32, check: u32, outcome: ProbeOutcome) -> Input {
    Input::Probed { instance: instance(n), check, outcome }
}

fn fail() -> ProbeOutcome {
    ProbeOutcome::Failure("answered 503".into())
}

/// Returns an agent with `n` healthy instances of one app.
fn healthy(n: u32, leave_after: u32) -> Harness {
    let mut desk = Harness::new(true);
    desk.assign(
        (1..=n).map(|n| Assignment { leave_after, ..tolerant_assignment(n, vec![http_check("/ok")]) }).collect(),
    );
    for n in 1..=n {
        desk.done(n, OperationResult::Succeeded(running()));
        desk.feed(probe_result(n, 0, ProbeOutcome::Success));
    }
    while !desk.acknowledge().is_empty() {}
    desk
}

/// Handles an input and returns the number of registered services, if they changed.
fn registered(desk: &mut Harness, input: Input) -> Option<usize> {
    desk.agent.handle(input, desk.now);
    published(&desk.agent.drain()).map(|it| it.services.len())
}

#[test]
fn rechecks_soon_after_one_failure_and_deregisters_on_second() {
    let mut desk = healthy(2, 2);
    desk.advance(10_000);
    assert_eq!(registered(&mut desk, probe_result(1, 0, fail())), None, "one failure is tolerated");
    let probes = |it: &Output| matches!(it, Output::Probe { instance: it, .. } if *it == instance(1));
    assert!(!desk.advance(999).iter().any(probes));
    assert!(desk.advance(1).iter().any(probes), "an early recheck");
    let reported = report_of(&mut desk, probe_result(1, 0, fail()));
    let Some(ObservedState::Running { health, checks, .. }) = reported.map(|it| it.seen) else {
        panic!("expected a report")
    };
    assert_eq!((health, checks[0].consecutive_failures, checks[0].below_threshold), (Health::Unhealthy, 1, false));
    assert_eq!(desk.agent.counts().serving, 1);
    // The recheck does not count toward the kill threshold.
    for n in 2..=3 {
        desk.advance(10_000);
        let reported = report_of(&mut desk, probe_result(1, 0, fail()));
        let Some(ObservedState::Running { health, checks, .. }) = reported.map(|it| it.seen) else {
            panic!("expected a report")
        };
        let expect = if n == 3 { Health::Failed } else { Health::Unhealthy };
        assert_eq!((health, checks[0].consecutive_failures), (expect, n));
    }
}

#[test]
fn deregisters_immediately_on_refusal_or_exit() {
    let mut desk = healthy(2, 2);
    desk.advance(10_000);
    assert_eq!(registered(&mut desk, probe_result(1, 0, ProbeOutcome::Refused("refused".into()))), Some(1));
    let ended = Input::Inspected { instance: instance(2), epoch: u64::MAX, container: Ok(exited(1)) };
    assert_eq!(registered(&mut desk, ended), Some(0), "even the last instance");
}

#[test]
fn one_failure_never_deregisters_last_instance() {
    let mut desk = healthy(3, 1);
    desk.advance(10_000);
    assert_eq!(registered(&mut desk, probe_result(1, 0, fail())), Some(2));
    assert_eq!(registered(&mut desk, probe_result(2, 0, fail())), Some(1));
    // The last instance stays, and so do those that are no worse.
    assert_eq!(registered(&mut desk, probe_result(3, 0, fail())), Some(3));
    desk.advance(10_000);
    assert_eq!(registered(&mut desk, probe_result(3, 0, fail())), Some(2));
    assert_eq!(registered(&mut desk, probe_result(1, 0, ProbeOutcome::Success)), Some(1));
}

#[test]
fn failure_in_grace_period_is_reported_once_and_health_stays_unknown() {
    let mut desk = Harness::new(true);
    let check = HealthCheck { grace_ms: 60_000, ..http_check("/ok") };
    desk.assign(vec![tolerant_assignment(1, vec![check])]);
    desk.done(1, OperationResult::Succeeded(running()));
    let reported = report_of(&mut desk, probe_result(1, 0, fail()));
    let Some(ObservedState::Running { health, checks, .. }) = reported.map(|it| it.seen) else {
        panic!("expected a report")
    };
    let response = checks[0].last_failure_cause.as_deref();
    assert_eq!((health, response), (Health::Unknown, Some("answered 503")));
    assert_eq!((checks[0].alive, checks[0].consecutive_failures), (false, 0));
    assert_eq!(report_of(&mut desk, probe_result(1, 0, fail())), None, "nothing new");
    let other = ProbeOutcome::Failure("answered 404".into());
    assert!(report_of(&mut desk, probe_result(1, 0, other)).is_some());

    // After a restart, that failure still does not count.
    let mut next = Harness::from_saved(true, desk.agent.saved());
    next.feed(Input::Connected { cluster: CLUSTER });
    next.list(&[(1, ListedState::Running { ip: Some("172.17.0.2".into()), ipv6: None })]);
    assert_eq!(next.agent.counts().serving, 0);
    let reported = report_of(&mut next, probe_result(1, 0, ProbeOutcome::Success));
    let Some(ObservedState::Running { health, .. }) = reported.map(|it| it.seen) else { panic!("expected a report") };
    assert_eq!(health, Health::Healthy);
}

#[test]
fn check_trial_lasts_min_healthy_time_and_survives_restart() {
    let edit = || Assignment { policy: POLICY, started: true, ..tolerant_assignment(1, vec![http_check("/wrong")]) };
    let mut desk = healthy(1, 2);
    desk.acknowledge();
    desk.assign(vec![edit()]);
    let asked = desk.advance(10_000);
    assert!(asked.iter().any(|it| matches!(it, Output::Probe { check: 1, .. })), "{asked:?}");
    let judged = |it: Option<Observation>| it.map(|it| (it.checks_version == POLICY, it.trial));
    let cause = Some("answered 503".to_owned());
    assert_eq!(judged(report_of(&mut desk, probe_result(1, 1, fail()))), Some((false, cause.clone())));
    for _ in 0..5 {
        desk.advance(10_000);
        report_of(&mut desk, probe_result(1, 1, ProbeOutcome::Refused("refused".into())));
        assert_eq!(desk.agent.counts().serving, 1, "the old checks still decide its health");
    }

    let mut desk = Harness::from_saved(true, desk.agent.saved());
    desk.feed(Input::Connected { cluster: CLUSTER });
    desk.list(&[(1, ListedState::Running { ip: Some("172.17.0.2".into()), ipv6: None })]);
    desk.assign_all(vec![edit()]);
    assert_eq!(judged(report_of(&mut desk, probe_result(1, 1, fail()))), Some((false, cause)));
    assert_eq!(desk.agent.counts().serving, 1, "even after an agent restart");
    assert_eq!(judged(report_of(&mut desk, probe_result(1, 1, ProbeOutcome::Success))), Some((false, None)));
    desk.now = desk.now.plus_ms(4_999);
    assert_eq!(judged(report_of(&mut desk, Input::Tick)), None);
    desk.now = desk.now.plus_ms(1);
    assert!(desk.agent.wake_at().is_some_and(|it| it <= desk.now));
    assert_eq!(judged(report_of(&mut desk, Input::Tick)), Some((true, None)));
    // Reverting the checks starts another trial.
    desk.assign(vec![Assignment {
        policy: Timestamp(3_000),
        started: true,
        ..tolerant_assignment(1, vec![http_check("/ok")])
    }]);
    assert_eq!(desk.agent.counts().serving, 1);
}

#[test]
fn restarted_agent_without_health_results_probes_before_it_reports() {
    let assignment = || tolerant_assignment(1, vec![http_check("/ok")]);
    let mut earlier = Harness::new(false);
    earlier.assign(vec![assignment()]);
    earlier.done(1, OperationResult::Succeeded(running()));
    for (outcome, expected) in [(ProbeOutcome::Success, Health::Healthy), (fail(), Health::Unknown)] {
        for saved in [earlier.agent.saved(), SavedState::default()] {
            let mut desk = Harness::from_saved(false, saved);
            let listed = [(1, ListedState::Running { ip: Some("172.17.0.2".into()), ipv6: None })];
            let mut outputs = desk.feed(Input::Connected { cluster: CLUSTER });
            outputs.extend(desk.list(&listed));
            outputs.extend(desk.assign_all(vec![Assignment { started: true, ..assignment() }]));
            outputs.extend(desk.inspected(1, running()));
            assert!(outputs.iter().any(|output| matches!(output, Output::Probe { .. })), "{outputs:?}");
            assert!(!outputs.iter().any(|output| matches!(output, Output::Report { .. })), "{outputs:?}");
            let seen = report_of(&mut desk, probe_result(1, 0, outcome.clone())).unwrap().seen;
            assert!(matches!(seen, ObservedState::Running { health, .. } if health == expected), "{seen:?}");
        }
    }
}
