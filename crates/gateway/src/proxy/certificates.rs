//! Chooses the certificate for a TLS handshake.

use arc_swap::ArcSwap;
use model::gateway::{Challenge, TableUpdate, TlsCertificate};
use rustls::crypto::ring;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{InconsistentKeys, ServerConfig};
use std::error::Error;
use std::sync::{Arc, OnceLock};

/// The ALPN protocol of TLS-ALPN-01 validation.
pub(crate) const ACME_ALPN: &[u8] = b"acme-tls/1";

type BoxError = Box<dyn Error + Send + Sync>;

/// The table's certificates and TLS-ALPN-01 challenges.
#[derive(Debug)]
pub(crate) struct Certificates {
    hosts: ArcSwap<Entries>,
    challenges: ArcSwap<Entries>,
    /// Self-signed, so that a client without a matching certificate gets a certificate error instead of a reset.
    fallback: Arc<CertifiedKey>,
}

type Entries = imbl::HashMap<String, Arc<Entry>>;

/// Parsed on first use, so that a table with thousands of certificates applies quickly.
#[derive(Debug)]
struct Entry {
    pem: Arc<TlsCertificate>,
    parsed: OnceLock<Option<Arc<CertifiedKey>>>,
}

impl Certificates {
    pub(crate) fn new() -> Result<Arc<Self>, BoxError> {
        let mut params = rcgen::CertificateParams::new(["gateway.invalid".to_owned()])?;
        params.distinguished_name.push(rcgen::DnType::CommonName, "Ekiden gateway: no certificate for this host");
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let fallback = parse(&TlsCertificate { chain: params.self_signed(&key)?.pem(), key: key.serialize_pem() })?;
        Ok(Arc::new(Self { hosts: ArcSwap::default(), challenges: ArcSwap::default(), fallback }))
    }

    pub(crate) fn server_config(self: Arc<Self>) -> Result<ServerConfig, BoxError> {
        let builder = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()));
        let mut config = builder.with_safe_default_protocol_versions()?.with_no_client_auth().with_cert_resolver(self);
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec(), b"http/1.0".to_vec(), ACME_ALPN.to_vec()];
        config.ticketer = ring::Ticketer::new()?;
        Ok(config)
    }

    /// Applies changes. Callers must not do so concurrently.
    pub(crate) fn update(&self, changes: &TableUpdate) {
        apply(&self.hosts, changes.certificates.iter().map(|(host, it)| (host, it.clone())));
        let certificate = |it: &Option<Challenge>| match it {
            Some(Challenge::TlsAlpn(certificate)) => Some(Arc::new(certificate.clone())),
            _ => None,
        };
        apply(&self.challenges, changes.challenges.iter().map(|(host, it)| (host, certificate(it))));
    }
}

impl ResolvesServerCert for Certificates {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let name = hello.server_name().unwrap_or_default().trim_end_matches('.');
        if hello.alpn().is_some_and(|offered| offered.eq([ACME_ALPN])) {
            return find(&self.challenges.load(), name);
        }
        let hosts = self.hosts.load();
        let wildcard = || find(&hosts, &format!("*.{}", name.split_once('.')?.1));
        find(&hosts, name).or_else(wildcard).or_else(|| find(&hosts, "*")).or_else(|| Some(Arc::clone(&self.fallback)))
    }
}

fn apply<'a>(entries: &ArcSwap<Entries>, changes: impl Iterator<Item = (&'a String, Option<Arc<TlsCertificate>>)>) {
    let mut changed = Entries::clone(&entries.load());
    for (host, pem) in changes {
        match pem {
            Some(pem) => changed.insert(host.clone(), Arc::new(Entry { pem, parsed: OnceLock::new() })),
            None => changed.remove(host),
        };
    }
    entries.store(Arc::new(changed));
}

fn find(entries: &Entries, host: &str) -> Option<Arc<CertifiedKey>> {
    let entry = entries.get(host)?;
    let report = |error: &BoxError| tracing::error!(host, %error, "cannot use the certificate");
    entry.parsed.get_or_init(|| parse(&entry.pem).inspect_err(report).ok()).clone()
}

fn parse(pem: &TlsCertificate) -> Result<Arc<CertifiedKey>, BoxError> {
    let chain = CertificateDer::pem_slice_iter(pem.chain.as_bytes()).collect::<Result<Vec<_>, _>>()?;
    let key = ring::sign::any_supported_type(&PrivateKeyDer::from_pem_slice(pem.key.as_bytes())?)?;
    let certified = CertifiedKey::new(chain, key);
    // Other errors are expected: the check cannot parse the critical extension of a challenge certificate.
    match certified.keys_match() {
        Err(
            error @ (rustls::Error::InconsistentKeys(InconsistentKeys::KeyMismatch)
            | rustls::Error::NoCertificatesPresented),
        ) => Err(error.into()),
        _ => Ok(Arc::new(certified)),
    }
}
