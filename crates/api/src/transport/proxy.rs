//! What a member that does not lead does with requests: it passes them on to the one that does.

use crate::scoped::Scoped;
use crate::transport::error::Error;
use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use control::{Channel, ControlPlane};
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

/// A leader that does not take a connection in this time is taken for gone.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// A leader that does not begin to answer in this time is given up.
pub(crate) const ANSWER_TIMEOUT: Duration = Duration::from_mins(1);
/// A member that takes longer to say how it is, is not well.
const SHORT_ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
const SHORT_ANSWER_BYTES_MAX: usize = 1024 * 1024;
/// Where one side of a conversation has ended, the other one ends in this time, or is hung up on.
const ENDS_WITHIN: Duration = Duration::from_secs(10);
/// Names every member that has passed a request on.
const VIA: HeaderName = HeaderName::from_static("x-marathon-via");
/// Says whom a request is for.
pub(crate) const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
/// Says how the client speaks, `http` or `https`.
pub(crate) const FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");

/// A request that comes by so often runs in a circle. Once can be what a stranger has written.
const LOOPS_MAX: usize = 2;

/// Headers that belong to one connection (RFC 9110 §7.6.1).
const HOP_BY_HOP: [HeaderName; 6] = [
    header::CONNECTION,
    header::TE,
    header::TRAILER,
    header::TRANSFER_ENCODING,
    header::UPGRADE,
    HeaderName::from_static("keep-alive"),
];

/// Passes requests on.
#[derive(Clone, Debug)]
pub(crate) struct Proxy {
    client: Client<Way, Body>,
}

/// The way to the other members, for the client: not the one that everybody has.
#[derive(Clone, Debug)]
struct Way(Scoped);

impl Service<Uri> for Way {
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

/// A request to be passed on.
#[derive(Debug)]
pub(crate) struct Passed<'a> {
    pub(crate) method: &'a Method,
    pub(crate) uri: &'a Uri,
    pub(crate) headers: &'a HeaderMap,
    pub(crate) peer: &'a str,
    /// Nobody has read it on its way.
    pub(crate) is_secure: bool,
    pub(crate) body: Bytes,
    /// Its client waits for so long for others.
    pub(crate) waits: Duration,
    /// Its connection, where what is asked for is spoken otherwise than HTTP.
    pub(crate) upgrade: Option<OnUpgrade>,
}

impl Proxy {
    pub(crate) fn new(control: Scoped) -> Self {
        let client = Client::builder(TokioExecutor::new())
            .pool_timer(hyper_util::rt::TokioTimer::new())
            .pool_idle_timeout(Duration::from_secs(30))
            .build(Way(control));
        Self { client }
    }

    /// Passes a request on from this member to the leader.
    pub(crate) async fn pass_on(
        &self,
        this: &str,
        leader: &str,
        request: Passed<'_>,
        shutdown: CancellationToken,
    ) -> Result<Response, Error> {
        let target = request.uri.path_and_query().map_or("/", |it| it.as_str());
        let target = format!("http://{leader}{target}");
        let via = format!("1.1 {this}");
        if passed_through(request.headers, &via) {
            return Err(Error::Gateway("Detected proxying loop.".to_owned()));
        }
        let mut onward = http::Request::new(Body::from(request.body));
        *onward.method_mut() = request.method.clone();
        *onward.uri_mut() =
            target.parse().map_err(|_| Error::Gateway(format!("The leader's address '{leader}' is none.")))?;
        *onward.headers_mut() = onward_headers(request.headers);
        if request.upgrade.is_some() {
            for name in [header::CONNECTION, header::UPGRADE] {
                request.headers.get(&name).map(|it| onward.headers_mut().insert(name, it.clone()));
            }
        }
        // What the client itself says of whom it asks for ends here.
        onward.headers_mut().remove(FORWARDED_FOR);
        append(onward.headers_mut(), FORWARDED_FOR, request.peer);
        let scheme = if request.is_secure { "https" } else { "http" };
        onward.headers_mut().insert(FORWARDED_PROTO, HeaderValue::from_static(scheme));
        append(onward.headers_mut(), VIA, &via);
        let answer = tokio::time::timeout(ANSWER_TIMEOUT + request.waits, self.client.request(onward)).await;
        let answer = answer.map_err(|_| Error::Gateway("The leader did not answer in time.".to_owned()))?;
        let mut answer = answer.map_err(|error| {
            if error.is_connect() {
                Error::LeaderGone("Connection to leader refused.")
            } else {
                tracing::debug!(%error, leader, "a request could not be passed on");
                Error::LeaderGone("The leader closed the connection: look before repeating a change.")
            }
        })?;
        if let (Some(client), StatusCode::SWITCHING_PROTOCOLS) = (request.upgrade, answer.status()) {
            tokio::spawn(between(client, hyper::upgrade::on(&mut answer), shutdown));
            return Ok(answer.map(Body::new));
        }
        for name in HOP_BY_HOP {
            answer.headers_mut().remove(name);
        }
        append(answer.headers_mut(), VIA, &via);
        Ok(answer.map(Body::new))
    }
}

impl Proxy {
    /// Asks another member for something short, in the name of who sent these headers, and returns the answer's body; or
    /// why there is none.
    pub(crate) async fn ask(&self, member: &str, target: &str, asker: &HeaderMap) -> Result<Bytes, String> {
        let mut request =
            http::Request::get(format!("http://{member}{target}")).header(header::ACCEPT, "application/json");
        for name in [header::AUTHORIZATION, header::COOKIE] {
            request = asker.get_all(&name).iter().fold(request, |request, it| request.header(&name, it));
        }
        let request = request.body(Body::empty()).map_err(|_| format!("'{member}' is no address"))?;
        let exchange = async {
            let answer = self.client.request(request).await.map_err(|it| cause(&it))?;
            let status = answer.status();
            let body = Limited::new(answer.into_body(), SHORT_ANSWER_BYTES_MAX).collect().await;
            let body = body.map_err(|it| it.to_string())?.to_bytes();
            if status.is_success() { Ok(body) } else { Err(format!("it answers {status}")) }
        };
        let answer = tokio::time::timeout(SHORT_ANSWER_TIMEOUT, exchange).await;
        answer.unwrap_or_else(|_| Err(format!("no answer for {} s", SHORT_ANSWER_TIMEOUT.as_secs())))
    }
}

/// Passes on what both sides say when they have stopped to speak HTTP. When one of them has ended, the other one gets what is
/// under way, and has a moment to end too.
async fn between(client: OnUpgrade, leader: OnUpgrade, shutdown: CancellationToken) {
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
        () = &mut up => drop(tokio::time::timeout(ENDS_WITHIN, down).await),
        () = &mut down => drop(tokio::time::timeout(ENDS_WITHIN, up).await),
        () = shutdown.cancelled() => {}
    }
}

/// What lies at the bottom of an error.
fn cause(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), cause)
}

fn passed_through(headers: &HeaderMap, via: &str) -> bool {
    let values = headers.get_all(VIA).iter().filter_map(|it| it.to_str().ok());
    values.flat_map(|it| it.split(',')).filter(|it| it.trim() == via).count() >= LOOPS_MAX
}

fn onward_headers(headers: &HeaderMap) -> HeaderMap {
    let mut headers = headers.clone();
    for name in HOP_BY_HOP {
        headers.remove(name);
    }
    // The body was read whole, and its length is set anew.
    headers.remove(header::CONTENT_LENGTH);
    headers.remove(header::EXPECT);
    headers
}

fn append(headers: &mut HeaderMap, name: HeaderName, value: &str) {
    if let Ok(value) = HeaderValue::from_str(value) {
        headers.append(name, value);
    }
}

/// Sends a client elsewhere.
pub(crate) fn redirection(target: &str) -> Response {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::FOUND;
    if let Ok(target) = HeaderValue::from_str(target) {
        response.headers_mut().insert(header::LOCATION, target);
    }
    response
}
