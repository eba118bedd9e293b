//! Other nodes: connects to them, and notices when they vanish.
//!
//! While a node's gateway is in use, a separate connection pings it. A busy node still acknowledges packets in its
//! kernel, so unacknowledged pings show within 1.5 s that it is gone, while late responses only make other nodes
//! preferable. Connections that carry data cannot use such a short limit, because it also applies to a full window.

use super::signal::now_ms;
use super::socket;
use arc_swap::ArcSwapOption;
use identity::{Identity, Stream};
use model::NodeId;
use model::gateway::NodeEntry;
use socket2::{SockRef, TcpKeepalive};
use std::io::{self, ErrorKind};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use tokio::net::{TcpStream, lookup_host};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

const PING_INTERVAL: Duration = Duration::from_millis(250);
/// How long packets may stay unacknowledged. The kernel retransmits about five times in that period.
const ACK_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a gateway may take to respond before other nodes are preferred.
const SLOW: Duration = Duration::from_secs(1);
/// How long a gateway may take to respond before it counts as lost.
pub(crate) const UNRESPONSIVE: Duration = Duration::from_secs(10);
/// How long a node is watched after its last use. Longer than pools keep idle connections to it.
const WATCH_MS: u64 = 30_000;
/// How long a request to a host port waits before it checks that the node is still there, and between checks.
const PROBE_INTERVAL_MS: u64 = 500;

/// Another node.
pub(crate) struct Node {
    pub(crate) name: NodeId,
    pub(crate) entry: NodeEntry,
    identity: Arc<ArcSwapOption<Identity>>,
    is_avoided: AtomicBool,
    is_watched: AtomicBool,
    /// With a gateway, its last use. Without one, the start of the last probe.
    checked_ms: AtomicU64,
    /// How often it was lost. Connections from before a loss are not reused.
    losses: AtomicU64,
    lost: Notify,
}

impl Node {
    pub(crate) fn new(name: NodeId, entry: NodeEntry, identity: Arc<ArcSwapOption<Identity>>) -> Self {
        let (is_avoided, is_watched, checked_ms, losses, lost) = Default::default();
        Self { name, entry, identity, is_avoided, is_watched, checked_ms, losses, lost }
    }

    /// Returns whether its gateway is unreachable or slow.
    pub(crate) fn is_avoided(&self) -> bool {
        self.is_avoided.load(Relaxed)
    }

    pub(crate) fn losses(&self) -> u64 {
        self.losses.load(Relaxed)
    }

    /// Returns when the node has been lost more than `losses` times.
    pub(crate) async fn wait_lost(&self, losses: u64) {
        let lost = self.lost.notified();
        if self.losses() == losses {
            lost.await;
        }
    }

    pub(crate) async fn connect(&self, port: u16) -> io::Result<TcpStream> {
        let addresses: Vec<_> = lookup_host((self.entry.address.as_str(), port)).await?.collect();
        let stream = identity::connect_staggered(&addresses).await?;
        socket::configure(&stream)?;
        Ok(stream)
    }

    /// Authenticates both ends of a connection to its gateway.
    pub(crate) async fn handshake(&self, stream: TcpStream) -> io::Result<Stream> {
        let identity = self.identity.load_full().ok_or_else(|| io::Error::other("this node has no credentials yet"))?;
        let connected = identity.connect_agent(stream, self.entry.agent).await;
        let stream = connected.map_err(|error| identity.explain_error(&error).map_or(error, io::Error::other))?;
        if stream.subject().is_none_or(|it| it.since < self.entry.revoked_before) {
            return Err(io::Error::new(ErrorKind::PermissionDenied, "its certificate is revoked"));
        }
        Ok(stream)
    }

    /// Checks that its gateway responds on a new connection. A handshake alone does not show that it accepts this node.
    pub(crate) async fn ping_once(&self, port: u16) -> io::Result<()> {
        let stream = self.handshake(self.connect(port).await?).await?;
        let (_keeps_open, mut connection) = h2::client::handshake(stream).await.map_err(io_error)?;
        let mut pings = connection.ping_pong().ok_or(ErrorKind::Unsupported)?;
        tokio::select! {
            biased;
            closed = connection => Err(closed.map_or_else(io_error, |()| ErrorKind::ConnectionAborted.into())),
            pong = pings.ping(h2::Ping::opaque()) => pong.map(drop).map_err(io_error),
        }
    }

    /// Records a use of its gateway on `port`, and starts watching it if necessary.
    pub(crate) fn keep_watching(self: &Arc<Self>, port: u16) {
        let now = now_ms();
        if self.checked_ms.load(Relaxed) / 1000 != now / 1000 || !self.is_watched.load(Relaxed) {
            self.checked_ms.store(now, Relaxed);
            if !self.is_watched.swap(true, Relaxed) {
                tokio::task::spawn_local(Arc::clone(self).watch(port));
            }
        }
    }

    /// For a node without a gateway: keeps checking that `port` responds to connection attempts. Never returns.
    pub(crate) async fn probe(&self, port: u16) {
        loop {
            sleep(Duration::from_millis(PROBE_INTERVAL_MS)).await;
            let now = now_ms();
            let claim = |last| (now >= last + PROBE_INTERVAL_MS).then_some(now);
            if self.checked_ms.fetch_update(Relaxed, Relaxed, claim).is_ok()
                && self.connect_in_time(port).await.is_err_and(|it| is_silence(&it))
            {
                self.mark_lost();
            }
        }
    }

    async fn watch(self: Arc<Self>, port: u16) {
        let mut has_failed = false;
        while self.is_in_use() {
            let mut has_responded = false;
            let result = self.ping(port, &mut has_responded).await;
            has_failed &= !has_responded;
            // A gateway that is being replaced closes the connection, and its successor accepts the next one.
            if let Some(error) = result.err().filter(|it| is_silence(it) || !has_responded) {
                self.is_avoided.store(true, Relaxed);
                if is_silence(&error) {
                    self.mark_lost();
                }
                if !std::mem::replace(&mut has_failed, true) {
                    tracing::warn!(node = %self.name, port, %error, "cannot reach the node's gateway");
                }
            }
            sleep(if has_failed { PING_INTERVAL } else { PING_INTERVAL / 10 }).await;
        }
        self.is_avoided.store(false, Relaxed);
        self.is_watched.store(false, Relaxed);
    }

    /// Pings the gateway until the connection ends or the node is no longer in use.
    async fn ping(&self, port: u16, has_responded: &mut bool) -> io::Result<()> {
        let stream = self.connect_in_time(port).await?;
        let options = SockRef::from(&stream);
        options.set_tcp_user_timeout(Some(ACK_TIMEOUT))?;
        // A node can vanish after it acknowledged a ping and before it responded. Only keepalives are sent then.
        options.set_tcp_keepalive(&TcpKeepalive::new().with_time(ACK_TIMEOUT).with_interval(ACK_TIMEOUT))?;
        let stream = self.await_response(self.handshake(stream)).await?;
        let (_keeps_open, mut connection) = h2::client::handshake(stream).await.map_err(io_error)?;
        let mut pings = connection.ping_pong().ok_or(ErrorKind::Unsupported)?;
        let pinging = async {
            while self.is_in_use() {
                self.await_response(async { pings.ping(h2::Ping::opaque()).await.map_err(io_error) }).await?;
                *has_responded = true;
                self.is_avoided.store(false, Relaxed);
                sleep(PING_INTERVAL).await;
            }
            Ok(())
        };
        tokio::select! {
            biased;
            closed = connection => closed.map_err(io_error),
            result = pinging => result,
        }
    }

    async fn connect_in_time(&self, port: u16) -> io::Result<TcpStream> {
        // A slow resolver says nothing about the node.
        let addresses: Vec<_> = lookup_host((self.entry.address.as_str(), port)).await?.collect();
        timeout(ACK_TIMEOUT, identity::connect_staggered(&addresses)).await?
    }

    async fn await_response<T>(&self, response: impl Future<Output = io::Result<T>>) -> io::Result<T> {
        let mut response = pin!(response);
        if let Ok(result) = timeout(SLOW, &mut response).await {
            return result;
        }
        self.is_avoided.store(true, Relaxed);
        timeout(UNRESPONSIVE, response).await?
    }

    fn is_in_use(&self) -> bool {
        now_ms() < self.checked_ms.load(Relaxed) + WATCH_MS
    }

    fn mark_lost(&self) {
        self.losses.fetch_add(1, Relaxed);
        self.lost.notify_waiters();
    }
}

/// Returns whether an error means that nothing came back from the node.
fn is_silence(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::TimedOut | ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable)
}

fn io_error(error: h2::Error) -> io::Error {
    io::Error::new(error.get_io().map_or(ErrorKind::Other, io::Error::kind), error)
}
