//! The listener for the RPC port, which servers and agents share.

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

/// Timeout for the TLS handshake and the greeting.
const GREETING_TIMEOUT: Duration = Duration::from_secs(5);
/// A greeting is a few dozen bytes, or a few hundred with a certificate request.
const GREETING_BYTES_MAX: usize = 4096;
/// Read timeout, also within a frame. A live peer sends its clock every second.
const SILENCE_MAX: Duration = Duration::from_secs(15);
/// Rejections of the same kind with different details are logged at most once per this interval.
const QUIET_FOR: Duration = Duration::from_secs(10);
/// Limit on pending handshakes, sized for the burst of reconnects after a leader change.
const UNGREETED_MAX: usize = 1024;

/// Returns the current state and Raft membership, for authorization.
pub type Look = Arc<dyn Fn() -> (Arc<State>, Group) + Send + Sync>;

/// Accepts connections and classifies them by their greeting.
///
/// Cheap to clone. Clones share state.
#[derive(Clone)]
pub struct Listener {
    pub(super) inner: Arc<Inner>,
}

pub(super) struct Inner {
    config: Config,
    inbox: Inbox,
    look: Look,
    door: Door,
    /// Open connections by peer, so that a new one closes the old one and shutdown closes all. The number lets an old
    /// connection detect that it was replaced.
    open: Mutex<BTreeMap<u64, (u64, Visitor, TcpStream)>>,
    /// A token per client identity, cancelled when the client is removed from the cluster.
    stays: Mutex<BTreeMap<Visitor, Arc<CancellationToken>>>,
    n_accepted: AtomicU64,
    n_refused: AtomicU64,
    last_refused: Mutex<Option<(Refusal, Instant)>>,
}

/// A client's identity, taken from its certificate.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Visitor {
    role: Role,
    /// See [`identity::Subject::since`].
    since: u64,
    /// The issuing CA.
    maker: String,
}

/// An accepted connection.
#[derive(Debug)]
pub enum Accepted {
    /// A Raft peer, with its ID and advertised details. Its messages now go to the inbox.
    Peer(u64, Member),
    /// An agent session, which the caller must serve.
    Agent {
        /// The agent's [`model::protocol::PROTOCOL`].
        protocol: u32,
        /// The agent's ID.
        agent: u64,
        /// Whether another server relays the connection.
        passed_on: bool,
        /// The connection, positioned after the greeting.
        stream: Stream,
    },
    /// An agent's connection for responding to one query.
    Stream {
        /// Identifies the query.
        ticket: u64,
        /// Whether the query may have come from another server.
        relay: bool,
        /// The agent's ID.
        agent: u64,
        /// The connection, positioned after the greeting.
        stream: Stream,
    },
    /// API requests forwarded by another server.
    Http {
        /// The forwarding server's ID.
        member: u64,
        /// The connection, positioned after the greeting.
        stream: Stream,
    },
    /// A certificate request, which the caller must handle.
    Certify {
        /// The request.
        application: Application,
        /// The connection, positioned after the greeting.
        stream: Stream,
    },
}

/// Why a connection was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The greeting was invalid or timed out.
    #[error("no valid greeting was received")]
    NoGreeting,
    /// The certificate is invalid.
    #[error("{reason}")]
    Certificate {
        /// The reason.
        reason: String,
    },
    /// The certificate does not allow the requested role.
    #[error("{who} may not connect as {what}")]
    Forbidden {
        /// The authenticated identity.
        who: String,
        /// The claimed identity.
        what: String,
    },
    /// The peer uses another protocol version.
    #[error("the peer uses protocol version {theirs}, but this server uses {PROTOCOL}")]
    Protocol {
        /// The peer's version.
        theirs: u32,
    },
    /// The peer belongs to another cluster.
    #[error("the peer belongs to cluster {theirs:?}")]
    Cluster {
        /// The peer's cluster name.
        theirs: String,
    },
    /// The peer has the wrong address configured for another server.
    #[error("server {from} expected server {to} at this address")]
    Elsewhere {
        /// The peer's ID.
        from: u64,
        /// The intended recipient.
        to: u64,
    },
    /// The peer is not one of the initial servers.
    #[error(
        "server {from} is not one of this cluster's initial servers: configure the same server list on all of \
             them"
    )]
    Unknown {
        /// The peer's ID.
        from: u64,
    },
    /// The peer was bootstrapped with different initial servers.
    #[error(
        "server {from} was bootstrapped with servers {theirs:?}, but this server with {own:?}: configure the same \
         list on both, and empty the data directory of the one that was wrong"
    )]
    Founders {
        /// The peer's ID.
        from: u64,
        /// The peer's list.
        theirs: Vec<u64>,
        /// This server's list.
        own: Vec<u64>,
    },
    /// The peer is new and is about to be added to the cluster.
    #[error("server {from} is new: it will be admitted once the cluster has recorded it")]
    New {
        /// The peer's ID.
        from: u64,
        /// The peer's addresses and disk ID.
        member: Member,
    },
    /// The agent's node was removed, or it rejoined after this certificate was issued.
    #[error(
        "the certificate of agent {agent:016x} was revoked because its node was removed or rejoined. To rejoin, run \
         `ekiden server join-token agent --node-id {agent:016x}` on a server, run its output on the node, and \
         restart the agent"
    )]
    Revoked {
        /// The agent's ID.
        agent: u64,
    },
    /// The peer was removed from the cluster, or cannot be added.
    #[error(transparent)]
    Dismissed(#[from] Rejected),
}

impl Listener {
    /// Creates a listener that delivers peer messages to `inbox`.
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

    /// Authenticates and classifies a connection.
    ///
    /// # Errors
    /// On a [`Refusal`], the connection is closed. Consecutive identical rejections are logged once.
    pub async fn accept(&self, stream: tokio::net::TcpStream) -> Result<Accepted, Refusal> {
        let from = stream.peer_addr().ok();
        // If the socket is already closed, the next read fails.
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
                tracing::warn!(?from, %refusal, "rejected a connection");
                *last = Some((refusal.clone(), Instant::now()));
            }
        }
        accepted
    }

    /// Authorizes a greeting.
    async fn admit(&self, greeting: Greeting<Hello, Application>, mut stream: Stream) -> Result<Accepted, Refusal> {
        let shown = stream.subject();
        if let Some(shown) = shown.as_ref().filter(|_| !matches!(greeting, Greeting::Peer(_)))
            && let Err(refusal) = rights::is_there(&(self.inner.look)(), shown.role, shown.since)
        {
            // Respond in the background so that a rejected client does not hold a place in the queue.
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

    /// Returns the number of rejected connections.
    pub fn n_refused(&self) -> u64 {
        self.inner.n_refused.load(Ordering::Relaxed)
    }

    /// Closes all connections.
    pub fn close(&self) {
        self.close_those(|_| true);
    }

    /// Closes the connections of removed clients and of those whose CA is no longer trusted. Clients with a new
    /// certificate reconnect.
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
        // Drop the tokens of clients that have disconnected.
        stays.retain(|_, it| Arc::strong_count(it) > 1);
    }

    /// Returns a token that is cancelled when the accepted client is removed from the cluster.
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
            tracing::debug!(peer, ?ended, "a peer connection closed");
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
    /// Returns whether the rejection is permanent, which makes the rejected server exit.
    fn is_for_good(&self) -> bool {
        matches!(self, Self::Dismissed(Rejected::FormerMember { .. } | Rejected::LostDisk { .. }))
    }
}

impl Inner {
    /// Performs the TLS handshake and reads the greeting.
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
                    // Drop messages with a forged sender or the wrong recipient.
                    messages.retain(|it| it.from == peer && it.to == self.config.id);
                    if !messages.is_empty() {
                        (self.inbox)(News::Messages(messages));
                    }
                }
            }
        }
    }
}

/// Reads exactly the first frame.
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

/// Sends the rejection reason in the format that the client expects.
async fn turn_away(greeting: Greeting<Hello, Application>, stream: Stream, reason: String) {
    let mut link = Link::new(stream);
    let told = async {
        match greeting {
            Greeting::Agent { .. } => link.send(&ToAgent::Refused { reason }).await?,
            Greeting::Certify(_) => link.send(&Answer::Err(reason)).await?,
            Greeting::Peer(_) | Greeting::Stream { .. } | Greeting::Http => return Ok(()),
        }
        // Drain the input. Closing with unread data would reset the connection and discard the response.
        loop {
            link.receive::<IgnoredAny>().await?;
        }
    };
    let _: Result<Result<(), link::Error>, _> = tokio::time::timeout(GREETING_TIMEOUT, told).await;
}

/// Responds to a peer's hello. The response is small enough to always fit in the socket buffer.
async fn tell(stream: &mut Stream, welcome: &Welcome) -> io::Result<()> {
    let mut bytes = Vec::new();
    wire::put_greeting(&mut bytes, &link::encode(welcome).map_err(io::Error::other)?);
    stream.write_all(&bytes).await?;
    stream.flush().await
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
