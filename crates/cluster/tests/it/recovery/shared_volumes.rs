//! A restored cluster keeps the apps that share a volume together.

use super::hosts::{World, database, stateless};
use crate::storage::sharing::{WEB, WORKER, mounted, mounting, volume};
use cluster::*;

fn world() -> World {
    let mut world = World::new(0);
    world.shares_volumes = true;
    (0..3).for_each(|_| world.add_host());
    world.run(1);
    world
}

fn deploy(world: &mut World, n_owners: u32) {
    world.cluster.put(AppSpec { instances: n_owners, ..database(WEB) }).unwrap();
    world.cluster.put(mounting(stateless(WORKER, 2), "web")).unwrap();
    world.settle();
}

#[test]
fn adopts_sharers_that_are_newer_than_the_backup() {
    for has_apps in [false, true] {
        let mut world = world();
        let mut backup = world.cluster.state.clone();
        deploy(&mut world, 1);
        if has_apps {
            backup = world.cluster.state.clone();
            world.import(WEB, None, false).unwrap();
            world.settle();
        }
        let (current, running) = (volume(&world.cluster, WEB).id, world.running());
        world.restore(backup);
        world.settle();
        assert_eq!(world.running(), running);
        assert_eq!((mounted(&world.cluster, WEB), mounted(&world.cluster, WORKER)), (vec![current], vec![current; 2]));
    }
}

#[test]
fn sharers_alone_show_that_a_volume_is_current() {
    let mut world = world();
    deploy(&mut world, 0);
    let (backup, current, running) = (world.cluster.state.clone(), volume(&world.cluster, WEB).id, world.running());
    // A node that does not report puts every volume in doubt that no container has.
    world.cut_off(2);
    world.restore(backup);
    world.run(600);
    assert_eq!((world.running(), mounted(&world.cluster, WORKER)), (running, vec![current; 2]));
}

#[test]
fn sharers_do_not_start_on_a_volume_that_was_replaced_after_the_backup() {
    let mut world = world();
    deploy(&mut world, 1);
    let (backup, old) = (world.cluster.state.clone(), volume(&world.cluster, WEB).id);
    world.import(WEB, None, false).unwrap();
    world.settle();
    (0..3).for_each(|n| world.crash_containers(n));
    world.restore(backup);
    world.settle();
    assert!(!mounted(&world.cluster, WORKER).contains(&old));
    assert_eq!(mounted(&world.cluster, WORKER).first(), mounted(&world.cluster, WEB).first());
}

#[test]
fn sharers_of_a_replaced_volume_stop_whenever_their_node_reports() {
    for is_late in [false, true] {
        let mut world = world();
        let backup = world.cluster.state.clone();
        deploy(&mut world, 1);
        let outdated = world.running();
        world.cut_off(0);
        world.import(WEB, None, true).unwrap();
        world.run(600);
        let (current, running) = (volume(&world.cluster, WEB).id, &world.running() - &outdated);
        assert_eq!(running.len(), 3);
        world.restore(backup);
        if is_late {
            world.settle();
        }
        world.hosts[0].is_reachable = true;
        world.settle();
        assert_eq!((world.running(), mounted(&world.cluster, WORKER)), (running, vec![current; 2]), "late: {is_late}");
    }
}

#[test]
fn stopped_owner_gets_the_newer_volume_that_its_sharers_run_on() {
    let mut world = world();
    deploy(&mut world, 0);
    let backup = world.cluster.state.clone();
    world.import(WEB, None, false).unwrap();
    deploy(&mut world, 1);
    deploy(&mut world, 0);
    let (current, running) = (volume(&world.cluster, WEB).id, world.running());
    world.restore(backup);
    world.settle();
    assert_eq!((world.running(), mounted(&world.cluster, WORKER)), (running, vec![current; 2]));
    assert_eq!(volume(&world.cluster, WEB).id, current);
}
