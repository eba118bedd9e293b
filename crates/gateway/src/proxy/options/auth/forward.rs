//! Forward authentication: asks a service about each request, in the form of Traefik's `ForwardAuth`.

use super::visit::{USER, Visit, deny};
use crate::proxy::call::{Call, Caller, Failure, Hop};
use crate::proxy::canary::Probe;
use crate::proxy::headers::{self, is_spelling_of, remove};
use crate::proxy::options::Refusal;
use crate::proxy::outbound::download::AppBody;
use crate::proxy::outbound::exchange::{self, Outgoing, Reply};
use crate::proxy::outbound::external::{self, ExternalError};
use crate::proxy::outbound::pool::Link;
use crate::proxy::outbound::upload::Upload;
use bytes::Bytes;
use http::header::{CACHE_CONTROL, CONTENT_LENGTH, HOST, SET_COOKIE};
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Request, Response, StatusCode, Uri};
use model::AppId;
use model::gateway::{AuthService, ForwardAuth, service_name};
use std::future::poll_fn;
use std::time::Duration;

/// How long the service may take, unless the route's `timeout` is shorter.
const TIMEOUT_MS: u64 = 10_000;
/// The size of a response's body, which is enough for a login page.
const BODY_MAX: usize = 256 * 1024;

/// Marks a request to a URL, which may lead back to a gateway.
static CHECK: HeaderName = HeaderName::from_static("x-ekiden-auth-check");

const UNREACHABLE: &str = "cannot connect to the authentication service";
const BROKEN: &str = "the connection to the authentication service ended without a valid response";
const LOOP: &str = "the URL of the authentication service leads to a route that itself uses forward authentication";
const INVALID: &str = "the address of the authentication service is invalid";

/// The service's response. Its body is `None` if it is too large.
type Verdict = Response<Option<Bytes>>;

/// Admits a request if the service responds with a 2xx status.
pub(super) async fn check(forward: &ForwardAuth, visit: &mut Visit<'_>) -> Result<(), Refusal> {
    if visit.head.headers.contains_key(&CHECK) {
        return Err(deny(StatusCode::LOOP_DETECTED, LOOP));
    }
    let route_ms = visit.context.options.declared.timeout_ms;
    let limit = Duration::from_millis(route_ms.unwrap_or(TIMEOUT_MS).min(TIMEOUT_MS));
    let Ok(verdict) = tokio::time::timeout(limit, ask(&forward.service, visit)).await else {
        return Err(deny(StatusCode::GATEWAY_TIMEOUT, "the authentication service did not respond in time"));
    };
    let (mut head, body) = verdict?.into_parts();
    let has_unknown_coding = headers::clean(&mut head.headers, true).has_unknown_coding;
    head.headers.remove(CONTENT_LENGTH);
    match (head.status.as_u16(), body) {
        (200..300, _) => {
            copy_identity(forward, &head.headers, &mut visit.head.headers);
            // Services renew their session cookies this way.
            for cookie in head.headers.get_all(SET_COOKIE) {
                visit.context.response_headers.append(SET_COOKIE, cookie.clone());
            }
            Ok(())
        }
        (300..500, _) if has_unknown_coding => Err(bad_gateway(BROKEN)),
        (300..500, Some(body)) => {
            // The route's `Cache-Control` is meant for the app's content.
            head.headers.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
            let mut refusal = deny(head.status, "the authentication service denied the request");
            (refusal.0.headers, refusal.0.body) = (head.headers, Some(body));
            Err(refusal)
        }
        (300..500, None) => Err(bad_gateway("the authentication service denied the request with a body above 256 KiB")),
        (508, _) => Err(bad_gateway(LOOP)),
        _ => Err(bad_gateway("the authentication service responded with a server error; check its logs")),
    }
}

/// Removes the headers that only the service may set.
pub(super) fn remove_listed(forward: &ForwardAuth, headers: &mut HeaderMap) {
    // An earlier check may have set the user.
    remove(headers, |name| name != USER && forward.headers.iter().any(|it| it == name.as_str()));
}

fn copy_identity(forward: &ForwardAuth, from: &HeaderMap, to: &mut HeaderMap) {
    remove_listed(forward, to);
    for name in from.keys().filter(|name| **name == USER || forward.headers.iter().any(|it| it == name.as_str())) {
        to.remove(name);
        for value in from.get_all(name) {
            to.append(name, value.clone());
        }
    }
}

async fn ask(service: &AuthService, visit: &Visit<'_>) -> Result<Verdict, Refusal> {
    let mut head = Request::new(()).into_parts().0;
    head.headers = describe(visit);
    match service {
        AuthService::App { app, port, path } => {
            head.uri = path.parse().map_err(|_| bad_gateway(INVALID))?;
            ask_app(visit, app, *port, head).await
        }
        AuthService::Url(url) => {
            let url: Uri = url.parse().map_err(|_| bad_gateway(INVALID))?;
            head.headers.insert(&CHECK, HeaderValue::from_static("1"));
            let (response, link) = external::get(visit.worker, &url, head.headers).await.map_err(explain_url)?;
            read(response, link).await
        }
    }
}

/// Calls an app as the route's app would, so that isolation applies.
async fn ask_app(visit: &Visit<'_>, app: &AppId, port: Option<u16>, mut head: Parts) -> Result<Verdict, Refusal> {
    let (target, caller) = {
        let view = visit.worker.shared.view.load();
        let missing = || deny(StatusCode::SERVICE_UNAVAILABLE, "the authentication app does not exist");
        let target = view.service(app.as_str()).cloned().ok_or_else(missing)?;
        (target, view.table.auth_caller(&visit.target.app.id, app).ok_or_else(|| explain_app(Failure::Denied))?)
    };
    let number = port.or_else(|| Some(target.app.ports.first()?.number));
    let number = number.ok_or_else(|| bad_gateway("the authentication app declares no port; set `port`"))?;
    let host = HeaderValue::try_from(format!("{}:{number}", service_name(app))).map_err(|_| bad_gateway(INVALID))?;
    head.headers.insert(HOST, host);
    let caller = Caller::Service(Some(caller));
    let call =
        Call { port: target.app.port(number), caller, prefer: None, hop: Hop::First, is_tcp: false, is_probe: false };
    let outgoing = Outgoing {
        head: &head,
        upload: &Upload::default(),
        is_upgrade: false,
        private: None,
        probe: &Probe::default(),
    };
    let Reply { response, link, lease: _lease, .. } =
        exchange::send(visit.worker, &target, &call, &outgoing).await.map_err(explain_app)?;
    read(response, link).await
}

/// Returns the client's headers, and those that describe its request.
///
/// Services choose their rule by the latter, so none comes from the client, even through a trusted proxy.
fn describe(visit: &Visit<'_>) -> HeaderMap {
    let mut headers = visit.head.headers.clone();
    headers::clean(&mut headers, false);
    let has_prefix = |name: &str, prefix: &str| name.get(..prefix.len()).is_some_and(|it| is_spelling_of(it, prefix));
    remove(&mut headers, |name| {
        let name = name.as_str();
        matches!(name, "content-length" | "te" | "trailer")
            || ["x-forwarded-", "x-original-", "x-auth-request-"].iter().any(|it| has_prefix(name, it))
    });
    let (client, uri) =
        (visit.context.address.to_string(), visit.context.uri.path_and_query().map_or("/", |it| it.as_str()));
    let sent = |name: &str| visit.head.headers.get(name).map(HeaderValue::as_bytes);
    for (name, value) in [
        ("x-forwarded-method", Some(visit.head.method.as_str().as_bytes())),
        ("x-forwarded-proto", Some(if visit.context.is_https { "https" } else { "http" }.as_bytes())),
        ("x-forwarded-host", sent("host")),
        ("x-forwarded-port", sent("x-forwarded-port")),
        ("x-forwarded-uri", Some(uri.as_bytes())),
        ("x-forwarded-for", Some(client.as_bytes())),
        ("x-real-ip", Some(client.as_bytes())),
        ("x-request-id", sent("x-request-id")),
    ] {
        if let Some(value) = value.and_then(|it| HeaderValue::from_bytes(it).ok()) {
            headers.insert(name, value);
        }
    }
    headers
}

async fn read(response: Response<AppBody>, mut link: Link) -> Result<Verdict, Refusal> {
    let (head, mut body) = response.into_parts();
    let mut bytes = Vec::new();
    while let Some(frame) = poll_fn(|cx| body.poll_frame(&mut link, cx)).await {
        bytes.extend_from_slice(&frame.map_err(|_| bad_gateway(BROKEN))?.into_data().unwrap_or_default());
        if bytes.len() > BODY_MAX {
            return Ok(Response::from_parts(head, None));
        }
    }
    link.release();
    Ok(Response::from_parts(head, Some(bytes.into())))
}

fn explain_app(failure: Failure) -> Refusal {
    match failure {
        Failure::NoInstance | Failure::Unprocessed | Failure::NotAwake(_) => {
            deny(StatusCode::SERVICE_UNAVAILABLE, "the authentication app has no healthy instance")
        }
        Failure::Denied => bad_gateway("the authentication app is isolated from the route's app"),
        Failure::Unreachable => bad_gateway(UNREACHABLE),
        Failure::Handshake => bad_gateway("the TLS handshake with the authentication app failed"),
        _ => bad_gateway(BROKEN),
    }
}

fn explain_url(error: ExternalError) -> Refusal {
    bad_gateway(match error {
        ExternalError::Invalid => INVALID,
        ExternalError::Unresolved => "cannot resolve the host name of the authentication service",
        ExternalError::Forbidden => {
            "the authentication service has a loopback, link-local, container or cloud metadata address; use `app`"
        }
        ExternalError::Private => {
            "the authentication service has a private address; add it to `forward_auth_networks` in gateway.toml"
        }
        ExternalError::Unreachable => UNREACHABLE,
        ExternalError::Handshake => {
            "the TLS handshake with the authentication service failed; check that this node trusts its certificate"
        }
        ExternalError::Broken => BROKEN,
    })
}

fn bad_gateway(reason: &'static str) -> Refusal {
    deny(StatusCode::BAD_GATEWAY, reason)
}
