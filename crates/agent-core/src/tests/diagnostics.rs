//! Diagnostics are saved before containers are removed.

use super::*;
use model::{Diagnostics, HealthCheckFailure, LogLine, Stream};
use std::sync::Arc;

fn keep(health: Option<HealthCheckFailure>) -> Output {
    let Assignment { app, version, .. } = assignment(1);
    Output::SaveDiagnostics { instance: instance(1), app, version, health }
}

fn evidence() -> Arc<Diagnostics> {
    let line = LogLine { at: "2026".into(), stream: Stream::Stderr, text: "no such table".into() };
    Arc::new(Diagnostics { exit_code: Some(3), lines: vec![line], ..Diagnostics::default() })
}

fn kept(desk: &mut Harness, result: SaveDiagnosticsResult) -> Vec<Output> {
    desk.feed_raw(Input::DiagnosticsSaved { instance: instance(1), result })
}

/// Advances the clock without completing any operation.
fn pass(desk: &mut Harness, ms: u64) -> Vec<Output> {
    desk.now = desk.now.plus_ms(ms);
    desk.feed_raw(Input::Tick)
}

fn remove() -> Output {
    Output::Remove { instance: instance(1) }
}

fn died() -> Input {
    Input::Died { instance: instance(1), exit: Exit { code: Some(3), ..Exit::default() } }
}

fn failed() -> ObservedState {
    ObservedState::Ended(Termination {
        kind: TerminationKind::Failed,
        exit_code: Some(3),
        message: "exited with code 3".into(),
    })
}

/// Returns an agent whose instance 1 is running and acknowledged.
fn running_agent() -> Harness {
    let mut desk = Harness::new(false);
    desk.assign(vec![assignment(1)]);
    desk.done(1, OperationResult::Succeeded(running()));
    desk.acknowledge();
    desk
}

fn with_evidence(report: Output) -> Output {
    let Output::Report { sequence, mut observations, destroyed } = report else { unreachable!() };
    observations[0].evidence = Some(evidence());
    Output::Report { sequence, observations, destroyed }
}

#[test]
fn reports_exit_immediately_and_diagnostics_once_saved() {
    let mut desk = running_agent();
    assert_eq!(desk.feed_raw(died()), [keep(None), report(2, 1, failed())]);
    assert_eq!(desk.acknowledge(), []);
    assert_eq!(desk.assign(vec![stop(1)]), [], "the container stays until they are saved");
    assert_eq!(
        kept(&mut desk, SaveDiagnosticsResult::Saved(evidence())),
        [remove(), with_evidence(report(3, 1, failed()))],
        "then it is removed"
    );
}

#[test]
fn stopped_instance_saves_diagnostics_with_last_check_response() {
    let mut desk = Harness::new(false);
    let mut spec = testing::app("/web", 1);
    let kind = HealthKind::Http { path: "/ok".into(), port: CheckPort::Index(0), tls: false, ignore_1xx: false };
    spec.policy.health_checks = vec![HealthCheck {
        kind,
        mesos: false,
        container: String::new(),
        ipv6: false,
        grace_ms: 0,
        interval_ms: 10_000,
        timeout_ms: 2_000,
        max_failures: 3,
        delay_ms: 0,
    }];
    desk.assign(vec![testing::assignment(instance(1), spec)]);
    desk.done(1, OperationResult::Succeeded(running()));
    desk.acknowledge();
    desk.advance(5_000);
    let response = FailedResponse { status: 503, cause: "answered 503".into(), body: "no database".into() };
    let probed = |outcome| Input::Probed { instance: instance(1), check: 0, outcome };
    desk.feed(probed(ProbeOutcome::HttpFailure(response)));
    let at = desk.now;
    desk.acknowledge();
    assert_eq!(desk.assign(vec![stop(1)]), [Output::Stop { instance: instance(1), grace_ms: 3_000 }]);
    desk.acknowledge();
    let outputs =
        desk.feed_raw(Input::Completed { instance: instance(1), result: OperationResult::Succeeded(exited(143)) });
    let health = HealthCheckFailure { at, status: Some(503), cause: "answered 503".into(), body: "no database".into() };
    assert_eq!(outputs.first(), Some(&keep(Some(health))));
    assert!(kept(&mut desk, SaveDiagnosticsResult::Saved(evidence())).contains(&remove()));
}

#[test]
fn retries_saving_diagnostics_and_eventually_gives_up() {
    let mut desk = running_agent();
    desk.feed_raw(died());
    desk.acknowledge();
    desk.assign(vec![stop(1)]);
    for _ in 0..20 {
        let away = SaveDiagnosticsResult::Unavailable { message: "Docker does not answer".into() };
        let outputs = kept(&mut desk, away);
        assert!(!outputs.contains(&remove()), "{outputs:?}");
        let outputs = pass(&mut desk, 30_000);
        assert!(outputs.contains(&keep(None)), "it keeps retrying while Docker is unavailable: {outputs:?}");
    }
    let partly = || SaveDiagnosticsResult::Partial { message: "the disk is full".into(), evidence: evidence() };
    for _ in 0..3 {
        assert_eq!(kept(&mut desk, partly()), []);
        assert!(pass(&mut desk, 30_000).contains(&keep(None)));
    }
    let outputs = kept(&mut desk, partly());
    assert!(outputs.contains(&remove()), "a full disk does not block removal forever: {outputs:?}");
    assert!(outputs.contains(&with_evidence(report(3, 1, failed()))), "partial diagnostics are reported: {outputs:?}");
}

#[test]
fn restarted_agent_saves_only_unsaved_diagnostics() {
    let mut before = running_agent();
    before.feed_raw(died());
    let unsafe_yet = before.agent.saved();
    kept(&mut before, SaveDiagnosticsResult::Saved(evidence()));
    let safe = before.agent.saved();
    for (saved, is_safe) in [(unsafe_yet, false), (safe, true)] {
        let mut desk = Harness::from_saved(false, saved);
        desk.feed_raw(Input::Connected { cluster: CLUSTER });
        desk.assign_all(vec![stop(1)]);
        desk.list(&[(1, ListedState::Exited)]);
        let looked = Input::Inspected { instance: instance(1), epoch: u64::MAX, container: Ok(exited(3)) };
        let outputs = desk.feed_raw(looked);
        assert_eq!(outputs.contains(&remove()), is_safe, "{outputs:?}");
        assert_eq!(outputs.contains(&keep(None)), !is_safe, "{outputs:?}");
    }
}

#[test]
fn unstarted_container_has_no_diagnostics() {
    let mut desk = Harness::new(false);
    desk.assign(vec![assignment(1)]);
    let refused = OperationResult::Rejected { message: "no such image".into(), container: Container::Created };
    let outputs = desk.feed_raw(Input::Completed { instance: instance(1), result: refused });
    assert_eq!(outputs.first(), Some(&remove()), "{outputs:?}");
}
