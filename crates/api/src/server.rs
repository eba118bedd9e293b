//! How requests arrive: an accept loop with limits that hold before anybody has said who they are.

mod crowd;
mod plain;

use crate::context::Api;
use crate::shared::metrics::HttpMetrics;
use crate::transport::connection::watch::{Answer, Watch, Watched};
use crate::transport::connection::{Peer, Speaks};
use axum::Router;
use axum::body::Body;
use axum::response::Response;
use control::FromMember;
use control::{Channel, ControlPlane};
use crowd::Crowd;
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

/// Who has connected sends his first request within this time.
const FIRST_REQUEST: Duration = Duration::from_millis(250);

/// No more wait for being accepted when the listener ends.
const BACKLOG: usize = 4096;

/// What is served.
pub trait Service: Send + Sync + 'static {
    /// Answers one request.
    fn answer(&self, request: Request<Body>) -> impl Future<Output = Response> + Send;
}

impl Service for Api {
    fn answer(&self, request: Request<Body>) -> impl Future<Output = Response> + Send {
        self.handle(request)
    }
}

impl Service for Router {
    async fn answer(&self, request: Request<Body>) -> Response {
        let Ok(response) = TowerToHyperService::new(self.clone()).call(request).await;
        response
    }
}

/// From where requests come.
#[derive(Debug)]
pub struct Port {
    /// Where clients connect.
    pub listener: TcpListener,
    /// What they are shown; they speak in the clear where it is absent.
    pub certificate: Option<Certificate>,
    /// Other members, with requests of their own clients.
    pub members: mpsc::Receiver<FromMember>,
}

/// Who has connected.
enum Arrived {
    Client(TcpStream),
    Member(u64, Box<dyn Channel>),
}

impl From<TcpListener> for Port {
    fn from(listener: TcpListener) -> Self {
        Self { listener, certificate: None, members: mpsc::channel(1).1 }
    }
}

/// Serves HTTP/1.1 until `shutdown`, then lets requests under way finish.
///
/// # Errors
/// None of a single connection's: only when the listener itself fails for good.
pub async fn serve(
    port: impl Into<Port>,
    service: impl Service,
    limits: Limits,
    metrics: HttpMetrics,
    shutdown: CancellationToken,
) -> std::io::Result<()> {
    let Port { listener, certificate, mut members } = port.into();
    let door = Door {
        service: Arc::new(service),
        slots: Arc::new(Semaphore::new(limits.connections_max)),
        limits: Arc::new(limits),
        crowd: Crowd::default(),
        connections: TaskTracker::new(),
        certificate,
        metrics,
        shutdown,
    };
    loop {
        let (arrived, peer, ends) = tokio::select! {
            () = door.shutdown.cancelled() => break,
            accepted = listener.accept() => match accepted {
                Ok((stream, peer)) => (Arrived::Client(stream), peer, CancellationToken::new()),
                Err(error) => {
                    // Out of file descriptors, or a client that was gone before it was accepted: neither is for ever.
                    tracing::warn!(%error, "a connection could not be accepted");
                    tokio::time::sleep(Duration::from_millis(50)).await;
                    continue;
                }
            },
            Some(FromMember { member, address, stream, ends }) = members.recv() => {
                (Arrived::Member(member, stream), address, ends)
            }
        };
        door.admit(arrived, peer, ends).await;
    }
    // Who has connected by now would be reset with the listener, and who connects later is to go elsewhere at once.
    let listener = listener.into_std()?;
    for stream in listener.incoming().map_while(Result::ok).take(BACKLOG) {
        let ready = stream.set_nonblocking(true).and_then(|()| Ok((stream.peer_addr()?, TcpStream::from_std(stream)?)));
        if let Ok((peer, stream)) = ready {
            door.admit(Arrived::Client(stream), peer, CancellationToken::new()).await;
        }
    }
    drop(listener);
    door.connections.close();
    if tokio::time::timeout(door.limits.drain_timeout, door.connections.wait()).await.is_err() {
        tracing::info!(left = door.connections.len(), "connections are closed in mid-request");
    }
    Ok(())
}

/// Through which all connections come.
struct Door<S> {
    service: Arc<S>,
    limits: Arc<Limits>,
    slots: Arc<Semaphore>,
    crowd: Crowd,
    connections: TaskTracker,
    certificate: Option<Certificate>,
    metrics: HttpMetrics,
    shutdown: CancellationToken,
}

impl<S: Service> Door<S> {
    /// Begins to serve who has arrived, as soon as there is room.
    async fn admit(&self, arrived: Arrived, peer: SocketAddr, ends: CancellationToken) {
        let watch = Watch::new();
        let Some(entry) = self.crowd.enter(peer.ip(), watch.clone(), &self.limits) else { return };
        // Those that had to go for it are about to.
        let slot = tokio::select! {
            biased;
            slot = Arc::clone(&self.slots).acquire_owned() => slot,
            () = self.shutdown.cancelled() => return,
        };
        let counted = self.metrics.begin_connection();
        let (service, limits, shutdown) = (Arc::clone(&self.service), Arc::clone(&self.limits), self.shutdown.clone());
        let certificate = self.certificate.clone();
        self.connections.spawn(async move {
            // On a task of its own: who is slow to come to speak TLS holds up nobody.
            let opening = tokio::time::timeout(limits.handshake_timeout, open(arrived, certificate));
            let opened = tokio::select! {
                biased;
                opened = opening => opened.unwrap_or_else(|_| Err(std::io::ErrorKind::TimedOut.into())),
                () = watch.dismissed() => return,
                () = unless_new(shutdown.cancelled()) => return,
            };
            match opened {
                Ok((stream, speaks)) => {
                    let peer = Peer { address: peer, speaks };
                    connection(stream, watch, peer, service, limits, [shutdown, ends]).await;
                }
                Err(error) => tracing::debug!(%error, %peer, "a client did not come to speak TLS"),
            }
            drop((slot, entry, counted));
        });
    }
}

/// Waits for what ends a connection, and until who has just connected could have asked: he would be reset, and cannot know
/// whether he was heard.
async fn unless_new(over: impl Future<Output = ()>) {
    let could_have_asked = Instant::now() + FIRST_REQUEST;
    over.await;
    tokio::time::sleep_until(could_have_asked).await;
}

/// Comes to speak with a client: by TLS where there is a certificate, unless the client knows nothing of it.
async fn open(arrived: Arrived, certificate: Option<Certificate>) -> std::io::Result<(Box<dyn Channel>, Speaks)> {
    /// With this byte a client begins to speak TLS, and none begins a request.
    const HANDSHAKE: u8 = 22;
    let stream = match arrived {
        Arrived::Client(stream) => stream,
        Arrived::Member(member, stream) => return Ok((stream, Speaks::Member(member))),
    };
    let _ = stream.set_nodelay(true);
    let Some(certificate) = certificate else { return Ok((Box::new(stream), Speaks::Plain)) };
    let mut first = [HANDSHAKE];
    stream.peek(&mut first).await?;
    if first != [HANDSHAKE] {
        return Ok((Box::new(stream), Speaks::PlainToTls));
    }
    Ok((Box::new(certificate.acceptor().accept(stream).await?), Speaks::Tls))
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
                let response = match peer.speaks {
                    Speaks::PlainToTls => plain::refuse(&request),
                    Speaks::Plain | Speaks::Tls | Speaks::Member(_) => service.answer(request).await,
                };
                Ok::<_, Infallible>(response.map(|body| Answer::new(body, busy)))
            }
        })
    };
    let mut builder = hyper::server::conn::http1::Builder::new();
    builder
        .timer(TokioTimer::new())
        // The watch below has the finer clock; this is the net under it.
        .header_read_timeout(limits.idle_timeout + limits.head_timeout)
        .max_headers(limits.headers_max)
        .max_buf_size(limits.head_bytes_max);
    let connection = builder.serve_connection(io, service).with_upgrades();
    let alarm = tokio::time::sleep_until(watch.deadline(&limits));
    let over = unless_new(async {
        tokio::select! {
            () = shutdown.cancelled() => {}
            () = ends.cancelled() => {}
        }
    });
    tokio::pin!(connection, alarm, over);
    // Serves until the connection ends or has been too slow. The alarm is set anew only where it would come too late: a
    // request that is answered at once costs the clock nothing.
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
                    tracing::debug!(%error, peer = %peer.address, "a connection ended early");
                }
                return;
            }
            () = watch.dismissed() => return,
            () = &mut over, if !ending => {
                connection.as_mut().graceful_shutdown();
                ending = true;
            }
        }
    }
}
