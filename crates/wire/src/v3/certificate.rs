//! The routes' certificates. Responses never contain a private key.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Response of `GET /v3/certificates`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CertificateList {
    /// The certificates, sorted by name.
    pub certificates: Vec<Certificate>,
}

/// A certificate that a route needs, or that is kept until it expires.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Certificate {
    /// The host name or wildcard.
    pub name: String,
    /// `valid`, `expiring`, `expired`, `pending`, `failing`, `unavailable` or `unused`.
    pub status: String,
    /// The problem and its fix, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// The route hosts that it serves.
    pub hosts: Vec<String>,
    /// The apps that have those routes.
    pub apps: Vec<String>,
    /// `acme`, `local` or `secret`. Absent if there is no certificate and none can be obtained.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// The secret that holds it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
    /// The CA that signed the current certificate. Absent, like the next three fields, until there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub issuer: Option<String>,
    /// Its serial number in hexadecimal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub serial: Option<String>,
    /// The start of its validity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_before: Option<String>,
    /// The end of its validity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_after: Option<String>,
    /// When it is due for renewal. Absent if the cluster does not renew it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub renew_at: Option<String>,
    /// Whether a new certificate has been requested or is being ordered.
    pub renewing: bool,
    /// Why the last attempt to obtain a certificate failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<CertificateFailure>,
}

/// A failed attempt to obtain a certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CertificateFailure {
    /// What went wrong.
    pub reason: String,
    /// The number of consecutive failures.
    pub attempts: u32,
    /// When it failed.
    pub at: String,
    /// When the next attempt is due.
    pub retry_at: String,
}

/// Body of `POST /v3/certificates/renew`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(example = serde_json::json!({ "host": "pay.example.com" }))]
pub struct RenewalRequest {
    /// The certificate's name, or a route host that it serves.
    pub host: String,
}
