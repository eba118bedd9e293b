//! TLS configuration of the API.

use super::Violations;
use super::aliases::variable;
use serde::Deserialize;
use std::path::PathBuf;

/// The `[tls]` section and its flags.
#[derive(Clone, Debug, Default, PartialEq, Eq, clap::Args, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct TlsArgs {
    /// The API's certificate chain, in PEM [default: issued by the cluster CA, unless the API listens on loopback]
    #[arg(long = "tls-certificate", env = "EKIDEN_TLS_CERTIFICATE", value_name = "FILE")]
    pub(crate) certificate: Option<PathBuf>,
    /// The certificate's private key, in PEM
    #[arg(long = "tls-key", env = "EKIDEN_TLS_KEY", value_name = "FILE")]
    pub(crate) key: Option<PathBuf>,
    /// Serve plain HTTP, for use behind a proxy that terminates TLS [default: false]
    #[arg(long = "tls-disabled", alias = "tls-off", env = variable("EKIDEN_TLS_DISABLED"), num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    #[serde(alias = "off")]
    pub(crate) disabled: Option<bool>,
}

/// The source of the API's certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Tls {
    /// Plain HTTP.
    Off,
    /// A certificate issued by the cluster CA.
    ClusterCa,
    /// The operator's own certificate.
    Files { certificate: PathBuf, key: PathBuf },
}

impl TlsArgs {
    pub(crate) fn or(self, file: Self) -> Self {
        Self {
            certificate: self.certificate.or(file.certificate),
            key: self.key.or(file.key),
            disabled: self.disabled.or(file.disabled),
        }
    }

    /// If `is_private`, the default is plain HTTP.
    pub(crate) fn check(self, is_private: bool, violations: &mut Violations) -> Tls {
        let is_disabled = self.disabled.unwrap_or(false);
        match (self.certificate, self.key) {
            (Some(certificate), Some(key)) if !is_disabled => return Tls::Files { certificate, key },
            (None, None) => {}
            (Some(_), None) => violations.add("tls.key", "is required when tls.certificate is set"),
            (None, Some(_)) => violations.add("tls.certificate", "is required when tls.key is set"),
            (Some(_), Some(_)) => {
                violations.add("tls.disabled", "cannot be combined with a certificate; remove one of them");
            }
        }
        if is_disabled || is_private { Tls::Off } else { Tls::ClusterCa }
    }
}
