//! Applies a route's options on the edge that accepted the client.
//!
//! The order for a request is: host redirect, HTTPS redirect, allow list, maintenance, rate limit, body size and
//! authentication. Its response then gets an error page, headers and compression.

pub(crate) mod auth;
mod caching;
mod compression;
mod compressor;
mod rate_limit;
mod redirect;
mod refusal;
mod response_headers;

pub(crate) use compression::Negotiation;
pub(crate) use compressor::Compressor;
pub(crate) use refusal::{Refusal, Reply};

use super::headers::{Host, Remote};
use super::metrics::Rejection;
use super::signal::now_us;
use bytes::Bytes;
use http::header::SET_COOKIE;
use http::request::Parts;
use http::{HeaderMap, StatusCode, Uri};
use ipnet::IpNet;
use model::gateway::{IpRange, Route, RouteOptions};
use rate_limit::RateLimiter;
use response_headers::ResponseHeaders;
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

pub(crate) const NOT_ALLOWED: &str = "the client's address is not in the route's allow list";

/// The `Retry-After` of a route in maintenance, whose end is unknown.
const MAINTENANCE_RETRY: Duration = Duration::from_mins(1);

/// A route's options in the form that workers need.
pub(crate) struct Options {
    pub(crate) declared: Arc<RouteOptions>,
    rate_limiter: Option<Arc<RateLimiter>>,
    response_headers: ResponseHeaders,
    error_pages: HashMap<u16, Bytes>,
}

/// A request to a route with options, as its client sent it.
pub(crate) struct Context {
    pub(crate) options: Arc<Options>,
    /// The client's address, also behind trusted proxies.
    pub(crate) address: IpAddr,
    pub(crate) is_https: bool,
    /// The port in the `Host` header.
    pub(crate) port: Option<u16>,
    /// The path and query, before `stripPath`.
    pub(crate) uri: Uri,
    /// Headers that a step adds to the response, such as a renewed cookie.
    pub(crate) response_headers: HeaderMap,
}

impl Options {
    /// Compiles a route's options, if it has any. What has not changed since `former` keeps its state.
    pub(crate) fn compile(route: &Route, former: Option<&Arc<Self>>) -> Option<Arc<Self>> {
        let declared = match route {
            Route::Http(route) => route.options.as_ref(),
            Route::Tcp(route) => route.options.as_ref(),
        }?;
        if let Some(former) = former.filter(|it| it.declared == *declared) {
            return Some(Arc::clone(former));
        }
        let rate_limiter = match former {
            Some(former) if former.declared.rate_limit == declared.rate_limit => former.rate_limiter.clone(),
            _ => declared.rate_limit.map(|it| Arc::new(RateLimiter::new(it))),
        };
        Some(Arc::new(Self {
            declared: Arc::clone(declared),
            rate_limiter,
            response_headers: ResponseHeaders::new(declared),
            error_pages: declared.error_pages.iter().map(|(status, page)| (*status, page.clone().into())).collect(),
        }))
    }

    /// Returns whether the allow list admits a client.
    pub(crate) fn allows(&self, address: IpAddr) -> bool {
        self.declared.allow.as_ref().is_none_or(|it| is_listed(address, it))
    }

    /// Returns whether the allow list, or that of maintenance mode, contains an address.
    pub(crate) fn lists(&self, address: IpAddr) -> bool {
        let maintenance = self.declared.maintenance.iter().map(|maintenance| &maintenance.allow);
        self.declared.allow.iter().chain(maintenance).any(|ranges| is_listed(address, ranges))
    }

    /// Returns whether a client could gain something by reaching the route's paths through another route.
    pub(crate) fn is_protected(&self) -> bool {
        self.declared.restricts_access() || self.rate_limiter.is_some() || self.declared.max_body_bytes.is_some()
    }

    pub(crate) fn error_page(&self, status: StatusCode) -> Option<Bytes> {
        self.error_pages.get(&status.as_u16()).cloned()
    }
}

impl Context {
    /// Describes a request whose head has not been prepared for the app yet.
    pub(crate) fn new(
        options: &Arc<Options>,
        remote: &Remote,
        host: &Host<'_>,
        head: &Parts,
        trusted: &[IpNet],
    ) -> Box<Self> {
        Box::new(Self {
            options: Arc::clone(options),
            address: remote.client(&head.headers, trusted),
            is_https: remote.is_https(&head.headers),
            port: host.port,
            uri: head.uri.clone(),
            response_headers: HeaderMap::new(),
        })
    }

    /// Runs the checks that come before authentication. `body_size` is the size that the request declares.
    pub(crate) fn check(&self, body_size: Option<u64>) -> Result<(), Refusal> {
        let Options { declared, rate_limiter, .. } = &*self.options;
        if !self.options.allows(self.address) {
            return Err(Refusal::new(Rejection::NotAllowed, StatusCode::FORBIDDEN, NOT_ALLOWED));
        }
        if declared.maintenance.as_ref().is_some_and(|it| !is_listed(self.address, &it.allow)) {
            let reason = "the app is down for maintenance";
            let refusal = Refusal::new(Rejection::Maintenance, StatusCode::SERVICE_UNAVAILABLE, reason);
            return Err(refusal.retry_after(MAINTENANCE_RETRY));
        }
        if let Some(Err(wait)) = rate_limiter.as_ref().map(|it| it.admit(self.address, now_us())) {
            let reason = "the client has exceeded the route's rate limit";
            return Err(Refusal::new(Rejection::RateLimit, StatusCode::TOO_MANY_REQUESTS, reason).retry_after(wait));
        }
        if body_size.zip(declared.max_body_bytes).is_some_and(|(size, max)| size > max) {
            return Err(Refusal::too_large());
        }
        Ok(())
    }

    /// Adds the route's headers to a response. `is_own` means that the gateway made the response.
    pub(crate) fn edit_response(&self, headers: &mut HeaderMap, is_own: bool) {
        self.options.response_headers.apply(headers, self.is_https, is_own);
        for (name, value) in &self.response_headers {
            headers.append(name, value.clone());
        }
        if self.is_private() {
            caching::make_private(headers);
        }
    }

    /// Returns whether the response is meant only for this client.
    fn is_private(&self) -> bool {
        let declared = &self.options.declared;
        let is_checked = declared.allow.is_some()
            || declared.auth.iter().any(|check| !auth::is_exempt(self.uri.path(), &check.except));
        (is_checked && !declared.shared_cache)
            || declared.maintenance.is_some()
            || self.response_headers.contains_key(SET_COOKIE)
    }
}

fn is_listed(address: IpAddr, ranges: &[IpRange]) -> bool {
    ranges.iter().any(|it| it.contains(address))
}
