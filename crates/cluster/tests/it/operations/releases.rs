//! Release commands together with imports and automatic restores.

use super::*;
use crate::job_runs::release_commands::{self, JOB, exit, n_runs};
use crate::storage::sharing::after;
use crate::support::constrained;
use cluster::{Ciphertext, ImportSource, Operator, Timestamp};

fn web(tag: &str) -> AppSpec {
    let spec = labelled(after(release_commands::web(tag), DB), &[("EKIDEN_DEPLOYMENT_DEADLINE", "0")]);
    constrained(spec, &[("hostname", Operator::Like, Some("n3"))])
}

/// Returns a cluster whose first release command is running.
fn migrating() -> Cluster {
    running(vec![labelled(owner(DB), &[("EKIDEN_ON_NODE_LOSS", "restore"), ("EKIDEN_RESTORE_AFTER", "60")]), web("v1")])
}

fn restore_automatically(cluster: &mut Cluster, taken: Timestamp) {
    let (volume, node) = volume(cluster);
    cluster.submit(Command::MarkLost { node }).unwrap();
    cluster.wait(60_000);
    let source = ImportSource { requested: DB.parse().unwrap(), taken };
    change(cluster, VolumeChange::ReplaceLost { volume, source }).unwrap();
}

/// Takes a backup while the leader's clock is off by this much, and returns the backup's time.
fn back_up_with_skew(cluster: &mut Cluster, skew_ms: i64) -> Timestamp {
    let (name, at) = (PathId::from(&id(DB)), Timestamp(cluster.now.saturating_add_signed(skew_ms)));
    let volume = Some(volume(cluster).0);
    let request = BackupRequest { app: id(DB), name, at, volume, instance: None, keep: 1, due: None };
    let backup = submit(cluster, OperationChange::BeginBackup(request)).unwrap().operation.unwrap();
    complete(cluster, backup);
    at
}

#[test]
fn import_waits_for_a_migration_and_its_rollout_while_backups_go_on() {
    let mut cluster = migrating();
    import(&mut cluster).unwrap();
    let snapshot = back_up(&mut cluster).unwrap();
    complete(&mut cluster, snapshot);
    let end =
        cluster::Termination { kind: cluster::TerminationKind::Finished, exit_code: Some(0), message: String::new() };
    cluster.report(cluster.wanted(JOB)[0], model::protocol::ObservedState::Ended(end));
    assert_eq!([active(&cluster), cluster.summary(WEB)], ["deploy, release, import after release", "2 new staging"]);
    cluster.settle();
    assert_eq!(outcome(&cluster, OperationKind::Import), "succeeded");
}

#[test]
fn later_migration_waits_behind_a_queued_import() {
    let mut cluster = migrating();
    import(&mut cluster).unwrap();
    deploy(&mut cluster, vec![AppSpec { id: id("/shop/api"), ..web("api") }]);
    assert_eq!(active(&cluster), "deploy, release, import after release, deploy, release after import");
    assert_eq!(cluster.summary("/shop/api-release"), "");
    exit(&mut cluster, JOB, 0);
    assert_eq!([active(&cluster), cluster.summary("/shop/api-release")], ["deploy, release", "1 new healthy"]);
}

#[test]
fn superseding_deployment_keeps_the_claim_of_a_migration() {
    let mut cluster = migrating();
    import(&mut cluster).unwrap();
    cluster.submit(Command::PutApps { apps: vec![(web("v2"), cluster::Expect::Any)], force: true }).unwrap();
    assert_eq!(active(&cluster), "release, import after release, deploy");
}

#[test]
fn automatic_restore_fails_the_deployment_of_a_migration() {
    let mut cluster = migrating();
    let deployment = cluster.app(WEB).deployment.unwrap();
    restore_automatically(&mut cluster, Timestamp(5));
    assert_eq!(outcome(&cluster, OperationKind::Release), "preempted");
    assert!(cluster.state.deployment(deployment).unwrap().failure_message().unwrap().contains("was restored"));
    assert_eq!(cluster.wanted(JOB), []);
}

#[test]
fn automatic_restore_reruns_only_a_migration_that_is_newer_than_its_backup_whatever_the_clocks_say() {
    for (is_backup_older, expected) in [(true, 2), (false, 1)] {
        let mut cluster = migrating();
        let older = back_up_with_skew(&mut cluster, 3_600_000);
        exit(&mut cluster, JOB, 0);
        let newer = back_up_with_skew(&mut cluster, -500);
        restore_automatically(&mut cluster, if is_backup_older { older } else { newer });
        cluster.settle();
        assert_eq!(n_runs(&cluster, JOB), expected);
        if is_backup_older {
            assert_eq!(active(&cluster), "release");
            exit(&mut cluster, JOB, 0);
        }
        assert_eq!(active(&cluster), "");
    }
}

#[test]
fn import_that_waits_for_a_migration_does_not_block_an_automatic_restore() {
    let mut cluster = migrating();
    import(&mut cluster).unwrap();
    restore_automatically(&mut cluster, Timestamp(5));
    cluster.settle();
    let outcomes = [OperationKind::Import, OperationKind::Restore].map(|kind| outcome(&cluster, kind));
    assert_eq!(outcomes, ["preempted", "succeeded"]);
}

#[test]
fn automatic_restore_reruns_a_migration_if_its_backup_has_no_record() {
    let mut cluster = migrating();
    exit(&mut cluster, JOB, 0);
    let taken = cluster.state.time().plus_ms(1_000);
    restore_automatically(&mut cluster, taken);
    cluster.settle();
    assert_eq!(n_runs(&cluster, JOB), 2);
}

#[test]
fn migration_with_a_secret_claims_the_running_databases_of_its_group() {
    for (has_secret, expected) in [(true, "deploy, release, import after release"), (false, "deploy, release, import")]
    {
        let mut cluster = running(vec![owner(DB), owner("/blog/db"), AppSpec { instances: 0, ..owner("/shop/old") }]);
        let (path, sealed) = (PathId::parse("/shop/database-url").unwrap(), Ciphertext::new(vec![1]));
        cluster.submit(Command::SetSecret { path: path.clone(), sealed, restart: false, force: false }).unwrap();
        let mut web = release_commands::web("v1");
        web.run.secrets.extend(has_secret.then(|| ("url".to_owned(), path)));
        deploy(&mut cluster, vec![web]);
        import(&mut cluster).unwrap();
        assert_eq!(active(&cluster), expected);
        assert_eq!(latest(&cluster, OperationKind::Release).claims.len(), usize::from(has_secret));
    }
}
