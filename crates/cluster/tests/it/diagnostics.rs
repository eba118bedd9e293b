//! Diagnostics are attached to failures, and stored nowhere else.

use crate::support::{Cluster, app, id, image, settings};
use cluster::*;
use model::protocol::{Observation, ObservedState};
use std::sync::Arc;

const DEADLINE_MS: u64 = 10_000;

fn evidence(text: &str) -> Arc<Diagnostics> {
    let line = LogLine { at: "2026".to_owned(), stream: Stream::Stderr, text: text.to_owned() };
    Arc::new(Diagnostics { exit_code: Some(1), lines: vec![line], ..Diagnostics::default() })
}

fn ended() -> ObservedState {
    ObservedState::Ended(Termination {
        kind: TerminationKind::Failed,
        exit_code: Some(1),
        message: "exit code 1".to_owned(),
    })
}

fn report_diagnostics(
    cluster: &mut Cluster,
    instance: InstanceId,
    seen: ObservedState,
    output: &str,
) -> Result<Applied, Rejected> {
    let it = cluster.state.instance(instance).expect("a known instance");
    let (node, checks_version) = (it.node.clone(), it.checks_version);
    let observation = Observation {
        instance,
        checks_version,
        trial: None,
        seen,
        evidence: Some(evidence(output)),
        volume_missing: false,
    };
    cluster.submit(Command::Report { node, observations: vec![observation], destroyed: Vec::new() })
}

fn first_log_line(failure: Option<&Arc<Failure>>) -> Option<String> {
    Some(failure?.evidence.as_ref()?.lines[0].text.clone())
}

/// Returns a cluster in which `/web`, with one instance, is being updated to a version that will fail.
fn updating(rolls_back: bool) -> (Cluster, DeploymentId, InstanceId) {
    let mut cluster = Cluster::with_nodes(2);
    let settings = Settings { deployment_rollback: rolls_back, deployment_deadline_ms: DEADLINE_MS, ..settings() };
    cluster.submit(Command::Configure { settings }).unwrap();
    cluster.put(app("/web", 1)).unwrap();
    cluster.settle();
    cluster.wait(20_000);
    let update = cluster.put(image(app("/web", 1), "web:2")).unwrap().deployment.unwrap();
    let new = *cluster.wanted("/web").last().unwrap();
    cluster.run_agents(Health::Unhealthy);
    (cluster, update, new)
}

#[test]
fn crash_diagnostics_attach_to_app_and_deployment() {
    for comes_late in [false, true] {
        let (mut cluster, update, new) = updating(false);
        if comes_late {
            cluster.report(new, ended());
            assert_eq!(cluster.app("/web").last_failure.as_ref().unwrap().evidence, None, "the exit is reported first");
        }
        report_diagnostics(&mut cluster, new, ended(), "no such table").unwrap();
        assert_eq!(first_log_line(cluster.app("/web").last_failure.as_ref()).unwrap(), "no such table");
        assert_eq!(
            report_diagnostics(&mut cluster, new, ended(), "again").unwrap_err(),
            Rejected::NoChange,
            "a second report is ignored"
        );
        assert!(cluster.state.deployment(update).unwrap().failures.is_empty(), "the deployment may still succeed");
        cluster.wait(DEADLINE_MS + 1_000);
        let deployment = cluster.state.deployment(update).unwrap();
        assert!(matches!(deployment.outcome, Some(Outcome::Failed { .. })), "{:?}", deployment.outcome);
        assert_eq!(first_log_line(deployment.failures.get(&id("/web"))).unwrap(), "no such table");
    }
}

#[test]
fn unhealthy_instance_diagnostics_arrive_by_removal() {
    let (mut cluster, _, new) = updating(false);
    let check = CheckResult { consecutive_failures: 3, ..CheckResult::default() };
    let health = Health::Failed;
    cluster
        .report(new, ObservedState::Running { ip: None, health, checks: vec![check], readiness: Readiness::default() });
    assert_eq!(cluster.state.instance(new).unwrap().goal, Goal::Stop(StopReason::Unhealthy));
    assert!(cluster.state.needs_diagnostics(new));
    report_diagnostics(&mut cluster, new, ObservedState::Removed, "no database").unwrap();
    assert!(cluster.state.instance(new).is_none());
    let failure = cluster.app("/web").last_failure.as_ref().unwrap();
    assert_eq!(
        (failure.kind, first_log_line(Some(failure)).unwrap().as_str()),
        (TerminationKind::Unhealthy, "no database")
    );
}

#[test]
fn failed_deployment_keeps_diagnostics_of_stopped_instances() {
    let (mut cluster, update, new) = updating(true);
    cluster.wait(DEADLINE_MS + 1_000);
    let deployment = cluster.state.deployment(update).unwrap();
    assert!(matches!(deployment.outcome, Some(Outcome::Failed { rolled_back_by: Some(_), .. })));
    assert!(deployment.failures.is_empty(), "the instance is running but unhealthy");
    assert_ne!(cluster.state.instance(new).unwrap().goal, Goal::Run);
    assert!(cluster.state.needs_diagnostics(new));
    let killed =
        Termination { kind: TerminationKind::Killed, exit_code: Some(143), message: "stopped by Ekiden".to_owned() };
    report_diagnostics(&mut cluster, new, ObservedState::Ended(killed), "waits for the database").unwrap();
    let failure = cluster.state.deployment(update).unwrap().failures.get(&id("/web")).cloned();
    assert_eq!(failure.as_ref().unwrap().instance, new);
    assert_eq!(first_log_line(failure.as_ref()).unwrap(), "waits for the database");
    assert_eq!(cluster.app("/web").last_failure, None, "the current version has not failed");
}

#[test]
fn replaced_instances_need_no_diagnostics() {
    let (mut cluster, _, new) = updating(false);
    let old = cluster.wanted("/web")[0];
    assert_ne!(old, new);
    let healthy =
        ObservedState::Running { ip: None, health: Health::Healthy, checks: vec![], readiness: Readiness::default() };
    cluster.report(new, healthy);
    assert_eq!(cluster.state.instance(old).unwrap().goal, Goal::Stop(StopReason::Replaced));
    assert!(!cluster.state.needs_diagnostics(old));
    let killed =
        Termination { kind: TerminationKind::Killed, exit_code: Some(143), message: "stopped by Ekiden".to_owned() };
    report_diagnostics(&mut cluster, old, ObservedState::Ended(killed.clone()), "good bye").unwrap();
    assert_eq!(
        report_diagnostics(&mut cluster, old, ObservedState::Ended(killed), "good bye").unwrap_err(),
        Rejected::NoChange
    );
    assert_eq!(cluster.app("/web").last_failure, None);
}
