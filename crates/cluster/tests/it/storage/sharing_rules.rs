//! The changes to shared volumes that are refused, and what previews and rollbacks do with them.

use crate::job_runs::release_commands::{deploy, order};
use crate::storage::sharing::{WEB, WORKER, cluster, mounted, mounting, owner, shop, volume, worker};
use crate::storage::volumes::{assert_conflict, change, retained};
use crate::support::*;
use cluster::copies::{CopyOptions, ReleaseMode, copies};
use cluster::*;

fn path(text: &str) -> PathId {
    PathId::parse(text).unwrap()
}

fn put(apps: Vec<AppSpec>) -> Command {
    Command::PutApps { apps: apps.into_iter().map(|spec| (spec, Expect::Any)).collect(), force: false }
}

fn scale(app: &str, instances: u32) -> Command {
    Command::ScaleApps { apps: vec![Scaling { app: id(app), instances, expect: Expect::Any }], force: false }
}

#[test]
fn rejects_definitions_without_one_volume_to_share() {
    let twice = |spec: AppSpec| AppSpec { instances: 2, ..spec };
    for (apps, expected) in [
        (vec![worker(1)], "which does not exist"),
        (vec![worker(1), owner("/other/web")], "which does not exist"),
        (vec![worker(1), app(WEB, 1)], "no persistent volume with that name"),
        (vec![worker(1), twice(owner(WEB))], "/shop/web can have only one instance"),
        (vec![twice(mounting(owner(WORKER), "web")), owner(WEB)], "/shop/worker can have only one instance"),
        (vec![mounting(owner(WEB), "web")], "names itself"),
        (vec![mounting(owner(WEB), "worker"), mounting(owner(WORKER), "web")], "each other's volumes"),
    ] {
        assert_conflict(cluster().submit(put(apps)), expected);
    }
    assert_eq!(put(vec![worker(1)]).format_version(), 12);
}

#[test]
fn owner_and_volume_stay_while_a_sharer_needs_them() {
    let mut cluster = shop();
    let volume = volume(&cluster, WEB).id;
    assert_conflict(cluster.submit(Command::RemoveApp { app: id(WEB), force: true }), "which this change removes");
    assert_conflict(cluster.put(app(WEB, 1)), "which this change removes");
    assert_conflict(cluster.submit(scale(WEB, 2)), "only one instance");

    cluster.submit(scale(WEB, 0)).unwrap();
    cluster.submit(scale(WORKER, 3)).unwrap();
    cluster.settle();
    assert_eq!(mounted(&cluster, WORKER), [volume; 3]);
    assert_conflict(change(&mut cluster, VolumeChange::Remove { volume }), "in use by /shop/worker");

    cluster.submit(Command::RemoveGroup { group: path("/shop"), force: false }).unwrap();
    cluster.settle();
    assert_eq!((cluster.state.instances().count(), retained(&cluster)), (0, vec![volume]));
}

#[test]
fn renamed_owner_waits_for_the_data_instead_of_giving_its_sharers_an_empty_volume() {
    let mut cluster = shop();
    let old = volume(&cluster, WEB).id;
    let mut worker = worker(2);
    let Volume::Shared(mount) = &mut worker.run.volumes[0] else { panic!("the worker has one shared volume") };
    mount.app = "api".to_owned();
    let mut renamed = owner("/shop/api");
    renamed.run.image = "another-repository".to_owned();
    cluster.submit(put(vec![renamed, worker])).unwrap();
    cluster.settle();
    let missing = &cluster.app("/shop/api").missing;
    assert_eq!((missing[0].id, &missing[0].cause), (old, &MissingCause::Renamed { from: id(WEB) }));
    assert!(mounted(&cluster, WORKER).iter().all(|volume| *volume == old));
    assert_eq!(cluster.state.reservations().count(), 1);
}

#[test]
fn rollback_removes_the_owner_only_together_with_its_sharers() {
    let mut together = cluster();
    let deployment = together.submit(put(vec![owner(WEB), worker(1)])).unwrap().deployment.unwrap();
    together.submit(Command::RollBack { deployment }).unwrap();
    together.settle();
    assert_eq!(together.state.apps().count(), 0);

    let mut apart = cluster();
    let deployment = apart.put(owner(WEB)).unwrap().deployment.unwrap();
    apart.put(worker(1)).unwrap();
    assert_conflict(apart.submit(Command::RollBack { deployment }), "which this change removes");
}

#[test]
fn new_mount_needs_access_to_the_owner() {
    let mut cluster = shop();
    let mut user = |name: &str, n: u64, role: Role, scope: &str| {
        let (name, sum, scope) = (name.to_owned(), Hash128(n, n), path(scope));
        let options = TokenOptions {
            name: name.clone(),
            sum,
            role,
            scope,
            for_ms: None,
            replaces: false,
            is_oidc_session: false,
        };
        cluster.submit(Command::AddToken { options }).unwrap();
        Principal::User { address: "10.0.0.1".to_owned(), name, token: Some(sum) }
    };
    user("root", 1, Role::Admin, "/");
    let (of_worker, of_other) =
        (user("worker", 2, Role::Deployer, WORKER), user("other", 3, Role::Deployer, "/shop/other"));
    let of_shop = user("shop", 4, Role::Deployer, "/shop");
    let other = put(vec![mounting(app("/shop/other", 1), "web")]);
    assert!(matches!(cluster.apply_as(of_other, other.clone()), Err(Rejected::Forbidden(_))));
    cluster.apply_as(of_worker, put(vec![worker(3)])).unwrap();

    let policy = Some(Box::new(RunPolicy { isolated: true, ..RunPolicy::default() }));
    cluster.submit(Command::SetRunPolicy { path: path(WEB), policy }).unwrap();
    assert_conflict(cluster.apply_as(of_shop.clone(), other.clone()), "a policy isolates them");
    cluster.submit(Command::SetRunPolicy { path: path(WEB), policy: None }).unwrap();
    cluster.apply_as(of_shop, other).unwrap();
}

#[test]
fn preview_of_a_sharer_gets_its_own_owner_and_volume() {
    let mut cluster = shop();
    let (base, preview) = (path("/shop"), path("/previews/pr-7"));
    let environment = |apps| {
        let options = EnvironmentOptions { base: Some(base.clone()), ..EnvironmentOptions::default() };
        Command::PutEnvironment { path: preview.clone(), options, request: order(apps) }
    };
    let alone = AppSpec { id: id("/previews/pr-7/worker"), ..worker(1) };
    assert_conflict(cluster.submit(environment(vec![alone])), "/previews/pr-7/web, which does not exist");

    let requests = [(id("/worker"), CopyOptions::default())].into();
    let apps = copies(&cluster.state, &base, &preview, &requests, false, ReleaseMode::Skip).unwrap();
    cluster.submit(environment(apps)).unwrap();
    cluster.settle();
    let own = volume(&cluster, "/previews/pr-7/web").id;
    assert_eq!(mounted(&cluster, "/previews/pr-7/worker"), [own]);
    assert_ne!(own, volume(&cluster, WEB).id);

    cluster.submit(Command::EndEnvironment { path: preview.clone() }).unwrap();
    cluster.settle();
    assert!(cluster.state.reservation(own).unwrap().pending_removal);
    assert_eq!(mounted(&cluster, WORKER).len(), 2);
}

#[test]
fn release_job_of_a_sharer_mounts_the_volume() {
    let (mut cluster, mut worker) = (cluster(), worker(1));
    worker.policy.add_labels([("EKIDEN_RELEASE_COMMAND", "./migrate")]);
    deploy(&mut cluster, vec![owner(WEB), worker]);
    assert_eq!(mounted(&cluster, "/shop/worker-release"), [volume(&cluster, WEB).id]);
}
