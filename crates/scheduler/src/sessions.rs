//! The state machine for agent sessions: admission, outgoing messages and heartbeats.
//!
//! It does no I/O. The owner feeds it messages, log results and events, and performs the [`Effect`]s. A connection
//! pulls its next message with [`Sessions::next`] when it can send, so nothing queues up and the latest value wins.
//!
//! A session goes through these phases:
//!
//! ```text
//!   awaiting hello ──Hello──▶ joining ──registered, or already known──▶ open ──▶ closed
//!      │                         ╰─ disk full: waits, and its heartbeats count
//!      ╰──Hello to a follower──▶ closed (redirected), or relayed to the leader
//! ```
//!
//! Sessions last for one leadership term, and agents are redirected when it ends. A heartbeat counts on arrival,
//! however busy the log is. This includes joining nodes, because the delay may be the server's fault.

mod due;
mod join;
mod node_clock;
mod note;
mod sent;
#[cfg(test)]
mod tests;
mod told;

use due::Party;
use node_clock::NodeClock;
pub use note::News;
pub use sent::{PART_BYTES, Sent};

use cluster::liveness::Sign;
use cluster::liveness::alarms::Alarms;
use cluster::liveness::claims::Claims;
use cluster::{Command, InstanceId, NodeDescription, NodeId, State, Stranger, Timestamp};
use model::catalog::Gone;
use model::protocol::{FromAgent, Observation, Pace, ToAgent};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// A connection ID, assigned by the owner.
pub type LinkId = u64;

/// Identifies a pending log request.
pub type Question = u64;

/// A connection is closed if no hello arrives within this time.
const HELLO_WITHIN_MS: u64 = 5_000;

/// Retry delay after a temporary failure, such as a full disk or overload.
const AGAIN_MS: u64 = 500;

/// An agent that sends heartbeats but does not acknowledge its assignments within this time is considered stalled. A
/// busy agent takes under a second.
const OBEYS_WITHIN_MS: u64 = 10_000;

/// Session limit per server: ten times the largest number benchmarked.
const SESSIONS_MAX: usize = 20_000;

/// Limit on connections awaiting a hello. The oldest is closed to make space.
const STRANGERS_MAX: usize = 1_024;

/// Limit on queries waiting to be sent to one agent.
const TICKETS_MAX: usize = 64;

/// Session settings.
#[derive(Clone, Debug)]
pub struct Config {
    /// The servers' RPC addresses, by ID.
    pub members: BTreeMap<u64, String>,
    /// Fingerprints of the CAs that the servers trust.
    pub authorities: Vec<String>,
    /// The node heartbeat timeout, in milliseconds.
    pub loss_after_ms: u64,
}

/// All agent sessions of one server.
#[derive(Debug)]
pub struct Sessions {
    config: Config,
    pace: Pace,
    leading: bool,
    leader: Option<u64>,
    links: BTreeMap<LinkId, Session>,
    /// Connections awaiting a hello, oldest first.
    strangers: BTreeSet<LinkId>,
    nodes: BTreeMap<NodeId, Seat>,
    /// Tracks which agent process holds each identity during this term.
    claims: Claims,
    /// An alarm per session or node, at or before its next deadline.
    alarms: Alarms<Party>,
    #[cfg(test)]
    n_looked: u64,
    heard: BTreeMap<NodeId, Sign>,
    questions: BTreeMap<Question, Asked>,
    next_question: Question,
    effects: Vec<Effect>,
}

/// An action for the owner to perform.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Submits a command. Report the result with [`Sessions::answered`].
    Submit {
        /// The request ID to return with the result.
        question: Question,
        /// The node whose agent issued the command.
        agent: NodeId,
        /// The command.
        command: Command,
    },
    /// Performs a linearizable read. Report the result with [`Sessions::answered`].
    Read {
        /// The request ID to return with the result.
        question: Question,
    },
    /// [`Sessions::next`] has something for this connection.
    Wake(LinkId),
}

/// The result of a log request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The request succeeded or changed nothing.
    Done,
    /// The command was rejected, and a retry would be too.
    Refused {
        /// The reason.
        reason: String,
    },
    /// The disk is full or the server is overloaded. Nothing was changed, and a retry may succeed.
    NotNow,
    /// This server is not the leader, or the outcome is unknown.
    Gone,
}

/// A connection's next action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Letter {
    /// Sends a message.
    Say(ToAgent),
    /// Passes changes to [`Sent`] and sends the resulting messages.
    News {
        /// The node whose assignments changed.
        node: NodeId,
        /// The changes.
        news: News,
    },
    /// Relays the connection to the leader from now on, starting with `hello`.
    Relay {
        /// The leader's id.
        to: u64,
        /// The agent's hello.
        hello: FromAgent,
    },
    /// Closes the connection.
    End,
}

#[derive(Debug)]
struct Session {
    protocol: u32,
    /// Whether another server relays the connection.
    passed_on: bool,
    life: Life,
    phase: Phase,
    /// When the last message arrived.
    heard_at: Timestamp,
    welcome: Option<ToAgent>,
    alive: bool,
    reported: Option<u64>,
    gone: Option<Gone>,
    /// Whether the agent supports queries over separate connections.
    opens: bool,
    /// Whether the agent still needs the current server addresses and CAs.
    keeps: bool,
    /// Tickets of queries not yet sent to the agent, in order.
    tickets: VecDeque<u64>,
    news: News,
    relay: Option<(u64, FromAgent)>,
    farewell: Option<ToAgent>,
    report: Option<Report>,
    strangers: Option<Strangers>,
    /// The latest generation that the agent acknowledged, if it sends acknowledgements.
    obeys: Option<u64>,
    /// The latest unacknowledged generation, and when the wait began.
    owes: Option<(u64, Timestamp)>,
}

impl Session {
    const fn sign(&self, at: Timestamp) -> Sign {
        Sign { at, passed_on: self.passed_on }
    }
}

#[derive(Debug)]
enum Phase {
    Stranger,
    Joining {
        node: NodeDescription,
        attempt: Attempt,
    },
    Open {
        node: NodeId,
    },
    /// Relayed to the leader through this server.
    Relayed,
    Over,
}

/// The state of a log request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Attempt {
    Asked(Question),
    WaitsUntil(Timestamp),
}

/// A report that is not in the log yet. A session has at most one.
#[derive(Debug)]
struct Report {
    sequence: u64,
    observations: Vec<Observation>,
    destroyed: Vec<InstanceId>,
    attempt: Attempt,
}

/// Orphaned containers that are not in the log yet.
#[derive(Debug)]
struct Strangers {
    strangers: Vec<Stranger>,
    attempt: Attempt,
}

/// Identifies an agent process by a random number, which is 0 if the agent sends none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Life {
    identity: u64,
    drawn: u64,
}

/// Per-node state that outlives a session.
#[derive(Debug, Default)]
struct Seat {
    link: Option<LinkId>,
    /// Reports in flight, including those of earlier sessions. While there are any, the state cannot be used to filter
    /// out known observations.
    n_reports: u32,
    /// The agent's reason for not accepting new instances.
    own: Option<String>,
    /// The agent's reason for failing to register services in Consul.
    mute: Option<String>,
    /// The node's clock skew, once the agent has reported its time.
    clock: Option<NodeClock>,
    /// The agent is not acknowledging its assignments.
    deaf: bool,
    /// The pending write of these conditions to the log.
    degrade: Option<Attempt>,
}

#[derive(Debug)]
enum Asked {
    /// A linearizable read for a node that is already registered with the same description.
    Known {
        link: LinkId,
    },
    Registered {
        link: LinkId,
    },
    Reported {
        link: LinkId,
        node: NodeId,
    },
    Degraded {
        node: NodeId,
    },
    Strangers {
        link: LinkId,
    },
}

impl Sessions {
    /// Creates the sessions of a server that is not the leader yet.
    pub fn new(config: Config) -> Self {
        Self {
            pace: Pace::of(config.loss_after_ms),
            claims: Claims::default(),
            config,
            leading: false,
            leader: None,
            links: BTreeMap::new(),
            strangers: BTreeSet::new(),
            nodes: BTreeMap::new(),
            alarms: Alarms::default(),
            #[cfg(test)]
            n_looked: 0,
            heard: BTreeMap::new(),
            questions: BTreeMap::new(),
            next_question: 0,
            effects: Vec::new(),
        }
    }

    /// Returns the number of admitted agents.
    pub fn len(&self) -> usize {
        self.nodes.values().filter(|it| it.link.is_some()).count()
    }

    /// Returns whether no agent is admitted.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Takes the pending effects, in order.
    pub fn effects(&mut self) -> Vec<Effect> {
        std::mem::take(&mut self.effects)
    }

    /// Takes the heartbeats received since the last call.
    pub fn heard(&mut self) -> BTreeMap<NodeId, Sign> {
        std::mem::take(&mut self.heard)
    }

    /// Updates the server addresses and trusted CAs, and sends any change to all agents.
    pub fn know(&mut self, members: BTreeMap<u64, String>, authorities: Vec<String>) {
        if (&self.config.members, &self.config.authorities) == (&members, &authorities) {
            return;
        }
        (self.config.members, self.config.authorities) = (members, authorities);
        for (link, session) in &mut self.links {
            session.keeps = true;
            self.effects.push(Effect::Wake(*link));
        }
    }

    /// Starts a term as the leader.
    pub fn take_office(&mut self, clock: Timestamp) {
        self.leave(None);
        self.leading = true;
        self.claims = Claims::new(self.config.members.len() < 2, clock);
    }

    /// Becomes a follower of `leader`, if it is known.
    pub fn follow(&mut self, leader: Option<u64>) {
        if self.leading || self.leader != leader {
            self.leave(leader);
        }
    }

    /// Closes all sessions for shutdown.
    pub fn close(&mut self) {
        self.leave(None);
    }

    /// Discards all state of the term: pending log requests may never complete, and heartbeats belong to the next
    /// leader.
    fn leave(&mut self, leader: Option<u64>) {
        self.leading = false;
        self.leader = leader;
        self.nodes.clear();
        self.heard.clear();
        self.questions.clear();
        let farewell = self.elsewhere();
        let links: Vec<LinkId> = self.links.keys().copied().filter(|it| !self.strangers.contains(it)).collect();
        for link in links {
            self.end(link, Some(farewell.clone()));
        }
    }

    /// Registers a new connection. Returns false if there are too many, in which case the caller must close it.
    pub fn open(&mut self, link: LinkId, protocol: u32, passed_on: bool, clock: Timestamp) -> bool {
        if self.links.len() >= SESSIONS_MAX {
            return false;
        }
        if self.strangers.len() >= STRANGERS_MAX
            && let Some(oldest) = self.strangers.first().copied()
        {
            self.end(oldest, None);
        }
        let session = Session {
            protocol,
            passed_on,
            life: Life::default(),
            phase: Phase::Stranger,
            heard_at: clock,
            welcome: None,
            alive: false,
            reported: None,
            gone: None,
            opens: false,
            keeps: false,
            tickets: VecDeque::new(),
            news: News::default(),
            relay: None,
            farewell: None,
            report: None,
            strangers: None,
            obeys: None,
            owes: None,
        };
        self.links.insert(link, session);
        self.strangers.insert(link);
        self.remind(Party::Session(link));
        true
    }

    /// Handles a closed connection.
    pub fn closed(&mut self, link: LinkId, clock: Timestamp) {
        self.strangers.remove(&link);
        self.alarms.clear(&Party::Session(link));
        let Some(Session { phase, life, .. }) = self.links.remove(&link) else { return };
        // The server did not close it, so the agent disconnected or exited.
        if matches!(phase, Phase::Joining { .. } | Phase::Open { .. }) {
            self.claims.hung_up(life.identity, life.drawn, clock);
        }
        if let Phase::Open { node } = phase {
            self.vacate(&node, link);
        }
    }

    /// Asks a node's agent to open a connection for a query. Returns false if the agent cannot be queried or has too
    /// many pending.
    pub fn open_stream(&mut self, node: &NodeId, ticket: u64) -> bool {
        let Some(link) = self.nodes.get(node).and_then(|it| it.link) else { return false };
        let session = self.links.get_mut(&link).filter(|it| it.opens && it.tickets.len() < TICKETS_MAX);
        let Some(session) = session else { return false };
        session.tickets.push_back(ticket);
        self.effects.push(Effect::Wake(link));
        true
    }

    /// Returns the nodes whose agents can be queried.
    pub fn answering(&self) -> impl Iterator<Item = &NodeId> {
        let answers = |link: Option<LinkId>| link.and_then(|it| self.links.get(&it)).is_some_and(|it| it.opens);
        self.nodes.iter().filter(move |it| answers(it.1.link)).map(|it| it.0)
    }

    /// Returns a connection's next action, if any.
    pub fn next(&mut self, link: LinkId) -> Option<Letter> {
        let Some(session) = self.links.get_mut(&link) else { return Some(Letter::End) };
        let say = |it| Some(Letter::Say(it));
        match &session.phase {
            Phase::Over => session.farewell.take().map_or(Some(Letter::End), say),
            Phase::Relayed => session.relay.take().map(|(to, hello)| Letter::Relay { to, hello }),
            Phase::Stranger => None,
            Phase::Joining { .. } => std::mem::take(&mut session.alive).then_some(Letter::Say(ToAgent::Alive)),
            Phase::Open { node } => {
                if let Some(welcome) = session.welcome.take() {
                    return say(welcome);
                }
                if std::mem::take(&mut session.alive) {
                    return say(ToAgent::Alive);
                }
                if let Some(sequence) = session.reported.take() {
                    return say(ToAgent::Reported { sequence });
                }
                if let Some(gone) = session.gone.take() {
                    return say(ToAgent::Gone { gone });
                }
                if let Some(ticket) = session.tickets.pop_front() {
                    return say(ToAgent::Open { ticket });
                }
                let news = std::mem::take(&mut session.news);
                if !news.is_empty() {
                    return Some(Letter::News { node: node.clone(), news });
                }
                let Config { members, authorities, .. } = &self.config;
                let keep = || ToAgent::Keep { members: members.clone(), authorities: authorities.clone() };
                std::mem::take(&mut session.keeps).then(|| Letter::Say(keep()))
            }
        }
    }

    /// Records that assignments of `generation` are about to be sent. `more` is set if further parts of the initial set
    /// follow.
    pub fn sending(&mut self, link: LinkId, generation: u64, more: bool, clock: Timestamp) {
        let Some(session) = self.links.get_mut(&link) else { return };
        // Sending another part of the initial set shows that the previous part went through.
        let since = session.owes.filter(|_| !more).map_or(clock, |it| it.1);
        session.owes = Some((generation, since));
        self.remind(Party::Session(link));
    }

    /// Handles a message from an agent.
    pub fn said(&mut self, link: LinkId, message: FromAgent, state: &State, clock: Timestamp) {
        let Some(session) = self.links.get_mut(&link) else { return };
        session.heard_at = clock;
        if let (Phase::Joining { node: NodeDescription { id, .. }, .. } | Phase::Open { node: id }, true) =
            (&session.phase, session.life.drawn != 0)
        {
            self.claims.hear(session.life.identity, session.life.drawn, id, clock);
        }
        match (&session.phase, message) {
            // Ignore messages until the relay starts. They are heartbeats, and the leader will get later ones.
            (Phase::Over | Phase::Relayed, _) => {}
            (Phase::Stranger, hello @ FromAgent::Hello { .. }) => {
                self.strangers.remove(&link);
                self.hello(link, hello, state, clock);
            }
            (Phase::Joining { node, .. }, FromAgent::Alive | FromAgent::Obeys { .. }) => {
                let node = node.clone();
                session.alive = true;
                let sign = session.sign(clock);
                self.hear_joining(&node, state, sign);
                self.effects.push(Effect::Wake(link));
            }
            (Phase::Open { node }, message) => {
                let node = node.clone();
                self.heard.insert(node.clone(), session.sign(clock));
                self.told(link, node, message, state, clock);
            }
            // The message is unexpected in this phase.
            _ => self.end(link, None),
        }
        self.remind(Party::Session(link));
    }

    /// Handles the result of a log request.
    pub fn answered(&mut self, question: Question, answer: Answer, state: &State, clock: Timestamp) {
        // Requests from an earlier term are unknown.
        let Some(asked) = self.questions.remove(&question) else { return };
        match &asked {
            Asked::Known { link } => self.joined(*link, question, answer, false, state, clock),
            Asked::Registered { link } => self.joined(*link, question, answer, true, state, clock),
            Asked::Reported { link, node } => self.reported(*link, node, question, &answer, clock),
            Asked::Strangers { link } => self.found(*link, question, &answer, clock),
            Asked::Degraded { node } => self.degraded(node, question, &answer, state, clock),
        }
        self.remind(asked.party());
    }

    fn ask(&mut self, asked: Asked, agent: NodeId, command: Command) -> Question {
        self.next_question += 1;
        let question = self.next_question;
        self.questions.insert(question, asked);
        self.effects.push(Effect::Submit { question, agent, command });
        question
    }

    fn elsewhere(&self) -> ToAgent {
        ToAgent::Elsewhere { leader: self.leader.and_then(|it| self.config.members.get(&it)).cloned() }
    }

    /// Permanently rejects an agent whose claimed identity is wrong.
    pub fn refuse(&mut self, link: LinkId, reason: String) {
        self.end(link, Some(ToAgent::Refused { reason }));
    }

    /// Closes a session after sending `farewell`.
    fn end(&mut self, link: LinkId, farewell: Option<ToAgent>) {
        self.strangers.remove(&link);
        let Some(session) = self.links.get_mut(&link) else { return };
        let phase = std::mem::replace(&mut session.phase, Phase::Over);
        session.farewell = farewell;
        self.effects.push(Effect::Wake(link));
        if let Phase::Open { node } = phase {
            self.vacate(&node, link);
        }
    }

    fn vacate(&mut self, node: &NodeId, link: LinkId) {
        if let Some(seat) = self.nodes.get_mut(node).filter(|it| it.link == Some(link)) {
            seat.link = None;
        }
    }
}

impl Asked {
    /// Returns the session or node that the request belongs to.
    fn party(self) -> Party {
        match self {
            Self::Known { link }
            | Self::Registered { link }
            | Self::Reported { link, .. }
            | Self::Strangers { link } => Party::Session(link),
            Self::Degraded { node } => Party::Seat(node),
        }
    }
}

impl Attempt {
    fn waits_until(self) -> Option<Timestamp> {
        match self {
            Self::WaitsUntil(it) => Some(it),
            Self::Asked(_) => None,
        }
    }

    fn is_due(self, clock: Timestamp) -> bool {
        self.waits_until().is_some_and(|it| it <= clock)
    }

    fn again(clock: Timestamp) -> Self {
        Self::WaitsUntil(clock.plus_ms(AGAIN_MS))
    }
}
