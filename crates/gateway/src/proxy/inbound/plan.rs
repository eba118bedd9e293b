//! Decides what happens to a request, and prepares its head for the app.

use super::client::{Client, Origin};
use super::local::LocalResponse;
use super::passthrough;
use super::record::log_entry;
use super::response::Active;
use crate::proxy::balance::App;
use crate::proxy::call::{Call, Caller, Failure, Hop, Port};
use crate::proxy::headers::{self, FORWARDED_PREFIX, Host, INTERNAL, REQUEST_ID, Remote};
use crate::proxy::http1::Malformed;
use crate::proxy::metrics::Rejection;
use crate::proxy::options::Context;
use crate::proxy::outbound::pool::PrivatePool;
use crate::proxy::router::Miss;
use crate::proxy::view::{Target, View};
use http::request::Parts;
use http::{HeaderValue, Method, StatusCode, Version};
use http_client::addresses::is_private;
use model::gateway::{Challenge, HttpRoute, Route};
use std::rc::Rc;
use std::sync::Arc;

const CHALLENGE_PATH: &str = "/.well-known/acme-challenge/";

/// A request that goes to an app.
pub(super) struct Plan {
    pub(super) target: Arc<Target>,
    pub(super) call: Call,
    pub(super) is_upgrade: bool,
    pub(super) is_https: bool,
    pub(super) private: Option<Rc<PrivatePool>>,
}

/// Routes a request and rewrites its head. Also gives it an ID, if its connection is public.
///
/// If the route has options, `context` describes the request for them.
pub(super) fn plan(
    client: &Client,
    head: &mut Parts,
    active: &mut Active,
    context: &mut Option<Box<Context>>,
) -> Result<Plan, LocalResponse> {
    let (shared, record) = (&client.worker.shared, &mut active.record);
    let is_url_valid = client.paths.as_ref().is_none_or(|it| it.restore(&mut head.uri));
    let is_too_large = head.version == Version::HTTP_2
        && !matches!(client.origin, Origin::Peer { .. })
        && headers::http2_size(head) > shared.config.limits.max_header_bytes;
    let host = headers::normalize(head);
    let upgrade = headers::requested_upgrade(&head.headers).filter(|_| head.version == Version::HTTP_11);
    let (call, remote) = match &client.origin {
        Origin::Public { remote, .. } => (None, Some(remote)),
        Origin::Service { .. } => (None, None),
        Origin::Peer { .. } => (head.headers.remove(&INTERNAL), None),
    };
    let untrusted_proxy = remote.filter(|remote| !remote.is_trusted && headers::names_client(&head.headers));
    let found = headers::clean(&mut head.headers, remote.is_none_or(|it| it.is_trusted));
    active.expects_continue = found.has_expectation;
    if let Some(remote) = remote {
        if remote.is_trusted {
            headers::remove_forwarding_lookalikes(&mut head.headers);
        }
        head.headers.reserve(6);
        head.headers.entry(&REQUEST_ID).or_insert_with(headers::new_request_id);
        if shared.logger.is_some() {
            record.entry = Some(log_entry(head, remote.client(&head.headers, &shared.config.trusted_proxies)));
        }
    }

    if is_too_large {
        let status = StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE;
        return Err(LocalResponse::Reject(Rejection::BadRequest, status, headers::TOO_LARGE));
    }
    if !is_url_valid {
        return Err(bad_request(Malformed::Url.describe().1));
    }
    let value = host.map_err(bad_request)?;
    let host = Host::parse(&value).ok_or_else(|| bad_request("the Host header is malformed"))?;
    if head.method == Method::CONNECT || found.has_unknown_coding {
        let reason = "the gateway supports neither CONNECT nor transfer codings other than chunked";
        return Err(LocalResponse::Reject(Rejection::BadRequest, StatusCode::NOT_IMPLEMENTED, reason));
    }
    let path = match head.uri.path() {
        "*" if head.method == Method::OPTIONS => "/",
        path if path.starts_with('/') => path,
        _ => return Err(bad_request("the request target must be a path")),
    };
    let view = shared.view.load();
    let mut plan = match &client.origin {
        Origin::Public { remote, port } => {
            let target = find_route(&view, &host, path, *port)?;
            record.set_target(target);
            if let Some(options) = &target.options {
                *context = Some(Context::new(options, remote, &host, head, &shared.config.trusted_proxies));
                // A public address in an allow list is more likely an office's own proxy than a load balancer.
                if untrusted_proxy.is_some_and(|proxy| is_private(proxy.ip) && options.lists(proxy.ip)) {
                    shared.untrusted_proxy.raise(|| untrusted_proxy_problem(target, remote));
                }
            }
            if let Some(identity) = &target.identity {
                identity.strip(&mut head.headers, &active.upload);
            }
            public(client, remote, target, head, &value, &host)?
        }
        Origin::Service { caller, target, port, .. } => {
            let target = view.service(target.as_str()).ok_or(LocalResponse::Fail(Failure::NoInstance))?;
            let call = first_call(target.app.port(*port), Caller::Service(caller.clone()));
            authorize(&view, &call, &target.app)?;
            record.set_target(target);
            Plan::new(target, call)
        }
        Origin::Peer { agent, since } => {
            let call = call.as_ref().and_then(Call::decode).filter(|_| view.trusts(*agent, *since));
            let (app, call) = call.ok_or(LocalResponse::Fail(Failure::Unreachable))?;
            let target = view.service(app).ok_or(LocalResponse::Fail(Failure::NoInstance))?;
            authorize(&view, &call, &target.app)?;
            Plan::new(target, call)
        }
    };
    plan.call.is_probe = plan.target.app.sleep.as_ref().is_some_and(|it| it.is_probe(head));
    if let Some(protocol) = upgrade {
        headers::set_upgrade(&mut head.headers, protocol);
        plan.is_upgrade = true;
    }
    if let Some(private) = client.private_pool(found.has_connection_login) {
        plan.call.prefer = private.instance_of(&plan.target.app).or(plan.call.prefer);
        plan.private = Some(private);
    }
    Ok(plan)
}

impl Plan {
    fn new(target: &Arc<Target>, call: Call) -> Self {
        Self { target: Arc::clone(target), call, is_upgrade: false, is_https: false, private: None }
    }

    pub(super) fn sticky_route(&self) -> Option<&HttpRoute> {
        match &self.target.route {
            Some(Route::Http(route)) if route.sticky => Some(route),
            _ => None,
        }
    }
}

/// Returns an HTTP call from a client of this gateway.
pub(super) const fn first_call(port: Port, caller: Caller) -> Call {
    Call { port, caller, prefer: None, hop: Hop::First, is_tcp: false, is_probe: false }
}

fn find_route<'a>(
    view: &'a View,
    host: &Host<'_>,
    path: &str,
    port: Option<u16>,
) -> Result<&'a Arc<Target>, LocalResponse> {
    let not_found = |reason| LocalResponse::Reject(Rejection::NoRoute, StatusCode::NOT_FOUND, reason);
    if let Some(port) = port {
        return view.ports.get(&port).ok_or_else(|| not_found("no app has a route for this port"));
    }
    if let Some(requested) = path.strip_prefix(CHALLENGE_PATH)
        && let Some(Challenge::Http { token, response }) = view.table.challenges.get(&*host.name)
        && token == requested
    {
        return Err(LocalResponse::Challenge(response.clone()));
    }
    view.route(&host.name, path).map_err(|miss| match miss {
        Miss::NotFound => not_found("no app has a route for this host and path"),
        Miss::Ambiguous => bad_request("the path could belong to more than one route; remove dot segments and escapes"),
        Miss::Alias => {
            bad_request("an app could take the path for a protected one; use that path, or give this one a route")
        }
    })
}

fn public(
    client: &Client,
    remote: &Remote,
    target: &Arc<Target>,
    head: &mut Parts,
    value: &HeaderValue,
    host: &Host<'_>,
) -> Result<Plan, LocalResponse> {
    const BAD_TARGET: &str = "the request target is malformed";
    let config = &client.worker.shared.config;
    let is_https = remote.is_https(&head.headers);
    let mut call = first_call(Port::Declared(0), Caller::Public);
    match &target.route {
        Some(Route::Http(route)) => {
            if target.is_passthrough() && is_https {
                return Err(passthrough::MISDIRECTED);
            }
            if (route.redirect || target.is_passthrough()) && !is_https {
                let location = headers::https_location(&host.name, config.https_port, &head.uri);
                return Err(location.map_or_else(|| bad_request(BAD_TARGET), LocalResponse::Redirect));
            }
            if route.strip_path && route.path != "/" {
                head.uri = headers::strip_prefix(&head.uri, &route.path).ok_or_else(|| bad_request(BAD_TARGET))?;
                let prefix = HeaderValue::from_str(&route.path).map_err(|_| bad_request(BAD_TARGET))?;
                head.headers.insert(&FORWARDED_PREFIX, prefix);
            }
            if route.sticky {
                call.prefer = headers::sticky_keys(&head.headers).take(8).find(|it| target.app.backend(*it).is_some());
            }
            call.port = Port::Declared(route.port);
        }
        Some(Route::Tcp(route)) => call.port = Port::Declared(route.port),
        None => {}
    }
    let address = remote.client(&head.headers, &config.trusted_proxies);
    remote.add_forwarding(&mut head.headers, value, host, address);
    Ok(Plan { is_https, ..Plan::new(target, call) })
}

fn untrusted_proxy_problem(target: &Target, proxy: &Remote) -> String {
    format!(
        "route {} admits every client of the proxy at {}, because its allow list contains that address: if it is your \
         load balancer, add it to `trusted_proxies` in gateway.toml",
        target.name, proxy.ip
    )
}

fn authorize(view: &View, call: &Call, app: &App) -> Result<(), LocalResponse> {
    match &call.caller {
        Caller::Service(caller) if !view.table.may_call(caller.as_ref(), &app.id) => {
            Err(LocalResponse::Fail(Failure::Denied))
        }
        _ => Ok(()),
    }
}

const fn bad_request(reason: &'static str) -> LocalResponse {
    LocalResponse::Reject(Rejection::BadRequest, StatusCode::BAD_REQUEST, reason)
}
