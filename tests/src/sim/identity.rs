//! Faults of node and container identity: renamed hosts, copied data directories, removed nodes and orphans.

use super::docker::{Container, Engine, Phase};
use super::nodes::NodeSeat;
use super::world::{Event, Undo, World};
use crate::check::Fact;
use crate::mutants::{self, Mutant};
use agent_core::Maker;
use cluster::{ClusterId, Command, CordonTerms, InstanceId, NodeId, Principal, Resources};
use model::catalog::{Service, Wish, Writer};
use std::collections::BTreeSet;

/// A previous cluster. Its containers have Ekiden labels but no instance.
const EARLIER_LIFE: ClusterId = ClusterId(0xdead);

/// An agent that once created containers here and belongs to no node.
const EARLIER_AGENT: u64 = 0xdead;

/// How long a stopped copy may still be considered alive. Its last message counts for 15 s, and a rejected agent
/// retries within 2 s.
const COPY_COUNTS_MS: u64 = 25_000;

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
        self.figures.renames += 1;
        self.say(format_args!("n{n} is renamed to {name}"));
    }

    /// Adds running containers from a previous cluster, and their Consul registrations.
    pub(super) fn leave_strangers(&mut self, n: usize) {
        let own = self.nodes[n].description.agent;
        for (ordinal, agent) in [own, EARLIER_AGENT].into_iter().enumerate() {
            if self.rng.chance(500) {
                continue;
            }
            let instance = InstanceId::derive(EARLIER_LIFE, n as u64 + 1, ordinal as u32);
            let node = format!("n{n}");
            let container = Container {
                instance,
                maker: Maker { app: "/earlier".to_owned(), node: node.clone(), agent: Some(agent), footprint: None },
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
            self.say(format_args!("n{n} has a container from a previous cluster: {instance}"));
        }
    }

    /// Applies the desired registrations to the node's Consul agent.
    pub(super) fn register(&mut self, n: usize, wish: &Wish) {
        let (own, name) = (self.nodes[n].description.agent, self.nodes[n].id());
        let registered = &mut self.nodes[n].engine.registered;
        let services: BTreeSet<InstanceId> = wish.services.values().filter_map(Service::instance).collect();
        let stays = |it: &InstanceId| {
            let is_strange = *it == InstanceId::derive(EARLIER_LIFE, n as u64 + 1, 0)
                || *it == InstanceId::derive(EARLIER_LIFE, n as u64 + 1, 1);
            wish.keep.contains(it)
                || (is_strange && mutants::planted(Mutant::KeepsOrphans))
                || (services.contains(it) && mutants::planted(Mutant::KeepsOldNames))
        };
        let is_others = |agent: u64| agent != own && !wish.gone.writers.contains(&Writer::Agent(agent));
        registered.retain(|it, (agent, _)| stays(it) || is_others(*agent));
        for instance in services {
            let entry = registered.entry(instance).or_insert_with(|| (own, name.clone()));
            if !mutants::planted(Mutant::KeepsOldNames) {
                *entry = (own, name.clone());
            }
        }
    }

    /// Returns the other agents that have entries in the node's Consul agent.
    pub(super) fn other_writers(&self, n: usize) -> BTreeSet<Writer> {
        let NodeSeat { description, engine, .. } = &self.nodes[n];
        let writers = engine.registered.values().map(|it| it.0).filter(|it| *it != description.agent);
        writers.map(Writer::Agent).collect()
    }

    /// Removes all orphans that a leader knows of, as an operator would.
    pub(super) fn remove_orphans(&mut self) {
        let Some((id, state)) = self.a_leader() else { return };
        let instances: Vec<InstanceId> = state.nodes().flat_map(|it| it.orphans.keys().copied()).collect();
        if !instances.is_empty() {
            self.say(format_args!("an operator removes the orphans {instances:?}"));
            self.operator_asks(id, &Command::RemoveOrphans { instances });
        }
    }

    /// Cordons a node for a while, usually with a drain, or uncordons it.
    pub(super) fn close_node(&mut self, n: usize) {
        let Some((id, state)) = self.a_leader() else { return };
        let node = self.nodes[n].id();
        let Some(known) = state.node(&node) else { return };
        let terms = known.cordon.is_none().then(|| CordonTerms {
            drains: self.rng.chance(800),
            reason: String::new(),
            for_ms: Some(self.lasting(1_000, 20_000)),
        });
        self.say(format_args!("an operator sets the cordon of {node}: {terms:?}"));
        self.operator_asks(id, &Command::Cordon { node, terms });
    }

    /// Removes a lost node, as an operator would.
    pub(super) fn forget_node(&mut self, n: usize) {
        let Some((id, state)) = self.a_leader() else { return };
        let node = self.nodes[n].id();
        if state.node(&node).is_some_and(|it| it.is_lost()) {
            self.say(format_args!("an operator removes {node}"));
            self.operator_asks(id, &Command::RemoveNode { node });
        }
    }

    pub(super) fn a_leader(&self) -> Option<(u64, cluster::State)> {
        let leads = |it: &&u64| self.seats[*it].life.as_ref().is_some_and(|it| it.leader.is_some());
        let id = self.seats.keys().find(leads).copied()?;
        Some((id, self.seats.get(&id)?.life.as_ref()?.state.clone()))
    }

    pub(super) fn operator_asks(&mut self, id: u64, command: &Command) {
        mutants::enter(id);
        self.n_operations += 1;
        let principal = Principal::at(format!("operator#{}", self.n_operations));
        self.submit(id, &principal, command, super::office::Asked::Nobody);
        self.drain(id);
    }

    /// Copies a connected agent's data directory to a new host, with the same or another name. Faults that could hide
    /// the original are suspended meanwhile, because the copy replaces an original that stays unresponsive.
    pub(super) fn copy_node(&mut self, n: usize) {
        let seat = &self.nodes[n];
        let may_be = self.copied.is_none() && self.network.is_whole() && seat.agent.is_some() && seat.welcome;
        let stands = self.seats.values().any(|it| it.paused_until > self.now);
        if !may_be || stands {
            return;
        }
        let copy = self.nodes.len();
        let mut description = seat.description.clone();
        if self.rng.chance(500) {
            description.id = NodeId::new(&format!("n{n}-copy"));
        }
        let mut seat = NodeSeat::new(description, Engine::new(self.nodes[n].engine.capacity, true));
        seat.saved = self.nodes[n].saved.clone();
        let name = seat.id();
        self.nodes.push(seat);
        self.copied = Some(Copied { original: n, copy, refused: [false; 2] });
        self.nodes[n].copied_until = u64::MAX;
        self.say(format_args!("the data directory of n{n} is copied to host {copy}, named {name}"));
        self.see(&Fact::Copied { original: n, copy });
        self.start_agent(copy);
        let ms = self.rng.range(8_000, 25_000);
        self.after(ms, Event::Undo(Undo::Copy));
    }

    /// Stops the copy, as an operator would.
    pub(super) fn stop_copy(&mut self) {
        let Some(Copied { original, copy, refused }) = self.copied.take() else { return };
        self.figures.copies += 1;
        self.figures.copies_refused += u64::from(refused == [true; 2]);
        let served = self.nodes[original].link.filter(|_| self.nodes[original].welcome);
        let by = served.and_then(|it| self.server_of(it));
        let at = self.now;
        self.see(&Fact::CopyStops { served_by: by, at });
        self.end_agent(copy);
        self.nodes[copy].engine.power_off();
        self.nodes[copy].off = true;
        self.nodes[original].copied_until = self.now + COPY_COUNTS_MS;
    }

    /// Returns the server that serves a connection, and its term.
    pub(super) fn server_of(&self, link: u64) -> Option<(u64, u64)> {
        let it = self.links.get(&link)?;
        let member = it.to.unwrap_or(it.member);
        let life = self.seats.get(&member)?.life.as_ref()?;
        Some((member, life.member.status().term))
    }

    /// Records that an agent was accepted, or rejected with a reason.
    pub(super) fn heard_verdict(&mut self, n: usize, link: u64, refused: Option<&str>) {
        let Some(by) = self.server_of(link) else { return };
        if let Some(it) = self.copied.as_mut().filter(|_| refused.is_some()) {
            it.refused[0] |= it.original == n;
            it.refused[1] |= it.copy == n;
        }
        let (next_link, at) = (self.next_link, self.now);
        self.see(&Fact::Verdict { machine: n, by, link, next_link, at, refused });
    }

    /// Returns whether the node's data directory currently has a copy.
    pub(super) fn spares_copied(&self, node: usize) -> bool {
        self.copied.is_some_and(|it| it.original == node)
    }
}
