//! Volumes that hold data can be resized and added.

use crate::storage::volumes::{assert_conflict, database, in_use, reserved_mib, with_database};
use cluster::*;

fn with_volumes(volumes: &[(&str, u64)]) -> AppSpec {
    let mut spec = database(2);
    let volume = |&(path, size_mib): &(&str, u64)| {
        Volume::Persistent(PersistentVolume { container_path: path.to_owned(), size_mib, mode: VolumeMode::Rw })
    };
    spec.run.volumes = volumes.iter().map(volume).collect();
    spec
}

#[test]
fn app_keeps_its_volumes_and_reserves_their_new_size() {
    let mut cluster = with_database(1, 2);
    let volumes = in_use(&cluster);
    for (wanted, reserved) in [(&[("/data", 300)][..], 600), (&[("/logs", 20), ("/data", 50)], 140)] {
        cluster.put(with_volumes(wanted)).unwrap();
        cluster.settle();
        assert_eq!(
            (in_use(&cluster), reserved_mib(&cluster), cluster.is_deploying()),
            (volumes.clone(), reserved, false)
        );
    }
}

#[test]
fn change_that_leaves_data_behind_or_does_not_fit_is_rejected() {
    let mut cluster = with_database(1, 2);
    for wanted in [&[][..], &[("/renamed", 100)]] {
        assert!(matches!(cluster.put(with_volumes(wanted)), Err(Rejected::DropsVolume { .. })), "{wanted:?}");
    }
    assert_conflict(cluster.put(with_volumes(&[("/data", 60_000)])), "ekiden volume move /db");
    assert_eq!(reserved_mib(&cluster), 200);
}

#[test]
fn rollback_of_a_failing_deployment_returns_to_the_old_size() {
    let mut cluster = with_database(1, 2);
    let volumes = in_use(&cluster);
    let deployment = cluster.put(with_volumes(&[("/data", 300), ("/logs", 20)])).unwrap().deployment.unwrap();
    cluster.submit(Command::RollBack { deployment }).unwrap();
    cluster.settle();
    assert_eq!((in_use(&cluster), reserved_mib(&cluster)), (volumes, 200));
}

#[test]
fn rollback_passes_an_added_volume_and_keeps_its_data() {
    for before in [&[][..], &[("/data", 100)]] {
        let mut cluster = with_database(1, 0);
        cluster.put(with_volumes(before)).unwrap();
        cluster.settle();
        let (app, version) = (cluster.app("/db").id.clone(), cluster.app("/db").current.version);
        let added = with_volumes(&[("/data", 100), ("/logs", 20)]);
        cluster.put(added.clone()).unwrap();
        cluster.settle();
        let volumes = in_use(&cluster);

        cluster.submit(Command::RestoreApp { app, version, pin: None, force: false }).unwrap();
        cluster.settle();
        assert_eq!(cluster.app("/db").current.spec.persistent_volumes().count(), before.len());
        assert_eq!((cluster.wanted("/db").len(), cluster.is_deploying()), (2, false));

        cluster.put(added).unwrap();
        cluster.settle();
        assert_eq!((in_use(&cluster), reserved_mib(&cluster)), (volumes, 240));
    }
}
