//! An import or move ends when its apps have restarted on the new volume.

use super::*;
use crate::storage::sharing::{WORKER, mounting};
use crate::support::app;
use cluster::OperationKind::{Import, Move};
use cluster::{Health, MoveStep};

fn shared() -> Cluster {
    running(vec![owner(DB), mounting(app(WORKER, 1), "db")])
}

/// Returns a cluster whose database is healthy on imported data, while the worker is still starting.
fn imported() -> Cluster {
    let mut cluster = shared();
    import(&mut cluster).unwrap();
    cluster.remove_stopped();
    cluster.run_agents(Health::Healthy);
    assert_eq!(restarting(&cluster), [WORKER]);
    cluster
}

fn switch(cluster: &mut Cluster, app: &str) {
    for step in [MoveStep::Stop, MoveStep::Switch] {
        let generation = cluster.app(app).running_move().unwrap().generation;
        change(cluster, VolumeChange::StepMove { app: id(app), generation, step }).unwrap();
        cluster.remove_stopped();
    }
}

fn restarting(cluster: &Cluster) -> Vec<String> {
    let apps = cluster.state.active_operations().flat_map(|operation| cluster.state.restarting_apps(operation));
    apps.map(ToString::to_string).collect()
}

#[test]
fn import_succeeds_when_its_sharer_is_healthy_or_removed_also_under_a_new_leader() {
    for is_removed in [false, true] {
        let mut cluster = Cluster::with_new_leader(imported().state.indexed());
        if is_removed {
            cluster.submit(Command::RemoveApp { app: id(WORKER), force: false }).unwrap();
        }
        cluster.settle();
        assert_eq!(outcome(&cluster, Import), "succeeded");
    }
}

#[test]
fn import_that_has_switched_cannot_be_cancelled_and_does_not_block_another() {
    let mut cluster = imported();
    let first = latest(&cluster, Import).id;
    let refusal = Rejected::NotCancellable { kind: Import, has_ended: false };
    assert_eq!(submit(&mut cluster, OperationChange::Cancel(first)), Err(refusal));
    import(&mut cluster).unwrap();
    cluster.settle();
    assert_eq!(cluster.state.operation(first).unwrap().outcome().unwrap().name(), "failed");
    assert_eq!(outcome(&cluster, Import), "succeeded");
}

#[test]
fn move_succeeds_when_its_owner_and_sharer_are_healthy() {
    let mut cluster = shared();
    start_move(&mut cluster);
    switch(&mut cluster, DB);
    assert_eq!(restarting(&cluster), [DB, WORKER]);
    cluster.settle();
    assert_eq!(outcome(&cluster, Move), "succeeded");
}

#[test]
fn last_of_two_moves_waits_for_the_app_that_mounts_both_volumes() {
    let mut cluster = running(vec![owner(DB), owner(WEB), mounting(mounting(app(WORKER, 1), "db"), "web")]);
    start_move(&mut cluster);
    switch(&mut cluster, DB);
    assert_eq!(restarting(&cluster), [DB]);
    cluster.settle();
    switch(&mut cluster, WEB);
    assert_eq!(restarting(&cluster), [WEB, WORKER]);
}
