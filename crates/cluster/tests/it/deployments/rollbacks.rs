//! Which versions a rollback of an app or a group restores.

use crate::job_runs::release_commands::{JOB, cluster, deploy, exit, images, job, n_runs, scale, web, worker};
use crate::support::{Cluster, app, id, image};
use cluster::*;

/// Rolls `/shop` back, and returns the apps that it had to leave.
fn roll_back(cluster: &mut Cluster) -> Vec<AppId> {
    let plan = cluster.state.group_rollback(&PathId::parse("/shop").unwrap(), None);
    cluster
        .submit(Command::RestoreApps { apps: plan.restored, pin: Some(LockOptions::default()), force: false })
        .unwrap();
    cluster.settle();
    plan.newer
}

fn tags(cluster: &Cluster) -> [String; 3] {
    ["web", "worker", "db"].map(|it| images(cluster, &format!("/shop/{it}"))[0].clone())
}

fn release(cluster: &mut Cluster, tag: &str, db: &str, code: i64) {
    deploy(cluster, vec![web(tag), worker(tag), image(app("/shop/db", 1), db)]);
    exit(cluster, JOB, code);
}

#[test]
fn group_goes_back_one_change_at_a_time() {
    let mut cluster = cluster();
    release(&mut cluster, "shop:1", "db:1", 0);
    release(&mut cluster, "shop:2", "db:2", 0);
    deploy(&mut cluster, vec![web("shop:3"), worker("shop:3"), app("/shop/new", 1)]);
    exit(&mut cluster, JOB, 0);
    cluster.submit(scale("/shop/web", 3)).unwrap();
    cluster.settle();

    assert_eq!(roll_back(&mut cluster), [id("/shop/new")]);
    assert_eq!(tags(&cluster), ["shop:2", "shop:2", "db:2"], "the database was not part of the last change");
    assert_eq!((cluster.wanted("/shop/web").len(), cluster.wanted("/shop/new").len()), (3, 1));
    assert_eq!(cluster.app(JOB).current.spec.run.image, "shop:2");
    roll_back(&mut cluster);
    assert_eq!((tags(&cluster), n_runs(&cluster, JOB)), (["shop:1", "shop:1", "db:1"].map(str::to_owned), 3));
}

#[test]
fn group_skips_failed_deployments_together() {
    let mut cluster = cluster();
    release(&mut cluster, "shop:1", "db:1", 0);
    release(&mut cluster, "shop:2", "db:1", 1);
    deploy(&mut cluster, vec![web("shop:3")]);
    exit(&mut cluster, JOB, 1);
    cluster.submit(scale("/shop/web", 3)).unwrap();
    cluster.settle();
    roll_back(&mut cluster);
    for app in ["/shop/web", "/shop/worker"] {
        assert_eq!((&*cluster.app(app).current.spec.run.image, cluster.app(app).is_blocked()), ("shop:1", false));
    }
}

#[test]
fn healthy_app_of_a_failed_deployment_is_a_rollback_target() {
    let mut cluster = cluster();
    let apps = vec![image(app("/cart", 1), "cart:1"), job("/migrate", ("EKIDEN_JOB", "true"))];
    cluster.submit(Command::Deploy { request: crate::job_runs::release_commands::order(apps) }).unwrap();
    cluster.crash(cluster.wanted("/migrate")[0]);
    cluster.settle();
    assert!(cluster.state.has_recovered(cluster.app("/cart")) && !cluster.state.has_recovered(cluster.app("/migrate")));
    cluster.put(image(app("/cart", 1), "cart:2")).unwrap();
    assert_eq!(cluster.state.good_version_before(cluster.app("/cart")).unwrap().spec.run.image, "cart:1");
}
