//! Stored TLS credentials.

use crate::subject::Subject;
use crate::{Error, files};
use rcgen::{CertificateParams, KeyPair};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use sha2::{Digest, Sha256};
use std::fmt;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};
use x509_parser::time::ASN1Time;
use x509_parser::x509::X509Name;

/// One file holds everything, so the key always matches the certificate.
const FILE: &str = "papers.pem";

/// A private key, its certificate and the trusted CAs.
pub struct Credentials {
    /// The key, the certificate and the [CA chain](crate::Authority::backing), in that order.
    text: String,
    key: PrivateKeyDer<'static>,
    /// All certificates, leaf first.
    chain: Vec<CertificateDer<'static>>,
    /// The self-signed CA certificates. The last one issued the leaf; there are several during a rotation.
    authorities: Vec<CertificateDer<'static>>,
    subject: Subject,
    validity: Validity,
}

/// A validity period, in Unix seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Validity {
    /// The first valid second.
    pub from: i64,
    /// The last valid second.
    pub to: i64,
}

/// A new private key and its certificate signing request.
pub struct SigningRequest {
    key: KeyPair,
    text: String,
}

impl Credentials {
    /// Parses the output of [`Credentials::to_pem`].
    pub fn from_pem(text: &str) -> Result<Self, Error> {
        let damaged = Error::Damaged { what: "the TLS key and certificates" };
        let key = PrivateKeyDer::from_pem_slice(text.as_bytes());
        let certificates = CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<Vec<_>, _>>();
        let (Ok(key), Ok(chain)) = (key, certificates) else { return Err(damaged) };
        let authorities: Vec<_> = chain.iter().filter(|it| is_ca(it)).cloned().collect();
        let own = chain.first().filter(|_| !authorities.is_empty());
        let Some((subject, validity)) = own.and_then(|it| Subject::of(it).zip(Validity::of(it))) else {
            return Err(damaged);
        };
        Ok(Self { text: text.to_owned(), key, chain, authorities, subject, validity })
    }

    /// Returns the PEM text that [`Credentials::store`] saves, including the private key.
    pub fn to_pem(&self) -> &str {
        &self.text
    }

    /// Loads the credentials from a data directory, if it has any.
    pub fn load(data_dir: &Path) -> Result<Option<Self>, Error> {
        files::read(&data_dir.join(crate::IDENTITY_DIR), FILE)?.map(|it| Self::from_pem(&it)).transpose()
    }

    /// Saves the credentials in a data directory, replacing existing ones.
    pub fn store(&self, data_dir: &Path) -> Result<(), Error> {
        files::write(&data_dir.join(crate::IDENTITY_DIR), FILE, &self.text)
    }

    /// Returns the certificate's subject.
    pub fn subject(&self) -> &Subject {
        &self.subject
    }

    /// Returns the certificate's validity period.
    pub fn validity(&self) -> Validity {
        self.validity
    }

    pub(crate) fn key(&self) -> PrivateKeyDer<'static> {
        self.key.clone_key()
    }

    /// Returns the full chain, in which a joining client finds its CA.
    pub(crate) fn chain(&self) -> Vec<CertificateDer<'static>> {
        self.chain.clone()
    }

    pub(crate) fn authorities(&self) -> &[CertificateDer<'static>] {
        &self.authorities
    }

    /// Returns the fingerprints of the trusted CAs, newest last.
    pub fn trusted_cas(&self) -> Vec<String> {
        self.authorities.iter().map(|it| fingerprint(it)).collect()
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials")
            .field("subject", &self.subject)
            .field("valid", &self.validity)
            .finish_non_exhaustive()
    }
}

/// Generates a P-256 key. The library's default, P-384, would multiply the cost of each handshake, even as a CA's key.
pub(crate) fn generate_key() -> Result<KeyPair, Error> {
    Ok(KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?)
}

impl SigningRequest {
    /// Generates a key.
    pub fn new() -> Result<Self, Error> {
        let key = generate_key()?;
        let text = CertificateParams::default().serialize_request(&key)?.pem()?;
        Ok(Self { key, text })
    }

    /// Returns the signing request: the public key, signed with the private key. It names no subject.
    pub fn to_pem(&self) -> &str {
        &self.text
    }

    /// Combines the key with its issued certificate and the CA chain.
    pub fn to_credentials(&self, certificate: &str, authorities: &str) -> Result<Credentials, Error> {
        Credentials::from_pem(&[&self.key.serialize_pem(), certificate, authorities].concat())
    }
}

impl fmt::Display for Validity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "from {} to {}", format_unix_time(self.from), format_unix_time(self.to))
    }
}

impl Validity {
    pub(crate) fn of(certificate: &[u8]) -> Option<Self> {
        let (_, certificate) = x509_parser::parse_x509_certificate(certificate).ok()?;
        let valid = certificate.validity();
        Some(Self { from: valid.not_before.timestamp(), to: valid.not_after.timestamp() })
    }

    /// Returns the validity period of the first certificate in a PEM text.
    pub fn of_pem(text: &[u8]) -> Option<Self> {
        Self::of(&CertificateDer::from_pem_slice(text).ok()?)
    }

    /// Returns whether `now` is within the period.
    pub fn contains(&self, now: SystemTime) -> bool {
        (self.from..=self.to).contains(&seconds(now))
    }

    /// Returns whether half the period has passed, so that renewal is due.
    pub fn is_half_over(&self, now: SystemTime) -> bool {
        seconds(now) > self.from.midpoint(self.to)
    }
}

/// Returns the fingerprints of the CA certificates in a PEM text, in order.
pub fn ca_fingerprints(text: &[u8]) -> Vec<String> {
    let all = CertificateDer::pem_slice_iter(text).filter_map(Result::ok);
    all.filter(|it| is_ca(it)).map(|it| fingerprint(&it)).collect()
}

/// Returns whether a certificate is self-issued.
pub(crate) fn is_ca(certificate: &[u8]) -> bool {
    issuer_name(certificate).is_some_and(|it| subject_name(certificate) == Some(it))
}

/// Returns the common name of a certificate's issuer.
pub(crate) fn issuer_name(certificate: &[u8]) -> Option<String> {
    common_name(x509_parser::parse_x509_certificate(certificate).ok()?.1.issuer())
}

/// Returns the common name of a certificate's subject.
pub(crate) fn subject_name(certificate: &[u8]) -> Option<String> {
    common_name(x509_parser::parse_x509_certificate(certificate).ok()?.1.subject())
}

fn common_name(name: &X509Name<'_>) -> Option<String> {
    Some(name.iter_common_name().next()?.as_str().ok()?.to_owned())
}

/// Converts to Unix seconds.
pub(crate) fn seconds(time: SystemTime) -> i64 {
    time.duration_since(UNIX_EPOCH).map_or(0, |it| it.as_secs() as i64)
}

/// Formats Unix seconds for display.
pub fn format_unix_time(seconds: i64) -> String {
    ASN1Time::from_timestamp(seconds).map_or_else(|_| seconds.to_string(), |it| it.to_string())
}

/// Returns a CA's fingerprint: the first half of its certificate's SHA-256.
pub(crate) fn fingerprint(certificate: &[u8]) -> String {
    hex(&Sha256::digest(certificate)[..16])
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    use fmt::Write as _;
    bytes.iter().fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    })
}
