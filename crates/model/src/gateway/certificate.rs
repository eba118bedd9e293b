//! The routes' certificates as the cluster state stores them. Private keys are encrypted like secrets.

use crate::{Ciphertext, PathId, Timestamp, Version};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A certificate is reported as expiring this long before its end, or for the last sixth of a shorter life.
const EXPIRY_WARNING_MS: u64 = 14 * 24 * 3_600_000;

/// Everything that the cluster knows about its routes' certificates.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Certificates {
    /// The CAs in the leader's configuration.
    pub issuers: Issuers,
    /// ACME accounts by directory URL.
    pub accounts: OrdMap<String, AcmeAccount>,
    /// Certificates by host name or wildcard.
    pub records: OrdMap<String, Arc<CertificateRecord>>,
}

/// The CAs that the leader can use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Issuers {
    /// The directory URL of the ACME CA.
    pub acme: Option<String>,
    /// Whether DNS-01 is configured, which wildcards need.
    pub dns: bool,
    /// The ID of the local CA, which signs names under `localhost`.
    pub local: Option<String>,
}

/// An account with an ACME CA.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcmeAccount {
    /// The contact address that the CA has.
    pub email: String,
    /// The account's URL and private key.
    pub credentials: Ciphertext,
}

/// The certificate for one name, and the progress towards its next one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CertificateRecord {
    /// The newest certificate.
    pub issued: Option<IssuedCertificate>,
    /// The ACME order in progress.
    pub order: Option<PendingOrder>,
    /// Why the last attempt to get a certificate failed.
    pub failure: Option<CertificateFailure>,
    /// Whether a renewal was requested and has not been attempted yet.
    pub renewal_requested: bool,
}

/// Where a certificate comes from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CertificateSource {
    /// The ACME CA with this directory URL.
    Acme(String),
    /// The local CA with this ID.
    Local(String),
    /// One value of a secret.
    Secret(PathId, Version),
}

/// The public facts of a certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateFacts {
    /// The name of the CA that signed it.
    pub issuer: String,
    /// Its serial number in hexadecimal.
    pub serial: String,
    /// The start of its validity.
    pub not_before: Timestamp,
    /// The end of its validity.
    pub not_after: Timestamp,
}

/// A certificate with its encrypted key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IssuedCertificate {
    /// Where it came from.
    pub source: CertificateSource,
    /// The chain as PEM, leaf first.
    pub chain: String,
    /// The private key as PEM.
    pub key: Ciphertext,
    /// The leaf's issuer and validity.
    pub facts: CertificateFacts,
    /// When to replace it. Ignored for a certificate from a secret.
    pub renew_at: Timestamp,
}

/// An ACME order that the next leader can resume.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingOrder {
    /// The CA's directory URL.
    pub directory: String,
    /// The order's URL.
    pub url: String,
    /// The private key of the future certificate, stored before the CA can sign it.
    pub key: Ciphertext,
}

/// A failed attempt to get a certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateFailure {
    /// The source that was tried.
    pub source: CertificateSource,
    /// What went wrong.
    pub reason: String,
    /// The number of consecutive failures with this source.
    pub attempts: u32,
    /// When it failed.
    pub at: Timestamp,
    /// When to try again.
    pub retry_at: Timestamp,
}

/// A change that the leader makes to [`Certificates`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CertificateChange {
    /// Records the leader's CAs.
    Issuers(Issuers),
    /// Stores an ACME account.
    Account {
        /// The CA's directory URL.
        directory: String,
        account: AcmeAccount,
    },
    /// Records an order before its validation starts.
    Ordered {
        /// The host name or wildcard.
        name: String,
        order: PendingOrder,
    },
    /// Stores a new certificate, which ends the order and the backoff.
    Issued {
        /// The host name or wildcard.
        name: String,
        certificate: IssuedCertificate,
    },
    /// Records a failure. The current certificate stays.
    Failed {
        /// The host name or wildcard.
        name: String,
        failure: CertificateFailure,
        /// Keep the order, because the next attempt may still complete it.
        keep_order: bool,
    },
    /// Moves a renewal to the time that the CA suggests.
    Rescheduled {
        /// The host name or wildcard.
        name: String,
        /// The certificate's serial number. The change is ignored if the certificate has been replaced.
        serial: String,
        /// When to renew it.
        renew_at: Timestamp,
    },
    /// Deletes everything about these names.
    Deleted {
        /// The host names or wildcards.
        names: Vec<String>,
    },
}

impl CertificateFacts {
    /// Returns the time at two thirds of its life.
    pub const fn default_renewal(&self) -> Timestamp {
        self.not_before.plus_ms(self.not_after.since_ms(self.not_before) / 3 * 2)
    }

    /// Returns when it is so close to its end that an operator must act.
    pub fn expiring_from(&self) -> Timestamp {
        let warning_ms = EXPIRY_WARNING_MS.min(self.not_after.since_ms(self.not_before) / 6);
        Timestamp(self.not_after.0.saturating_sub(warning_ms))
    }
}

impl CertificateRecord {
    /// Returns its certificate unless that has expired.
    pub fn valid_at(&self, now: Timestamp) -> Option<&IssuedCertificate> {
        self.issued.as_ref().filter(|it| now < it.facts.not_after)
    }

    /// Returns its failure if that concerns `source`.
    pub fn failure_of(&self, source: &CertificateSource) -> Option<&CertificateFailure> {
        self.failure.as_ref().filter(|it| it.source == *source)
    }
}
