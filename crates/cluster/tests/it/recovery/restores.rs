//! A cluster that is restored from a backup catches up with what its agents run.

use super::hosts::{World, database, stateless, with_rows};
use super::lost_volumes::{data_missing, waiting};
use crate::support::{id, image};
use cluster::recovery::Remedy;
use cluster::*;

/// Moves `/db` to another host by an import, and writes row 3 there. Returns its previous host.
fn move_database(world: &mut World, snapshot: &DataSnapshot) -> usize {
    let (host, _) = world.served_volume("/db").unwrap();
    let options = Some(CordonOptions { drains: false, reason: String::new(), for_ms: None });
    world.cluster.submit(Command::Cordon { node: world.hosts[host].name.clone(), options }).unwrap();
    world.import("/db", Some(snapshot), false).unwrap();
    world.settle();
    world.write("/db", 3);
    host
}

fn scale(world: &mut World, app: &str, instances: u32) -> Result<Applied, Rejected> {
    let apps = vec![Scaling { app: id(app), instances, expect: Expect::Any }];
    world.cluster.submit(Command::ScaleApps { apps, force: true })
}

fn set_secret(world: &mut World, path: &str, restart: bool) {
    let (path, sealed) = (PathId::parse(path).unwrap(), Ciphertext::new(vec![1]));
    world.cluster.submit(Command::SetSecret { path, sealed, restart, force: true }).unwrap();
    world.settle();
}

#[test]
fn adopts_newer_instances_and_starts_none() {
    let (mut world, snapshot) = with_rows();
    for spec in [stateless("/scaled", 1), stateless("/updated", 2)] {
        world.cluster.put(spec).unwrap();
    }
    world.settle();
    let (path, options) = (PathId::root(), LockOptions { reason: "freeze".into(), link: String::new(), for_ms: None });
    let lock = world.cluster.submit_as("ann", Command::Lock { path, options }).unwrap().lock.unwrap().id;
    let backup = world.cluster.state.clone();
    world.cluster.submit_as("ann", Command::Unlock { lock, broken: None }).unwrap();
    world.add_host();
    move_database(&mut world, &snapshot);
    for spec in
        [stateless("/new", 2), stateless("/scaled", 3), image(stateless("/updated", 2), "web:2"), database("/db2")]
    {
        world.cluster.put(spec).unwrap();
    }
    world.settle();
    let (lost, running) = (world.cluster.state.clone(), world.running());

    world.restore(backup);
    world.settle();
    assert_eq!((world.running(), world.read("/db")), (running, Some(vec![1, 3])));
    let state = &world.cluster.state;
    for app in lost.apps() {
        let adopted = state.app(&app.id).unwrap();
        assert_eq!((&adopted.current.spec, &adopted.instances), (&app.current.spec, &app.instances));
        assert_eq!((&adopted.reservations, &adopted.last_failure), (&app.reservations, &None));
    }
    for node in lost.nodes() {
        assert_eq!(state.node(node.id()).map(|it| (it.used, it.orphans.len())), Some((node.used, 0)));
    }
    assert_eq!(state.active_deployments().count(), 0);
    let replaced = state.reservations().filter_map(|it| it.retention());
    assert_eq!(replaced.map(Retention::expiry).collect::<Vec<_>>(), [None], "the old volume is kept");
}

#[test]
fn stopped_app_waits_for_the_volume_that_it_used_last() {
    let (mut world, snapshot) = with_rows();
    let backup = world.cluster.state.clone();
    move_database(&mut world, &snapshot);
    let (_, newer) = world.served_volume("/db").unwrap();
    scale(&mut world, "/db", 0).unwrap();
    world.settle();

    world.restore(backup);
    world.settle();
    assert_eq!((world.read("/db"), waiting(&world, "/db")), (None, data_missing(Remedy::RestoreVolume)));
    assert_eq!(world.cluster.app("/db").missing[0].id, newer);
    world.restore_volume(newer, "/db").unwrap();
    world.settle();
    assert_eq!(world.read("/db"), Some(vec![1, 3]));
}

#[test]
fn surplus_volume_of_a_scale_up_does_not_displace_the_running_instance() {
    let (mut world, _) = with_rows();
    let backup = world.cluster.state.clone();
    for instances in [2, 1] {
        scale(&mut world, "/db", instances).unwrap();
        world.settle();
    }
    let running = world.running();
    world.restore(backup);
    world.settle();
    assert_eq!((world.running(), world.read("/db")), (running, Some(vec![1, 2])));
}

#[test]
fn node_that_reports_late_ends_the_wait() {
    let (mut world, snapshot) = with_rows();
    let backup = world.cluster.state.clone();
    move_database(&mut world, &snapshot);
    let (host, _) = world.served_volume("/db").unwrap();
    world.cut_off(host);

    world.restore(backup);
    world.settle();
    assert_eq!((world.read("/db"), waiting(&world, "/db").0.as_str()), (None, "waiting: data missing"));
    world.hosts[host].is_reachable = true;
    world.settle();
    assert_eq!(world.read("/db"), Some(vec![1, 3]));
}

#[test]
fn late_orphan_does_not_undo_an_import_after_the_restore() {
    let (mut world, snapshot) = with_rows();
    let backup = world.cluster.state.clone();
    move_database(&mut world, &snapshot);
    let (host, _) = world.served_volume("/db").unwrap();
    world.cut_off(host);
    world.restore(backup);
    world.settle();
    world.import("/db", Some(&snapshot), false).unwrap();
    world.settle();
    world.write("/db", 4);

    world.hosts[host].is_reachable = true;
    world.settle();
    assert!(matches!(world.adopt("/db"), Err(Rejected::Unadoptable { .. })));
    assert_eq!(world.read("/db"), Some(vec![1, 4]));
}

#[test]
fn app_that_is_not_in_the_backup_does_not_start_empty() {
    let mut world = World::new(2);
    let backup = world.cluster.state.clone();
    world.cluster.put(database("/db")).unwrap();
    world.settle();
    scale(&mut world, "/db", 0).unwrap();
    world.settle();

    world.restore(backup);
    world.settle();
    world.cluster.put(database("/db")).unwrap();
    world.settle();
    assert_eq!((world.read("/db"), waiting(&world, "/db")), (None, data_missing(Remedy::RestoreVolume)));
}

#[test]
fn newer_app_keeps_a_route_that_a_removed_app_had() {
    let routed = |name: &str| {
        let mut spec = stateless(name, 1);
        spec.policy.add_labels([("EKIDEN_INGRESS_0_HOST", "shop.example")]);
        spec
    };
    let mut world = World::new(2);
    world.cluster.put(routed("/a")).unwrap();
    world.settle();
    let backup = world.cluster.state.clone();
    world.cluster.submit(Command::RemoveApp { app: id("/a"), force: false }).unwrap();
    world.settle();
    world.cluster.put(routed("/b")).unwrap();
    world.settle();
    let before = world.table.services[&id("/b")].routes.clone();

    world.restore(backup);
    world.settle();
    assert_eq!((before.len(), &world.table.services[&id("/b")].routes), (1, &before));
    assert_eq!(world.routed("/b").len(), 1);
}

#[test]
fn names_changed_secrets_and_starts_nothing_with_their_old_values() {
    let mut world = World::new(2);
    let with_secrets = |name: &str, paths: &[&str]| {
        let mut spec = stateless(name, 1);
        spec.run.secrets = paths.iter().map(|it| (it[1..].to_owned(), PathId::parse(it).unwrap())).collect();
        spec
    };
    for path in ["/rotated", "/same"] {
        set_secret(&mut world, path, false);
    }
    world.cluster.put(with_secrets("/web", &["/rotated", "/same"])).unwrap();
    world.settle();
    let backup = world.cluster.state.clone();
    set_secret(&mut world, "/rotated", true);
    set_secret(&mut world, "/added", false);
    world.cluster.put(with_secrets("/web", &["/rotated", "/same", "/added"])).unwrap();
    world.settle();
    let running = world.running();

    world.restore(backup);
    world.settle();
    let changed = |world: &World| world.cluster.state.changed_secrets().map(ToString::to_string).collect::<Vec<_>>();
    assert_eq!((changed(&world), world.running()), (vec!["/added".to_owned(), "/rotated".to_owned()], running));
    let restart = Command::RestartApp { app: id("/web"), force: false };
    assert!(matches!(world.cluster.submit(restart.clone()), Err(Rejected::SecretChanged { .. })));
    assert!(matches!(scale(&mut world, "/web", 2), Err(Rejected::SecretChanged { .. })));

    for path in ["/added", "/rotated"] {
        set_secret(&mut world, path, true);
    }
    assert!(changed(&world).is_empty());
    world.cluster.submit(restart).unwrap();
}
