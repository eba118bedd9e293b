//! Canaries together with database changes, sleep and stops.

use super::*;
use crate::job_runs::release_commands::{images, order};
use crate::storage::sharing::after;
use crate::support::{app, image};
use cluster::gateway::AppProtocol;
use cluster::{CanaryFigures, CanaryOutcome, CanaryVerdict, Ciphertext, DeployCommand, Expect, Scaling};

fn web(tag: &str) -> AppSpec {
    let mut spec =
        labelled(image(app(WEB, 1), tag), &[("EKIDEN_CANARY_STEPS", "10%"), ("EKIDEN_CANARY_INTERVAL", "60")]);
    spec.run.ports[0].settings.app_protocol = AppProtocol::Http.into();
    spec
}

#[test]
fn crash_during_a_switchover_does_not_fail_a_canary() {
    let (mut cluster, to) = replicated();
    for tag in ["v1", "v2"] {
        deploy(&mut cluster, vec![after(web(tag), DB)]);
    }
    change(&mut cluster, VolumeChange::Switchover { app: id(DB), to, force: false }).unwrap();
    assert_eq!(cluster.state.observed_canaries().count(), 0);
    cluster.crash(cluster.wanted(WEB)[1]);
    assert_eq!(active(&cluster), "deploy, canary after switchover, switchover");
    step_roles(&mut cluster, ReplicationStep::Promote(to)).unwrap();
    step_roles(&mut cluster, ReplicationStep::Serve { system: 1 }).unwrap();
    cluster.wait(31_000);
    cluster.settle();
    assert_eq!(active(&cluster), "deploy, canary");
    cluster.crash(cluster.wanted(WEB)[1]);
    assert_eq!(outcome(&cluster, OperationKind::Canary), "failed");
}

#[test]
fn rotation_is_refused_during_a_canary_even_if_that_lacks_traffic() {
    let path = PathId::parse("/shop/db-password").unwrap();
    let with_password = |mut spec: AppSpec| {
        spec.run.secrets = [("password".to_owned(), path.clone())].into();
        spec
    };
    let mut cluster = running(Vec::new());
    let apps = [labelled(owner(DB), &[("EKIDEN_BACKING_SERVICE", "postgres:17")]), web("v1")].map(with_password);
    let request = DeployCommand { passwords: vec![(path.clone(), Ciphertext::new(vec![1]))], ..*order(apps.into()) };
    cluster.submit(Command::Deploy { request: Box::new(request) }).unwrap();
    cluster.settle();
    let deployment = deploy(&mut cluster, vec![with_password(web("v2"))]).deployment.unwrap();
    let rotate = Command::SetSecret { path, sealed: Ciphertext::new(vec![2]), restart: true, force: false };
    assert!(matches!(cluster.submit(rotate.clone()), Err(Rejected::Locked { .. })));

    let (since, none) = (cluster.state.observed_canaries().next().unwrap().since, CanaryFigures::default());
    let verdict = CanaryVerdict {
        step: 0,
        outcome: CanaryOutcome::TooLittleTraffic,
        at: cluster.state.time(),
        observed_ms: 60_000,
        old: none,
        new: none,
    };
    cluster.submit(Command::JudgeCanary { deployment, app: id(WEB), since, verdict: Box::new(verdict) }).unwrap();
    assert!(cluster.state.operation_deadline(latest(&cluster, OperationKind::Canary)).is_some());
    assert!(matches!(cluster.submit(rotate), Err(Rejected::Locked { .. })));
    assert_eq!(active(&cluster), "deploy, canary");
}

#[test]
fn sleeping_app_gets_a_canary_and_stays_awake_for_it() {
    let sleepy = |tag| {
        labelled(
            web(tag),
            &[("EKIDEN_AUTOSCALE_MIN", "0"), ("EKIDEN_AUTOSCALE_MAX", "4"), ("EKIDEN_AUTOSCALE_RPS", "9")],
        )
    };
    let mut cluster = running(vec![sleepy("v1")]);
    sleep(&mut cluster).unwrap();
    cluster.settle();
    deploy(&mut cluster, vec![sleepy("v2")]);
    assert_eq!(images(&cluster, WEB), ["v1", "v2"]);
    assert_eq!(cluster.state.observed_canaries().count(), 1);
    assert_eq!(sleep(&mut cluster), Err(Rejected::NoChange));
}

#[test]
fn app_that_is_stopped_during_a_canary_starts_with_its_old_version() {
    let mut cluster = running(vec![web("v1")]);
    deploy(&mut cluster, vec![web("v2")]);
    for instances in [0, 2] {
        cluster
            .submit(Command::ScaleApps {
                apps: vec![Scaling { app: id(WEB), instances, expect: Expect::Any }],
                force: true,
            })
            .unwrap();
        cluster.settle();
    }
    assert_eq!(images(&cluster, WEB), ["v1", "v1"]);
}
