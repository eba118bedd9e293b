//! Random faults and operations. No acknowledged commit is lost, and the service recovers once the faults end.

use super::world::{DB, LEADER, NODES, World, replicated};
use crate::support::*;
use cluster::testing::database::Bug;
use cluster::*;

/// The faults and operations of one run.
const EVENTS: usize = 14;

fn inject(world: &mut World) {
    // Most faults hit the primary.
    let primary = world.host_of(world.roles().primary);
    let host = if world.rng.bool() { primary } else { world.rng.usize(..NODES.len()) };
    let command = match world.rng.u8(..16) {
        0..=1 => return world.cut_power(host),
        2 => return world.hosts[host].is_frozen = true,
        3..=4 => return world.cuts.extend([(host, world.rng.usize(..=LEADER)), (world.rng.usize(..=LEADER), host)]),
        5 => return world.cuts.extend([(host, LEADER)]),
        6 => return world.hosts[world.rng.usize(..NODES.len())].bandwidth = Some(world.rng.usize(..3)),
        7..=8 => return world.change_leader(),
        9..=11 => return world.heal(),
        12 => {
            let Some(to) = world.roles().standbys.iter().copied().find(|standby| world.host_of(*standby) != host)
            else {
                return;
            };
            Command::ChangeVolumes { change: VolumeChange::Switchover { app: id(DB), to, force: false } }
        }
        13 => Command::RestartApp { app: id(DB), force: true },
        14 => Command::PutApps { apps: vec![(replicated(world.rng.u32(1..=3)), Expect::Any)], force: true },
        _ => Command::Cordon {
            node: NodeId::new(NODES[host]),
            options: Some(CordonOptions { drains: true, ..CordonOptions::default() }),
        },
    };
    // The cluster may refuse an operation.
    let _ = world.cluster.submit(command);
}

fn simulate(seed: u64, bug: Option<Bug>) -> Result<(), String> {
    let mut world = World::new(seed, replicated(2 + (seed % 2) as u32), bug);
    world.has_delays = true;
    for _ in 0..EVENTS {
        inject(&mut world);
        let longest_ms = if world.rng.bool() { 1_500 } else { 10_000 };
        let pause_ms = world.rng.u64(..longest_ms);
        world.run(pause_ms);
    }
    world.heal();
    world.has_delays = false;
    for node in NODES {
        let _ = world.cluster.submit(Command::Cordon { node: NodeId::new(node), options: None });
    }
    let is_settled = world.run_until(World::is_settled).is_some();
    match world.violation.take() {
        Some(violation) => Err(format!("seed {seed}: {violation}")),
        None if is_settled || bug.is_some() => Ok(()),
        None => Err(format!("seed {seed} does not recover: {}: {:?}", world.cluster.summary(DB), world.roles())),
    }
}

fn simulate_all(seeds: std::ops::Range<u64>) {
    let failures: Vec<String> = seeds.filter_map(|seed| simulate(seed, None).err()).take(10).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn keeps_every_acknowledged_commit() {
    simulate_all(0..200);
}

#[test]
#[ignore = "takes minutes: make replicas"]
fn keeps_every_acknowledged_commit_over_many_seeds() {
    simulate_all(200..5_000);
}

#[test]
fn finds_injected_bugs() {
    let bugs = [
        Bug::TakesOldRole,
        Bug::RoleIsNotSynced,
        Bug::NoBarrier,
        Bug::WaitsForAnyStandby,
        Bug::ReloadsInsteadOfStopping,
        Bug::PromotesAnyStandby,
    ];
    let missed: Vec<Bug> =
        bugs.into_iter().filter(|bug| (0..1_000).all(|seed| simulate(seed, Some(*bug)).is_ok())).collect();
    assert_eq!(missed, []);
}
