//! The way of every request: taken apart, routed, done here or passed on to the leader, and answered with the headers
//! that Marathon's clients know.

mod turns;

use crate::context::Api;
use crate::images::Unpinned;
use crate::login::Fault;
use crate::router::dispatch::dispatch;
use crate::router::routes::{self, Endpoint, Params};
use crate::shared::line::Patience;
use crate::transport::bodies::SHORT_BYTES_MAX;
use crate::transport::compress;
use crate::transport::connection::watch::Watch;
use crate::transport::connection::{Peer, Speaks};
use crate::transport::error::Error;
use crate::transport::handlers::add_warnings;
use crate::transport::origin;
use crate::transport::panics::{Panicked, contain_all};
use crate::transport::problem;
use crate::transport::proxy::{FORWARDED_FOR, FORWARDED_PROTO, Passed, redirection};
use crate::transport::request::{Query, Request, check_type, segments};
use crate::transport::user;
use crate::transport::user::Known;
use axum::Router;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use cluster::Rejected;
use control::{ControlPlane, Freshness, Leadership, SubmitError};
use futures::StreamExt;
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri, header};
use hyper::upgrade::OnUpgrade;
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use wire::from_wire::Warning;
use wire::words::clip;
use wire::{time, to_wire, v3};

/// How often, and how long each time, it is waited for an election: 2.5 s in all, as Marathon does.
const ELECTION_TRIES: u32 = 100;
const ELECTION_WAIT: Duration = Duration::from_millis(25);

/// For so long a request that changes nothing is passed on again when its leader goes away.
const LEADER_CHANGES_WITHIN: Duration = Duration::from_secs(5);

/// So often it is looked whether the leader that was asked still leads, and so soon one that does not must give a sign.
const LOOKS_EVERY: Duration = Duration::from_millis(100);
const SPEAKS_WITHIN: Duration = Duration::from_millis(300);

/// What a member says of a client is no longer: a few addresses.
const CLIENT_BYTES_MAX: usize = 256;
/// Of a path is written down so much.
const PATH_BYTES_MAX: usize = 256;
/// A body with many apps may be so many times as long as others.
const GROUP_FACTOR: usize = 4;

impl Api {
    /// The routes as others' services are; [`crate::server::serve`] needs it not.
    pub fn router(self) -> Router {
        let api = Arc::new(self);
        Router::new().fallback(move |request: http::Request<Body>| {
            let api = Arc::clone(&api);
            async move { api.handle(request).await }
        })
    }

    pub(crate) async fn handle(&self, request: http::Request<Body>) -> Response {
        let started = Instant::now();
        let _in_flight = self.metrics.begin();
        let (mut parts, body) = request.into_parts();
        let found = segments(parts.uri.path()).and_then(|it| routes::find(&parts.method, &it));
        let route = found.as_ref().map_or("unknown", |(route, _)| route.path);
        let is_own = routes::is_own(if found.is_ok() { route } else { parts.uri.path() });
        let refuse = |error: Error| if is_own { problem::respond(error) } else { error.into_response() };
        let method = parts.method.clone();
        let takes_gzip = method != Method::HEAD && compress::is_accepted(&parts.headers);
        let mut response = match found {
            Ok((route, params)) => {
                let peer = parts.extensions.get::<Peer>().copied();
                let (name, address) = client(peer, &parts.headers);
                let head = Head {
                    endpoint: route.endpoint,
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
                let answer = contain_all(self.answer(head, body)).await;
                answer.unwrap_or(Err(Error::Panicked)).unwrap_or_else(refuse)
            }
            Err(error) => refuse(error),
        };
        if takes_gzip {
            response = Box::pin(compress::gzip(response)).await;
        }
        self.add_headers(response.headers_mut());
        self.metrics.observe(route, &method, response.status(), started.elapsed());
        response
    }

    async fn answer(&self, head: Head, body: Body) -> Result<Response, Error> {
        let Head { endpoint, params, method, uri, headers, peer, address, is_secure, connection, upgrade } = head;
        self.config.hosts.check(
            &method,
            &uri,
            &headers,
            matches!(endpoint, Endpoint::Events | Endpoint::InstanceExec | Endpoint::Stream),
            || self.control.others(),
        )?;
        if !method.is_safe() {
            check_type(&headers)?;
        }
        let visitor = match self.admit(endpoint, &headers, &peer).await {
            Ok(visitor) => visitor,
            Err(error) => {
                let user = match &error {
                    Error::Submit(SubmitError::Rejected(Rejected::Forbidden(it))) => Some(&*it.name),
                    _ => None,
                };
                self.note(Asked { method: &method, uri: &uri, peer: &peer, user }, error.answer().0);
                return Err(error);
            }
        };
        let part = self.seen_by(&visitor);
        let api = part.as_ref().unwrap_or(self);
        let bytes_max = self.config.body_bytes_max * if has_long_body(endpoint) { GROUP_FACTOR } else { 1 };
        let (body, drawn) = self.bodies.read(&headers, body, bytes_max).await?.into_parts();
        let drawn = Arc::new(drawn);
        let query = Query::parse(uri.query().unwrap_or_default())?;
        // Whoever waits for a deployment waits here, whoever leads meanwhile.
        let is_local = match endpoint {
            Endpoint::DeploymentGet => query.first("wait").is_some(),
            // What the cluster keeps of a login ends with it.
            Endpoint::SessionEnd => !visitor.has_logged_in(),
            _ => is_local(endpoint),
        };
        let mut patience = if method.is_safe() { None } else { Patience::read(&query)? };
        let waits = |it: &Option<Patience>| it.as_ref().map_or(Duration::ZERO, Patience::left);
        let begun = Instant::now();
        while !is_local && !self.leads().await {
            let (waits, body) = (waits(&patience), body.clone());
            let upgrade = upgrade.clone().filter(|_| endpoint == Endpoint::InstanceExec);
            // Who only looks may look again: there is another leader soon.
            let repeats = method.is_safe() && upgrade.is_none() && begun.elapsed() < LEADER_CHANGES_WITHIN;
            let passed =
                Passed { method: &method, uri: &uri, headers: &headers, peer: &peer, is_secure, body, waits, upgrade };
            match self.pass_on(endpoint, passed).await {
                Err(Error::LeaderGone(_)) if repeats => tokio::time::sleep(ELECTION_WAIT).await,
                answer => return answer,
            }
        }
        let unpinned = Unpinned::default();
        let request = Request {
            params,
            query,
            headers,
            body,
            peer,
            visitor,
            address,
            begun,
            is_secure,
            connection,
            upgrade,
            unpinned,
        };
        let request = Arc::new(request);
        if !has_own_type(endpoint) && !request.accepts("application/json") {
            return Err(Error::NotAcceptable);
        }
        let mut answer = api.dispatch_in_turn(endpoint, &request, &drawn, patience.as_mut()).await;
        if let Ok(response) = &mut answer {
            append_warnings(response, &request.unpinned.take_warnings());
        }
        if is_audited(endpoint, &method) && !matches!(answer, Err(Error::Submit(SubmitError::NotLeader { .. }))) {
            let status = answer.as_ref().map_or_else(|it| it.answer().0, Response::status);
            let asker = request.visitor.principal.asker();
            let user = known(&answer).or(Some(&*asker.name)).filter(|it| !it.is_empty());
            // A device that waits for its person asks every few seconds.
            if endpoint != Endpoint::LoginLook || status != StatusCode::ACCEPTED {
                self.note(Asked { method: &method, uri: &uri, peer: &request.peer, user }, status);
            }
        }
        match answer {
            // Leadership went elsewhere meanwhile, and nothing was proposed here.
            Err(Error::Submit(SubmitError::NotLeader { .. })) if !self.control.leadership().leading => {
                let uri = patience.as_ref().map_or(uri.clone(), |it| it.onward(&uri));
                let (headers, peer, body, waits) =
                    (&request.headers, &request.peer, request.body.clone(), waits(&patience));
                let upgrade = request.upgrade.clone().filter(|_| endpoint == Endpoint::InstanceExec);
                let passed = Passed { method: &method, uri: &uri, headers, peer, is_secure, body, waits, upgrade };
                self.pass_on(endpoint, passed).await
            }
            Err(Error::Submit(SubmitError::Rejected(rejected))) => Err(self.explain(rejected).await),
            Ok(answer) if is_stream(endpoint) => {
                let ends = self.until_unknown(&request.visitor);
                Ok(answer.map(|it| Body::from_stream(it.into_data_stream().take_until(Box::pin(ends)))))
            }
            answer => answer,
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
    /// Does what is asked for; what is long on a thread of its own, so that the others are answered meanwhile.
    /// `drawn` is the body's part of the budget.
    async fn dispatch<D: Send + Sync + 'static>(
        &self,
        endpoint: Endpoint,
        request: &Arc<Request>,
        drawn: &Arc<D>,
    ) -> Result<Response, Error> {
        if request.body.len() <= SHORT_BYTES_MAX && !is_long_work(endpoint) {
            // On the heap, as what is rarely done below: to move the future of every request costs what its largest has.
            return Box::pin(dispatch(self, endpoint, request)).await;
        }
        let permit = Arc::clone(&self.long_work).acquire_owned().await.map_err(|_| Error::Busy { what: "requests" })?;
        let (api, request, drawn) = (self.clone(), Arc::clone(request), Arc::clone(drawn));
        let runtime = Handle::current();
        let work = tokio::task::spawn_blocking(move || {
            let answer = runtime.block_on(contain_all(dispatch(&api, endpoint, &request)));
            // The client may be gone; what is held for it is given back here.
            drop((request, drawn, permit));
            answer
        });
        work.await.unwrap_or(Err(Panicked)).unwrap_or(Err(Error::Panicked))
    }

    /// Has written down who asked for what, and what came of it.
    fn note(&self, asked: Asked<'_>, status: StatusCode) {
        let Some(audit) = &self.audit else { return };
        let Asked { method, uri, peer, user } = asked;
        audit.note(v3::AuditEntry {
            at: time::print(self.control.now()),
            user: user.map(str::to_owned),
            address: peer.to_owned(),
            method: method.to_string(),
            path: clip(uri.path(), PATH_BYTES_MAX),
            status: status.as_u16(),
            member: self.control.leadership().this_http,
            left_out: None,
        });
    }

    /// Says of deployments that hold an app what they wait for.
    async fn explain(&self, rejected: Rejected) -> Error {
        let Rejected::Locked { deployments } = &rejected else { return rejected.into() };
        let Ok(state) = self.control.view(Freshness::Local).await else { return rejected.into() };
        let now = self.control.moment();
        let deployments = deployments.iter().map(|it| to_wire::locking_deployment(&state, *it, now)).collect();
        Error::Locked { message: rejected.to_string(), deployments }
    }

    /// Whether this member leads. While nobody does, or this one is about to, it is waited for the outcome.
    async fn leads(&self) -> bool {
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

    async fn pass_on(&self, endpoint: Endpoint, request: Passed<'_>) -> Result<Response, Error> {
        // A page reads its own origin alone: to it the stream is passed on, others are sent to where it comes from.
        // Clients take no token along to another host.
        let is_known = user::credentials(request.headers).is_some();
        let redirect = endpoint == Endpoint::Events && !is_known && !origin::is_of_page(request.headers);
        let Leadership { leader_http, this_http, .. } = self.control.leadership();
        let leader = leader_http.filter(|it| *it != this_http).ok_or(Error::NoLeader)?;
        if redirect {
            let target = request.uri.path_and_query().map_or("/", |it| it.as_str());
            return Ok(redirection(&format!("{}{target}", self.url_of(&leader))));
        }
        let shutdown = self.shutdown.clone();
        let answer = tokio::select! {
            answer = Box::pin(self.proxy.pass_on(&this_http, &leader, request, shutdown)) => answer?,
            () = self.until_fallen(&leader) => {
                return Err(Error::LeaderGone("The leader fell silent: look before repeating a change."));
            }
        };
        Ok(if is_stream(endpoint) { answer.map(|it| self.until_shutdown(it)) } else { answer })
    }

    /// Waits until a leader leads no more and says nothing either: no answer comes from a machine that stands still or is
    /// cut off. One that has only handed its office over still answers what it was asked.
    async fn until_fallen(&self, leader: &str) {
        let nobody = HeaderMap::new();
        loop {
            tokio::time::sleep(LOOKS_EVERY).await;
            if self.control.leadership().leader_http.as_deref() != Some(leader) {
                let said = tokio::time::timeout(SPEAKS_WITHIN, self.proxy.ask(leader, "/ping", &nobody)).await;
                if !matches!(said, Ok(Ok(_))) {
                    return;
                }
            }
        }
    }

    /// A stream that would not end by itself, and would hold up this member's own end.
    fn until_shutdown(&self, body: Body) -> Body {
        Body::from_stream(body.into_data_stream().take_until(self.shutdown.clone().cancelled_owned()))
    }

    /// The headers of every answer. One that came from the leader keeps the leader's.
    fn add_headers(&self, headers: &mut HeaderMap) {
        headers.reserve(FIXED.len() + 1);
        // What says itself how long it may be kept is not said to be old at once.
        let keeps = headers.contains_key(header::CACHE_CONTROL);
        for (name, value) in FIXED.iter().filter(|it| !keeps || !matches!(it.0.as_str(), "pragma" | "expires")) {
            headers.entry(name).or_insert_with(|| value.clone());
        }
        if let Some(leader) = self.control.leadership().leader_http
            && let Ok(leader) = HeaderValue::from_str(&self.url_of(&leader))
        {
            headers.entry(&*LEADER).or_insert(leader);
        }
    }
}

/// What every answer says, whatever it is.
static FIXED: LazyLock<[(HeaderName, HeaderValue); 7]> = LazyLock::new(|| {
    [
        // Nothing of it is part of others' pages.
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

/// Says who leads.
static LEADER: LazyLock<HeaderName> = LazyLock::new(|| HeaderName::from_static("x-marathon-leader"));

/// What is written down of a request.
#[derive(Clone, Copy)]
struct Asked<'a> {
    method: &'a Method,
    uri: &'a Uri,
    peer: &'a str,
    /// Absent where it is a stranger.
    user: Option<&'a str>,
}

/// A request without its body.
struct Head {
    endpoint: Endpoint,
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

/// Whether it is written down who asked: for what changes something, and for what takes everything away.
fn is_audited(endpoint: Endpoint, method: &Method) -> bool {
    let is_question = matches!(endpoint, Endpoint::LoginBegin | Endpoint::LoginOfDevice | Endpoint::Plan);
    matches!(endpoint, Endpoint::InstanceExec | Endpoint::SnapshotGet) || (!method.is_safe() && !is_question)
}

/// Who it turned out to be that has logged in, or may not.
fn known(answer: &Result<Response, Error>) -> Option<&str> {
    match answer {
        Ok(answer) => answer.extensions().get().map(|Known(name)| name.as_str()),
        Err(Error::Login(Fault::NoRole { name, .. })) => Some(name),
        Err(_) => None,
    }
}

/// Where a request came from, for people, and the client's address. What a member says of whom it asks for is believed, and
/// nobody else's word.
fn client(peer: Option<Peer>, headers: &HeaderMap) -> (String, Option<IpAddr>) {
    let Some(Peer { address, speaks }) = peer else { return ("unknown".to_owned(), None) };
    let address = address.ip().to_canonical();
    let Speaks::Member(member) = speaks else { return (address.to_string(), Some(address)) };
    let client = headers.get(FORWARDED_FOR).and_then(|it| it.to_str().ok()).unwrap_or_default();
    let client = clip(client.split(',').next().unwrap_or_default().trim(), CLIENT_BYTES_MAX);
    // It may have come through more than one.
    let of_client = client.split(' ').next().and_then(|it| it.parse().ok());
    (format!("{client} via member {member}"), of_client.or(Some(address)))
}

/// Whether a client's words were encrypted on their way here; where something stands between that speaks TLS for this
/// server, that or the client's page says so. It counts for nothing but the client's own answer.
fn is_secure(peer: Option<Peer>, headers: &HeaderMap) -> bool {
    let says = |name: HeaderName, word: &str| {
        headers.get(name).is_some_and(|it| it.as_bytes().to_ascii_lowercase().starts_with(word.as_bytes()))
    };
    peer.is_some_and(|it| it.speaks == Speaks::Tls) || says(FORWARDED_PROTO, "https") || says(header::ORIGIN, "https:")
}

/// Whether every member answers by itself: what is asked of each one.
fn is_local(endpoint: Endpoint) -> bool {
    matches!(
        endpoint,
        Endpoint::Audit
            | Endpoint::DeploymentEvents
            | Endpoint::ErrorPage
            | Endpoint::Happenings
            | Endpoint::Help
            | Endpoint::LoggingGet
            | Endpoint::LoggingSet
            | Endpoint::MemberList
            | Endpoint::Metrics
            | Endpoint::MetricsText
            | Endpoint::OpenApi
            | Endpoint::Ping
            | Endpoint::Ready
            | Endpoint::Root
            | Endpoint::SchemaApp
            | Endpoint::SchemaGroup
            | Endpoint::SessionBegin
            | Endpoint::SessionGet
            | Endpoint::SnapshotGet
            | Endpoint::Stream
            | Endpoint::UiAsset
            | Endpoint::UiPage
    )
}

/// Whether the answer may go on for as long as somebody reads it.
const fn is_stream(endpoint: Endpoint) -> bool {
    matches!(endpoint, Endpoint::DeploymentEvents | Endpoint::Events | Endpoint::Logs | Endpoint::Stream)
}

/// Whether it may take long to find the answer: by trying, or in all that is remembered.
fn is_long_work(endpoint: Endpoint) -> bool {
    matches!(
        endpoint,
        Endpoint::AppExplain
            | Endpoint::Happenings
            | Endpoint::NodeDrain
            | Endpoint::OrphanAdopt
            | Endpoint::OrphanAdoptPlan
            | Endpoint::Plan
            | Endpoint::RebalancePlan
    )
}

/// Whether the body may hold the definitions of many apps.
fn has_long_body(endpoint: Endpoint) -> bool {
    matches!(
        endpoint,
        Endpoint::AppPutMany
            | Endpoint::AppPatchMany
            | Endpoint::Deploy
            | Endpoint::GroupCreate
            | Endpoint::GroupPut
            | Endpoint::Plan
    )
}

/// Whether the answer is, or may be, something else than JSON.
fn has_own_type(endpoint: Endpoint) -> bool {
    matches!(
        endpoint,
        Endpoint::Ping
            | Endpoint::DeploymentEvents
            | Endpoint::ErrorPage
            | Endpoint::Metrics
            | Endpoint::MetricsText
            | Endpoint::Events
            | Endpoint::Happenings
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
