//! Snapshots and dumps together with other changes.

use super::*;
use crate::job_runs::release_commands::job;
use crate::storage::sharing::{WORKER, mounting};
use crate::support::{app, constrained, image, port, upgrade};
use cluster::OperationKind::{Deploy, Dump, Snapshot};
use cluster::scheduling::{explain, status};
use cluster::testing::conflicts;
use cluster::{CordonOptions, Health, HostPortSpec, MoveStep, Operator};
use model::protocol::PullResult;

fn assert_void(cluster: &mut Cluster, backup: OperationId) {
    assert_eq!(submit(cluster, OperationChange::Stored(backup)), Err(Rejected::NoChange));
    assert!(cluster.state.void_backups().any(|void| void.id == backup));
}

fn finish_pull(cluster: &mut Cluster, node: NodeId) {
    let pull = cluster.state.pull_request(&id(DB)).unwrap();
    let result = PullResult { app: pull.app, run: pull.run, error: None };
    cluster.submit(Command::ReportPull { node, result }).unwrap();
}

#[test]
fn start_of_a_stopped_app_waits_for_its_snapshot() {
    let mut cluster = running(vec![owner(DB)]);
    deploy(&mut cluster, vec![AppSpec { instances: 0, ..owner(DB) }]);
    let snapshot = back_up(&mut cluster).unwrap();
    deploy(&mut cluster, vec![owner(DB)]);
    assert_eq!(active(&cluster), "snapshot, deploy after snapshot");
    assert_eq!(cluster.summary(DB), "");
    complete(&mut cluster, snapshot);
    assert_eq!(cluster.summary(DB), "1 new staging");
}

#[test]
fn wake_up_preempts_a_snapshot() {
    let mut cluster = idle(owner(DB));
    sleep(&mut cluster).unwrap();
    let snapshot = back_up(&mut cluster).unwrap();
    assert_eq!(active(&cluster), "sleep, snapshot after sleep after start");
    cluster.settle();
    cluster.submit(Command::ChangeSleep { change: SleepChange::Wake { apps: [id(DB)].into() } }).unwrap();
    assert_eq!([active(&cluster), cluster.summary(DB)], ["wake", "1 new staging"]);
    assert_void(&mut cluster, snapshot);
}

#[test]
fn crashed_owner_or_sharer_is_replaced_at_once_and_a_snapshot_waits_for_its_start() {
    for crashed in [DB, WORKER] {
        let mut cluster = running(vec![owner(DB), mounting(app(WORKER, 1), "db")]);
        cluster.wait(60_000);
        let first = back_up(&mut cluster).unwrap();
        cluster.crash(cluster.wanted(crashed)[0]);
        cluster.remove_stopped();
        assert_eq!(cluster.summary(crashed), "1 new staging");
        assert_void(&mut cluster, first);

        back_up(&mut cluster).unwrap();
        assert_eq!(active(&cluster), "snapshot after start");
        cluster.settle();
        let source = latest(&cluster, Snapshot).backup().unwrap().source.as_ref().unwrap();
        assert_eq!(source.instance, Some(cluster.wanted(DB)[0]));
    }
}

#[test]
fn new_sharer_and_job_wait_for_a_snapshot() {
    for sharer in [app(WORKER, 1), job(WORKER, ("EKIDEN_JOB", "true"))] {
        let mut cluster = running(vec![owner(DB)]);
        let snapshot = back_up(&mut cluster).unwrap();
        cluster.put(mounting(sharer, "db")).unwrap();
        assert_eq!([active(&cluster), cluster.summary(WORKER)], ["snapshot, deploy after snapshot", ""]);
        complete(&mut cluster, snapshot);
        assert_eq!(cluster.summary(WORKER), "1 new staging");
    }
}

#[test]
fn deploy_waits_for_a_dump_across_a_leader_change_and_gets_its_whole_deadline_afterwards() {
    let mut cluster = running(vec![dumped()]);
    let dump = back_up(&mut cluster).unwrap();
    deploy(&mut cluster, vec![labelled(image(dumped(), "db:2"), &[("EKIDEN_DEPLOYMENT_DEADLINE", "30")])]);
    let mut cluster = Cluster::with_new_leader(cluster.state.indexed());
    cluster.wait(60_000);
    assert_eq!([active(&cluster), cluster.summary(DB)], ["dump, deploy after dump", "1 old healthy"]);
    complete(&mut cluster, dump);
    cluster.wait(29_000);
    assert_eq!(active(&cluster), "deploy");
    cluster.wait(2_000);
    assert!(cluster.state.deployments().any(|deployment| deployment.failure_message().is_some()));
}

#[test]
fn only_the_table_keeps_a_deploy_from_stopping_a_dump() {
    for (cell, expected) in [(Some((Dump, Deploy)), "1 new stopping"), (None, "1 new healthy")] {
        conflicts::override_cell(cell);
        let mut cluster = running(vec![dumped()]);
        back_up(&mut cluster).unwrap();
        cluster.submit(Command::RemoveApp { app: id(DB), force: false }).unwrap();
        assert_eq!(cluster.summary(DB), expected);
        assert!(conflicts::take_met().contains(&(Dump, Deploy)));
    }
}

#[test]
fn forced_deploy_and_lost_node_end_a_dump() {
    let cluster = running(vec![dumped()]);
    for command in [Command::RestartApp { app: id(DB), force: true }, Command::MarkLost { node: volume(&cluster).1 }] {
        let mut cluster = Cluster::with_new_leader(cluster.state.clone());
        let dump = back_up(&mut cluster).unwrap();
        cluster.submit(command).unwrap();
        assert_void(&mut cluster, dump);
    }
}

#[test]
fn paused_deployment_lets_a_dump_pass_and_waits_for_it_when_resumed() {
    let mut cluster = running(vec![dumped()]);
    let deployment = cluster.apply(Command::RestartApp { app: id(DB), force: false }).unwrap().deployment.unwrap();
    cluster.submit(Command::Pause { deployment }).unwrap();
    back_up(&mut cluster).unwrap();
    cluster.submit(Command::Continue { deployment }).unwrap();
    assert_eq!([active(&cluster), cluster.summary(DB)], ["deploy after dump, dump", "1 old healthy"]);
}

#[test]
fn backup_stops_waiting_for_a_deployment_whose_instance_is_unhealthy() {
    for (spec, kind) in [(dumped(), "dump"), (owner(DB), "snapshot")] {
        let mut cluster = running(vec![spec]);
        cluster.submit(Command::RestartApp { app: id(DB), force: false }).unwrap();
        back_up(&mut cluster).unwrap();
        assert!(active(&cluster).contains(&format!("{kind} after deploy")), "{}", active(&cluster));
        let node = volume(&cluster).1;
        finish_pull(&mut cluster, node);
        // The old instance stops, and then the new one starts.
        (0..3).for_each(|_| cluster.run_agents(Health::Unhealthy));
        assert_eq!(active(&cluster), format!("deploy after {kind}, {kind}"), "{}", cluster.summary(DB));
    }
}

#[test]
fn move_stops_the_instance_only_after_a_dump() {
    let mut cluster = running(vec![dumped()]);
    start_move(&mut cluster);
    let dump = back_up(&mut cluster).unwrap();
    let generation = cluster.app(DB).running_move().unwrap().generation;
    let stop = VolumeChange::StepMove { app: id(DB), generation, step: MoveStep::Stop };
    assert_eq!(change(&mut cluster, stop.clone()), Err(Rejected::NoChange));
    complete(&mut cluster, dump);
    change(&mut cluster, stop).unwrap();
    back_up(&mut cluster).unwrap();
    assert_eq!(active(&cluster), "move, dump after move after start");
}

#[test]
fn app_stays_awake_for_a_dump() {
    let mut cluster = idle(dumped());
    let dump = back_up(&mut cluster).unwrap();
    assert_eq!(sleep(&mut cluster), Err(Rejected::NoChange));
    complete(&mut cluster, dump);
    sleep(&mut cluster).unwrap();
}

#[test]
fn drain_stops_an_instance_only_after_its_dump() {
    let mut cluster = running(vec![labelled(app(DB, 1), &[("EKIDEN_DUMP", "dump")])]);
    let (name, at) = (PathId::from(&id(DB)), cluster.state.time());
    let request = BackupRequest { app: id(DB), name, at, volume: None, instance: None, keep: 1, due: None };
    let dump = submit(&mut cluster, OperationChange::BeginBackup(request)).unwrap().operation.unwrap();
    let node = latest(&cluster, Dump).agent_node().unwrap().clone();
    cluster
        .submit(Command::Cordon { node, options: Some(CordonOptions { drains: true, ..CordonOptions::default() }) })
        .unwrap();
    cluster.settle();
    assert_eq!([active(&cluster), cluster.summary(DB)], ["dump, drain", "2 new healthy"]);
    complete(&mut cluster, dump);
    cluster.settle();
    assert_eq!(outcome(&cluster, OperationKind::Drain), "succeeded");
}

#[test]
fn planned_switchover_waits_for_a_dump_and_a_failover_does_not() {
    let (mut cluster, to) = replicated();
    let dump = back_up(&mut cluster).unwrap();
    assert_eq!(step_roles(&mut cluster, ReplicationStep::Demote { to }), Err(Rejected::NoChange));
    step_roles(&mut cluster, ReplicationStep::Promote(to)).unwrap();
    assert_eq!(active(&cluster), "failover");
    assert_void(&mut cluster, dump);
}

#[test]
fn import_is_queued_behind_a_snapshot_and_refuses_what_a_running_one_would() {
    let mut cluster = running(vec![owner(DB)]);
    let snapshot = back_up(&mut cluster).unwrap();
    import(&mut cluster).unwrap();
    assert!(matches!(import(&mut cluster), Err(Rejected::InProgress(_))));
    assert_eq!([active(&cluster), cluster.summary(DB)], ["snapshot, import after snapshot", "1 new healthy"]);
    complete(&mut cluster, snapshot);
    assert!(matches!(back_up(&mut cluster), Err(Rejected::InProgress(_))));
    cluster.settle();
    assert_eq!([outcome(&cluster, Snapshot), outcome(&cluster, OperationKind::Import)], ["succeeded"; 2]);
}

#[test]
fn deploy_that_needs_the_volume_or_port_of_a_dumped_instance_names_the_dump() {
    let mut with_port = labelled(upgrade(app(DB, 1), 0, 100), &[("EKIDEN_DUMP", "dump")]);
    with_port.run.ports[0] = port(HostPortSpec::Fixed(31_005));
    for spec in [dumped(), constrained(with_port, &[("hostname", Operator::Like, Some("n1"))])] {
        let mut cluster = running(vec![spec.clone()]);
        let (name, at) = (PathId::from(&id(DB)), cluster.state.time());
        let volume = spec.is_resident().then(|| volume(&cluster).0);
        let request = BackupRequest { app: id(DB), name, at, volume, instance: None, keep: 1, due: None };
        let dump = submit(&mut cluster, OperationChange::BeginBackup(request)).unwrap().operation.unwrap();
        cluster.submit(Command::RestartApp { app: id(DB), force: false }).unwrap();

        let (state, db) = (&cluster.state, cluster.app(DB));
        assert_eq!(
            explain::sentences(state, db, state.moment()),
            ["/shop/db: waiting for the dump of /shop/db", "/shop/db: 1 instance is waiting to be replaced"]
        );
        assert_eq!(status::of(state, db, state.moment()).word.name(), "deploying");
        complete(&mut cluster, dump);
        finish_pull(&mut cluster, NodeId::new("n1"));
        cluster.settle();
        assert_eq!(active(&cluster), "");
    }
}
