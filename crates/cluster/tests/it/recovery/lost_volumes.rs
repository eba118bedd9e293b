//! An app waits for its data after a node is removed, and after it is resized or renamed.

use super::hosts::{World, database, stateless, with_rows};
use crate::support::{id, image};
use cluster::recovery::{self, Remedy};
use cluster::scheduling::status;
use cluster::*;

/// Returns the status of an app, and the remedy for its first missing volume.
pub(super) fn waiting(world: &World, app: &str) -> (String, Option<Remedy>) {
    let (state, app) = (&world.cluster.state, world.cluster.app(app));
    let status = status::of(state, app, state.moment());
    let remedy = recovery::losses(state, app).first().map(|loss| recovery::remedy(state, app, *loss));
    (format!("{}: {}", status.word.name(), status.reason), remedy)
}

pub(super) fn data_missing(remedy: Remedy) -> (String, Option<Remedy>) {
    ("waiting: data missing".to_owned(), Some(remedy))
}

/// Powers off the host of `/db` and removes its node.
fn lose_host(world: &mut World) -> usize {
    let (host, _) = world.served_volume("/db").unwrap();
    world.cut_off(host);
    world.crash_containers(host);
    world.remove_node(host).unwrap();
    world.settle();
    host
}

fn remove(world: &mut World, app: &str) {
    world.cluster.submit(Command::RemoveApp { app: id(app), force: true }).unwrap();
    world.settle();
}

fn labelled(mut spec: AppSpec, name: &str, value: &str) -> AppSpec {
    spec.policy.add_labels([(name, value)]);
    spec
}

fn resized(mut spec: AppSpec) -> AppSpec {
    spec.run.volumes = vec![Volume::Persistent(PersistentVolume {
        container_path: "/data".into(),
        size_mib: 500,
        mode: VolumeMode::Rw,
    })];
    spec
}

#[test]
fn waits_after_node_removal_until_an_import() {
    let (mut world, snapshot) = with_rows();
    lose_host(&mut world);
    assert_eq!((world.read("/db"), waiting(&world, "/db")), (None, data_missing(Remedy::Import)));

    // Neither a restart, an update nor scaling gives it an empty volume.
    let spec = AppSpec { instances: 2, ..image(database("/db"), "db:2") };
    for spec in [spec, database("/db")] {
        world.cluster.submit(Command::PutApps { apps: vec![(spec, Expect::Any)], force: true }).unwrap();
        world.settle();
        assert!(world.running().is_empty());
    }

    world.import("/db", Some(&snapshot), false).unwrap();
    world.cluster.submit(Command::ChangeVolumes { change: VolumeChange::CancelImport { app: id("/db") } }).unwrap();
    world.settle();
    assert_eq!(waiting(&world, "/db"), data_missing(Remedy::Import), "an import that did not succeed ends no wait");

    world.import("/db", Some(&snapshot), false).unwrap();
    world.settle();
    assert_eq!((world.read("/db"), waiting(&world, "/db").1), (Some(vec![1]), None));
}

#[test]
fn clear_and_wipe_start_empty() {
    let (mut world, _) = with_rows();
    lose_host(&mut world);
    world.import("/db", None, false).unwrap();
    world.settle();
    assert_eq!(world.read("/db"), Some(vec![]));

    world.write("/db", 3);
    let instances = world.cluster.wanted("/db");
    world.cluster.submit(Command::Kill { instances, scale: false, force: false, wipe: true }).unwrap();
    world.settle();
    assert_eq!(world.read("/db"), Some(vec![]));
}

#[test]
fn removed_node_brings_its_volume_back() {
    let (mut world, _) = with_rows();
    let host = lose_host(&mut world);
    world.hosts[host].is_reachable = true;
    world.settle();
    // The agent has restarted its instance while it had no server.
    assert!(matches!(waiting(&world, "/db").1, Some(Remedy::AdoptOrphan(_))));
    world.adopt("/db").unwrap();
    world.settle();
    assert_eq!(world.read("/db"), Some(vec![1, 2]));
}

#[test]
fn node_that_returns_after_an_import_offers_its_newer_volume() {
    let (mut world, snapshot) = with_rows();
    let (host, volume) = world.served_volume("/db").unwrap();
    world.cut_off(host);
    world.revoke(host);
    world.crash_containers(host);
    world.remove_node(host).unwrap();
    world.import("/db", Some(&snapshot), false).unwrap();
    world.settle();
    world.hosts[host].is_reachable = true;
    world.settle();
    assert_eq!((world.read("/db"), world.running().len()), (Some(vec![1]), 1));
    let retention = world.cluster.state.reservation(volume).unwrap().retention().unwrap();
    assert_eq!((retention.reason, retention.expiry()), (RetentionReason::NodeRejoined, None));
    world.restore_volume(volume, "/db").unwrap();
    world.settle();
    assert_eq!(world.read("/db"), Some(vec![1, 2]));
}

#[test]
fn emptied_disk_is_not_an_empty_database() {
    let (mut world, snapshot) = with_rows();
    let (host, _) = world.served_volume("/db").unwrap();
    world.hosts[host].disk.clear();
    world.crash_containers(host);
    world.settle();
    assert_eq!((world.read("/db"), waiting(&world, "/db").1), (None, Some(Remedy::Import)));
    world.import("/db", Some(&snapshot), false).unwrap();
    world.settle();
    assert_eq!(world.read("/db"), Some(vec![1]));
}

#[test]
fn volume_deleted_under_a_running_app_is_reported_until_it_is_back_or_replaced() {
    let (mut world, snapshot) = with_rows();
    let (host, _) = world.served_volume("/db").unwrap();
    let (running, healthy) = (world.running(), waiting(&world, "/db"));
    let lost = ("degraded: data missing".to_owned(), Some(Remedy::Import));
    let disk = std::mem::take(&mut world.hosts[host].disk);
    world.settle();
    assert_eq!((&waiting(&world, "/db"), &world.running()), (&lost, &running));

    world.hosts[host].disk = disk;
    world.settle();
    assert_eq!((&waiting(&world, "/db"), &world.running()), (&healthy, &running));

    world.hosts[host].disk.clear();
    world.settle();
    world.import("/db", Some(&snapshot), false).unwrap();
    world.cluster.submit(Command::ChangeVolumes { change: VolumeChange::CancelImport { app: id("/db") } }).unwrap();
    assert_eq!(waiting(&world, "/db").1, Some(Remedy::Import), "the previous data is still lost");
    world.settle();
    world.import("/db", Some(&snapshot), false).unwrap();
    world.settle();
    assert_eq!((world.read("/db"), waiting(&world, "/db")), (Some(vec![1]), healthy));
}

#[test]
fn import_of_one_volume_leaves_the_other_instances_alone() {
    let (mut world, snapshot) = with_rows();
    world.cluster.put(AppSpec { instances: 2, ..database("/db") }).unwrap();
    world.settle();
    let (_, lost) = world.served_volume("/db").unwrap();
    lose_host(&mut world);
    let survivor = world.routed("/db");
    assert_eq!(survivor.len(), 1);

    let (source, options) = (
        Some(ImportSource { requested: snapshot.id(), taken: snapshot.taken }),
        ImportOptions { volume: Some(lost), force: false },
    );
    world
        .cluster
        .submit(Command::ChangeVolumes { change: VolumeChange::Import { app: id("/db"), source, options } })
        .unwrap();
    world.settle();
    let now = world.routed("/db");
    assert!(now.len() == 2 && now.contains(&survivor[0]) && world.cluster.app("/db").missing.is_empty(), "{now:?}");
}

#[test]
fn import_beside_an_unreachable_instance_needs_force() {
    let (mut world, snapshot) = with_rows();
    world.cut_off(world.served_volume("/db").unwrap().0);
    for source in [Some(&snapshot), None] {
        assert!(matches!(world.import("/db", source, false), Err(Rejected::WriterMayRun { .. })));
    }
    world.import("/db", Some(&snapshot), true).unwrap();
    world.settle();
    assert_eq!(world.read("/db"), Some(vec![1]));
}

#[test]
fn resized_app_waits_for_its_retained_volume() {
    let (mut world, _) = with_rows();
    let (_, volume) = world.served_volume("/db").unwrap();
    remove(&mut world, "/db");
    world.cluster.put(resized(database("/db"))).unwrap();
    // The volume outlives its retention while the app waits for it.
    world.cluster.wait(30 * 24 * 3_600_000);
    world.settle();
    assert_eq!((world.read("/db"), waiting(&world, "/db")), (None, data_missing(Remedy::RestoreVolume)));
    world.restore_volume(volume, "/db").unwrap();
    world.settle();
    assert_eq!(world.read("/db"), Some(vec![1, 2]));
}

#[test]
fn recreated_app_starts_empty_if_unchanged_or_from_the_snapshot_that_it_names() {
    let (mut world, snapshot) = with_rows();
    remove(&mut world, "/db");
    world.cluster.put(database("/db")).unwrap();
    world.settle();
    assert_eq!(world.read("/db"), Some(vec![]));

    remove(&mut world, "/db");
    world.cluster.put(labelled(resized(database("/db")), "EKIDEN_DATA", &snapshot.id().to_string())).unwrap();
    world.settle();
    assert_eq!(world.read("/db"), Some(vec![1]));
}

#[test]
fn app_that_takes_over_a_route_or_a_place_in_a_group_waits() {
    let routed = |name: &str| labelled(database(name), "EKIDEN_INGRESS_0_HOST", "git.example");
    for is_by_route in [true, false] {
        let mut world = World::new(2);
        world.cluster.put(if is_by_route { routed("/g/old") } else { database("/g/old") }).unwrap();
        world.settle();
        world.write("/g/old", 1);
        let (_, volume) = world.served_volume("/g/old").unwrap();
        if is_by_route {
            remove(&mut world, "/g/old");
            world.cluster.put(routed("/g/new")).unwrap();
        } else {
            let (id, apps) = (PathId::parse("/g").unwrap(), Some(vec![database("/g/new")]));
            let update = GroupUpdate { id, apps, groups: None, dependencies: None };
            world.cluster.submit(Command::PutGroup { update, absent: false, force: false }).unwrap();
        }
        world.settle();
        assert_eq!(waiting(&world, "/g/new"), data_missing(Remedy::RestoreVolume));
        world.restore_volume(volume, "/g/new").unwrap();
        world.settle();
        assert_eq!(world.read("/g/new"), Some(vec![1]));
    }
}

#[test]
fn renamed_service_takes_the_volume_of_the_old_one() {
    let service = |name: &str, kind: &str| labelled(database(name), "EKIDEN_BACKING_SERVICE", kind);
    let deploy = |world: &mut World, name: &str, kind: &str| {
        let mut web = stateless("/web", 1);
        web.policy.dependencies = vec![PathId::parse(name).unwrap()];
        let apps = vec![(service(name, kind), Expect::Any), (web, Expect::Any)];
        world.cluster.submit(Command::PutApps { apps, force: true }).unwrap();
        world.settle();
    };
    let mut world = World::new(2);
    deploy(&mut world, "/db", "postgres:17");
    world.write("/db", 1);
    let (_, volume) = world.served_volume("/db").unwrap();

    deploy(&mut world, "/pg", "postgres:17");
    assert_eq!((world.read("/db"), waiting(&world, "/pg")), (Some(vec![1]), data_missing(Remedy::RestoreVolume)));
    world.restore_volume(volume, "/pg").unwrap();
    world.settle();
    assert_eq!((world.read("/pg"), world.read("/db")), (Some(vec![1]), None));
    assert_eq!(waiting(&world, "/db"), data_missing(Remedy::RemoveApp));

    deploy(&mut world, "/next", "postgres:18");
    assert_eq!(waiting(&world, "/next"), data_missing(Remedy::CopyFrom(id("/pg"))));
    deploy(&mut world, "/cache", "redis:8");
    assert_eq!(world.read("/cache"), Some(vec![]), "a service of another type is not a rename");
}

#[test]
fn service_never_gets_a_second_instance() {
    let service = labelled(database("/shop/db"), "EKIDEN_BACKING_SERVICE", "postgres:17");
    let mut world = World::new(2);
    world.cluster.put(service.clone()).unwrap();
    world.cluster.put(stateless("/shop/web", 1)).unwrap();
    world.settle();
    let scale = Command::ScaleApps {
        apps: vec![Scaling { app: id("/shop/db"), instances: 2, expect: Expect::Any }],
        force: true,
    };
    let put = |spec| Command::PutApps { apps: vec![(spec, Expect::Any)], force: true };
    let autoscaled = labelled(labelled(service.clone(), "EKIDEN_AUTOSCALE_MAX", "3"), "EKIDEN_AUTOSCALE_CPU", "50");
    for command in [scale, put(AppSpec { instances: 2, ..service }), put(autoscaled)] {
        assert_eq!(world.cluster.submit(command), Err(Rejected::ServiceInstances { app: id("/shop/db") }));
    }
    let group = PathId::parse("/shop").unwrap();
    world.cluster.submit(Command::ScaleGroup { group, factor_ppm: 2_000_000, force: false }).unwrap();
    world.settle();
    assert_eq!((world.routed("/shop/db").len(), world.routed("/shop/web").len()), (1, 2));
}
