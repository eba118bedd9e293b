//! Route options as gateways receive them: parsed, validated and without secret material.

use super::IpRange;
use crate::{AppId, PathId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// What an edge does with a route's traffic besides forwarding it.
///
/// A TCP or passthrough route has only `allow`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RouteOptions {
    /// Redirect every request to this host with status 308, keeping its path and query.
    ///
    /// Each host in a route's `redirectFrom` becomes a route of its own with this option. That route's `redirect` says
    /// whether plain HTTP requests go to HTTPS in the same step.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub redirect_to: Option<String>,
    /// The only client addresses that are admitted. An empty list admits none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub allow: Option<Vec<IpRange>>,
    /// The checks that a request must pass, in order, and at most one of each kind.
    ///
    /// A route declares at most one. In a protected preview, the cluster's comes before it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub auth: Vec<Auth>,
    /// Keep the app's cache headers although `allow` or `auth` protects the route.
    #[serde(skip_serializing_if = "crate::is_default")]
    pub shared_cache: bool,
    /// Headers to set on responses, with lowercase names. An empty value removes the header.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub response_headers: Vec<(String, String)>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hsts: Option<Hsts>,
    /// Compress responses for clients that accept it.
    pub compress: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rate_limit: Option<RateLimit>,
    /// The largest request body.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_body_bytes: Option<u64>,
    /// How long the app has to send a response's headers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub maintenance: Option<Maintenance>,
    /// HTML for the gateway's own responses, by status.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub error_pages: BTreeMap<u16, String>,
}

/// One authentication check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Auth {
    pub method: AuthMethod,
    /// Prefixes of whole path segments that skip this check. They match the client's path, before `stripPath`.
    pub except: Vec<String>,
}

/// How a client proves who it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuthMethod {
    /// HTTP basic authentication.
    Basic {
        /// The secret that lists the users; see [`super::parse_users`]. Its path is its key in [`super::Table::secrets`].
        /// While it is missing there, no client is admitted.
        secret: PathId,
    },
    /// Another service decides.
    Forward(ForwardAuth),
    /// Login with the cluster's OIDC provider.
    Oidc {
        /// Who is admitted. If it is empty, anyone who may read the app in the cluster is.
        allow: Vec<LoginRule>,
    },
}

/// Asks a service about each request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForwardAuth {
    pub service: AuthService,
    /// The lowercase names of the headers to copy from the service's response to the request.
    pub headers: Vec<String>,
}

/// Where forward authentication sends its requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuthService {
    /// An app in the cluster.
    App {
        app: AppId,
        /// A port number at its service address. `None` is its first port.
        port: Option<u16>,
        /// The path, which may have a query.
        path: String,
    },
    /// An `http` or `https` URL without credentials or a fragment.
    Url(String),
}

/// Admits users after an OIDC login.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LoginRule {
    /// Every address at this lowercase domain, which has no `@`.
    Domain(String),
    /// One lowercase email address.
    Email(String),
    /// The members of one of the provider's groups.
    Group(String),
}

/// The `Strict-Transport-Security` header of HTTPS responses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hsts {
    pub max_age_seconds: u64,
    pub include_subdomains: bool,
    pub preload: bool,
}

/// Limits the requests of each client address on each edge. No field is zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RateLimit {
    /// The requests per period.
    pub requests: u32,
    pub period_ms: u64,
    /// How many requests may arrive at once.
    pub burst: u32,
}

/// Responds with status 503 instead of forwarding.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Maintenance {
    /// The client addresses that still reach the app.
    pub allow: Vec<IpRange>,
}

impl RouteOptions {
    /// Returns the options as a route holds them, which is `None` if none is set.
    pub fn shared(self) -> Option<Arc<Self>> {
        (self != Self::default()).then(|| Arc::new(self))
    }

    /// Returns whether the options keep some clients from the app.
    pub const fn restricts_access(&self) -> bool {
        self.allow.is_some() || !self.auth.is_empty() || self.maintenance.is_some()
    }

    /// Returns whether a proxy that ignored the options would forward requests that must not reach the app.
    pub(super) const fn is_guard(&self) -> bool {
        self.restricts_access() || self.redirect_to.is_some()
    }

    /// Returns the service that forward authentication asks.
    pub fn auth_service(&self) -> Option<&AuthService> {
        self.auth.iter().find_map(|auth| match &auth.method {
            AuthMethod::Forward(forward) => Some(&forward.service),
            AuthMethod::Basic { .. } | AuthMethod::Oidc { .. } => None,
        })
    }

    /// Returns that service if it is an app.
    pub fn auth_app(&self) -> Option<&AppId> {
        if let AuthService::App { app, .. } = self.auth_service()? { Some(app) } else { None }
    }

    /// Returns the secret that lists the users of basic authentication.
    pub fn users_secret(&self) -> Option<&PathId> {
        self.auth.iter().find_map(|auth| match &auth.method {
            AuthMethod::Basic { secret } => Some(secret),
            AuthMethod::Forward(_) | AuthMethod::Oidc { .. } => None,
        })
    }
}

impl Hsts {
    /// Returns the header's value.
    pub fn header_value(&self) -> String {
        let subdomains = if self.include_subdomains { "; includeSubDomains" } else { "" };
        let preload = if self.preload { "; preload" } else { "" };
        format!("max-age={}{subdomains}{preload}", self.max_age_seconds)
    }
}
