//! The listener for the RPC port, which servers and agents share.

use model::protocol::NODE_REMOVED;
use std::collections::BTreeMap;
use std::io::{self, BufReader};
use std::mem::discriminant;
use std::net::TcpStream;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use cluster::{Member, Rejected, State};
use identity::registry::{CertRequest, CertResponse};
use identity::{Incoming, Role, Stream};
use link::{Greeting, Link};
use model::protocol::ToAgent;
use serde::de::IgnoredAny;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_util::sync::CancellationToken;

use super::handshake_queue::HandshakeQueue;
use super::wire::{self, Decoded, FrameDecoder};
use super::{Config, Hello, HelloResponse, Inbox, PROTOCOL, PeerEvent, PeerRejection, authorization};
use crate::member::Membership;

/// Timeout for the TLS handshake and the greeting.
const GREETING_TIMEOUT: Duration = Duration::from_secs(5);
/// A greeting is a few dozen bytes, or a few hundred with a certificate request.
const GREETING_BYTES_MAX: usize = 4096;
/// Read timeout, also within a frame. A live peer sends its clock every second.
const READ_TIMEOUT: Duration = Duration::from_secs(15);
/// Rejections of the same kind with different details are logged at most once per this interval.
const LOG_INTERVAL: Duration = Duration::from_secs(10);
/// Limit on pending handshakes, sized for the burst of reconnects after a leader change.
const MAX_PENDING_HANDSHAKES: usize = 1024;

/// Returns the current state and Raft membership, for authorization.
pub type MembershipSource = Arc<dyn Fn() -> (Arc<State>, Membership) + Send + Sync>;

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
    membership: MembershipSource,
    handshakes: HandshakeQueue,
    /// Open connections by peer, so that a new one closes the old one and shutdown closes all. The number lets an old
    /// connection detect that it was replaced.
    open: Mutex<BTreeMap<u64, (u64, ClientIdentity, TcpStream)>>,
    /// A token per client identity, cancelled when the client is removed from the cluster.
    removal_tokens: Mutex<BTreeMap<ClientIdentity, Arc<CancellationToken>>>,
    n_accepted: AtomicU64,
    n_refused: AtomicU64,
    last_refused: Mutex<Option<(ConnectionRejection, Instant)>>,
}

/// A client's identity, taken from its certificate.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ClientIdentity {
    role: Role,
    /// See [`identity::Subject::since`].
    since: u64,
    /// The issuing CA.
    issuer: String,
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
        application: CertRequest,
        /// The connection, positioned after the greeting.
        stream: Stream,
    },
}

/// Why a connection was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConnectionRejection {
    /// The greeting was invalid or timed out.
    #[error("no valid greeting was received")]
    NoGreeting,
    /// The certificate is invalid.
    #[error("{reason}")]
    Certificate { reason: String },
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
    WrongRecipient {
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
    InitialMembersMismatch {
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
        "the certificate of agent {agent:016x} {NODE_REMOVED} because its node was removed or rejoined. To rejoin, run \
         `ekiden server join-token agent --node-id {agent:016x}` on a server, run its output on the node, and \
         restart the agent"
    )]
    Revoked {
        /// The agent's ID.
        agent: u64,
    },
    /// The peer was removed from the cluster, or cannot be added.
    #[error(transparent)]
    NotAMember(#[from] Rejected),
}

impl Listener {
    /// Creates a listener that delivers peer messages to `inbox`.
    pub fn new(config: Config, inbox: Inbox, membership: MembershipSource) -> Self {
        Self {
            inner: Arc::new(Inner {
                config,
                inbox,
                membership,
                handshakes: HandshakeQueue::new(MAX_PENDING_HANDSHAKES),
                open: Mutex::default(),
                removal_tokens: Mutex::default(),
                n_accepted: AtomicU64::new(0),
                n_refused: AtomicU64::new(0),
                last_refused: Mutex::default(),
            }),
        }
    }

    /// Authenticates and classifies a connection.
    ///
    /// # Errors
    /// On a [`ConnectionRejection`], the connection is closed. Consecutive identical rejections are logged once.
    pub async fn accept(&self, stream: tokio::net::TcpStream) -> Result<Accepted, ConnectionRejection> {
        let from = stream.peer_addr().ok();
        // If the socket is already closed, the next read fails.
        let _ = identity::set_low_latency(&stream);
        let caller = self.inner.handshakes.enter();
        let greeted = tokio::time::timeout(GREETING_TIMEOUT, self.inner.handshake(stream));
        let greeted = caller.unless_evicted(greeted).await;
        drop(caller);
        let accepted = match greeted {
            Some(Ok(Ok((greeting, stream)))) => self.admit(greeting, stream).await,
            Some(Ok(Err(refusal))) => Err(refusal),
            Some(Err(_)) | None => Err(ConnectionRejection::NoGreeting),
        };
        if let Err(refusal) = &accepted {
            self.inner.n_refused.fetch_add(1, Ordering::Relaxed);
            let mut last = lock(&self.inner.last_refused);
            let is_new = last.as_ref().is_none_or(|(it, at)| {
                it != refusal && (discriminant(it) != discriminant(refusal) || at.elapsed() > LOG_INTERVAL)
            });
            if is_new {
                tracing::warn!(?from, %refusal, "rejected a connection");
                *last = Some((refusal.clone(), Instant::now()));
            }
        }
        accepted
    }

    /// Authorizes a greeting.
    async fn admit(
        &self,
        greeting: Greeting<Hello, CertRequest>,
        mut stream: Stream,
    ) -> Result<Accepted, ConnectionRejection> {
        let shown = stream.subject();
        if let Some(shown) = shown.as_ref().filter(|_| !matches!(greeting, Greeting::Peer(_)))
            && let Err(refusal) = authorization::check_not_removed(&(self.inner.membership)(), shown.role, shown.since)
        {
            // Respond in the background so that a rejected client does not hold a place in the queue.
            tokio::spawn(send_rejection(greeting, stream, refusal.to_string()));
            return Err(refusal);
        }
        match greeting {
            Greeting::Agent { protocol, passed_on } => {
                let agent = authorization::agent(shown.as_ref(), passed_on)?;
                Ok(Accepted::Agent { protocol, agent, passed_on: passed_on.is_some(), stream })
            }
            Greeting::Stream { ticket, relay, passed_on } => {
                let agent = authorization::agent(shown.as_ref(), passed_on)?;
                Ok(Accepted::Stream { ticket, relay, agent, stream })
            }
            Greeting::Http => Ok(Accepted::Http { member: authorization::http(shown.as_ref())?, stream }),
            Greeting::Certify(application) => {
                authorization::certify(shown.as_ref(), &application)?;
                Ok(Accepted::Certify { application, stream })
            }
            Greeting::Peer(hello) => {
                authorization::peer(shown.as_ref(), hello.from)?;
                let checked = self.inner.check(&hello);
                let dismissal =
                    |it: &ConnectionRejection| PeerRejection { reason: it.to_string(), for_good: it.is_permanent() };
                let reported = send_hello_response(&mut stream, &checked.as_ref().map(drop).map_err(dismissal)).await;
                checked?;
                reported.and_then(|()| self.receive(&hello, stream)).map_err(|_| ConnectionRejection::NoGreeting)?;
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
        self.close_matching(|_| true);
    }

    /// Closes the connections of removed clients and of those whose CA is no longer trusted. Clients with a new
    /// certificate reconnect.
    pub fn close_removed(&self) {
        let (now, given_up) = ((self.inner.membership)(), self.inner.config.identity.retired_cas());
        self.close_matching(|it| {
            authorization::check_not_removed(&now, it.role, it.since).is_err() || given_up.contains(&it.issuer)
        });
    }

    fn close_matching(&self, ends: impl Fn(&ClientIdentity) -> bool) {
        for (_, (_, _, stream)) in lock(&self.inner.open).extract_if(.., |_, it| ends(&it.1)) {
            let _ = stream.shutdown(std::net::Shutdown::Both);
        }
        let mut stays = lock(&self.inner.removal_tokens);
        stays.extract_if(.., |it, _| ends(it)).for_each(|it| it.1.cancel());
        // Drop the tokens of clients that have disconnected.
        stays.retain(|_, it| Arc::strong_count(it) > 1);
    }

    /// Returns a token that is cancelled when the accepted client is removed from the cluster.
    pub fn removal_token(&self, accepted: &Result<Accepted, ConnectionRejection>) -> Arc<CancellationToken> {
        let stream = match accepted {
            Ok(
                Accepted::Agent { stream, .. }
                | Accepted::Stream { stream, .. }
                | Accepted::Http { stream, .. }
                | Accepted::Certify { stream, .. },
            ) => stream,
            Ok(Accepted::Peer(..)) | Err(_) => return Arc::default(),
        };
        client_identity(stream)
            .map_or_else(Arc::default, |it| Arc::clone(lock(&self.inner.removal_tokens).entry(it).or_default()))
    }

    fn receive(&self, hello: &Hello, stream: Stream) -> io::Result<()> {
        let caller = client_identity(&stream).ok_or(io::ErrorKind::InvalidInput)?;
        let stream = Incoming::new(stream)?;
        let (peer, address) = (hello.from, hello.member.link.clone());
        stream.socket().set_read_timeout(Some(READ_TIMEOUT))?;
        let number = self.inner.n_accepted.fetch_add(1, Ordering::Relaxed);
        let old = lock(&self.inner.open).insert(peer, (number, caller, stream.socket().try_clone()?));
        if let Some((_, _, old)) = old {
            let _ = old.shutdown(std::net::Shutdown::Both);
        }
        let inner = Arc::clone(&self.inner);
        thread::Builder::new().name(format!("from-peer-{peer}")).spawn(move || {
            if !address.is_empty() {
                (inner.inbox)(PeerEvent::Connected(peer, address));
            }
            let ended = inner.read(peer, stream);
            tracing::debug!(peer, ?ended, "a peer connection closed");
            let mut open = lock(&inner.open);
            if open.get(&peer).is_some_and(|it| it.0 == number) {
                open.remove(&peer);
                drop(open);
                (inner.inbox)(PeerEvent::Closed(peer));
            }
        })?;
        Ok(())
    }
}

impl ConnectionRejection {
    /// Returns whether the rejection is permanent, which makes the rejected server exit.
    fn is_permanent(&self) -> bool {
        matches!(self, Self::NotAMember(Rejected::FormerMember { .. } | Rejected::LostDisk { .. }))
    }
}

impl Inner {
    /// Performs the TLS handshake and reads the greeting.
    async fn handshake(
        &self,
        stream: tokio::net::TcpStream,
    ) -> Result<(Greeting<Hello, CertRequest>, Stream), ConnectionRejection> {
        let identity = &self.config.identity;
        let mut stream = identity.accept(stream).await.map_err(|error| match identity.explain_error(&error) {
            Some(reason) => ConnectionRejection::Certificate { reason },
            None => ConnectionRejection::NoGreeting,
        })?;
        let greeting = greeting(&mut stream).await.ok_or(ConnectionRejection::NoGreeting)?;
        Ok((greeting, stream))
    }

    pub(super) fn check(&self, hello: &Hello) -> Result<(), ConnectionRejection> {
        if hello.protocol != PROTOCOL {
            return Err(ConnectionRejection::Protocol { theirs: hello.protocol });
        }
        if hello.cluster != self.config.cluster {
            return Err(ConnectionRejection::Cluster { theirs: hello.cluster.clone() });
        }
        if hello.to != self.config.id {
            return Err(ConnectionRejection::WrongRecipient { from: hello.from, to: hello.to });
        }
        authorization::check_membership(&(self.membership)(), &self.config.initial_members, hello)
    }

    /// Reads until the connection ends.
    fn read(&self, peer: u64, stream: Incoming) -> io::Result<()> {
        let mut from = BufReader::with_capacity(64 << 10, stream);
        let mut assembly = FrameDecoder::default();
        loop {
            match assembly.decode(&wire::read_frame(&mut from)?)? {
                Decoded::Clock(reading) => (self.inbox)(PeerEvent::Clock(peer, reading, Instant::now())),
                Decoded::Messages(mut messages) => {
                    // Drop messages with a forged sender or the wrong recipient.
                    messages.retain(|it| it.from == peer && it.to == self.config.id);
                    if !messages.is_empty() {
                        (self.inbox)(PeerEvent::Messages(messages));
                    }
                }
            }
        }
    }
}

/// Reads exactly the first frame.
async fn greeting(stream: &mut Stream) -> Option<Greeting<Hello, CertRequest>> {
    let length = stream.read_u32().await.ok()? as usize;
    if length > GREETING_BYTES_MAX {
        return None;
    }
    let mut frame = vec![0; length];
    stream.read_exact(&mut frame).await.ok()?;
    link::decode(&frame).ok()
}

fn client_identity(stream: &Stream) -> Option<ClientIdentity> {
    let (subject, issuer) = stream.subject().zip(stream.issuer())?;
    Some(ClientIdentity { role: subject.role, since: subject.since, issuer })
}

/// Sends the rejection reason in the format that the client expects.
async fn send_rejection(greeting: Greeting<Hello, CertRequest>, stream: Stream, reason: String) {
    let mut link = Link::new(stream);
    let reported = async {
        match greeting {
            Greeting::Agent { .. } => link.send(&ToAgent::Refused { reason }).await?,
            Greeting::Certify(_) => link.send(&CertResponse::Err(reason)).await?,
            Greeting::Peer(_) | Greeting::Stream { .. } | Greeting::Http => return Ok(()),
        }
        // Drain the input. Closing with unread data would reset the connection and discard the response.
        loop {
            link.receive::<IgnoredAny>().await?;
        }
    };
    let _: Result<Result<(), link::Error>, _> = tokio::time::timeout(GREETING_TIMEOUT, reported).await;
}

/// Responds to a peer's hello. The response is small enough to always fit in the socket buffer.
async fn send_hello_response(stream: &mut Stream, welcome: &HelloResponse) -> io::Result<()> {
    let mut bytes = Vec::new();
    wire::put_greeting(&mut bytes, &link::encode(welcome).map_err(io::Error::other)?);
    stream.write_all(&bytes).await?;
    stream.flush().await
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
