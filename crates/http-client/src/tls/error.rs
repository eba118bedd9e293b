//! Readable errors for failed TLS connections.

use super::Fingerprint;
use model::Timestamp;
use std::error::Error;
use std::io;
use tokio_rustls::rustls::pki_types::UnixTime;
use tokio_rustls::rustls::{self, CertificateError, InvalidMessage};

/// The certificate was issued by an untrusted CA with this fingerprint.
#[derive(Debug, thiserror::Error)]
#[error("its certificate was issued by an unknown CA, {0}")]
pub(super) struct UnknownCaError(pub(super) Fingerprint);

/// Why a TLS connection to a server failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TlsError {
    /// The certificate was issued by an untrusted CA with this fingerprint.
    #[error("its certificate was issued by an unknown CA, {0}")]
    UnknownCa(Fingerprint),
    /// The certificate is expired or not yet valid.
    #[error("{0}")]
    Validity(String),
    /// The certificate does not match the host name.
    #[error("its certificate is valid for {names}, not for {called}")]
    NameMismatch {
        /// The requested host name.
        called: String,
        /// The names in the certificate.
        names: String,
    },
    /// The server does not use TLS.
    #[error("it does not use TLS")]
    NotTls,
    /// Any other TLS error.
    #[error("{0}")]
    Other(String),
}

impl TlsError {
    /// Extracts the TLS error from a connection error. Returns `None` if TLS was not the cause.
    pub fn from_error(error: &(dyn Error + 'static)) -> Option<Self> {
        let of_certificate = match find(error)? {
            rustls::Error::InvalidCertificate(it) => it,
            rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType) => return Some(Self::NotTls),
            other => return Some(Self::Other(other.to_string())),
        };
        let shown = |it: &UnixTime| Timestamp(it.as_secs() * 1000).to_string();
        Some(match of_certificate {
            CertificateError::Other(other) => match other.0.downcast_ref::<UnknownCaError>() {
                Some(UnknownCaError(authority)) => Self::UnknownCa(authority.clone()),
                None => Self::Other(other.to_string()),
            },
            CertificateError::ExpiredContext { time, not_after } => {
                Self::Validity(format!("its certificate expired at {} (local time: {})", shown(not_after), shown(time)))
            }
            CertificateError::NotValidYetContext { time, not_before } => Self::Validity(format!(
                "its certificate is not valid until {} (local time: {})",
                shown(not_before),
                shown(time)
            )),
            CertificateError::NotValidForNameContext { expected, presented } => {
                // rustls formats names as `DnsName("a")` or `IpAddress(10.0.0.1)`.
                let bare = |it: &String| it.split(['(', ')']).nth(1).unwrap_or(it).trim_matches('"').to_owned();
                let names: Vec<_> = presented.iter().map(bare).collect();
                let names = if names.is_empty() { "no names".to_owned() } else { names.join(", ") };
                Self::NameMismatch { called: expected.to_str().into_owned(), names }
            }
            other => Self::Other(format!("its certificate is invalid: {other}")),
        })
    }
}

/// Finds the rustls error in a chain, including inside `io::Error`, whose `source` skips the wrapped error.
fn find<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a rustls::Error> {
    let inner = error.downcast_ref::<io::Error>().and_then(io::Error::get_ref);
    let inner = inner.map(|it| -> &'a (dyn Error + 'static) { it });
    error.downcast_ref().or_else(|| find(inner.or_else(|| error.source())?))
}
