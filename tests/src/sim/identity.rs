//! Faults of node and container identity: renamed hosts, copied data directories, removed nodes and orphans.

use super::docker::{Container, Phase, SimDocker};
use super::nodes::SimNode;
use super::world::{Event, Recovery, World};
use crate::check::SimEvent;
use crate::mutants::{self, Mutant};
use agent_core::ContainerOrigin;
use cluster::{ClusterId, Command, CordonOptions, InstanceId, NodeId, Principal, Resources};
use model::catalog::{DesiredServices, Service, Writer};
use std::collections::BTreeSet;

/// A previous cluster. Its containers have Ekiden labels but no instance.
const PREVIOUS_CLUSTER: ClusterId = ClusterId(0xdead);

/// An agent that once created containers here and belongs to no node.
const PREVIOUS_AGENT: u64 = 0xdead;

/// How long a stopped copy may still be considered alive. Its last message counts for 15 s, and a rejected agent
/// retries within 2 s.
const COPY_ALIVE_MS: u64 = 25_000;

/// An agent that runs on its own host from a copy of another agent's data directory.
#[derive(Clone, Copy, Debug)]
pub(super) struct Copied {
    /// The host that the directory came from.
    pub(super) original: usize,
    /// The host with the copy.
    pub(super) copy: usize,
    /// Whether the original and the copy were rejected.
    refused: [bool; 2],
}

impl World {
    /// Renames a host, keeping its agent's data directory.
    pub(super) fn rename_node(&mut self, n: usize) {
        let seat = &mut self.nodes[n];
        seat.n_names += 1;
        seat.description.id = NodeId::new(&format!("n{n}-{}", seat.n_names));
        let name = seat.id();
        self.stats.renames += 1;
        self.log(format_args!("n{n} is renamed to {name}"));
    }

    /// Adds running containers from a previous cluster, and their Consul registrations.
    pub(super) fn add_orphans(&mut self, n: usize) {
        let own = self.nodes[n].description.agent;
        for (ordinal, agent) in [own, PREVIOUS_AGENT].into_iter().enumerate() {
            if self.rng.chance(500) {
                continue;
            }
            let instance = InstanceId::derive(PREVIOUS_CLUSTER, n as u64 + 1, ordinal as u32);
            let node = format!("n{n}");
            let container = Container {
                instance,
                maker: ContainerOrigin {
                    app: "/earlier".to_owned(),
                    node: node.clone(),
                    agent: Some(agent),
                    footprint: None,
                },
                image: "web:0".to_owned(),
                resources: Resources::default(),
                ports: Vec::new(),
                volume: None,
                phase: Phase::Running,
                started_at: self.now,
                n_starts: 1,
            };
            let consul = self.options.consul;
            let engine = &mut self.nodes[n].engine;
            engine.containers.insert(instance.to_string(), container);
            if consul {
                engine.registered.insert(instance, (agent, NodeId::new(&node)));
            }
            self.log(format_args!("n{n} has a container from a previous cluster: {instance}"));
        }
    }

    /// Applies the desired registrations to the node's Consul agent.
    pub(super) fn register(&mut self, n: usize, requested: &DesiredServices) {
        let (own, name) = (self.nodes[n].description.agent, self.nodes[n].id());
        let registered = &mut self.nodes[n].engine.registered;
        let services: BTreeSet<InstanceId> = requested.services.values().filter_map(Service::instance).collect();
        let stays = |it: &InstanceId| {
            let is_strange = *it == InstanceId::derive(PREVIOUS_CLUSTER, n as u64 + 1, 0)
                || *it == InstanceId::derive(PREVIOUS_CLUSTER, n as u64 + 1, 1);
            requested.keep.contains(it)
                || (is_strange && mutants::is_injected(Mutant::KeepsOrphans))
                || (services.contains(it) && mutants::is_injected(Mutant::KeepsOldNames))
        };
        let is_others = |agent: u64| agent != own && !requested.gone.writers.contains(&Writer::Agent(agent));
        registered.retain(|it, (agent, _)| stays(it) || is_others(*agent));
        for instance in services {
            let entry = registered.entry(instance).or_insert_with(|| (own, name.clone()));
            if !mutants::is_injected(Mutant::KeepsOldNames) {
                *entry = (own, name.clone());
            }
        }
    }

    /// Returns the other agents that have entries in the node's Consul agent.
    pub(super) fn other_writers(&self, n: usize) -> BTreeSet<Writer> {
        let SimNode { description, engine, .. } = &self.nodes[n];
        let writers = engine.registered.values().map(|it| it.0).filter(|it| *it != description.agent);
        writers.map(Writer::Agent).collect()
    }

    /// Removes all orphans that a leader knows of, as an operator would.
    pub(super) fn remove_orphans(&mut self) {
        let Some((id, state)) = self.any_leader() else { return };
        let instances: Vec<InstanceId> = state.nodes().flat_map(|it| it.orphans.keys().copied()).collect();
        if !instances.is_empty() {
            self.log(format_args!("an operator removes the orphans {instances:?}"));
            self.submit_as_operator(id, &Command::RemoveOrphans { instances });
        }
    }

    /// Cordons a node for a while, usually with a drain, or uncordons it.
    pub(super) fn toggle_cordon(&mut self, n: usize) {
        let Some((id, state)) = self.any_leader() else { return };
        let node = self.nodes[n].id();
        let Some(known) = state.node(&node) else { return };
        let options = known.cordon.is_none().then(|| CordonOptions {
            drains: self.rng.chance(800),
            reason: String::new(),
            for_ms: Some(self.random_duration(1_000, 20_000)),
        });
        self.log(format_args!("an operator sets the cordon of {node}: {options:?}"));
        self.submit_as_operator(id, &Command::Cordon { node, options });
    }

    /// Removes a lost node, as an operator would.
    pub(super) fn remove_node(&mut self, n: usize) {
        let Some((id, state)) = self.any_leader() else { return };
        let node = self.nodes[n].id();
        if state.node(&node).is_some_and(|it| it.is_lost()) {
            self.log(format_args!("an operator removes {node}"));
            self.submit_as_operator(id, &Command::RemoveNode { node });
        }
    }

    pub(super) fn any_leader(&self) -> Option<(u64, cluster::State)> {
        let leads = |it: &&u64| self.servers[*it].process.as_ref().is_some_and(|it| it.leader.is_some());
        let id = self.servers.keys().find(leads).copied()?;
        Some((id, self.servers.get(&id)?.process.as_ref()?.state.clone()))
    }

    pub(super) fn submit_as_operator(&mut self, id: u64, command: &Command) {
        mutants::enter(id);
        self.n_operations += 1;
        let principal = Principal::anonymous(format!("operator#{}", self.n_operations));
        self.submit(id, &principal, command, super::leader::Requester::Internal);
        self.drain(id);
    }

    /// Copies a connected agent's data directory to a new host, with the same or another name. Faults that could hide
    /// the original are suspended meanwhile, because the copy replaces an original that stays unresponsive.
    pub(super) fn copy_node(&mut self, n: usize) {
        let seat = &self.nodes[n];
        let may_be = self.copied.is_none() && self.network.is_healed() && seat.agent.is_some() && seat.welcome;
        let stands = self.servers.values().any(|it| it.paused_until > self.now);
        if !may_be || stands {
            return;
        }
        let copy = self.nodes.len();
        let mut description = seat.description.clone();
        if self.rng.chance(500) {
            description.id = NodeId::new(&format!("n{n}-copy"));
        }
        let mut seat = SimNode::new(description, SimDocker::new(self.nodes[n].engine.capacity, true));
        seat.saved = self.nodes[n].saved.clone();
        let name = seat.id();
        self.nodes.push(seat);
        self.copied = Some(Copied { original: n, copy, refused: [false; 2] });
        self.nodes[n].copied_until = u64::MAX;
        self.log(format_args!("the data directory of n{n} is copied to host {copy}, named {name}"));
        self.observe(&SimEvent::Copied { original: n, copy });
        self.start_agent(copy);
        let ms = self.rng.range(8_000, 25_000);
        self.after(ms, Event::Undo(Recovery::Copy));
    }

    /// Stops the copy, as an operator would.
    pub(super) fn stop_copy(&mut self) {
        let Some(Copied { original, copy, refused }) = self.copied.take() else { return };
        self.stats.copies += 1;
        self.stats.copies_refused += u64::from(refused == [true; 2]);
        let served = self.nodes[original].link.filter(|_| self.nodes[original].welcome);
        let by = served.and_then(|it| self.server_of(it));
        let at = self.now;
        self.observe(&SimEvent::CopyStops { served_by: by, at });
        self.stop_agent(copy);
        self.nodes[copy].engine.power_off();
        self.nodes[copy].off = true;
        self.nodes[original].copied_until = self.now + COPY_ALIVE_MS;
    }

    /// Returns the server that serves a connection, and its term.
    pub(super) fn server_of(&self, link: u64) -> Option<(u64, u64)> {
        let it = self.links.get(&link)?;
        let member = it.to.unwrap_or(it.member);
        let life = self.servers.get(&member)?.process.as_ref()?;
        Some((member, life.member.status().term))
    }

    /// Records that an agent was accepted, or rejected with a reason.
    pub(super) fn record_admission(&mut self, n: usize, link: u64, refused: Option<&str>) {
        let Some(by) = self.server_of(link) else { return };
        if let Some(it) = self.copied.as_mut().filter(|_| refused.is_some()) {
            it.refused[0] |= it.original == n;
            it.refused[1] |= it.copy == n;
        }
        let (next_link, at) = (self.next_link, self.now);
        self.observe(&SimEvent::Admission { machine: n, by, link, next_link, at, refused });
    }

    /// Returns whether the node's data directory currently has a copy.
    pub(super) fn has_copy(&self, node: usize) -> bool {
        self.copied.is_some_and(|it| it.original == node)
    }
}
