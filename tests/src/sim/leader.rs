//! Drives a server's leader loop and handles the requests of users and agent sessions.

use super::machine::for_any_term;
use super::network::Host;
use super::nodes::SimNode;
use super::world::{Event, Recovery, World};
use crate::check::{self, ClientOutcome, SimEvent, host_of};
use crate::mutants::{self, Mutant};
use cluster::state::format_version::FORMAT_VERSION;
use cluster::{
    AppId, Applied, ClusterId, ClusterTime, Command, NodeId, Principal, Rejected, Settings, State, Timestamp,
};
use model::protocol::HeartbeatTiming;
use scheduler::leader::{Bootstrap, Leader, LeaderProposal};
use scheduler::member::{CommandReply, Input, RequestError, Status, Ticket};
use scheduler::state_machine::payload;

/// A leader without a quorum steps down within this time: two election timeouts of about 15 ticks.
const STEP_DOWN_MS: u64 = 3_000;

/// The originator of a pending command.
pub(super) enum Requester {
    Client {
        client: usize,
        name: String,
    },
    Leader(LeaderProposal),
    /// An agent session.
    Session(u64),
    /// The server itself, which expects no response.
    Internal,
}

/// A user's read request.
#[derive(Clone, Debug)]
pub(super) struct ReadRequest {
    /// The request's name.
    pub(super) name: String,
    pub(super) app: AppId,
    /// The highest index acknowledged to any client when the read started.
    pub(super) known: u64,
}

impl World {
    /// Returns a server that runs the leader loop.
    pub(super) fn leader(&self) -> Option<u64> {
        let leads = |it: &&u64| self.servers[*it].process.as_ref().is_some_and(|it| it.leader.is_some());
        self.servers.keys().find(leads).copied()
    }

    /// Crashes the leader and restarts it a little later. Returns whether there was one.
    pub(super) fn crash_leader(&mut self) -> bool {
        let Some(leader) = self.leader() else { return false };
        self.crash_server(leader);
        let ms = self.rng.range(500, 4_000);
        self.after(ms, Event::Undo(Recovery::Member(leader)));
        true
    }

    /// Starts or stops the leader loop after a Raft status change.
    pub(super) fn update_leadership(&mut self, id: u64, status: Status) {
        let (member, initial_members) = (super::membership::member(id), self.initial_servers());
        let Some(seat) = self.servers.get_mut(&id) else { return };
        let moment = seat.moment(self.now).unwrap_or_default();
        let Some(life) = &mut seat.process else { return };
        let announcement = status.leader.and_then(|_| announcement(&life.member.machine().0, id, life.format_version));
        if status.leading && life.leader.is_none() {
            life.state = life.member.machine().0.clone();
            let beginning = Bootstrap {
                cluster: ClusterId(0xC0FF_EE00 + id),
                id,
                member,
                pin_format_version: false,
                initial_members,
            };
            let settings = Settings {
                min_live_ms: self.options.min_live_ms,
                node_loss_after_ms: self.options.heartbeat_timeout_ms,
                // Short enough that volumes expire during a run.
                volume_retention_ms: 20_000,
                ..Settings::default()
            };
            // The bug ignores how long agents need to find a new leader.
            let step_down_ms = if mutants::is_injected(Mutant::WaitsAsLongAsEver) { 0 } else { STEP_DOWN_MS };
            let now = (Timestamp(self.now), moment);
            life.leader = Some(Leader::new(&life.state, beginning, settings, step_down_ms, now));
            life.sessions.become_leader(Timestamp(self.now));
            seat.listening_since = self.now;
        } else if !status.leading {
            if mutants::is_injected(Mutant::StaleLeader) && life.leader.is_some() {
                return;
            }
            life.leader = None;
            if !mutants::is_injected(Mutant::KeepsSessions) {
                life.sessions.become_follower(status.leader);
            }
        }
        if let Some(command) = announcement {
            self.submit(id, &Principal::Member(id), &command, Requester::Internal);
        }
        self.pump(id);
    }

    /// Runs one round of the leader loop. Returns whether it did anything.
    pub(super) fn lead(&mut self, id: u64) -> bool {
        let Some(seat) = self.servers.get_mut(&id) else { return false };
        let clocks = seat.clocks(self.now);
        let Some(life) = &mut seat.process else { return false };
        let Some(leader) = &mut life.leader else { return false };
        let now = if mutants::is_injected(Mutant::ForgetsDelays) {
            // With a frozen clock, no delay expires.
            ClusterTime(0)
        } else if mutants::is_injected(Mutant::CountsByWallClocks) {
            mutants::by_wall_clock(Timestamp(clocks.wall_ms))
        } else {
            life.member.moment(clocks)
        };
        let view = mutants::view(&life.state);
        let state = view.as_ref().unwrap_or(&life.state);
        life.sessions.tick(&life.state, Timestamp(self.now));
        let registered = |it: &NodeId| {
            life.sent.keys().any(|link| self.links.get(link).is_some_and(|l| self.nodes[l.node].id() == *it))
        };
        for (node, at) in life.sessions.heard() {
            if !mutants::is_injected(Mutant::HearsOnlyTheRegistered) || registered(&node) {
                leader.on_heartbeat(node, at);
            }
        }
        leader.record_own_lapses(life.member.n_lapses());
        let mut asks = Vec::new();
        if mutants::is_injected(Mutant::CountsItsOwnPauses) {
            // Replay the ticks that were missed during the pause.
            let missed = (life.led_at..self.now).step_by(100);
            missed.for_each(|at| asks.extend(leader.tick(state, Timestamp(at), now)));
        }
        life.led_at = self.now;
        asks.extend(leader.tick(state, Timestamp(self.now), now));
        if mutants::is_injected(Mutant::IgnoresMassSilence) {
            asks.extend(leader.breaker_nodes(state).into_iter().map(LeaderProposal::MarkLost));
        }
        if mutants::is_injected(Mutant::RisesAlone) && self.rng.chance(100) {
            asks.extend(state.format_upgrade([id]).map(LeaderProposal::Other));
        }
        asks.extend(leader.plan(state, now));
        if mutants::is_injected(Mutant::WritesAtRest) && asks.is_empty() && self.rng.chance(100) {
            asks.push(LeaderProposal::Other(Command::Execute { steps: Vec::new() }));
        }
        let restarting = life.state.nodes().filter(|node| node.is_restarting() && !node.drains());
        let restarting: Vec<_> = restarting.map(|node| node.id().clone()).collect();
        // Allow 500 ms of slack: I/O that completes during a pause makes the pause look shorter.
        let listened_ms = self.now.saturating_sub(seat.listening_since) + 500;
        let any = !asks.is_empty();
        for ask in asks {
            if let LeaderProposal::MarkLost(node) = &ask {
                self.observe(&SimEvent::LossDetected {
                    node,
                    listened_ms,
                    least_ms: self.options.heartbeat_timeout_ms,
                });
                let host = self.nodes.iter().find(|host| host_of(&host.id()) == host_of(node));
                if let Some(host) = host.filter(|_| restarting.contains(node)) {
                    // The leader counts 20 seconds from the last message that it received, which may be older.
                    let listened_ms = self.now - host.announced_at;
                    self.observe(&SimEvent::LossDetected { node, listened_ms, least_ms: 15_000 });
                }
            }
            if mutants::is_injected(Mutant::NeverLosesNodes) && matches!(ask, LeaderProposal::MarkLost(_)) {
                continue;
            }
            let command = ask.command();
            self.submit(id, &Principal::Leader, &command, Requester::Leader(ask));
        }
        self.pump(id) || any
    }

    pub(super) fn submit(&mut self, id: u64, principal: &Principal, command: &Command, asked: Requester) {
        let Some(seat) = self.servers.get_mut(&id) else { return };
        let now = seat.clocks(self.now);
        let Some(life) = &mut seat.process else { return };
        // In production, a layer that is not simulated rejects user commands in too new a format. Other senders must
        // check this themselves.
        let is_too_new = command.format_version() > life.state.format_version().max(self.options.first_format_version);
        if is_too_new && matches!(principal, Principal::User { .. }) && !mutants::is_injected(Mutant::WritesAhead) {
            return;
        }
        life.next_ticket += 1;
        let ticket = Ticket(life.next_ticket);
        life.tickets.insert(ticket, asked);
        if seat.full_until > self.now {
            // Like the real replica, reject the command before Raft sees it.
            let incarnation = seat.incarnation();
            return self.after(1, Event::DiskFull { member: id, incarnation, ticket });
        }
        let encode = if mutants::is_injected(Mutant::StaleLeader) { for_any_term } else { payload };
        life.member.handle(Input::Submit(ticket, encode(principal, command)), now);
        if mutants::is_injected(Mutant::ProposesTwice) && matches!(principal, Principal::User { .. }) {
            life.next_ticket += 1;
            let again = Ticket(life.next_ticket);
            life.tickets.insert(again, Requester::Internal);
            life.member.handle(Input::Submit(again, payload(principal, command)), now);
        }
    }

    /// Handles a linearizable read request.
    pub(super) fn handle_read(&mut self, id: u64, reading: ReadRequest) {
        mutants::enter(id);
        let Some(seat) = self.servers.get_mut(&id) else { return };
        if seat.paused_until > self.now {
            let at = seat.paused_until;
            return self.at(at, Event::Read { member: id, reading });
        }
        let Some(life) = &mut seat.process else { return };
        life.next_ticket += 1;
        let ticket = Ticket(life.next_ticket);
        life.reads.insert(ticket, reading);
        if mutants::is_injected(Mutant::ReadsLocally) {
            return self.finish_read(id, ticket, true);
        }
        self.server_handle(id, Input::Read(ticket));
    }

    /// Completes or rejects a read.
    pub(super) fn finish_read(&mut self, id: u64, ticket: Ticket, is_served: bool) {
        let Some(life) = self.servers.get_mut(&id).and_then(|it| it.process.as_mut()) else { return };
        let seen = life.member.applied().index;
        if let Some(question) = life.session_reads.remove(&ticket) {
            let response = if is_served { Ok(()) } else { Err(RequestError::NoLeader) };
            return self.finish_session_request(id, question, &response, None);
        }
        if let Some(ReadRequest { name, app, known }) = life.reads.remove(&ticket).filter(|_| is_served) {
            self.stats.reads += 1;
            // The bug serves a stale cached state.
            let remembers = mutants::is_injected(Mutant::AnswersFromMemory);
            let there = check::read_app(if remembers { &life.past } else { &life.member.machine().0 }, &app);
            self.observe(&SimEvent::Read { name: &name, there: &there, member: id, known, seen });
        }
    }

    /// Handles a client's command.
    pub(super) fn handle_command(&mut self, id: u64, client: usize, name: String, command: Command) {
        mutants::enter(id);
        let Some(seat) = self.servers.get(&id) else { return };
        if seat.paused_until > self.now {
            let at = seat.paused_until;
            return self.at(at, Event::Command { member: id, client, name, command: Box::new(command) });
        }
        if seat.process.is_none() {
            return self.respond(id, client, name, ClientOutcome::NotDone);
        }
        if mutants::is_injected(Mutant::AckBeforeCommit) {
            let index = self.servers[&id].state().map_or(0, State::index) + 1;
            self.respond(id, client, name.clone(), ClientOutcome::Done(index, Ok(Applied::default())));
        }
        let principal = Principal::named(name.clone(), format!("user-{client}"));
        self.submit(id, &principal, &command, Requester::Client { client, name });
        self.drain(id);
    }

    pub(super) fn finish_command(
        &mut self,
        id: u64,
        ticket: Ticket,
        response: Result<CommandReply<Result<Applied, Rejected>>, RequestError>,
    ) {
        let Some(seat) = self.servers.get_mut(&id) else { return };
        let clocks = seat.clocks(self.now);
        let Some(life) = &mut seat.process else { return };
        let now = life.member.moment(clocks);
        let Some(asked) = life.tickets.remove(&ticket) else {
            return self.checks.fail("lifecycle", format!("server {id} responded to {ticket:?} twice"));
        };
        match asked {
            Requester::Client { client, name } => {
                let reported = match response {
                    Ok(CommandReply { index, reply: Ok(it) }) if mutants::is_injected(Mutant::TellsTheWrongVersion) => {
                        let version = it.version.map(|it| Timestamp(it.0 - 1));
                        ClientOutcome::Done(index, Ok(Applied { version, ..it }))
                    }
                    Ok(it) => ClientOutcome::Done(it.index, it.reply),
                    Err(RequestError::Unknown) => ClientOutcome::Unknown,
                    Err(_) => ClientOutcome::NotDone,
                };
                self.respond(id, client, name, reported);
            }
            Requester::Leader(ask) => {
                if let Some(leader) = &mut life.leader {
                    leader.on_completed(&ask, now);
                }
            }
            Requester::Session(question) => {
                let refusal = match response.as_ref().map(|it| &it.reply) {
                    Ok(Err(rejected)) if *rejected != Rejected::NoChange => Some(rejected.to_string()),
                    _ => None,
                };
                self.finish_session_request(id, question, &response, refusal);
            }
            Requester::Internal => {}
        }
    }

    fn respond(&mut self, id: u64, client: usize, name: String, reported: ClientOutcome) {
        let (from, to) = (Host::Member(id), Host::Client(client));
        // The outcome counts even if the response is lost.
        self.observe(&SimEvent::Responded { name: &name, answer: &reported });
        if self.network.is_cut(from, to) || self.rng.chance(self.options.loss) {
            return;
        }
        let at = self.network.arrival(from, to, self.now, &self.options, &mut self.rng);
        self.at(at, Event::Response { client, name, outcome: Box::new(reported) });
    }

    /// Rejects a request because the disk is full.
    pub(super) fn reject_disk_full(&mut self, id: u64, incarnation: u64, ticket: Ticket) {
        let Some(seat) = self.servers.get_mut(&id).filter(|it| it.incarnation() == incarnation) else { return };
        let Some(life) = &mut seat.process else { return };
        if let Some(question) = life.session_reads.remove(&ticket) {
            self.finish_session_request(id, question, &Err::<(), _>(RequestError::DiskFull), None);
        } else {
            self.finish_command(id, ticket, Err(RequestError::DiskFull));
        }
        self.drain(id);
    }

    /// Tells the checkers how long a node that was marked lost had been reachable.
    pub(super) fn report_node_loss(&mut self, command: &Command) {
        let Command::MarkLost { node } = command else { return };
        let machines = self.nodes.iter().take(self.options.n_agents);
        let it_is = |it: &&SimNode| host_of(&it.id()) == host_of(node) && it.agent.is_some();
        let Some(seat) = machines.into_iter().find(it_is) else { return };
        let loss_after_ms = self.options.heartbeat_timeout_ms;
        let find_ms = HeartbeatTiming::of(loss_after_ms).find_leader_ms(STEP_DOWN_MS);
        let (mut reachable_ms, mut allowed_ms) = (self.now - seat.unaffected_since, loss_after_ms * 9 / 10);
        // A lost message costs a connection, and each paused or partitioned server costs an attempt, so finding the
        // leader can take several rounds.
        if self.options.loss > 0 || reachable_ms <= allowed_ms {
            let oldest = seat.routes.values().min().copied().unwrap_or(self.now);
            (reachable_ms, allowed_ms) = (self.now - oldest, loss_after_ms + 4 * find_ms);
        }
        self.observe(&SimEvent::MarkedLost { node, reachable_ms, allowed_ms });
    }
}

/// Returns the announcement of a server whose binary supports `format_version`.
fn announcement(state: &State, member: u64, format_version: u32) -> Option<Command> {
    if format_version == FORMAT_VERSION {
        state.announcement(member, false)
    } else {
        Some(Command::Announce { member, format_version })
    }
}
