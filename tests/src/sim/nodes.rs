//! Simulated nodes: the real agent state machine on a simulated Docker daemon, and its connection to the servers.

use super::EPOCH;
use super::docker::{Container, DaemonStatus, Defect, SimDocker};
use super::network::Host;
use super::world::{Event, Link, World};
use crate::check::SimEvent;
use crate::mutants::{self, Mutant};
use agent_core::{
    Agent, AssignmentAssembler, ContainerOrigin, DialAttempt, DialOutcome, Dialer, Input, Output, RELAY_RECHECK_MS,
    SavedState, Settings,
};
use cluster::{InstanceId, NodeDescription, NodeId, PortRange, Resources, Timestamp};
use model::catalog::DesiredServices;
use model::protocol::{Assignment, FromAgent, HeartbeatTiming, ObservedState, PROTOCOL, ToAgent};
use model::{PROTOCOL_REVISION, PROTOCOL_REVISION_KEY};
use std::collections::{BTreeMap, BTreeSet};

/// A simulated host.
pub(super) struct SimNode {
    pub(super) description: NodeDescription,
    /// The number of times it was renamed.
    pub(super) n_names: u32,
    pub(super) engine: SimDocker,
    /// The agent's on-disk state.
    pub(super) saved: SavedState,
    /// Whether `saved` is out of date.
    save_due: bool,
    pub(super) agent: Option<Agent>,
    pub(super) incarnation: u64,
    /// The agent process's random id, and whether a leader has accepted it.
    process: (u64, bool),
    /// Until this time, a copy of its data directory is running or may still be considered alive.
    pub(super) copied_until: u64,
    /// The agent's certificate is expired until this time.
    pub(super) expired_until: u64,
    pub(super) link: Option<u64>,
    /// The previous connection and when it was replaced. It carries heartbeats until the new one is up.
    old_link: Option<(u64, u64)>,
    pub(super) welcome: bool,
    /// When the agent last checked whether it can reach the leader directly.
    probed_at: u64,
    /// The desired Consul registrations and their revision.
    desired: Option<(u64, DesiredServices)>,
    /// The previous desired registrations. Only injected bugs read this.
    previous_desired: Option<DesiredServices>,
    /// Removed containers that Docker still lists. Empty unless a bug is injected.
    pub(super) gone: Vec<Container>,
    /// The parts of the connection's initial assignments received so far.
    parts: AssignmentAssembler,
    received_at: u64,
    sent_at: u64,
    dialer: Dialer,
    call: Option<DialAttempt>,
    /// When the current connection attempt started, or when the next is due.
    dial_at: u64,
    /// The agent's routes to the leader, keyed by term and first-hop server, with the time that each became usable.
    pub(super) routes: BTreeMap<(u64, u64), u64>,
    /// Since when the agent has been unaffected by faults, apart from at most one unavailable server.
    pub(super) unaffected_since: u64,
    /// Cancelled starts.
    pub(super) abandoned: BTreeSet<InstanceId>,
    /// Instances whose logs have already failed to be read once.
    pub(super) unread: BTreeSet<InstanceId>,
    /// Instances with a stop command. Only injected bugs read this.
    stopping: BTreeSet<InstanceId>,
    /// When its agent last announced a restart.
    pub(super) announced_at: u64,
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

impl SimNode {
    /// Creates a host with no agent or containers.
    pub(super) fn new(description: NodeDescription, engine: SimDocker) -> Self {
        Self {
            description,
            n_names: 0,
            engine,
            saved: SavedState::default(),
            save_due: false,
            agent: None,
            incarnation: 0,
            process: (0, false),
            copied_until: 0,
            expired_until: 0,
            link: None,
            old_link: None,
            welcome: false,
            probed_at: 0,
            desired: None,
            previous_desired: None,
            gone: Vec::new(),
            parts: AssignmentAssembler::default(),
            received_at: 0,
            sent_at: 0,
            // `start_agent` sets the real server list.
            dialer: Dialer::new(vec![address_of(1)], 0),
            call: None,
            dial_at: 0,
            routes: BTreeMap::new(),
            unaffected_since: 0,
            abandoned: BTreeSet::new(),
            unread: BTreeSet::new(),
            stopping: BTreeSet::new(),
            announced_at: 0,
            off: false,
        }
    }

    /// Returns the labels of a container that this node creates.
    pub(super) fn maker(&self, order: &Assignment) -> ContainerOrigin {
        let (app, node) = (order.app.to_string(), self.id().to_string());
        ContainerOrigin { app, node, agent: Some(self.description.agent), footprint: order.footprint() }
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
    pub(super) fn create_nodes(&mut self) {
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
                // Every fourth agent is of a release that cannot pull images ahead of a start.
                versions: (n % 4 != 3)
                    .then(|| (PROTOCOL_REVISION_KEY.to_owned(), PROTOCOL_REVISION.to_string()))
                    .into_iter()
                    .collect(),
                grants: cluster::Grants::default(),
            };
            let live_restore = self.rng.chance(700);
            let mut engine = SimDocker::new(capacity, live_restore);
            if self.options.broken_node == Some(n) {
                engine.defect = Some(*self.rng.pick(&[Defect::CreateFails, Defect::StartFails]));
            }
            engine.consul = self.options.consul;
            self.nodes.push(SimNode::new(description, engine));
            if self.options.orphans {
                self.add_orphans(n);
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
        node.process = (life.max(1), false);
        node.agent = Some(Agent::new(node.settings(consul), node.saved.clone()));
        (node.save_due, node.desired) = (false, None);
        (node.dialer, node.call, node.dial_at) = (dialer, None, 0);
        (node.routes, node.unaffected_since) = (BTreeMap::new(), self.now);
        node.abandoned.clear();
        let incarnation = node.incarnation;
        self.log(format_args!("the agent of n{n} starts"));
        self.after(1, Event::Agent { node: n, incarnation });
    }

    /// Delivers the last message of an agent that stops, if it has a working connection.
    pub(super) fn announce_restart(&mut self, n: usize) {
        let Some(link) = self.nodes[n].link.filter(|_| self.nodes[n].welcome) else { return };
        if self.links.get(&link).is_some_and(|open| open.to.is_none() && self.is_linked(n, open.member)) {
            self.nodes[n].announced_at = self.now;
            let reason = Some(model::NodeCondition::RESTARTING.to_owned());
            self.server_receives(link, FromAgent::Degraded { reason, consul_error: None });
        }
    }

    pub(super) fn stop_agent(&mut self, n: usize) {
        let node = &mut self.nodes[n];
        node.agent = None;
        for link in node.link.take().into_iter().chain(node.old_link.take().map(|it| it.0)) {
            self.release_link(link);
        }
        self.log(format_args!("the agent of n{n} stops"));
    }

    /// Runs the agent's periodic work.
    pub(super) fn agent_tick(&mut self, n: usize, incarnation: u64) {
        let node = &mut self.nodes[n];
        if node.incarnation != incarnation || node.agent.is_none() {
            return;
        }
        let wake_ms = self.options.time_scale.wake_ms;
        self.after(wake_ms, Event::Agent { node: n, incarnation });
        self.save(n);
        self.update_routes(n);
        let node = &self.nodes[n];
        let pace = self.pace(n);
        let looks = node.welcome && self.now > node.probed_at + RELAY_RECHECK_MS;
        let leader = node.call.as_ref().and_then(|it| it.relay_for.clone()).filter(|_| looks);
        if node.link.is_some() && self.now > node.received_at + pace.idle_timeout_ms {
            self.disconnect_agent(n, DialOutcome::TimedOut);
        } else if let Some(leader) = leader {
            self.nodes[n].probed_at = self.now;
            if self.accepts_connections(n, member_at(&leader)) {
                self.disconnect_agent(n, DialOutcome::NotLeader(Some(leader)));
            }
        }
        let node = &self.nodes[n];
        if let Some((link, since)) = node.old_link {
            if self.now > since + 4 * pace.idle_timeout_ms {
                self.nodes[n].old_link = None;
                self.release_link(link);
            } else if self.now % pace.alive_every_ms < wake_ms {
                self.send_over(link, true, || Event::ToMember { link, message: FromAgent::Alive });
            }
        }
        let node = &self.nodes[n];
        if node.link.is_none() && self.now >= node.dial_at {
            self.dial(n);
        } else if node.link.is_some() && self.now + wake_ms > node.sent_at + pace.alive_every_ms {
            let generation = node.agent.as_ref().map_or(0, Agent::generation);
            let sign = if node.welcome {
                FromAgent::Heartbeat { generation, time: None, outcomes: None }
            } else {
                FromAgent::Alive
            };
            self.agent_sends(n, sign);
        }
        let due = self.nodes[n].agent.as_ref().and_then(Agent::wake_at);
        if due.is_some_and(|it| it.0 <= EPOCH + self.now) {
            self.agent_handle(n, Input::Tick);
        }
    }

    fn save(&mut self, n: usize) {
        let node = &mut self.nodes[n];
        if let Some(agent) = node.agent.as_ref().filter(|_| node.save_due) {
            node.saved = agent.saved();
            node.save_due = false;
        }
    }

    fn pace(&self, n: usize) -> HeartbeatTiming {
        let pace = self.nodes[n].dialer.timing();
        if mutants::is_injected(Mutant::WaitsAsLongAsEver) {
            HeartbeatTiming { idle_timeout_ms: 5_000, ..pace }
        } else {
            pace
        }
    }

    /// Closes a connection from the agent's side.
    fn release_link(&mut self, link: u64) {
        let Some(it) = self.links.remove(&link) else { return };
        let (node, member) = (Host::Node(it.node), Host::Member(it.member));
        if self.network.is_cut(node, member) {
            return;
        }
        self.after(5, Event::AgentGone { member: it.member, link });
        // A relaying server closes its connection to the leader too.
        if let Some(leader) = it.to.filter(|it| !self.network.is_cut(member, Host::Member(*it))) {
            self.after(5, Event::AgentGone { member: leader, link });
        }
    }

    /// Tells the agent that its connection has closed.
    fn link_closed(&mut self, n: usize, ended: DialOutcome) {
        let node = &mut self.nodes[n];
        node.link = None;
        let ended = match ended {
            DialOutcome::NotLeader(leader) if node.welcome => DialOutcome::Closed(leader),
            DialOutcome::TimedOut | DialOutcome::Abandoned if node.welcome => ended,
            DialOutcome::TimedOut | DialOutcome::Abandoned => DialOutcome::Unreachable,
            _ if node.welcome => DialOutcome::Closed(None),
            ended => ended,
        };
        let was_welcome = std::mem::take(&mut node.welcome);
        let what = format!("{ended:?}");
        let call = node.call.take();
        if let Some(call) = &call {
            node.dial_at = self.now + node.dialer.record_outcome(call, ended, self.now - node.dial_at);
        }
        self.log(format_args!("n{n}: {what} after {call:?}"));
        if was_welcome {
            self.agent_handle(n, Input::Disconnected);
        }
    }

    fn disconnect_agent(&mut self, n: usize, ended: DialOutcome) {
        if let Some(link) = self.nodes[n].link {
            // Keep the old connection for heartbeats: a silent peer, a relay or a leader that accepts no reports may
            // still receive them.
            let is_kept = self.nodes[n].welcome && !matches!(ended, DialOutcome::Unreachable | DialOutcome::Rejected);
            let gone =
                if is_kept { self.nodes[n].old_link.replace((link, self.now)).map(|it| it.0) } else { Some(link) };
            if let Some(gone) = gone {
                self.release_link(gone);
            }
            self.log(format_args!("n{n} closes connection {link}"));
            self.link_closed(n, ended);
        }
        if mutants::is_injected(Mutant::StopsWhenCutOff) {
            self.stop_all(n, |_| true);
        }
    }

    fn dial(&mut self, n: usize) {
        self.next_link += 1;
        let link = self.next_link;
        let node = &mut self.nodes[n];
        let call = node.dialer.next_attempt();
        let (member, relay) = (member_at(&call.server), call.relay_for.is_some());
        (node.call, node.dial_at) = (Some(call), self.now);
        node.link = Some(link);
        node.welcome = false;
        node.parts = AssignmentAssembler::default();
        node.received_at = self.now;
        let connect_ms = node.dialer.timing().connect_ms;
        let cluster = node.agent.as_ref().and_then(Agent::cluster);
        let description = node.description.clone();
        // The bug hides the process id.
        let life = if mutants::is_injected(Mutant::WelcomesCopies) { 0 } else { node.process.0 };
        let accepted = node.process.1;
        self.links.insert(link, Link { node: n, member, to: None, stuck: [false; 2], last: [0; 2] });
        if !self.accepts_connections(n, member) {
            let ms = if self.is_linked(n, member) { 20 } else { connect_ms };
            return self.after(ms, Event::ConnectFailed { link });
        }
        self.agent_sends(
            n,
            FromAgent::Hello { protocol: PROTOCOL, cluster, node: description, life, accepted, relay, opens: false },
        );
    }

    fn is_linked(&self, n: usize, member: u64) -> bool {
        let (here, there) = (Host::Node(n), Host::Member(member));
        !self.network.is_cut(here, there) && !self.network.is_cut(there, here)
    }

    fn accepts_connections(&self, n: usize, member: u64) -> bool {
        self.is_linked(n, member) && self.is_alive(member) && self.nodes[n].expired_until <= self.now
    }

    /// Handles a failed connection attempt.
    pub(super) fn connect_failed(&mut self, link: u64) {
        let Some(it) = self.links.remove(&link) else { return };
        if self.nodes[it.node].link == Some(link) {
            self.link_closed(it.node, DialOutcome::Unreachable);
        }
    }

    pub(super) fn agent_sends(&mut self, n: usize, mut message: FromAgent) {
        self.nodes[n].sent_at = self.now;
        if mutants::is_injected(Mutant::ClaimsRemoved)
            && let FromAgent::Report { observations, .. } = &mut message
        {
            let stopping = &self.nodes[n].stopping;
            observations
                .iter_mut()
                .filter(|it| stopping.contains(&it.instance))
                .for_each(|it| it.seen = ObservedState::Removed);
        }
        if let Some(link) = self.nodes[n].link {
            self.send_over(link, true, || Event::ToMember { link, message });
        }
    }

    /// Handles a connection that the other side closed.
    pub(super) fn link_lost(&mut self, link: u64) {
        let Some(it) = self.links.get(&link).copied() else { return };
        let (from, to) = (Host::Member(it.member), Host::Node(it.node));
        if self.network.is_cut(from, to) {
            return;
        }
        self.release_link(link);
        if self.nodes[it.node].link == Some(link) {
            self.link_closed(it.node, DialOutcome::Unreachable);
        }
    }

    pub(super) fn agent_receives(&mut self, link: u64, message: ToAgent) {
        let Some(n) = self.links.get(&link).map(|it| it.node) else { return };
        let node = &mut self.nodes[n];
        if node.agent.is_none() || node.link != Some(link) {
            return;
        }
        node.received_at = self.now;
        match message {
            ToAgent::Elsewhere { leader } => {
                self.release_link(link);
                self.link_closed(n, DialOutcome::NotLeader(leader));
            }
            ToAgent::Refused { reason } => {
                self.record_admission(n, link, Some(&reason));
                self.release_link(link);
                self.link_closed(n, DialOutcome::Rejected);
            }
            ToAgent::Welcome { cluster, pace, direct, .. } => {
                if let Some(call) = node.call.as_mut().filter(|_| direct) {
                    call.mark_direct();
                }
                (node.welcome, node.probed_at) = (true, self.now);
                let old = node.old_link.take();
                node.process.1 = true;
                node.dialer.set_timing(pace.unwrap_or(HeartbeatTiming::of(10_000)));
                if let Some((old, _)) = old {
                    self.release_link(old);
                }
                self.record_admission(n, link, None);
                self.agent_handle(n, Input::Connected { cluster });
            }
            ToAgent::Reported { sequence } => self.agent_handle(n, Input::Reported { sequence }),
            ToAgent::Pull(request) => self.pull_ahead(n, link, request),
            ToAgent::Gone { gone } => self.agent_handle(n, Input::WritersGone { gone }),
            ToAgent::Alive | ToAgent::Open { .. } | ToAgent::Keep { .. } | ToAgent::Defaults(_) => {}
            ToAgent::Assign { generation, assignments, forget, destroy, more, .. } => {
                let stops = assignments.iter().filter(|it| it.stop).map(|it| it.instance);
                node.stopping.extend(stops);
                let whole = node.parts.push(generation, assignments, forget, destroy, more);
                let Some(Input::Assigned { generation, assignments, forget, destroy, complete }) = whole else {
                    return;
                };
                if mutants::is_injected(Mutant::ObeysOldGenerations) {
                    let consul = self.options.consul;
                    let agent = node.agent.as_ref().map(Agent::saved).unwrap_or_default();
                    // Make the agent forget the newer generation.
                    if generation < agent.generation {
                        node.agent = Some(Agent::new(node.settings(consul), SavedState { generation: 0, ..agent }));
                        if let Some(cluster) = node.saved.cluster {
                            self.agent_handle(n, Input::Connected { cluster });
                        }
                    }
                }
                let known = self.nodes[n].agent.as_ref().map_or(0, |it| it.saved().generation);
                if mutants::is_injected(Mutant::StopsUnlisted) {
                    self.stop_all(n, |it| assignments.iter().all(|listed| listed.instance != it));
                }
                self.log(format_args!(
                    "n{n} receives generation {generation} over {link}: {} assignments, complete: {complete}",
                    assignments.len()
                ));
                self.agent_handle(n, Input::Assigned { generation, assignments, forget, destroy, complete });
                let id = self.nodes[n].id();
                let obeyed = self.nodes[n].agent.as_ref().is_some_and(|it| it.saved().generation == generation);
                if obeyed && (generation >= known || mutants::is_injected(Mutant::ObeysOldGenerations)) {
                    self.observe(&SimEvent::AssignmentsApplied { node: &id, generation });
                }
            }
        }
    }

    /// Passes an input to the agent and executes its outputs.
    pub(super) fn agent_handle(&mut self, n: usize, input: Input) {
        let now = Timestamp(EPOCH + self.now);
        let Some(agent) = self.nodes[n].agent.as_mut() else { return };
        agent.handle(input, now);
        for output in agent.drain() {
            self.run_agent_output(n, output);
        }
    }

    fn run_agent_output(&mut self, n: usize, output: Output) {
        match output {
            Output::Report { sequence, observations, destroyed } => {
                self.agent_sends(n, FromAgent::Report { sequence, observations, destroyed });
            }
            Output::Writers { writers } => self.agent_sends(n, FromAgent::Writers { writers }),
            Output::Degraded { reason, discovery_error } => {
                self.agent_sends(n, FromAgent::Degraded { reason, consul_error: discovery_error });
            }
            Output::Orphans { .. } if mutants::is_injected(Mutant::HidesOrphans) => {}
            Output::Orphans { unassigned, inventory } => {
                self.agent_sends(n, FromAgent::Unassigned { unassigned, inventory });
            }
            Output::Reconnect { reason } => {
                self.log(format_args!("n{n} reconnects: {reason}"));
                self.disconnect_agent(n, DialOutcome::Abandoned);
            }
            Output::Save => self.nodes[n].save_due = true,
            Output::Note(note) => self.log(format_args!("n{n} logs {note:?}")),
            Output::Publish { revision, desired, .. } => {
                let incarnation = self.nodes[n].incarnation;
                let earlier = self.nodes[n].desired.replace((revision, desired));
                self.nodes[n].previous_desired = earlier.map(|it| it.1);
                let ms = self.rng.range(5, 400);
                self.after(ms, Event::Publish { node: n, incarnation, revision });
            }
            errand => self.dispatch_output(n, errand),
        }
    }

    /// Writes the desired registrations to Consul. A failed write is retried until a newer revision replaces it.
    pub(super) fn publish_to_consul(&mut self, n: usize, incarnation: u64, revision: u64) {
        if self.nodes[n].incarnation != incarnation {
            return;
        }
        let Some((_, requested)) = self.nodes[n].desired.clone().filter(|it| it.0 == revision) else { return };
        if !self.faults_stopped && self.rng.chance(100) {
            self.after(500, Event::Publish { node: n, incarnation, revision });
            return self.agent_handle(n, Input::PublishFailed { reason: "connection refused".to_owned() });
        }
        self.register(n, &requested);
        if let Some(earlier) =
            self.nodes[n].previous_desired.take().filter(|_| mutants::is_injected(Mutant::OldWishesWin))
        {
            self.register(n, &earlier);
        }
        let writers = self.other_writers(n);
        self.agent_handle(n, Input::ConsulWriters { writers });
        self.agent_handle(n, Input::Published { revision });
    }

    pub(super) fn daemon(&self, n: usize) -> DaemonStatus {
        self.nodes[n].engine.daemon
    }
}
