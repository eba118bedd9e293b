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

mod changes;
mod join;
mod node_clock;
mod reports;
mod sent;
#[cfg(test)]
mod tests;
mod timers;

pub use changes::PendingChanges;
use node_clock::NodeClock;
pub use sent::{PART_BYTES, SentAssignments};
use timers::AlarmOwner;

use cluster::liveness::Heartbeat;
use cluster::liveness::claims::IdentityClaims;
use cluster::liveness::deadlines::DeadlineQueue;
use cluster::{AppId, Command, InstanceId, NodeDescription, NodeId, State, Timestamp, UnassignedContainer};
use model::catalog::GoneWriters;
use model::protocol::{FromAgent, HeartbeatTiming, Inventory, Observation, PullRequest, ToAgent};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// A connection ID, assigned by the owner.
pub type LinkId = u64;

/// Identifies a pending log request.
pub type LogRequestId = u64;

/// A connection is closed if no hello arrives within this time.
const HELLO_TIMEOUT_MS: u64 = 5_000;

/// Retry delay after a temporary failure, such as a full disk or overload.
const RETRY_MS: u64 = 500;

/// An agent that sends heartbeats but does not acknowledge its assignments within this time is considered stalled. A
/// busy agent takes under a second.
const ACK_TIMEOUT_MS: u64 = 10_000;

/// Session limit per server: ten times the largest number benchmarked.
const SESSIONS_MAX: usize = 20_000;

/// Limit on connections awaiting a hello. The oldest is closed to make space.
const MAX_AWAITING_HELLO: usize = 1_024;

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
    pace: HeartbeatTiming,
    leading: bool,
    leader: Option<u64>,
    links: BTreeMap<LinkId, Session>,
    /// Connections awaiting a hello, oldest first.
    awaiting_hello: BTreeSet<LinkId>,
    nodes: BTreeMap<NodeId, NodeEntry>,
    /// Tracks which agent process holds each identity during this term.
    claims: IdentityClaims,
    /// An alarm per session or node, at or before its next deadline.
    alarms: DeadlineQueue<AlarmOwner>,
    #[cfg(test)]
    n_alarms_handled: u64,
    heard: BTreeMap<NodeId, Heartbeat>,
    requests: BTreeMap<LogRequestId, LogRequest>,
    next_request: LogRequestId,
    effects: Vec<Effect>,
}

/// An action for the owner to perform.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Submits a command. Report the result with [`Sessions::on_log_result`].
    Submit {
        /// The request ID to return with the result.
        question: LogRequestId,
        /// The node whose agent issued the command.
        agent: NodeId,
        command: Command,
    },
    /// Performs a linearizable read. Report the result with [`Sessions::on_log_result`].
    Read {
        /// The request ID to return with the result.
        question: LogRequestId,
    },
    /// [`Sessions::next`] has something for this connection.
    Wake(LinkId),
}

/// The result of a log request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LogResult {
    /// The request succeeded or changed nothing.
    Done,
    /// The command was rejected, and a retry would be too.
    Rejected { reason: String },
    /// The disk is full or the server is overloaded. Nothing was changed, and a retry may succeed.
    RetryLater,
    /// This server is not the leader, or the outcome is unknown.
    Unavailable,
}

/// A connection's next action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkAction {
    /// Sends a message.
    Send(ToAgent),
    /// Passes changes to [`SentAssignments`] and sends the resulting messages.
    Update {
        /// The node whose assignments changed.
        node: NodeId,
        /// The changes.
        news: PendingChanges,
    },
    /// Relays the connection to the leader from now on, starting with `hello`.
    Relay {
        /// The leader's id.
        to: u64,
        /// The agent's hello.
        hello: FromAgent,
    },
    /// Closes the connection.
    Close,
}

#[derive(Debug)]
struct Session {
    protocol: u32,
    /// Whether another server relays the connection.
    relayed: bool,
    process: AgentProcess,
    phase: Phase,
    /// When the last message arrived.
    last_message_at: Timestamp,
    welcome: Option<ToAgent>,
    alive: bool,
    reported: Option<u64>,
    gone: Option<GoneWriters>,
    /// Whether the agent supports queries over separate connections.
    supports_queries: bool,
    /// Whether the agent still needs the current server addresses and CAs.
    needs_cluster_info: bool,
    /// Tickets of queries not yet sent to the agent, in order.
    tickets: VecDeque<u64>,
    /// Pull requests not yet sent to the agent.
    pulls: BTreeMap<AppId, PullRequest>,
    news: PendingChanges,
    relay: Option<(u64, FromAgent)>,
    final_message: Option<ToAgent>,
    report: Option<Report>,
    orphans: Option<OrphanReport>,
    /// The latest generation that the agent acknowledged, if it sends acknowledgements.
    acked: Option<u64>,
    /// The latest unacknowledged generation, and when the wait began.
    unacked: Option<(u64, Timestamp)>,
}

impl Session {
    const fn heartbeat(&self, at: Timestamp) -> Heartbeat {
        Heartbeat { at, is_relayed: self.relayed }
    }
}

#[derive(Debug)]
enum Phase {
    AwaitingHello,
    Joining {
        node: NodeDescription,
        attempt: Attempt,
    },
    Open {
        node: NodeId,
    },
    /// Relayed to the leader through this server.
    Relayed,
    Closed,
}

/// The state of a log request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Attempt {
    InFlight(LogRequestId),
    RetryAt(Timestamp),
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
struct OrphanReport {
    containers: Vec<UnassignedContainer>,
    inventory: Option<Box<Inventory>>,
    attempt: Attempt,
}

/// Identifies an agent process by a random number, which is 0 if the agent sends none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct AgentProcess {
    identity: u64,
    nonce: u64,
}

/// Per-node state that outlives a session.
#[derive(Debug, Default)]
struct NodeEntry {
    link: Option<LinkId>,
    /// Reports in flight, including those of earlier sessions. While there are any, the state cannot be used to filter
    /// out known observations.
    n_reports: u32,
    /// The agent's reason for not accepting new instances.
    degraded_reason: Option<String>,
    /// The agent's reason for failing to register services in Consul.
    consul_error: Option<String>,
    /// The node's clock skew, once the agent has reported its time.
    clock: Option<NodeClock>,
    /// The agent is not acknowledging its assignments.
    stalled: bool,
    /// The agent is too old to announce a restart.
    stops_unannounced: bool,
    /// The pending write of these conditions to the log.
    degrade: Option<Attempt>,
}

#[derive(Debug)]
enum LogRequest {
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
    Orphans {
        link: LinkId,
    },
    /// The result of a pull. It is not retried, because the planner repeats its request.
    Pulled {
        link: LinkId,
    },
}

impl Sessions {
    /// Creates the sessions of a server that is not the leader yet.
    pub fn new(config: Config) -> Self {
        Self {
            pace: HeartbeatTiming::of(config.loss_after_ms),
            claims: IdentityClaims::default(),
            config,
            leading: false,
            leader: None,
            links: BTreeMap::new(),
            awaiting_hello: BTreeSet::new(),
            nodes: BTreeMap::new(),
            alarms: DeadlineQueue::default(),
            #[cfg(test)]
            n_alarms_handled: 0,
            heard: BTreeMap::new(),
            requests: BTreeMap::new(),
            next_request: 0,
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
    pub fn heard(&mut self) -> BTreeMap<NodeId, Heartbeat> {
        std::mem::take(&mut self.heard)
    }

    /// Updates the server addresses and trusted CAs, and sends any change to all agents.
    pub fn set_cluster_info(&mut self, members: BTreeMap<u64, String>, authorities: Vec<String>) {
        if (&self.config.members, &self.config.authorities) == (&members, &authorities) {
            return;
        }
        (self.config.members, self.config.authorities) = (members, authorities);
        for (link, session) in &mut self.links {
            session.needs_cluster_info = true;
            self.effects.push(Effect::Wake(*link));
        }
    }

    /// Starts a term as the leader.
    pub fn become_leader(&mut self, clock: Timestamp) {
        self.end_term(None);
        self.leading = true;
        self.claims = IdentityClaims::new(self.config.members.len() < 2, clock);
    }

    /// Becomes a follower of `leader`, if it is known.
    pub fn become_follower(&mut self, leader: Option<u64>) {
        if self.leading || self.leader != leader {
            self.end_term(leader);
        }
    }

    /// Closes all sessions for shutdown.
    pub fn close(&mut self) {
        self.end_term(None);
    }

    /// Discards all state of the term: pending log requests may never complete, and heartbeats belong to the next
    /// leader.
    fn end_term(&mut self, leader: Option<u64>) {
        self.leading = false;
        self.leader = leader;
        self.nodes.clear();
        self.heard.clear();
        self.requests.clear();
        let farewell = self.redirect();
        let links: Vec<LinkId> = self.links.keys().copied().filter(|it| !self.awaiting_hello.contains(it)).collect();
        for link in links {
            self.close_session(link, Some(farewell.clone()));
        }
    }

    /// Registers a new connection. Returns false if there are too many, in which case the caller must close it.
    pub fn open(&mut self, link: LinkId, protocol: u32, relayed: bool, clock: Timestamp) -> bool {
        if self.links.len() >= SESSIONS_MAX {
            return false;
        }
        if self.awaiting_hello.len() >= MAX_AWAITING_HELLO
            && let Some(oldest) = self.awaiting_hello.first().copied()
        {
            self.close_session(oldest, None);
        }
        let session = Session {
            protocol,
            relayed,
            process: AgentProcess::default(),
            phase: Phase::AwaitingHello,
            last_message_at: clock,
            welcome: None,
            alive: false,
            reported: None,
            gone: None,
            supports_queries: false,
            needs_cluster_info: false,
            tickets: VecDeque::new(),
            pulls: BTreeMap::new(),
            news: PendingChanges::default(),
            relay: None,
            final_message: None,
            report: None,
            orphans: None,
            acked: None,
            unacked: None,
        };
        self.links.insert(link, session);
        self.awaiting_hello.insert(link);
        self.update_alarm(AlarmOwner::Session(link));
        true
    }

    /// Handles a closed connection.
    pub fn closed(&mut self, link: LinkId, clock: Timestamp) {
        self.awaiting_hello.remove(&link);
        self.alarms.clear(&AlarmOwner::Session(link));
        let Some(Session { phase, process, .. }) = self.links.remove(&link) else { return };
        // The server did not close it, so the agent disconnected or exited.
        if matches!(phase, Phase::Joining { .. } | Phase::Open { .. }) {
            self.claims.record_disconnect(process.identity, process.nonce, clock);
        }
        if let Phase::Open { node } = phase {
            self.detach(&node, link);
            // The upgrade of such an agent shows only as a closed connection. A host without power closes none.
            if let Some(entry) = self.nodes.get_mut(&node).filter(|entry| entry.stops_unannounced) {
                entry.degraded_reason = Some(model::NodeCondition::RESTARTING.to_owned());
                entry.degrade.get_or_insert(Attempt::RetryAt(clock));
                self.update_alarm(AlarmOwner::Node(node));
            }
        }
    }

    /// Asks a node's agent to open a connection for a query. Returns false if the agent cannot be queried or has too
    /// many pending.
    pub fn open_stream(&mut self, node: &NodeId, ticket: u64) -> bool {
        let Some(link) = self.nodes.get(node).and_then(|it| it.link) else { return false };
        let session = self.links.get_mut(&link).filter(|it| it.supports_queries && it.tickets.len() < TICKETS_MAX);
        let Some(session) = session else { return false };
        session.tickets.push_back(ticket);
        self.effects.push(Effect::Wake(link));
        true
    }

    /// Returns the nodes whose agents can be queried.
    pub fn queryable_nodes(&self) -> impl Iterator<Item = &NodeId> {
        let responses =
            |link: Option<LinkId>| link.and_then(|it| self.links.get(&it)).is_some_and(|it| it.supports_queries);
        self.nodes.iter().filter(move |it| responses(it.1.link)).map(|it| it.0)
    }

    /// Returns a connection's next action, if any.
    pub fn next(&mut self, link: LinkId) -> Option<LinkAction> {
        let Some(session) = self.links.get_mut(&link) else { return Some(LinkAction::Close) };
        let say = |it| Some(LinkAction::Send(it));
        match &session.phase {
            Phase::Closed => session.final_message.take().map_or(Some(LinkAction::Close), say),
            Phase::Relayed => session.relay.take().map(|(to, hello)| LinkAction::Relay { to, hello }),
            Phase::AwaitingHello => None,
            Phase::Joining { .. } => std::mem::take(&mut session.alive).then_some(LinkAction::Send(ToAgent::Alive)),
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
                if let Some((_, request)) = session.pulls.pop_first() {
                    return say(ToAgent::Pull(request));
                }
                let news = std::mem::take(&mut session.news);
                if !news.is_empty() {
                    return Some(LinkAction::Update { node: node.clone(), news });
                }
                let Config { members, authorities, .. } = &self.config;
                let keep = || ToAgent::Keep { members: members.clone(), authorities: authorities.clone() };
                std::mem::take(&mut session.needs_cluster_info).then(|| LinkAction::Send(keep()))
            }
        }
    }

    /// Records that assignments of `generation` are about to be sent. `more` is set if further parts of the initial set
    /// follow.
    pub fn sending(&mut self, link: LinkId, generation: u64, more: bool, clock: Timestamp) {
        let Some(session) = self.links.get_mut(&link) else { return };
        // Sending another part of the initial set shows that the previous part went through.
        let since = session.unacked.filter(|_| !more).map_or(clock, |it| it.1);
        session.unacked = Some((generation, since));
        self.update_alarm(AlarmOwner::Session(link));
    }

    /// Handles a message from an agent.
    pub fn on_message(&mut self, link: LinkId, message: FromAgent, state: &State, clock: Timestamp) {
        let Some(session) = self.links.get_mut(&link) else { return };
        session.last_message_at = clock;
        if let (Phase::Joining { node: NodeDescription { id, .. }, .. } | Phase::Open { node: id }, true) =
            (&session.phase, session.process.nonce != 0)
        {
            self.claims.record_heartbeat(session.process.identity, session.process.nonce, id, clock);
        }
        match (&session.phase, message) {
            // Ignore messages until the relay starts. They are heartbeats, and the leader will get later ones.
            (Phase::Closed | Phase::Relayed, _) => {}
            (Phase::AwaitingHello, hello @ FromAgent::Hello { .. }) => {
                self.awaiting_hello.remove(&link);
                self.hello(link, hello, state, clock);
            }
            (Phase::Joining { node, .. }, FromAgent::Alive | FromAgent::Heartbeat { .. }) => {
                let node = node.clone();
                session.alive = true;
                let sign = session.heartbeat(clock);
                self.record_joining_heartbeat(&node, state, sign);
                self.effects.push(Effect::Wake(link));
            }
            (Phase::Open { node }, message) => {
                let node = node.clone();
                self.heard.insert(node.clone(), session.heartbeat(clock));
                self.on_admitted_message(link, node, message, state, clock);
            }
            // The message is unexpected in this phase.
            _ => self.close_session(link, None),
        }
        self.update_alarm(AlarmOwner::Session(link));
    }

    /// Handles the result of a log request.
    pub fn on_log_result(&mut self, question: LogRequestId, response: LogResult, state: &State, clock: Timestamp) {
        // Requests from an earlier term are unknown.
        let Some(asked) = self.requests.remove(&question) else { return };
        match &asked {
            LogRequest::Known { link } => self.on_join_result(*link, question, response, false, state, clock),
            LogRequest::Registered { link } => self.on_join_result(*link, question, response, true, state, clock),
            LogRequest::Reported { link, node } => self.on_report_result(*link, node, question, &response, clock),
            LogRequest::Orphans { link } => self.on_orphans_result(*link, question, &response, clock),
            LogRequest::Pulled { .. } => {}
            LogRequest::Degraded { node } => self.on_condition_result(node, question, &response, state, clock),
        }
        self.update_alarm(asked.owner());
    }

    fn submit(&mut self, asked: LogRequest, agent: NodeId, command: Command) -> LogRequestId {
        self.next_request += 1;
        let question = self.next_request;
        self.requests.insert(question, asked);
        self.effects.push(Effect::Submit { question, agent, command });
        question
    }

    fn redirect(&self) -> ToAgent {
        ToAgent::Elsewhere { leader: self.leader.and_then(|it| self.config.members.get(&it)).cloned() }
    }

    /// Permanently rejects an agent whose claimed identity is wrong.
    pub fn reject(&mut self, link: LinkId, reason: String) {
        self.close_session(link, Some(ToAgent::Refused { reason }));
    }

    /// Closes a session after sending `farewell`.
    fn close_session(&mut self, link: LinkId, farewell: Option<ToAgent>) {
        self.awaiting_hello.remove(&link);
        let Some(session) = self.links.get_mut(&link) else { return };
        let phase = std::mem::replace(&mut session.phase, Phase::Closed);
        session.final_message = farewell;
        self.effects.push(Effect::Wake(link));
        if let Phase::Open { node } = phase {
            self.detach(&node, link);
        }
    }

    fn detach(&mut self, node: &NodeId, link: LinkId) {
        if let Some(seat) = self.nodes.get_mut(node).filter(|it| it.link == Some(link)) {
            seat.link = None;
        }
    }
}

impl LogRequest {
    /// Returns the session or node that the request belongs to.
    fn owner(self) -> AlarmOwner {
        match self {
            Self::Known { link }
            | Self::Registered { link }
            | Self::Reported { link, .. }
            | Self::Orphans { link }
            | Self::Pulled { link } => AlarmOwner::Session(link),
            Self::Degraded { node } => AlarmOwner::Node(node),
        }
    }
}

impl Attempt {
    fn retry_at(self) -> Option<Timestamp> {
        match self {
            Self::RetryAt(it) => Some(it),
            Self::InFlight(_) => None,
        }
    }

    fn is_due(self, clock: Timestamp) -> bool {
        self.retry_at().is_some_and(|it| it <= clock)
    }

    fn retry(clock: Timestamp) -> Self {
        Self::RetryAt(clock.plus_ms(RETRY_MS))
    }
}
