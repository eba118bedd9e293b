//! A cluster is rebuilt on new hosts after all of its own are lost.

use super::hosts::{World, database, stateless, with_rows};
use super::lost_volumes::{data_missing, waiting};
use cluster::rebuilt::{self, DataSource, Purpose};
use cluster::recovery::{self, BackupSearch, Remedy};
use cluster::*;
use model::protocol::{DataResponse, DataState};

fn source(world: &World, app: &str, listing: &Result<Vec<DataResponse>, String>) -> Option<DataSource> {
    let (state, app) = (&world.cluster.state, world.cluster.app(app));
    let mut search = BackupSearch::default();
    for host in &world.hosts {
        search.record(&host.name, listing.clone());
    }
    let backup = recovery::last_good_backup(state, app, recovery::losses(state, app)[0], &search.usable);
    rebuilt::data_source(state, app, &app.missing[0], backup, &search)
}

#[test]
fn apps_start_on_new_hosts_and_a_database_waits_for_its_backup() {
    let (mut world, snapshot) = with_rows();
    world.cluster.put(stateless("/web", 2)).unwrap();
    world.settle();
    let old_id = world.cluster.state.cluster();
    // The second loss comes before the first restore has finished.
    for _ in 0..2 {
        world.rebuild(2, Purpose::Production);
        assert_eq!((world.routed("/web").len(), world.read("/db")), (2, None));
        assert_eq!(waiting(&world, "/db"), data_missing(Remedy::Import));
    }
    assert!(world.cluster.state.cluster() != old_id && world.cluster.state.has_had_id(old_id));

    let mut of_earlier_volume = snapshot.clone();
    of_earlier_volume.origin = SnapshotOrigin { cluster: Some(old_id), ..SnapshotOrigin::default() };
    let listed = |snapshot| Ok(vec![DataResponse::Snapshot(snapshot, DataState::Kept)]);
    assert_eq!(source(&world, "/db", &listed(of_earlier_volume.clone())), Some(DataSource::Backup));
    of_earlier_volume.origin.cluster = Some(ClusterId(999));
    assert_eq!(source(&world, "/db", &listed(of_earlier_volume)), Some(DataSource::Empty));

    world.import("/db", Some(&snapshot), false).unwrap();
    world.settle();
    assert_eq!(world.read("/db"), Some(vec![1]));
}

#[test]
fn only_an_app_that_never_asked_for_backups_starts_empty_and_only_after_a_complete_search() {
    let (mut world, _) = with_rows();
    let mut scheduled = database("/scheduled");
    scheduled.policy.add_labels([("EKIDEN_BACKUP_SCHEDULE", "@daily")]);
    world.cluster.put(scheduled).unwrap();
    world.settle();
    world.rebuild(1, Purpose::Production);
    assert_eq!(source(&world, "/db", &Ok(Vec::new())), Some(DataSource::Empty));
    assert_eq!(source(&world, "/scheduled", &Ok(Vec::new())), Some(DataSource::Lacking));
    assert_eq!(source(&world, "/db", &Err("timed out".to_owned())), Some(DataSource::Unknown));
}

#[test]
fn an_app_whose_only_snapshot_is_damaged_does_not_start_empty() {
    let (mut world, snapshot) = with_rows();
    world.rebuild(1, Purpose::Production);
    let mut failed = snapshot.clone();
    let outcome = VerificationOutcome::Failed("no such role".to_owned());
    failed.verification = Some(Box::new(Verification {
        started: snapshot.taken,
        duration_ms: 1,
        node: world.hosts[0].name.clone(),
        outcome,
    }));
    for (snapshot, state) in [(snapshot, DataState::Broken("a part is missing".to_owned())), (failed, DataState::Kept)]
    {
        let listing = Ok(vec![DataResponse::Snapshot(snapshot, state)]);
        assert_eq!(source(&world, "/db", &listing), Some(DataSource::Lacking));
    }
}

#[test]
fn a_drill_runs_one_instance_of_each_app_and_nothing_that_reaches_outside() {
    let (mut world, snapshot) = with_rows();
    let (mut job, mut on_host, mut mounting) = (stateless("/job", 1), stateless("/host", 1), stateless("/nfs", 1));
    job.policy.add_labels([("EKIDEN_JOB", "true")]);
    on_host.run.network = Network::Host;
    let volume = HostVolume { container_path: "/in".into(), host_path: "/mnt/nfs".into(), mode: VolumeMode::Rw };
    mounting.run.volumes = vec![Volume::Host(volume)];
    for spec in [stateless("/web", 3), job, on_host, mounting] {
        world.cluster.put(spec).unwrap();
    }
    world.settle();
    assert!(world.cluster.app("/job").is_job());

    world.rebuild(1, Purpose::Drill);
    world.import("/db", Some(&snapshot), false).unwrap();
    world.settle();
    let mut running: Vec<&str> = world.cluster.state.instances().map(|instance| instance.app.as_str()).collect();
    running.sort_unstable();
    assert_eq!((running, world.read("/db")), (vec!["/db", "/web"], Some(vec![1])));
}
