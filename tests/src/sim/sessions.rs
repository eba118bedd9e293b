//! Drives a server's real agent sessions: delivers agents' messages, sends replies and submits commands.

use super::leader::Requester;
use super::network::Host;
use super::world::{Event, World};
use crate::check::SimEvent;
use crate::mutants::{self, Mutant};
use cluster::{Command, Principal, Timestamp};
use model::protocol::{FromAgent, Observation, ObservedState, PROTOCOL, ToAgent};
use scheduler::member::{Input, RequestError, Ticket};
use scheduler::sessions::{Effect, LinkAction, LogResult, SentAssignments};
use std::sync::Arc;

impl World {
    /// Delivers an agent's message to its server.
    pub(super) fn server_receives(&mut self, link: u64, message: FromAgent) {
        let Some(it) = self.links.get(&link).copied() else { return };
        let id = it.to.unwrap_or(it.member);
        mutants::enter(id);
        let Some(seat) = self.servers.get_mut(&id) else { return };
        if seat.paused_until > self.now {
            let at = seat.paused_until;
            return self.at(at, Event::ToMember { link, message });
        }
        let Some(life) = &mut seat.process else { return };
        let now = Timestamp(self.now);
        if matches!(message, FromAgent::Hello { .. }) {
            life.sessions.open(link, PROTOCOL, it.to.is_some(), now);
        }
        let is_report = matches!(message, FromAgent::Report { .. });
        if let FromAgent::Report { sequence, .. } = message
            && mutants::is_injected(Mutant::AcksReportsAtOnce)
            && self.rng.chance(200)
        {
            // Acknowledge the report and then drop it.
            return self.send_to_agent(link, ToAgent::Reported { sequence });
        }
        life.sessions.on_message(link, message, &life.state, now);
        if is_report && mutants::is_injected(Mutant::BelievesAnybody) && self.rng.chance(200) {
            self.forge_report(id, it.node);
        }
        self.pump(id);
        self.drain(id);
    }

    /// Reports another node's container as removed, bypassing the session that would reject it.
    fn forge_report(&mut self, id: u64, n: usize) {
        let others = self.nodes.iter().enumerate().filter(|it| it.0 != n);
        let foreign = others.flat_map(|it| it.1.engine.containers.values()).map(|it| it.instance).next();
        let gone = |instance| Observation {
            instance,
            checks_version: Timestamp::default(),
            trial: None,
            seen: ObservedState::Removed,
            evidence: None,
            volume_missing: false,
        };
        let node = self.nodes[n].id();
        let observations = foreign.map(gone).into_iter().collect();
        let command = Command::Report { node: node.clone(), observations, destroyed: Vec::new() };
        self.submit(id, &Principal::Agent(node), &command, Requester::Internal);
    }

    /// Tells the server that a connection has closed.
    pub(super) fn agent_gone(&mut self, id: u64, link: u64) {
        let now = Timestamp(self.now);
        let Some(life) = self.servers.get_mut(&id).and_then(|it| it.process.as_mut()) else { return };
        life.sessions.closed(link, now);
        life.sent.remove(&link);
    }

    /// Executes the sessions' effects. Returns whether there were any.
    pub(super) fn pump(&mut self, id: u64) -> bool {
        let mut any = false;
        loop {
            let Some(life) = self.servers.get_mut(&id).and_then(|it| it.process.as_mut()) else { return any };
            let effects = life.sessions.effects();
            if effects.is_empty() {
                return any;
            }
            any = true;
            for effect in effects {
                match effect {
                    Effect::Wake(link) => self.flush_session(id, link),
                    Effect::Submit { question, agent, command } => {
                        self.submit(id, &Principal::Agent(agent), &command, Requester::Session(question));
                    }
                    Effect::Read { question } => self.session_reads(id, question),
                }
            }
        }
    }

    fn session_reads(&mut self, id: u64, question: u64) {
        let Some(seat) = self.servers.get_mut(&id) else { return };
        let now = seat.clocks(self.now);
        let Some(life) = &mut seat.process else { return };
        life.next_ticket += 1;
        let ticket = Ticket(life.next_ticket);
        life.session_reads.insert(ticket, question);
        if mutants::is_injected(Mutant::HearsOnlyTheRegistered) && seat.full_until > self.now {
            // The bug makes registration depend on a log write.
            let incarnation = seat.incarnation();
            return self.after(1, Event::DiskFull { member: id, incarnation, ticket });
        }
        life.member.handle(Input::Read(ticket), now);
    }

    /// Passes the result of a command or read to the sessions.
    pub(super) fn finish_session_request<T>(
        &mut self,
        id: u64,
        question: u64,
        response: &Result<T, RequestError>,
        refusal: Option<String>,
    ) {
        let response = match (response, refusal) {
            (Ok(_), None) => LogResult::Done,
            (Ok(_), Some(reason)) => LogResult::Rejected { reason },
            (Err(RequestError::Overloaded | RequestError::DiskFull), _) => LogResult::RetryLater,
            (Err(_), _) => LogResult::Unavailable,
        };
        let now = Timestamp(self.now);
        if let Some(life) = self.servers.get_mut(&id).and_then(|it| it.process.as_mut()) {
            life.sessions.on_log_result(question, response, &life.state, now);
        }
        self.pump(id);
    }

    /// Sends the sessions' queued messages to one agent.
    fn flush_session(&mut self, id: u64, link: u64) {
        let part_bytes =
            if mutants::is_injected(Mutant::AssignsInOneFrame) { usize::MAX } else { self.options.frame_bytes / 8 };
        let now = Timestamp(self.now);
        loop {
            let Some(life) = self.servers.get_mut(&id).and_then(|it| it.process.as_mut()) else { return };
            match life.sessions.next(link) {
                None => return,
                // Simulated agents know all servers from the start.
                Some(LinkAction::Send(ToAgent::Keep { .. })) => {}
                Some(LinkAction::Send(message)) => self.send_to_agent(link, message),
                Some(LinkAction::Update { mut node, news }) => {
                    if mutants::is_injected(Mutant::SendsToOthers) && link.is_multiple_of(3) {
                        let other = life.state.nodes().map(|it| it.id()).find(|it| **it != node);
                        node = other.cloned().unwrap_or(node);
                    }
                    let sent = life.sent.entry(link).or_insert_with(|| SentAssignments::in_parts_of(part_bytes));
                    // As if from an old backup or a stale server.
                    let stale = mutants::is_injected(Mutant::ObeysOldGenerations) && sent.is_new();
                    let state = Arc::new(if stale { life.past.clone() } else { life.state.clone() });
                    sent.add_changes(news);
                    let mut messages = Vec::new();
                    while let Some(message) = sent.next(&state, &node) {
                        if let ToAgent::Assign { generation, more, .. } = &message {
                            life.sessions.sending(link, *generation, *more, now);
                        }
                        messages.push(message);
                    }
                    for message in messages {
                        self.send_to_agent(link, message);
                    }
                }
                Some(LinkAction::Relay { to, hello }) => self.relay(link, to, hello),
                Some(LinkAction::Close) => {
                    self.agent_gone(id, link);
                    return self.close_link(link, 5);
                }
            }
        }
    }

    /// Relays an agent's connection to the leader.
    fn relay(&mut self, link: u64, to: u64, hello: FromAgent) {
        let Some(it) = self.links.get_mut(&link) else { return };
        let (from, member) = (it.member, Host::Member(to));
        it.to = Some(to);
        let relay = Host::Member(from);
        if mutants::is_injected(Mutant::NeverRelays) || !self.is_alive(to) || self.network.is_cut(relay, member) {
            if let Some(it) = self.links.get_mut(&link) {
                it.to = None;
            }
            self.send_to_agent(link, ToAgent::Elsewhere { leader: None });
            self.agent_gone(from, link);
            return self.close_link(link, 50);
        }
        let (low, high) = self.options.delay_ms;
        let ms = self.rng.range(low, high);
        self.after(ms, Event::ToMember { link, message: hello });
    }

    fn send_to_agent(&mut self, link: u64, message: ToAgent) {
        if let ToAgent::Assign { assignments, .. } = &message {
            let bytes = link::encode(&message).map_or(usize::MAX, |it| it.len());
            let what = format!("{} assignments", assignments.len());
            self.observe(&SimEvent::FrameSent { bytes, bytes_max: self.options.frame_bytes, what: &what });
        }
        self.send_over(link, false, || Event::ToAgent { link, message });
    }

    /// Closes a connection from the server's side, after the messages in flight arrive.
    pub(super) fn close_link(&mut self, link: u64, ms: u64) {
        let output = self.links.get(&link).map_or(0, |it| it.last[1]);
        self.at((self.now + ms).max(output + 1), Event::LinkLost { link });
    }
}
