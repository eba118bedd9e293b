//! Persistent volumes: which one a replacement gets, and what is retained, restored and destroyed.

use crate::support::*;
use cluster::state::format_version::FORMAT_VERSION;
use cluster::*;

const DAY_MS: u64 = 24 * 3_600_000;

/// The app `/db` with `n` instances and a volume of 100 MiB.
pub(crate) fn database(n: u32) -> AppSpec {
    let mut spec = upgrade(app("/db", n), 50, 0);
    let volume = PersistentVolume { container_path: "/data".to_owned(), size_mib: 100, mode: VolumeMode::Rw };
    spec.run.volumes = vec![Volume::Persistent(volume)];
    spec.policy.unreachable = Unreachable::Disabled;
    spec
}

/// A cluster at the current format version that runs [`database`].
pub(crate) fn with_database(nodes: usize, n: u32) -> Cluster {
    let mut cluster = Cluster::with_nodes(nodes);
    cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    scale(&mut cluster, n);
    cluster
}

/// The volumes of the instances of `/db`, oldest volume first.
pub(crate) fn in_use(cluster: &Cluster) -> Vec<InstanceId> {
    let instances = cluster.wanted("/db").into_iter().filter_map(|it| cluster.state.instance(it));
    let mut volumes: Vec<_> = instances.filter_map(|it| it.reservation).collect();
    volumes.sort();
    volumes
}

pub(crate) fn retained(cluster: &Cluster) -> Vec<InstanceId> {
    cluster.state.reservations().filter(|it| it.retention().is_some()).map(|it| it.id).collect()
}

pub(crate) fn reserved_mib(cluster: &Cluster) -> u64 {
    cluster.state.nodes().map(|it| it.used.disk_bytes).sum::<u64>() / MIB
}

pub(crate) fn change(cluster: &mut Cluster, change: VolumeChange) -> Result<Applied, Rejected> {
    cluster.submit(Command::ChangeVolumes { change })
}

pub(crate) fn restore(cluster: &mut Cluster, volumes: &[InstanceId]) -> Result<Applied, Rejected> {
    change(
        cluster,
        VolumeChange::Restore { volumes: volumes.to_vec(), app: id("/db"), replace: Vec::new(), force: false },
    )
}

fn scale(cluster: &mut Cluster, n: u32) -> Applied {
    let applied = cluster.put(database(n)).unwrap();
    cluster.settle();
    applied
}

fn remove_app(cluster: &mut Cluster) {
    cluster.submit(Command::RemoveApp { app: id("/db"), force: false }).unwrap();
    cluster.settle();
}

fn is_destroyed(cluster: &Cluster, volume: InstanceId) -> bool {
    cluster.state.reservation(volume).unwrap().pending_removal
}

pub(crate) fn assert_conflict(result: Result<Applied, Rejected>, text: &str) {
    let error = result.unwrap_err();
    assert!(
        matches!(&error, Rejected::VolumeConflict(_) | Rejected::InProgress(_)) && error.to_string().contains(text),
        "{error}"
    );
}

/// Every way in which the newest instance of `/db` is replaced.
fn replacements() -> [fn(&mut Cluster); 5] {
    [
        |it| drop(it.submit(Command::RestartApp { app: id("/db"), force: false }).unwrap()),
        |it| drop(it.put(image(it.app("/db").current.spec.clone(), &format!("db:{}", it.now))).unwrap()),
        |it| it.crash(*it.wanted("/db").last().unwrap()),
        |it| it.report(*it.wanted("/db").last().unwrap(), protocol::ObservedState::Removed),
        |it| {
            let instances = vec![*it.wanted("/db").last().unwrap()];
            it.submit(Command::Kill { instances, scale: false, force: false, wipe: false }).unwrap();
        },
    ]
}

fn replace(cluster: &mut Cluster, how: fn(&mut Cluster)) {
    how(cluster);
    cluster.settle();
    cluster.wait(60_000);
    cluster.settle();
}

#[test]
fn replacement_never_takes_a_spare_volume() {
    for (nodes, n) in [(1, 1), (3, 1), (1, 2), (3, 2)] {
        let mut cluster = with_database(nodes, n);
        let original = in_use(&cluster);
        scale(&mut cluster, n + 2);
        scale(&mut cluster, n);
        for (step, how) in replacements().repeat(2).into_iter().enumerate() {
            replace(&mut cluster, how);
            assert_eq!(in_use(&cluster), original, "{nodes} nodes, {n} instances, step {step}");
        }
    }
}

#[test]
fn scale_down_keeps_the_oldest_volume_after_any_replacement() {
    for how in replacements() {
        let mut cluster = with_database(2, 1);
        let original = in_use(&cluster);
        scale(&mut cluster, 3);
        let all = in_use(&cluster);
        replace(&mut cluster, how);
        for (n, expected) in [(1, &original[..]), (0, &[]), (1, &original), (2, &all[..2]), (0, &[]), (1, &original)] {
            scale(&mut cluster, n);
            assert_eq!(in_use(&cluster), expected, "{n} instances");
        }
        scale(&mut cluster, 3);
        assert_eq!(in_use(&cluster), all);
    }
}

#[test]
fn app_stays_on_the_volume_that_a_kill_with_scale_left() {
    let mut cluster = with_database(2, 2);
    let instances = vec![cluster.wanted("/db")[0]];
    cluster.submit(Command::Kill { instances, scale: true, force: false, wipe: false }).unwrap();
    cluster.settle();
    let left = in_use(&cluster);
    scale(&mut cluster, 0);
    scale(&mut cluster, 1);
    assert_eq!(in_use(&cluster), left);
}

#[test]
fn wiped_instance_starts_empty_although_a_spare_volume_exists() {
    let mut cluster = with_database(1, 2);
    let all = in_use(&cluster);
    scale(&mut cluster, 1);
    cluster.submit(Command::Kill { instances: cluster.wanted("/db"), scale: false, force: false, wipe: true }).unwrap();
    cluster.settle();
    assert!(!all.contains(&in_use(&cluster)[0]));
}

#[test]
fn upgrade_marks_existing_surplus_volumes_as_spare() {
    let mut cluster = Cluster::with_nodes(1);
    scale(&mut cluster, 2);
    scale(&mut cluster, 1);
    let original = in_use(&cluster);
    assert!(cluster.state.reservations().all(|it| it.is_active()), "older servers do not know roles");
    assert_eq!(restore(&mut cluster, &original), Err(Rejected::FormatNotEnabled));
    cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    replace(&mut cluster, replacements()[4]);
    assert_eq!(in_use(&cluster), original);
}

#[test]
fn scale_up_and_recreation_report_which_volumes_instances_get() {
    let mut cluster = with_database(1, 1);
    let scaled = |created, reused| vec![(id("/db"), VolumeNotice::ScaledUp { created, reused })];
    for (n, expected) in [(2, scaled(1, 0)), (1, vec![]), (3, scaled(1, 1)), (0, vec![]), (1, vec![])] {
        assert_eq!(scale(&mut cluster, n).volume_notices, expected, "{n} instances");
    }
    remove_app(&mut cluster);
    assert_eq!(scale(&mut cluster, 1).volume_notices, [(id("/db"), VolumeNotice::Retained)]);
}

#[test]
fn every_removal_retains_volumes_until_they_expire() {
    let removals: [fn(&Cluster) -> Command; 3] = [
        |_| Command::RemoveApp { app: id("/db"), force: true },
        |_| Command::RemoveGroup { group: PathId::root(), force: true },
        |it| Command::RollBack { deployment: it.app("/db").deployment.unwrap() },
    ];
    for removal in removals {
        let mut cluster = Cluster::with_nodes(1);
        cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
        cluster.put(database(1)).unwrap();
        cluster.run_agents(Health::Unknown);
        let volumes = in_use(&cluster);
        cluster.submit(removal(&cluster)).unwrap();
        cluster.settle();
        assert_eq!((retained(&cluster), reserved_mib(&cluster)), (volumes.clone(), 0));
        let early = Command::Execute { steps: vec![Step::ExpireVolume { volume: volumes[0] }] };
        assert_eq!(cluster.submit(early), Err(Rejected::NoChange));

        let mut cluster = Cluster::with_new_leader(cluster.state.indexed());
        cluster.wait(7 * DAY_MS - 1_000);
        assert_eq!(retained(&cluster), volumes);
        cluster.wait(1_000);
        assert!(is_destroyed(&cluster, volumes[0]));
        assert_conflict(restore(&mut cluster, &volumes), "being destroyed");
    }
}

#[test]
fn zero_retention_destroys_volumes_with_the_app() {
    let mut cluster = with_database(1, 1);
    let configure = Command::Configure { settings: Settings { volume_retention_ms: 0, ..settings() } };
    assert_eq!((configure.format_version(), Command::Configure { settings: settings() }.format_version()), (11, 1));
    cluster.submit(configure).unwrap();
    let volume = in_use(&cluster)[0];
    remove_app(&mut cluster);
    assert!(is_destroyed(&cluster, volume));
}

#[test]
fn restore_recreates_a_removed_app_with_its_spare_volumes() {
    let mut cluster = with_database(2, 2);
    let all = in_use(&cluster);
    scale(&mut cluster, 1);
    let before = in_use(&cluster);
    remove_app(&mut cluster);
    assert!(restore(&mut cluster, &all).unwrap().deployment.is_some());
    cluster.settle();
    assert_eq!((in_use(&cluster), reserved_mib(&cluster)), (before.clone(), 200));
    cluster.wait(30 * DAY_MS);
    scale(&mut cluster, 2);
    assert_eq!(in_use(&cluster), all);
}

#[test]
fn new_app_starts_empty_and_restore_swaps_its_volume() {
    let mut cluster = with_database(2, 1);
    let old = in_use(&cluster);
    remove_app(&mut cluster);
    scale(&mut cluster, 1);
    let new = in_use(&cluster);
    assert_ne!(new, old);
    restore(&mut cluster, &old).unwrap();
    cluster.settle();
    assert_eq!((in_use(&cluster), retained(&cluster), reserved_mib(&cluster)), (old.clone(), new, 100));
    assert_conflict(restore(&mut cluster, &old), "already has it");
}

#[test]
fn restore_rejects_what_would_not_work_and_changes_nothing() {
    let mut cluster = with_database(1, 1);
    let old = in_use(&cluster);
    remove_app(&mut cluster);
    cluster.put(app("/db", 1)).unwrap();
    cluster.settle();
    assert_conflict(restore(&mut cluster, &old), "no such persistent volume");
    remove_app(&mut cluster);

    let mut large = database(1);
    large.id = id("/large");
    large.run.resources.disk_bytes = 99_850 * MIB;
    cluster.put(large).unwrap();
    cluster.settle();
    assert_conflict(restore(&mut cluster, &old), "needs 100 MiB");
    assert_eq!(cluster.summary("/db"), "gone");
    cluster.submit(Command::RemoveApp { app: id("/large"), force: false }).unwrap();
    cluster.settle();

    scale(&mut cluster, 2);
    let new = in_use(&cluster);
    assert_conflict(restore(&mut cluster, &old), "--replace");
    change(
        &mut cluster,
        VolumeChange::Restore { volumes: old.clone(), app: id("/db"), replace: vec![new[0]], force: false },
    )
    .unwrap();
    cluster.settle();
    assert_eq!(in_use(&cluster), [old[0], new[1]]);
    cluster.submit(Command::MarkLost { node: NodeId::new("n1") }).unwrap();
    assert_conflict(restore(&mut cluster, &new[..1]), "is lost");
}

#[test]
fn rollback_of_a_removal_returns_the_volumes() {
    let mut cluster = with_database(1, 1);
    let volumes = in_use(&cluster);
    let update = GroupUpdate { id: PathId::root(), apps: Some(vec![app("/web", 1)]), groups: None, dependencies: None };
    let deployment =
        cluster.submit(Command::PutGroup { update, absent: false, force: false }).unwrap().deployment.unwrap();
    cluster.run_agents(Health::Unknown);
    assert_eq!(retained(&cluster), volumes);
    cluster.submit(Command::RollBack { deployment }).unwrap();
    cluster.settle();
    assert_eq!(in_use(&cluster), volumes);
}

#[test]
fn remove_destroys_only_volumes_that_no_instance_needs() {
    let mut cluster = with_database(1, 2);
    let all = in_use(&cluster);
    scale(&mut cluster, 1);
    let remove = |cluster: &mut Cluster, volume| change(cluster, VolumeChange::Remove { volume });
    assert_conflict(remove(&mut cluster, all[0]), "in use");
    remove(&mut cluster, all[1]).unwrap();
    cluster.submit(Command::RemoveApp { app: id("/db"), force: false }).unwrap();
    remove(&mut cluster, all[0]).unwrap();
    cluster.settle();
    assert!(all.iter().all(|it| is_destroyed(&cluster, *it)));
    assert_eq!(remove(&mut cluster, InstanceId::FIRST), Err(Rejected::NoVolume { volume: InstanceId::FIRST }));
}

#[test]
fn end_of_an_environment_destroys_its_volumes_only() {
    let mut cluster = with_database(1, 0);
    let named = |name: &str| AppSpec { id: id(name), ..database(1) };
    let remove = |cluster: &mut Cluster, name: &str| {
        cluster.settle();
        cluster.submit(Command::RemoveApp { app: id(name), force: false }).unwrap();
        cluster.settle();
    };
    cluster.put(named("/pr/earlier")).unwrap();
    remove(&mut cluster, "/pr/earlier");
    let earlier = retained(&cluster);
    let path = PathId::parse("/pr").unwrap();
    let apps = vec![(named("/pr/a"), Expect::Any), (named("/pr/b"), Expect::Any)];
    let request = Box::new(DeployCommand {
        apps,
        force: false,
        once: None,
        options: DeploymentOptions::default(),
        passwords: Vec::new(),
    });
    cluster
        .submit(Command::PutEnvironment { path: path.clone(), options: EnvironmentOptions::default(), request })
        .unwrap();
    remove(&mut cluster, "/pr/a");
    assert_eq!(retained(&cluster).len(), 2);
    cluster.submit(Command::EndEnvironment { path }).unwrap();
    cluster.settle();
    assert_eq!(retained(&cluster), earlier);
}
