//! Imports: the old volumes stay until the app is healthy on the new ones.

use crate::storage::volumes::{change, database, in_use, reserved_mib, restore, retained, with_database};
use crate::support::*;
use cluster::*;
use model::protocol::ObservedState;

const SNAPSHOT: &str = "/nightly@1970-01-01T00:00:00.005Z";

fn start(cluster: &mut Cluster) -> Result<Applied, Rejected> {
    let source = Some(ImportSource { requested: "/nightly".parse().unwrap(), taken: Timestamp(5) });
    let options = ImportOptions { volume: None, force: true };
    let started = change(cluster, VolumeChange::Import { app: id("/db"), source, options });
    cluster.remove_stopped();
    started
}

fn outcome(cluster: &Cluster) -> Option<ImportOutcome> {
    cluster.app("/db").import.as_ref().unwrap().outcome.clone()
}

/// Returns the snapshot that the newest instance is assigned to load.
fn assigned_snapshot(cluster: &Cluster) -> Option<String> {
    let instance = cluster.state.instance(*cluster.wanted("/db").last().unwrap()).unwrap();
    cluster.state.assignment(instance).spec.unwrap().policy.marathon_label("EKIDEN_DATA").map(str::to_owned)
}

fn running(health: Health) -> ObservedState {
    ObservedState::Running { ip: None, health, checks: Vec::new(), readiness: Readiness::default() }
}

fn ended(kind: TerminationKind) -> ObservedState {
    ObservedState::Ended(Termination {
        kind,
        exit_code: None,
        message: "restore command exited with code 1".to_owned(),
    })
}

#[test]
fn import_swaps_volumes_when_the_new_instance_is_healthy() {
    let mut cluster = with_database(3, 1);
    let (old, version) = (in_use(&cluster), cluster.app("/db").current.version);
    start(&mut cluster).unwrap();
    let new = in_use(&cluster);
    let node = |it: &[InstanceId]| cluster.state.reservation(it[0]).unwrap().node.clone();
    assert!(new != old && node(&new) == node(&old));
    assert_eq!(assigned_snapshot(&cluster).as_deref(), Some(SNAPSHOT));
    assert!(matches!(start(&mut cluster), Err(Rejected::InProgress(_))));
    assert!(matches!(change(&mut cluster, VolumeChange::Remove { volume: old[0] }), Err(Rejected::InProgress(_))));

    cluster.run_agents(Health::Unknown);
    assert_eq!((outcome(&cluster), retained(&cluster)), (None, vec![]));
    cluster.report(cluster.wanted("/db")[0], running(Health::Healthy));
    assert_eq!(outcome(&cluster), Some(ImportOutcome::Succeeded));
    assert_eq!((in_use(&cluster), retained(&cluster), reserved_mib(&cluster)), (new, old.clone(), 100));
    assert_eq!((cluster.app("/db").current.version, assigned_snapshot(&cluster)), (version, None));
    assert_eq!(cluster.app("/db").initial_snapshot().unwrap().to_string(), "/nightly@latest");

    restore(&mut cluster, &old).unwrap();
    cluster.settle();
    assert_eq!(in_use(&cluster), old);
}

#[test]
fn every_failure_returns_the_app_to_its_old_volumes() {
    // Each failure, with the text of its error and the number of new volumes that may have been written to.
    type Failure = (fn(&mut Cluster, InstanceId), &'static str, usize);
    let failures: [Failure; 5] = [
        (|it, new| it.report(new, ended(TerminationKind::NotStarted)), "exited with code 1", 0),
        (|it, new| it.report(new, ended(TerminationKind::Failed)), "exited with code 1", 1),
        (|it, new| it.report(new, ObservedState::Removed), "container was removed outside Ekiden", 1),
        (|it, new| it.report(new, running(Health::Failed)), "health checks", 1),
        (|it, _| it.wait(300_000), "did not start in time", 1),
    ];
    for (n, (fail, text, written)) in [1, 2].into_iter().flat_map(|n| failures.map(|it| (n, it))) {
        let mut cluster = with_database(2, n);
        let old = in_use(&cluster);
        start(&mut cluster).unwrap();
        let new = cluster.wanted("/db");
        if n == 2 {
            cluster.report(new[1], running(Health::Healthy));
        }
        fail(&mut cluster, new[0]);
        assert!(matches!(outcome(&cluster), Some(ImportOutcome::Failed(why)) if why.contains(text)), "{text}");
        cluster.settle();
        assert_eq!((in_use(&cluster), reserved_mib(&cluster)), (old, u64::from(n) * 100), "{text}");
        assert_eq!(retained(&cluster).len(), written + n as usize - 1, "{text}");
        assert_eq!((assigned_snapshot(&cluster), cluster.app("/db").initial_snapshot()), (None, None));
    }
}

#[test]
fn import_survives_a_redeploy_and_a_leader_change() {
    let mut cluster = with_database(1, 1);
    let old = in_use(&cluster);
    start(&mut cluster).unwrap();
    let first = cluster.wanted("/db")[0];
    cluster.put(image(database(1), "db:2")).unwrap();
    let mut cluster = Cluster::with_new_leader(cluster.state.indexed());
    for instance in cluster.app("/db").instances.clone() {
        cluster.report(instance, ObservedState::Removed);
    }
    assert_ne!(cluster.wanted("/db"), [first]);
    assert_eq!((outcome(&cluster), assigned_snapshot(&cluster).as_deref()), (None, Some(SNAPSHOT)));
    cluster.settle();
    assert_eq!((outcome(&cluster), retained(&cluster)), (Some(ImportOutcome::Succeeded), old));
}

#[test]
fn import_into_a_stopped_app_waits_for_its_start() {
    let mut cluster = with_database(1, 1);
    cluster.put(database(0)).unwrap();
    cluster.settle();
    start(&mut cluster).unwrap();
    assert_eq!(outcome(&cluster), None);
    cluster.put(database(1)).unwrap();
    assert_eq!(assigned_snapshot(&cluster).as_deref(), Some(SNAPSHOT));
    cluster.settle();
    assert_eq!(outcome(&cluster), Some(ImportOutcome::Succeeded));
}

#[test]
fn import_leaves_a_lost_node() {
    let mut cluster = with_database(2, 1);
    let old = in_use(&cluster);
    let node = cluster.state.reservation(old[0]).unwrap().node.clone();
    cluster.submit(Command::MarkLost { node }).unwrap();
    start(&mut cluster).unwrap();
    cluster.settle();
    assert_eq!((outcome(&cluster), retained(&cluster)), (Some(ImportOutcome::Succeeded), old));
    assert_eq!(reserved_mib(&cluster), 100);
}

#[test]
fn clear_ignores_the_snapshot_in_the_definition() {
    let mut cluster = with_database(1, 0);
    let mut spec = database(1);
    spec.policy.add_labels([("EKIDEN_DATA", "/seed")]);
    cluster.put(spec).unwrap();
    cluster.settle();
    assert!(cluster.app("/db").initial_snapshot().is_some());
    change(&mut cluster, VolumeChange::Import { app: id("/db"), source: None, options: ImportOptions::default() })
        .unwrap();
    assert_eq!(cluster.wanted("/db"), [], "the old instance stops first");
    cluster.remove_stopped();
    assert_eq!(assigned_snapshot(&cluster), None);
    cluster.settle();
    assert_eq!((outcome(&cluster), cluster.app("/db").initial_snapshot()), (Some(ImportOutcome::Succeeded), None));
}

#[test]
fn cancel_and_removal_keep_the_old_volume() {
    let mut cluster = with_database(1, 1);
    let old = in_use(&cluster);
    start(&mut cluster).unwrap();
    change(&mut cluster, VolumeChange::CancelImport { app: id("/db") }).unwrap();
    cluster.settle();
    assert_eq!((outcome(&cluster), in_use(&cluster)), (Some(ImportOutcome::Cancelled), old.clone()));

    start(&mut cluster).unwrap();
    cluster.submit(Command::RemoveApp { app: id("/db"), force: false }).unwrap();
    cluster.settle();
    let retention = cluster.state.reservation(old[0]).unwrap().retention().unwrap();
    assert_eq!((retention.reason, reserved_mib(&cluster)), (RetentionReason::AppRemoved, 0));
}

#[test]
fn lock_of_another_user_blocks_volume_changes() {
    let mut cluster = with_database(1, 1);
    let options = LockOptions { reason: "audit".to_owned(), link: String::new(), for_ms: None };
    cluster.submit_as("ada", Command::Lock { path: PathId::parse("/db").unwrap(), options }).unwrap();
    let volume = in_use(&cluster)[0];
    for change in [
        VolumeChange::Import { app: id("/db"), source: None, options: ImportOptions::default() },
        VolumeChange::CancelImport { app: id("/db") },
        VolumeChange::Remove { volume },
        VolumeChange::Restore { volumes: vec![volume], app: id("/db"), replace: Vec::new(), force: false },
    ] {
        assert!(matches!(cluster.submit_as("bob", Command::ChangeVolumes { change }), Err(Rejected::LockConflict(_))));
    }
}
