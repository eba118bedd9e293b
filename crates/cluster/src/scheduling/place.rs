//! Placement: chooses nodes for new instances.
//!
//! [`PlacementRules::rejection`] filters nodes and `PlacementRules::rank` scores them. [`place`] visits the least loaded nodes first, keeps
//! candidates in a heap by rank, and takes the best until all instances are placed. It visits only as many nodes as it
//! needs, unless few nodes meet the app's requirements.

mod colocation;
mod filter;
mod planned_capacity;
mod rule;
mod rules;
mod search;

use crate::state::State;
use model::{App, ClusterTime, InstanceId, NodeId};
use search::Search;
use std::cmp::Reverse;

pub(crate) use colocation::Colocated;
pub use filter::PlacementFilter;
pub use planned_capacity::PlannedCapacity;
pub use rules::PlacementRules;

/// Why a node rejects an instance, in evaluation order. The names match Marathon's launch queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Reason {
    /// The node has none of the roles that the app accepts.
    UnfulfilledRole,
    /// A constraint is not met, or the node does not allow a Docker option that the app needs.
    UnfulfilledConstraint,
    /// The app is resident, and all its volumes are on other nodes.
    NoCorrespondingReservationFound,
    /// The node is lost, degraded or cordoned, or has had too many start failures.
    AgentMaintenance,
    /// Not enough CPU is free.
    InsufficientCpus,
    /// Not enough memory is free.
    InsufficientMemory,
    /// Not enough disk is free.
    InsufficientDisk,
    /// A fixed host port is in use, or too few dynamic ports are free.
    InsufficientPorts,
}

impl Reason {
    /// All reasons, in evaluation order.
    pub const FUNNEL: [Self; 8] = [
        Self::UnfulfilledRole,
        Self::UnfulfilledConstraint,
        Self::NoCorrespondingReservationFound,
        Self::AgentMaintenance,
        Self::InsufficientCpus,
        Self::InsufficientMemory,
        Self::InsufficientDisk,
        Self::InsufficientPorts,
    ];

    /// The name that Marathon's queue uses.
    pub const fn name(self) -> &'static str {
        match self {
            Self::UnfulfilledRole => "UnfulfilledRole",
            Self::UnfulfilledConstraint => "UnfulfilledConstraint",
            Self::NoCorrespondingReservationFound => "NoCorrespondingReservationFound",
            Self::AgentMaintenance => "AgentMaintenance",
            Self::InsufficientCpus => "InsufficientCpus",
            Self::InsufficientMemory => "InsufficientMemory",
            Self::InsufficientDisk => "InsufficientDisk",
            Self::InsufficientPorts => "InsufficientPorts",
        }
    }

    /// Describes `n` nodes that reject an instance for this reason, such as `2 nodes lack free memory`.
    pub fn describe(self, n: u32) -> String {
        let (nodes, lack, fail, are) =
            if n == 1 { ("node", "lacks", "fails", "is") } else { ("nodes", "lack", "fail", "are") };
        let (verb, object) = match self {
            Self::UnfulfilledRole => (lack, "the required role"),
            Self::UnfulfilledConstraint => (fail, "a constraint"),
            Self::NoCorrespondingReservationFound => (lack, "a free volume of the app"),
            Self::AgentMaintenance => (are, "unavailable"),
            Self::InsufficientCpus => (lack, "free CPU"),
            Self::InsufficientMemory => (lack, "free memory"),
            Self::InsufficientDisk => (lack, "free disk"),
            Self::InsufficientPorts => (lack, "free host ports"),
        };
        format!("{n} {nodes} {verb} {object}")
    }

    /// Returns a short label for display.
    pub const fn label(self) -> &'static str {
        match self {
            Self::UnfulfilledRole => "role",
            Self::UnfulfilledConstraint => "constraint",
            Self::NoCorrespondingReservationFound => "volume",
            Self::AgentMaintenance => "no node is ready",
            Self::InsufficientCpus => "cpus",
            Self::InsufficientMemory => "memory",
            Self::InsufficientDisk => "disk",
            Self::InsufficientPorts => "ports",
        }
    }
}

/// The placement of one instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Placement {
    pub node: NodeId,
    /// A host port for each of the app's ports that needs one.
    pub ports: Vec<u16>,
    /// The reservation to reuse, if any.
    pub reservation: Option<InstanceId>,
}

/// Places up to `n` instances of the app's desired version and allocates their resources in `room`. Returns the
/// placements, best first. There are fewer than `n` if no node accepts more.
pub fn place(state: &State, room: &mut PlannedCapacity, app: &App, n: u32, now: ClusterTime) -> Vec<Placement> {
    let mut rules = PlacementRules::of(state, app, now);
    let mut placed = place_on_reservations(room, &mut rules, n as usize);
    let n = match rules.n_new_reservations {
        Some(fresh) => (n as usize).min(placed.len() + fresh),
        None => n as usize,
    };
    if placed.len() >= n {
        return placed;
    }
    room.flush();
    let mut search = Search::new(room, &rules, n - placed.len());
    search.add_pulling_nodes(room, &rules);
    search.add_restart_node(room, &rules);
    // Candidates whose group was not the smallest. They are retried after each placement.
    let mut parked = Vec::new();
    loop {
        search.open(room, &rules);
        let Some(Reverse((rank, id))) = search.heap.pop() else {
            if search.gather(room, &rules) {
                continue;
            }
            break;
        };
        let Some(node) = room.nodes.get(&id) else { continue };
        match rules.rejection(node) {
            Some(Reason::UnfulfilledConstraint) => {
                parked.push(id);
                continue;
            }
            Some(_) => continue,
            None => {}
        }
        let now = rules.rank(node);
        if now != rank {
            search.heap.push(Reverse((now, id)));
            continue;
        }
        let ports = rules.choose_ports(node);
        rules.count(node);
        room.allocate(&id, rules.needed, rules.with_protocols(&ports));
        placed.push(Placement { node: id.clone(), ports, reservation: None });
        if placed.len() >= n {
            break;
        }
        room.flush();
        for id in parked.drain(..).chain([id]) {
            if let Some(node) = room.nodes.get(&id) {
                search.heap.push(Reverse((rules.rank(node), id)));
            }
        }
    }
    placed
}

/// Places up to `n` instances on the app's free reservations.
fn place_on_reservations(room: &mut PlannedCapacity, rules: &mut PlacementRules<'_>, n: usize) -> Vec<Placement> {
    let mut placed = Vec::new();
    for (id, reservations) in std::mem::take(&mut rules.free_reservations) {
        for reservation in reservations {
            room.flush();
            let Some(node) = room.nodes.get(&id) else { break };
            if placed.len() >= n
                || rules.sharing_obstacle(node).is_some()
                || rules.lacks(node, &rules.needed_on_reservation).is_some()
            {
                break;
            }
            let ports = rules.choose_ports(node);
            rules.count(node);
            room.allocate(&id, rules.needed_on_reservation, rules.with_protocols(&ports));
            placed.push(Placement { node: id.clone(), ports, reservation: Some(reservation) });
        }
    }
    placed
}
