//! Deploy requests: idempotency and outcomes.

use crate::support::{Cluster, app, id, image};
use cluster::*;

fn deploy_request(apps: Vec<AppSpec>, once: Option<IdempotencyKey>) -> DeployCommand {
    let apps = apps.into_iter().map(|it| (it, Expect::Any)).collect();
    DeployCommand { apps, force: false, once, options: DeploymentOptions::default(), passwords: Vec::new() }
}

fn deploy(cluster: &mut Cluster, order: DeployCommand) -> Result<Applied, Rejected> {
    cluster.submit(Command::Deploy { request: Box::new(order) })
}

const fn idempotency_key(key: u64, body: u64) -> IdempotencyKey {
    IdempotencyKey { key: Hash128(0, key), body: Hash128(0, body) }
}

fn outcome(cluster: &Cluster, applied: &Applied) -> Option<Outcome> {
    cluster.state.deployment(applied.deployment.unwrap()).unwrap().outcome.clone()
}

#[test]
fn deploy_request_is_idempotent() {
    let mut cluster = Cluster::with_nodes(1);
    let first = deploy(&mut cluster, deploy_request(vec![app("/web", 1)], Some(idempotency_key(1, 1)))).unwrap();
    cluster.settle();
    cluster.submit(Command::RemoveApp { app: id("/web"), force: false }).unwrap();
    cluster.settle();
    let again = deploy(&mut cluster, deploy_request(vec![app("/web", 1)], Some(idempotency_key(1, 1)))).unwrap();
    assert_eq!((again.deployment, again.repeated), (first.deployment, true));
    assert!(cluster.state.app(&id("/web")).is_none(), "later changes are kept");

    let other = deploy(&mut cluster, deploy_request(vec![app("/web", 2)], Some(idempotency_key(1, 2))));
    assert_eq!(other, Err(Rejected::KeyTaken { deployment: first.deployment.unwrap() }));
    let restored = State::clone(&cluster.state).indexed();
    assert!(restored.completed_request(idempotency_key(1, 1)).is_some(), "the key survives a snapshot");

    cluster.wait(IDEMPOTENCY_TTL_MS);
    let later = deploy(&mut cluster, deploy_request(vec![app("/web", 1)], Some(idempotency_key(1, 1)))).unwrap();
    assert!(!later.repeated && later.deployment != first.deployment, "the key expires after a day");
}

#[test]
fn rejected_request_can_be_retried() {
    let mut cluster = Cluster::with_nodes(1);
    let mut refused = deploy_request(vec![app("/web", 1)], Some(idempotency_key(1, 1)));
    refused.apps[0].1 = Expect::Version(Timestamp(5));
    assert_eq!(deploy(&mut cluster, refused), Err(Rejected::NoApp { app: id("/web") }));
    assert!(!deploy(&mut cluster, deploy_request(vec![app("/web", 1)], Some(idempotency_key(1, 1)))).unwrap().repeated);
}

#[test]
fn limits_stored_idempotency_keys() {
    let mut cluster = Cluster::with_nodes(1);
    for key in 0..=IDEMPOTENCY_KEYS_MAX as u64 {
        cluster
            .apply(Command::Deploy {
                request: Box::new(deploy_request(vec![app("/web", 0)], Some(idempotency_key(key, 1)))),
            })
            .unwrap();
    }
    assert!(cluster.state.completed_request(idempotency_key(0, 1)).is_none(), "the oldest is pruned");
    assert!(cluster.state.completed_request(idempotency_key(1, 1)).is_some());
}

#[test]
fn up_to_date_app_succeeds_immediately() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.put(app("/web", 2)).unwrap();
    cluster.settle();
    let applied = deploy(&mut cluster, deploy_request(vec![app("/web", 2)], None)).unwrap();
    assert_eq!(outcome(&cluster, &applied), Some(Outcome::Succeeded));
    assert!(cluster.state.deployment(applied.deployment.unwrap()).unwrap().changes.is_empty());
}

#[test]
fn duplicate_request_joins_active_deployment() {
    let mut cluster = Cluster::with_nodes(1);
    let first = deploy(&mut cluster, deploy_request(vec![app("/web", 2)], None)).unwrap();
    let second = deploy(&mut cluster, deploy_request(vec![app("/web", 2)], Some(idempotency_key(7, 7)))).unwrap();
    assert_eq!(second.deployment, first.deployment);
    assert_eq!(cluster.state.deployments().count(), 1);
    // With another app added, no single deployment would cover the whole request.
    let both = deploy(&mut cluster, deploy_request(vec![app("/web", 2), app("/db", 1)], None));
    assert_eq!(both, Err(Rejected::Locked { deployments: vec![first.deployment.unwrap()] }));
    let mut forced = deploy_request(vec![app("/web", 2), app("/db", 1)], None);
    forced.force = true;
    let forced = deploy(&mut cluster, forced).unwrap();
    let changes = &cluster.state.deployment(forced.deployment.unwrap()).unwrap().changes;
    assert!(changes[&id("/web")].carried && changes.len() == 2);
    cluster.settle();
    assert_eq!(outcome(&cluster, &forced), Some(Outcome::Succeeded));
}

#[test]
fn redeploying_failed_version_retries_it() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/web", 2)).unwrap();
    cluster.settle();
    let mut bad = deploy_request(vec![image(app("/web", 2), "web:2")], None);
    bad.options =
        DeploymentOptions { deadline_ms: Some(5_000), rolls_back: Some(false), ..DeploymentOptions::default() };
    let first = deploy(&mut cluster, bad.clone()).unwrap();
    cluster.run_agents(Health::Unhealthy);
    cluster.wait(6_000);
    assert!(matches!(outcome(&cluster, &first), Some(Outcome::Failed { rolled_back_by: None, .. })));

    // The CI job runs again. The version already being desired does not count as success.
    bad.options.rolls_back = Some(true);
    let again = deploy(&mut cluster, bad).unwrap();
    assert_eq!(outcome(&cluster, &again), None, "{}", cluster.summary("/web"));
    cluster.run_agents(Health::Unhealthy);
    cluster.wait(6_000);
    let Some(Outcome::Failed { rolled_back_by: Some(by), .. }) = outcome(&cluster, &again) else {
        panic!("{:?}", outcome(&cluster, &again))
    };
    cluster.settle();
    assert_eq!(cluster.state.deployment(by).unwrap().outcome, Some(Outcome::Succeeded));
    assert_eq!(cluster.app("/web").current.spec.run.image, "web:1", "the good version is restored");
}

#[test]
fn versions_record_provenance_and_outcome() {
    let mut cluster = Cluster::with_nodes(2);
    let ordered = |image_name: &str, sha: &str| {
        let git = Commit { sha: sha.to_owned(), ..Commit::default() };
        let options = DeploymentOptions {
            deadline_ms: Some(5_000),
            rolls_back: Some(sha == "bad"),
            provenance: Provenance { git, ..Provenance::default() },
            takes_over: false,
        };
        DeployCommand { options, ..deploy_request(vec![image(app("/web", 1), image_name)], None) }
    };
    deploy(&mut cluster, ordered("web:1", "good")).unwrap();
    cluster.settle();
    deploy(&mut cluster, ordered("web:2", "bad")).unwrap();
    cluster.run_agents(Health::Unhealthy);
    cluster.wait(6_000);
    cluster.settle();
    let reported: Vec<_> =
        cluster.app("/web").origins.values().map(|it| (it.provenance.git.sha.clone(), it.failed)).collect();
    let expect = [("good", None), ("bad", Some(VersionFailure::RolledBack)), ("", None)];
    assert_eq!(reported, expect.map(|(sha, failed)| (sha.to_owned(), failed)));
    let app = cluster.app("/web");
    assert!(app.origins.keys().eq(app.versions.keys()), "they are pruned together");
}
