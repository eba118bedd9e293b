//! The HTTP API client: requests, server failover and error mapping.

mod socket;

pub(crate) use socket::Socket;

use crate::error::{Error, Kind, Result};
use crate::text;
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use http_client::tls::{Fingerprint, TlsError, Trust};
use http_client::{Client, Proxies, ProxyError};
use hyper::body::Incoming;
use hyper::header::HeaderValue;
use hyper::{Method, StatusCode, Uri, header};
use std::cell::{Cell, RefCell};
use std::time::Duration;
use wire::codes::Code;
use wire::v2::{Details, ErrorBody, ErrorDetail};
use wire::v3::Problem;

/// After this, the client tries the next server.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// Timeout for probing a server's certificate.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);

/// Longer than a server's slowest failure, which is a write that waits for a quorum.
const RESPONSE_TIMEOUT: Duration = Duration::from_mins(1);

/// A thousand apps with a hundred instances each take a tenth of this.
const MAX_RESPONSE_BYTES: usize = 512 * 1024 * 1024;

const USER_AGENT_VALUE: &str = concat!("ekiden/", env!("CARGO_PKG_VERSION"));

/// An API request.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    method: Method,
    path: String,
    query: Vec<(&'static str, String)>,
    body: Option<String>,
    idempotency_key: Option<String>,
}

impl Request {
    fn new(method: Method, path: impl AsRef<str>) -> Self {
        Self { method, path: text::percent(path.as_ref()), query: Vec::new(), body: None, idempotency_key: None }
    }

    pub(crate) fn get(path: impl AsRef<str>) -> Self {
        Self::new(Method::GET, path)
    }

    pub(crate) fn put(path: impl AsRef<str>, body: impl Into<String>) -> Self {
        Self { body: Some(body.into()), ..Self::new(Method::PUT, path) }
    }

    pub(crate) fn patch(path: impl AsRef<str>, body: impl Into<String>) -> Self {
        Self { body: Some(body.into()), ..Self::new(Method::PATCH, path) }
    }

    pub(crate) fn post(path: impl AsRef<str>, body: impl Into<String>) -> Self {
        Self { body: Some(body.into()), ..Self::new(Method::POST, path) }
    }

    pub(crate) fn delete(path: impl AsRef<str>) -> Self {
        Self::new(Method::DELETE, path)
    }

    /// Creates a DELETE request with a body.
    pub(crate) fn delete_listed(path: impl AsRef<str>, body: impl Into<String>) -> Self {
        Self { body: Some(body.into()), ..Self::delete(path) }
    }

    /// Adds a query parameter.
    pub(crate) fn with(mut self, name: &'static str, value: impl AsRef<str>) -> Self {
        self.query.push((name, value.as_ref().to_owned()));
        self
    }

    /// Adds `name=true` if `wanted`.
    pub(crate) fn with_flag(self, name: &'static str, wanted: bool) -> Self {
        if wanted { self.with(name, "true") } else { self }
    }

    /// Sets an idempotency key, which makes the request safe to retry.
    pub(crate) fn idempotency_key(self, name: impl Into<String>) -> Self {
        Self { idempotency_key: Some(name.into()), ..self }
    }

    /// Returns whether the request is safe to retry.
    fn is_retryable(&self) -> bool {
        self.method == Method::GET || self.idempotency_key.is_some()
    }

    /// Returns whether the request is a write.
    pub(crate) fn is_change(&self) -> bool {
        self.method != Method::GET
    }

    /// Returns the method and target.
    pub(crate) fn line(&self) -> String {
        format!("{} {}", self.method, self.target())
    }

    /// Returns the command that lists objects of the requested kind.
    fn list_command(&self) -> Option<&'static str> {
        let (_, noun) = self.path.split_once("/v2/").or_else(|| self.path.split_once("/v3/"))?;
        match noun.split(['/', ':']).next()? {
            _ if self.path.contains("versions/") => None,
            "apps" if self.path.ends_with("/rollback") => Some("app versions ID"),
            // The app existed a moment ago, so it is the rollback version that is missing.
            "apps" if self.method == Method::PUT && !self.path.ends_with("/maintenance") => Some("app versions ID"),
            "apps" => Some("app list"),
            "pods" => Some("pod list"),
            "groups" => Some("group list"),
            "deployments" => Some("deployment list --all"),
            _ => None,
        }
    }

    fn target(&self) -> String {
        let query: Vec<_> = self.query.iter().map(|(name, value)| format!("{name}={}", text::percent(value))).collect();
        if query.is_empty() { self.path.clone() } else { format!("{}?{}", self.path, query.join("&")) }
    }
}

/// A client for a cluster's servers.
pub(crate) struct Remote {
    servers: Vec<String>,
    /// The server that responded last, which is tried first.
    last: Cell<usize>,
    client: Client,
    /// The user header.
    user: Option<HeaderValue>,
    /// The `Authorization` header.
    token: Option<HeaderValue>,
    /// Warnings from successful writes.
    warnings: RefCell<Vec<String>>,
    /// The deployment ID from the last write's response header.
    deployment: RefCell<Option<String>>,
    /// The queue position of the last write that was blocked by a lock.
    queue_position: RefCell<Option<QueuePosition>>,
}

/// A position in the queue for a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct QueuePosition {
    /// The ticket that keeps the position across retries.
    pub(crate) name: String,
    /// The position in the queue, counting this request.
    pub(crate) position: String,
}

/// Lists the fields of a definition that have no effect.
const WARNINGS: &str = "x-ekiden-warnings";

/// Identifies the deployment that applies a change.
const DEPLOYMENT: &str = "marathon-deployment-id";

/// The ticket and position of a request that is queued for a lock.
const QUEUE_HEADERS: [&str; 2] = ["ekiden-place", "ekiden-position"];

/// Streams are redirected to the leader. More redirects than this indicate a loop.
const REDIRECTS_MAX: usize = 3;

impl Remote {
    /// Creates a client from a comma-separated list of URLs. `login` is the complete `Authorization` value, such as
    /// `Bearer …`.
    pub(crate) fn new(urls: &str, trust: &Trust, user: Option<&str>, login: Option<&str>) -> Result<Self> {
        let servers = urls
            .split(',')
            .map(str::trim)
            .filter(|it| !it.is_empty())
            .map(parse_server_url)
            .collect::<Result<Vec<_>>>()?;
        if servers.is_empty() {
            return Err(Error::new(Kind::Usage, "no server URL given").hint("use --url https://host:port"));
        }
        let is_secure = servers.iter().any(|it| it.starts_with("https:"));
        let client = Client::new(Proxies::from_env(), CONNECT_TIMEOUT, trust, is_secure)
            .map_err(|why| Error::new(Kind::Usage, why).hint("expected a file with PEM certificates"))?;
        // Percent-encoding makes any name a valid header value.
        let user = user.and_then(|it| HeaderValue::from_str(&text::percent(it)).ok());
        let token = login.map(HeaderValue::from_str).transpose();
        let mut token = token.map_err(|_| Error::new(Kind::Usage, "the token contains invalid characters"))?;
        // Keeps the token out of debug output.
        if let Some(it) = &mut token {
            it.set_sensitive(true);
        }
        let (warnings, deployment, queue_position) = (RefCell::default(), RefCell::default(), RefCell::default());
        Ok(Self { servers, last: Cell::new(0), client, user, token, warnings, deployment, queue_position })
    }

    /// Takes the warnings received since the last call.
    pub(crate) fn take_warnings(&self) -> Vec<String> {
        self.warnings.take()
    }

    /// Takes the deployment ID of the last write, if any.
    pub(crate) fn take_deployment(&self) -> Option<String> {
        self.deployment.take()
    }

    /// Takes the queue position of the last write, if it was blocked.
    pub(crate) fn take_queue_position(&self) -> Option<QueuePosition> {
        self.queue_position.take()
    }

    /// Returns the server that is tried first.
    pub(crate) fn first_server(&self) -> &str {
        &self.servers[self.last.get()]
    }

    /// Returns all server URLs, comma-separated.
    pub(crate) fn name(&self) -> String {
        self.servers.join(",")
    }

    /// Sends a request to the first server that accepts it, and returns the response body.
    pub(crate) async fn send(&self, request: &Request) -> Result<Bytes> {
        // Idempotent writes get a second round, by which time a failed leader has been replaced.
        let rounds = if request.idempotency_key.is_some() { 2 } else { 1 };
        self.try_servers(rounds, async |server| self.send_to(server, request).await).await
    }

    /// Tries each server, starting with the last one that responded, until one succeeds or fails with a final error.
    async fn try_servers<T>(&self, rounds: usize, ask: impl AsyncFn(&str) -> Result<T, Attempt>) -> Result<T> {
        let n = self.servers.len();
        let mut failed = Vec::new();
        for at in (0..rounds * n).map(|it| (self.last.get() + it) % n) {
            match ask(&self.servers[at]).await {
                Ok(done) => {
                    self.last.set(at);
                    return Ok(done);
                }
                Err(attempt) => {
                    let is_last = matches!(attempt, Attempt::Final(_));
                    // Keep only each server's latest error.
                    failed.retain(|it: &(&str, Attempt)| it.0 != self.servers[at]);
                    failed.push((&*self.servers[at], attempt));
                    if is_last {
                        break;
                    }
                }
            }
        }
        Err(combine_errors(failed))
    }

    async fn send_to(&self, server: &str, request: &Request) -> Result<Bytes, Attempt> {
        let place = format!("{} on {server}", request.line());
        let failed = |err: Error| Attempt::Final(err.at(place.clone()));
        let built = self.build(server, request).map_err(failed)?;
        let exchange = async {
            let response = self.client.request(built).await.map_err(|err| self.connection_failed(&err, request))?;
            let (head, body) = response.into_parts();
            let body = Limited::new(body, MAX_RESPONSE_BYTES).collect().await;
            let body = body.map_err(|err| self.connection_lost(&err.to_string(), request))?;
            Ok::<_, Attempt>((head, body.to_bytes()))
        };
        let (head, body) = match tokio::time::timeout(RESPONSE_TIMEOUT, exchange).await {
            Ok(done) => done.map_err(|err| err.at(&place))?,
            Err(_) => return Err(self.connection_lost("timed out after 60 s", request).at(&place)),
        };
        if head.status.is_success() {
            let remark = head.headers.get(WARNINGS).and_then(|it| it.to_str().ok());
            self.warnings.borrow_mut().extend(remark.map(str::to_owned));
            let deployment = head.headers.get(DEPLOYMENT).and_then(|it| it.to_str().ok());
            if let Some(deployment) = deployment {
                self.deployment.replace(Some(deployment.to_owned()));
            }
            return Ok(body);
        }
        let text = |name: &str| head.headers.get(name).and_then(|it| it.to_str().ok()).map(str::to_owned);
        if let [Some(name), Some(position)] = QUEUE_HEADERS.map(text) {
            self.queue_position.replace(Some(QueuePosition { name, position }));
        }
        let retry_after = head.headers.get(header::RETRY_AFTER).and_then(|it| it.to_str().ok());
        let err = parse_error_response(head.status, &body, retry_after).at(place);
        let err = match request.list_command() {
            Some(command) if err.kind == Kind::NotFound => err.hint(format!("run `ekiden {command}` to list them")),
            _ => err,
        };
        let next = matches!(err.kind, Kind::Unreachable | Kind::Temporary) && request.is_retryable();
        Err(if next { Attempt::Retryable(err) } else { Attempt::Final(err) })
    }

    /// Makes the next request start with the server after the one that responded last.
    pub(crate) fn prefer_next_server(&self) {
        self.last.set((self.last.get() + 1) % self.servers.len());
    }

    /// Pings each server and returns its error, if any.
    pub(crate) async fn ping(&self) -> Vec<(String, Option<String>)> {
        let mut responses = Vec::new();
        for server in &self.servers {
            let response = self.send_to(server, &Request::get("/ping")).await;
            responses.push((server.clone(), response.err().map(|it| it.into_error().message.into())));
        }
        responses
    }

    /// Returns the first server whose CA is not trusted, with that CA's fingerprint.
    pub(crate) async fn untrusted_server(&self) -> Option<(&str, Fingerprint)> {
        for server in self.servers.iter().filter(|it| it.starts_with("https:")) {
            // Do not send the token.
            let Ok(ping) = hyper::Request::get(format!("{server}/ping")).body(Full::default()) else { continue };
            let response = tokio::time::timeout(PROBE_TIMEOUT, self.client.request(ping)).await;
            if let Ok(Err(err)) = response
                && let Some(TlsError::UnknownCa(authority)) = TlsError::from_error(&err)
            {
                return Some((server, authority));
            }
        }
        None
    }

    /// Opens an event stream on the first available server, resuming after `last_event_id`.
    pub(crate) async fn stream(&self, request: &Request, last_event_id: Option<&str>) -> Result<Incoming> {
        self.try_servers(1, async |server| self.stream_from(server, request, last_event_id).await).await
    }

    async fn stream_from(
        &self,
        server: &str,
        request: &Request,
        last_event_id: Option<&str>,
    ) -> Result<Incoming, Attempt> {
        let mut url = format!("{server}{}", request.target());
        let mut is_passed_on = false;
        for _ in 0..=REDIRECTS_MAX {
            let place = format!("GET {url}");
            let mut built = hyper::Request::get(&url)
                .header(header::ACCEPT, "text/event-stream")
                .header(header::USER_AGENT, USER_AGENT_VALUE);
            if let Some(token) = self.token.as_ref().filter(|_| url.starts_with(server)) {
                built = built.header(header::AUTHORIZATION, token);
            }
            if let Some(id) = last_event_id {
                built = built.header("last-event-id", id);
            }
            if is_passed_on {
                built = built.header("sec-fetch-site", "same-origin");
            }
            let built = built.body(Full::default());
            let built = built.map_err(|err| Attempt::Final(Error::new(Kind::Usage, err.to_string()).at(&place)))?;
            let response = match tokio::time::timeout(RESPONSE_TIMEOUT, self.client.request(built)).await {
                Ok(response) => response.map_err(|err| self.connection_failed(&err, request).at(&place))?,
                Err(_) => return Err(self.connection_lost("timed out after 60 s", request).at(&place)),
            };
            if response.status().is_success() {
                return Ok(response.into_body());
            }
            let location = response.headers().get(header::LOCATION).and_then(|it| it.to_str().ok());
            if let Some(location) = location.filter(|_| response.status().is_redirection()) {
                // Behind a proxy that terminates TLS, the servers' own addresses are unreachable. Ask this server to
                // forward the stream, as it does for the web UI.
                if server.starts_with("https:") && !location.starts_with("https:") {
                    is_passed_on = true;
                } else {
                    location.clone_into(&mut url);
                }
                continue;
            }
            return Err(socket::classify_error_response(response).await.at(&place));
        }
        let err = Error::new(Kind::Unreachable, "too many redirects for the event stream");
        Err(Attempt::Retryable(err.at(url)))
    }

    fn build(&self, server: &str, request: &Request) -> Result<hyper::Request<Full<Bytes>>> {
        let body = request.body.clone().unwrap_or_default();
        let mut built = hyper::Request::builder();
        if let Some(user) = &self.user {
            built = built.header(wire::user::HEADER, user);
        }
        if let Some(token) = &self.token {
            built = built.header(header::AUTHORIZATION, token);
        }
        if let Some(name) = &request.idempotency_key {
            built = built.header("idempotency-key", name);
        }
        built
            .method(&request.method)
            .uri(format!("{server}{}", request.target()))
            .header(header::ACCEPT, "application/json")
            .header(header::CONTENT_TYPE, "application/json")
            .header(header::USER_AGENT, USER_AGENT_VALUE)
            .body(Full::from(body))
            .map_err(|err| Error::new(Kind::Usage, format!("cannot build the request: {err}")))
    }

    /// Classifies a connection error.
    fn connection_failed(&self, err: &hyper_util::client::legacy::Error, request: &Request) -> Attempt {
        let why = root_cause(err);
        if let Some(fault) = TlsError::from_error(err) {
            return Attempt::NoResponse(tls_error(&fault));
        }
        if std::error::Error::source(err).is_some_and(<dyn std::error::Error>::is::<ProxyError>) {
            let hint = "check the proxy variable, or add the server to NO_PROXY to connect directly";
            return Attempt::NoResponse(Error::new(Kind::Unreachable, why).hint(hint));
        }
        if err.is_connect() {
            let err = Error::new(Kind::Unreachable, format!("cannot connect: {why}"));
            return Attempt::NoResponse(err.hint(self.hint()));
        }
        self.connection_lost(&why, request)
    }

    /// Classifies a connection that closed before the response. A write may have been applied.
    fn connection_lost(&self, why: &str, request: &Request) -> Attempt {
        let err = Error::new(Kind::Unreachable, format!("no response from the server: {why}"));
        if request.is_retryable() {
            return Attempt::NoResponse(err.hint(self.hint()));
        }
        let hint = "the change may have been applied; check with `ekiden app list` before retrying";
        Attempt::Final(err.hint(hint))
    }

    fn hint(&self) -> String {
        format!(
            "is Ekiden running at {}? Select another cluster with --url, EKIDEN_URL or `ekiden context`",
            self.name()
        )
    }
}

/// How a request to one server failed.
enum Attempt {
    /// No response. Nothing changed, so another server can be tried.
    NoResponse(Error),
    /// A retryable error response. Nothing changed, so another server can be tried.
    Retryable(Error),
    /// Trying another server would not help or is not safe.
    Final(Error),
}

impl Attempt {
    fn at(self, place: &str) -> Self {
        match self {
            Self::NoResponse(err) => Self::NoResponse(err.at(place)),
            Self::Retryable(err) => Self::Retryable(err.at(place)),
            Self::Final(err) => Self::Final(err.at(place)),
        }
    }

    fn into_error(self) -> Error {
        match self {
            Self::NoResponse(err) | Self::Retryable(err) | Self::Final(err) => err,
        }
    }
}

/// Converts a TLS verification failure to an error with a hint.
pub(crate) fn tls_error(fault: &TlsError) -> Error {
    let hint = match fault {
        TlsError::NotTls => {
            let err = Error::new(Kind::Unreachable, "the server does not use TLS");
            return err.hint("use an http:// URL if the network is trusted");
        }
        TlsError::UnknownCa(it) => format!(
            "if `ekiden server ca` on a server also prints {it}, trust it with `--ca-fingerprint {it}` and save it \
             with `ekiden context add`. For a different CA, use --ca-file"
        ),
        TlsError::Validity(_) => {
            "check the clocks of both hosts; if they are correct, the server needs a new certificate".into()
        }
        TlsError::NameMismatch { called, .. } => format!(
            "use a name from the server's certificate, or ask an operator to add {called} to `allowed_hosts` on \
             every server"
        ),
        TlsError::Other(_) => "is this an Ekiden server?".into(),
    };
    Error::new(Kind::Unreachable, format!("cannot verify the server's certificate: {fault}")).hint(hint)
}

/// Combines the errors of all servers. An error response takes precedence over no response, although the unreachable
/// servers may be why there is no leader.
fn combine_errors(mut failed: Vec<(&str, Attempt)>) -> Error {
    let is_silent = |it: &(&str, Attempt)| matches!(it.1, Attempt::NoResponse(_));
    let (n, n_silent) = (failed.len(), failed.iter().filter(|it| is_silent(it)).count());
    if failed.is_empty() {
        return Error::new(Kind::Unreachable, "no server is reachable");
    }
    let reported = failed.iter().position(|it| !is_silent(it)).unwrap_or(0);
    let err = failed.remove(reported).1.into_error();
    if !matches!(err.kind, Kind::Unreachable | Kind::Temporary) {
        return err;
    }
    let others = failed.into_iter().map(|(server, it)| format!("{server}: {}", it.into_error().message));
    let err = others.fold(err, Error::detail);
    if n_silent == 0 || n_silent == n {
        return err;
    }
    err.hint(format!(
        "{n_silent} of {n} servers are unreachable; a cluster has a leader only while a majority of its servers are \
         running and connected"
    ))
}

/// Parses a server's base URL and removes any trailing slash.
fn parse_server_url(typed: &str) -> Result<String> {
    // Match the server's default: TLS, except on loopback.
    let is_here = ["localhost", "127.", "[::1]"].iter().any(|it| typed.starts_with(it));
    let url = match typed {
        _ if typed.contains("://") => typed.to_owned(),
        _ if is_here => format!("http://{typed}"),
        _ => format!("https://{typed}"),
    };
    let wrong = |why: &str| {
        Error::new(Kind::Usage, format!("`{typed}` is not a valid server URL: {why}"))
            .hint("use https://host:port or host:port")
    };
    let uri: Uri = url.parse().map_err(|err: hyper::http::uri::InvalidUri| wrong(&err.to_string()))?;
    match uri.scheme_str() {
        Some("http" | "https") => {}
        _ => return Err(wrong("only http:// and https:// are supported")),
    }
    if uri.authority().is_some_and(|it| it.as_str().contains('@')) {
        // Do not echo the URL.
        let err = Error::new(
            Kind::Usage,
            "a server URL must not contain a password, because other users can see the command line",
        );
        return Err(err.hint("put the credentials in a file instead"));
    }
    if uri.host().is_none_or(str::is_empty) {
        return Err(wrong("it has no host"));
    }
    if uri.query().is_some() {
        return Err(wrong("it has a query string"));
    }
    Ok(url.trim_end_matches('/').to_owned())
}

/// Errors whose hints are meant for API clients, not for CLI users.
const CLIENT_ERROR_CODES: [Code; 9] = [
    Code::Malformed,
    Code::Method,
    Code::NotAcceptable,
    Code::MediaType,
    Code::BodyTimeout,
    Code::NoBody,
    Code::NotJson,
    Code::Parameter,
    Code::Invalid,
];

/// Parses an error response, in Marathon's format or that of `/v3`.
fn parse_error_response(status: StatusCode, body: &[u8], retry_after: Option<&str>) -> Error {
    let Ok(problem) = serde_json::from_slice::<Problem>(body) else {
        return status_error(status, serde_json::from_slice(body).unwrap_or_default(), retry_after);
    };
    error_of(status, problem, retry_after)
}

/// Converts a rejection that a plan predicts.
pub(crate) fn problem_error(problem: Problem) -> Error {
    error_of(StatusCode::from_u16(problem.status).unwrap_or(StatusCode::CONFLICT), problem, None)
}

fn error_of(status: StatusCode, problem: Problem, retry_after: Option<&str>) -> Error {
    let Problem { title, detail, code, hint, violations, deployments, .. } = problem;
    let (message, details) = match violations[..] {
        // The violations make `detail` redundant.
        [_, ..] => {
            (title, Some(violations.into_iter().map(|it| ErrorDetail { path: it.path, errors: vec![it.message] })))
        }
        [] => (detail, None),
    };
    let details = details.map(|it| Details::List(it.collect()));
    let err = status_error(status, ErrorBody { message, details, deployments }, retry_after);
    // The CLI's own hint takes precedence over the server's.
    let is_for_people = Code::parse(&code).is_none_or(|it| !CLIENT_ERROR_CODES.contains(&it));
    // A pin's message already has the command, with the real path instead of a placeholder.
    let is_repeated = err.message.contains("`ekiden unpin ");
    let hint = err.hint.clone().or_else(|| (is_for_people && !is_repeated).then(|| hint.into()));
    Error { code: Some(code.into()), hint, ..err }
}

fn status_error(status: StatusCode, response: ErrorBody, retry_after: Option<&str>) -> Error {
    let what =
        if response.message.is_empty() { format!("the server responded with {status}") } else { response.message };
    let err = match status.as_u16() {
        401 => Error::new(Kind::Denied, what)
            .hint("run `ekiden auth login` if the cluster uses single sign-on, or pass a token with --token-file"),
        403 => Error::new(Kind::Denied, what),
        404 => Error::new(Kind::NotFound, what),
        400 | 413 | 422 => Error::new(Kind::Invalid, what),
        409 if !response.deployments.is_empty() => locked(&response.deployments[0].id),
        409 | 412 => Error::new(Kind::Locked, what),
        429 => Error::new(Kind::Temporary, what).hint(retry_hint(retry_after)),
        503 if retry_after.is_some() => Error::new(Kind::Temporary, what).hint(retry_hint(retry_after)),
        502..=504 => Error::new(Kind::Unreachable, what).hint("the cluster has no leader; try again in a few seconds"),
        _ => Error::new(Kind::Unexpected, what).detail(format!("status {status}")),
    };
    let err = response.deployments.iter().fold(err, |err, it| err.detail(format!("deployment {}", it.id)));
    match response.details {
        None => err,
        Some(Details::Text(text)) => err.detail(text),
        Some(Details::List(list)) => {
            let all = list.into_iter().flat_map(|it| it.errors.into_iter().map(move |error| (it.path.clone(), error)));
            Error { violations: all.collect(), ..err }
        }
    }
}

fn locked(deployment: &str) -> Error {
    Error::new(Kind::Locked, "locked by a running deployment").hint(format!(
        "follow it with `ekiden deployment watch {deployment}`, roll it back with `ekiden deployment rollback \
         {deployment}`, or override it with --force"
    ))
}

fn retry_hint(retry_after: Option<&str>) -> String {
    match retry_after {
        Some(seconds) if seconds.bytes().all(|it| it.is_ascii_digit()) => format!("try again in {seconds} s"),
        _ => "try again later".to_owned(),
    }
}

pub(crate) fn root_cause(err: &dyn std::error::Error) -> String {
    let mut cause = err;
    while let Some(source) = cause.source() {
        cause = source;
    }
    cause.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_server_urls() {
        let read =
            |typed: &str| Remote::new(typed, &Trust::System, None, None).map(|it| it.servers).map_err(|it| it.message);
        assert_eq!(read("localhost:8080").unwrap(), ["http://localhost:8080"]);
        assert_eq!(read("http://a:1/, b:2").unwrap(), ["http://a:1", "https://b:2"]);
        assert_eq!(read("https://a/").unwrap(), ["https://a"]);
        assert!(read("ftp://a").unwrap_err().contains("only http://"));
        assert!(read(" ,").unwrap_err().contains("no server URL given"));
        assert!(read("http://").is_err());
        let err = read("https://me:secret@a").unwrap_err();
        assert!(err.contains("must not contain a password") && !err.contains("secret"), "{err}");
        assert!(read("a b").is_err());
    }

    #[test]
    fn percent_encodes_requests() {
        let request = Request::get("/v2/apps//demo/a b?c").with_flag("force", true).with("host", "a&b");
        assert_eq!(request.line(), "GET /v2/apps//demo/a%20b%3Fc?force=true&host=a%26b");
    }

    #[test]
    fn prints_each_violation_with_its_path() {
        let body = br#"{"message":"Object is not valid","details":[
            {"path":"/cpus","errors":["must be >= 0","x\u001b[2J"]},{"path":"/id","errors":["bad"]}]}"#;
        let err = parse_error_response(StatusCode::UNPROCESSABLE_ENTITY, body, None);
        assert_eq!(err.kind, Kind::Invalid);
        assert_eq!(
            err.to_string(),
            "error: Object is not valid\n  /cpus: must be >= 0\n  /cpus: x\\u{1b}[2J\n  /id: bad\n"
        );
    }

    #[test]
    fn prints_problem_codes() {
        let body = br#"{"type":"/v3/errors/E0142","title":"Invalid definition","status":422,"code":"E0142",
            "detail":"/cpus: must be >= 0; and 1 more","hint":"Send the request again.",
            "violations":[{"path":"/cpus","message":"must be >= 0"},{"path":"/id","message":"bad"}]}"#;
        let err = parse_error_response(StatusCode::UNPROCESSABLE_ENTITY, body, None);
        assert_eq!(err.kind, Kind::Invalid);
        assert_eq!(
            err.to_string(),
            "error E0142: Invalid definition\n  /cpus: must be >= 0\n  /id: bad\n  \
             more: `ekiden explain E0142`\n",
            "hints for API clients are omitted"
        );
        let body = br#"{"type":"/v3/errors/E0302","title":"Locked by another user","status":409,"code":"E0302",
            "detail":"'/web' is locked by anna","hint":"Ask the owner."}"#;
        assert_eq!(
            parse_error_response(StatusCode::CONFLICT, body, None).to_string(),
            "error E0302: '/web' is locked by anna\n  hint: Ask the owner.\n  more: `ekiden explain E0302`\n"
        );
    }

    #[test]
    fn maps_http_status_to_error_kind() {
        let kind = |status, retry_after| {
            parse_error_response(StatusCode::from_u16(status).unwrap(), b"<html>", retry_after).kind
        };
        assert_eq!([kind(401, None), kind(403, None)], [Kind::Denied; 2]);
        assert_eq!(kind(404, None), Kind::NotFound);
        assert_eq!(kind(409, None), Kind::Locked);
        assert_eq!(kind(422, None), Kind::Invalid);
        assert_eq!(kind(429, None), Kind::Temporary);
        assert_eq!(kind(503, Some("1")), Kind::Temporary);
        assert_eq!(kind(503, None), Kind::Unreachable);
        assert_eq!(kind(502, None), Kind::Unreachable);
        assert_eq!(kind(500, None), Kind::Unexpected);
    }
}
