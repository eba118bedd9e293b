//! The names that follow from the cluster's domain.

use crate::state::State;
use model::gateway::{HttpRoute, IssuedCertificate, Route, Tls};
use model::{DefaultsError, Domain, NodeDefaults, Timestamp};

impl State {
    /// Returns the host name at which the edges serve the web UI and the API.
    pub fn api_host(&self) -> Option<String> {
        self.node_defaults.domain.as_ref().map(Domain::api_host)
    }

    /// Returns whether a host is [`Self::api_host`], for which no app may have a route.
    pub fn is_api_host(&self, host: &str) -> bool {
        self.node_defaults.domain.as_ref().is_some_and(|domain| domain.is_api_host(host))
    }

    /// Returns the URL of [`Self::api_host`], whether or not it has a certificate.
    pub fn api_url(&self) -> Option<String> {
        Some(self.edge().url(&self.api_route()?))
    }

    /// Returns the URL of [`Self::api_host`] if browsers can trust it.
    pub fn trusted_api_url(&self, now: Timestamp) -> Option<String> {
        self.api_certificate(now).and_then(|_| self.api_url())
    }

    /// Returns the certificate of [`Self::api_host`], unless it has expired.
    pub fn api_certificate(&self, now: Timestamp) -> Option<&IssuedCertificate> {
        self.certificates.records.get(&self.api_host()?)?.valid_at(now)
    }

    /// Returns the domain under which previews get their hosts. The servers' configuration takes precedence.
    pub fn preview_domain(&self) -> Option<String> {
        let derived = || self.node_defaults.domain.as_ref().map(Domain::preview_domain);
        self.settings.preview_domain.clone().or_else(derived)
    }

    /// Returns the DNS names that must lead to the edges if the cluster has a domain.
    ///
    /// The domain's wildcard stops matching a name while a DNS-01 record exists below it, so each is listed.
    pub fn dns_names(&self) -> Vec<String> {
        self.dns_names_with(&self.node_defaults)
    }

    pub(crate) fn dns_names_with(&self, defaults: &NodeDefaults) -> Vec<String> {
        let Some(domain) = &defaults.domain else { return Vec::new() };
        let previews = self.settings.preview_domain.is_none().then(|| format!("*.{}", domain.preview_domain()));
        [domain.api_host(), format!("*.{domain}")].into_iter().chain(previews).collect()
    }

    /// Returns the route of [`Self::api_host`]. The servers terminate TLS, so no edge sees a token.
    pub(crate) fn api_route(&self) -> Option<Route> {
        Some(Route::Http(HttpRoute {
            host: self.api_host()?,
            path: "/".to_owned(),
            strip_path: false,
            port: 0,
            tls: Tls::Passthrough,
            redirect: true,
            sticky: false,
            options: None,
        }))
    }

    /// Rejects a new domain that would take a host from an app, or publish an API that anyone may use.
    pub(crate) fn check_domain(&self, changed: &NodeDefaults) -> Result<(), DefaultsError> {
        let new = changed.domain.as_ref().filter(|_| changed.domain != self.node_defaults.domain);
        let Some(host) = new.map(Domain::api_host) else { return Ok(()) };
        if !self.has_tokens() {
            return Err(DefaultsError::DomainWithoutTokens);
        }
        let app = self.routes.apps_on_host(&host).next().cloned();
        app.map_or(Ok(()), |app| Err(DefaultsError::ApiHostTaken { host, app }))
    }
}
