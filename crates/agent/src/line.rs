//! The connection to the control plane. Tries each server until it finds the leader, and reconnects on failure.
//! Containers do not depend on it.

use crate::answer::Answerer;
use crate::driver::{Event, Pulse};
use crate::members::Known;
use crate::state::draw;
use agent_core::{Call, DETOUR_MS, Dialer, Ended as How, GOOD_FOR_MS, Input, Parts};
use futures::future::OptionFuture;
use identity::{Identity, Stream};
use link::{Greeting, Link, Receiver, Sender};
use model::protocol::{FromAgent, PROTOCOL, Pace, ToAgent, hand_over};
use model::{ClusterId, NodeDescription};
use std::pin::pin;
use std::time::{Duration, SystemTime};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, Sleep, interval, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

/// After its event loop stalls this long, the agent reports itself as degraded, since heartbeats alone would mislead.
const STANDS_STILL_FOR: Duration = Duration::from_secs(10);

/// The node description sent on each connection. Version information is added after startup.
pub(crate) type Description = watch::Receiver<NodeDescription>;

/// Why a connection ended.
#[derive(Debug, thiserror::Error)]
enum Ended {
    #[error("cannot connect: {0}")]
    Connect(String),
    #[error("{}", with_cause(.0))]
    Broken(#[from] link::Error),
    #[error("the server timed out")]
    Silent,
    #[error("closed by the agent")]
    GivenUp,
    #[error("the server is not the leader")]
    Elsewhere(Option<String>),
    #[error("{0}")]
    Refused(String),
}

fn with_cause(error: &link::Error) -> String {
    match std::error::Error::source(error) {
        Some(cause) => format!("{error}: {cause}"),
        None => error.to_string(),
    }
}

/// Distinguishes this process from others that may use the same agent ID.
struct Life {
    drawn: u64,
    /// Whether a leader has accepted this process.
    taken_in: bool,
    /// The writer of a timed-out, relayed or closed connection. It keeps sending heartbeats until a new connection is
    /// up, because under packet loss reconnecting can outlast the heartbeat timeout.
    old_line: Option<AbortOnDropHandle<Ended>>,
}

/// Maintains the connection to the control plane.
pub(crate) struct Line {
    pub(crate) identity: Identity,
    pub(crate) servers: Vec<String>,
    /// The servers and CAs that the cluster reports.
    pub(crate) known: watch::Sender<Known>,
    pub(crate) description: Description,
    pub(crate) cluster: watch::Receiver<Option<ClusterId>>,
    pub(crate) events: mpsc::UnboundedSender<Event>,
    /// The event loop's liveness signal.
    pub(crate) pulse: watch::Receiver<Pulse>,
    /// Serves queries from servers.
    pub(crate) answerer: Answerer,
}

impl Line {
    /// Connects and reconnects until dropped.
    pub(crate) async fn dial(self) {
        let mut life = Life { drawn: draw(), taken_in: false, old_line: None };
        let mut dialer = Dialer::new(self.servers.clone(), self.description.borrow().agent);
        let mut last_words = String::new();
        loop {
            dialer.know(&self.known.borrow().members.values().cloned().collect::<Vec<_>>());
            let (mut call, begun) = (dialer.call(), Instant::now());
            let (ended, served) = self.connect(&mut call, &mut dialer, &mut life).await;
            let took_ms = begun.elapsed().as_millis() as u64;
            if served && took_ms > GOOD_FOR_MS {
                last_words.clear();
            }
            let words = ended.to_string();
            if let Ended::Refused(reason) = &ended
                && words != last_words
            {
                tracing::error!(server = call.server, reason, "refused");
            }
            let how = match ended {
                Ended::GivenUp if served => How::GivenUp,
                Ended::Elsewhere(leader) if served => How::Served(leader),
                Ended::Silent if served => How::Silent,
                _ if served => How::Served(None),
                Ended::Refused(_) => How::Refused,
                Ended::Elsewhere(leader) => How::Elsewhere(leader),
                Ended::Connect(_) | Ended::Broken(_) | Ended::Silent | Ended::GivenUp => How::Unreachable,
            };
            let pause = dialer.ended(&call, how, took_ms);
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
    async fn connect(&self, call: &mut Call, dialer: &mut Dialer, life: &mut Life) -> (Ended, bool) {
        let (link, served, told) = match self.greet(call, dialer, life).await {
            Ok(it) => it,
            Err(ended) => return (ended, false),
        };
        (life.taken_in, life.old_line) = (true, None);
        let pace = dialer.pace();
        tracing::info!(server = call.server, cluster = %served, relayed = call.instead_of.is_some(), "connected to the leader");
        let (sender, receiver) = link.split();
        let (outbox, letters) = mpsc::unbounded_channel();
        if self.events.send(Event::Connected { cluster: served, outbox }).is_err() {
            return (Ended::GivenUp, false);
        }
        let given_up = CancellationToken::new();
        let writing = write(sender, letters, given_up.clone(), pace, told, self.pulse.clone());
        let mut writing = AbortOnDropHandle::new(tokio::spawn(writing));
        let way = OptionFuture::from(call.instead_of.clone().map(|it| self.reach(it, pace)));
        let ended = tokio::select! {
            ended = &mut writing => ended.unwrap_or(Ended::GivenUp),
            () = given_up.cancelled() => {
                life.old_line = Some(writing);
                Ended::GivenUp
            }
            Some(leader) = way => {
                life.old_line = Some(writing);
                Ended::Elsewhere(Some(leader))
            }
            ended = self.read(receiver, call, pace) => {
                life.old_line = matches!(ended, Ended::Silent).then_some(writing);
                ended
            }
        };
        tracing::info!(server = call.server, reason = %ended, "disconnected from the leader");
        let _ = self.events.send(Event::Input(Input::Disconnected));
        (ended, true)
    }

    /// Waits until the leader is directly reachable again.
    async fn reach(&self, leader: String, pace: Pace) -> String {
        loop {
            sleep(Duration::from_millis(DETOUR_MS)).await;
            let connecting = self.identity.connect(&leader, None);
            if let Ok(Ok(_)) = timeout(Duration::from_millis(pace.connect_ms), connecting).await {
                return leader;
            }
        }
    }

    /// Performs the handshake. Returns the connection, the cluster ID and whether the server sent heartbeat timings.
    async fn greet(
        &self,
        call: &mut Call,
        dialer: &mut Dialer,
        life: &Life,
    ) -> Result<(Link<Stream>, ClusterId, bool), Ended> {
        let node = self.description.borrow().clone();
        if let Some(reason) = node.objection() {
            // A server would reject it too, possibly by closing the connection without a reason.
            return Err(Ended::Refused(reason));
        }
        let pace = dialer.pace();
        let connect_within = Duration::from_millis(pace.connect_ms);
        let stream = match timeout(connect_within, self.identity.connect(&call.server, None)).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) => return Err(Ended::Connect(self.identity.why(&error).unwrap_or(error.to_string()))),
            Err(_) => return Err(Ended::Connect("timed out".to_owned())),
        };
        let mut link = Link::new(stream);
        let known = *self.cluster.borrow();
        link.send(&Greeting::<()>::Agent { protocol: PROTOCOL, passed_on: None }).await?;
        let (relay, life, taken_in) = (call.instead_of.is_some(), life.drawn, life.taken_in);
        link.send(&FromAgent::Hello { protocol: PROTOCOL, cluster: known, node, life, taken_in, relay, opens: true })
            .await?;
        let mut alive = interval(Duration::from_millis(pace.alive_every_ms));
        // Skip the immediate first tick; the hello counts as a heartbeat.
        alive.tick().await;
        let patience = sleep(Duration::from_millis(pace.patience_ms));
        tokio::pin!(patience);
        loop {
            let answer = tokio::select! {
                answer = link.receive::<ToAgent>() => answer.map_err(|it| self.broken(it))?,
                // Send heartbeats while waiting: a leader with a full disk cannot admit the agent, but must not mark it
                // lost.
                _ = alive.tick() => {
                    link.send(&FromAgent::Alive).await?;
                    continue;
                }
                () = &mut patience => return Err(Ended::Silent),
            };
            patience.as_mut().reset(Instant::now() + Duration::from_millis(pace.patience_ms));
            match answer {
                ToAgent::Welcome { cluster, pace, gaps, direct, .. } => {
                    // An agent never changes clusters, because its containers belong to the first one.
                    if let Some(known) = known.filter(|it| *it != cluster) {
                        return Err(Ended::Refused(format!(
                            "the server belongs to cluster {cluster}, but this agent belongs to {known}; use a \
                         different data_dir to join the other cluster"
                        )));
                    }
                    dialer.keep_pace(pace.unwrap_or(Pace::of(10_000)));
                    if direct {
                        call.met_leader();
                    }
                    if self.events.send(Event::Input(Input::Restored { gaps })).is_err() {
                        return Err(Ended::GivenUp);
                    }
                    return Ok((link, cluster, pace.is_some()));
                }
                ToAgent::Elsewhere { leader } => return Err(Ended::Elsewhere(leader)),
                ToAgent::Refused { reason } => return Err(Ended::Refused(reason)),
                ToAgent::Assign { .. }
                | ToAgent::Open { .. }
                | ToAgent::Keep { .. }
                | ToAgent::Reported { .. }
                | ToAgent::Gone { .. }
                | ToAgent::Alive => {}
            }
        }
    }

    /// Classifies a connection error. A rejected certificate surfaces on the first read.
    fn broken(&self, error: link::Error) -> Ended {
        let why = if let link::Error::Io(it) = &error { self.identity.why(it) } else { None };
        why.map_or(Ended::Broken(error), Ended::Connect)
    }

    /// Forwards the leader's messages to the event loop until the connection ends.
    async fn read(&self, mut receiver: Receiver<Stream>, call: &Call, pace: Pace) -> Ended {
        let patience = Duration::from_millis(pace.patience_ms);
        let mut parts = Parts::default();
        loop {
            let message = match timeout(patience, receiver.receive::<ToAgent>()).await {
                Ok(Ok(message)) => message,
                Ok(Err(error)) => return error.into(),
                Err(_) => return Ended::Silent,
            };
            let input = match message {
                ToAgent::Assign { generation, mut assignments, forget, destroy, more, secrets, .. } => {
                    hand_over(&mut assignments, secrets);
                    let Some(input) = parts.take(generation, assignments, forget, destroy, more) else { continue };
                    input
                }
                ToAgent::Open { ticket } => {
                    tokio::spawn(self.answerer.clone().answer(call.server.clone(), ticket));
                    continue;
                }
                ToAgent::Keep { members, authorities } => {
                    self.known.send_replace(Known { members, authorities });
                    continue;
                }
                ToAgent::Reported { sequence } => Input::Reported { sequence },
                ToAgent::Gone { gone } => Input::Gone { gone },
                ToAgent::Elsewhere { leader } => return Ended::Elsewhere(leader),
                ToAgent::Refused { reason } => return Ended::Refused(reason),
                ToAgent::Welcome { .. } | ToAgent::Alive => continue,
            };
            if self.events.send(Event::Input(input)).is_err() {
                return Ended::GivenUp;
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
    pace: Pace,
    told: bool,
    pulse: watch::Receiver<Pulse>,
) -> Ended {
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
                over.set(Some(sleep(Duration::from_millis(4 * pace.patience_ms))));
                continue;
            },
            Some(()) = OptionFuture::from(over.as_mut().as_pin_mut()) => return Ended::GivenUp,
            _ = alive.tick() => {
                let Pulse { generation, at } = *pulse.borrow();
                let still = at.elapsed();
                if (still > STANDS_STILL_FOR) == stands_still {
                    // A server that sent no timings is an older version.
                    if told { FromAgent::Obeys { generation, time: Some(SystemTime::now().into()) } } else { FromAgent::Alive }
                } else {
                    stands_still = !stands_still;
                    let reason = stands_still.then(|| {
                        format!(
                            "the agent's event loop has been stalled for {} s: the node is overloaded or its disk is \
                         hung",
                            still.as_secs()
                        )
                    });
                    let [starts, mute] = own.clone();
                    FromAgent::Degraded { reason: reason.or(starts), mute }
                }
            }
        };
        // Older servers, which send no timings, do not know this message.
        if !told && matches!(letter, FromAgent::Writers { .. }) {
            continue;
        }
        if let FromAgent::Degraded { reason, mute } = &letter
            && !stands_still
        {
            own = [reason.clone(), mute.clone()];
        }
        // A blocked write counts as a timeout.
        match timeout(Duration::from_millis(pace.patience_ms), sender.send(&letter)).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => return error.into(),
            Err(_) => return Ended::Silent,
        }
    }
}
