//! Certificate requests and how a server handles them.

use crate::ca::Ca;
use crate::credentials::SigningRequest;
use crate::identity::Identity;
use crate::keyring::Keyring;
use crate::subject::{Role, Subject};
use crate::{Error, JoinRole, join_token};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::time::SystemTime;

pub use crate::join_token::Joiner;

/// A request for a certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertRequest {
    /// The basis for the request.
    pub claim: Claim,
    /// The [`SigningRequest`], as PEM.
    pub request: String,
}

/// The basis for a certificate request.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Claim {
    /// The caller has a join token.
    Invited {
        /// The join token.
        invitation: String,
        /// The caller's role.
        joiner: Joiner,
    },
    /// The caller presents a certificate and wants to renew it.
    Renewal,
    /// The caller is an authenticated server and wants this server's CA keys and secret encryption keys.
    Keys,
    /// The caller has neither a certificate nor a join token. The response is an
    /// [`enrollment::Response`](crate::enrollment::Response).
    Tokenless(Applicant),
}

/// The process that requests a certificate without a join token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Applicant {
    /// An agent, with the node ID in its data directory if it has one.
    Agent(Option<u64>),
    /// A server from the static list of servers.
    Server {
        /// The configured cluster name.
        cluster: String,
        /// The configured server ID.
        id: u64,
        /// The random number that identifies its data directory.
        disk: u64,
        /// Whether it also requests a vote to create the CA.
        is_candidate: bool,
    },
}

/// A certificate, or the reason for denying one.
pub type CertResponse = Result<Grant, String>;

/// An issued certificate and the data that its owner needs.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// The certificate, as PEM.
    pub certificate: String,
    /// The [CA chain](Ca::chain), as PEM.
    pub authorities: String,
    /// For servers only: the [CA keys](Ca::to_pem), so that they can issue certificates too.
    pub authority: Option<String>,
    /// For servers only: the secret encryption keys, in the format of [`Keyring::to_text`].
    #[serde(default)]
    pub keys: Option<String>,
    /// The `host:port` addresses of an existing cluster's servers, by ID.
    #[serde(default)]
    pub members: BTreeMap<u64, String>,
}

impl fmt::Debug for Claim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Invited { joiner, .. } => f.debug_tuple("Invited").field(joiner).finish(),
            Self::Renewal => f.write_str("Renewal"),
            Self::Keys => f.write_str("Keys"),
            Self::Tokenless(applicant) => f.debug_tuple("Tokenless").field(applicant).finish(),
        }
    }
}

impl fmt::Debug for Grant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Grant").field("certificate", &self.certificate).finish_non_exhaustive()
    }
}

impl Grant {
    /// Returns the certificate's subject.
    pub fn subject(&self) -> Option<Subject> {
        Subject::of(&CertificateDer::from_pem_slice(self.certificate.as_bytes()).ok()?)
    }
}

impl CertRequest {
    /// Builds a request from a join token. Also returns the CA fingerprint with which to verify the server. Returns
    /// `None` if the token is malformed.
    pub fn with_join_token<'a>(
        join_token: &'a str,
        joiner: Joiner,
        request: &SigningRequest,
    ) -> Option<(Self, &'a str)> {
        let fingerprint = join_token::fingerprint_in(join_token)?;
        let claim = Claim::Invited { invitation: join_token.trim().to_owned(), joiner };
        Some((Self { claim, request: request.to_pem().to_owned() }, fingerprint))
    }

    /// Builds a request for another server's keys.
    pub const fn for_keys() -> Self {
        Self { claim: Claim::Keys, request: String::new() }
    }

    /// Builds a renewal request.
    pub fn renewal(request: &SigningRequest) -> Self {
        Self { claim: Claim::Renewal, request: request.to_pem().to_owned() }
    }
}

/// Returns this server's secret encryption keys, serialized for another server.
pub(crate) fn secret_keys(data_dir: &Path) -> Result<Option<String>, Error> {
    Ok(Keyring::load(data_dir)?.map(|it| it.to_text()))
}

/// Handles a certificate request. Blocks on disk I/O.
///
/// `shown` is the subject of the caller's certificate. For a join token, `admit` returns the new server's ID, the log
/// index from which an existing agent is readmitted ([`Subject::since`]), or the reason for denial.
pub fn handle_request(
    member: &Identity,
    shown: Option<&Subject>,
    application: &CertRequest,
    now: SystemTime,
    admit: impl FnOnce(JoinRole) -> Result<u64, String>,
) -> CertResponse {
    let failed = |error: Error| {
        let cause = std::error::Error::source(&error).map(|it| format!(": {it}")).unwrap_or_default();
        format!("{error}{cause}")
    };
    let Some(data_dir) = member.data_dir() else { return Err("this server does not store TLS credentials".to_owned()) };
    let authority = Ca::load(data_dir).map_err(failed)?;
    let authority = authority.ok_or("this server does not have the CA key: try another server")?;
    let certify = |subject: &Subject| authority.issue(&application.request, subject, now).map_err(failed);
    let cluster = &member.subject().cluster;
    let is_member = |it: &&Subject| it.cluster == *cluster && matches!(it.role, Role::Member(_));
    let (certificate, role) = match &application.claim {
        Claim::Renewal => {
            let subject = shown.filter(|it| it.cluster == *cluster).ok_or("there is no certificate to renew")?;
            (certify(subject)?, None)
        }
        Claim::Keys => {
            shown.filter(is_member).ok_or("only servers may request the keys")?;
            let (certificate, authorities, authority) = (String::new(), String::new(), Some(authority.to_pem()));
            let keys = secret_keys(data_dir).map_err(failed)?;
            return Ok(Grant { certificate, authorities, authority, keys, members: BTreeMap::new() });
        }
        Claim::Tokenless(_) => return Err("a join token is required".to_owned()),
        Claim::Invited { invitation, joiner } => {
            let found = join_token::find(data_dir, &authority, invitation, *joiner, now);
            let found = found.map_err(failed)?.map_err(|it| it.to_string())?;
            let subject = found.subject(cluster, admit).map_err(failed)??;
            let certificate = certify(&subject)?;
            found.consume().map_err(failed)?.map_err(|it| it.to_string())?;
            (certificate, Some(subject.role))
        }
    };
    let authorities = authority.chain(now).map_err(failed)?;
    let joins = matches!(role, Some(Role::Member(_)));
    let authority = joins.then(|| authority.to_pem());
    let keys = if joins { secret_keys(data_dir).map_err(failed)? } else { None };
    Ok(Grant { certificate, authorities, authority, keys, members: BTreeMap::new() })
}
