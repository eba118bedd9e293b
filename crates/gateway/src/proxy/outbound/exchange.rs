//! Sends a request or opens a TCP stream to an instance, and tries another when that is safe.

use super::backend_search::Search;
use super::download::AppBody;
use super::http1::Http1;
use super::pool::{self, Key, Link, PrivatePool, STREAM_WINDOW};
use super::tls;
use super::upload::Upload;
use crate::proxy::balance::{Address, App, Backend, Choice};
use crate::proxy::call::{Call, Failure, Hop, Port, Report};
use crate::proxy::canary::Probe;
use crate::proxy::headers::{self, INTERNAL};
use crate::proxy::load::Lease;
use crate::proxy::outcomes::Pending;
use crate::proxy::socket::{Io, batch_write};
use crate::proxy::view::Target;
use crate::proxy::worker::Worker;
use http::header::HOST;
use http::request::Parts;
use http::{HeaderValue, Request, Response, StatusCode, Uri};
use model::gateway::AppProtocol;
use model::{InstanceId, Version};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Without an alternative, waiting longer is better than failing.
const LAST_CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How much of a request body is kept for a retry.
const KEEP: usize = 64 * 1024;
/// More than flow control lets through before another gateway refuses, so that any upload can go elsewhere then.
const KEEP_FOR_GATEWAY: usize = 2 * STREAM_WINDOW as usize;
/// With a larger body, a request may be waiting for its client instead of the app.
const TIMED_BODY_BYTES_MAX: u64 = 64 * 1024;

/// The instance that took a call.
#[derive(Clone, Copy)]
pub(crate) struct Served {
    pub(crate) instance: InstanceId,
    pub(crate) key: u64,
    pub(crate) version: Version,
}

/// An app's response.
pub(crate) struct Reply {
    pub(crate) response: Response<AppBody>,
    pub(crate) link: Link,
    pub(crate) lease: Lease,
    pub(crate) served: Served,
}

/// A plain TCP stream to an instance.
pub(crate) struct Stream {
    pub(crate) io: Box<dyn Io>,
    pub(crate) lease: Lease,
    pub(crate) served: Served,
    /// The app as of the connection, if it is a replicated service.
    pub(crate) replicated: Option<Arc<App>>,
}

/// A request in the form of HTTP/1.1.
pub(crate) struct Outgoing<'a> {
    pub(crate) head: &'a Parts,
    pub(crate) upload: &'a Upload,
    pub(crate) is_upgrade: bool,
    /// The connections to use instead of the shared ones.
    pub(crate) private: Option<&'a PrivatePool>,
    pub(crate) probe: &'a Probe,
}

/// One try with one instance.
struct Attempt<'a> {
    worker: &'a Worker,
    app: &'a App,
    backend: &'a Backend,
    address: Address<'a>,
    call: &'a Call,
    is_last_resort: bool,
}

type Sent = Result<(Response<AppBody>, Link), Failure>;

pub(crate) async fn send(
    worker: &Worker,
    target: &Target,
    call: &Call,
    request: &Outgoing<'_>,
) -> Result<Reply, Failure> {
    let pending = begin(target, call, request.upload);
    let result = send_to_any(worker, target, call, request).await;
    if let Some(pending) = pending {
        pending.end(result.as_ref().map(|reply| Some(reply.response.status().as_u16())).map_err(|failure| *failure));
    }
    result
}

/// Opens a plain TCP stream.
pub(crate) async fn open(worker: &Worker, target: &Target, call: &Call) -> Result<Stream, Failure> {
    let pending = begin(target, call, &Upload::default());
    let result = open_to_any(worker, target, call).await;
    if let Some(pending) = pending {
        pending.end(result.as_ref().map(|_| None).map_err(|failure| *failure));
    }
    result
}

/// Counts a call at the gateway that accepted it. An app need not listen on a port that it does not declare.
fn begin<'a>(target: &'a Target, call: &Call, upload: &Upload) -> Option<Pending<'a>> {
    let is_counted = call.hop == Hop::First && (matches!(call.port, Port::Declared(_)) || target.app.epoch.is_some());
    let is_awake = target.app.sleep.as_ref().is_none_or(crate::proxy::sleep::Sleep::is_awake);
    is_counted.then(|| target.stats.outcomes.begin(is_awake && upload.is_within(TIMED_BODY_BYTES_MAX)))
}

async fn send_to_any(worker: &Worker, target: &Target, call: &Call, request: &Outgoing<'_>) -> Result<Reply, Failure> {
    let mut search = Search::new(&worker.shared, target, call);
    loop {
        let (choice, lease) = search.next().await?;
        let attempt = Attempt::new(worker, &search, choice)?;
        search.measure(choice, request.probe);
        let sent = attempt.send_counted(request).await;
        match sent.and_then(|(mut response, link)| Ok((attempt.served(&mut response)?, response, link))) {
            Ok((served, response, link)) => {
                lease.load.record_success(search.call.port);
                request.upload.commit();
                request.probe.record_response(served.version, response.status().as_u16(), response.headers());
                return Ok(Reply { response, link, lease, served });
            }
            Err(_) if request.upload.has_failed() => {
                request.probe.record_failure(Failure::ClientBody);
                return Err(Failure::ClientBody);
            }
            Err(failure) => {
                request.probe.record_failure(failure);
                search.record(choice, failure, request.head.method.is_idempotent())?;
            }
        }
        if !request.upload.rewind() {
            return Err(search.failure());
        }
    }
}

async fn open_to_any(worker: &Worker, target: &Target, call: &Call) -> Result<Stream, Failure> {
    let mut search = Search::new(&worker.shared, target, call);
    loop {
        let (choice, lease) = search.next().await?;
        let attempt = Attempt::new(worker, &search, choice)?;
        let opened = tokio::select! {
            biased;
            () = search.app.epoch_ended() => Err(Failure::Unreachable),
            opened = attempt.open() => opened,
        };
        match opened {
            Ok((io, served)) => {
                lease.load.record_success(search.call.port);
                let replicated = search.app.epoch.is_some().then(|| Arc::clone(&search.app));
                return Ok(Stream { io, lease: lease.into_stream(), served, replicated });
            }
            // None of the client's bytes were sent yet.
            Err(failure) if failure.is_unsent() => search.record(choice, failure, false)?,
            Err(_) => search.record(choice, Failure::Unreachable, false)?,
        }
    }
}

/// Returns the connection of a response that switched protocols.
pub(crate) async fn upgraded(link: Link) -> Result<Box<dyn Io>, Failure> {
    let Link::Http1(connection, _) = link else { return Err(Failure::Broken) };
    connection.upgraded().await.ok_or(Failure::Broken)
}

impl<'a> Attempt<'a> {
    fn new(worker: &'a Worker, search: &'a Search<'_>, choice: Choice) -> Result<Self, Failure> {
        let (backend, call) = (search.backend(choice), &*search.call);
        let address = backend.address(call.port).ok_or(Failure::NoInstance)?;
        if let Address::Gateway(node, port) = address {
            node.keep_watching(port);
        }
        Ok(Self { worker, app: &search.app, backend, address, call, is_last_resort: choice.is_last_resort })
    }

    /// Only an instance's own gateway counts its outcomes: it sees all its requests, and no network fault.
    async fn send_counted(&self, outgoing: &Outgoing<'_>) -> Sent {
        let is_timed = outgoing.upload.is_within(TIMED_BODY_BYTES_MAX);
        let pending = matches!(self.address, Address::Local(_)).then(|| self.backend.load.outcomes.begin(is_timed));
        let sent = self.send(outgoing).await;
        if let Some(pending) = pending {
            match &sent {
                Ok((response, _)) => pending.end(Ok(Some(response.status().as_u16()))),
                Err(_) if outgoing.upload.has_failed() => pending.end(Err(Failure::ClientBody)),
                // The app closed an idle connection, and the request is repeated.
                Err(Failure::Stale | Failure::Unprocessed) => {}
                Err(failure) => pending.end(Err(*failure)),
            }
        }
        sent
    }

    async fn send(&self, outgoing: &Outgoing<'_>) -> Sent {
        let is_gateway = matches!(self.address, Address::Gateway(..));
        let is_http2_app = || self.app.protocol(self.call.port) == AppProtocol::H2c;
        if let Some(private) = outgoing.private.filter(|_| !is_http2_app()) {
            Box::pin(self.send_http1(outgoing, Some(private))).await
        } else if outgoing.is_upgrade {
            Box::pin(self.send_alone(outgoing)).await
        } else if is_gateway || is_http2_app() {
            Box::pin(self.send_http2(outgoing)).await
        } else {
            self.send_http1(outgoing, None).await
        }
    }

    async fn send_http1(&self, outgoing: &Outgoing<'_>, private: Option<&PrivatePool>) -> Sent {
        batch_write().await;
        let idle = match private {
            Some(private) => private.idle(self.backend.key, self.call.port),
            None if self.uses_tls() => {
                self.worker.pool.idle(Key::Https(self.backend.key, self.call.port, tls::name_key(outgoing.head)))
            }
            None => self.worker.pool.idle(Key::Instance(self.backend.key, self.call.port)),
        };
        let (mut connection, is_reused) = match pool::reuse(&idle, private.is_some()) {
            Some(connection) => (connection, true),
            None => (Box::pin(self.open_http1(outgoing.head)).await?, false),
        };
        let is_idempotent = outgoing.head.method.is_idempotent();
        let keep = match self.address {
            Address::Gateway(..) => KEEP_FOR_GATEWAY,
            _ if is_idempotent => KEEP,
            _ => 0,
        };
        let response = connection.send(outgoing.head, self.call_header(), outgoing.upload.attempt(keep));
        let result = match self.address {
            Address::Local(_) => response.await,
            _ => Box::pin(self.unless_lost(response, is_idempotent)).await,
        };
        let failure = match result {
            Ok(response) => return Ok((response.map(AppBody::Http1), Link::Http1(connection, Some(idle)))),
            Err(failure) => failure,
        };
        // The other idle connections are older, so they are no better.
        idle.borrow_mut().clear();
        Err(match failure {
            Failure::Broken if is_reused && !self.backend.load.is_ejected(self.call.port) => Failure::Stale,
            Failure::Unprocessed if !is_reused => Failure::Unreachable,
            other => other,
        })
    }

    /// Sends a request on an HTTP/1 connection of its own, which an upgrade can take over.
    async fn send_alone(&self, outgoing: &Outgoing<'_>) -> Sent {
        let mut connection = self.open_http1(outgoing.head).await?;
        let response = connection.send(outgoing.head, self.call_header(), outgoing.upload.attempt(KEEP));
        let response = self.unless_lost(response, outgoing.head.method.is_idempotent()).await?;
        Ok((response.map(AppBody::Http1), Link::Http1(connection, None)))
    }

    async fn open_http1(&self, head: &Parts) -> Result<Box<Http1>, Failure> {
        let mut io = self.connect(pool::connect(self.address)).await?;
        if self.uses_tls() {
            io = Box::pin(tls::handshake(io, head)).await.map_err(|error| {
                tracing::debug!(app = %self.app.id, instance = %self.backend.instance, %error, "TLS handshake failed");
                Failure::Handshake
            })?;
        }
        Ok(Http1::new(io))
    }

    /// Returns whether this gateway speaks TLS with the app. The last gateway on the way does.
    fn uses_tls(&self) -> bool {
        self.app.protocol(self.call.port) == AppProtocol::Https && !matches!(self.address, Address::Gateway(..))
    }

    async fn send_http2(&self, outgoing: &Outgoing<'_>) -> Sent {
        let (key, keep) = match self.address {
            Address::Gateway(node, port) => {
                (Key::Gateway(node.entry.agent, node.entry.revoked_before, port), KEEP_FOR_GATEWAY)
            }
            _ => (Key::Instance(self.backend.key, self.call.port), KEEP),
        };
        let (pool, losses) = (&self.worker.pool, self.losses());
        let connection = match pool.find_http2(key, losses) {
            Some(connection) => connection,
            None => Box::pin(self.connect(pool.open_http2(key, self.address, losses))).await?,
        };
        let mut request = Request::new(outgoing.upload.attempt(keep));
        *request.method_mut() = outgoing.head.method.clone();
        *request.headers_mut() = outgoing.head.headers.clone();
        if let Some(call) = self.call_header() {
            request.headers_mut().insert(&INTERNAL, call);
        }
        let host = request.headers_mut().remove(HOST).ok_or(Failure::Unprocessed)?;
        let mut uri = outgoing.head.uri.clone().into_parts();
        (uri.scheme, uri.authority) = (Some(http::uri::Scheme::HTTP), host.as_bytes().try_into().ok());
        *request.uri_mut() = Uri::from_parts(uri).map_err(|_| Failure::Unprocessed)?;
        let response = self.unless_lost(connection.send(request), outgoing.head.method.is_idempotent()).await?;
        Ok((response.map(AppBody::Http2), Link::Http2(connection)))
    }

    async fn open(&self) -> Result<(Box<dyn Io>, Served), Failure> {
        if !matches!(self.address, Address::Gateway(..)) {
            return Ok((self.connect(pool::connect(self.address)).await?, self.backend.into()));
        }
        let mut head = Request::new(()).into_parts().0;
        head.headers.insert(HOST, HeaderValue::from_static("gateway"));
        headers::set_upgrade(&mut head.headers, HeaderValue::from_static("tcp"));
        let outgoing = Outgoing {
            head: &head,
            upload: &Upload::default(),
            is_upgrade: true,
            private: None,
            probe: &Probe::default(),
        };
        let sent = timeout(3 * LAST_CONNECT_TIMEOUT, self.send_alone(&outgoing)).await;
        let (mut response, link) = sent.map_err(|_| Failure::Unreachable)??;
        let served = self.served(&mut response)?;
        if response.status() != StatusCode::SWITCHING_PROTOCOLS {
            return Err(Failure::Unreachable);
        }
        Ok((upgraded(link).await?, served))
    }

    /// Returns the header that tells another gateway what to do with the request.
    fn call_header(&self) -> Option<HeaderValue> {
        let is_gateway = matches!(self.address, Address::Gateway(..));
        is_gateway.then(|| self.call.encode(&self.app.id, self.backend.key, self.is_last_resort))
    }

    async fn connect<T>(&self, connecting: impl Future<Output = io::Result<T>>) -> Result<T, Failure> {
        let limit = if self.is_last_resort { LAST_CONNECT_TIMEOUT } else { CONNECT_TIMEOUT };
        timeout(limit, connecting).await.unwrap_or_else(|elapsed| Err(elapsed.into())).map_err(|error| {
            tracing::debug!(app = %self.app.id, instance = %self.backend.instance, %error, "cannot connect");
            Failure::Unreachable
        })
    }

    /// Waits for a response, but not from a node that has vanished while another instance is available.
    async fn unless_lost<T>(
        &self,
        response: impl Future<Output = Result<T, Failure>>,
        may_repeat: bool,
    ) -> Result<T, Failure> {
        let losses = self.losses();
        let lost = async {
            match self.address {
                Address::Gateway(node, _) if !self.is_last_resort => node.wait_lost(losses).await,
                // A full listen queue looks the same as a lost node, so only repeatable requests rely on a probe.
                Address::HostPort(node, port) if !self.is_last_resort && may_repeat => {
                    tokio::select! { () = node.wait_lost(losses) => {}, () = Box::pin(node.probe(port)) => {} }
                }
                _ => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            response = response => response,
            () = lost => {
                self.worker.shared.metrics.ejections.inc_by(self.backend.load.eject(self.call.port).into());
                Err(Failure::Broken)
            }
        }
    }

    fn losses(&self) -> u64 {
        match self.address {
            Address::Local(_) => 0,
            Address::HostPort(node, _) | Address::Gateway(node, _) => node.losses(),
        }
    }

    /// Returns the instance that responded, or the failure that its node's gateway reported.
    fn served(&self, response: &mut Response<AppBody>) -> Result<Served, Failure> {
        let is_gateway = matches!(self.address, Address::Gateway(..));
        match is_gateway.then(|| response.headers_mut().remove(&INTERNAL)).flatten().as_ref().map(Report::decode) {
            Some(Report::Failed(failure)) => Err(failure),
            Some(Report::ServedBy(key)) => Ok(self.app.backend(key).unwrap_or(self.backend).into()),
            None => Ok(self.backend.into()),
        }
    }
}

impl From<&Backend> for Served {
    fn from(backend: &Backend) -> Self {
        Self { instance: backend.instance, key: backend.key, version: backend.version }
    }
}
