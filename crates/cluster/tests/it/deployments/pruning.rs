//! A pruned app serves until the rest of its deployment is healthy.

use crate::job_runs::release_commands::{JOB, cluster, exit, order, outcome, web};
use crate::support::{Cluster, app, id, port};
use cluster::*;

const OLD: &str = "/shop/web";

fn directory() -> Directory {
    Directory { name: "shop".to_owned(), environment: String::new() }
}

fn routed(name: &str) -> AppSpec {
    let mut spec = app(name, 1);
    spec.policy.add_labels([("EKIDEN_INGRESS_0_HOST", "shop.test")]);
    spec
}

/// Applies these apps as `ekiden apply --prune` does.
fn apply(cluster: &mut Cluster, apps: Vec<AppSpec>, force: bool) -> Result<Applied, Rejected> {
    let mut order = ApplyCommand {
        directory: directory(),
        deploy: DeployCommand { force, ..*order(apps) },
        secrets: Vec::new(),
        policies: Vec::new(),
        files: Vec::new(),
        prune: Vec::new(),
        forget: Vec::new(),
        adopt: false,
        destroy_data: false,
        override_environments: Vec::new(),
    };
    for dropped in cluster.state.dropped_objects(&order) {
        if dropped.kept.is_none() { &mut order.prune } else { &mut order.forget }.push(dropped.object);
    }
    cluster.submit(Command::Apply { request: Box::new(order) })
}

/// Returns a cluster in which `new` is about to replace [`OLD`], and that deployment.
fn renaming(new: &str) -> (Cluster, Applied) {
    let mut cluster = cluster();
    apply(&mut cluster, vec![routed(OLD)], false).unwrap();
    cluster.settle();
    let applied = apply(&mut cluster, vec![routed(new)], false).unwrap();
    (cluster, applied)
}

/// Returns the apps that have a route with endpoints, checking that a decoded state agrees.
fn serving(cluster: &Cluster) -> Vec<String> {
    let table = routing_table::derive(&cluster.state);
    assert_eq!(table, routing_table::derive(&cluster.state.clone().indexed()));
    let served = table.services.iter().filter(|(_, it)| !it.routes.is_empty() && !it.endpoints.is_empty());
    served.map(|(app, _)| app.to_string()).collect()
}

fn is_owned(cluster: &Cluster, app: &str) -> bool {
    cluster.state.applied_record(&directory(), &ObjectId::app(&id(app))).is_some_and(|it| it.owned)
}

#[test]
fn route_moves_when_the_renamed_app_is_healthy() {
    for new in ["/shop/site", "/shop/www"] {
        let (mut cluster, applied) = renaming(new);
        assert_eq!(serving(&cluster), [OLD]);
        assert!(applied.route_problems.iter().all(|it| !it.1.contains("already uses")), "{applied:?}");
        assert_eq!(apply(&mut cluster, vec![routed(new)], false).unwrap().deployment, applied.deployment);
        cluster.run_agents(Health::Healthy);
        assert_eq!((serving(&cluster), cluster.summary(OLD)), (vec![new.to_owned()], "1 new stopping".to_owned()));
        cluster.settle();
        assert_eq!((outcome(&cluster, &applied), cluster.summary(OLD)), (Some(Outcome::Succeeded), "gone".to_owned()));
        assert_eq!(cluster.state.applied_from(&directory()).count(), 1);
    }
}

#[test]
fn old_app_stays_however_the_deployment_ends_early() {
    const NEW: &str = "/shop/site";
    let endings: [fn(&mut Cluster, DeploymentId); 5] = [
        |cluster, _| cluster.wait(cluster.state.settings().deployment_deadline_ms + 1),
        |cluster, deployment| drop(cluster.submit(Command::Cancel { deployment }).unwrap()),
        |cluster, deployment| drop(cluster.submit(Command::RollBack { deployment }).unwrap()),
        |cluster, _| drop(cluster.submit(Command::RemoveApp { app: id(NEW), force: true }).unwrap()),
        |cluster, _| drop(cluster.submit(Command::RestartApp { app: id(NEW), force: true }).unwrap()),
    ];
    for end in endings {
        let (mut cluster, applied) = renaming(NEW);
        let instances = cluster.wanted(OLD);
        cluster.run_agents(Health::Unknown);
        end(&mut cluster, applied.deployment.unwrap());
        assert!(outcome(&cluster, &applied).is_some());
        cluster.settle();
        assert_eq!((serving(&cluster), cluster.wanted(OLD)), (vec![OLD.to_owned()], instances));
        assert!(is_owned(&cluster, OLD));

        apply(&mut cluster, vec![crate::support::image(routed(NEW), "fixed")], true).unwrap();
        cluster.settle();
        assert_eq!((serving(&cluster), cluster.summary(OLD)), (vec![NEW.to_owned()], "gone".to_owned()));
    }
}

#[test]
fn old_app_recovers_from_a_crash_while_it_waits() {
    let (mut cluster, _) = renaming("/shop/site");
    let crashed = cluster.wanted(OLD)[0];
    cluster.crash(crashed);
    cluster.wait(10_000);
    assert!(matches!(cluster.wanted(OLD)[..], [replacement] if replacement != crashed));
}

#[test]
fn defining_the_old_app_again_does_not_join_its_removal() {
    let (mut cluster, _) = renaming("/shop/site");
    assert!(matches!(cluster.put(routed(OLD)), Err(Rejected::Locked { .. })));
    apply(&mut cluster, vec![routed(OLD)], true).unwrap();
    cluster.settle();
    assert_eq!((serving(&cluster), cluster.summary("/shop/site")), (vec![OLD.to_owned()], "gone".to_owned()));
}

#[test]
fn rollback_during_the_removal_restores_the_app_and_its_owner_without_an_outage() {
    const NEW: &str = "/shop/www";
    let (mut cluster, applied) = renaming(NEW);
    cluster.run_agents(Health::Healthy);
    assert!(cluster.app(OLD).removing);
    assert_eq!(apply(&mut cluster, vec![routed(NEW)], false).map(drop), Ok(()));
    cluster.submit(Command::RollBack { deployment: applied.deployment.unwrap() }).unwrap();
    assert_eq!((serving(&cluster), cluster.wanted(NEW).len()), (vec![NEW.to_owned()], 1));
    cluster.settle();
    assert_eq!((serving(&cluster), cluster.summary(NEW)), (vec![OLD.to_owned()], "gone".to_owned()));
    assert!(is_owned(&cluster, OLD));
    assert_eq!(cluster.state.drift(&directory()), []);
}

#[test]
fn app_that_is_in_the_way_of_its_replacement_goes_first() {
    let with_port = |name| {
        let mut spec = app(name, 1);
        spec.run.ports = vec![port(HostPortSpec::Fixed(80))];
        spec
    };
    for (old, new) in [(with_port(OLD), with_port("/shop/site")), (app(OLD, 1), app("/shop/web/api", 1))] {
        let mut cluster = cluster();
        apply(&mut cluster, vec![old], false).unwrap();
        cluster.settle();
        let applied = apply(&mut cluster, vec![new], false).unwrap();
        assert!(cluster.app(OLD).removing);
        cluster.settle();
        assert_eq!(outcome(&cluster, &applied), Some(Outcome::Succeeded));
    }
}

#[test]
fn release_job_stays_with_its_app() {
    let mut cluster = cluster();
    apply(&mut cluster, vec![web("shop:1")], false).unwrap();
    exit(&mut cluster, JOB, 0);
    apply(&mut cluster, vec![app("/shop/site", 1)], false).unwrap();
    assert!(!cluster.app(JOB).removing);
    cluster.settle();
    assert_eq!(cluster.state.apps().count(), 1);
}

#[test]
fn failed_renames_do_not_pile_up_beyond_the_quota() {
    let (mut cluster, _) = renaming("/shop/a");
    let policy = RunPolicy { quota: Quota { instances: Some(1), ..Quota::default() }, ..RunPolicy::default() };
    let path = PathId::parse("/shop").unwrap();
    cluster.submit(Command::SetRunPolicy { path, policy: Some(Box::new(policy)) }).unwrap();
    assert!(matches!(apply(&mut cluster, vec![routed("/shop/b")], true), Err(Rejected::PolicyViolations(_))));
    apply(&mut cluster, vec![crate::support::image(routed("/shop/a"), "fixed")], true).unwrap();
}
