//! Replicated services: failovers, switchovers, and how they combine with deployments, volumes and restores.

mod simulation;
mod world;

use crate::storage::volumes::{assert_conflict, change, restore, retained};
use crate::support::*;
use cluster::dry_run::evacuation::preview_drain;
use cluster::scheduling::replica_status;
use cluster::*;
use model::protocol::{Inventory, ReplicaStart};
use world::{DB, LEADER, NODES, World, plain, replicated};

fn with_replicas(n: u32) -> World {
    World::new(1, replicated(n), None)
}

fn primary_host(world: &World) -> usize {
    world.host_of(world.roles().primary)
}

fn standby(world: &World) -> InstanceId {
    *world.roles().standbys.first().expect("a standby")
}

fn switch_over(world: &mut World, to: InstanceId, force: bool) -> Result<Applied, Rejected> {
    change(&mut world.cluster, VolumeChange::Switchover { app: id(DB), to, force })
}

/// Returns how long it takes until a commit that began from now on is acknowledged.
fn time_to_commit(world: &mut World) -> Option<u64> {
    world.run(400);
    let before = world.acknowledged.len();
    world.run_until(|world| world.acknowledged.len() > before)
}

fn drain(world: &mut World, host: usize, drains: bool) {
    let options = drains.then(|| CordonOptions { drains, ..CordonOptions::default() });
    world.cluster.submit(Command::Cordon { node: NodeId::new(NODES[host]), options }).unwrap();
}

#[test]
fn gateways_lead_to_the_primary_and_reads_to_synchronous_standbys() {
    let mut world = with_replicas(2);
    let table = |world: &World| routing_table::service(&world.cluster.state, world.cluster.app(DB)).replicas.unwrap();
    let holder = |world: &World, volume| world.cluster.state.reservation(volume).unwrap().holder;
    let (before, primary, standby) =
        (table(&world), holder(&world, world.roles().primary), holder(&world, standby(&world)));
    assert_eq!((before.primary, before.readers.first().copied()), (primary, standby));

    world.cut_power(primary_host(&world));
    assert!(time_to_commit(&mut world).unwrap() < 7_000);
    let after = table(&world);
    assert!(after.epoch > before.epoch);
    assert_eq!((after.primary, after.readers.first().copied()), (standby, standby), "the primary also serves reads");
    world.heal();
    world.settle();
}

#[test]
fn primary_stays_while_its_standby_hears_from_it() {
    let mut world = with_replicas(2);
    let primary = world.roles().primary;
    world.cuts.insert((primary_host(&world), LEADER));
    world.run(20_000);
    assert_eq!(world.roles().primary, primary);
    assert!(time_to_commit(&mut world).unwrap() < 1_000);
}

#[test]
fn primary_that_refuses_connections_is_replaced_although_it_streams() {
    let mut world = with_replicas(2);
    let primary = world.roles().primary;
    world.databases.get_mut(&primary).unwrap().1.is_refusing = true;
    let ms = world.run_until(|world| world.roles().primary != primary).unwrap();
    assert!((9_000..15_000).contains(&ms), "{ms}");
}

#[test]
fn lost_standby_stops_blocking_writes_and_is_replaced_on_a_free_node() {
    let mut world = with_replicas(2);
    let lost = standby(&world);
    world.cut_power(world.host_of(lost));
    assert!(time_to_commit(&mut world).unwrap() < 8_000);
    world.run(6_000);
    let status = scheduling::status::of(&world.cluster.state, world.cluster.app(DB), world.cluster.state.moment());
    assert_eq!((status.word.name(), &*status.reason), ("degraded", "1 of 2 in sync"));
    world.settle();
    assert!(standby(&world) != lost && retained(&world.cluster) == [lost]);
    let data_id = |volume| world.cluster.state.data_id(volume);
    assert_eq!(data_id(standby(&world)), data_id(world.roles().primary), "snapshots stay one series");
}

#[test]
fn standby_that_may_lack_commits_is_promoted_only_by_force() {
    let mut world = with_replicas(2);
    let (primary, behind) = (world.roles().primary, standby(&world));
    world.cuts.insert((primary_host(&world), world.host_of(behind)));
    time_to_commit(&mut world).unwrap();
    assert_conflict(switch_over(&mut world, behind, true), "may lack commits");
    world.cut_power(primary_host(&world));
    world.run(120_000);
    assert_eq!(world.roles().primary, primary);
    let command = replica_status::impasse(&world.cluster.state, world.cluster.app(DB)).unwrap().command.unwrap();
    assert_eq!(command, format!("ekiden service switchover /db --to {} --force", NODES[world.host_of(behind)]));
    let promote = VolumeChange::StepReplication {
        app: id(DB),
        generation: world.roles().generation,
        step: ReplicationStep::Promote(behind),
    };
    assert_eq!(change(&mut world.cluster, promote).unwrap_err(), Rejected::NoChange);
    assert_conflict(switch_over(&mut world, behind, false), "--force");

    switch_over(&mut world, behind, true).unwrap();
    world.acknowledged.clear();
    world.cuts.clear();
    world.settle();
    let kept = world.cluster.state.reservation(primary).unwrap().retention().unwrap();
    assert_eq!((kept.reason, kept.expiry()), (RetentionReason::ForcedSwitchover, None));
}

#[test]
fn update_restarts_the_standbys_and_switches_over_once() {
    for n in [2, 3] {
        let mut world = with_replicas(n);
        let first = world.roles().primary;
        world.cluster.put(image(replicated(n), "minor")).unwrap();
        let mut primaries = vec![first];
        while world.cluster.is_deploying() {
            world.run(200);
            primaries.push(world.roles().primary);
            assert!(state::replicas::running_instance(&world.cluster.state, world.roles().primary).is_some());
            assert!(world.cluster.now < 300_000, "{}", world.cluster.summary(DB));
        }
        primaries.dedup();
        assert_eq!((primaries.len(), world.roles().promotion.unwrap().cause), (2, PromotionCause::Switchover));
        assert!(world.roles().is_complete(n));
        world.settle();
    }
}

#[test]
fn every_node_can_be_drained_in_turn() {
    let mut world = with_replicas(3);
    for (host, name) in NODES.into_iter().enumerate() {
        let preview = preview_drain(&world.cluster.state, &NodeId::new(name), world.cluster.state.moment()).unwrap();
        assert_eq!(preview.stays, []);
        drain(&mut world, host, true);
        world.run_until(|world| world.cluster.state.node(&NodeId::new(name)).unwrap().instances.is_empty()).unwrap();
        world.cut_power(host);
        assert!(time_to_commit(&mut world).unwrap() < 2_000);
        world.heal();
        drain(&mut world, host, false);
    }
    world.settle();
    assert_eq!(retained(&world.cluster), []);
}

#[test]
fn service_gains_and_loses_replicas_on_the_primary_s_data() {
    let mut world = World::new(1, plain(), None);
    let first = *world.databases.keys().next().unwrap();
    world.cluster.put(replicated(3)).unwrap();
    world.settle();
    assert_eq!(world.roles().primary, first);

    let to = *world.roles().standbys.last().unwrap();
    switch_over(&mut world, to, false).unwrap();
    world.settle();
    world.cluster.put(plain()).unwrap();
    world.settle();
    let app = world.cluster.app(DB);
    assert_eq!((&app.replication, app.reservations.iter().copied().collect::<Vec<_>>()), (&None, vec![to]));
}

#[test]
fn rejects_definitions_that_cannot_work() {
    let mut world = with_replicas(2);
    let unlabelled = |instances| AppSpec { instances, policy: plain().policy, ..replicated(2) };
    let mut autoscaled = replicated(2);
    autoscaled.policy.add_labels([("EKIDEN_AUTOSCALE_MAX", "3"), ("EKIDEN_AUTOSCALE_CPU", "50")]);
    for (spec, text) in [
        (replicated(4), "4 replicas need 4 nodes, and the cluster has 3"),
        (unlabelled(1), "lacks the label"),
        (unlabelled(2), "more than one instance"),
        (autoscaled, "neither autoscaled"),
    ] {
        let error = world.cluster.put(spec).unwrap_err().to_string();
        assert!(error.contains(text), "{error}");
    }
    world.cluster.register("old", &[]).unwrap();
    assert!(world.cluster.put(replicated(3)).unwrap_err().to_string().contains("too old"));
}

#[test]
fn import_loads_only_the_new_primary_and_a_cancelled_one_restores_the_roles() {
    let mut world = with_replicas(2);
    let before = world.roles().clone();
    let source = Some(ImportSource { requested: "/db".parse().unwrap(), taken: Timestamp(5) });
    let import = VolumeChange::Import { app: id(DB), source, options: ImportOptions::default() };
    change(&mut world.cluster, import.clone()).unwrap();
    change(&mut world.cluster, VolumeChange::CancelImport { app: id(DB) }).unwrap();
    assert_eq!(*world.roles(), Replication { generation: world.roles().generation, ..before.clone() });
    world.settle();

    let before = world.roles().clone();
    change(&mut world.cluster, import).unwrap();
    world.cluster.remove_stopped();
    let state = &world.cluster.state;
    let start = |instance: InstanceId| {
        let assignment = state.assignment(state.instance(instance).unwrap());
        (
            assignment.replica.unwrap() == ReplicaStart::New,
            assignment.spec.unwrap().policy.settings.data_snapshot.is_set(),
        )
    };
    let mut starts: Vec<_> = world.cluster.wanted(DB).into_iter().map(start).collect();
    starts.sort_unstable();
    assert_eq!(starts, [(false, false), (true, true)]);
    world.acknowledged.clear();
    world.change_leader();
    world.settle();
    assert_eq!(world.cluster.app(DB).import.as_ref().unwrap().outcome, Some(ImportOutcome::Succeeded));
    assert!(before.replicas().all(|volume| retained(&world.cluster).contains(&volume)));
}

#[test]
fn removed_service_comes_back_on_its_last_primary() {
    let mut world = with_replicas(2);
    let (former, last) = (world.roles().primary, standby(&world));
    switch_over(&mut world, last, false).unwrap();
    world.settle();
    world.cluster.submit(Command::RemoveApp { app: id(DB), force: false }).unwrap();
    world.run_until(|world| world.cluster.state.app(&id(DB)).is_none()).unwrap();
    assert_conflict(restore(&mut world.cluster, &[former]), "was a standby");
    restore(&mut world.cluster, &[former, last]).unwrap();
    world.change_leader();
    world.settle();
    assert_eq!(world.roles().primary, last);
}

#[test]
fn removing_the_node_of_a_former_primary_leaves_no_data_missing() {
    let mut world = with_replicas(2);
    let host = primary_host(&world);
    world.cut_power(host);
    world.run(5_400);
    world.cluster.submit(Command::RemoveNode { node: NodeId::new(NODES[host]) }).unwrap();
    world.settle();
    assert_eq!(world.cluster.app(DB).missing, []);
}

#[test]
fn backups_and_moves_spare_the_primary_s_role() {
    let mut world = with_replicas(2);
    let (primary, other) = (world.roles().primary, standby(&world));
    let sources = backups::sources(&world.cluster.state, world.cluster.app(DB));
    assert_eq!(sources.iter().map(|source| source.node.as_str()).collect::<Vec<_>>(), [NODES[primary_host(&world)]]);

    let to = |host: usize| VolumeChange::Move { volume: primary, to: NodeId::new(NODES[host]) };
    let (taken, free) = (world.host_of(other), 3 - world.host_of(other) - primary_host(&world));
    assert_conflict(change(&mut world.cluster, to(taken)), "already has a replica");
    change(&mut world.cluster, to(free)).unwrap();
    world.run_until(|world| world.roles().primary == other).unwrap();
}

#[test]
fn restored_cluster_finds_the_primary_that_took_over_after_the_backup() {
    for is_standby_reachable in [true, false] {
        let mut world = with_replicas(2);
        let (backup, former, last) = (world.cluster.state.clone(), world.roles().primary, standby(&world));
        switch_over(&mut world, last, false).unwrap();
        world.settle();
        let now = world.cluster.now;
        world.cluster =
            Cluster::with_new_leader(backup.restored(restored::first_entry(Timestamp(now)), Member::default())).at(now);
        world.change_leader();
        if !is_standby_reachable {
            world.cuts.insert((world.host_of(former), LEADER));
        }
        for node in NODES.map(NodeId::new) {
            let containers = world.cluster.state.node(&node).unwrap().instances.iter().copied().collect();
            let inventory = Some(Box::new(Inventory { containers, ..Inventory::default() }));
            world.cluster.submit(Command::ReportInventory { node, unassigned: Vec::new(), inventory }).unwrap();
        }
        world.run(40_000);
        if !is_standby_reachable {
            assert_eq!(
                world.roles().phase,
                ReplicationPhase::Unconfirmed,
                "the other replica may have taken over again"
            );
            world.heal();
        }
        world.settle();
        assert_eq!(world.roles().primary, last);
    }
}
