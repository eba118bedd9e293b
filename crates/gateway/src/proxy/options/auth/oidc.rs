//! The edge's part of a login with the cluster's OIDC provider, which [`model::gateway::login`] describes.

mod cookies;
mod grant;

use super::visit::{EMAIL, GROUPS, USER, Visit, deny};
use crate::proxy::headers::Host;
use crate::proxy::options::Refusal;
use crate::proxy::shared::Shared;
use crate::proxy::signal::unix_s;
use cookies::Cookies;
use http::header::{ACCEPT, CACHE_CONTROL, HOST, LOCATION};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Method, StatusCode, Uri};
use model::gateway::login::{
    Audience, CALLBACK_PATH, LoginService, PAGE_HEADERS, RouteSession, SERVICE_KEY, START_PATH, page, return_target,
};
use model::gateway::{ANY_HOST, LoginRule, Route};

/// The path under the route's own that starts a login in which the provider asks for credentials again.
const LOGIN_PATH: &str = "/.ekiden/login";
const LOGOUT_PATH: &str = "/.ekiden/logout";

/// How long a grant can become a session. It allows for clocks that differ.
const GRANT_TTL_S: u64 = 5 * 60;

/// The most cookies of a kind that are tried, since each costs a signature check.
const SESSIONS_MAX: usize = 4;
const SECRETS_MAX: usize = 32;

const NO_PROVIDER: &str =
    "the route requires a login, but the servers have no [oidc] configuration or this node is not an approved edge";

/// Admits a visitor who has a session, and responds to the login's own paths.
pub(super) fn check(allow: &[LoginRule], is_exempt: bool, visit: &mut Visit<'_>) -> Result<(), Refusal> {
    let session = authenticate(allow, is_exempt, visit)?;
    let headers = &mut visit.head.headers;
    cookies::remove(headers);
    if let Some(RouteSession { user, email, groups, .. }) = session {
        let groups = Some(groups.join(",")).filter(|it| !it.is_empty());
        for (name, text) in [(&USER, Some(user)), (&EMAIL, email), (&GROUPS, groups)] {
            if let Some(value) = text.and_then(|it| HeaderValue::try_from(it).ok()) {
                headers.insert(name, value);
            }
        }
    }
    Ok(())
}

/// A request, with what is needed to log its sender in.
struct Login<'a> {
    shared: &'a Shared,
    service: LoginService,
    audience: Audience<'a>,
    cookies: Cookies<'a>,
    head: &'a Parts,
    /// The path and query before `stripPath`.
    uri: &'a Uri,
    host: &'a Host<'a>,
    is_https: bool,
    now_s: u64,
}

/// Returns the session, or `None` on an exempt path.
fn authenticate(allow: &[LoginRule], is_exempt: bool, visit: &Visit<'_>) -> Result<Option<RouteSession>, Refusal> {
    let unavailable = |reason| deny(StatusCode::SERVICE_UNAVAILABLE, reason);
    let Some(Route::Http(route)) = &visit.target.route else { return Err(unavailable("a login needs an HTTP route")) };
    let subpath = visit.context.uri.path().strip_prefix(route.path.trim_end_matches('/')).unwrap_or_default();
    if is_exempt && ![CALLBACK_PATH, LOGIN_PATH, LOGOUT_PATH].contains(&subpath) {
        return Ok(None);
    }
    let host = visit.head.headers.get(HOST).and_then(Host::parse).filter(|_| route.host != ANY_HOST);
    let host = host.ok_or_else(|| unavailable("a route with a login needs a host name or a wildcard, not '*'"))?;
    let view = visit.worker.shared.view.load();
    let service = view.table.secrets.get(SERVICE_KEY).and_then(|it| rmp_serde::from_slice(&it.0).ok());
    let login = Login {
        shared: &visit.worker.shared,
        service: service.ok_or_else(|| unavailable(NO_PROVIDER))?,
        audience: Audience { app: &visit.target.app.id, host: &host.name, path: &route.path, allow },
        cookies: Cookies::new(&route.path, visit.context.is_https),
        head: &*visit.head,
        uri: &visit.context.uri,
        host: &host,
        is_https: visit.context.is_https,
        now_s: unix_s(),
    };
    match subpath {
        CALLBACK_PATH => Err(login.finish()),
        LOGIN_PATH => Err(login.start(&route.path, true)),
        LOGOUT_PATH => Err(login.log_out()),
        _ => login.session().map(Some).ok_or_else(|| login.require()),
    }
}

impl Login<'_> {
    /// Returns the request's session, unless the provider must confirm it again.
    fn session(&self) -> Option<RouteSession> {
        // Only a page can follow the redirect. It does so early, which leaves time for its scripts and forms.
        let age_max_s = if is_navigation(self.head) { self.recheck_s() / 2 } else { self.recheck_s() };
        self.sessions().map(|(session, _)| session).find(|session| self.age_s(session) < age_max_s)
    }

    /// Returns the sessions that have neither expired nor ended, with their secrets.
    fn sessions(&self) -> impl Iterator<Item = (RouteSession, &str)> {
        self.cookies.sessions(&self.head.headers).take(SESSIONS_MAX).filter_map(|cookie| {
            let (grant, secret) = cookie.rsplit_once('.').filter(|(_, secret)| self.is_usable(secret))?;
            Some((self.verify(grant, secret)?, secret))
        })
    }

    /// A check needs the servers, and routes must keep working without them.
    fn recheck_s(&self) -> u64 {
        self.service.recheck_s.filter(|_| self.shared.waker.has_leader()).unwrap_or(u64::MAX)
    }

    const fn age_s(&self, session: &RouteSession) -> u64 {
        self.now_s.saturating_sub(session.issued_s)
    }

    fn verify(&self, grant: &str, secret: &str) -> Option<RouteSession> {
        grant::verify(&self.service.keys, &self.audience, grant, secret).filter(|it| self.now_s < it.expires_s)
    }

    fn secrets(&self) -> impl Iterator<Item = &str> {
        self.cookies.secrets(&self.head.headers).filter(|secret| self.is_usable(secret)).take(SECRETS_MAX)
    }

    fn is_usable(&self, secret: &str) -> bool {
        grant::is_secret(secret) && !self.shared.logouts.contains(secret)
    }

    /// Responds to a request without a session.
    fn require(&self) -> Refusal {
        if is_navigation(self.head) {
            self.start(self.uri.path_and_query().map_or("/", |it| it.as_str()), false)
        } else {
            deny(StatusCode::UNAUTHORIZED, "the route requires a login; open it in a browser")
        }
    }

    /// Sends the browser to the servers. It keeps a secret that it already has, since another tab may be using it.
    fn start(&self, target: &str, asks_again: bool) -> Refusal {
        // A renewed session keeps its secret, so that a logout also ends the copies of its earlier cookies.
        let known = self.sessions().map(|(_, secret)| secret).chain(self.secrets()).next();
        let Some(secret) = known.map(str::to_owned).or_else(grant::new_secret) else {
            return deny(StatusCode::SERVICE_UNAVAILABLE, "the system's random number generator failed");
        };
        let mut query = form_urlencoded::Serializer::new(String::new());
        query.append_pair("origin", &self.origin()).append_pair("route", self.audience.path);
        query.append_pair("challenge", &grant::challenge(&secret));
        query.append_pair("return", return_target(target, self.audience.path));
        if asks_again {
            query.append_pair("prompt", "login");
        }
        let mut headers = HeaderMap::new();
        self.cookies.set_secret(&mut headers, &secret);
        redirect(&format!("{}{START_PATH}?{}", self.service.url, query.finish()), headers, "the route requires a login")
    }

    /// Turns a grant into a session, and sends the browser to the page that it first requested.
    fn finish(&self) -> Refusal {
        let parameter = |name: &str| {
            let mut pairs = form_urlencoded::parse(self.uri.query().unwrap_or_default().as_bytes());
            pairs.find(|it| it.0 == name).map(|it| it.1.into_owned()).unwrap_or_default()
        };
        let grant = parameter("grant");
        let url = format!("{}{}", self.origin(), return_target(&parameter("return"), self.audience.path));
        let granted = self.secrets().find_map(|secret| Some((self.verify(&grant, secret)?, secret)));
        let mut headers = HeaderMap::new();
        let age_max_s = GRANT_TTL_S.min(self.recheck_s() / 2);
        if let Some((session, secret)) = granted.filter(|(session, _)| self.age_s(session) < age_max_s) {
            self.cookies.set_session(&mut headers, &format!("{grant}.{secret}"), session.expires_s - self.now_s);
        } else if self.session().is_none() {
            // A redirect would start a login that may fail in the same way, without end.
            let message = "This login has expired or was started in another browser, or the route has changed. \
                           If it fails again, check that cookies are enabled and that the gateway's clock is correct.";
            let page = page("Login failed", message, Some(("Try again", &url)));
            return html(StatusCode::FORBIDDEN, headers, page, "the login's grant is invalid or has expired");
        }
        redirect(&url, headers, "the login has finished")
    }

    fn log_out(&self) -> Refusal {
        for (session, secret) in self.sessions() {
            self.shared.logouts.insert(secret, session.expires_s);
        }
        let mut headers = HeaderMap::new();
        self.cookies.clear(&self.head.headers, &mut headers);
        let link = format!("{}{LOGIN_PATH}", self.audience.path.trim_end_matches('/'));
        let message =
            format!("You have logged out of {}. You may still be logged in at your identity provider.", self.host.name);
        html(
            StatusCode::OK,
            headers,
            page("Logged out", &message, Some(("Log in again", &link))),
            "the user logged out",
        )
    }

    fn origin(&self) -> String {
        let scheme = if self.is_https { "https" } else { "http" };
        let port = self.host.port.map(|port| format!(":{port}")).unwrap_or_default();
        format!("{scheme}://{}{port}", self.host.name)
    }
}

/// Returns whether a browser is opening a page. A script, an image or a form's body could not follow a login.
fn is_navigation(head: &Parts) -> bool {
    let accepts_html =
        head.headers.get_all(ACCEPT).iter().any(|it| it.to_str().is_ok_and(|it| it.contains("text/html")));
    // A service worker repeats a navigation in the mode `same-origin`.
    let is_page = head.headers.get("sec-fetch-mode").is_none_or(|it| it == "navigate" || it == "same-origin");
    head.method == Method::GET && accepts_html && is_page
}

fn redirect(url: &str, mut headers: HeaderMap, reason: &'static str) -> Refusal {
    let Ok(location) = HeaderValue::try_from(url) else {
        return deny(StatusCode::SERVICE_UNAVAILABLE, "the servers' URL is invalid; check `oidc.public_url`");
    };
    headers.insert(LOCATION, location);
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    let mut refusal = Refusal::new(None, StatusCode::FOUND, reason);
    refusal.0.headers = headers;
    refusal
}

fn html(status: StatusCode, mut headers: HeaderMap, page: String, reason: &'static str) -> Refusal {
    for (name, value) in PAGE_HEADERS {
        headers.insert(name, HeaderValue::from_static(value));
    }
    let mut refusal = if status.is_success() { Refusal::new(None, status, reason) } else { deny(status, reason) };
    (refusal.0.headers, refusal.0.body) = (headers, Some(page.into()));
    refusal
}
