//! TLS settings for HTTPS clients (the CLI and servers' outbound requests) and for the API server.
//!
//! - `error`: readable TLS errors.
//! - `certificate`: the API server's certificate.

mod certificate;
mod error;

pub use certificate::{Certificate, HostCertificate};
pub use error::TlsError;

use error::UnknownCaError;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::connect::HttpConnector;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::fmt::{self, Write as _};
use std::io;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use tokio_rustls::rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, ring, verify_tls12_signature, verify_tls13_signature,
};
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, OtherError, RootCertStore, SignatureScheme, version,
};

/// Locations of the system CA bundle, which includes locally added CAs.
const SYSTEM_CA_BUNDLES: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// The CAs to verify a server against.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Trust {
    /// The system's CAs.
    #[default]
    System,
    /// Only the CAs in this PEM file.
    File(PathBuf),
    /// Only the CA with this fingerprint, which the server includes in its chain.
    Pinned(Fingerprint),
}

/// A certificate fingerprint: the first half of its SHA-256, in lowercase hex.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Fingerprint(String);

/// Length of a fingerprint in hex digits.
const DIGITS: usize = 32;

impl Fingerprint {
    fn of(certificate: &CertificateDer<'_>) -> Self {
        let sum = Sha256::digest(certificate);
        Self(sum.iter().take(DIGITS / 2).fold(String::new(), |mut text, byte| {
            let _ = write!(text, "{byte:02x}");
            text
        }))
    }
}

impl FromStr for Fingerprint {
    type Err = String;

    /// Parses a full or half SHA-256, including the output of `openssl x509 -fingerprint -sha256`.
    fn from_str(typed: &str) -> Result<Self, String> {
        let digits = typed.rsplit('=').next().unwrap_or_default().replace([':', ' '], "").to_ascii_lowercase();
        if !(DIGITS..=2 * DIGITS).contains(&digits.len()) || !digits.bytes().all(|it| it.is_ascii_hexdigit()) {
            return Err(format!(
                "invalid fingerprint `{typed}`; expected at least {DIGITS} hex digits of a certificate's SHA-256"
            ));
        }
        Ok(Self(digits[..DIGITS].to_owned()))
    }
}

impl TryFrom<String> for Fingerprint {
    type Error = String;

    fn try_from(typed: String) -> Result<Self, String> {
        typed.parse()
    }
}

impl From<Fingerprint> for String {
    fn from(it: Fingerprint) -> Self {
        it.0
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Returns a connector for both `http` and `https` URLs.
///
/// # Errors
///
/// Returns a message for the user if the CA file is invalid.
pub fn connector(
    plain: HttpConnector,
    trust: &Trust,
    is_secure: bool,
) -> Result<HttpsConnector<HttpConnector>, String> {
    let config = client_config(trust, is_secure)?;
    Ok(HttpsConnectorBuilder::new().with_tls_config(config).https_or_http().enable_http1().wrap_connector(plain))
}

/// Builds the TLS settings of a client. The system's CAs are loaded only if `is_secure` is set.
///
/// # Errors
///
/// Returns a message for the user if the CA file is invalid.
pub fn client_config(trust: &Trust, is_secure: bool) -> Result<ClientConfig, String> {
    let (mut roots, mut pinned_ca) = (RootCertStore::empty(), None);
    match trust {
        // Loading them takes longer than most requests.
        Trust::System if is_secure => roots = system_roots(),
        Trust::System => {}
        Trust::File(file) => roots = file_roots(file)?,
        Trust::Pinned(it) => pinned_ca = Some(it.clone()),
    }
    let provider = provider();
    let servers = ServerVerifier { roots, pinned_ca, algorithms: provider.signature_verification_algorithms };
    let config = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&version::TLS13, &version::TLS12])
        .expect("the provider supports both versions")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(servers))
        .with_no_client_auth();
    Ok(config)
}

/// Returns the certificate with this fingerprint as DER, from the chain of a server that it verifies.
///
/// # Errors
///
/// The server is unreachable without a proxy, or is not trusted.
pub async fn pinned_certificate(host: &str, port: u16, pinned: &Fingerprint) -> io::Result<Vec<u8>> {
    let config = client_config(&Trust::Pinned(pinned.clone()), true).map_err(io::Error::other)?;
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    let plain = tokio::net::TcpStream::connect((host, port)).await?;
    let stream = tokio_rustls::TlsConnector::from(Arc::new(config)).connect(name, plain).await?;
    let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
    let found = chain.iter().find(|certificate| Fingerprint::of(certificate) == *pinned);
    found.map(|certificate| certificate.to_vec()).ok_or_else(|| io::ErrorKind::NotFound.into())
}

/// Returns the system's usable CA certificates as DER, for a client that builds its own TLS settings.
pub fn system_certificates() -> Vec<Vec<u8>> {
    let usable = system_bundle().filter(|certificate| RootCertStore::empty().add(certificate.clone()).is_ok());
    usable.map(|certificate| certificate.to_vec()).collect()
}

fn system_bundle() -> impl Iterator<Item = CertificateDer<'static>> {
    let file = SYSTEM_CA_BUNDLES.into_iter().map(Path::new).find(|file| file.exists());
    file.and_then(|file| CertificateDer::pem_file_iter(file).ok()).into_iter().flatten().filter_map(Result::ok)
}

fn provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}

fn system_roots() -> RootCertStore {
    let mut roots = RootCertStore::empty();
    // Ignore unusable certificates in the system bundle.
    roots.add_parsable_certificates(system_bundle());
    if roots.is_empty() {
        roots.roots = webpki_roots::TLS_SERVER_ROOTS.to_vec();
    }
    roots
}

fn file_roots(file: &Path) -> Result<RootCertStore, String> {
    let mut roots = RootCertStore::empty();
    let wrong = |why: &dyn fmt::Display| format!("invalid CA file {}: {why}", file.display());
    for it in CertificateDer::pem_file_iter(file).map_err(|err| wrong(&err))? {
        let certificate = it.map_err(|err| wrong(&err))?;
        roots.add(certificate).map_err(|err| wrong(&err))?;
    }
    if roots.is_empty() { Err(wrong(&"it contains no certificate")) } else { Ok(roots) }
}

/// Standard certificate verification, except that a CA can be pinned by fingerprint and errors identify an unknown CA.
#[derive(Debug)]
struct ServerVerifier {
    roots: RootCertStore,
    /// A pinned CA, which replaces `roots`.
    pinned_ca: Option<Fingerprint>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let mut shown = RootCertStore::empty();
        let roots = if let Some(known) = &self.pinned_ca {
            // The certificate may be self-signed.
            if Fingerprint::of(end_entity) == *known {
                return Ok(ServerCertVerified::assertion());
            }
            let authority = intermediates.iter().find(|it| Fingerprint::of(it) == *known);
            authority.map(|it| shown.add(it.clone().into_owned())).transpose()?;
            &shown
        } else {
            &self.roots
        };
        let certificate = ParsedCertificate::try_from(end_entity)?;
        let algorithms = self.algorithms.all;
        verify_server_cert_signed_by_trust_anchor(&certificate, roots, intermediates, now, algorithms).map_err(
            |error| match error {
                Error::InvalidCertificate(CertificateError::UnknownIssuer) => {
                    let unknown = UnknownCaError(Fingerprint::of(intermediates.last().unwrap_or(end_entity)));
                    CertificateError::Other(OtherError(Arc::new(unknown))).into()
                }
                other => other,
            },
        )?;
        verify_server_name(&certificate, server_name)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_common_fingerprint_formats() {
        let whole = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
        let known = Fingerprint::of(&CertificateDer::from(b"abc".to_vec()));
        assert_eq!(known.to_string(), &whole[..32]);
        let openssl = "sha256 Fingerprint=BA:78:16:BF:8F:01:CF:EA:41:41:40:DE:5D:AE:22:23:B0:03:61:A3";
        for typed in [whole, &whole[..32], openssl] {
            assert_eq!(typed.parse(), Ok(known.clone()), "{typed}");
        }
        for typed in ["", &whole[..31], &format!("{whole}0"), "xa7816bf8f01cfea414140de5dae2223"] {
            assert!(typed.parse::<Fingerprint>().is_err(), "{typed}");
        }
    }
}
