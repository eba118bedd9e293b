//! The sending side: one thread per peer, which connects and reconnects.
//!
//! While the queue is empty, the sender writes directly to the socket without blocking, because waking a thread is most
//! of the cost of a short message. The peer's thread sends any remainder and everything queued behind it. Encrypted but
//! unsent bytes stay buffered in the connection and go first.

use std::collections::VecDeque;
use std::io;
use std::net::{SocketAddr, TcpStream, ToSocketAddrs};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, TryRecvError};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use bytes::Bytes;
use cluster::ClusterTime;
use identity::{Identity, Outgoing};
use link::Greeting;
use raft::eraftpb::Message;

use super::wire::{self, PART_BYTES};
use super::{Hello, HelloResponse, Inbox, PeerEvent, PeerRejection};
use crate::member::ClockReading;

/// Queue limit per peer. Further messages are dropped and the peer is reported unreachable.
const QUEUED_MAX: usize = 4096;
/// Approximate size limit for one write.
const WRITE_BYTES: usize = 1 << 20;
/// Timeout for connecting, reading and writing.
const TIMEOUT: Duration = Duration::from_secs(3);
/// Reconnect if nothing is acknowledged for this long. Under packet loss, TCP overestimates the round-trip time and
/// backs off for up to a minute. A new connection resets that.
const STALL_MAX: Duration = Duration::from_secs(1);
/// Initial and maximum reconnect backoff.
const RECONNECT_BACKOFF: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));

/// Work for the peer's thread, with the connection if the thread does not hold it.
struct QueueItem {
    stream: Option<Outgoing>,
    content: Content,
}

/// Data to send.
enum Content {
    Messages(Vec<Message>),
    /// Cluster time. The wall clock is read when it is written.
    Moment(ClusterTime),
    /// The remainder of a partial direct write.
    Rest(Vec<u8>),
}

/// Holds the connection while it is open and the queue is empty.
type Slot = Arc<Mutex<Option<Outgoing>>>;

/// The send queue for one peer. Dropping it stops its thread.
pub(super) struct Queue {
    peer: u64,
    items: mpsc::Sender<QueueItem>,
    n_queued: Arc<AtomicUsize>,
    slot: Slot,
    inbox: Inbox,
}

impl Queue {
    /// Starts the thread.
    pub(super) fn open(identity: Identity, hello: Hello, addresses: Vec<String>, inbox: Inbox) -> Self {
        let (items, queue) = mpsc::channel();
        let peer = hello.to;
        let n_queued = Arc::new(AtomicUsize::new(0));
        let slot = Slot::default();
        let line = PeerSender {
            identity,
            hello,
            addresses,
            queue,
            n_queued: Arc::clone(&n_queued),
            slot: Arc::clone(&slot),
            inbox: Arc::clone(&inbox),
        };
        thread::Builder::new()
            .name(format!("peer-{peer}"))
            .spawn(move || line.run())
            .expect("failed to spawn a thread");
        Self { peer, items, n_queued, slot, inbox }
    }

    pub(super) fn send(&self, messages: Vec<Message>) {
        if !self.post(Content::Messages(messages)) {
            // Report from another thread, because this is the member's own and could deadlock on its inbox.
            let (inbox, peer) = (Arc::clone(&self.inbox), self.peer);
            thread::spawn(move || inbox(PeerEvent::Unreachable(peer)));
        }
    }

    pub(super) fn send_clock(&self, moment: ClusterTime) {
        // Dropping it is fine, since it is sent periodically.
        self.post(Content::Moment(moment));
    }

    /// Writes directly or queues for the thread. Returns false if the queue is full.
    fn post(&self, content: Content) -> bool {
        // Hold the lock throughout: the thread only fills the slot while the queue is empty.
        let mut slot = lock(&self.slot);
        let left = match &mut *slot {
            Some(stream) => write_nonblocking(stream, content),
            None => Some(content),
        };
        let Some(content) = left else { return true };
        let n = content.n_messages();
        let n_queued = self.n_queued.fetch_add(n, Ordering::Relaxed);
        if n_queued > QUEUED_MAX || self.items.send(QueueItem { stream: slot.take(), content }).is_err() {
            self.n_queued.fetch_sub(n, Ordering::Relaxed);
            return false;
        }
        true
    }
}

impl Content {
    fn n_messages(&self) -> usize {
        if let Self::Messages(messages) = self { messages.len() } else { 0 }
    }
}

/// Writes as much as possible without blocking and returns the remainder.
fn write_nonblocking(stream: &mut Outgoing, content: Content) -> Option<Content> {
    let mut bytes = Vec::new();
    match content {
        Content::Messages(messages) => {
            if messages.iter().any(|it| wire::is_large(it) || !wire::is_within_limits(it)) {
                return Some(Content::Messages(messages));
            }
            let mut messages = messages.into();
            while !VecDeque::is_empty(&messages) {
                wire::put_messages(&mut bytes, &mut messages);
            }
        }
        Content::Moment(moment) => put_clock(&mut bytes, moment),
        Content::Rest(rest) => bytes = rest,
    }
    // The thread will hit the same error, if any.
    let (n_written, _) = stream.write_some(&bytes);
    bytes.drain(..n_written);
    (!bytes.is_empty() || stream.has_buffered_data()).then_some(Content::Rest(bytes))
}

fn connect(address: SocketAddr) -> io::Result<TcpStream> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let reached =
        runtime.block_on(async { tokio::time::timeout(TIMEOUT, identity::connect_staggered(&[address])).await });
    let socket = reached??.into_std()?;
    socket.set_nonblocking(false)?;
    Ok(socket)
}

fn put_clock(bytes: &mut Vec<u8>, moment: ClusterTime) {
    let wall_ms = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_millis();
    wire::put_clock(bytes, ClockReading { wall_ms: wall_ms as u64, moment });
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

struct PeerSender {
    identity: Identity,
    hello: Hello,
    /// Addresses to try, in order.
    addresses: Vec<String>,
    queue: Receiver<QueueItem>,
    n_queued: Arc<AtomicUsize>,
    slot: Slot,
    inbox: Inbox,
}

/// The local member has shut down.
struct Shutdown;

impl PeerSender {
    fn run(self) {
        let mut pause = RECONNECT_BACKOFF.0;
        let mut failed_before = false;
        loop {
            let dialled = self.dial();
            let since = Instant::now();
            let error = match dialled {
                Ok(stream) => {
                    tracing::debug!(peer = self.hello.to, "connected");
                    failed_before = false;
                    match self.pump(stream) {
                        Ok(Shutdown) => return,
                        Err(error) => error,
                    }
                }
                Err(error) => error,
            };
            if since.elapsed() > RECONNECT_BACKOFF.1 {
                pause = RECONNECT_BACKOFF.0;
            }
            if !std::mem::replace(&mut failed_before, true) {
                let peer = self.hello.to;
                let error = self.identity.explain_error(&error).unwrap_or_else(|| error.to_string());
                tracing::warn!(peer, addresses = ?self.addresses, error, "cannot reach another server");
            }
            (self.inbox)(PeerEvent::Unreachable(self.hello.to));
            if self.discard(pause).is_err() {
                return;
            }
            pause = (pause * 2).min(RECONNECT_BACKOFF.1);
        }
    }

    fn dial(&self) -> io::Result<Outgoing> {
        let mut last = io::Error::new(io::ErrorKind::NotFound, "the address did not resolve");
        for address in &self.addresses {
            let found = match address.to_socket_addrs() {
                Ok(found) => found,
                Err(error) => {
                    last = error;
                    continue;
                }
            };
            for address in found {
                match connect(address).and_then(|it| self.greet(it)) {
                    Ok(stream) => return Ok(stream),
                    Err(error) => last = error,
                }
            }
        }
        Err(last)
    }

    /// Sends the hello and waits for the peer to accept it.
    fn greet(&self, socket: TcpStream) -> io::Result<Outgoing> {
        socket.set_write_timeout(Some(TIMEOUT))?;
        socket.set_read_timeout(Some(TIMEOUT))?;
        let mut stream = self.identity.connect_blocking(socket, self.hello.to)?;
        stream.set_user_timeout(STALL_MAX)?;
        let greeting = link::encode(&Greeting::<_>::Peer(&self.hello)).map_err(io::Error::other)?;
        let mut bytes = Vec::new();
        wire::put_greeting(&mut bytes, &greeting);
        stream.write_some(&bytes).1?;
        let welcome: HelloResponse = link::decode(&wire::read_frame(&mut stream)?).map_err(io::Error::other)?;
        welcome.map(|()| stream).map_err(|PeerRejection { reason, for_good }| {
            if for_good {
                (self.inbox)(PeerEvent::Removed(reason.clone()));
            }
            io::Error::other(reason)
        })
    }

    /// Sends until the connection fails or the member shuts down.
    fn pump(&self, mut stream: Outgoing) -> io::Result<Shutdown> {
        let mut snapshot: Option<Bytes> = None;
        let mut backlog = Backlog::default();
        let mut bytes = Vec::new();
        loop {
            if snapshot.is_none() && backlog.is_empty() {
                let Some(letter) = self.wait(stream) else { return Ok(Shutdown) };
                let (back, content) = letter?;
                stream = back;
                self.add_to_backlog(&mut backlog, content);
            }
            let gone = self.fill_backlog(&mut backlog);
            bytes.clear();
            bytes.append(&mut backlog.rest);
            if let Some(moment) = backlog.moment.take() {
                put_clock(&mut bytes, moment);
            }
            if !backlog.messages.is_empty() {
                wire::put_messages(&mut bytes, &mut backlog.messages);
            }
            if let Some(message) = backlog.snapshot.take() {
                // Relax the stall timeout: a reconnect would restart the snapshot, and its arrival is not acknowledged.
                let _ = stream.set_user_timeout(TIMEOUT);
                snapshot = Some(wire::put_snapshot(&mut bytes, message));
            }
            if let Some(data) = &mut snapshot {
                wire::put_part(&mut bytes, &data.split_to(data.len().min(PART_BYTES)));
            }
            let (_, written) = stream.write_some(&bytes);
            if written.is_err() && snapshot.is_some() {
                (self.inbox)(PeerEvent::SnapshotSent(self.hello.to, false));
            }
            written?;
            if snapshot.take_if(|it| it.is_empty()).is_some() {
                (self.inbox)(PeerEvent::SnapshotSent(self.hello.to, true));
            }
            if gone && backlog.is_empty() && snapshot.is_none() {
                return Ok(Shutdown);
            }
        }
    }

    /// Waits for work, leaving the connection in non-blocking mode for direct writes. Returns `None` if the member has
    /// shut down.
    fn wait(&self, stream: Outgoing) -> Option<io::Result<(Outgoing, Content)>> {
        let mut slot = lock(&self.slot);
        match self.queue.try_recv() {
            Ok(letter) => return Some(Ok((stream, letter.content))),
            Err(TryRecvError::Disconnected) => return None,
            Err(TryRecvError::Empty) => {}
        }
        if let Err(error) = stream.set_blocking(false) {
            return Some(Err(error));
        }
        *slot = Some(stream);
        drop(slot);
        let QueueItem { stream, content } = self.queue.recv().ok()?;
        let stream = stream.expect("the first queued item returns the connection");
        Some(stream.set_blocking(true).map(|()| (stream, content)))
    }

    /// Drains the queue until there is enough for one write. Returns whether the member has shut down.
    fn fill_backlog(&self, backlog: &mut Backlog) -> bool {
        while backlog.bytes() < WRITE_BYTES {
            match self.queue.try_recv() {
                Ok(letter) => self.add_to_backlog(backlog, letter.content),
                Err(TryRecvError::Empty) => return false,
                Err(TryRecvError::Disconnected) => return true,
            }
        }
        false
    }

    fn add_to_backlog(&self, backlog: &mut Backlog, content: Content) {
        match content {
            Content::Rest(bytes) => backlog.rest = bytes,
            Content::Moment(moment) => backlog.moment = Some(moment),
            Content::Messages(messages) => {
                self.n_queued.fetch_sub(messages.len(), Ordering::Relaxed);
                for message in messages {
                    if !wire::is_within_limits(&message) {
                        // The peer would close the connection, and the message would be resent on the next one.
                        let (to, kind) = (message.to, message.get_msg_type());
                        tracing::error!(to, ?kind, "dropped a Raft message that exceeds the size limit");
                    } else if wire::is_large(&message) {
                        backlog.snapshot = Some(message);
                    } else {
                        backlog.messages.push_back(message);
                    }
                }
            }
        }
    }

    /// Discards messages for `pause`. They would be stale by the time the peer is back.
    fn discard(&self, pause: Duration) -> Result<(), Shutdown> {
        let until = Instant::now() + pause;
        loop {
            match self.queue.recv_timeout(until.saturating_duration_since(Instant::now())) {
                Ok(QueueItem { content: Content::Moment(_) | Content::Rest(_), .. }) => {}
                Ok(QueueItem { content: Content::Messages(messages), .. }) => {
                    self.n_queued.fetch_sub(messages.len(), Ordering::Relaxed);
                    if messages.iter().any(|it| it.get_snapshot().get_metadata().index > 0) {
                        (self.inbox)(PeerEvent::SnapshotSent(self.hello.to, false));
                    }
                }
                Err(RecvTimeoutError::Timeout) => return Ok(()),
                Err(RecvTimeoutError::Disconnected) => return Err(Shutdown),
            }
        }
    }
}

/// Data that is dequeued but not yet written.
#[derive(Default)]
struct Backlog {
    /// The remainder of a partial write. Sent first.
    rest: Vec<u8>,
    messages: VecDeque<Message>,
    /// The latest snapshot, which replaces any transfer in progress.
    snapshot: Option<Message>,
    moment: Option<ClusterTime>,
}

impl Backlog {
    fn is_empty(&self) -> bool {
        self.rest.is_empty() && self.messages.is_empty() && self.moment.is_none() && self.snapshot.is_none()
    }

    /// Estimates the size of the messages. Stops counting at one write's worth.
    fn bytes(&self) -> usize {
        let mut bytes = 0;
        for message in &self.messages {
            bytes += 64 + message.get_entries().iter().map(|it| it.data.len() + 64).sum::<usize>();
            if bytes >= WRITE_BYTES {
                break;
            }
        }
        bytes
    }
}
