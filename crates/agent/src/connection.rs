//! The connection to the control plane. Tries each server until it finds the leader, and reconnects on failure.
//! Containers do not depend on it.

use crate::driver::{Event, Liveness};
use crate::known_servers::ClusterInfo;
use crate::outcomes::{Reporter, Results};
use crate::query_handler::QueryHandler;
use crate::state::random_id;
use agent_core::{
    AssignmentAssembler, DialAttempt, DialOutcome as How, Dialer, Input, RELAY_RECHECK_MS, STABLE_SESSION_MS,
};
use futures::future::OptionFuture;
use identity::{Identity, Stream};
use link::{Greeting, Link, Receiver, Sender};
use model::protocol::{FromAgent, HeartbeatTiming, NODE_REMOVED, PROTOCOL, ToAgent, attach_secrets};
use model::{ClusterId, NodeDescription};
use std::pin::pin;
use std::time::{Duration, SystemTime};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, Sleep, interval, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

/// After its event loop stalls this long, the agent reports itself as degraded, since heartbeats alone would mislead.
const STALL_THRESHOLD: Duration = Duration::from_secs(10);

/// How long the first connection waits for Docker's part of the description, which would otherwise cause a second one.
const DESCRIPTION_WAIT: Duration = Duration::from_secs(1);

/// The node description sent on each connection. Docker's part is added when the daemon first responds.
pub(crate) type Description = watch::Receiver<NodeDescription>;

/// Why a connection ended.
#[derive(Debug, thiserror::Error)]
enum Disconnect {
    #[error("cannot connect: {0}")]
    Connect(String),
    #[error("{}", with_cause(.0))]
    Broken(#[from] link::Error),
    #[error("the server timed out")]
    TimedOut,
    #[error("closed by the agent")]
    Closed,
    #[error("the server is not the leader")]
    NotLeader(Option<String>),
    #[error("{0}")]
    Refused(String),
}

impl Disconnect {
    /// Returns whether a server rejected the agent because its node was removed. Only the text tells.
    fn is_node_removal(&self) -> bool {
        matches!(self, Self::Refused(reason) if reason.contains(NODE_REMOVED))
    }
}

fn with_cause(error: &link::Error) -> String {
    match std::error::Error::source(error) {
        Some(cause) => format!("{error}: {cause}"),
        None => error.to_string(),
    }
}

/// Distinguishes this process from others that may use the same agent ID.
struct Incarnation {
    id: u64,
    /// Whether a leader has accepted this process.
    accepted: bool,
    /// The writer of a timed-out, relayed or closed connection. It keeps sending heartbeats until a new connection is
    /// up, because under packet loss reconnecting can outlast the heartbeat timeout.
    previous_writer: Option<AbortOnDropHandle<Disconnect>>,
}

/// Maintains the connection to the control plane.
pub(crate) struct Connector {
    pub(crate) identity: Identity,
    pub(crate) servers: Vec<String>,
    /// The servers and CAs that the cluster reports.
    pub(crate) known: watch::Sender<ClusterInfo>,
    pub(crate) description: Description,
    pub(crate) cluster: watch::Receiver<Option<ClusterId>>,
    pub(crate) events: mpsc::UnboundedSender<Event>,
    /// The event loop's liveness signal.
    pub(crate) liveness: watch::Receiver<Liveness>,
    /// The results of the probes, which heartbeats carry.
    pub(crate) results: Results,
    /// Serves queries from servers.
    pub(crate) query_handler: QueryHandler,
}

impl Connector {
    /// Connects and reconnects until dropped.
    pub(crate) async fn dial(self) {
        let mut life = Incarnation { id: random_id(), accepted: false, previous_writer: None };
        let mut dialer = Dialer::new(self.servers.clone(), self.description.borrow().agent);
        let mut last_words = String::new();
        let mut description = self.description.clone();
        let _ = timeout(DESCRIPTION_WAIT, description.changed()).await;
        loop {
            dialer.set_servers(&self.known.borrow().servers.values().cloned().collect::<Vec<_>>());
            let (mut call, begun) = (dialer.next_attempt(), Instant::now());
            let (ended, served) = self.connect(&mut call, &mut dialer, &mut life).await;
            let took_ms = begun.elapsed().as_millis() as u64;
            if served && took_ms > STABLE_SESSION_MS {
                last_words.clear();
            }
            let words = ended.to_string();
            if let Disconnect::Refused(reason) = &ended
                && words != last_words
            {
                tracing::error!(server = call.server, reason, "refused");
            }
            if ended.is_node_removal() {
                let _ = self.events.send(Event::Input(Input::Revoked));
            }
            let how = match ended {
                Disconnect::Closed if served => How::Abandoned,
                Disconnect::NotLeader(leader) if served => How::Closed(leader),
                Disconnect::TimedOut if served => How::TimedOut,
                _ if served => How::Closed(None),
                Disconnect::Refused(_) => How::Rejected,
                Disconnect::NotLeader(leader) => How::NotLeader(leader),
                Disconnect::Connect(_) | Disconnect::Broken(_) | Disconnect::TimedOut | Disconnect::Closed => {
                    How::Unreachable
                }
            };
            let pause = dialer.record_outcome(&call, how, took_ms);
            // Warn only after trying every server, and once per distinct error.
            if words != last_words && dialer.failures() as usize > dialer.n_servers() {
                tracing::warn!(
                    server = call.server,
                    reason = words,
                    "no server has accepted this agent; containers are left unchanged"
                );
                last_words = words;
            }
            sleep(Duration::from_millis(pause)).await;
        }
    }

    /// Runs one connection. Returns why it ended and whether the agent was accepted.
    async fn connect(&self, call: &mut DialAttempt, dialer: &mut Dialer, life: &mut Incarnation) -> (Disconnect, bool) {
        let mut description = self.description.clone();
        description.mark_unchanged();
        let (link, served, reported) = match self.handshake(call, dialer, life).await {
            Ok(it) => it,
            Err(ended) => return (ended, false),
        };
        (life.accepted, life.previous_writer) = (true, None);
        let pace = dialer.timing();
        tracing::info!(server = call.server, cluster = %served, relayed = call.relay_for.is_some(), "connected to the leader");
        let (sender, receiver) = link.split();
        let (outbox, letters) = mpsc::unbounded_channel();
        if self.events.send(Event::Connected { cluster: served, outbox }).is_err() {
            return (Disconnect::Closed, false);
        }
        let given_up = CancellationToken::new();
        let writing = write(
            sender,
            letters,
            given_up.clone(),
            pace,
            reported,
            self.liveness.clone(),
            Reporter::new(&self.results),
        );
        let mut writing = AbortOnDropHandle::new(tokio::spawn(writing));
        let way = OptionFuture::from(call.relay_for.clone().map(|it| self.wait_until_reachable(it, pace)));
        let ended = tokio::select! {
            ended = &mut writing => ended.unwrap_or(Disconnect::Closed),
            () = given_up.cancelled() => {
                life.previous_writer = Some(writing);
                Disconnect::Closed
            }
            // Only a handshake carries the description.
            Ok(()) = description.changed() => {
                life.previous_writer = Some(writing);
                Disconnect::Closed
            }
            Some(leader) = way => {
                life.previous_writer = Some(writing);
                Disconnect::NotLeader(Some(leader))
            }
            ended = self.read(receiver, call, pace) => {
                life.previous_writer = matches!(ended, Disconnect::TimedOut).then_some(writing);
                ended
            }
        };
        tracing::info!(server = call.server, reason = %ended, "disconnected from the leader");
        let _ = self.events.send(Event::Input(Input::Disconnected));
        (ended, true)
    }

    /// Waits until the leader is directly reachable again.
    async fn wait_until_reachable(&self, leader: String, pace: HeartbeatTiming) -> String {
        loop {
            sleep(Duration::from_millis(RELAY_RECHECK_MS)).await;
            let connecting = self.identity.connect(&leader, None);
            if let Ok(Ok(_)) = timeout(Duration::from_millis(pace.connect_ms), connecting).await {
                return leader;
            }
        }
    }

    /// Performs the handshake. Returns the connection, the cluster ID and whether the server sent heartbeat timings.
    async fn handshake(
        &self,
        call: &mut DialAttempt,
        dialer: &mut Dialer,
        life: &Incarnation,
    ) -> Result<(Link<Stream>, ClusterId, bool), Disconnect> {
        let node = self.description.borrow().clone();
        if let Some(reason) = node.validation_error() {
            // A server would reject it too, possibly by closing the connection without a reason.
            return Err(Disconnect::Refused(reason));
        }
        let pace = dialer.timing();
        let connect_within = Duration::from_millis(pace.connect_ms);
        let stream = match timeout(connect_within, self.identity.connect(&call.server, None)).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) => {
                return Err(Disconnect::Connect(self.identity.explain_error(&error).unwrap_or(error.to_string())));
            }
            Err(_) => return Err(Disconnect::Connect("timed out".to_owned())),
        };
        let mut link = Link::new(stream);
        let known = *self.cluster.borrow();
        link.send(&Greeting::<()>::Agent { protocol: PROTOCOL, passed_on: None }).await?;
        let (relay, life, accepted) = (call.relay_for.is_some(), life.id, life.accepted);
        link.send(&FromAgent::Hello { protocol: PROTOCOL, cluster: known, node, life, accepted, relay, opens: true })
            .await?;
        let mut alive = interval(Duration::from_millis(pace.alive_every_ms));
        // Skip the immediate first tick; the hello counts as a heartbeat.
        alive.tick().await;
        let patience = sleep(Duration::from_millis(pace.idle_timeout_ms));
        tokio::pin!(patience);
        loop {
            let answer = tokio::select! {
                answer = link.receive::<ToAgent>() => answer.map_err(|it| self.classify_error(it))?,
                // Send heartbeats while waiting: a leader with a full disk cannot admit the agent, but must not mark it
                // lost.
                _ = alive.tick() => {
                    link.send(&FromAgent::Alive).await?;
                    continue;
                }
                () = &mut patience => return Err(Disconnect::TimedOut),
            };
            patience.as_mut().reset(Instant::now() + Duration::from_millis(pace.idle_timeout_ms));
            match answer {
                ToAgent::Welcome { cluster, pace, gaps, direct, .. } => {
                    // An agent never changes clusters, because its containers belong to the first one.
                    if let Some(known) = known.filter(|it| *it != cluster) {
                        return Err(Disconnect::Refused(format!(
                            "the server belongs to cluster {cluster}, but this agent belongs to {known}; use a \
                         different data_dir to join the other cluster"
                        )));
                    }
                    dialer.set_timing(pace.unwrap_or(HeartbeatTiming::of(10_000)));
                    if direct {
                        call.mark_direct();
                    }
                    if self.events.send(Event::Input(Input::Restored { gaps })).is_err() {
                        return Err(Disconnect::Closed);
                    }
                    return Ok((link, cluster, pace.is_some()));
                }
                ToAgent::Elsewhere { leader } => return Err(Disconnect::NotLeader(leader)),
                ToAgent::Refused { reason } => return Err(Disconnect::Refused(reason)),
                ToAgent::Assign { .. }
                | ToAgent::Open { .. }
                | ToAgent::Keep { .. }
                | ToAgent::Reported { .. }
                | ToAgent::Pull(_)
                | ToAgent::Defaults(_)
                | ToAgent::Gone { .. }
                | ToAgent::Alive => {}
            }
        }
    }

    /// Classifies a connection error. A rejected certificate surfaces on the first read.
    fn classify_error(&self, error: link::Error) -> Disconnect {
        let why = if let link::Error::Io(it) = &error { self.identity.explain_error(it) } else { None };
        why.map_or(Disconnect::Broken(error), Disconnect::Connect)
    }

    /// Forwards the leader's messages to the event loop until the connection ends.
    async fn read(&self, mut receiver: Receiver<Stream>, call: &DialAttempt, pace: HeartbeatTiming) -> Disconnect {
        let patience = Duration::from_millis(pace.idle_timeout_ms);
        let mut parts = AssignmentAssembler::default();
        loop {
            let message = match timeout(patience, receiver.receive::<ToAgent>()).await {
                Ok(Ok(message)) => message,
                Ok(Err(error)) => return error.into(),
                Err(_) => return Disconnect::TimedOut,
            };
            let input = match message {
                ToAgent::Assign { generation, mut assignments, forget, destroy, more, secrets, .. } => {
                    attach_secrets(&mut assignments, secrets);
                    let Some(input) = parts.push(generation, assignments, forget, destroy, more) else { continue };
                    input
                }
                ToAgent::Open { ticket } => {
                    tokio::spawn(self.query_handler.clone().handle(call.server.clone(), ticket));
                    continue;
                }
                ToAgent::Defaults(defaults) => {
                    self.query_handler.apply_defaults(&defaults);
                    continue;
                }
                ToAgent::Pull(request) => {
                    let _ = self.events.send(Event::Pull(request));
                    continue;
                }
                ToAgent::Keep { members: servers, authorities: ca_fingerprints } => {
                    self.known.send_replace(ClusterInfo { servers, ca_fingerprints });
                    continue;
                }
                ToAgent::Reported { sequence } => Input::Reported { sequence },
                ToAgent::Gone { gone } => Input::WritersGone { gone },
                ToAgent::Elsewhere { leader } => return Disconnect::NotLeader(leader),
                ToAgent::Refused { reason } => return Disconnect::Refused(reason),
                ToAgent::Welcome { .. } | ToAgent::Alive => continue,
            };
            if self.events.send(Event::Input(input)).is_err() {
                return Disconnect::Closed;
            }
        }
    }
}

/// Sends queued messages and heartbeats. When the queue closes, cancels `given_up` and continues the heartbeats for a
/// while.
async fn write(
    mut sender: Sender<Stream>,
    mut letters: mpsc::UnboundedReceiver<FromAgent>,
    given_up: CancellationToken,
    pace: HeartbeatTiming,
    reported: bool,
    pulse: watch::Receiver<Liveness>,
    mut outcomes: Reporter,
) -> Disconnect {
    let mut alive = interval(Duration::from_millis(pace.alive_every_ms));
    // The agent's own last degraded reasons, and whether a stall report has replaced them.
    let mut own: [Option<String>; 2] = [None, None];
    let mut stands_still = false;
    let mut over = pin!(None::<Sleep>);
    loop {
        let letter = tokio::select! {
            letter = letters.recv(), if over.is_none() => if let Some(letter) = letter {
                letter
            } else {
                given_up.cancel();
                // Continue for one heartbeat timeout only: an agent that receives nothing must not appear alive
                // forever.
                over.set(Some(sleep(Duration::from_millis(4 * pace.idle_timeout_ms))));
                continue;
            },
            Some(()) = OptionFuture::from(over.as_mut().as_pin_mut()) => return Disconnect::Closed,
            _ = alive.tick() => {
                let Liveness { generation, at } = *pulse.borrow();
                let still = at.elapsed();
                if (still > STALL_THRESHOLD) == stands_still {
                    // A server that sent no timings is an older version.
                    if reported {
                        let time = Some(SystemTime::now().into());
                        FromAgent::Heartbeat { generation, time, outcomes: outcomes.take() }
                    } else {
                        FromAgent::Alive
                    }
                } else {
                    stands_still = !stands_still;
                    let reason = stands_still.then(|| {
                        format!(
                            "the agent's event loop has been stalled for {} s: the node is overloaded or its disk is \
                         hung",
                            still.as_secs()
                        )
                    });
                    let [starts, consul_error] = own.clone();
                    FromAgent::Degraded { reason: reason.or(starts), consul_error }
                }
            }
        };
        // Older servers, which send no timings, do not know this message.
        if !reported && matches!(letter, FromAgent::Writers { .. }) {
            continue;
        }
        if let FromAgent::Degraded { reason, consul_error } = &letter
            && !stands_still
        {
            own = [reason.clone(), consul_error.clone()];
        }
        // A blocked write counts as a timeout.
        match timeout(Duration::from_millis(pace.idle_timeout_ms), sender.send(&letter)).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => return error.into(),
            Err(_) => return Disconnect::TimedOut,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognizes_the_removal_of_its_node_by_every_release() {
        for reason in [
            "the certificate of agent 000000000000002a was revoked: its node was forgotten, or it was invited anew.",
            "the certificate of agent 000000000000002a was revoked because its node was removed or rejoined.",
        ] {
            assert!(Disconnect::Refused(reason.to_owned()).is_node_removal(), "{reason}");
            assert!(!Disconnect::Connect(reason.to_owned()).is_node_removal(), "only a server's rejection counts");
        }
        assert!(!Disconnect::Refused("the peer uses protocol version 2".to_owned()).is_node_removal());
    }
}
