//! Forwards requests from a follower to the leader.

use crate::scoped::Scoped;
use crate::transport::error::Error;
use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use control::Channel;
use futures::future::BoxFuture;
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri, header};
use http_body_util::{BodyExt, Limited};
use hyper::upgrade::OnUpgrade;
use hyper_util::client::legacy::Client;
use hyper_util::rt::{TokioExecutor, TokioIo};
use std::io;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::AsyncWriteExt as _;
use tokio_util::sync::CancellationToken;
use tower_service::Service;

/// Timeout for connecting to the leader.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for the leader's response headers.
pub(crate) const RESPONSE_TIMEOUT: Duration = Duration::from_mins(1);
/// Timeout for status queries to other servers.
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);
const QUERY_RESPONSE_BYTES_MAX: usize = 1024 * 1024;
/// How long an upgraded connection stays open after one side has closed.
const HALF_CLOSE_TIMEOUT: Duration = Duration::from_secs(10);
/// Lists the servers that forwarded a request.
const VIA: HeaderName = HeaderName::from_static("x-marathon-via");
/// The client's address.
pub(crate) const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
/// The client's scheme, `http` or `https`.
pub(crate) const FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");

/// A request that has passed this server this many times is in a loop. A single entry could come from the client.
const LOOPS_MAX: usize = 2;

/// Hop-by-hop headers (RFC 9110 §7.6.1).
const HOP_BY_HOP: [HeaderName; 6] = [
    header::CONNECTION,
    header::TE,
    header::TRAILER,
    header::TRANSFER_ENCODING,
    header::UPGRADE,
    HeaderName::from_static("keep-alive"),
];

/// Forwards requests to other servers.
#[derive(Clone, Debug)]
pub(crate) struct Proxy {
    client: Client<PeerConnector, Body>,
}

/// Connects to other servers over cluster RPC instead of their public port.
#[derive(Clone, Debug)]
struct PeerConnector(Scoped);

impl Service<Uri> for PeerConnector {
    type Response = TokioIo<Box<dyn Channel>>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Self::Response>>;

    fn poll_ready(&mut self, _cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let control = self.0.clone();
        Box::pin(async move {
            let member = uri.authority().map_or("", |it| it.as_str());
            let reached = tokio::time::timeout(CONNECT_TIMEOUT, control.reach(member)).await;
            reached.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())).map(TokioIo::new)
        })
    }
}

/// A request to forward.
#[derive(Debug)]
pub(crate) struct ForwardedRequest<'a> {
    pub(crate) method: &'a Method,
    pub(crate) uri: &'a Uri,
    pub(crate) headers: &'a HeaderMap,
    pub(crate) peer: &'a str,
    /// Whether the request arrived over a secure connection.
    pub(crate) is_secure: bool,
    pub(crate) body: Bytes,
    /// How long the client is willing to wait for locks.
    pub(crate) lock_wait: Duration,
    /// The client's connection, if it requested a protocol upgrade.
    pub(crate) upgrade: Option<OnUpgrade>,
}

impl Proxy {
    pub(crate) fn new(control: Scoped) -> Self {
        let client = Client::builder(TokioExecutor::new())
            .pool_timer(hyper_util::rt::TokioTimer::new())
            .pool_idle_timeout(Duration::from_secs(30))
            .build(PeerConnector(control));
        Self { client }
    }

    /// Forwards a request to the leader.
    pub(crate) async fn forward(
        &self,
        this: &str,
        leader: &str,
        request: ForwardedRequest<'_>,
        shutdown: CancellationToken,
    ) -> Result<Response, Error> {
        let target = request.uri.path_and_query().map_or("/", |it| it.as_str());
        let target = format!("http://{leader}{target}");
        let via = format!("1.1 {this}");
        if is_loop(request.headers, &via) {
            return Err(Error::Gateway("Detected proxying loop.".to_owned()));
        }
        let mut onward = http::Request::new(Body::from(request.body));
        *onward.method_mut() = request.method.clone();
        *onward.uri_mut() =
            target.parse().map_err(|_| Error::Gateway(format!("The leader's address '{leader}' is invalid.")))?;
        *onward.headers_mut() = forwarded_headers(request.headers);
        if request.upgrade.is_some() {
            for name in [header::CONNECTION, header::UPGRADE] {
                request.headers.get(&name).map(|it| onward.headers_mut().insert(name, it.clone()));
            }
        }
        // Do not trust the client's own `X-Forwarded-For`.
        onward.headers_mut().remove(FORWARDED_FOR);
        append(onward.headers_mut(), FORWARDED_FOR, request.peer);
        let scheme = if request.is_secure { "https" } else { "http" };
        onward.headers_mut().insert(FORWARDED_PROTO, HeaderValue::from_static(scheme));
        append(onward.headers_mut(), VIA, &via);
        let response = tokio::time::timeout(RESPONSE_TIMEOUT + request.lock_wait, self.client.request(onward)).await;
        let response = response.map_err(|_| Error::Gateway("The leader did not respond in time.".to_owned()))?;
        let mut response = response.map_err(|error| {
            if error.is_connect() {
                Error::LeaderGone("Connection to leader refused.")
            } else {
                tracing::debug!(%error, leader, "cannot forward request");
                Error::LeaderGone(
                    "The leader closed the connection. Check whether the change was applied before retrying.",
                )
            }
        })?;
        if let (Some(client), StatusCode::SWITCHING_PROTOCOLS) = (request.upgrade, response.status()) {
            tokio::spawn(relay(client, hyper::upgrade::on(&mut response), shutdown));
            return Ok(response.map(Body::new));
        }
        for name in HOP_BY_HOP {
            response.headers_mut().remove(name);
        }
        append(response.headers_mut(), VIA, &via);
        Ok(response.map(Body::new))
    }
}

impl Proxy {
    /// Sends a small GET request to another server with the caller's credentials. Returns the body or an error message.
    pub(crate) async fn query(&self, member: &str, target: &str, caller: &HeaderMap) -> Result<Bytes, String> {
        let mut request =
            http::Request::get(format!("http://{member}{target}")).header(header::ACCEPT, "application/json");
        for name in [header::AUTHORIZATION, header::COOKIE] {
            request = caller.get_all(&name).iter().fold(request, |request, it| request.header(&name, it));
        }
        let request = request.body(Body::empty()).map_err(|_| format!("invalid address '{member}'"))?;
        let exchange = async {
            let response = self.client.request(request).await.map_err(|it| root_cause(&it))?;
            let status = response.status();
            let body = Limited::new(response.into_body(), QUERY_RESPONSE_BYTES_MAX).collect().await;
            let body = body.map_err(|it| it.to_string())?.to_bytes();
            if status.is_success() { Ok(body) } else { Err(describe_status(status)) }
        };
        let response = tokio::time::timeout(QUERY_TIMEOUT, exchange).await;
        response.unwrap_or_else(|_| Err(format!("no response within {} s", QUERY_TIMEOUT.as_secs())))
    }
}

/// Returns the error of a query that a server has rejected.
pub(crate) fn describe_status(status: http::StatusCode) -> String {
    format!("it responded with {status}")
}

/// Relays an upgraded connection in both directions. When one side closes, the other gets the remaining data and a
/// grace period.
async fn relay(client: OnUpgrade, leader: OnUpgrade, shutdown: CancellationToken) {
    let Ok((client, leader)) = tokio::try_join!(client, leader) else { return };
    let (mut from_client, mut to_client) = tokio::io::split(TokioIo::new(client));
    let (mut from_leader, mut to_leader) = tokio::io::split(TokioIo::new(leader));
    let up = async {
        let _ = tokio::io::copy(&mut from_client, &mut to_leader).await;
        let _ = to_leader.shutdown().await;
    };
    let down = async {
        let _ = tokio::io::copy(&mut from_leader, &mut to_client).await;
        let _ = to_client.shutdown().await;
    };
    tokio::pin!(up, down);
    tokio::select! {
        () = &mut up => drop(tokio::time::timeout(HALF_CLOSE_TIMEOUT, down).await),
        () = &mut down => drop(tokio::time::timeout(HALF_CLOSE_TIMEOUT, up).await),
        () = shutdown.cancelled() => {}
    }
}

fn root_cause(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), root_cause)
}

fn is_loop(headers: &HeaderMap, via: &str) -> bool {
    let values = headers.get_all(VIA).iter().filter_map(|it| it.to_str().ok());
    values.flat_map(|it| it.split(',')).filter(|it| it.trim() == via).count() >= LOOPS_MAX
}

fn forwarded_headers(headers: &HeaderMap) -> HeaderMap {
    let mut headers = headers.clone();
    for name in HOP_BY_HOP {
        headers.remove(name);
    }
    // The body is fully buffered, and the client library sets its length.
    headers.remove(header::CONTENT_LENGTH);
    headers.remove(header::EXPECT);
    headers
}

fn append(headers: &mut HeaderMap, name: HeaderName, value: &str) {
    if let Ok(value) = HeaderValue::from_str(value) {
        headers.append(name, value);
    }
}

/// Returns a 302 redirect.
pub(crate) fn redirection(target: &str) -> Response {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::FOUND;
    if let Ok(target) = HeaderValue::from_str(target) {
        response.headers_mut().insert(header::LOCATION, target);
    }
    response
}
