//! A simulation run: the clock, the event queue and the convergence check.

use super::client::Client;
use super::errands::Errand;
use super::faults::Options;
use super::identity::Copied;
use super::life::LONG_LIVED;
use super::network::{Network, Place};
use super::nodes::NodeSeat;
use super::office::Reading;
use super::rng::Rng;
use super::seats::Seat;
use super::stack;
use super::trace::Trace;
use crate::check::{Checks, Fact, Told, Violation};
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
    pub(super) seats: BTreeMap<u64, Seat>,
    pub(super) nodes: Vec<NodeSeat>,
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
    pub(super) calm: bool,
    /// Since when all wall clocks have been correct.
    pub(super) clocks_right_since: Option<u64>,
    /// Entries up to this index may have been stamped by a wrong clock and committed later.
    pub(super) stamped_wrongly: u64,
    pub(super) next_link: u64,
    /// The highest index acknowledged to any user.
    pub(super) acknowledged: u64,
    pub(super) figures: Figures,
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
    NoAnswer { link: u64 },
    AgentGone { member: u64, link: u64 },
    Full { member: u64, incarnation: u64, ticket: Ticket },
    Agent { node: usize, incarnation: u64 },
    Docker { node: usize, incarnation: u64, errand: Errand, timeout: bool },
    Told { node: usize, input: agent_core::Input },
    Publishes { node: usize, incarnation: u64, revision: u64 },
    Ends { node: usize, name: String, n_starts: u32 },
    User(usize),
    Asked { member: u64, client: usize, name: String, command: Box<Command> },
    AskedToRead { member: u64, reading: Reading },
    Answered { client: usize, name: String, told: Box<Told> },
    Fault(Fault),
    Undo(Undo),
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
    Silence,
    Copy,
    Operator,
    Group,
    Expiry,
}

/// The end of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Undo {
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
pub struct Figures {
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
    pub asked: u64,
    /// Requests with a definite outcome.
    pub answered: u64,
    /// Completed reads.
    pub reads: u64,
    /// Simulated milliseconds.
    pub simulated_ms: u64,
}

impl Sum for Figures {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), |a, b| Self {
            faults: a.faults + b.faults,
            entries: a.entries + b.entries,
            renames: a.renames + b.renames,
            copies: a.copies + b.copies,
            copies_refused: a.copies_refused + b.copies_refused,
            starts: a.starts + b.starts,
            asked: a.asked + b.asked,
            answered: a.answered + b.answered,
            reads: a.reads + b.reads,
            simulated_ms: a.simulated_ms + b.simulated_ms,
        })
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { faults, entries, starts, asked, answered, reads, simulated_ms, .. } = self;
        let hours = *simulated_ms as f64 / 3_600_000.0;
        write!(
            f,
            "{hours:.1} simulated hours, {faults} faults, {entries} log entries, {starts} containers started, \
             {answered} of {asked} requests completed, {reads} reads"
        )
    }
}

/// The result of a run.
#[derive(Clone, Debug)]
pub struct Verdict {
    /// Its seed.
    pub seed: u64,
    /// The violated invariant, if any.
    pub violation: Option<Violation>,
    /// The hash of its trace.
    pub hash: u64,
    /// Its trace, if it was stored.
    pub trace: Vec<String>,
    /// Its statistics.
    pub figures: Figures,
}

/// Runs one seed, optionally with an injected bug.
pub fn play(seed: u64, mutant: Option<Mutant>, keep_trace: bool) -> Verdict {
    let mut rng = Rng::new(seed);
    let mut options = Options::draw(&mut rng);
    if seed >= LONG_LIVED {
        options.live_long(&mut rng);
    }
    match mutant {
        Some(mutant) => options.suit(mutant),
        None => options.age(seed),
    }
    play_with(seed, rng, options, mutant, keep_trace)
}

fn play_with(seed: u64, rng: Rng, options: Options, mutant: Option<Mutant>, keep_trace: bool) -> Verdict {
    mutants::plant(mutant);
    let mut world = World::new(rng, options, keep_trace);
    if stack::SEEDS.contains(&seed) || mutant.is_some_and(Mutant::needs_stack) {
        (world.workload, world.checks) = (stack::command, Checks::of_stack());
    }
    world.run();
    mutants::plant(None);
    Verdict {
        seed,
        violation: world.checks.violation().cloned(),
        hash: world.trace.hash(),
        trace: world.trace.lines().to_vec(),
        figures: Figures { simulated_ms: world.now, ..world.figures },
    }
}

/// A run that never converges reports a violation from this many final checks.
const LAST_LOOKS: u64 = 10;

impl World {
    pub(super) fn new(rng: Rng, options: Options, keep_trace: bool) -> Self {
        let mut world = Self {
            now: 0,
            rng,
            network: Network::default(),
            seats: BTreeMap::new(),
            nodes: Vec::new(),
            links: BTreeMap::new(),
            copied: None,
            n_operations: 0,
            clients: vec![Client::default(); options.n_clients],
            n_reads: 0,
            checks: Checks::new(),
            workload: super::client::wish,
            calm: false,
            clocks_right_since: Some(0),
            stamped_wrongly: 0,
            next_link: 0,
            acknowledged: 0,
            figures: Figures::default(),
            trace: Trace::new(keep_trace),
            queue: BTreeMap::new(),
            sequence: 0,
            options,
        };
        world.say(format_args!("{:?}", world.options.clone()));
        world.found_members();
        world.found_nodes();
        for client in 0..world.options.n_clients {
            world.after(1_000, Event::User(client));
        }
        world.plan_faults();
        let storm = world.options.storm_ms;
        world.after(storm, Event::Undo(Undo::Everything));
        world
    }

    fn run(&mut self) {
        let end = self.options.storm_ms + self.options.settle_ms;
        let look_ms = self.options.life.look_ms;
        let mut next_look = self.options.storm_ms + 5_000;
        // Count the final violations by invariant and report the most frequent, so that a transient one is not blamed.
        let mut seen: BTreeMap<&str, (u32, Violation)> = BTreeMap::new();
        while self.checks.violation().is_none() {
            let Some(((at, _), event)) = self.queue.pop_first() else { return };
            if at >= next_look {
                self.now = next_look;
                next_look += look_ms;
                match self.is_at_rest() {
                    Ok(()) => return,
                    Err(violation) if at + LAST_LOOKS * look_ms < end => {
                        self.say(format_args!("not converged yet: {violation}"));
                    }
                    Err(violation) => {
                        let n = seen.get(violation.promise).map_or(0, |it| it.0);
                        seen.insert(violation.promise, (n + 1, violation));
                    }
                }
                if at >= end
                    && let Some((_, Violation { promise, how })) = seen.values().max_by_key(|it| it.0)
                {
                    self.checks.fail(promise, how.clone());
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

    fn is_at_rest(&mut self) -> Result<(), Violation> {
        let states = self.states();
        let there = self.nodes.iter().filter(|it| !it.off);
        let engines: Vec<_> = there.map(|it| (it.id(), it.engine.clone())).collect();
        let fact = Fact::Calm {
            since_ms: self.now - self.options.storm_ms,
            quiet_ms: self.options.life.quiet_ms,
            states: &states,
            engines: &engines,
            now: self.seats.values().filter_map(|it| it.moment(self.now)).max().unwrap_or_default(),
        };
        self.checks.at_rest(&fact)
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::Tick(member) => self.tick(member),
            Event::Peer { to, input } => self.member_takes(to, *input),
            Event::Disk { member, incarnation } => self.disk_done(member, incarnation),
            Event::Chore { member, incarnation } => self.chore_done(member, incarnation),
            Event::ToMember { link, message } => self.agent_says(link, message),
            Event::ToAgent { link, message } => self.agent_hears(link, message),
            Event::LinkLost { link } => self.link_lost(link),
            Event::NoAnswer { link } => self.no_answer(link),
            Event::AgentGone { member, link } => self.agent_gone(member, link),
            Event::Full { member, incarnation, ticket } => self.refuse(member, incarnation, ticket),
            Event::Agent { node, incarnation } => self.agent_wakes(node, incarnation),
            Event::Docker { node, incarnation, errand, timeout } => {
                self.errand_done(node, incarnation, errand, timeout);
            }
            Event::Told { node, input } => self.docker_tells(node, input),
            Event::Publishes { node, incarnation, revision } => self.publishes(node, incarnation, revision),
            Event::Ends { node, name, n_starts } => self.container_ends(node, &name, n_starts),
            Event::User(client) => self.user_acts(client),
            Event::Asked { member, client, name, command } => self.asked(member, client, name, *command),
            Event::AskedToRead { member, reading } => self.asked_to_read(member, reading),
            Event::Answered { client, name, told } => self.answered(client, &name, &told),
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
    pub(super) const fn lasting(&mut self, low: u64, high: u64) -> u64 {
        self.rng.range(low, high * self.options.life.slower)
    }

    pub(super) fn say(&mut self, what: std::fmt::Arguments<'_>) {
        self.trace.add(self.now, what);
    }

    pub(super) fn see(&mut self, fact: &Fact<'_>) {
        self.checks.see(fact);
    }

    /// Sends a message in order over a connection, unless it is stalled.
    pub(super) fn send_over(&mut self, link: u64, to_member: bool, wrap: impl FnOnce() -> Event) {
        let Some(it) = self.links.get_mut(&link) else { return };
        let direction = usize::from(!to_member);
        let (member, node) = (Place::Member(it.member), Place::Node(it.node));
        let leader = Place::Member(it.to.unwrap_or(it.member));
        let cut = |from, to| if to_member { self.network.is_cut(from, to) } else { self.network.is_cut(to, from) };
        let relays = it.to.is_none() || self.seats.get(&it.member).is_some_and(|it| it.life.is_some());
        // TCP retransmits lost segments, so only a partition or rare bad luck breaks a connection.
        let away = cut(node, member) || cut(member, leader) || !relays;
        let unlucky = !away && self.rng.chance(self.options.loss) && self.rng.chance(50);
        if unlucky && !it.stuck[direction] {
            // Until it reconnects, the agent has no route to the leader, even on a healthy network.
            let seat = &mut self.nodes[it.node];
            (seat.ways, seat.well_since) = (BTreeMap::new(), self.now);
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
