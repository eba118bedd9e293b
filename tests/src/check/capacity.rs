//! Checks that no node is overcommitted and no host port is assigned twice for the same transport. This must hold on
//! the nodes and in the cluster state, where an instance counts until its container is confirmed removed.

use super::{Check, DockerAction, SimEvent};
use crate::sim::docker::{SimDocker, SimDockerError};
use cluster::{Command, HostPortSpec, InstanceId, Protocol, Resources, State};
use std::collections::{BTreeMap, BTreeSet};

/// The holder of each host port and transport.
type PortHolders = BTreeMap<(u16, &'static str), InstanceId>;

const NONE: HostPortSpec = HostPortSpec::None;

#[derive(Default)]
pub(super) struct Capacity {
    /// The transports of each instance's host ports, kept because an app may be removed before its instances.
    transports: BTreeMap<InstanceId, Vec<Protocol>>,
    /// Instances on nodes that an operator removed. They no longer count.
    on_removed_nodes: BTreeSet<InstanceId>,
}

impl Check for Capacity {
    fn name(&self) -> &'static str {
        "capacity"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        match fact {
            SimEvent::Applied { first: true, taken, .. } => {
                if let (Command::RemoveNode { node }, Ok(_)) = (&taken.entry.command, &taken.result) {
                    let there = taken.before.instances().filter(|it| it.node == *node);
                    self.on_removed_nodes.extend(there.map(|it| it.id));
                }
                self.check_state(&taken.after)
            }
            SimEvent::Docker { node, did, engine } => {
                if let DockerAction::StartFailed(name, _, SimDockerError::PortTaken(port)) = did
                    && !self.is_held_by_removed_instance(engine, *port)
                {
                    return Err(format!("{node}: {name} got host port {port}, which another container has"));
                }
                self.check_node(engine).map_err(|how| format!("{node}: {how} after {did:?}"))
            }
            _ => Ok(()),
        }
    }
}

impl Capacity {
    fn check_state(&mut self, state: &State) -> Result<(), String> {
        let mut chosen: BTreeMap<u16, &cluster::AppId> = BTreeMap::new();
        for app in state.apps().filter(|it| !it.removing) {
            for port in app.current.spec.run.ports.iter().map(|it| it.service_port).filter(|it| *it > 0) {
                if let Some(other) = chosen.insert(port, &app.id) {
                    return Err(format!("service port {port} was assigned to both {other} and {}", app.id));
                }
            }
        }
        self.transports.retain(|it, _| state.instance(*it).is_some());
        let mut sums: BTreeMap<&cluster::NodeId, (Resources, PortHolders)> = BTreeMap::new();
        for instance in state.instances() {
            let (sum, ports) = sums.entry(&instance.node).or_default();
            *sum = add(*sum, instance.resources);
            if let Some(launched) = state.app(&instance.app).and_then(|it| it.versions.get(&instance.run)) {
                let wanted = launched.spec.run.ports.iter().filter(|it| it.host_port != NONE);
                self.transports.insert(instance.id, wanted.map(|it| it.protocol).collect());
            }
            let mut wanted = self.transports.get(&instance.id).into_iter().flatten();
            for port in &instance.ports {
                for transport in transports(wanted.next().copied().unwrap_or(Protocol::Both)) {
                    if let Some(other) = ports.insert((*port, transport), instance.id) {
                        let (node, id) = (&instance.node, instance.id);
                        return Err(format!("{node}: port {port}/{transport} is held by {other} and {id}"));
                    }
                }
            }
        }
        for reservation in state.reservations() {
            let (sum, _) = sums.entry(&reservation.node).or_default();
            sum.disk_bytes += reservation.disk_bytes;
        }
        for (id, (sum, _)) in sums {
            let capacity = state.node(id).ok_or_else(|| format!("{id}: instances on an unknown node"))?;
            let capacity = capacity.description.capacity;
            if exceeds(sum, capacity) {
                return Err(format!("{id}: instances and volumes reserve {sum:?} of {capacity:?}"));
            }
        }
        Ok(())
    }

    /// When a removed node rejoins, its containers are unknown until its agent reports them.
    fn is_held_by_removed_instance(&self, engine: &SimDocker, port: u16) -> bool {
        let mut held = engine.containers.values().filter(|it| it.ports.iter().any(|it| it.0 == port));
        held.any(|it| self.on_removed_nodes.contains(&it.instance))
    }

    fn check_node(&self, engine: &SimDocker) -> Result<(), String> {
        let mut sum = Resources::default();
        let mut ports = BTreeMap::new();
        for (name, container) in engine.containers.iter().filter(|it| !self.on_removed_nodes.contains(&it.1.instance)) {
            sum = add(sum, container.resources);
            for (port, protocol) in &container.ports {
                for transport in transports(*protocol) {
                    if let Some(other) = ports.insert((*port, transport), name) {
                        return Err(format!("port {port}/{transport} is bound by both {other} and {name}"));
                    }
                }
            }
        }
        if exceeds(sum, engine.capacity) { Err(format!("containers use {sum:?}")) } else { Ok(()) }
    }
}

const fn transports(protocol: Protocol) -> &'static [&'static str] {
    match protocol {
        Protocol::Tcp => &["tcp"],
        Protocol::Udp => &["udp"],
        Protocol::Both => &["tcp", "udp"],
    }
}

const fn add(a: Resources, b: Resources) -> Resources {
    Resources {
        cpu_milli: a.cpu_milli + b.cpu_milli,
        memory_bytes: a.memory_bytes + b.memory_bytes,
        disk_bytes: a.disk_bytes + b.disk_bytes,
    }
}

const fn exceeds(sum: Resources, capacity: Resources) -> bool {
    sum.cpu_milli > capacity.cpu_milli
        || sum.memory_bytes > capacity.memory_bytes
        || sum.disk_bytes > capacity.disk_bytes
}
