//! A server's periodic work. The binary starts it with [`start`], and one [`runner`] drives every task.
//!
//! | Task | Runs on | Purpose |
//! |---|---|---|
//! | [`autoscaler`] | The leader | Collects load samples and submits new instance counts |
//! | [`idleness`] | The leader | Puts idle environments and apps to sleep |
//! | [`canaries`] | The leader | Compares the versions of canary releases, and submits verdicts |
//! | [`cost`] | The leader | Records the cost history |
//! | [`data_backups`] | The leader | Takes, verifies and expires scheduled backups of apps' data |
//! | [`backup_operations`] | The leader | Follows backups and verifications to their end, and removes void backups |
//! | [`volume_moves`] | The leader | Copies volumes between nodes, and advances their moves |
//! | [`volume_usage`] | The leader | Collects the disk space that volumes use |
//! | [`image_copies`] | The leader | Keeps each uploaded image on two nodes, and deletes unused ones |
//! | [`replication`] | The leader | Watches replicated services, and fails them over |
//! | [`store_backups`] | The leader | Copies the cluster's state, keys and uploaded images to its store |
//! | [`node_loss`] | The leader | Restores apps whose node stays lost, if they ask for it |
//! | [`problem_list`] | The leader | Collects observations, and computes the list of problems |
//! | [`notifications`] | The leader | Sends notifications and the heartbeat |
//! | [`edge_dns`] | The leader | Keeps the addresses of the working edges in DNS |
//! | [`stale_registrations`] | The leader | Removes the Consul registrations of lost nodes |
//! | [`annotations`] | Every server; only the leader posts | Posts finished deployments to Grafana |
//! | [`archive`] | Every server | Appends finished deployments to its disk |
//! | [`cluster_backups`] | Every server | Writes scheduled backups of the cluster state |
//!
//! Tasks reach the cluster only through [`ControlPlane`], and pure code in `cluster` makes their decisions. API
//! handlers read their results from [`TaskResults`], and share the operations in [`agents`] and [`journal`].

pub mod agents;
pub mod annotations;
pub mod archive;
pub mod autoscaler;
pub mod backup_operations;
pub mod canaries;
pub mod cluster_backups;
pub mod cost;
pub mod data_backups;
pub mod edge_dns;
mod error;
pub mod idleness;
pub mod image_copies;
pub mod journal;
pub mod node_loss;
pub mod notifications;
pub mod problem_list;
pub mod replication;
pub mod runner;
pub mod stale_registrations;
pub mod store_backups;
pub mod volume_moves;
pub mod volume_usage;
pub mod wal_archives;

pub use error::Error;

use annotations::{Annotator, Grafana};
use archive::{Archive, Archiver};
use autoscaler::{AutoscaleDecisions, AutoscaleTask};
use canaries::CanaryTask;
use cluster_backups::{Backups, ClusterBackupTask};
use control::ControlPlane;
use cost::{CostMeter, CostRecorder, LatestMeasurements};
use data_backups::{DataBackupTask, DataBackups};
use idleness::IdlenessTask;
use image_copies::{ImageCopyTask, ImageSweepTask};
use node_loss::NodeLossTask;
use notifications::{Deliveries, HeartbeatTask, NotificationTask, Origin, Sender};
use problem_list::{ProblemTask, Problems};
use replication::{Monitors, ReplicationTask};
use runner::Runner;
use stale_registrations::RegistrationCleaner;
use std::path::PathBuf;
use std::sync::Arc;
use store_backups::{ServerFiles, StoreBackups, StoreImageTask, StoreStateTask};
use volume_moves::{MoveActivities, VolumeMoveTask};
use volume_usage::{VolumeUsageTask, VolumeUsages};

/// What the tasks have found out, for the API to report. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct TaskResults {
    pub autoscale: AutoscaleDecisions,
    pub measurements: LatestMeasurements,
    pub data_backups: DataBackups,
    pub moves: MoveActivities,
    pub volume_usages: VolumeUsages,
    pub monitors: Monitors,
    pub problems: Problems,
    pub deliveries: Deliveries,
    pub store_backups: StoreBackups,
    pub edge_records: edge_dns::EdgeRecords,
    /// This server's scheduled backups. If `None`, snapshots are only taken on request.
    pub cluster_backups: Option<Backups>,
}

/// The settings of the optional tasks. A task whose setting is `None` does not run.
#[derive(Default)]
pub struct Config {
    /// The directory for the deployment archive and the time of the last cluster backup.
    pub history_dir: Option<PathBuf>,
    pub grafana: Option<Grafana>,
    pub origin: Origin,
    pub servers: Option<problem_list::ServerQuery>,
    pub consul: Option<consul_agent::Client>,
    pub server_files: Option<ServerFiles>,
}

/// Starts all tasks. They stop when the returned runner is dropped.
pub fn start(control: impl ControlPlane, config: Config, results: &TaskResults) -> Runner {
    let control: Arc<dyn ControlPlane> = Arc::new(control);
    let handle = || Arc::clone(&control);
    let mut runner = Runner::new(handle());
    runner.spawn(AutoscaleTask::new(handle(), results.autoscale.clone()));
    runner.spawn(IdlenessTask::new(handle()));
    runner.spawn(CanaryTask::new(handle()));
    runner.spawn(CostRecorder::new(handle(), CostMeter::new(handle(), results.measurements.clone())));
    runner.spawn(DataBackupTask::new(handle(), results.data_backups.clone()));
    runner.spawn(backup_operations::BackupOperationTask::new(handle()));
    runner.spawn(VolumeMoveTask::new(handle(), results.moves.clone()));
    runner.spawn(VolumeUsageTask::new(handle(), results.volume_usages.clone()));
    runner.spawn(ReplicationTask::new(handle(), results.monitors.clone()));
    let problems = ProblemTask::new(handle(), results.clone());
    for probe in problems.probes(config.servers) {
        runner.spawn(probe);
    }
    runner.spawn(problems);
    runner.spawn(NodeLossTask::new(handle()));
    runner.spawn(ImageCopyTask::new(handle()));
    runner.spawn(ImageSweepTask::new(handle()));
    runner.spawn(StoreImageTask::new(handle(), results.store_backups.clone()));
    if let Some(files) = config.server_files {
        let name = config.origin.cluster.clone();
        runner.spawn(StoreStateTask::new(handle(), results.store_backups.clone(), name, files));
    }
    runner.spawn(edge_dns::EdgeDnsTask::new(handle(), results.edge_records.clone()));
    let sender = Sender::new(handle(), results.deliveries.clone(), config.origin);
    runner.spawn(NotificationTask::new(sender.clone(), results.problems.clone()));
    runner.spawn(HeartbeatTask::new(sender));
    if let Some(consul) = config.consul {
        runner.spawn(RegistrationCleaner::new(handle(), consul));
    }
    if let Some(annotator) = config.grafana.and_then(|grafana| Annotator::new(handle(), grafana)) {
        runner.spawn(annotator);
    }
    if let Some(backups) = results.cluster_backups.clone() {
        runner.spawn(ClusterBackupTask::new(handle(), backups.recording_in(config.history_dir.as_deref())));
    }
    if let Some(dir) = config.history_dir {
        runner.spawn(Archiver::new(handle(), Archive::new(dir)));
    }
    runner
}
