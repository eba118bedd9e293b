//! The request pipeline: parse, route, handle locally or forward to the leader, and add Marathon's response headers.

mod queued_dispatch;

use crate::context::Api;
use crate::images::Unpinned;
use crate::login::LoginError;
use crate::route::Action;
use crate::route::Endpoint;
use crate::router::routes;
use crate::shared::wait_queue::WaitOptions;
use crate::transport::bodies::SHORT_BYTES_MAX;
use crate::transport::compress;
use crate::transport::connection::watch::Watch;
use crate::transport::connection::{ClientTransport, Peer};
use crate::transport::error::Error;
use crate::transport::host_cookies;
use crate::transport::origin;
use crate::transport::panics::{Panicked, contain_future};
use crate::transport::problem;
use crate::transport::proxy::{FORWARDED_FOR, FORWARDED_PROTO, ForwardedRequest, redirection};
use crate::transport::request::Params;
use crate::transport::request::is_v3;
use crate::transport::request::{Query, Request, check_content_type, segments};
use crate::transport::response::add_warnings;
use crate::transport::user;
use crate::transport::user::LoggedInUser;
use axum::Router;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use cluster::{Domain, Rejected};
use control::{Freshness, Leadership, SubmitError};
use futures::StreamExt;
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri, header};
use hyper::upgrade::OnUpgrade;
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use wire::parse::Warning;
use wire::shell::clip;
use wire::{time, v3};

/// Attempts to wait for a leader election: 2.5 s in total, as in Marathon.
const ELECTION_TRIES: u32 = 100;
const ELECTION_WAIT: Duration = Duration::from_millis(25);

/// How long a read is retried when the leader goes away.
const READ_RETRY_WINDOW: Duration = Duration::from_secs(5);

/// How often to check that a forwarded request's target still leads. A former leader must respond to a ping within the
/// timeout below.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(100);
const PING_TIMEOUT: Duration = Duration::from_millis(300);

/// Maximum length of a forwarded client address, enough for a few hops.
const CLIENT_BYTES_MAX: usize = 256;
/// Maximum length of a path in the audit log.
const PATH_BYTES_MAX: usize = 256;
/// Multiplier of the body size limit for requests with many apps.
const GROUP_FACTOR: usize = 4;

impl Api {
    /// Wraps the API in a [`Router`]. [`crate::server::serve`] does not need this.
    pub fn router(self) -> Router {
        let api = Arc::new(self);
        Router::new().fallback(move |request: http::Request<Body>| {
            let api = Arc::clone(&api);
            async move { api.handle(request).await }
        })
    }

    pub(crate) async fn handle(&self, request: http::Request<Body>) -> Response {
        let started = Instant::now();
        let _in_flight = self.metrics.track_request();
        let (mut parts, body) = request.into_parts();
        let api_host = self.requested_api_host(&parts.headers).await;
        // The server that forwards a request translates its cookies.
        let is_forwarded =
            parts.extensions.get::<Peer>().is_some_and(|peer| matches!(peer.transport, ClientTransport::Member(_)));
        let has_host_cookies = api_host.is_some() && !is_forwarded;
        if has_host_cookies {
            host_cookies::admit(&mut parts.headers);
        }
        let found = segments(parts.uri.path()).and_then(|it| routes::find(&parts.method, &it));
        let route = found.as_ref().map_or("unknown", |(route, _)| route.path);
        let is_own = is_v3(if found.is_ok() { route } else { parts.uri.path() });
        let refuse = |error: Error| if is_own { problem::respond(error) } else { error.into_response() };
        let method = parts.method.clone();
        let takes_gzip = method != Method::HEAD && compress::is_accepted(&parts.headers);
        let mut response = match found {
            Ok((route, params)) => {
                let peer = parts.extensions.get::<Peer>().copied();
                let (name, address) = client(peer, &parts.headers);
                let head = Head {
                    action: for_peer(route.action, peer, &parts.headers),
                    params,
                    method: parts.method,
                    uri: parts.uri,
                    peer: name,
                    address,
                    is_secure: is_secure(peer, &parts.headers),
                    connection: parts.extensions.get::<Watch>().cloned(),
                    upgrade: parts.extensions.remove::<OnUpgrade>(),
                    headers: parts.headers,
                };
                let result = contain_future(self.handle_routed(head, api_host, body)).await;
                result.unwrap_or(Err(Error::Panicked)).unwrap_or_else(refuse)
            }
            Err(error) => refuse(error),
        };
        if takes_gzip {
            response = Box::pin(compress::gzip(response)).await;
        }
        if has_host_cookies {
            host_cookies::restrict(response.headers_mut());
        }
        self.add_headers(response.headers_mut());
        self.metrics.observe(route, &method, response.status(), started.elapsed());
        response
    }

    /// Returns the API's host under the cluster's domain, if the request is for it.
    async fn requested_api_host(&self, headers: &HeaderMap) -> Option<String> {
        let host = host_cookies::requested_host(headers).filter(|host| host.starts_with(Domain::API_PREFIX))?;
        self.local_state().await.ok()?.is_api_host(&host).then_some(host)
    }

    async fn handle_routed(&self, head: Head, api_host: Option<String>, body: Body) -> Result<Response, Error> {
        let Head { action, params, method, uri, headers, peer, address, is_secure, connection, upgrade } = head;
        let endpoint = action.endpoint;
        self.config.allowed_hosts.check(
            &method,
            &uri,
            &headers,
            matches!(endpoint, Endpoint::Events | Endpoint::Stream) || endpoint.is_web_socket(),
            || self.control.others().into_iter().chain(api_host.clone()).collect(),
        )?;
        if !method.is_safe() {
            check_content_type(&headers)?;
        }
        let caller = match self.authorize(action.access, &headers, &peer).await {
            Ok(caller) => caller,
            Err(error) => {
                let user = match &error {
                    Error::Submit(SubmitError::Rejected(Rejected::Forbidden(it))) => Some(&*it.name),
                    _ => None,
                };
                self.record_audit(
                    AuditedRequest { method: &method, uri: &uri, peer: &peer, user },
                    error.status_and_body().0,
                );
                return Err(error);
            }
        };
        let part = self.scoped_to_caller(&caller);
        let api = part.as_ref().unwrap_or(self);
        let bytes_max = self.config.body_bytes_max * if has_large_body(endpoint) { GROUP_FACTOR } else { 1 };
        let (body, drawn) = self.bodies.read(&headers, body, bytes_max).await?.into_parts();
        let drawn = Arc::new(drawn);
        let query = Query::parse(uri.query().unwrap_or_default())?;
        // Waiting for a deployment is local, so that it survives leader changes.
        let is_local = match endpoint {
            Endpoint::DeploymentGet => query.first("wait").is_some(),
            // Ending an OIDC session revokes its token, which needs the leader.
            Endpoint::SessionEnd => !caller.is_oidc_session(),
            _ => is_local(endpoint),
        };
        let mut timeout = if method.is_safe() { None } else { WaitOptions::parse(&query)? };
        let lock_wait = |it: &Option<WaitOptions>| it.as_ref().map_or(Duration::ZERO, WaitOptions::remaining);
        let received_at = Instant::now();
        while !is_local && !self.is_leader().await {
            let (lock_wait, body) = (lock_wait(&timeout), body.clone());
            let upgrade = upgrade.clone().filter(|_| endpoint.is_web_socket());
            // Reads are safe to retry on the next leader.
            let repeats = method.is_safe() && upgrade.is_none() && received_at.elapsed() < READ_RETRY_WINDOW;
            let passed = ForwardedRequest {
                method: &method,
                uri: &uri,
                headers: &headers,
                peer: &peer,
                is_secure,
                body,
                lock_wait,
                upgrade,
            };
            match self.forward(endpoint, passed).await {
                Err(Error::LeaderGone(_)) if repeats => tokio::time::sleep(ELECTION_WAIT).await,
                result => return result,
            }
        }
        let unpinned = Unpinned::default();
        let request = Request {
            params,
            query,
            headers,
            body,
            peer,
            caller,
            address,
            received_at,
            is_secure,
            connection,
            upgrade,
            unpinned,
        };
        let request = Arc::new(request);
        if !has_custom_media_type(endpoint) && !request.accepts("application/json") {
            return Err(Error::NotAcceptable);
        }
        let mut result = api.dispatch_queued(action, &request, &drawn, timeout.as_mut()).await;
        if let Ok(response) = &mut result {
            append_warnings(response, &request.unpinned.take_warnings());
        }
        let is_recorded = is_audited(endpoint, &method) || login_user(&result).is_some();
        if is_recorded && !matches!(result, Err(Error::Submit(SubmitError::NotLeader { .. }))) {
            let status = result.as_ref().map_or_else(|it| it.status_and_body().0, Response::status);
            let requester = request.caller.principal.requester();
            let user = login_user(&result).or(Some(&*requester.name)).filter(|it| !it.is_empty());
            // Do not audit the frequent polls of a pending device login.
            if endpoint != Endpoint::LoginLook || status != StatusCode::ACCEPTED {
                self.record_audit(AuditedRequest { method: &method, uri: &uri, peer: &request.peer, user }, status);
            }
        }
        match result {
            // Leadership changed before anything was proposed, so forwarding is safe.
            Err(Error::Submit(SubmitError::NotLeader { .. })) if !self.control.leadership().leading => {
                let uri = timeout.as_ref().map_or(uri.clone(), |it| it.forwarded_uri(&uri));
                let (headers, peer, body, lock_wait) =
                    (&request.headers, &request.peer, request.body.clone(), lock_wait(&timeout));
                let upgrade = request.upgrade.clone().filter(|_| endpoint.is_web_socket());
                let passed =
                    ForwardedRequest { method: &method, uri: &uri, headers, peer, is_secure, body, lock_wait, upgrade };
                self.forward(endpoint, passed).await
            }
            Err(Error::Submit(SubmitError::Rejected(rejected))) => Err(self.explain_rejection(rejected).await),
            Ok(response) if is_stream(endpoint) => {
                let ends = self.until_unauthenticated(&request.caller);
                Ok(response.map(|it| Body::from_stream(it.into_data_stream().take_until(Box::pin(ends)))))
            }
            result => result,
        }
    }
}

/// Adds warnings to those that the response's header already has.
fn append_warnings(response: &mut Response, warnings: &[Warning]) {
    const HEADER: &str = "x-ekiden-warnings";
    if warnings.is_empty() {
        return;
    }
    let earlier = response.headers_mut().remove(HEADER);
    add_warnings(response, warnings);
    let both: Vec<&[u8]> = earlier.iter().chain(response.headers().get(HEADER)).map(HeaderValue::as_bytes).collect();
    if let Ok(joined) = HeaderValue::from_bytes(&both.join(&b"; "[..])) {
        response.headers_mut().insert(HEADER, joined);
    }
}

impl Api {
    /// Dispatches a request. Expensive ones run on a blocking thread, so that they do not delay others. `drawn` is the
    /// body's share of the memory budget.
    async fn dispatch<D: Send + Sync + 'static>(
        &self,
        action: Action,
        request: &Arc<Request>,
        drawn: &Arc<D>,
    ) -> Result<Response, Error> {
        if request.body.len() <= SHORT_BYTES_MAX && !is_expensive(action.endpoint) {
            return (action.handler)(self, request).await;
        }
        let permit = Arc::clone(&self.long_work).acquire_owned().await.map_err(|_| Error::Busy { what: "requests" })?;
        let (api, request, drawn) = (self.clone(), Arc::clone(request), Arc::clone(drawn));
        let runtime = Handle::current();
        let work = tokio::task::spawn_blocking(move || {
            let response = runtime.block_on(contain_future((action.handler)(&api, &request)));
            // Release the resources here, because the client may have disconnected.
            drop((request, drawn, permit));
            response
        });
        work.await.unwrap_or(Err(Panicked)).unwrap_or(Err(Error::Panicked))
    }

    /// Records a request and its status in the audit log.
    fn record_audit(&self, asked: AuditedRequest<'_>, status: StatusCode) {
        let Some(audit) = &self.audit else { return };
        let AuditedRequest { method, uri, peer, user } = asked;
        audit.record(v3::AuditEntry {
            at: time::print(self.control.now()),
            user: user.map(str::to_owned),
            address: peer.to_owned(),
            method: method.to_string(),
            path: clip(uri.path(), PATH_BYTES_MAX),
            status: status.as_u16(),
            member: self.control.leadership().this_http,
            omitted: None,
        });
    }

    /// Adds what the blocking deployments are waiting for to a lock conflict.
    async fn explain_rejection(&self, rejected: Rejected) -> Error {
        let Rejected::Locked { deployments } = &rejected else { return rejected.into() };
        let Ok(state) = self.control.view(Freshness::Local).await else { return rejected.into() };
        let now = self.control.moment();
        let deployments = deployments.iter().map(|it| render::locking_deployment(&state, *it, now)).collect();
        Error::Locked { message: rejected.to_string(), deployments }
    }

    /// Returns whether this server is the leader, waiting briefly for an election in progress.
    async fn is_leader(&self) -> bool {
        for _ in 0..ELECTION_TRIES {
            let Leadership { leading, leader_http, this_http } = self.control.leadership();
            if leading {
                return true;
            }
            if leader_http.is_some_and(|it| it != this_http) {
                return false;
            }
            tokio::time::sleep(ELECTION_WAIT).await;
        }
        false
    }

    async fn forward(&self, endpoint: Endpoint, request: ForwardedRequest<'_>) -> Result<Response, Error> {
        // Redirect event streams to the leader, but proxy them for browsers, which read only their own origin, and for
        // authenticated clients, which drop tokens on redirects to another host.
        let is_known = user::credentials(request.headers).is_some();
        let redirect = endpoint == Endpoint::Events && !is_known && !origin::is_from_browser(request.headers);
        let Leadership { leader_http, this_http, .. } = self.control.leadership();
        let leader = leader_http.filter(|it| *it != this_http).ok_or(Error::NoLeader)?;
        if redirect {
            let target = request.uri.path_and_query().map_or("/", |it| it.as_str());
            return Ok(redirection(&format!("{}{target}", self.url_of(&leader))));
        }
        let shutdown = self.shutdown.clone();
        let response = tokio::select! {
            result = Box::pin(self.proxy.forward(&this_http, &leader, request, shutdown)) => result?,
            () = self.wait_for_leader_failure(&leader) => {
                return Err(Error::LeaderGone("The leader stopped responding. Check whether the change was applied before retrying."));
            }
        };
        Ok(if is_stream(endpoint) { response.map(|it| self.until_shutdown(it)) } else { response })
    }

    /// Waits until `leader` has lost leadership and does not respond to pings. A leader that only stepped down still
    /// completes its requests; a frozen or partitioned one never does.
    async fn wait_for_leader_failure(&self, leader: &str) {
        let no_headers = HeaderMap::new();
        loop {
            tokio::time::sleep(LEADER_CHECK_INTERVAL).await;
            if self.control.leadership().leader_http.as_deref() != Some(leader) {
                let output = tokio::time::timeout(PING_TIMEOUT, self.proxy.query(leader, "/ping", &no_headers)).await;
                if !matches!(output, Ok(Ok(_))) {
                    return;
                }
            }
        }
    }

    /// Ends a stream at shutdown, which it would otherwise block.
    fn until_shutdown(&self, body: Body) -> Body {
        Body::from_stream(body.into_data_stream().take_until(self.shutdown.clone().cancelled_owned()))
    }

    /// Adds the standard response headers, keeping any that the leader set.
    fn add_headers(&self, headers: &mut HeaderMap) {
        headers.reserve(DEFAULT_HEADERS.len() + 1);
        // Do not override a response's own cache policy.
        let keeps = headers.contains_key(header::CACHE_CONTROL);
        for (name, value) in
            DEFAULT_HEADERS.iter().filter(|it| !keeps || !matches!(it.0.as_str(), "pragma" | "expires"))
        {
            headers.entry(name).or_insert_with(|| value.clone());
        }
        if let Some(leader) = self.control.leadership().leader_http
            && let Ok(leader) = HeaderValue::from_str(&self.url_of(&leader))
        {
            headers.entry(&*LEADER_HEADER).or_insert(leader);
        }
    }
}

/// Headers sent with every response.
static DEFAULT_HEADERS: LazyLock<[(HeaderName, HeaderValue); 7]> = LazyLock::new(|| {
    [
        // Prevent other sites from embedding responses.
        ("cross-origin-resource-policy", "same-origin"),
        ("cache-control", "no-cache, no-store, must-revalidate"),
        ("pragma", "no-cache"),
        ("expires", "0"),
        ("x-frame-options", "DENY"),
        ("x-xss-protection", "1; mode=block"),
        ("x-content-type-options", "nosniff"),
    ]
    .map(|(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value)))
});

/// Header with the leader's URL.
static LEADER_HEADER: LazyLock<HeaderName> = LazyLock::new(|| HeaderName::from_static("x-marathon-leader"));

/// The parts of a request that are audited.
#[derive(Clone, Copy)]
struct AuditedRequest<'a> {
    method: &'a Method,
    uri: &'a Uri,
    peer: &'a str,
    /// `None` for an unauthenticated client.
    user: Option<&'a str>,
}

/// A request without its body.
struct Head {
    action: Action,
    params: Params,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    peer: String,
    address: Option<IpAddr>,
    is_secure: bool,
    connection: Option<Watch>,
    upgrade: Option<OnUpgrade>,
}

/// Returns whether a request is audited: writes, exec sessions and snapshot downloads.
fn is_audited(endpoint: Endpoint, method: &Method) -> bool {
    let is_question = is_conversion(endpoint)
        || matches!(
            endpoint,
            Endpoint::LoginBegin
                | Endpoint::LoginOfDevice
                | Endpoint::Plan
                | Endpoint::ApplyPlan
                | Endpoint::RollbackPlan
        );
    endpoint.is_web_socket() || endpoint == Endpoint::SnapshotGet || (!method.is_safe() && !is_question)
}

/// Returns the user of a successful or denied login.
fn login_user(response: &Result<Response, Error>) -> Option<&str> {
    match response {
        Ok(response) => response.extensions().get().map(|LoggedInUser(name)| name.as_str()),
        Err(Error::Login(LoginError::NoRole { name, .. })) => Some(name),
        Err(_) => None,
    }
}

/// Lets another server, which its certificate has authenticated, read this one's status without a token. That does not
/// extend to the requests that it forwards.
fn for_peer(action: Action, peer: Option<Peer>, headers: &HeaderMap) -> Action {
    let is_status_query = action.endpoint == Endpoint::MemberList
        && peer.is_some_and(|peer| matches!(peer.transport, ClientTransport::Member(_)))
        && !headers.contains_key(FORWARDED_FOR);
    if is_status_query { Action { access: crate::route::Access::Public, ..action } } else { action }
}

/// Returns a description of the client and its address. `X-Forwarded-For` is trusted only from other servers.
fn client(peer: Option<Peer>, headers: &HeaderMap) -> (String, Option<IpAddr>) {
    let Some(Peer { address, transport }) = peer else { return ("unknown".to_owned(), None) };
    let address = address.ip().to_canonical();
    let ClientTransport::Member(member) = transport else { return (address.to_string(), Some(address)) };
    let client = headers.get(FORWARDED_FOR).and_then(|it| it.to_str().ok()).unwrap_or_default();
    let client = clip(client.split(',').next().unwrap_or_default().trim(), CLIENT_BYTES_MAX);
    // The request may have passed through several servers.
    let of_client = client.split(' ').next().and_then(|it| it.parse().ok());
    (format!("{client} via server {member}"), of_client.or(Some(address)))
}

/// Returns whether the client used TLS, directly or through a reverse proxy according to its headers. The result
/// affects only this client's response.
fn is_secure(peer: Option<Peer>, headers: &HeaderMap) -> bool {
    let says = |name: HeaderName, word: &str| {
        headers.get(name).is_some_and(|it| it.as_bytes().to_ascii_lowercase().starts_with(word.as_bytes()))
    };
    peer.is_some_and(|it| it.transport == ClientTransport::Tls)
        || says(FORWARDED_PROTO, "https")
        || says(header::ORIGIN, "https:")
}

/// Returns whether any server handles the endpoint without forwarding it.
fn is_local(endpoint: Endpoint) -> bool {
    is_conversion(endpoint)
        || matches!(
            endpoint,
            Endpoint::Audit
                | Endpoint::DeploymentEvents
                | Endpoint::ErrorPage
                | Endpoint::Happenings
                | Endpoint::Help
                | Endpoint::LoggingGet
                | Endpoint::LoggingSet
                | Endpoint::LoginReturn
                | Endpoint::LoginToRoute
                | Endpoint::MemberList
                | Endpoint::Metrics
                | Endpoint::MetricsText
                | Endpoint::OpenApi
                | Endpoint::ProblemRunbook
                | Endpoint::Ping
                | Endpoint::Ready
                | Endpoint::Root
                | Endpoint::SchemaApp
                | Endpoint::SchemaAppFile
                | Endpoint::SchemaGroup
                | Endpoint::SessionBegin
                | Endpoint::SessionGet
                | Endpoint::SnapshotGet
                | Endpoint::Stream
                | Endpoint::UiAsset
                | Endpoint::UiPage
        )
}

/// Returns whether the endpoint only converts its body.
const fn is_conversion(endpoint: Endpoint) -> bool {
    matches!(
        endpoint,
        Endpoint::ConvertAppFile
            | Endpoint::ConvertCommand
            | Endpoint::ConvertCompose
            | Endpoint::ConvertDefinition
            | Endpoint::ConvertRelease
    )
}

/// Returns whether the response is an unbounded stream.
const fn is_stream(endpoint: Endpoint) -> bool {
    matches!(endpoint, Endpoint::DeploymentEvents | Endpoint::Events | Endpoint::Logs | Endpoint::Stream)
}

/// Returns whether the endpoint is CPU-intensive, because it runs a dry run, scans history or converts a file.
fn is_expensive(endpoint: Endpoint) -> bool {
    is_conversion(endpoint)
        || matches!(
            endpoint,
            Endpoint::AppExplain
                | Endpoint::ApplyPlan
                | Endpoint::Drift
                | Endpoint::Happenings
                | Endpoint::ConsolidationPlan
                | Endpoint::NodeDrain
                | Endpoint::OrphanAdopt
                | Endpoint::OrphanAdoptPlan
                | Endpoint::Plan
                | Endpoint::RebalancePlan
                | Endpoint::RollbackPlan
        )
}

/// Whether the body may hold the definitions of many apps.
fn has_large_body(endpoint: Endpoint) -> bool {
    matches!(
        endpoint,
        Endpoint::AppPutMany
            | Endpoint::AppPatchMany
            | Endpoint::Apply
            | Endpoint::ApplyPlan
            | Endpoint::Deploy
            | Endpoint::GroupCreate
            | Endpoint::GroupPut
            | Endpoint::Plan
    )
}

/// Returns whether the response may be something other than JSON.
fn has_custom_media_type(endpoint: Endpoint) -> bool {
    matches!(
        endpoint,
        Endpoint::Ping
            | Endpoint::DeploymentEvents
            | Endpoint::ErrorPage
            | Endpoint::ProblemRunbook
            | Endpoint::Metrics
            | Endpoint::MetricsText
            | Endpoint::Events
            | Endpoint::Happenings
            | Endpoint::LoginReturn
            | Endpoint::LoginToRoute
            | Endpoint::Logs
            | Endpoint::Stream
            | Endpoint::Help
            | Endpoint::Root
            | Endpoint::SnapshotGet
            | Endpoint::UiAsset
            | Endpoint::UiPage
            | Endpoint::TaskList
            | Endpoint::AppTaskList
            | Endpoint::AppTaskListBelow
    )
}
