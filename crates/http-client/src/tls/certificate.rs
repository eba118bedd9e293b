//! The API server's TLS certificate.

use super::provider;
use std::fmt;
use std::sync::{Arc, PoisonError, RwLock};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::{ServerConfig, version};

/// The ALPN protocol.
const HTTP: &[u8] = b"http/1.1";

/// A certificate and its key. Clones share state, so a replacement applies to all.
#[derive(Clone)]
pub struct Certificate(Arc<RwLock<Arc<ServerConfig>>>);

impl Certificate {
    /// Parses a PEM certificate chain (leaf first) and its key.
    ///
    /// # Errors
    ///
    /// Returns a message for the user if they are invalid.
    pub fn new(certificates: &[u8], key: &[u8]) -> Result<Self, String> {
        Ok(Self(Arc::new(RwLock::new(config(certificates, key)?))))
    }

    /// Replaces the certificate for new connections.
    ///
    /// # Errors
    ///
    /// Returns a message for the user and keeps the current certificate if the new one is invalid.
    pub fn replace(&self, certificates: &[u8], key: &[u8]) -> Result<(), String> {
        let config = config(certificates, key)?;
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = config;
        Ok(())
    }

    /// Returns a TLS acceptor that presents this certificate.
    pub fn acceptor(&self) -> TlsAcceptor {
        Arc::clone(&self.0.read().unwrap_or_else(PoisonError::into_inner)).into()
    }
}

impl fmt::Debug for Certificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Certificate").finish_non_exhaustive()
    }
}

fn config(certificates: &[u8], key: &[u8]) -> Result<Arc<ServerConfig>, String> {
    let certificates = CertificateDer::pem_slice_iter(certificates).collect::<Result<Vec<_>, _>>();
    let certificates = certificates.map_err(|err| format!("cannot read the certificate: {err}"))?;
    if certificates.is_empty() {
        return Err("no PEM certificate found".to_owned());
    }
    let key = PrivateKeyDer::from_pem_slice(key).map_err(|err| format!("cannot read the key: {err}"))?;
    let config = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&version::TLS13, &version::TLS12])
        .expect("the provider supports both versions")
        .with_no_client_auth()
        .with_single_cert(certificates, key);
    let mut config = config.map_err(|err| format!("the certificate does not match the key: {err}"))?;
    config.alpn_protocols = vec![HTTP.to_vec()];
    Ok(Arc::new(config))
}
