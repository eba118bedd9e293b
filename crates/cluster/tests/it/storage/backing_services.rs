//! Backing services: generated passwords, rotation, major versions and previews.

use crate::job_runs::release_commands::{JOB, cluster, exit, order};
use crate::support::{Cluster, app, id, image};
use cluster::copies::{CopyOptions, ReleaseMode, copies};
use cluster::*;
use model::protocol::Assignment;

const DB: &str = "/shop/db";
const WEB: &str = "/shop/web";
const PASSWORD: &str = "/shop/db-password";

fn path(text: &str) -> PathId {
    PathId::parse(text).unwrap()
}

fn sealed(text: &str) -> Ciphertext {
    Ciphertext::new(text.as_bytes().to_vec())
}

fn db(kind: &str) -> AppSpec {
    let mut spec = app(DB, 1);
    let volume = PersistentVolume { container_path: "/data".to_owned(), size_mib: 10, mode: VolumeMode::Rw };
    spec.run.volumes = vec![Volume::Persistent(volume)];
    spec.run.secrets = [("password".to_owned(), path(PASSWORD))].into();
    spec.policy.add_labels([("EKIDEN_BACKING_SERVICE", kind)]);
    spec
}

fn web(tag: &str) -> AppSpec {
    let mut spec = image(app(WEB, 2), tag);
    spec.run.secrets = [("db-password".to_owned(), path(PASSWORD))].into();
    spec.policy.dependencies = std::iter::once(path(DB)).collect();
    spec
}

fn deploy(cluster: &mut Cluster, apps: Vec<AppSpec>, password: &str) -> Result<Applied, Rejected> {
    let order = DeployCommand { passwords: vec![(path(PASSWORD), sealed(password))], ..*order(apps) };
    let applied = cluster.submit(Command::Deploy { request: Box::new(order) });
    cluster.settle();
    applied
}

fn shop() -> Cluster {
    let mut cluster = cluster();
    deploy(&mut cluster, vec![db("postgres:17"), web("shop:1")], "first").unwrap();
    cluster
}

fn rotate(cluster: &mut Cluster) -> Applied {
    let set = Command::SetSecret { path: path(PASSWORD), sealed: sealed("second"), restart: false, force: false };
    cluster.submit(set).unwrap()
}

/// Returns the password that each of an app's instances would start with.
fn passwords(cluster: &Cluster, app: &str) -> Vec<Ciphertext> {
    let password = |it: &InstanceId| {
        let order = Assignment { started: false, ..cluster.state.assignment(cluster.state.instance(*it).unwrap()) };
        let delivered = cluster.state.secrets_to_deliver(&order).next();
        delivered.unwrap().sealed.unwrap().clone()
    };
    cluster.wanted(app).iter().map(password).collect()
}

#[test]
fn a_password_is_generated_once_and_only_by_an_accepted_deploy() {
    let mut cluster = cluster();
    let mut broken = web("shop:1");
    broken.run.secrets.insert("key".to_owned(), path("/shop/missing"));
    deploy(&mut cluster, vec![db("postgres:17"), broken], "rejected").unwrap_err();
    assert_eq!(cluster.state.secrets().count(), 0);

    for (tag, password) in [("shop:1", "first"), ("shop:2", "ignored")] {
        let applied = deploy(&mut cluster, vec![db("postgres:17"), web(tag)], password).unwrap();
        assert_eq!(applied.events.iter().any(|it| matches!(it, Event::SecretSet { .. })), password == "first");
        assert_eq!(passwords(&cluster, WEB), [sealed("first"), sealed("first")]);
    }
}

#[test]
fn a_new_password_restarts_the_service_and_then_its_apps_across_a_leader_change() {
    let mut cluster = shop();
    let (old_db, old_web) = (cluster.wanted(DB), cluster.wanted(WEB));
    rotate(&mut cluster);
    assert_eq!(cluster.wanted(WEB), old_web, "the apps wait for the service");
    let mut cluster = Cluster::with_new_leader(cluster.state);
    cluster.settle();
    assert!(!cluster.is_deploying() && cluster.wanted(DB) != old_db);
    assert!(cluster.wanted(WEB).iter().all(|it| !old_web.contains(it)));
    assert_eq!(passwords(&cluster, DB), [sealed("second")]);
}

#[test]
fn rolling_back_a_rotation_leaves_no_instance_with_the_old_password() {
    let mut cluster = shop();
    let old = [cluster.wanted(DB), cluster.wanted(WEB)].concat();
    let deployment = rotate(&mut cluster).deployment.unwrap();
    cluster.submit(Command::RollBack { deployment }).unwrap();
    cluster.settle();
    let new = [cluster.wanted(DB), cluster.wanted(WEB)].concat();
    assert!(new.len() == 3 && new.iter().all(|it| !old.contains(it)), "{}", cluster.summary(WEB));
}

#[test]
fn cancelling_a_rotation_leaves_no_instance_with_the_old_password() {
    let mut cluster = shop();
    let old = [cluster.wanted(DB), cluster.wanted(WEB)].concat();
    let deployment = rotate(&mut cluster).deployment.unwrap();
    cluster.submit(Command::Cancel { deployment }).unwrap();
    cluster.settle();
    deploy(&mut cluster, vec![db("postgres:17"), web("shop:1")], "ignored").unwrap();
    let new = [cluster.wanted(DB), cluster.wanted(WEB)].concat();
    assert!(new.len() == 3 && new.iter().all(|it| !old.contains(it)), "{}", cluster.summary(WEB));
}

#[test]
fn a_rotation_does_not_lock_out_an_app_whose_release_command_failed() {
    let mut cluster = shop();
    let mut migrating = web("shop:2");
    migrating.policy.add_labels([("EKIDEN_RELEASE_COMMAND", "./migrate")]);
    deploy(&mut cluster, vec![migrating], "ignored").unwrap();
    exit(&mut cluster, JOB, 1);
    let set = |force| Command::SetSecret { path: path(PASSWORD), sealed: sealed("second"), restart: true, force };
    assert_eq!(cluster.submit(set(false)), Err(Rejected::RotationBlocked { app: id(WEB) }));
    let before = cluster.state.secret(&path(PASSWORD)).map(|it| it.newest());
    let apply = ApplyCommand {
        directory: Directory::default(),
        deploy: DeployCommand { force: false, ..*order(Vec::new()) },
        secrets: vec![DesiredSecret { path: path(PASSWORD), before, sealed: Some(sealed("second")) }],
        policies: Vec::new(),
        files: Vec::new(),
        prune: Vec::new(),
        forget: Vec::new(),
        adopt: false,
        destroy_data: false,
        override_environments: Vec::new(),
    };
    let applied = cluster.submit(Command::Apply { request: Box::new(apply) });
    assert_eq!(applied, Err(Rejected::RotationBlocked { app: id(WEB) }));
    assert_eq!(passwords(&cluster, DB), [sealed("first")]);
    cluster.submit(set(true)).unwrap();
}

#[test]
fn a_version_from_before_a_rotation_gets_the_new_password() {
    let mut cluster = shop();
    let version = cluster.app(WEB).current.version;
    deploy(&mut cluster, vec![web("shop:2")], "ignored").unwrap();
    rotate(&mut cluster);
    cluster.settle();
    cluster.submit(Command::RestoreApp { app: id(WEB), version, pin: None, force: false }).unwrap();
    cluster.settle();
    assert_eq!(cluster.app(WEB).current.spec.run.image, "shop:1");
    assert_eq!(passwords(&cluster, WEB), [sealed("second"), sealed("second")]);
}

#[test]
fn rejects_another_type_or_major_version_until_the_service_is_removed() {
    let mut cluster = shop();
    for kind in ["postgres:18", "postgres:16", "mysql:8.4"] {
        let message = cluster.put(db(kind)).unwrap_err().to_string();
        assert!(message.contains("the data of postgres:17") && message.contains("data snapshot /shop/db"), "{message}");
    }
    deploy(&mut cluster, vec![image(db("postgres:17"), "postgres:17.2")], "ignored").unwrap();
    cluster.submit(Command::RemoveApp { app: id(DB), force: false }).unwrap();
    let forced = Command::PutApps { apps: vec![(db("postgres:18"), Expect::Any)], force: true };
    assert!(matches!(cluster.submit(forced), Err(Rejected::ServiceVersion { .. })), "it still has the volume");
    cluster.settle();
    cluster.put(db("postgres:18")).unwrap();
}

#[test]
fn a_service_does_not_take_over_the_data_of_an_ordinary_app() {
    let mut cluster = cluster();
    let mut plain = db("");
    plain.policy.settings.backing_service.clear();
    deploy(&mut cluster, vec![plain], "first").unwrap();
    assert!(matches!(cluster.put(db("postgres:17")), Err(Rejected::ServiceVersion { from: None, .. })));
}

#[test]
fn a_service_that_lost_its_labels_can_get_them_back_unless_another_image_had_its_data() {
    for (other_image, kind, is_accepted) in
        [(None, "postgres:17", true), (None, "postgres:18", false), (Some("mysql:8.4"), "postgres:17", false)]
    {
        let mut cluster = shop();
        let mut plain = cluster.app(DB).current.spec.clone();
        plain.policy.settings.backing_service.clear();
        cluster.put(other_image.map_or(plain.clone(), |name| image(plain, name))).unwrap();
        cluster.settle();
        assert_eq!(cluster.put(db(kind)).is_ok(), is_accepted, "{other_image:?} {kind}");
    }
}

#[test]
fn a_preview_gets_its_own_empty_service_and_password() {
    let mut cluster = shop();
    let mut seeded = db("postgres:17");
    seeded.policy.add_labels([("EKIDEN_DATA", "/shop/db@latest")]);
    deploy(&mut cluster, vec![seeded], "ignored").unwrap();
    let (preview, own) = (path("/previews/pr-7"), path("/previews/pr-7/db-password"));
    let requests = [(id("web"), CopyOptions::default())].into();
    let copy = |state: &State| copies(state, &path("/shop"), &preview, &requests, false, ReleaseMode::default());
    let apps = copy(&cluster.state).unwrap();
    assert_eq!(apps[0].service_password(), Some(&own));
    assert!(!apps[0].policy.settings.data_snapshot.is_set());

    let order = Box::new(DeployCommand { passwords: vec![(own, sealed("own"))], ..*order(apps) });
    let options = EnvironmentOptions { base: Some(path("/shop")), ..EnvironmentOptions::default() };
    cluster.submit(Command::PutEnvironment { path: preview.clone(), options, request: order }).unwrap();
    cluster.settle();
    assert_eq!(passwords(&cluster, "/previews/pr-7/web"), [sealed("own")]);
    let update = copy(&cluster.state).unwrap();
    assert_eq!(update.len(), 1, "an update leaves the service alone");
    assert_eq!(update[0].run.secrets["db-password"], path("/previews/pr-7/db-password"));
}
