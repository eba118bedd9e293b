//! The validated `[acme]` settings.

use crate::dns::DnsConfig;
use std::path::PathBuf;
use std::str::FromStr;

/// The directory of Let's Encrypt's production CA.
pub const DEFAULT_DIRECTORY: &str = instant_acme::LetsEncrypt::Production.url();

/// How to reach an ACME CA and prove control of names. Having one implies that the operator accepted the CA's terms.
#[derive(Clone, Debug)]
pub struct AcmeConfig {
    /// The CA's directory URL.
    pub directory: String,
    /// The account's contact address.
    pub email: String,
    /// The CAs that verify the directory's HTTPS certificate, instead of the system's.
    pub ca_file: Option<PathBuf>,
    /// The challenge for host names. Wildcards always use DNS-01.
    pub challenge: ChallengeKind,
    /// How to publish DNS-01 records.
    pub dns: Option<DnsConfig>,
}

/// A way to prove control of a name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ChallengeKind {
    /// The CA fetches a token from port 80.
    #[default]
    Http,
    /// The CA checks a certificate on port 443.
    TlsAlpn,
    /// The CA looks up a TXT record.
    Dns,
}

impl ChallengeKind {
    /// Returns its name in the ACME protocol and in the configuration.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Http => "http-01",
            Self::TlsAlpn => "tls-alpn-01",
            Self::Dns => "dns-01",
        }
    }
}

impl FromStr for ChallengeKind {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = [Self::Http, Self::TlsAlpn, Self::Dns].into_iter().find(|it| it.name().eq_ignore_ascii_case(text));
        found.ok_or_else(|| format!("`{text}` is not a challenge type; use http-01, tls-alpn-01 or dns-01"))
    }
}
