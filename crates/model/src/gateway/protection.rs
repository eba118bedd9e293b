//! What the cluster adds to the routes that apps declare: the protection of previews, and maintenance mode.

use super::address::is_certifiable;
use super::{Auth, AuthMethod, IpRange, Maintenance, Route, RouteOptions, Tls};
use crate::PathId;
use serde::{Deserialize, Serialize};
use std::mem::discriminant;

/// The cluster setting that protects the routes of all environments.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreviewProtection {
    /// Basic authentication or an OIDC login.
    pub auth: Option<AuthMethod>,
    /// The only client addresses that are admitted, unless it is empty.
    pub allow: Vec<IpRange>,
}

impl PreviewProtection {
    /// Returns the secret that lists the users of basic authentication.
    pub const fn users_secret(&self) -> Option<&PathId> {
        if let Some(AuthMethod::Basic { secret }) = &self.auth { Some(secret) } else { None }
    }

    /// Returns whether the route admits no client, because the gateway cannot authenticate its clients.
    pub fn closes(&self, route: &Route) -> bool {
        self.auth.is_some() && !route.is_terminated()
    }

    /// Protects a route. No option of the route can loosen that.
    pub fn apply(&self, route: &mut Route) {
        if (self.auth.is_none() && self.allow.is_empty()) || route.is_redirect() {
            return;
        }
        let mut options = route.options().cloned().unwrap_or_default();
        options.shared_cache = false;
        if self.closes(route) {
            options.allow = Some(Vec::new());
        } else if !self.allow.is_empty() {
            options.allow = Some(options.allow.map_or_else(|| self.allow.clone(), |own| self.common_ranges(&own)));
        }
        if let (Some(method), Route::Http(http)) = (&self.auth, &mut *route)
            && http.tls != Tls::Passthrough
        {
            // A request has room for one password and one session.
            options.auth.retain(|own| discriminant(&own.method) != discriminant(method));
            options.auth.insert(0, Auth { method: method.clone(), except: Vec::new() });
            http.redirect = true;
            if http.tls == Tls::Off && is_certifiable(&http.host) {
                http.tls = Tls::Auto;
            }
        }
        route.set_options(options);
    }

    fn common_ranges(&self, own: &[IpRange]) -> Vec<IpRange> {
        own.iter().flat_map(|range| self.allow.iter().filter_map(move |it| it.intersection(*range))).collect()
    }
}

impl Route {
    /// Returns whether edges read its requests by host and path, which most options need.
    pub fn is_terminated(&self) -> bool {
        matches!(self, Self::Http(it) if it.tls != Tls::Passthrough)
    }

    /// Returns whether it only redirects to another host.
    pub fn is_redirect(&self) -> bool {
        self.options().is_some_and(|it| it.redirect_to.is_some())
    }

    /// Returns whether a proxy that knows no route options must fail its requests.
    pub fn is_guarded(&self) -> bool {
        self.options().is_some_and(RouteOptions::is_guard)
            || matches!(self, Self::Http(it) if it.tls == Tls::Passthrough)
    }

    /// Puts the route into maintenance, if it forwards HTTP requests.
    pub fn set_maintenance(&mut self, maintenance: &Maintenance) {
        let is_http = self.is_terminated() || matches!(self, Self::Tcp(it) if it.http);
        if is_http && !self.is_redirect() {
            let options = self.options().cloned().unwrap_or_default();
            self.set_options(RouteOptions { maintenance: Some(maintenance.clone()), ..options });
        }
    }

    /// Replaces its options.
    pub fn set_options(&mut self, options: RouteOptions) {
        match self {
            Self::Http(it) => it.options = options.shared(),
            Self::Tcp(it) => it.options = options.shared(),
        }
    }
}
