//! The line to the control plane: dials one member after the other until one leads, and dials anew whenever the line
//! breaks. Nothing on the node depends on it.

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

/// An agent whose loop stands still for so long says so: its word that it is alive is worth nothing any more.
const STANDS_STILL_FOR: Duration = Duration::from_secs(10);

/// What is said of the node at each connection; versions become known later than the rest.
pub(crate) type Description = watch::Receiver<NodeDescription>;

/// Why a connection ended.
#[derive(Debug, thiserror::Error)]
enum Ended {
    #[error("cannot connect: {0}")]
    Connect(String),
    #[error("{}", with_cause(.0))]
    Broken(#[from] link::Error),
    #[error("the member was silent for too long")]
    Silent,
    #[error("the agent gave it up")]
    GivenUp,
    #[error("the member does not lead")]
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

/// This process, among all that may live by the directory's identity.
struct Life {
    drawn: u64,
    /// A leader has taken it in.
    taken_in: bool,
    /// A line that is silent, a detour or given up, till another one stands. What it carries still says that the agent
    /// lives: to connect anew takes long where packets are lost, longer than a node may be silent.
    old_line: Option<AbortOnDropHandle<Ended>>,
}

/// Who dials, and what it says.
pub(crate) struct Line {
    pub(crate) identity: Identity,
    pub(crate) servers: Vec<String>,
    /// What the cluster says of itself.
    pub(crate) known: watch::Sender<Known>,
    pub(crate) description: Description,
    pub(crate) cluster: watch::Receiver<Option<ClusterId>>,
    pub(crate) events: mpsc::UnboundedSender<Event>,
    /// How the agent's loop is.
    pub(crate) pulse: watch::Receiver<Pulse>,
    /// Answers what members ask.
    pub(crate) answerer: Answerer,
}

impl Line {
    /// Dials for ever; the caller drops it.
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
            // Every member in turn, and the same words once.
            if words != last_words && dialer.failures() as usize > dialer.n_servers() {
                tracing::warn!(
                    server = call.server,
                    reason = words,
                    "no member has taken this agent in; containers are left as they are"
                );
                last_words = words;
            }
            sleep(Duration::from_millis(pause)).await;
        }
    }

    /// One connection, from its greeting to its end; and whether it served.
    async fn connect(&self, call: &mut Call, dialer: &mut Dialer, life: &mut Life) -> (Ended, bool) {
        let (link, served, told) = match self.greet(call, dialer, life).await {
            Ok(it) => it,
            Err(ended) => return (ended, false),
        };
        (life.taken_in, life.old_line) = (true, None);
        let pace = dialer.pace();
        tracing::info!(server = call.server, cluster = %served, relayed = call.instead_of.is_some(), "taken in by the leader");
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
        tracing::info!(server = call.server, reason = %ended, "the line to the leader ended");
        let _ = self.events.send(Event::Input(Input::Disconnected));
        (ended, true)
    }

    /// Waits until a leader can be reached that could not be.
    async fn reach(&self, leader: String, pace: Pace) -> String {
        loop {
            sleep(Duration::from_millis(DETOUR_MS)).await;
            let connecting = self.identity.connect(&leader, None);
            if let Ok(Ok(_)) = timeout(Duration::from_millis(pace.connect_ms), connecting).await {
                return leader;
            }
        }
    }

    /// Introduces the agent; returns who took it in, and whether its pace was told.
    async fn greet(
        &self,
        call: &mut Call,
        dialer: &mut Dialer,
        life: &Life,
    ) -> Result<(Link<Stream>, ClusterId, bool), Ended> {
        let node = self.description.borrow().clone();
        if let Some(reason) = node.objection() {
            // A member would say the same, or hang up before it has read all of it.
            return Err(Ended::Refused(reason));
        }
        let pace = dialer.pace();
        let connect_within = Duration::from_millis(pace.connect_ms);
        let stream = match timeout(connect_within, self.identity.connect(&call.server, None)).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) => return Err(Ended::Connect(self.identity.why(&error).unwrap_or(error.to_string()))),
            Err(_) => return Err(Ended::Connect("no answer in time".to_owned())),
        };
        let mut link = Link::new(stream);
        let known = *self.cluster.borrow();
        link.send(&Greeting::<()>::Agent { protocol: PROTOCOL, passed_on: None }).await?;
        let (relay, life, taken_in) = (call.instead_of.is_some(), life.drawn, life.taken_in);
        link.send(&FromAgent::Hello { protocol: PROTOCOL, cluster: known, node, life, taken_in, relay, opens: true })
            .await?;
        let mut alive = interval(Duration::from_millis(pace.alive_every_ms));
        // The first is at once, and was the hello.
        alive.tick().await;
        let patience = sleep(Duration::from_millis(pace.patience_ms));
        tokio::pin!(patience);
        loop {
            let answer = tokio::select! {
                answer = link.receive::<ToAgent>() => answer.map_err(|it| self.broken(it))?,
                // A leader whose disk is full takes nobody in, and shall lose nobody either.
                _ = alive.tick() => {
                    link.send(&FromAgent::Alive).await?;
                    continue;
                }
                () = &mut patience => return Err(Ended::Silent),
            };
            patience.as_mut().reset(Instant::now() + Duration::from_millis(pace.patience_ms));
            match answer {
                ToAgent::Welcome { cluster, pace, gaps, direct, .. } => {
                    // INV-F1: an agent serves one cluster for ever; its containers are that one's.
                    if let Some(known) = known.filter(|it| *it != cluster) {
                        return Err(Ended::Refused(format!(
                            "it is of cluster {cluster}, and this agent serves {known}; give the agent another \
                             data_dir to have it serve the other one"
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

    /// Why a connection broke: a member that does not take the certificate says so before anything else.
    fn broken(&self, error: link::Error) -> Ended {
        let why = if let link::Error::Io(it) = &error { self.identity.why(it) } else { None };
        why.map_or(Ended::Broken(error), Ended::Connect)
    }

    /// Hands on what the leader says, until the line ends.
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

/// Sends what there is to say, and signs of life; these for a while longer when nobody says anything any more, which
/// `given_up` is told.
async fn write(
    mut sender: Sender<Stream>,
    mut letters: mpsc::UnboundedReceiver<FromAgent>,
    given_up: CancellationToken,
    pace: Pace,
    told: bool,
    pulse: watch::Receiver<Pulse>,
) -> Ended {
    let mut alive = interval(Duration::from_millis(pace.alive_every_ms));
    // What the agent itself said last, and what was said in its place.
    let mut own: [Option<String>; 2] = [None, None];
    let mut stands_still = false;
    let mut over = pin!(None::<Sleep>);
    loop {
        let letter = tokio::select! {
            letter = letters.recv(), if over.is_none() => if let Some(letter) = letter {
                letter
            } else {
                given_up.cancel();
                // As long as a node may be silent. Nobody can live by a line for ever that he does not hear anything on.
                over.set(Some(sleep(Duration::from_millis(4 * pace.patience_ms))));
                continue;
            },
            Some(()) = OptionFuture::from(over.as_mut().as_pin_mut()) => return Ended::GivenUp,
            _ = alive.tick() => {
                let Pulse { generation, at } = *pulse.borrow();
                let still = at.elapsed();
                if (still > STANDS_STILL_FOR) == stands_still {
                    // Who did not tell its pace is of an earlier version.
                    if told { FromAgent::Obeys { generation, time: Some(SystemTime::now().into()) } } else { FromAgent::Alive }
                } else {
                    stands_still = !stands_still;
                    let reason = stands_still.then(|| {
                        format!(
                            "the agent's loop has stood still for {} s: its machine is overloaded or its disk hangs",
                            still.as_secs()
                        )
                    });
                    let [starts, mute] = own.clone();
                    FromAgent::Degraded { reason: reason.or(starts), mute }
                }
            }
        };
        // Who did not tell its pace is of an earlier version, and does not know this word.
        if !told && matches!(letter, FromAgent::Writers { .. }) {
            continue;
        }
        if let FromAgent::Degraded { reason, mute } = &letter
            && !stands_still
        {
            own = [reason.clone(), mute.clone()];
        }
        // A line that takes nothing any more is as dead as a silent one.
        match timeout(Duration::from_millis(pace.patience_ms), sender.send(&letter)).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => return error.into(),
            Err(_) => return Ended::Silent,
        }
    }
}
