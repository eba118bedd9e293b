//! What somebody who wants a certificate says, and what a member answers.

use crate::authority::Authority;
use crate::identity::Identity;
use crate::keyring::Keyring;
use crate::papers::Request;
use crate::subject::{Role, Subject};
use crate::{Error, Invited, invitation};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::time::SystemTime;

pub use crate::invitation::Joiner;

/// What is said by who wants a certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Application {
    /// On what grounds.
    pub claim: Claim,
    /// The [`Request`], PEM.
    pub request: String,
}

/// On what grounds somebody wants a certificate.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Claim {
    /// It is invited.
    Invited {
        /// The invitation.
        invitation: String,
        /// Who comes.
        joiner: Joiner,
    },
    /// It has one, which is shown, and wants to be for longer what it is.
    Renewal,
    /// It is a member, as it shows, and wants the keys that this one has: the authority's, and those of secrets.
    Keys,
    /// It has neither a certificate nor a join token. The response is an [`enrollment::Response`](crate::enrollment::Response).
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

/// What it is answered: a certificate, or why it gets none.
pub type Answer = Result<Grant, String>;

/// A certificate, and what its owner has to know.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// The certificate, PEM.
    pub certificate: String,
    /// What is [behind it](Authority::backing), PEM.
    pub authorities: String,
    /// For a member: the [authority](Authority::to_pem) itself, so that it can invite and renew as well.
    pub authority: Option<String>,
    /// For a member: the keys of the cluster's secrets, as [`Keyring::to_text`] has them.
    #[serde(default)]
    pub keys: Option<String>,
    /// Where the members are of a cluster that is there, `host:port`, by id.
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
    /// For whom the certificate is.
    pub fn subject(&self) -> Option<Subject> {
        Subject::of(&CertificateDer::from_pem_slice(self.certificate.as_bytes()).ok()?)
    }
}

impl Application {
    /// For who comes with an invitation; and the authority's fingerprint, by which to know the member that is dialled.
    /// `None`: the text is no invitation.
    pub fn invited<'a>(invitation: &'a str, joiner: Joiner, request: &Request) -> Option<(Self, &'a str)> {
        let fingerprint = invitation::fingerprint_in(invitation)?;
        let claim = Claim::Invited { invitation: invitation.trim().to_owned(), joiner };
        Some((Self { claim, request: request.to_pem().to_owned() }, fingerprint))
    }

    /// For a member that wants another one's keys.
    pub const fn for_keys() -> Self {
        Self { claim: Claim::Keys, request: String::new() }
    }

    /// For who has a certificate.
    pub fn renewal(request: &Request) -> Self {
        Self { claim: Claim::Renewal, request: request.to_pem().to_owned() }
    }
}

/// The keys of the cluster's secrets that a member has, for another one.
pub(crate) fn secret_keys(data_dir: &Path) -> Result<Option<String>, Error> {
    Ok(Keyring::load(data_dir)?.map(|it| it.to_text()))
}

/// Answers an application; `shown` is whose certificate came with it. `admit` decides on who is invited: it says under which
/// id somebody becomes a member, and of an agent that is there already since which entry of the log it is taken in anew
/// ([`Subject::since`]); or why not. Waits for the disk.
pub fn answer(
    member: &Identity,
    shown: Option<&Subject>,
    application: &Application,
    now: SystemTime,
    admit: impl FnOnce(Invited) -> Result<u64, String>,
) -> Answer {
    let failed = |error: Error| {
        let cause = std::error::Error::source(&error).map(|it| format!(": {it}")).unwrap_or_default();
        format!("{error}{cause}")
    };
    let Some(data_dir) = member.data_dir() else { return Err("this member keeps no papers".to_owned()) };
    let authority = Authority::load(data_dir).map_err(failed)?;
    let authority = authority.ok_or("this member has not got the authority's key: ask another one")?;
    let certify = |subject: &Subject| authority.certify(&application.request, subject, now).map_err(failed);
    let cluster = &member.subject().cluster;
    let is_member = |it: &&Subject| it.cluster == *cluster && matches!(it.role, Role::Member(_));
    let (certificate, role) = match &application.claim {
        Claim::Renewal => {
            let subject = shown.filter(|it| it.cluster == *cluster).ok_or("there is no certificate to be renewed")?;
            (certify(subject)?, None)
        }
        Claim::Keys => {
            shown.filter(is_member).ok_or("the keys are for members")?;
            let (certificate, authorities, authority) = (String::new(), String::new(), Some(authority.to_pem()));
            let keys = secret_keys(data_dir).map_err(failed)?;
            return Ok(Grant { certificate, authorities, authority, keys, members: BTreeMap::new() });
        }
        Claim::Tokenless(_) => return Err("a join token is required".to_owned()),
        Claim::Invited { invitation, joiner } => {
            let found = invitation::find(data_dir, &authority, invitation, *joiner, now);
            let found = found.map_err(failed)?.map_err(|it| it.to_string())?;
            let subject = found.subject(cluster, admit).map_err(failed)??;
            let certificate = certify(&subject)?;
            found.take().map_err(failed)?.map_err(|it| it.to_string())?;
            (certificate, Some(subject.role))
        }
    };
    let authorities = authority.backing(now).map_err(failed)?;
    let joins = matches!(role, Some(Role::Member(_)));
    let authority = joins.then(|| authority.to_pem());
    let keys = if joins { secret_keys(data_dir).map_err(failed)? } else { None };
    Ok(Grant { certificate, authorities, authority, keys, members: BTreeMap::new() })
}
