//! The receiving side of the port that members and agents share.

use std::collections::BTreeMap;
use std::io::{self, BufReader};
use std::mem::discriminant;
use std::net::TcpStream;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use cluster::{Member, Rejected, State};
use identity::registry::{Answer, Application};
use identity::{Incoming, Role, Stream};
use link::{Greeting, Link};
use model::protocol::ToAgent;
use serde::de::IgnoredAny;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_util::sync::CancellationToken;

use super::door::Door;
use super::wire::{self, Assembly, Came};
use super::{Config, Dismissal, Hello, Inbox, News, PROTOCOL, Welcome, rights};
use crate::member::Group;

/// Who dials has so long to prove who it is, and to say what it wants.
const GREETING_TIMEOUT: Duration = Duration::from_secs(5);
/// A greeting is a few dozen bytes; who wants a certificate has some hundred to say.
const GREETING_BYTES_MAX: usize = 4096;
/// A member tells its time every second. One that says nothing for so long, be it within a frame, is not there.
const SILENCE_MAX: Duration = Duration::from_secs(15);
/// Refusals of one kind, with other words each time, are logged once in this time.
const QUIET_FOR: Duration = Duration::from_secs(10);
/// So many may be about to say it: as many as dial in one instant when a leader is replaced.
const UNGREETED_MAX: usize = 1024;

/// How the listener learns who belongs to the cluster at the moment: from the state, and from the group that raft has.
pub type Look = Arc<dyn Fn() -> (Arc<State>, Group) + Send + Sync>;

/// Takes connections and sorts them.
///
/// Cheap to clone; all clones share the same connections.
#[derive(Clone)]
pub struct Listener {
    pub(super) inner: Arc<Inner>,
}

pub(super) struct Inner {
    config: Config,
    inbox: Inbox,
    look: Look,
    door: Door,
    /// By peer, so that a new connection ends the old one, and all end with the member. The number tells an old
    /// connection that there is a new one.
    open: Mutex<BTreeMap<u64, (u64, Visitor, TcpStream)>>,
    /// By who has come: cancelled when it does not belong to the cluster any more.
    stays: Mutex<BTreeMap<Visitor, Arc<CancellationToken>>>,
    n_accepted: AtomicU64,
    n_refused: AtomicU64,
    last_refused: Mutex<Option<(Refusal, Instant)>>,
}

/// Who has come, by its certificate.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Visitor {
    role: Role,
    /// As [`identity::Subject::since`].
    since: u64,
    /// The authority that made it.
    maker: String,
}

/// What became of a connection.
#[derive(Debug)]
pub enum Accepted {
    /// Another member's, who says this of itself; its messages go to the inbox from now on.
    Peer(u64, Member),
    /// An agent's, who spoke this version of the agents' protocol. To be served by the caller.
    Agent {
        /// The agent's [`model::protocol::PROTOCOL`].
        protocol: u32,
        /// The identity in its certificate.
        agent: u64,
        /// Another member passes on what it says.
        passed_on: bool,
        /// The connection, behind the greeting.
        stream: Stream,
    },
    /// An agent's, for the answer to one question. To be given to who asked.
    Stream {
        /// Which question.
        ticket: u64,
        /// Another member may have asked.
        relay: bool,
        /// The identity in its certificate.
        agent: u64,
        /// The connection, behind the greeting.
        stream: Stream,
    },
    /// Another member's, with requests of its clients. To be given to the API.
    Http {
        /// Which one.
        member: u64,
        /// The connection, behind the greeting.
        stream: Stream,
    },
    /// Somebody's who wants a certificate. To be answered by the caller.
    Certify {
        /// What it says.
        application: Application,
        /// The connection, behind the greeting.
        stream: Stream,
    },
}

/// Why a connection was closed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// No greeting that could be understood, or none in time.
    #[error("it did not say who it is")]
    NoGreeting,
    /// A certificate that is not good.
    #[error("{reason}")]
    Certificate {
        /// What is wrong with it.
        reason: String,
    },
    /// Somebody who may not say that.
    #[error("{who} may not speak as {what}")]
    Forbidden {
        /// Who, by its certificate.
        who: String,
        /// Whom it gives itself out for.
        what: String,
    },
    /// A member of another version.
    #[error("it speaks protocol {theirs}, this member {PROTOCOL}")]
    Protocol {
        /// Theirs.
        theirs: u32,
    },
    /// A member of another cluster.
    #[error("it belongs to cluster {theirs:?}")]
    Cluster {
        /// The name of theirs.
        theirs: String,
    },
    /// It meant another member: the addresses in its configuration are mixed up.
    #[error("member {from} looked for member {to} here")]
    Elsewhere {
        /// Who dialled.
        from: u64,
        /// Whom it meant.
        to: u64,
    },
    /// One that is not among those who found the cluster.
    #[error("member {from} is not among those who found this cluster: give all of them the same list of members")]
    Unknown {
        /// Who dialled.
        from: u64,
    },
    /// One that began with others.
    #[error(
        "member {from} began with the members {theirs:?}, and this one with {own:?}: give them the same list, and empty the data directory of the one that is wrong"
    )]
    Founders {
        /// Who dialled.
        from: u64,
        /// Theirs.
        theirs: Vec<u64>,
        /// This member's.
        own: Vec<u64>,
    },
    /// One that comes for the first time: the others are about to be told.
    #[error("member {from} is new: it is taken in as soon as the others know of it")]
    New {
        /// Who dialled.
        from: u64,
        /// What it says of itself.
        member: Member,
    },
    /// An agent whose node was forgotten, or that was invited anew since it got its certificate.
    #[error(
        "the certificate of agent {agent:016x} was revoked: its node was forgotten, or it was invited anew. To have it \
         back, on the machine of a member: `ekiden server invite agent --node-id {agent:016x}`, there what that prints, \
         and start the agent again"
    )]
    Revoked {
        /// Its identity.
        agent: u64,
    },
    /// One that does not belong to the cluster any more, or that has no place in it.
    #[error(transparent)]
    Dismissed(#[from] Rejected),
}

impl Listener {
    /// Returns a listener that gives the messages of other members to `inbox`.
    pub fn new(config: Config, inbox: Inbox, look: Look) -> Self {
        Self {
            inner: Arc::new(Inner {
                config,
                inbox,
                look,
                door: Door::new(UNGREETED_MAX),
                open: Mutex::default(),
                stays: Mutex::default(),
                n_accepted: AtomicU64::new(0),
                n_refused: AtomicU64::new(0),
                last_refused: Mutex::default(),
            }),
        }
    }

    /// Finds out who dialled.
    ///
    /// # Errors
    /// [`Refusal`]: the connection is closed. The same one twice in a row is logged once.
    pub async fn accept(&self, stream: tokio::net::TcpStream) -> Result<Accepted, Refusal> {
        let from = stream.peer_addr().ok();
        // One that is closed already is noticed by whoever reads.
        let _ = identity::hasten(&stream);
        let visitor = self.inner.door.enter();
        let greeted = tokio::time::timeout(GREETING_TIMEOUT, self.inner.greeted(stream));
        let greeted = visitor.unless_sent_away(greeted).await;
        drop(visitor);
        let accepted = match greeted {
            Some(Ok(Ok((greeting, stream)))) => self.admit(greeting, stream).await,
            Some(Ok(Err(refusal))) => Err(refusal),
            Some(Err(_)) | None => Err(Refusal::NoGreeting),
        };
        if let Err(refusal) = &accepted {
            self.inner.n_refused.fetch_add(1, Ordering::Relaxed);
            let mut last = lock(&self.inner.last_refused);
            let is_new = last.as_ref().is_none_or(|(it, at)| {
                it != refusal && (discriminant(it) != discriminant(refusal) || at.elapsed() > QUIET_FOR)
            });
            if is_new {
                tracing::warn!(?from, %refusal, "refused a connection");
                *last = Some((refusal.clone(), Instant::now()));
            }
        }
        accepted
    }

    /// Lets somebody in who may say what it says.
    async fn admit(&self, greeting: Greeting<Hello, Application>, mut stream: Stream) -> Result<Accepted, Refusal> {
        let shown = stream.subject();
        if let Some(shown) = shown.as_ref().filter(|_| !matches!(greeting, Greeting::Peer(_)))
            && let Err(refusal) = rights::is_there(&(self.inner.look)(), shown.role, shown.since)
        {
            // Whoever is told shall not keep a place in the queue.
            tokio::spawn(turn_away(greeting, stream, refusal.to_string()));
            return Err(refusal);
        }
        match greeting {
            Greeting::Agent { protocol, passed_on } => {
                let agent = rights::agent(shown.as_ref(), passed_on)?;
                Ok(Accepted::Agent { protocol, agent, passed_on: passed_on.is_some(), stream })
            }
            Greeting::Stream { ticket, relay, passed_on } => {
                let agent = rights::agent(shown.as_ref(), passed_on)?;
                Ok(Accepted::Stream { ticket, relay, agent, stream })
            }
            Greeting::Http => Ok(Accepted::Http { member: rights::http(shown.as_ref())?, stream }),
            Greeting::Certify(application) => {
                rights::certify(shown.as_ref(), &application)?;
                Ok(Accepted::Certify { application, stream })
            }
            Greeting::Peer(hello) => {
                rights::peer(shown.as_ref(), hello.from)?;
                let checked = self.inner.check(&hello);
                let dismissal = |it: &Refusal| Dismissal { reason: it.to_string(), for_good: it.is_for_good() };
                let told = tell(&mut stream, &checked.as_ref().map(drop).map_err(dismissal)).await;
                checked?;
                told.and_then(|()| self.receive(&hello, stream)).map_err(|_| Refusal::NoGreeting)?;
                Ok(Accepted::Peer(hello.from, hello.member))
            }
        }
    }

    /// Returns how many connections were refused.
    pub fn n_refused(&self) -> u64 {
        self.inner.n_refused.load(Ordering::Relaxed)
    }

    /// Ends all connections.
    pub fn close(&self) {
        self.close_those(|_| true);
    }

    /// Ends the connections of those who do not belong to the cluster any more, and of all whose certificate was made by an
    /// authority that is not believed any more: who has got another one meanwhile dials again.
    pub fn close_removed(&self) {
        let (now, given_up) = ((self.inner.look)(), self.inner.config.identity.given_up());
        self.close_those(|it| rights::is_there(&now, it.role, it.since).is_err() || given_up.contains(&it.maker));
    }

    fn close_those(&self, ends: impl Fn(&Visitor) -> bool) {
        for (_, (_, _, stream)) in lock(&self.inner.open).extract_if(.., |_, it| ends(&it.1)) {
            let _ = stream.shutdown(std::net::Shutdown::Both);
        }
        let mut stays = lock(&self.inner.stays);
        stays.extract_if(.., |it, _| ends(it)).for_each(|it| it.1.cancel());
        // Who has hung up has nothing left that could end.
        stays.retain(|_, it| Arc::strong_count(it) > 1);
    }

    /// Returns what ends the connection of who was accepted, when that does not belong to the cluster any more.
    pub fn stay_of(&self, accepted: &Result<Accepted, Refusal>) -> Arc<CancellationToken> {
        let stream = match accepted {
            Ok(
                Accepted::Agent { stream, .. }
                | Accepted::Stream { stream, .. }
                | Accepted::Http { stream, .. }
                | Accepted::Certify { stream, .. },
            ) => stream,
            Ok(Accepted::Peer(..)) | Err(_) => return Arc::default(),
        };
        visitor(stream).map_or_else(Arc::default, |it| Arc::clone(lock(&self.inner.stays).entry(it).or_default()))
    }

    fn receive(&self, hello: &Hello, stream: Stream) -> io::Result<()> {
        let visitor = visitor(&stream).ok_or(io::ErrorKind::InvalidInput)?;
        let stream = Incoming::new(stream)?;
        let (peer, address) = (hello.from, hello.member.link.clone());
        stream.socket().set_read_timeout(Some(SILENCE_MAX))?;
        let number = self.inner.n_accepted.fetch_add(1, Ordering::Relaxed);
        let old = lock(&self.inner.open).insert(peer, (number, visitor, stream.socket().try_clone()?));
        if let Some((_, _, old)) = old {
            let _ = old.shutdown(std::net::Shutdown::Both);
        }
        let inner = Arc::clone(&self.inner);
        thread::Builder::new().name(format!("from-peer-{peer}")).spawn(move || {
            if !address.is_empty() {
                (inner.inbox)(News::Met(peer, address));
            }
            let ended = inner.read(peer, stream);
            tracing::debug!(peer, ?ended, "a member's connection ended");
            let mut open = lock(&inner.open);
            if open.get(&peer).is_some_and(|it| it.0 == number) {
                open.remove(&peer);
                drop(open);
                (inner.inbox)(News::Closed(peer));
            }
        })?;
        Ok(())
    }
}

impl Refusal {
    /// Whether it will be the same for ever: who hears it ends.
    fn is_for_good(&self) -> bool {
        matches!(self, Self::Dismissed(Rejected::FormerMember { .. } | Rejected::LostDisk { .. }))
    }
}

impl Inner {
    /// Finds out who dialled, and hears what it wants.
    async fn greeted(&self, stream: tokio::net::TcpStream) -> Result<(Greeting<Hello, Application>, Stream), Refusal> {
        let identity = &self.config.identity;
        let mut stream = identity.accept(stream).await.map_err(|error| match identity.why(&error) {
            Some(reason) => Refusal::Certificate { reason },
            None => Refusal::NoGreeting,
        })?;
        let greeting = greeting(&mut stream).await.ok_or(Refusal::NoGreeting)?;
        Ok((greeting, stream))
    }

    pub(super) fn check(&self, hello: &Hello) -> Result<(), Refusal> {
        if hello.protocol != PROTOCOL {
            return Err(Refusal::Protocol { theirs: hello.protocol });
        }
        if hello.cluster != self.config.cluster {
            return Err(Refusal::Cluster { theirs: hello.cluster.clone() });
        }
        if hello.to != self.config.id {
            return Err(Refusal::Elsewhere { from: hello.from, to: hello.to });
        }
        rights::belongs(&(self.look)(), &self.config.founders, hello)
    }

    /// Reads until the connection ends.
    fn read(&self, peer: u64, stream: Incoming) -> io::Result<()> {
        let mut from = BufReader::with_capacity(64 << 10, stream);
        let mut assembly = Assembly::default();
        loop {
            match assembly.take(&wire::read_frame(&mut from)?)? {
                Came::Clock(reading) => (self.inbox)(News::Clock(peer, reading, Instant::now())),
                Came::Messages(mut messages) => {
                    // A member speaks for itself only.
                    messages.retain(|it| it.from == peer && it.to == self.config.id);
                    if !messages.is_empty() {
                        (self.inbox)(News::Messages(messages));
                    }
                }
            }
        }
    }
}

/// Reads the first frame and not a byte more.
async fn greeting(stream: &mut Stream) -> Option<Greeting<Hello, Application>> {
    let length = stream.read_u32().await.ok()? as usize;
    if length > GREETING_BYTES_MAX {
        return None;
    }
    let mut frame = vec![0; length];
    stream.read_exact(&mut frame).await.ok()?;
    link::decode(&frame).ok()
}

fn visitor(stream: &Stream) -> Option<Visitor> {
    let (subject, maker) = stream.subject().zip(stream.maker())?;
    Some(Visitor { role: subject.role, since: subject.since, maker })
}

/// Tells an agent why nobody speaks with it, in the form that it waits for.
async fn turn_away(greeting: Greeting<Hello, Application>, stream: Stream, reason: String) {
    let mut link = Link::new(stream);
    let told = async {
        match greeting {
            Greeting::Agent { .. } => link.send(&ToAgent::Refused { reason }).await?,
            Greeting::Certify(_) => link.send(&Answer::Err(reason)).await?,
            Greeting::Peer(_) | Greeting::Stream { .. } | Greeting::Http => return Ok(()),
        }
        // What was said meanwhile is read, or the system would take the answer back.
        loop {
            link.receive::<IgnoredAny>().await?;
        }
    };
    let _: Result<Result<(), link::Error>, _> = tokio::time::timeout(GREETING_TIMEOUT, told).await;
}

/// Answers a member's greeting. It is a few bytes, which the socket always takes.
async fn tell(stream: &mut Stream, welcome: &Welcome) -> io::Result<()> {
    let mut bytes = Vec::new();
    wire::put_greeting(&mut bytes, &link::encode(welcome).map_err(io::Error::other)?);
    stream.write_all(&bytes).await?;
    stream.flush().await
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
