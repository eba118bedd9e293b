//! A worker's connections to apps and other gateways.

use super::http1::Http1;
use super::upload::RequestBody;
use crate::proxy::balance::{Address, App};
use crate::proxy::call::{Failure, Port};
use crate::proxy::node::UNRESPONSIVE;
use crate::proxy::signal::now_ms;
use crate::proxy::socket::{self, Io, Socket};
use futures::FutureExt as _;
use http::{Request, Response};
use hyper::body::Incoming;
use hyper::client::conn::{TrySendError, http2};
use hyper_util::rt::{TokioIo, TokioTimer};
use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::error::Error as _;
use std::future::poll_fn;
use std::io;
use std::rc::Rc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::task::spawn_local;

/// How long a connection to an app stays idle. Common servers close theirs after 2 s or more, and a request that
/// crosses that close cannot always be repeated.
const APP_IDLE_MS: u64 = 1_500;
const GATEWAY_IDLE_MS: u64 = 20_000;
const SWEEP_INTERVAL: Duration = Duration::from_millis(400);

/// The HTTP/2 window of each stream between gateways, and of responses from apps.
pub(crate) const STREAM_WINDOW: u32 = 512 * 1024;
/// The number of streams on one such connection.
pub(crate) const STREAMS_MAX: u32 = 1_000;
/// Larger than all stream windows together, so that stalled streams cannot starve the others.
pub(crate) const CONNECTION_WINDOW: u32 = 2 * STREAMS_MAX * STREAM_WINDOW;
/// The size of the headers from an app or another gateway.
pub(crate) const HEADER_BYTES_MAX: u32 = 256 * 1024;

/// Runs hyper's HTTP/2 tasks on the current worker.
#[derive(Clone, Copy)]
pub(crate) struct LocalExecutor;

/// What a pooled connection leads to.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Key {
    /// An instance's key, and its port.
    Instance(u64, Port),
    /// The same with TLS, and the hash of the server name.
    Https(u64, Port, u64),
    /// An agent ID, the admission index before which its certificates are revoked, and its gateway's port.
    Gateway(u64, u64, u16),
    /// The hash of a URL's scheme, host and port.
    External(u64),
}

/// A worker's reusable connections.
#[derive(Default)]
pub(crate) struct Pool {
    http1: RefCell<HashMap<Key, Rc<Idle>>>,
    http2: RefCell<HashMap<Key, Rc<Multiplexed>>>,
}

/// The HTTP/1 connections of one client, to which a login such as NTLM belongs. They stay open for as long as it does.
#[derive(Default)]
pub(crate) struct PrivatePool(RefCell<HashMap<(u64, Port), Rc<Idle>>>);

/// Idle HTTP/1 connections, each with the time of its last use. The most recent is last.
pub(crate) type Idle = RefCell<Vec<(Box<Http1>, u64)>>;

/// An HTTP/2 connection. Each active request holds a reference.
pub(crate) struct Http2 {
    sender: RefCell<http2::SendRequest<RequestBody>>,
    streams_max: Rc<Cell<usize>>,
    used_ms: Cell<u64>,
    /// The node's losses when it was opened.
    losses: u64,
}

#[derive(Default)]
struct Multiplexed {
    open: RefCell<Vec<Rc<Http2>>>,
    /// Lets concurrent requests share one new connection.
    connecting: tokio::sync::Mutex<()>,
}

/// The connection that carries a response.
pub(crate) enum Link {
    /// With the list that it returns to.
    Http1(Box<Http1>, Option<Rc<Idle>>),
    Http2(Rc<Http2>),
}

impl<F: Future + 'static> hyper::rt::Executor<F> for LocalExecutor {
    fn execute(&self, future: F) {
        spawn_local(future);
    }
}

impl Pool {
    pub(crate) fn idle(&self, key: Key) -> Rc<Idle> {
        Rc::clone(self.http1.borrow_mut().entry(key).or_default())
    }

    /// Returns an open HTTP/2 connection that has room for another stream.
    pub(crate) fn find_http2(&self, key: Key, losses: u64) -> Option<Rc<Http2>> {
        let connections = self.http2.borrow();
        let mut open = connections.get(&key)?.open.borrow_mut();
        open.retain(|it| it.losses == losses && !it.sender.borrow().is_closed());
        open.iter().find(|it| Rc::strong_count(it) <= it.streams_max.get()).cloned()
    }

    pub(crate) async fn open_http2(&self, key: Key, address: Address<'_>, losses: u64) -> io::Result<Rc<Http2>> {
        let slot = Rc::clone(self.http2.borrow_mut().entry(key).or_default());
        let _connecting = slot.connecting.lock().await;
        if let Some(found) = self.find_http2(key, losses) {
            return Ok(found);
        }
        let mut builder = http2::Builder::new(LocalExecutor);
        builder.initial_stream_window_size(STREAM_WINDOW).initial_connection_window_size(CONNECTION_WINDOW);
        builder.max_header_list_size(HEADER_BYTES_MAX).timer(TokioTimer::new());
        // The connection carries many clients' requests, so cancelled ones must not close it.
        builder.max_local_error_reset_streams(None);
        // gRPC servers close connections that ping often, so only gateways get pings.
        if matches!(address, Address::Gateway(..)) {
            builder.keep_alive_interval(Duration::from_secs(2)).keep_alive_timeout(UNRESPONSIVE);
        }
        let io = TokioIo::new(connect(address).await?);
        let (sender, mut connection) = builder.handshake(io).await.map_err(io::Error::other)?;
        let streams_max = Rc::new(Cell::new(connection.current_max_send_streams()));
        let limit = Rc::clone(&streams_max);
        spawn_local(poll_fn(move |cx| {
            limit.set(connection.current_max_send_streams().clamp(1, STREAMS_MAX as usize));
            connection.poll_unpin(cx)
        }));
        let opened = Rc::new(Http2 { sender: RefCell::new(sender), streams_max, used_ms: now_ms().into(), losses });
        slot.open.borrow_mut().push(Rc::clone(&opened));
        Ok(opened)
    }

    /// Closes idle connections. Never returns.
    pub(crate) async fn sweep(&self) {
        loop {
            tokio::time::sleep(SWEEP_INTERVAL).await;
            let now = now_ms();
            self.http1.borrow_mut().retain(|_, idle| {
                idle.borrow_mut().retain(|(_, used_ms)| now < used_ms + APP_IDLE_MS);
                Rc::strong_count(idle) > 1 || !idle.borrow().is_empty()
            });
            self.http2.borrow_mut().retain(|key, slot| {
                let idle_ms = if matches!(key, Key::Gateway(..)) { GATEWAY_IDLE_MS } else { APP_IDLE_MS };
                slot.open.borrow_mut().retain(|it| Rc::strong_count(it) > 1 || now < it.used_ms.get() + idle_ms);
                Rc::strong_count(slot) > 1 || !slot.open.borrow().is_empty()
            });
        }
    }
}

impl PrivatePool {
    pub(super) fn idle(&self, instance: u64, port: Port) -> Rc<Idle> {
        let mut connections = self.0.borrow_mut();
        connections.retain(|_, idle| Rc::strong_count(idle) > 1 || !idle.borrow().is_empty());
        Rc::clone(connections.entry((instance, port)).or_default())
    }

    /// Returns the key of the instance of `app` to which the client has a connection.
    pub(crate) fn instance_of(&self, app: &App) -> Option<u64> {
        let connections = self.0.borrow();
        let open = connections.iter().filter(|(_, idle)| !idle.borrow().is_empty());
        open.map(|((instance, _), _)| *instance).find(|it| app.backend(*it).is_some())
    }
}

impl Http2 {
    pub(crate) async fn send(&self, request: Request<RequestBody>) -> Result<Response<Incoming>, Failure> {
        self.used_ms.set(now_ms());
        let response = self.sender.borrow_mut().try_send_request(request);
        response.await.map_err(|it| classify(&it))
    }
}

impl Link {
    /// Makes the connection available again after a complete response.
    pub(crate) fn release(self) {
        match self {
            Self::Http1(mut http1, Some(idle)) => {
                if http1.prepare_reuse() {
                    idle.borrow_mut().push((http1, now_ms()));
                }
            }
            Self::Http1(_, None) => {}
            Self::Http2(http2) => http2.used_ms.set(now_ms()),
        }
    }
}

/// Takes the most recently used connection, unless it is shared and has been idle for too long.
pub(super) fn reuse(idle: &Idle, is_private: bool) -> Option<Box<Http1>> {
    let (connection, used_ms) = idle.borrow_mut().pop()?;
    (is_private || now_ms() < used_ms + APP_IDLE_MS).then_some(connection)
}

pub(crate) async fn connect(address: Address<'_>) -> io::Result<Box<dyn Io>> {
    Ok(match address {
        Address::Local(address) => {
            let stream = TcpStream::connect(address).await?;
            socket::configure(&stream)?;
            Box::new(Socket::new(stream))
        }
        Address::HostPort(node, port) => Box::new(Socket::new(node.connect(port).await?)),
        Address::Gateway(node, port) => Box::new(node.handshake(node.connect(port).await?).await?),
    })
}

fn classify(error: &TrySendError<Request<RequestBody>>) -> Failure {
    tracing::debug!(error = ?error.error(), "a request to an app failed");
    // A graceful GOAWAY fails only the streams that the server did not process (RFC 9113, 8.7).
    let is_refused = error.error().source().and_then(|it| it.downcast_ref::<h2::Error>()).is_some_and(|it| {
        let reason = it.reason().filter(|_| it.is_remote());
        reason == Some(h2::Reason::REFUSED_STREAM) || (it.is_go_away() && reason == Some(h2::Reason::NO_ERROR))
    });
    if is_refused || error.message().is_some() { Failure::Unprocessed } else { Failure::Broken }
}
