//! Lists every filter that a node fails, to show how close it is to accepting an instance and what would help.

use super::Reason;
use super::rules::PlacementRules;
use model::{Constraint, Node, PortRange};

/// A reason why a node cannot accept an instance.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PlacementFilter {
    /// This many millicores are missing.
    Cpus(u64),
    /// This many bytes of memory are missing.
    Memory(u64),
    /// This many bytes of disk are missing.
    Disk(u64),
    /// This host port is in use.
    Port(u16),
    /// This many dynamic ports are missing.
    Ports(u64),
    /// This constraint is not met.
    Constraint(Constraint),
    /// The node has none of the roles that the app accepts.
    Role,
    /// The node's operator does not allow this Docker parameter.
    Parameter(String),
    /// Another instance of the app on the node uses the container name.
    ContainerName,
    /// The node's agent is too old for the app.
    AgentVersion,
    /// The app's volumes are on other nodes.
    Volume,
    /// The node is lost, degraded, cordoned or in cooldown.
    Unschedulable,
}

impl PlacementFilter {
    /// Returns the corresponding Marathon reason.
    pub const fn reason(&self) -> Reason {
        match self {
            Self::Cpus(_) => Reason::InsufficientCpus,
            Self::Memory(_) => Reason::InsufficientMemory,
            Self::Disk(_) => Reason::InsufficientDisk,
            Self::Port(_) | Self::Ports(_) => Reason::InsufficientPorts,
            Self::Constraint(_) | Self::Parameter(_) | Self::ContainerName | Self::AgentVersion => {
                Reason::UnfulfilledConstraint
            }
            Self::Role => Reason::UnfulfilledRole,
            Self::Volume => Reason::NoCorrespondingReservationFound,
            Self::Unschedulable => Reason::AgentMaintenance,
        }
    }

    /// Returns whether changing the app's definition could avoid it.
    pub const fn is_avoidable(&self) -> bool {
        !matches!(self, Self::AgentVersion | Self::Volume | Self::Unschedulable)
    }

    /// Describes what the node lacks, such as `4192 MiB of memory`.
    pub fn shortfall(&self) -> String {
        let mebibytes = |bytes: u64| bytes.div_ceil(1024 * 1024);
        match self {
            Self::Cpus(milli) => format!("{}.{:03} cpus", milli / 1000, milli % 1000),
            Self::Memory(bytes) => format!("{} MiB of memory", mebibytes(*bytes)),
            Self::Disk(bytes) => format!("{} MiB of disk", mebibytes(*bytes)),
            Self::Port(port) => format!("host port {port}"),
            Self::Ports(n) => format!("{n} host ports"),
            Self::Constraint(Constraint { field, operator, value }) => {
                let value = value.as_deref().map(|it| format!(":{it}")).unwrap_or_default();
                format!("constraint {field}:{}{value}", operator.name())
            }
            Self::Role => "a role that the app accepts".to_owned(),
            Self::Parameter(parameter) => format!("permission for the Docker parameter '{parameter}'"),
            Self::ContainerName => "an unused container name".to_owned(),
            Self::AgentVersion => "a newer agent".to_owned(),
            Self::Volume => "a free volume of the app".to_owned(),
            Self::Unschedulable => "a schedulable status".to_owned(),
        }
    }
}

impl PlacementRules<'_> {
    /// Returns every filter that the node fails. Empty if it accepts the instance.
    pub fn failed_filters(&self, node: &Node) -> Vec<PlacementFilter> {
        let comes_home = self.free_reservations.contains_key(node.id());
        let wanted = if comes_home { &self.needed_on_reservation } else { &self.needed };
        let mut filters = Vec::new();
        if !comes_home {
            if !self.has_role(node) {
                filters.push(PlacementFilter::Role);
            }
            let broken = self.constraints.iter().filter(|it| !it.is_satisfied_by(node));
            filters.extend(broken.map(|it| PlacementFilter::Constraint(it.constraint.clone())));
            if self.n_new_reservations == Some(0) {
                filters.push(PlacementFilter::Volume);
            }
        }
        if self.sharing_obstacle(node).is_some() && !filters.contains(&PlacementFilter::Volume) {
            filters.push(PlacementFilter::Volume);
        }
        let denied = self.required_grants.iter().filter(|it| !node.description.grants.allows(it));
        filters.extend(denied.map(|it| PlacementFilter::Parameter(it.to_string())));
        if self.name_in_use.contains(node.id()) {
            filters.push(PlacementFilter::ContainerName);
        }
        filters.extend(self.outdated_agent(node).map(|_| PlacementFilter::AgentVersion));
        if !node.is_schedulable() || !self.may_try(node) {
            filters.push(PlacementFilter::Unschedulable);
        }
        let short = wanted.minus(&node.free());
        let amounts = [
            PlacementFilter::Cpus(short.cpu_milli),
            PlacementFilter::Memory(short.memory_bytes),
            PlacementFilter::Disk(short.disk_bytes),
        ];
        let is_short = |it: &PlacementFilter| matches!(it, PlacementFilter::Cpus(n) | PlacementFilter::Memory(n) | PlacementFilter::Disk(n) if *n > 0);
        filters.extend(amounts.into_iter().filter(is_short));
        let taken = self.fixed_ports.iter().filter(|(port, protocol)| node.port_holder(*port, *protocol).is_some());
        filters.extend(taken.map(|(port, _)| PlacementFilter::Port(*port)));
        let PortRange { first, last } = node.description.ports;
        if !self.has_ports(node) && !filters.iter().any(|it| matches!(it, PlacementFilter::Port(_))) {
            let n_free = node.description.ports.len() - node.ports.range(first..=last).count();
            filters.push(PlacementFilter::Ports((self.n_dynamic_ports.saturating_sub(n_free)).max(1) as u64));
        }
        filters
    }
}
