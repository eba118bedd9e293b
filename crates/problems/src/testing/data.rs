//! Scenarios for the problems of volumes, backups, stores and replicated services.

use super::{Recipe, Scenario};
use crate::{Kind, Observed};
use cluster::Command;
use cluster::backups::{self, Report, Status, verification};
use cluster::recovery::BackupSearch;
use model::protocol::StoreReport;
use model::{ImportOptions, ImportSource, InstanceId, NodeId, PathId, ReplicationStep, SnapshotName, VolumeChange};
use wire::v3::ContinuousBackup;

const DB: &str = "/shop/db";
const POSTGRES: (&str, &str) = ("EKIDEN_BACKING_SERVICE", "postgres:17");

pub(super) const RECIPES: &[Recipe] = &[
    (Kind::BackupMissing, add_volume),
    (Kind::DataUnreachable, lose_volume),
    (Kind::DataMissing, |cluster| {
        lose_volume(cluster);
        cluster.submit(Command::RemoveNode { node: cluster.instance(DB).1 });
    }),
    (Kind::ImportFailed, |cluster| {
        add_volume(cluster);
        let (app, taken) = (cluster.app(DB).id.clone(), cluster.state.time());
        let source = Some(ImportSource { requested: SnapshotName { name: PathId::from(&app), taken: None }, taken });
        change(cluster, VolumeChange::Import { app, source, options: ImportOptions::default() });
        cluster.step();
        cluster.crash(DB);
        cluster.settle();
        cluster.wait_s(5);
        cluster.settle();
    }),
    (Kind::VolumeNearlyFull, |cluster| {
        add_volume(cluster);
        cluster.observe_volumes(95 << 20, 50 << 30);
    }),
    (Kind::VolumeDiskNearlyFull, |cluster| {
        add_volume(cluster);
        cluster.observe_volumes(0, 1 << 30);
    }),
    (Kind::ProgramMissing, |cluster| {
        add_volume(cluster);
        cluster.register(1, &[("protocol", "3"), ("rsync", "3.2.7"), ("restic", "0.9.6")]);
    }),
    (Kind::BackupFailed, |cluster| backup(cluster).status = Status::Failed),
    (Kind::BackupLate, |cluster| backup(cluster).status = Status::Late),
    (Kind::BackupUnknown, |cluster| backup(cluster).status = Status::Unknown),
    (Kind::BackupVerificationFailed, |cluster| backup(cluster).verification.status = verification::Status::Failed),
    (Kind::BackupUnverified, |cluster| backup(cluster).verification.status = verification::Status::Skipped),
    (Kind::BackupNodeLocal, |cluster| backup(cluster).only_on = Some(NodeId::new("n3"))),
    (Kind::WalArchiveFailing, |cluster| {
        cluster.run(Scenario::resident(DB), &[POSTGRES, ("EKIDEN_BACKUP_CONTINUOUS", "true")]);
        let (app, status, reason) = (DB.to_owned(), "failed".to_owned(), Some("access denied".to_owned()));
        let failed = ContinuousBackup { app, status, reason, until: None, backlog_bytes: 32 << 20 };
        cluster.seen.continuous_backups = Some(Observed::new(cluster.now, vec![failed]));
    }),
    (Kind::StoreUnwritable, |cluster| {
        test_store(cluster, StoreReport { write_error: Some("access denied".to_owned()), ..StoreReport::default() });
    }),
    (Kind::EarlierStoreUnread, |cluster| {
        test_store(cluster, StoreReport { unlisted: vec!["s3://old".to_owned()], ..StoreReport::default() });
    }),
    (Kind::NoSynchronousStandby, |cluster| cluster.replicate(2, 0)),
    (Kind::ReplicaOutOfSync, |cluster| cluster.replicate(3, 1)),
    (Kind::PrimaryMissing, lose_primary),
    (Kind::VolumeDiverged, |cluster| {
        lose_primary(cluster);
        let (app, to) = (cluster.app(DB).id.clone(), replicas(cluster)[1]);
        change(cluster, VolumeChange::Switchover { app, to, force: true });
    }),
];

impl Scenario {
    /// Runs `/shop/db` with a primary and standbys, of which `n_synchronous` have caught up.
    pub fn replicate(&mut self, n_replicas: u32, n_synchronous: usize) {
        for number in 1..=self.state.n_nodes() as u64 {
            self.register(number, &[("protocol", "3"), ("rsync", "3.2.7"), ("restic", "0.14.0")]);
        }
        let spec = model::AppSpec { instances: n_replicas, ..Self::resident(DB) };
        self.run(spec, &[POSTGRES, ("EKIDEN_REPLICA_COMMAND", "replica")]);
        step(self, ReplicationStep::Serve { system: 1 });
        for standby in replicas(self).into_iter().skip(1).take(n_synchronous) {
            step(self, ReplicationStep::Join(standby));
            step(self, ReplicationStep::Synchronize(standby));
        }
    }
}

fn change(cluster: &mut Scenario, change: VolumeChange) {
    cluster.submit(Command::ChangeVolumes { change });
}

fn add_volume(cluster: &mut Scenario) {
    cluster.run(Scenario::resident(DB), &[]);
}

/// Loses the node of a volume. The other nodes find no backup of it.
fn lose_volume(cluster: &mut Scenario) {
    add_volume(cluster);
    cluster.lose(&cluster.instance(DB).1);
    let mut search = BackupSearch::default();
    for node in cluster.state.nodes().filter(|node| !node.is_lost()) {
        search.record(node.id(), Ok(Vec::new()));
    }
    cluster.seen.backup_search = Some(Observed::new(cluster.now, (vec![PathId::from(&cluster.app(DB).id)], search)));
}

/// Adds an app with a backup schedule, and returns the status of its backups.
fn backup(cluster: &mut Scenario) -> &mut Report {
    cluster.run(Scenario::resident(DB), &[("EKIDEN_BACKUP_SCHEDULE", "@daily")]);
    let (app, nothing) = (cluster.app(DB), backups::Observation::default());
    let report = backups::assess(&cluster.state, app, &nothing, cluster.state.time()).expect("it has a schedule");
    let id = app.id.clone();
    cluster.seen.backups.entry(id).or_insert(report)
}

fn test_store(cluster: &mut Scenario, report: StoreReport) {
    cluster.seen.stores.insert(NodeId::new("n1"), Observed::new(cluster.now, Ok(report)));
}

/// Returns the volumes of the service, that of the primary first.
fn replicas(cluster: &Scenario) -> Vec<InstanceId> {
    cluster.app(DB).replication.as_ref().expect("it is replicated").replicas().collect()
}

fn step(cluster: &mut Scenario, step: ReplicationStep) {
    let service = cluster.app(DB);
    let (app, generation) = (service.id.clone(), service.replication.as_ref().expect("it is replicated").generation);
    change(cluster, VolumeChange::StepReplication { app, generation, step });
    cluster.settle();
}

fn lose_primary(cluster: &mut Scenario) {
    cluster.replicate(2, 0);
    let node = cluster.state.reservation(replicas(cluster)[0]).expect("the volume exists").node.clone();
    cluster.lose(&node);
}
