//! The task that writes scheduled backups of the cluster state.

use crate::testing::FakeControlPlane;
use background::cluster_backups::{Backups, ClusterBackupTask, Schedule};
use background::runner::Task as _;
use control::snapshot;
use std::fs;
use std::sync::Arc;
use std::time::Duration;

#[tokio::test]
async fn reports_missing_backup_directory_without_creating_it_and_retries() {
    let parent = tempfile::tempdir().unwrap();
    let directory = parent.path().join("backups");
    let schedule = Schedule {
        interval: Duration::from_hours(1),
        directory: Some(directory.clone()),
        bucket: None,
        retain: 2,
        post_command: ["cp", "{file}", "{file}.copy"].map(str::to_owned).to_vec(),
    };
    let fake = FakeControlPlane::new();
    let backups = Backups::new(schedule, "ekiden", &prometheus::Registry::new()).unwrap();
    let mut task = ClusterBackupTask::new(Arc::new(fake.clone()), backups.clone());
    task.run().await;
    assert!(backups.state().problem.is_some() && backups.state().last.is_none() && !directory.exists());

    fs::create_dir(&directory).unwrap();
    task.run().await;
    assert!(backups.state().last.is_none(), "a retry waits");
    for _run in ["retry", "nothing is due"] {
        fake.advance_ms(60_000);
        task.run().await;
    }
    assert!(backups.state().problem.is_none() && backups.state().last.is_some());
    let files: Vec<_> = fs::read_dir(&directory).unwrap().map(|entry| entry.unwrap().path()).collect();
    assert_eq!(files.len(), 2, "the backup and the post command's copy");
    for file in files {
        assert_eq!(snapshot::read(&fs::read(file).unwrap()).unwrap().head.cluster, "ekiden");
    }
}
