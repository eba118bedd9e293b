//! Operations: their records, and what happens when two of them meet.

mod backups;
mod canaries;
mod records;
mod reference;
mod releases;
mod restarts;

use crate::job_runs::release_commands::deploy;
use crate::storage::sharing::{self, owner};
use crate::storage::volumes::change;
use crate::support::{Cluster, id};
use cluster::gateway::{GatewayInfo, NameMode};
use cluster::operation::{BackupRequest, OperationChange};
use cluster::{
    AppSpec, Applied, Command, EnvironmentOptions, ImportOptions, InstanceId, NodeId, Operation, OperationId,
    OperationKind, PathId, Rejected, ReplicationStep, SleepChange, VolumeChange,
};

const DB: &str = "/shop/db";
const WEB: &str = "/shop/web";

fn labelled(mut spec: AppSpec, labels: &[(&str, &str)]) -> AppSpec {
    spec.policy.add_labels(labels.iter().copied());
    spec
}

/// Returns a database with a dump command.
fn dumped() -> AppSpec {
    labelled(owner(DB), &[("EKIDEN_DUMP", "pg_dump")])
}

/// Returns three nodes and a gateway that run these apps.
fn running(apps: Vec<AppSpec>) -> Cluster {
    let mut cluster = sharing::cluster();
    let agent = cluster.state.nodes().next().unwrap().description.agent;
    let info = GatewayInfo { names: NameMode::Resolver([198, 18, 0, 1].into()), ..GatewayInfo::default() };
    cluster.submit(Command::RegisterGateway { agent, info }).unwrap();
    if !apps.is_empty() {
        deploy(&mut cluster, apps);
    }
    cluster
}

/// Runs an app in an environment that has been idle for long enough to sleep.
fn idle(spec: AppSpec) -> Cluster {
    let mut cluster = running(Vec::new());
    let options = EnvironmentOptions { sleep_after_ms: Some(60_000), ..EnvironmentOptions::default() };
    let request = crate::job_runs::release_commands::order(vec![spec]);
    cluster.submit_as("ada", Command::PutEnvironment { path: id(DB).group(), options, request }).unwrap();
    cluster.settle();
    cluster.wait(120_000);
    cluster
}

/// Runs a database with a synchronous standby, which it also returns.
fn replicated() -> (Cluster, InstanceId) {
    synchronized(running(vec![with_standby()]))
}

fn with_standby() -> AppSpec {
    AppSpec { instances: 2, ..labelled(dumped(), &[("EKIDEN_REPLICA_COMMAND", "replica")]) }
}

fn synchronized(mut cluster: Cluster) -> (Cluster, InstanceId) {
    step_roles(&mut cluster, ReplicationStep::Serve { system: 1 }).unwrap();
    cluster.settle();
    let standby = *cluster.app(DB).replication.as_ref().unwrap().standbys.first().unwrap();
    step_roles(&mut cluster, ReplicationStep::Join(standby)).unwrap();
    step_roles(&mut cluster, ReplicationStep::Synchronize(standby)).unwrap();
    (cluster, standby)
}

fn step_roles(cluster: &mut Cluster, step: ReplicationStep) -> Result<Applied, Rejected> {
    let generation = cluster.app(DB).replication.as_ref().unwrap().generation;
    change(cluster, VolumeChange::StepReplication { app: id(DB), generation, step })
}

fn sleep(cluster: &mut Cluster) -> Result<Applied, Rejected> {
    cluster.submit(Command::ChangeSleep {
        change: SleepChange::Sleep { environments: [id(DB).group()].into(), apps: [id(WEB)].into() },
    })
}

fn submit(cluster: &mut Cluster, change: OperationChange) -> Result<Applied, Rejected> {
    cluster.submit(Command::ChangeOperation { change: Box::new(change) })
}

/// Returns the database's volume and its node.
fn volume(cluster: &Cluster) -> (InstanceId, NodeId) {
    let volume = cluster.state.active_volumes(cluster.app(DB)).next().unwrap();
    (volume.data_id(), volume.node.clone())
}

fn back_up(cluster: &mut Cluster) -> Result<OperationId, Rejected> {
    let (name, at, volume) = (PathId::from(&id(DB)), cluster.state.time(), Some(volume(cluster).0));
    let request = BackupRequest { app: id(DB), name, at, volume, instance: None, keep: 1, due: None };
    Ok(submit(cluster, OperationChange::BeginBackup(request))?.operation.unwrap())
}

fn complete(cluster: &mut Cluster, id: OperationId) {
    submit(cluster, OperationChange::Stored(id)).unwrap();
    submit(cluster, OperationChange::Finish { id, failure: None }).unwrap();
}

fn import(cluster: &mut Cluster) -> Result<Applied, Rejected> {
    change(cluster, VolumeChange::Import { app: id(DB), source: None, options: ImportOptions::default() })
}

fn start_move(cluster: &mut Cluster) {
    let volume = volume(cluster).0;
    change(cluster, VolumeChange::Move { volume, to: NodeId::new("n3") }).unwrap();
}

fn latest(cluster: &Cluster, kind: OperationKind) -> &Operation {
    cluster.state.operations().rfind(|operation| operation.kind == kind).unwrap()
}

fn outcome(cluster: &Cluster, kind: OperationKind) -> &'static str {
    latest(cluster, kind).outcome().map_or("active", |outcome| outcome.name())
}

/// Lists the active operations, oldest first: `dump, deploy after dump`.
fn active(cluster: &Cluster) -> String {
    let described = cluster.state.active_operations().map(|operation| {
        let kinds = std::iter::once(operation.kind).chain(operation.waiting_for.iter().map(|conflict| conflict.kind));
        kinds.map(OperationKind::name).collect::<Vec<_>>().join(" after ")
    });
    described.collect::<Vec<_>>().join(", ")
}
