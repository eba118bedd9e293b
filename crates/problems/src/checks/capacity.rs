//! Checks that the cluster has room for the instances of a node that fails.

use super::{Input, count};
use crate::{Findings, Fix, Kind, Problem, Subject};
use cluster::State;
use model::{Node, Resources};
use std::cmp::Reverse;

const RESERVED_PERCENT_MAX: u64 = 90;

/// Up to this many nodes, the loss of each is tried. In a larger cluster, only the busiest are.
const NODES_TRIED: usize = 8;

pub(super) fn check(Input { state, .. }: Input<'_>, found: &mut Findings) {
    // Cordoned nodes count, because they can be uncordoned, and a drain must not raise a problem.
    let mut nodes: Vec<&Node> =
        state.nodes().map(AsRef::as_ref).filter(|node| !node.is_lost() || node.drains()).collect();
    let (used, capacity) = nodes.iter().fold(<(Resources, Resources)>::default(), |(used, capacity), node| {
        (used.plus(&node.used), capacity.plus(&node.description.capacity))
    });
    let mut problems = Vec::new();
    for (name, used, capacity) in
        [("CPU", used.cpu_milli, capacity.cpu_milli), ("memory", used.memory_bytes, capacity.memory_bytes)]
    {
        let percent = used.saturating_mul(100) / capacity.max(1);
        if percent > RESERVED_PERCENT_MAX {
            let message = format!("{percent}% of the cluster's {name} is reserved");
            problems.push(Problem::new(Kind::CapacityLow, Subject::Cluster, message));
        }
    }
    // A single node is a deliberate choice.
    if nodes.len() > 1 {
        let share = |used: u64, capacity: u64| u128::from(used) * 1_000_000_000 / u128::from(capacity.max(1));
        nodes.sort_by_cached_key(|node| {
            let Resources { cpu_milli, memory_bytes, .. } = node.used;
            Reverse(share(cpu_milli, capacity.cpu_milli).max(share(memory_bytes, capacity.memory_bytes)))
        });
        let mut trials = nodes.iter().take(NODES_TRIED).map(|node| (node.id(), n_stranded(state, node, &nodes)));
        if let Some((node, n_instances)) = trials.find(|(_, n_instances)| *n_instances > 0) {
            let message =
                format!("if {node} failed, the other nodes would have no room for {}", count(n_instances, "instance"));
            problems.push(Problem::new(Kind::NoSpareCapacity, Subject::Cluster, message));
        }
    }
    for problem in problems {
        let problem =
            problem.fix(Fix::manual("add a node, or lower reservations")).fix(Fix::inspect("ekiden recommend"));
        let lost = state.nodes().filter(|node| node.is_lost() && !node.drains());
        found.add(lost.fold(problem, |problem, node| problem.caused_by(Kind::NodeLost, node.id())));
    }
}

/// Places the movable instances of `failed` on the other nodes, largest first, and counts those that do not fit.
/// `nodes` ends with the least busy.
fn n_stranded(state: &State, failed: &Node, nodes: &[&Node]) -> usize {
    let others = || nodes.iter().rev().filter(|node| node.id() != failed.id()).map(|node| node.free());
    let movable = state.instances_on(failed).filter(|instance| instance.is_desired() && !instance.has_local_volume());
    let apps = movable.filter_map(|instance| state.app(&instance.app)).filter(|app| !app.is_job());
    let mut sizes: Vec<Resources> = apps.map(|app| app.current.spec.run.resources).collect();
    sizes.sort_by_key(|size| Reverse((size.memory_bytes, size.cpu_milli)));
    // Nodes are read only as needed, because the first few usually have room for everything.
    let (mut unread, mut free, mut n_stranded) = (others(), Vec::<Resources>::new(), 0);
    for size in sizes {
        if !free.iter().any(|room| room.covers(&size)) {
            for room in unread.by_ref() {
                free.push(room);
                if room.covers(&size) {
                    break;
                }
            }
        }
        match free.iter_mut().find(|room| room.covers(&size)) {
            Some(room) => *room = room.minus(&size),
            None => n_stranded += 1,
        }
    }
    n_stranded
}
