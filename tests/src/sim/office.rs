//! Drives a server's leader loop and handles the requests of users and agent sessions.

use super::machine::for_any_term;
use super::network::Place;
use super::nodes::NodeSeat;
use super::world::{Event, World};
use crate::check::{self, Fact, Told, home};
use crate::mutants::{self, Mutant};
use cluster::state::level::LEVEL;
use cluster::{AppId, Applied, ClusterId, Command, Moment, NodeId, Principal, Rejected, Settings, State, Timestamp};
use model::protocol::Pace;
use scheduler::leader::{Ask, Beginning, Leader};
use scheduler::member::{Answer, Input, Refused, Status, Ticket};
use scheduler::state_machine::payload;

/// A leader without a quorum steps down within this time: two election timeouts of about 15 ticks.
const STEP_DOWN_MS: u64 = 3_000;

/// The originator of a pending command.
pub(super) enum Asked {
    Client {
        client: usize,
        name: String,
    },
    Leader(Ask),
    /// An agent session.
    Session(u64),
    Nobody,
}

/// A user's read request.
#[derive(Clone, Debug)]
pub(super) struct Reading {
    /// The request's name.
    pub(super) name: String,
    pub(super) app: AppId,
    /// The highest index acknowledged to any client when the read started.
    pub(super) known: u64,
}

impl World {
    /// Starts or stops the leader loop after a Raft status change.
    pub(super) fn office(&mut self, id: u64, status: Status) {
        let (member, founders) = (super::group::member(id), self.founders());
        let Some(seat) = self.seats.get_mut(&id) else { return };
        let moment = seat.moment(self.now).unwrap_or_default();
        let Some(life) = &mut seat.life else { return };
        let announcement = status.leader.and_then(|_| announcement(&life.member.machine().0, id, life.level));
        if status.leading && life.leader.is_none() {
            life.state = life.member.machine().0.clone();
            let beginning =
                Beginning { cluster: ClusterId(0xC0FF_EE00 + id), id, member, holds_formats: false, founders };
            let settings = Settings {
                min_live_ms: self.options.min_live_ms,
                node_loss_after_ms: self.options.loss_after_ms,
                // Short enough that volumes expire during a run.
                volume_retention_ms: 20_000,
                ..Settings::default()
            };
            // The bug ignores how long agents need to find a new leader.
            let step_down_ms = if mutants::planted(Mutant::WaitsAsLongAsEver) { 0 } else { STEP_DOWN_MS };
            let now = (Timestamp(self.now), moment);
            life.leader = Some(Leader::new(&life.state, beginning, settings, step_down_ms, now));
            life.sessions.take_office(Timestamp(self.now));
            seat.hears_since = self.now;
        } else if !status.leading {
            if mutants::planted(Mutant::StaleLeader) && life.leader.is_some() {
                return;
            }
            life.leader = None;
            if !mutants::planted(Mutant::KeepsSessions) {
                life.sessions.follow(status.leader);
            }
        }
        if let Some(command) = announcement {
            self.submit(id, &Principal::Member(id), &command, Asked::Nobody);
        }
        self.pump(id);
    }

    /// Runs one round of the leader loop. Returns whether it did anything.
    pub(super) fn lead(&mut self, id: u64) -> bool {
        let Some(seat) = self.seats.get_mut(&id) else { return false };
        let clocks = seat.clocks(self.now);
        let Some(life) = &mut seat.life else { return false };
        let Some(leader) = &mut life.leader else { return false };
        let now = if mutants::planted(Mutant::ForgetsDelays) {
            // With a frozen clock, no delay expires.
            Moment(0)
        } else if mutants::planted(Mutant::CountsByWallClocks) {
            mutants::by_wall_clock(Timestamp(clocks.wall_ms))
        } else {
            life.member.moment(clocks)
        };
        let believed = mutants::view(&life.state);
        let state = believed.as_ref().unwrap_or(&life.state);
        life.sessions.tick(&life.state, Timestamp(self.now));
        let registered = |it: &NodeId| {
            life.sent.keys().any(|link| self.links.get(link).is_some_and(|l| self.nodes[l.node].id() == *it))
        };
        for (node, at) in life.sessions.heard() {
            if !mutants::planted(Mutant::HearsOnlyTheRegistered) || registered(&node) {
                leader.hear(node, at);
            }
        }
        leader.note_own_lapses(life.member.n_lapses());
        let mut asks = Vec::new();
        if mutants::planted(Mutant::CountsItsOwnPauses) {
            // Replay the ticks that were missed during the pause.
            let missed = (life.led_at..self.now).step_by(100);
            missed.for_each(|at| asks.extend(leader.tick(state, Timestamp(at), now)));
        }
        life.led_at = self.now;
        asks.extend(leader.tick(state, Timestamp(self.now), now));
        if mutants::planted(Mutant::IgnoresMassSilence) {
            asks.extend(leader.held(state).into_iter().map(Ask::Lose));
        }
        if mutants::planted(Mutant::RisesAlone) && self.rng.chance(100) {
            asks.extend(state.rise([id]).map(Ask::Other));
        }
        asks.extend(leader.plan(state, now));
        if mutants::planted(Mutant::WritesAtRest) && asks.is_empty() && self.rng.chance(100) {
            asks.push(Ask::Other(Command::Execute { steps: Vec::new() }));
        }
        // Allow 500 ms of slack: I/O that completes during a pause makes the pause look shorter.
        let listened_ms = self.now.saturating_sub(seat.hears_since) + 500;
        let any = !asks.is_empty();
        for ask in asks {
            if let Ask::Lose(node) = &ask {
                self.see(&Fact::Judged { node, listened_ms, least_ms: self.options.loss_after_ms });
            }
            if mutants::planted(Mutant::NeverLosesNodes) && matches!(ask, Ask::Lose(_)) {
                continue;
            }
            let command = ask.command();
            self.submit(id, &Principal::Leader, &command, Asked::Leader(ask));
        }
        self.pump(id) || any
    }

    pub(super) fn submit(&mut self, id: u64, principal: &Principal, command: &Command, asked: Asked) {
        let Some(seat) = self.seats.get_mut(&id) else { return };
        let now = seat.clocks(self.now);
        let Some(life) = &mut seat.life else { return };
        // In production, a layer that is not simulated rejects user commands in too new a format. Other senders must
        // check this themselves.
        let is_too_new = command.level() > life.state.level().max(self.options.first_level);
        if is_too_new && matches!(principal, Principal::User { .. }) && !mutants::planted(Mutant::WritesAhead) {
            return;
        }
        life.next_ticket += 1;
        let ticket = Ticket(life.next_ticket);
        life.tickets.insert(ticket, asked);
        if seat.full_until > self.now {
            // Like the real replica, reject the command before Raft sees it.
            let incarnation = seat.incarnation();
            return self.after(1, Event::Full { member: id, incarnation, ticket });
        }
        let encode = if mutants::planted(Mutant::StaleLeader) { for_any_term } else { payload };
        life.member.handle(Input::Submit(ticket, encode(principal, command)), now);
        if mutants::planted(Mutant::ProposesTwice) && matches!(principal, Principal::User { .. }) {
            life.next_ticket += 1;
            let again = Ticket(life.next_ticket);
            life.tickets.insert(again, Asked::Nobody);
            life.member.handle(Input::Submit(again, payload(principal, command)), now);
        }
    }

    /// Handles a linearizable read request.
    pub(super) fn asked_to_read(&mut self, id: u64, reading: Reading) {
        mutants::enter(id);
        let Some(seat) = self.seats.get_mut(&id) else { return };
        if seat.paused_until > self.now {
            let at = seat.paused_until;
            return self.at(at, Event::AskedToRead { member: id, reading });
        }
        let Some(life) = &mut seat.life else { return };
        life.next_ticket += 1;
        let ticket = Ticket(life.next_ticket);
        life.reads.insert(ticket, reading);
        if mutants::planted(Mutant::ReadsLocally) {
            return self.read(id, ticket, true);
        }
        self.member_takes(id, Input::Read(ticket));
    }

    /// Completes or rejects a read.
    pub(super) fn read(&mut self, id: u64, ticket: Ticket, answered: bool) {
        let Some(life) = self.seats.get_mut(&id).and_then(|it| it.life.as_mut()) else { return };
        let seen = life.member.applied().index;
        if let Some(question) = life.session_reads.remove(&ticket) {
            let answer = if answered { Ok(()) } else { Err(Refused::NoLeader) };
            return self.session_answered(id, question, &answer, None);
        }
        if let Some(Reading { name, app, known }) = life.reads.remove(&ticket).filter(|_| answered) {
            self.figures.reads += 1;
            // The bug serves a stale cached state.
            let remembers = mutants::planted(Mutant::AnswersFromMemory);
            let there = check::seen(if remembers { &life.past } else { &life.member.machine().0 }, &app);
            self.see(&Fact::Read { name: &name, there: &there, member: id, known, seen });
        }
    }

    /// Handles a client's command.
    pub(super) fn asked(&mut self, id: u64, client: usize, name: String, command: Command) {
        mutants::enter(id);
        let Some(seat) = self.seats.get(&id) else { return };
        if seat.paused_until > self.now {
            let at = seat.paused_until;
            return self.at(at, Event::Asked { member: id, client, name, command: Box::new(command) });
        }
        if seat.life.is_none() {
            return self.answer(id, client, name, Told::NotDone);
        }
        if mutants::planted(Mutant::AckBeforeCommit) {
            let index = self.seats[&id].state().map_or(0, State::index) + 1;
            self.answer(id, client, name.clone(), Told::Done(index, Ok(Applied::default())));
        }
        let principal = Principal::named(name.clone(), format!("user-{client}"));
        self.submit(id, &principal, &command, Asked::Client { client, name });
        self.drain(id);
    }

    pub(super) fn ticket_answered(
        &mut self,
        id: u64,
        ticket: Ticket,
        answer: Result<Answer<Result<Applied, Rejected>>, Refused>,
    ) {
        let Some(seat) = self.seats.get_mut(&id) else { return };
        let clocks = seat.clocks(self.now);
        let Some(life) = &mut seat.life else { return };
        let now = life.member.moment(clocks);
        let Some(asked) = life.tickets.remove(&ticket) else {
            return self.checks.fail("lifecycle", format!("server {id} responded to {ticket:?} twice"));
        };
        match asked {
            Asked::Client { client, name } => {
                let told = match answer {
                    Ok(Answer { index, reply: Ok(it) }) if mutants::planted(Mutant::TellsTheWrongVersion) => {
                        let version = it.version.map(|it| Timestamp(it.0 - 1));
                        Told::Done(index, Ok(Applied { version, ..it }))
                    }
                    Ok(it) => Told::Done(it.index, it.reply),
                    Err(Refused::Unknown) => Told::Unknown,
                    Err(_) => Told::NotDone,
                };
                self.answer(id, client, name, told);
            }
            Asked::Leader(ask) => {
                if let Some(leader) = &mut life.leader {
                    leader.answered(&ask, now);
                }
            }
            Asked::Session(question) => {
                let refusal = match answer.as_ref().map(|it| &it.reply) {
                    Ok(Err(rejected)) if *rejected != Rejected::Nothing => Some(rejected.to_string()),
                    _ => None,
                };
                self.session_answered(id, question, &answer, refusal);
            }
            Asked::Nobody => {}
        }
    }

    fn answer(&mut self, id: u64, client: usize, name: String, told: Told) {
        let (from, to) = (Place::Member(id), Place::Client(client));
        // The outcome counts even if the response is lost.
        self.see(&Fact::Answered { name: &name, answer: &told });
        if self.network.is_cut(from, to) || self.rng.chance(self.options.loss) {
            return;
        }
        let at = self.network.arrival(from, to, self.now, &self.options, &mut self.rng);
        self.at(at, Event::Answered { client, name, told: Box::new(told) });
    }

    /// Rejects a request because the disk is full.
    pub(super) fn refuse(&mut self, id: u64, incarnation: u64, ticket: Ticket) {
        let Some(seat) = self.seats.get_mut(&id).filter(|it| it.incarnation() == incarnation) else { return };
        let Some(life) = &mut seat.life else { return };
        if let Some(question) = life.session_reads.remove(&ticket) {
            self.session_answered(id, question, &Err::<(), _>(Refused::DiskFull), None);
        } else {
            self.ticket_answered(id, ticket, Err(Refused::DiskFull));
        }
        self.drain(id);
    }

    /// Tells the checkers how long a node that was marked lost had been reachable.
    pub(super) fn judge_loss(&mut self, command: &Command) {
        let Command::Lose { node } = command else { return };
        let machines = self.nodes.iter().take(self.options.n_agents);
        let it_is = |it: &&NodeSeat| home(&it.id()) == home(node) && it.agent.is_some();
        let Some(seat) = machines.into_iter().find(it_is) else { return };
        let loss_after_ms = self.options.loss_after_ms;
        let find_ms = Pace::of(loss_after_ms).find_ms(STEP_DOWN_MS);
        let (mut reachable_ms, mut allowed_ms) = (self.now - seat.well_since, loss_after_ms * 9 / 10);
        // A lost message costs a connection, and each paused or partitioned server costs an attempt, so finding the
        // leader can take several rounds.
        if self.options.loss > 0 || reachable_ms <= allowed_ms {
            let oldest = seat.ways.values().min().copied().unwrap_or(self.now);
            (reachable_ms, allowed_ms) = (self.now - oldest, loss_after_ms + 4 * find_ms);
        }
        self.see(&Fact::GivenUp { node, reachable_ms, allowed_ms });
    }
}

/// Returns the announcement of a server whose binary supports format version `level`.
fn announcement(state: &State, member: u64, level: u32) -> Option<Command> {
    if level == LEVEL { state.announcement(member, false) } else { Some(Command::Announce { member, level }) }
}
