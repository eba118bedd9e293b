//! All that speaks against a node, not only the first of it: how near it is to taking an instance, and what would help.

use super::Reason;
use super::rules::Rules;
use model::{Constraint, Node, PortRange};

/// Something that speaks against a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Hurdle {
    /// So many thousandths of a core more would have to be free.
    Cpus(u64),
    /// So many bytes of memory more would have to be free.
    Memory(u64),
    /// So many bytes of disk more would have to be free.
    Disk(u64),
    /// This host port is taken.
    Port(u16),
    /// So many ports of the node's range more would have to be free.
    Ports(u64),
    /// This constraint is not met.
    Constraint(Constraint),
    /// The node has none of the roles that the app accepts.
    Role,
    /// The node's operator does not allow this Docker parameter.
    Parameter(String),
    /// An instance of the app is there, and the container's name is taken by it.
    ContainerName,
    /// The app's volumes are on other nodes.
    Volume,
    /// The node takes nothing new now: it is lost, degraded, or rests.
    Closed,
}

impl Hurdle {
    /// The reason that it is counted under.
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

    /// Whether another definition of the app could do without it.
    pub const fn yields(&self) -> bool {
        !matches!(self, Self::Volume | Self::Closed)
    }

    /// How much is missing, for people: `4192 MiB of memory`; what is no amount is named.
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
            Self::Parameter(parameter) => format!("leave for the Docker parameter '{parameter}'"),
            Self::ContainerName => "a container name that is free".to_owned(),
            Self::Volume => "the app's volumes".to_owned(),
            Self::Closed => "readiness for anything new".to_owned(),
        }
    }
}

impl Rules<'_> {
    /// All that speaks against one more instance on a node; empty if it takes one.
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
