//! What was wrong with a server that was dialled by `https`, in words.

use super::Fingerprint;
use model::Timestamp;
use std::error::Error;
use std::io;
use tokio_rustls::rustls::pki_types::UnixTime;
use tokio_rustls::rustls::{self, CertificateError, InvalidMessage};

/// Somebody whose certificate was made by an authority that is not known here: by this one.
#[derive(Debug, thiserror::Error)]
#[error("its certificate was made by an authority that is not known here, {0}")]
pub(super) struct Stranger(pub(super) Fingerprint);

/// Why a server is not taken for who it should be.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// An authority that is not known here made its certificate: this one.
    #[error("its certificate was made by an authority that is not known here, {0}")]
    Authority(Fingerprint),
    /// Its certificate is not good at this time.
    #[error("{0}")]
    Time(String),
    /// Its certificate is for others.
    #[error("its certificate is for {names}, and it was called {called}")]
    Name {
        /// What it was called.
        called: String,
        /// For whom the certificate is.
        names: String,
    },
    /// It does not speak TLS.
    #[error("it does not speak TLS")]
    Plain,
    /// Something else is wrong.
    #[error("{0}")]
    Other(String),
}

impl Fault {
    /// What was wrong where a connection failed; `None`: TLS is not the reason.
    pub fn of(error: &(dyn Error + 'static)) -> Option<Self> {
        let of_certificate = match find(error)? {
            rustls::Error::InvalidCertificate(it) => it,
            rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType) => return Some(Self::Plain),
            other => return Some(Self::Other(other.to_string())),
        };
        let shown = |it: &UnixTime| Timestamp(it.as_secs() * 1000).to_string();
        Some(match of_certificate {
            CertificateError::Other(other) => match other.0.downcast_ref::<Stranger>() {
                Some(Stranger(authority)) => Self::Authority(authority.clone()),
                None => Self::Other(other.to_string()),
            },
            CertificateError::ExpiredContext { time, not_after } => {
                Self::Time(format!("its certificate was good until {}, and it is {}", shown(not_after), shown(time)))
            }
            CertificateError::NotValidYetContext { time, not_before } => {
                Self::Time(format!("its certificate is good from {} on, and it is {}", shown(not_before), shown(time)))
            }
            CertificateError::NotValidForNameContext { expected, presented } => {
                // As the library has them: `DnsName("a")`, `IpAddress(10.0.0.1)`.
                let bare = |it: &String| it.split(['(', ')']).nth(1).unwrap_or(it).trim_matches('"').to_owned();
                let names: Vec<_> = presented.iter().map(bare).collect();
                let names = if names.is_empty() { "nobody".to_owned() } else { names.join(", ") };
                Self::Name { called: expected.to_str().into_owned(), names }
            }
            other => Self::Other(format!("its certificate is not good: {other}")),
        })
    }
}

/// The library's error, however deep it lies: errors of connections hide what is in them from `source`.
fn find<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a rustls::Error> {
    let inner = error.downcast_ref::<io::Error>().and_then(io::Error::get_ref);
    let inner = inner.map(|it| -> &'a (dyn Error + 'static) { it });
    error.downcast_ref().or_else(|| find(inner.or_else(|| error.source())?))
}
