//! A simulation run: the clock, the event queue and the convergence check.

use super::agent_io::AgentIo;
use super::canaries::{self, Profile};
use super::client::Client;
use super::faults::Options;
use super::identity::Copied;
use super::leader::ReadRequest;
use super::network::{Host, Network};
use super::nodes::SimNode;
use super::operations::seeds::Focus;
use super::operations::{self, Coverage};
use super::rng::Rng;
use super::servers::SimServer;
use super::stack;
use super::time_scale::FIRST_LONG_SEED;
use super::trace::Trace;
use crate::check::{Checks, ClientOutcome, SimEvent, Violation};
use crate::mutants::{self, Mutant};
use cluster::Command;
use model::protocol::{FromAgent, ToAgent};
use scheduler::member::{Input, Ticket};
use std::collections::BTreeMap;
use std::fmt;
use std::iter::Sum;

/// A simulated cluster with its users and faults.
pub struct World {
    pub(super) now: u64,
    pub(super) rng: Rng,
    pub(super) options: Options,
    pub(super) network: Network,
    pub(super) servers: BTreeMap<u64, SimServer>,
    pub(super) nodes: Vec<SimNode>,
    pub(super) links: BTreeMap<u64, Link>,
    /// The agent whose data directory is currently duplicated.
    pub(super) copied: Option<Copied>,
    /// The number of operator commands.
    pub(super) n_operations: u64,
    pub(super) clients: Vec<Client>,
    /// The number of user reads.
    pub(super) n_reads: u64,
    pub(super) checks: Checks,
    /// Generates a user's next command.
    pub(super) workload: fn(&cluster::State, &mut Rng) -> Command,
    /// The traffic and the judge, in runs with canary releases.
    pub(super) canaries: Option<canaries::Driver>,
    /// The data and the leader's tasks, in runs with overlapping operations.
    pub(super) operations: Option<Box<operations::Driver>>,
    pub(super) faults_stopped: bool,
    /// Since when all wall clocks have been correct.
    pub(super) clocks_right_since: Option<u64>,
    /// Entries up to this index may have been stamped by a wrong clock and committed later.
    pub(super) stamped_wrongly: u64,
    pub(super) next_link: u64,
    /// The highest index acknowledged to any user.
    pub(super) acknowledged: u64,
    pub(super) stats: RunStats,
    trace: Trace,
    /// Events are boxed because the map moves them often.
    queue: BTreeMap<(u64, u64), Box<Event>>,
    sequence: u64,
}

/// An agent's connection to a server. Messages arrive in order until one is lost, and none arrive after that.
#[derive(Clone, Copy, Debug)]
pub(super) struct Link {
    pub(super) node: usize,
    pub(super) member: u64,
    /// The leader that the server relays it to.
    pub(super) to: Option<u64>,
    /// Whether each direction is stalled: to the server, then to the agent.
    pub(super) stuck: [bool; 2],
    pub(super) last: [u64; 2],
}

/// A scheduled event.
#[derive(Debug)]
pub(super) enum Event {
    Tick(u64),
    Peer { to: u64, input: Box<Input> },
    Disk { member: u64, incarnation: u64 },
    Chore { member: u64, incarnation: u64 },
    ToMember { link: u64, message: FromAgent },
    ToAgent { link: u64, message: ToAgent },
    LinkLost { link: u64 },
    ConnectFailed { link: u64 },
    AgentGone { member: u64, link: u64 },
    DiskFull { member: u64, incarnation: u64, ticket: Ticket },
    Agent { node: usize, incarnation: u64 },
    Docker { node: usize, incarnation: u64, errand: AgentIo, timeout: bool },
    FromDocker { node: usize, input: agent_core::Input },
    Publish { node: usize, incarnation: u64, revision: u64 },
    ContainerExit { node: usize, name: String, n_starts: u32 },
    User(usize),
    Command { member: u64, client: usize, name: String, command: Box<Command> },
    Read { member: u64, reading: ReadRequest },
    Response { client: usize, name: String, outcome: Box<ClientOutcome> },
    GatewayReport,
    Operations,
    Decision(Box<Command>),
    Fault(Fault),
    Undo(Recovery),
}

/// A recurring kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    Partition,
    Crash,
    Pause,
    Agent,
    Daemon,
    Container,
    Node,
    Clock,
    LeaderIsolation,
    Copy,
    Operator,
    Membership,
    Expiry,
}

/// The end of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Recovery {
    Partition,
    Member(u64),
    Daemon(usize),
    Node(usize),
    Agent(usize),
    /// Stops the agent that runs from a copied data directory.
    Copy,
    /// Corrects all wall clocks.
    Clocks,
    /// Ends all faults.
    Everything,
}

/// Statistics of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RunStats {
    /// Faults of all kinds.
    pub faults: u64,
    /// Log entries.
    pub entries: u64,
    /// Node renames.
    pub renames: u64,
    /// Copied data directories whose agent was started and stopped.
    pub copies: u64,
    /// Copies for which both agents were rejected.
    pub copies_refused: u64,
    /// Containers started.
    pub starts: u64,
    /// Client requests.
    pub requests: u64,
    /// Requests with a definite outcome.
    pub completed: u64,
    /// Completed reads.
    pub reads: u64,
    /// Simulated milliseconds.
    pub simulated_ms: u64,
}

impl Sum for RunStats {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), |a, b| Self {
            faults: a.faults + b.faults,
            entries: a.entries + b.entries,
            renames: a.renames + b.renames,
            copies: a.copies + b.copies,
            copies_refused: a.copies_refused + b.copies_refused,
            starts: a.starts + b.starts,
            requests: a.requests + b.requests,
            completed: a.completed + b.completed,
            reads: a.reads + b.reads,
            simulated_ms: a.simulated_ms + b.simulated_ms,
        })
    }
}

impl fmt::Display for RunStats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { faults, entries, starts, requests, completed, reads, simulated_ms, .. } = self;
        let hours = *simulated_ms as f64 / 3_600_000.0;
        write!(
            f,
            "{hours:.1} simulated hours, {faults} faults, {entries} log entries, {starts} containers started, \
             {completed} of {requests} requests completed, {reads} reads"
        )
    }
}

/// The result of a run.
#[derive(Clone, Debug)]
pub struct RunResult {
    /// Its seed.
    pub seed: u64,
    /// The violated invariant, if any.
    pub violation: Option<Violation>,
    /// The hash of its trace.
    pub hash: u64,
    /// Its trace, if it was stored.
    pub trace: Vec<String>,
    /// Its statistics.
    pub stats: RunStats,
    /// The operations that met, in the workload of [`operations`].
    pub coverage: Coverage,
}

/// Runs one seed, optionally with an injected bug.
pub fn simulate(seed: u64, mutant: Option<Mutant>, keep_trace: bool) -> RunResult {
    if let Some(focus) = mutant.and_then(Mutant::focus).or(Focus::of(seed)) {
        mutants::inject(mutant);
        let mut rng = Focus::rng(seed);
        let options = focus.options(&mut rng);
        let mut world = World::new(rng, options, keep_trace);
        let coverage = world.run_operations(focus);
        return finish(seed, &world, coverage);
    }
    let mut rng = Rng::new(seed);
    let mut options = Options::draw(&mut rng);
    if seed >= FIRST_LONG_SEED {
        options.make_long(&mut rng);
    }
    match mutant {
        Some(mutant) => options.tune_for(mutant),
        None => options.vary_by_seed(seed),
    }
    simulate_with(seed, rng, options, mutant, keep_trace)
}

fn simulate_with(seed: u64, rng: Rng, options: Options, mutant: Option<Mutant>, keep_trace: bool) -> RunResult {
    mutants::inject(mutant);
    let mut world = World::new(rng, options, keep_trace);
    if stack::SEEDS.contains(&seed) || mutant.is_some_and(Mutant::needs_stack) {
        (world.workload, world.checks) = (stack::command, Checks::for_stack());
    }
    if super::directories::SEEDS.contains(&seed) || mutant.is_some_and(Mutant::needs_directories) {
        (world.workload, world.checks) = (super::directories::command, Checks::for_directories());
    }
    if super::services::SEEDS.contains(&seed) || mutant.is_some_and(Mutant::needs_services) {
        (world.workload, world.checks) = (super::services::command, Checks::for_services());
    }
    if canaries::SEEDS.contains(&seed) || mutant == Some(Mutant::SwapsCanaryVersions) {
        world.workload = canaries::command;
        world.judge_canaries(canaries::app_id(), Profile::Steady, 3_000);
    }
    world.run();
    finish(seed, &world, Coverage::default())
}

fn finish(seed: u64, world: &World, coverage: Coverage) -> RunResult {
    mutants::inject(None);
    RunResult {
        seed,
        violation: world.checks.violation().cloned(),
        hash: world.trace.hash(),
        trace: world.trace.lines().to_vec(),
        stats: RunStats { simulated_ms: world.now, ..world.stats },
        coverage,
    }
}

/// A run that never converges reports a violation from this many final checks.
const FINAL_CHECKS: u64 = 10;

impl World {
    pub(super) fn new(rng: Rng, options: Options, keep_trace: bool) -> Self {
        let mut world = Self {
            now: 0,
            rng,
            network: Network::default(),
            servers: BTreeMap::new(),
            nodes: Vec::new(),
            links: BTreeMap::new(),
            copied: None,
            n_operations: 0,
            clients: vec![Client::default(); options.n_clients],
            n_reads: 0,
            checks: Checks::new(),
            workload: super::client::next_command,
            canaries: None,
            operations: None,
            faults_stopped: false,
            clocks_right_since: Some(0),
            stamped_wrongly: 0,
            next_link: 0,
            acknowledged: 0,
            stats: RunStats::default(),
            trace: Trace::new(keep_trace),
            queue: BTreeMap::new(),
            sequence: 0,
            options,
        };
        world.log(format_args!("{:?}", world.options.clone()));
        world.create_servers();
        world.create_nodes();
        for client in 0..world.options.n_clients {
            world.after(1_000, Event::User(client));
        }
        world.plan_faults();
        let storm = world.options.storm_ms;
        world.after(storm, Event::Undo(Recovery::Everything));
        world
    }

    pub(super) fn run(&mut self) {
        let end = self.options.storm_ms + self.options.settle_ms;
        let look_ms = self.options.time_scale.check_ms;
        let mut next_look = self.options.storm_ms + 5_000;
        // Count the final violations by invariant and report the most frequent, so that a transient one is not blamed.
        let mut seen: BTreeMap<&str, (u32, Violation)> = BTreeMap::new();
        while self.checks.violation().is_none() {
            let Some(((at, _), event)) = self.queue.pop_first() else { return };
            if at >= next_look {
                self.now = next_look;
                next_look += look_ms;
                match self.check_converged() {
                    Ok(()) => return,
                    Err(violation) if at + FINAL_CHECKS * look_ms < end => {
                        self.log(format_args!("not converged yet: {violation}"));
                    }
                    Err(violation) => {
                        let n = seen.get(violation.invariant).map_or(0, |it| it.0);
                        seen.insert(violation.invariant, (n + 1, violation));
                    }
                }
                if at >= end
                    && let Some((_, Violation { invariant, detail })) = seen.values().max_by_key(|it| it.0)
                {
                    self.checks.fail(invariant, detail.clone());
                }
            }
            self.now = at;
            self.handle(*event);
        }
    }

    /// Handles the next event. Returns false if there is none.
    pub(super) fn step(&mut self) -> bool {
        let Some(((at, _), event)) = self.queue.pop_first() else { return false };
        self.now = at;
        self.handle(*event);
        true
    }

    fn check_converged(&mut self) -> Result<(), Violation> {
        let states = self.states();
        let there = self.nodes.iter().filter(|it| !it.off);
        let engines: Vec<_> = there.map(|it| (it.id(), it.engine.clone())).collect();
        let fact = SimEvent::Quiescent {
            since_ms: self.now - self.options.storm_ms,
            quiet_ms: self.options.time_scale.quiet_ms,
            states: &states,
            engines: &engines,
            now: self.servers.values().filter_map(|it| it.moment(self.now)).max().unwrap_or_default(),
        };
        self.checks.check_quiescent(&fact)
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::Tick(member) => self.tick(member),
            Event::Peer { to, input } => self.server_handle(to, *input),
            Event::Disk { member, incarnation } => self.disk_done(member, incarnation),
            Event::Chore { member, incarnation } => self.chore_done(member, incarnation),
            Event::ToMember { link, message } => self.server_receives(link, message),
            Event::ToAgent { link, message } => self.agent_receives(link, message),
            Event::LinkLost { link } => self.link_lost(link),
            Event::ConnectFailed { link } => self.connect_failed(link),
            Event::AgentGone { member, link } => self.agent_gone(member, link),
            Event::DiskFull { member, incarnation, ticket } => self.reject_disk_full(member, incarnation, ticket),
            Event::Agent { node, incarnation } => self.agent_tick(node, incarnation),
            Event::Docker { node, incarnation, errand, timeout } => {
                self.finish_io(node, incarnation, errand, timeout);
            }
            Event::FromDocker { node, input } => self.deliver_docker_event(node, input),
            Event::Publish { node, incarnation, revision } => self.publish_to_consul(node, incarnation, revision),
            Event::ContainerExit { node, name, n_starts } => self.container_exits(node, &name, n_starts),
            Event::User(client) => self.user_acts(client),
            Event::Command { member, client, name, command } => self.handle_command(member, client, name, *command),
            Event::Read { member, reading } => self.handle_read(member, reading),
            Event::Response { client, name, outcome } => self.user_receives(client, &name, &outcome),
            Event::GatewayReport => self.report_traffic(),
            Event::Operations => self.tick_operations(),
            Event::Decision(command) => self.submit_decision(&command),
            Event::Fault(fault) => self.fault(fault),
            Event::Undo(undo) => self.undo(undo),
        }
    }

    pub(super) fn after(&mut self, ms: u64, event: Event) {
        self.at(self.now + ms, event);
    }

    pub(super) fn at(&mut self, at: u64, event: Event) {
        self.sequence += 1;
        self.queue.insert((at, self.sequence), Box::new(event));
    }

    /// Returns a random duration from `low` to `high` milliseconds, with `high` stretched to the run's time scale.
    pub(super) const fn random_duration(&mut self, low: u64, high: u64) -> u64 {
        self.rng.range(low, high * self.options.time_scale.factor)
    }

    pub(super) fn log(&mut self, what: std::fmt::Arguments<'_>) {
        self.trace.add(self.now, what);
    }

    pub(super) fn observe(&mut self, fact: &SimEvent<'_>) {
        self.checks.observe(fact);
    }

    /// Sends a message in order over a connection, unless it is stalled.
    pub(super) fn send_over(&mut self, link: u64, to_member: bool, wrap: impl FnOnce() -> Event) {
        let Some(it) = self.links.get_mut(&link) else { return };
        let direction = usize::from(!to_member);
        let (member, node) = (Host::Member(it.member), Host::Node(it.node));
        let leader = Host::Member(it.to.unwrap_or(it.member));
        let cut = |from, to| if to_member { self.network.is_cut(from, to) } else { self.network.is_cut(to, from) };
        let relays = it.to.is_none() || self.servers.get(&it.member).is_some_and(|it| it.process.is_some());
        // TCP retransmits lost segments, so only a partition or rare bad luck breaks a connection.
        let away = cut(node, member) || cut(member, leader) || !relays;
        let unlucky = !away && self.rng.chance(self.options.loss) && self.rng.chance(50);
        if unlucky && !it.stuck[direction] {
            // Until it reconnects, the agent has no route to the leader, even on a healthy network.
            let seat = &mut self.nodes[it.node];
            (seat.routes, seat.unaffected_since) = (BTreeMap::new(), self.now);
        }
        it.stuck[direction] |= away || unlucky;
        if it.stuck[direction] {
            return;
        }
        let (low, high) = self.options.delay_ms;
        let hops = if it.to.is_some() { 2 } else { 1 };
        let at = (self.now + hops * self.rng.range(low, high)).max(it.last[direction]);
        it.last[direction] = at;
        self.at(at, wrap());
    }
}
