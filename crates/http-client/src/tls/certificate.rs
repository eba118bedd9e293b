//! The API server's TLS certificates: its own, and the one for the cluster's domain.

use super::provider;
use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;
use std::sync::{Arc, PoisonError, RwLock};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::client::verify_server_name;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::rustls::server::{ClientHello, ParsedCertificate, ResolvesServerCert};
use tokio_rustls::rustls::sign::CertifiedKey;
use tokio_rustls::rustls::{ServerConfig, version};

/// The ALPN protocol.
const HTTP: &[u8] = b"http/1.1";

/// A certificate and its key. Clones share state, so a replacement applies to all.
#[derive(Clone)]
pub struct Certificate(Arc<RwLock<Configs>>);

/// A second certificate, for the clients that ask for one host name.
#[derive(Clone, PartialEq, Eq)]
pub struct HostCertificate {
    pub host: String,
    /// The chain as PEM, leaf first.
    pub chain: String,
    /// The private key as PEM.
    pub key: String,
    /// If the server's own certificate also covers the host, only connections from these addresses get this one. Other
    /// clients may already use the name and trust only the CA of the server's own.
    pub proxies: BTreeSet<IpAddr>,
}

/// The certificates to choose from.
#[derive(Clone, Debug)]
struct Choice {
    own: Arc<CertifiedKey>,
    named: Option<(String, Arc<CertifiedKey>)>,
}

struct Configs {
    choice: Choice,
    proxies: BTreeSet<IpAddr>,
    for_proxies: Arc<ServerConfig>,
    for_others: Arc<ServerConfig>,
}

impl Certificate {
    /// Parses a PEM certificate chain (leaf first) and its key.
    ///
    /// # Errors
    ///
    /// Returns a message for the user if they are invalid.
    pub fn new(certificates: &[u8], key: &[u8]) -> Result<Self, String> {
        let choice = Choice { own: parse(certificates, key)?, named: None };
        Ok(Self(Arc::new(RwLock::new(Configs::new(choice, BTreeSet::new())))))
    }

    /// Replaces the certificate for new connections.
    ///
    /// # Errors
    ///
    /// Returns a message for the user and keeps the current certificate if the new one is invalid.
    pub fn replace(&self, certificates: &[u8], key: &[u8]) -> Result<(), String> {
        let own = parse(certificates, key)?;
        let mut configs = self.0.write().unwrap_or_else(PoisonError::into_inner);
        *configs = Configs::new(Choice { own, named: configs.choice.named.clone() }, configs.proxies.clone());
        Ok(())
    }

    /// Sets or removes the second certificate for new connections.
    ///
    /// # Errors
    ///
    /// Returns a message for the user and keeps the current one if the new one is invalid.
    pub fn set_host_certificate(&self, new: Option<&HostCertificate>) -> Result<(), String> {
        let named = match new {
            Some(new) => Some((new.host.clone(), parse(new.chain.as_bytes(), new.key.as_bytes())?)),
            None => None,
        };
        let proxies = new.map(|new| new.proxies.clone()).unwrap_or_default();
        let mut configs = self.0.write().unwrap_or_else(PoisonError::into_inner);
        *configs = Configs::new(Choice { own: Arc::clone(&configs.choice.own), named }, proxies);
        Ok(())
    }

    /// Returns a TLS acceptor for a connection from `peer`.
    pub fn acceptor(&self, peer: IpAddr) -> TlsAcceptor {
        let configs = self.0.read().unwrap_or_else(PoisonError::into_inner);
        let is_proxy = configs.proxies.contains(&peer.to_canonical());
        Arc::clone(if is_proxy { &configs.for_proxies } else { &configs.for_others }).into()
    }
}

impl fmt::Debug for Certificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Certificate").finish_non_exhaustive()
    }
}

impl fmt::Debug for HostCertificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HostCertificate").field("host", &self.host).finish_non_exhaustive()
    }
}

impl Configs {
    fn new(choice: Choice, proxies: BTreeSet<IpAddr>) -> Self {
        let named = choice.named.clone().filter(|(host, _)| !covers(&choice.own, host));
        let for_others = config(Choice { own: Arc::clone(&choice.own), named });
        Self { for_proxies: config(choice.clone()), for_others, choice, proxies }
    }
}

impl ResolvesServerCert for Choice {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let is_requested = |host: &str| hello.server_name().is_some_and(|name| name.eq_ignore_ascii_case(host));
        let named = self.named.as_ref().filter(|(host, _)| is_requested(host));
        Some(Arc::clone(named.map_or(&self.own, |(_, certificate)| certificate)))
    }
}

fn covers(certificate: &CertifiedKey, host: &str) -> bool {
    let leaf = certificate.cert.first().and_then(|leaf| ParsedCertificate::try_from(leaf).ok());
    leaf.zip(ServerName::try_from(host).ok()).is_some_and(|(leaf, name)| verify_server_name(&leaf, &name).is_ok())
}

fn parse(certificates: &[u8], key: &[u8]) -> Result<Arc<CertifiedKey>, String> {
    let certificates = CertificateDer::pem_slice_iter(certificates).collect::<Result<Vec<_>, _>>();
    let certificates = certificates.map_err(|err| format!("cannot read the certificate: {err}"))?;
    if certificates.is_empty() {
        return Err("no PEM certificate found".to_owned());
    }
    let key = PrivateKeyDer::from_pem_slice(key).map_err(|err| format!("cannot read the key: {err}"))?;
    let parsed = CertifiedKey::from_der(certificates, key, &provider());
    parsed.map(Arc::new).map_err(|err| format!("the certificate does not match the key: {err}"))
}

fn config(choice: Choice) -> Arc<ServerConfig> {
    let mut config = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&version::TLS13, &version::TLS12])
        .expect("the provider supports both versions")
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(choice));
    config.alpn_protocols = vec![HTTP.to_vec()];
    Arc::new(config)
}
