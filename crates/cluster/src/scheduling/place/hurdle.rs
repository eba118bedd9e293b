//! Lists every filter that a node fails, to show how close it is to accepting an instance and what would help.

use super::Reason;
use super::rules::Rules;
use model::{Constraint, Node, PortRange};

/// A reason why a node cannot accept an instance.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Hurdle {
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
    /// The app's volumes are on other nodes.
    Volume,
    /// The node is lost, degraded, cordoned or in cooldown.
    Closed,
}

impl Hurdle {
    /// Returns the corresponding Marathon reason.
    pub const fn reason(&self) -> Reason {
        match self {
            Self::Cpus(_) => Reason::InsufficientCpus,
            Self::Memory(_) => Reason::InsufficientMemory,
            Self::Disk(_) => Reason::InsufficientDisk,
            Self::Port(_) | Self::Ports(_) => Reason::InsufficientPorts,
            Self::Constraint(_) | Self::Parameter(_) | Self::ContainerName => Reason::UnfulfilledConstraint,
            Self::Role => Reason::UnfulfilledRole,
            Self::Volume => Reason::NoCorrespondingReservationFound,
            Self::Closed => Reason::AgentMaintenance,
        }
    }

    /// Returns whether changing the app's definition could avoid it.
    pub const fn yields(&self) -> bool {
        !matches!(self, Self::Volume | Self::Closed)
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
            Self::Volume => "the app's volumes".to_owned(),
            Self::Closed => "a schedulable status".to_owned(),
        }
    }
}

impl Rules<'_> {
    /// Returns every filter that the node fails. Empty if it accepts the instance.
    pub fn hurdles(&self, node: &Node) -> Vec<Hurdle> {
        let comes_home = self.homes.contains_key(node.id());
        let wanted = if comes_home { &self.wanted_at_home } else { &self.wanted };
        let mut hurdles = Vec::new();
        if !comes_home {
            if !self.has_role(node) {
                hurdles.push(Hurdle::Role);
            }
            let broken = self.constraints.iter().filter(|it| !it.holds(node));
            hurdles.extend(broken.map(|it| Hurdle::Constraint(it.constraint.clone())));
            if self.fresh == Some(0) {
                hurdles.push(Hurdle::Volume);
            }
        }
        let denied = self.asks.iter().filter(|it| !node.description.grants.cover(it));
        hurdles.extend(denied.map(|it| Hurdle::Parameter(it.to_string())));
        if self.named.contains(node.id()) {
            hurdles.push(Hurdle::ContainerName);
        }
        if !node.is_open() || !self.may_try(node) {
            hurdles.push(Hurdle::Closed);
        }
        let short = wanted.minus(&node.free());
        let amounts =
            [Hurdle::Cpus(short.cpu_milli), Hurdle::Memory(short.memory_bytes), Hurdle::Disk(short.disk_bytes)];
        let is_short = |it: &Hurdle| matches!(it, Hurdle::Cpus(n) | Hurdle::Memory(n) | Hurdle::Disk(n) if *n > 0);
        hurdles.extend(amounts.into_iter().filter(is_short));
        let taken = self.fixed_ports.iter().filter(|(port, protocol)| node.port_holder(*port, *protocol).is_some());
        hurdles.extend(taken.map(|(port, _)| Hurdle::Port(*port)));
        let PortRange { first, last } = node.description.ports;
        if !self.has_ports(node) && !hurdles.iter().any(|it| matches!(it, Hurdle::Port(_))) {
            let n_free = node.description.ports.len() - node.ports.range(first..=last).count();
            hurdles.push(Hurdle::Ports((self.n_drawn_ports.saturating_sub(n_free)).max(1) as u64));
        }
        hurdles
    }
}
