//! The HTTP server: an accept loop with limits that apply before authentication.

mod connection_table;
mod plain;

use crate::context::Api;
use crate::shared::metrics::HttpMetrics;
use crate::transport::connection::watch::{TrackedResponseBody, Watch, Watched};
use crate::transport::connection::{ClientTransport, Peer};
use axum::Router;
use axum::body::Body;
use axum::response::Response;
use connection_table::ConnectionTable;
use control::Channel;
use control::PeerConnection;
use http::Request;
use http_client::tls::Certificate;
use hyper::body::Incoming;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use std::convert::Infallible;
use std::future::{Future, poll_fn};
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

pub use crate::transport::connection::Limits;

/// Time allowed for a new connection to send its first request during shutdown.
const FIRST_REQUEST_GRACE: Duration = Duration::from_millis(250);

/// Maximum number of pending connections accepted during shutdown.
const BACKLOG: usize = 4096;

/// A request handler.
pub trait Service: Send + Sync + 'static {
    /// Handles one request.
    fn respond(&self, request: Request<Body>) -> impl Future<Output = Response> + Send;
}

impl Service for Api {
    fn respond(&self, request: Request<Body>) -> impl Future<Output = Response> + Send {
        self.handle(request)
    }
}

impl Service for Router {
    async fn respond(&self, request: Request<Body>) -> Response {
        let Ok(response) = TowerToHyperService::new(self.clone()).call(request).await;
        response
    }
}

/// The sources of incoming connections.
#[derive(Debug)]
pub struct Port {
    /// The listener for clients.
    pub listener: TcpListener,
    /// The TLS certificate. Without one, the port serves plain HTTP.
    pub certificate: Option<Certificate>,
    /// Connections from other servers that forward client requests.
    pub peers: mpsc::Receiver<PeerConnection>,
}

/// A new connection.
enum NewConnection {
    Client(TcpStream),
    Member(u64, Box<dyn Channel>),
}

impl From<TcpListener> for Port {
    fn from(listener: TcpListener) -> Self {
        Self { listener, certificate: None, peers: mpsc::channel(1).1 }
    }
}

/// Serves HTTP/1.1 until `shutdown`, then drains the requests in progress.
///
/// # Errors
///
/// Fails only if the listener fails permanently, never because of a single connection.
pub async fn serve(
    port: impl Into<Port>,
    service: impl Service,
    limits: Limits,
    metrics: HttpMetrics,
    shutdown: CancellationToken,
) -> std::io::Result<()> {
    let Port { listener, certificate, mut peers } = port.into();
    let door = ConnectionAcceptor {
        service: Arc::new(service),
        slots: Arc::new(Semaphore::new(limits.connections_max)),
        limits: Arc::new(limits),
        table: ConnectionTable::default(),
        connections: TaskTracker::new(),
        certificate,
        metrics,
        shutdown,
    };
    loop {
        let (arrived, peer, close) = tokio::select! {
            () = door.shutdown.cancelled() => break,
            accepted = listener.accept() => match accepted {
                Ok((stream, peer)) => (NewConnection::Client(stream), peer, CancellationToken::new()),
                Err(error) => {
                    // Transient: out of file descriptors, or the client disconnected before the accept.
                    tracing::warn!(%error, "cannot accept connection");
                    tokio::time::sleep(Duration::from_millis(50)).await;
                    continue;
                }
            },
            Some(PeerConnection { member, address, stream, close }) = peers.recv() => {
                (NewConnection::Member(member, stream), address, close)
            }
        };
        door.admit(arrived, peer, close).await;
    }
    // Accept the backlog, which closing the listener would reset. Then close it, so that new clients fail over
    // immediately.
    let listener = listener.into_std()?;
    for stream in listener.incoming().map_while(Result::ok).take(BACKLOG) {
        let ready = stream.set_nonblocking(true).and_then(|()| Ok((stream.peer_addr()?, TcpStream::from_std(stream)?)));
        if let Ok((peer, stream)) = ready {
            door.admit(NewConnection::Client(stream), peer, CancellationToken::new()).await;
        }
    }
    drop(listener);
    door.connections.close();
    if tokio::time::timeout(door.limits.drain_timeout, door.connections.wait()).await.is_err() {
        tracing::info!(left = door.connections.len(), "drain timed out; closing connections with requests in progress");
    }
    Ok(())
}

/// Admits and serves connections.
struct ConnectionAcceptor<S> {
    service: Arc<S>,
    limits: Arc<Limits>,
    slots: Arc<Semaphore>,
    table: ConnectionTable,
    connections: TaskTracker,
    certificate: Option<Certificate>,
    metrics: HttpMetrics,
    shutdown: CancellationToken,
}

impl<S: Service> ConnectionAcceptor<S> {
    /// Serves a connection as soon as a slot is free.
    async fn admit(&self, arrived: NewConnection, peer: SocketAddr, ends: CancellationToken) {
        let watch = Watch::new();
        let Some(entry) = self.table.insert(peer.ip(), watch.clone(), &self.limits) else { return };
        // Evicted connections release their slots shortly.
        let slot = tokio::select! {
            biased;
            slot = Arc::clone(&self.slots).acquire_owned() => slot,
            () = self.shutdown.cancelled() => return,
        };
        let counted = self.metrics.track_connection();
        let (service, limits, shutdown) = (Arc::clone(&self.service), Arc::clone(&self.limits), self.shutdown.clone());
        let certificate = self.certificate.clone();
        self.connections.spawn(async move {
            // Handshake in the connection's task, so that a slow client cannot block others.
            let opening = tokio::time::timeout(limits.handshake_timeout, open(arrived, peer, certificate));
            let opened = tokio::select! {
                biased;
                opened = opening => opened.unwrap_or_else(|_| Err(std::io::ErrorKind::TimedOut.into())),
                () = watch.evicted() => return,
                () = after_grace_period(shutdown.cancelled()) => return,
            };
            match opened {
                Ok((stream, transport)) => {
                    let peer = Peer { address: peer, transport };
                    connection(stream, watch, peer, service, limits, [shutdown, ends]).await;
                }
                Err(error) => tracing::debug!(%error, %peer, "TLS handshake failed"),
            }
            drop((slot, entry, counted));
        });
    }
}

/// Waits for `over`, but at least long enough for a new client to send a request. After a reset, it would not know
/// whether the request was processed.
async fn after_grace_period(over: impl Future<Output = ()>) {
    let could_have_asked = Instant::now() + FIRST_REQUEST_GRACE;
    over.await;
    tokio::time::sleep_until(could_have_asked).await;
}

/// Performs the TLS handshake if there is a certificate and the client starts one.
async fn open(
    arrived: NewConnection,
    peer: SocketAddr,
    certificate: Option<Certificate>,
) -> std::io::Result<(Box<dyn Channel>, ClientTransport)> {
    /// The first byte of a TLS handshake. No HTTP request starts with it.
    const HANDSHAKE: u8 = 22;
    let stream = match arrived {
        NewConnection::Client(stream) => stream,
        NewConnection::Member(member, stream) => return Ok((stream, ClientTransport::Member(member))),
    };
    let _ = stream.set_nodelay(true);
    let Some(certificate) = certificate else { return Ok((Box::new(stream), ClientTransport::Plain)) };
    let mut first = [HANDSHAKE];
    stream.peek(&mut first).await?;
    if first != [HANDSHAKE] {
        return Ok((Box::new(stream), ClientTransport::PlainToTls));
    }
    Ok((Box::new(certificate.acceptor(peer.ip()).accept(stream).await?), ClientTransport::Tls))
}

async fn connection(
    stream: Box<dyn Channel>,
    watch: Watch,
    peer: Peer,
    service: Arc<impl Service>,
    limits: Arc<Limits>,
    [shutdown, ends]: [CancellationToken; 2],
) {
    let io = TokioIo::new(Watched::new(stream, watch.clone()));
    let service = {
        let watch = watch.clone();
        service_fn(move |request: Request<Incoming>| {
            let (head, body) = request.into_parts();
            let (body, busy) = watch.begin_request(body);
            let mut request = Request::from_parts(head, Body::new(body));
            request.extensions_mut().insert(peer);
            request.extensions_mut().insert(watch.clone());
            let service = Arc::clone(&service);
            async move {
                let response = match peer.transport {
                    ClientTransport::PlainToTls => plain::reject(&request),
                    ClientTransport::Plain | ClientTransport::Tls | ClientTransport::Member(_) => {
                        service.respond(request).await
                    }
                };
                Ok::<_, Infallible>(response.map(|body| TrackedResponseBody::new(body, busy)))
            }
        })
    };
    let mut builder = hyper::server::conn::http1::Builder::new();
    builder
        .timer(TokioTimer::new())
        // A backstop: the watch below enforces finer deadlines.
        .header_read_timeout(limits.idle_timeout + limits.head_timeout)
        .max_headers(limits.headers_max)
        .max_buf_size(limits.head_bytes_max);
    let connection = builder.serve_connection(io, service).with_upgrades();
    let alarm = tokio::time::sleep_until(watch.deadline(&limits));
    let over = after_grace_period(async {
        tokio::select! {
            () = shutdown.cancelled() => {}
            () = ends.cancelled() => {}
        }
    });
    tokio::pin!(connection, alarm, over);
    // Serve until the connection closes or times out. The timer is reset only when the deadline moves earlier, so fast
    // requests do not touch it.
    let mut ending = false;
    loop {
        let served = poll_fn(|cx| {
            if let Poll::Ready(outcome) = connection.as_mut().poll(cx) {
                return Poll::Ready(Some(outcome));
            }
            let deadline = watch.deadline(&limits);
            if deadline < alarm.deadline() {
                alarm.as_mut().reset(deadline);
            }
            while alarm.as_mut().poll(cx).is_ready() {
                let deadline = watch.deadline(&limits);
                if deadline <= Instant::now() {
                    return Poll::Ready(None);
                }
                alarm.as_mut().reset(deadline);
            }
            Poll::Pending
        });
        tokio::select! {
            outcome = served => {
                if let Some(Err(error)) = outcome {
                    tracing::debug!(%error, peer = %peer.address, "connection closed with an error");
                }
                return;
            }
            () = watch.evicted() => return,
            () = &mut over, if !ending => {
                connection.as_mut().graceful_shutdown();
                ending = true;
            }
        }
    }
}
