//! Simulated nodes: the real agent state machine on a simulated Docker daemon, and its connection to the servers.

use super::EPOCH;
use super::docker::{Container, Daemon, Engine, Sickness};
use super::network::Place;
use super::world::{Event, Link, World};
use crate::check::Fact;
use crate::mutants::{self, Mutant};
use agent_core::{Agent, Call, DETOUR_MS, Dialer, Ended, Input, Maker, Output, Parts, Saved, Settings};
use cluster::{InstanceId, NodeDescription, NodeId, PortRange, Resources, Timestamp};
use model::catalog::Wish;
use model::protocol::{Assignment, FromAgent, PROTOCOL, Pace, Seen, ToAgent};
use std::collections::{BTreeMap, BTreeSet};

/// A simulated host.
pub(super) struct NodeSeat {
    pub(super) description: NodeDescription,
    /// The number of times it was renamed.
    pub(super) n_names: u32,
    pub(super) engine: Engine,
    /// The agent's on-disk state.
    pub(super) saved: Saved,
    /// Whether `saved` is out of date.
    save_due: bool,
    pub(super) agent: Option<Agent>,
    pub(super) incarnation: u64,
    /// The agent process's random id, and whether a leader has accepted it.
    life: (u64, bool),
    /// Until this time, a copy of its data directory is running or may still be considered alive.
    pub(super) copied_until: u64,
    /// The agent's certificate is expired until this time.
    pub(super) expired_until: u64,
    pub(super) link: Option<u64>,
    /// The previous connection and when it was replaced. It carries heartbeats until the new one is up.
    old_link: Option<(u64, u64)>,
    pub(super) welcome: bool,
    /// When the agent last checked whether it can reach the leader directly.
    looked_at: u64,
    /// The desired Consul registrations and their revision.
    wish: Option<(u64, Wish)>,
    /// The previous desired registrations. Only injected bugs read this.
    earlier_wish: Option<Wish>,
    /// Removed containers that Docker still lists. Empty unless a bug is injected.
    pub(super) gone: Vec<Container>,
    /// The parts of the connection's initial assignments received so far.
    parts: Parts,
    heard_at: u64,
    said_at: u64,
    dialer: Dialer,
    call: Option<Call>,
    /// When the current connection attempt started, or when the next is due.
    dial_at: u64,
    /// The agent's routes to the leader, keyed by term and first-hop server, with the time that each became usable.
    pub(super) ways: BTreeMap<(u64, u64), u64>,
    /// Since when the agent has been unaffected by faults, apart from at most one unavailable server.
    pub(super) well_since: u64,
    /// Cancelled starts.
    pub(super) abandoned: BTreeSet<InstanceId>,
    /// Instances whose logs have already failed to be read once.
    pub(super) unread: BTreeSet<InstanceId>,
    /// Instances with a stop command. Only injected bugs read this.
    stopping: BTreeSet<InstanceId>,
    /// Whether the host is powered off.
    pub(super) off: bool,
}

/// Returns a server's RPC address.
pub(super) fn address_of(member: u64) -> String {
    format!("m{member}:4800")
}

fn member_at(address: &str) -> u64 {
    address.trim_start_matches('m').split(':').next().and_then(|it| it.parse().ok()).unwrap_or(1)
}

impl NodeSeat {
    /// Creates a host with no agent or containers.
    pub(super) fn new(description: NodeDescription, engine: Engine) -> Self {
        Self {
            description,
            n_names: 0,
            engine,
            saved: Saved::default(),
            save_due: false,
            agent: None,
            incarnation: 0,
            life: (0, false),
            copied_until: 0,
            expired_until: 0,
            link: None,
            old_link: None,
            welcome: false,
            looked_at: 0,
            wish: None,
            earlier_wish: None,
            gone: Vec::new(),
            parts: Parts::default(),
            heard_at: 0,
            said_at: 0,
            // `start_agent` sets the real server list.
            dialer: Dialer::new(vec![address_of(1)], 0),
            call: None,
            dial_at: 0,
            ways: BTreeMap::new(),
            well_since: 0,
            abandoned: BTreeSet::new(),
            unread: BTreeSet::new(),
            stopping: BTreeSet::new(),
            off: false,
        }
    }

    /// Returns the labels of a container that this node creates.
    pub(super) fn maker(&self, order: &Assignment) -> Maker {
        let (app, node) = (order.app.to_string(), self.id().to_string());
        Maker { app, node, agent: Some(self.description.agent), footprint: order.footprint() }
    }

    pub(super) fn id(&self) -> NodeId {
        self.description.id.clone()
    }

    fn settings(&self, consul: bool) -> Settings {
        let (node, address) = (self.id(), self.description.address.clone());
        Settings { node, agent: self.description.agent, address, consul, drain_ms: 50 }
    }
}

impl World {
    pub(super) fn found_nodes(&mut self) {
        for n in 0..self.options.n_agents {
            let capacity = Resources {
                cpu_milli: self.rng.range(2, 6) * 1_000,
                memory_bytes: self.rng.range(2, 6) << 29,
                disk_bytes: 1 << 34,
            };
            let rack = if n % 2 == 0 { "a" } else { "b" };
            let description = NodeDescription {
                id: NodeId::new(&format!("n{n}")),
                agent: self.rng.any(),
                address: format!("10.0.0.{n}"),
                capacity,
                ports: PortRange { first: 31_000, last: 31_000 + self.rng.range(5, 40) as u16 },
                attributes: BTreeMap::from([("rack".to_owned(), rack.to_owned())]),
                versions: BTreeMap::new(),
                grants: cluster::Grants::default(),
            };
            let live_restore = self.rng.chance(700);
            let mut engine = Engine::new(capacity, live_restore);
            if self.options.sick_node == Some(n) {
                engine.sick = Some(*self.rng.pick(&[Sickness::Creates, Sickness::Starts]));
            }
            engine.consul = self.options.consul;
            self.nodes.push(NodeSeat::new(description, engine));
            if self.options.strangers {
                self.leave_strangers(n);
            }
            self.start_agent(n);
        }
    }

    fn dialer(&self, n: usize, seed: u64) -> Dialer {
        let members = self.all_members().map(address_of).collect();
        Dialer::new(members, seed.wrapping_add(n as u64))
    }

    pub(super) fn start_agent(&mut self, n: usize) {
        let consul = self.options.consul;
        let life = self.rng.any();
        // A copy dials the servers in a different order than its original.
        let dialer = self.dialer(n, self.nodes[n].description.agent);
        let node = &mut self.nodes[n];
        if node.agent.is_some() || node.off {
            return;
        }
        node.incarnation += 1;
        // 0 is reserved for agents that send no process id.
        node.life = (life.max(1), false);
        node.agent = Some(Agent::new(node.settings(consul), node.saved.clone()));
        (node.save_due, node.wish) = (false, None);
        (node.dialer, node.call, node.dial_at) = (dialer, None, 0);
        (node.ways, node.well_since) = (BTreeMap::new(), self.now);
        node.abandoned.clear();
        let incarnation = node.incarnation;
        self.say(format_args!("the agent of n{n} starts"));
        self.after(1, Event::Agent { node: n, incarnation });
    }

    pub(super) fn end_agent(&mut self, n: usize) {
        let node = &mut self.nodes[n];
        node.agent = None;
        for link in node.link.take().into_iter().chain(node.old_link.take().map(|it| it.0)) {
            self.let_go(link);
        }
        self.say(format_args!("the agent of n{n} stops"));
    }

    /// Runs the agent's periodic work.
    pub(super) fn agent_wakes(&mut self, n: usize, incarnation: u64) {
        let node = &mut self.nodes[n];
        if node.incarnation != incarnation || node.agent.is_none() {
            return;
        }
        let wake_ms = self.options.life.wake_ms;
        self.after(wake_ms, Event::Agent { node: n, incarnation });
        self.save(n);
        self.look_at_ways(n);
        let node = &self.nodes[n];
        let pace = self.pace(n);
        let looks = node.welcome && self.now > node.looked_at + DETOUR_MS;
        let leader = node.call.as_ref().and_then(|it| it.instead_of.clone()).filter(|_| looks);
        if node.link.is_some() && self.now > node.heard_at + pace.patience_ms {
            self.hang_up(n, Ended::Silent);
        } else if let Some(leader) = leader {
            self.nodes[n].looked_at = self.now;
            if self.takes_connections(n, member_at(&leader)) {
                self.hang_up(n, Ended::Elsewhere(Some(leader)));
            }
        }
        let node = &self.nodes[n];
        if let Some((link, since)) = node.old_link {
            if self.now > since + 4 * pace.patience_ms {
                self.nodes[n].old_link = None;
                self.let_go(link);
            } else if self.now % pace.alive_every_ms < wake_ms {
                self.send_over(link, true, || Event::ToMember { link, message: FromAgent::Alive });
            }
        }
        let node = &self.nodes[n];
        if node.link.is_none() && self.now >= node.dial_at {
            self.dial(n);
        } else if node.link.is_some() && self.now + wake_ms > node.said_at + pace.alive_every_ms {
            let generation = node.agent.as_ref().map_or(0, Agent::generation);
            let sign = if node.welcome { FromAgent::Obeys { generation, time: None } } else { FromAgent::Alive };
            self.agent_sends(n, sign);
        }
        let due = self.nodes[n].agent.as_ref().and_then(Agent::wake_at);
        if due.is_some_and(|it| it.0 <= EPOCH + self.now) {
            self.agent_takes(n, Input::Tick);
        }
    }

    fn save(&mut self, n: usize) {
        let node = &mut self.nodes[n];
        if let Some(agent) = node.agent.as_ref().filter(|_| node.save_due) {
            node.saved = agent.saved();
            node.save_due = false;
        }
    }

    fn pace(&self, n: usize) -> Pace {
        let pace = self.nodes[n].dialer.pace();
        if mutants::planted(Mutant::WaitsAsLongAsEver) { Pace { patience_ms: 5_000, ..pace } } else { pace }
    }

    /// Closes a connection from the agent's side.
    fn let_go(&mut self, link: u64) {
        let Some(it) = self.links.remove(&link) else { return };
        let (node, member) = (Place::Node(it.node), Place::Member(it.member));
        if self.network.is_cut(node, member) {
            return;
        }
        self.after(5, Event::AgentGone { member: it.member, link });
        // A relaying server closes its connection to the leader too.
        if let Some(leader) = it.to.filter(|it| !self.network.is_cut(member, Place::Member(*it))) {
            self.after(5, Event::AgentGone { member: leader, link });
        }
    }

    /// Tells the agent that its connection has closed.
    fn line_ended(&mut self, n: usize, ended: Ended) {
        let node = &mut self.nodes[n];
        node.link = None;
        let ended = match ended {
            Ended::Elsewhere(leader) if node.welcome => Ended::Served(leader),
            Ended::Silent | Ended::GivenUp if node.welcome => ended,
            Ended::Silent | Ended::GivenUp => Ended::Unreachable,
            _ if node.welcome => Ended::Served(None),
            ended => ended,
        };
        let was_welcome = std::mem::take(&mut node.welcome);
        let what = format!("{ended:?}");
        let call = node.call.take();
        if let Some(call) = &call {
            node.dial_at = self.now + node.dialer.ended(call, ended, self.now - node.dial_at);
        }
        self.say(format_args!("n{n}: {what} after {call:?}"));
        if was_welcome {
            self.agent_takes(n, Input::Disconnected);
        }
    }

    fn hang_up(&mut self, n: usize, ended: Ended) {
        if let Some(link) = self.nodes[n].link {
            // Keep the old connection for heartbeats: a silent peer, a relay or a leader that accepts no reports may
            // still receive them.
            let is_kept = self.nodes[n].welcome && !matches!(ended, Ended::Unreachable | Ended::Refused);
            let gone =
                if is_kept { self.nodes[n].old_link.replace((link, self.now)).map(|it| it.0) } else { Some(link) };
            if let Some(gone) = gone {
                self.let_go(gone);
            }
            self.say(format_args!("n{n} closes connection {link}"));
            self.line_ended(n, ended);
        }
        if mutants::planted(Mutant::StopsWhenCutOff) {
            self.stop_all(n, |_| true);
        }
    }

    fn dial(&mut self, n: usize) {
        self.next_link += 1;
        let link = self.next_link;
        let node = &mut self.nodes[n];
        let call = node.dialer.call();
        let (member, relay) = (member_at(&call.server), call.instead_of.is_some());
        (node.call, node.dial_at) = (Some(call), self.now);
        node.link = Some(link);
        node.welcome = false;
        node.parts = Parts::default();
        node.heard_at = self.now;
        let connect_ms = node.dialer.pace().connect_ms;
        let cluster = node.agent.as_ref().and_then(Agent::cluster);
        let description = node.description.clone();
        // The bug hides the process id.
        let life = if mutants::planted(Mutant::WelcomesCopies) { 0 } else { node.life.0 };
        let taken_in = node.life.1;
        self.links.insert(link, Link { node: n, member, to: None, stuck: [false; 2], last: [0; 2] });
        if !self.takes_connections(n, member) {
            let ms = if self.is_linked(n, member) { 20 } else { connect_ms };
            return self.after(ms, Event::NoAnswer { link });
        }
        self.agent_sends(
            n,
            FromAgent::Hello { protocol: PROTOCOL, cluster, node: description, life, taken_in, relay, opens: false },
        );
    }

    fn is_linked(&self, n: usize, member: u64) -> bool {
        let (here, there) = (Place::Node(n), Place::Member(member));
        !self.network.is_cut(here, there) && !self.network.is_cut(there, here)
    }

    fn takes_connections(&self, n: usize, member: u64) -> bool {
        self.is_linked(n, member) && self.is_alive(member) && self.nodes[n].expired_until <= self.now
    }

    /// Handles a failed connection attempt.
    pub(super) fn no_answer(&mut self, link: u64) {
        let Some(it) = self.links.remove(&link) else { return };
        if self.nodes[it.node].link == Some(link) {
            self.line_ended(it.node, Ended::Unreachable);
        }
    }

    fn agent_sends(&mut self, n: usize, mut message: FromAgent) {
        self.nodes[n].said_at = self.now;
        if mutants::planted(Mutant::ClaimsRemoved)
            && let FromAgent::Report { observations, .. } = &mut message
        {
            let stopping = &self.nodes[n].stopping;
            observations.iter_mut().filter(|it| stopping.contains(&it.instance)).for_each(|it| it.seen = Seen::Removed);
        }
        if let Some(link) = self.nodes[n].link {
            self.send_over(link, true, || Event::ToMember { link, message });
        }
    }

    /// Handles a connection that the other side closed.
    pub(super) fn link_lost(&mut self, link: u64) {
        let Some(it) = self.links.get(&link).copied() else { return };
        let (from, to) = (Place::Member(it.member), Place::Node(it.node));
        if self.network.is_cut(from, to) {
            return;
        }
        self.let_go(link);
        if self.nodes[it.node].link == Some(link) {
            self.line_ended(it.node, Ended::Unreachable);
        }
    }

    pub(super) fn agent_hears(&mut self, link: u64, message: ToAgent) {
        let Some(n) = self.links.get(&link).map(|it| it.node) else { return };
        let node = &mut self.nodes[n];
        if node.agent.is_none() || node.link != Some(link) {
            return;
        }
        node.heard_at = self.now;
        match message {
            ToAgent::Elsewhere { leader } => {
                self.let_go(link);
                self.line_ended(n, Ended::Elsewhere(leader));
            }
            ToAgent::Refused { reason } => {
                self.heard_verdict(n, link, Some(&reason));
                self.let_go(link);
                self.line_ended(n, Ended::Refused);
            }
            ToAgent::Welcome { cluster, pace, direct, .. } => {
                if let Some(call) = node.call.as_mut().filter(|_| direct) {
                    call.met_leader();
                }
                (node.welcome, node.looked_at) = (true, self.now);
                let old = node.old_link.take();
                node.life.1 = true;
                node.dialer.keep_pace(pace.unwrap_or(Pace::of(10_000)));
                if let Some((old, _)) = old {
                    self.let_go(old);
                }
                self.heard_verdict(n, link, None);
                self.agent_takes(n, Input::Connected { cluster });
            }
            ToAgent::Reported { sequence } => self.agent_takes(n, Input::Reported { sequence }),
            ToAgent::Gone { gone } => self.agent_takes(n, Input::Gone { gone }),
            ToAgent::Alive | ToAgent::Open { .. } | ToAgent::Keep { .. } => {}
            ToAgent::Assign { generation, assignments, forget, destroy, more, .. } => {
                let stops = assignments.iter().filter(|it| it.stop).map(|it| it.instance);
                node.stopping.extend(stops);
                let whole = node.parts.take(generation, assignments, forget, destroy, more);
                let Some(Input::Assigned { generation, assignments, forget, destroy, complete }) = whole else {
                    return;
                };
                if mutants::planted(Mutant::ObeysOldGenerations) {
                    let consul = self.options.consul;
                    let agent = node.agent.as_ref().map(Agent::saved).unwrap_or_default();
                    // Make the agent forget the newer generation.
                    if generation < agent.generation {
                        node.agent = Some(Agent::new(node.settings(consul), Saved { generation: 0, ..agent }));
                        if let Some(cluster) = node.saved.cluster {
                            self.agent_takes(n, Input::Connected { cluster });
                        }
                    }
                }
                let known = self.nodes[n].agent.as_ref().map_or(0, |it| it.saved().generation);
                if mutants::planted(Mutant::StopsUnlisted) {
                    self.stop_all(n, |it| assignments.iter().all(|listed| listed.instance != it));
                }
                self.say(format_args!(
                    "n{n} receives generation {generation} over {link}: {} assignments, complete: {complete}",
                    assignments.len()
                ));
                self.agent_takes(n, Input::Assigned { generation, assignments, forget, destroy, complete });
                let id = self.nodes[n].id();
                let obeyed = self.nodes[n].agent.as_ref().is_some_and(|it| it.saved().generation == generation);
                if obeyed && (generation >= known || mutants::planted(Mutant::ObeysOldGenerations)) {
                    self.see(&Fact::Obeyed { node: &id, generation });
                }
            }
        }
    }

    /// Passes an input to the agent and executes its outputs.
    pub(super) fn agent_takes(&mut self, n: usize, input: Input) {
        let now = Timestamp(EPOCH + self.now);
        let Some(agent) = self.nodes[n].agent.as_mut() else { return };
        agent.handle(input, now);
        for output in agent.drain() {
            self.carry_out(n, output);
        }
    }

    fn carry_out(&mut self, n: usize, output: Output) {
        match output {
            Output::Report { sequence, observations, destroyed } => {
                self.agent_sends(n, FromAgent::Report { sequence, observations, destroyed });
            }
            Output::Writers { writers } => self.agent_sends(n, FromAgent::Writers { writers }),
            Output::Degraded { reason, mute } => self.agent_sends(n, FromAgent::Degraded { reason, mute }),
            Output::Strangers { .. } if mutants::planted(Mutant::HidesOrphans) => {}
            Output::Strangers { strangers } => self.agent_sends(n, FromAgent::Strangers { strangers }),
            Output::Reconnect { reason } => {
                self.say(format_args!("n{n} reconnects: {reason}"));
                self.hang_up(n, Ended::GivenUp);
            }
            Output::Save => self.nodes[n].save_due = true,
            Output::Note(note) => self.say(format_args!("n{n} logs {note:?}")),
            Output::Publish { revision, wish, .. } => {
                let incarnation = self.nodes[n].incarnation;
                let earlier = self.nodes[n].wish.replace((revision, wish));
                self.nodes[n].earlier_wish = earlier.map(|it| it.1);
                let ms = self.rng.range(5, 400);
                self.after(ms, Event::Publishes { node: n, incarnation, revision });
            }
            errand => self.send_out(n, errand),
        }
    }

    /// Writes the desired registrations to Consul. A failed write is retried until a newer revision replaces it.
    pub(super) fn publishes(&mut self, n: usize, incarnation: u64, revision: u64) {
        if self.nodes[n].incarnation != incarnation {
            return;
        }
        let Some((_, wish)) = self.nodes[n].wish.clone().filter(|it| it.0 == revision) else { return };
        if !self.calm && self.rng.chance(100) {
            self.after(500, Event::Publishes { node: n, incarnation, revision });
            return self.agent_takes(n, Input::PublishFailed { reason: "connection refused".to_owned() });
        }
        self.register(n, &wish);
        if let Some(earlier) = self.nodes[n].earlier_wish.take().filter(|_| mutants::planted(Mutant::OldWishesWin)) {
            self.register(n, &earlier);
        }
        let writers = self.other_writers(n);
        self.agent_takes(n, Input::Written { writers });
        self.agent_takes(n, Input::Published { revision });
    }

    pub(super) fn daemon(&self, n: usize) -> Daemon {
        self.nodes[n].engine.daemon
    }
}
