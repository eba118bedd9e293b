//! Derives from the routes which certificates the cluster needs, and where each comes from.

use crate::state::State;
use model::gateway::{CertificateSource, Certificates, Issuers, Route, Tls, is_in_domain};
use model::{AppId, PathId, Secret, Timestamp, Version};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// How the URL of Let's Encrypt's production directory begins.
const LETS_ENCRYPT: &str = "https://acme-v02.api.letsencrypt.org/";

/// How many certificates previews may get from Let's Encrypt in a week. It issues 50 for a whole registered domain.
const PREVIEW_CERTIFICATES_MAX: usize = 40;

const WEEK_MS: u64 = 7 * 24 * 60 * 60 * 1000;

/// The needed certificates, by host name or wildcard.
pub type Needs = BTreeMap<String, Need>;

/// One needed certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Need {
    /// Where it comes from, or why it cannot be obtained.
    pub source: Result<CertificateSource, Obstacle>,
    /// The route hosts that it serves, each with its app. Empty for the API's host, and for the previews' wildcard
    /// while there is no preview.
    pub users: BTreeSet<(String, AppId)>,
}

/// Why a certificate cannot be obtained.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    /// No ACME CA is configured.
    #[error(
        "automatic certificates are not enabled: set `email` and `accept_terms` under [acme] in every server's \
         configuration, or give the route a certificate with `tls: {{ secret: NAME }}`"
    )]
    NoAcme,
    /// No CA can sign the API's host.
    #[error(
        "the web UI's certificate needs an ACME CA: run `ekiden cluster create` again with `--acme-email ADDRESS`, or \
         set `email` and `accept_terms` under [acme] in every server's configuration"
    )]
    NoAcmeForApi,
    /// The only CA is the local one.
    #[error(
        "the local CA signs only names under .localhost: use such a name, give the route a certificate with \
         `tls: {{ secret: NAME }}`, or start `ekiden dev` with --acme-email and --acme-accept-terms"
    )]
    NotLocal,
    /// A wildcard needs DNS-01.
    #[error("a wildcard certificate needs the DNS-01 challenge: configure [acme.dns] on every server")]
    NoDns,
    /// The name is an IP address, `*`, or under `localhost`.
    #[error(
        "an ACME certificate needs a public DNS name: give the route a certificate with `tls: {{ secret: NAME }}`, or \
         set `tls: off`"
    )]
    NotPublic,
    /// Another certificate for a preview could keep a production host from getting one.
    #[error(
        "previews have used their {PREVIEW_CERTIFICATES_MAX} of the 50 certificates that Let's Encrypt issues per domain \
         and week: configure [acme.dns] on every server, so that previews share one wildcard certificate"
    )]
    PreviewLimit,
    /// The route's secret is missing or belongs to another group.
    #[error("the secret '{0}' does not exist or is not available to the app: create it with `ekiden secret set {0}`")]
    NoSecret(PathId),
}

/// What [`needs`] and the plan depend on, apart from time. Comparing it is much cheaper than evaluating them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Inputs {
    /// Every change of a definition or a secret creates a version.
    newest_version: Version,
    format_version: u32,
    api_host: Option<String>,
    preview_domain: Option<String>,
    preview_protection: model::gateway::PreviewProtection,
    certificates: Certificates,
}

impl Inputs {
    /// Extracts the inputs from a state.
    pub fn of(state: &State) -> Self {
        Self {
            newest_version: state.newest_version,
            format_version: state.format_version(),
            api_host: state.api_host(),
            preview_domain: state.preview_domain(),
            preview_protection: state.node_defaults.previews.clone(),
            certificates: state.certificates.clone(),
        }
    }
}

impl State {
    /// Returns the stored certificates, orders and accounts.
    pub const fn certificates(&self) -> &Certificates {
        &self.certificates
    }

    /// Returns the apps whose routes take their certificate from `secret`.
    pub fn certificate_users(&self, secret: &PathId) -> impl Iterator<Item = &AppId> {
        let uses =
            move |it: &Route| matches!(it, Route::Http(it) if matches!(&it.tls, Tls::Secret(path) if path == secret));
        self.apps().filter(move |app| self.routes_of(app).iter().any(uses)).map(|it| &it.id)
    }

    fn secret_source(&self, path: &PathId, app: &AppId) -> Result<CertificateSource, Obstacle> {
        // Labels from before the route checks may name any secret.
        let secret = self.secret(path).filter(|_| self.is_route_secret_for(path, app));
        let secret = secret.ok_or_else(|| Obstacle::NoSecret(path.clone()))?;
        Ok(CertificateSource::Secret(path.clone(), secret.newest()))
    }

    pub(crate) fn is_route_secret_for(&self, secret: &PathId, app: &AppId) -> bool {
        Secret::is_for(secret, app) || self.base_ids(app).any(|it| Secret::is_for(secret, &it))
    }
}

/// Returns the certificates that the routes need.
///
/// If routes for one host disagree, a secret wins over an automatic certificate, and then the first app.
pub fn needs(state: &State, now: Timestamp) -> Needs {
    let issuers = &state.certificates.issuers;
    let automatic = |name: &str| Need { source: automatic_source(issuers, name), users: BTreeSet::new() };
    let mut needs = Needs::new();
    for app in state.apps() {
        for route in state.routes_of(app) {
            let Route::Http(route) = route else { continue };
            if !route.tls.needs_certificate() {
                continue;
            }
            let need = needs.entry(route.host.clone()).or_insert_with(|| automatic(&route.host));
            if let Tls::Secret(path) = &route.tls
                && !matches!(need.source, Ok(CertificateSource::Secret(..)))
            {
                need.source = state.secret_source(path, &app.id);
            }
            need.users.insert((route.host, app.id.clone()));
        }
    }
    if let Some(domain) = &state.preview_domain() {
        let name = format!("*.{domain}");
        let need = automatic(&name);
        if matches!(need.source, Ok(CertificateSource::Acme(_))) {
            needs.entry(name).or_insert(need);
        }
    }
    let covered = needs.iter().filter_map(|(host, need)| {
        let is_own = matches!(need.source, Ok(CertificateSource::Secret(..)) | Err(Obstacle::NoSecret(_)));
        let wildcard = wildcard_over(host).filter(|it| !is_own && can_serve(state, &needs, it, need, now))?;
        Some((host.clone(), wildcard))
    });
    for (host, wildcard) in covered.collect::<Vec<_>>() {
        if let Some((need, wildcard)) = needs.remove(&host).zip(needs.get_mut(&wildcard)) {
            wildcard.users.extend(need.users);
        }
    }
    limit_previews(state, &mut needs, now);
    // It is never covered by a wildcard, whose key may come from an app's secret.
    if let Some(host) = state.api_host() {
        let source = automatic_source(issuers, &host).map_err(|_| Obstacle::NoAcmeForApi);
        needs.insert(host, Need { source, users: BTreeSet::new() });
    }
    needs
}

/// Holds back the first certificates of previews beyond their weekly share. Renewals do not count against the CA's limit.
fn limit_previews(state: &State, needs: &mut Needs, now: Timestamp) {
    let Some(domain) = &state.preview_domain() else { return };
    let is_limited = |source: &CertificateSource| matches!(source, CertificateSource::Acme(directory) if directory.starts_with(LETS_ENCRYPT));
    // The certificates of removed previews stay stored until they expire.
    let records = &state.certificates.records;
    let issued =
        records.iter().filter(|(name, _)| is_in_domain(name, domain)).filter_map(|(_, record)| record.issued.as_ref());
    let recent = issued.filter(|issued| is_limited(&issued.source) && now.since_ms(issued.facts.not_before) < WEEK_MS);
    let allowance = PREVIEW_CERTIFICATES_MAX.saturating_sub(recent.count());
    let waiting = needs.iter_mut().filter(|(name, need)| {
        is_in_domain(name, domain)
            && !name.starts_with("*.")
            && need.source.as_ref().is_ok_and(is_limited)
            && records.get(*name).is_none_or(|record| record.issued.is_none())
            && need.users.iter().all(|(_, app)| state.environment_of(&PathId::from(app)).is_some())
    });
    for (_, need) in waiting.skip(allowance) {
        need.source = Err(Obstacle::PreviewLimit);
    }
}

/// Returns the wildcard that covers a host. Clients accept none directly under a top-level domain.
fn wildcard_over(host: &str) -> Option<String> {
    let (first, parent) = host.split_once('.')?;
    (first != "*" && parent.contains('.')).then(|| format!("*.{parent}"))
}

/// Returns whether a wildcard is needed and has a certificate for the apps of `host`, or is about to get one.
fn can_serve(state: &State, needs: &Needs, wildcard: &str, host: &Need, now: Timestamp) -> bool {
    let Some(need) = needs.get(wildcard) else { return false };
    // One group's secret must not replace another group's automatic certificate.
    if let Ok(CertificateSource::Secret(path, _)) = &need.source
        && !host.users.iter().all(|it| state.is_route_secret_for(path, &it.1))
    {
        return false;
    }
    let record = state.certificates.records.get(wildcard);
    let is_expected = |source| record.and_then(|it| it.failure_of(source)).is_none();
    record.is_some_and(|it| it.valid_at(now).is_some()) || need.source.as_ref().is_ok_and(is_expected)
}

fn automatic_source(issuers: &Issuers, name: &str) -> Result<CertificateSource, Obstacle> {
    if name.rsplit('.').next() == Some("localhost") {
        return issuers.local.clone().map(CertificateSource::Local).ok_or(Obstacle::NotPublic);
    }
    match &issuers.acme {
        _ if name == "*" || name.parse::<IpAddr>().is_ok() => Err(Obstacle::NotPublic),
        None if issuers.local.is_some() => Err(Obstacle::NotLocal),
        None => Err(Obstacle::NoAcme),
        Some(_) if name.starts_with("*.") && !issuers.dns => Err(Obstacle::NoDns),
        Some(directory) => Ok(CertificateSource::Acme(directory.clone())),
    }
}
