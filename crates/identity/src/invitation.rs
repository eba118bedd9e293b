//! Single-use join tokens.
//!
//! A token has the form `<CA fingerprint>.<id>.<secret>`. The server that created it keeps a file with the secret's
//! SHA-256, and renames that file before it hands out the certificate. Tokens are not in the replicated log, so they
//! work before the cluster exists.

use crate::authority::Authority;
use crate::papers::{hex, seconds, shown};
use crate::random::{random, random_number};
use crate::subject::{Role, Subject};
use crate::{Error, files};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};
use subtle::ConstantTimeEq;

/// Default lifetime of a join token.
pub const INVITED_FOR: Duration = Duration::from_hours(1);

/// How long an expired token's file is kept, in seconds.
const KNOWN_FOR_S: i64 = 7 * 24 * 3600;

const FOLDER: &str = "invitations";
const USED: &str = ".used";

/// The role that a join token grants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Invited {
    /// A server: a new one, or the one with this ID in the static server list.
    Member(Option<u64>),
    /// An agent: a new one, or the one with this node ID.
    Agent(Option<u64>),
}

/// The role of the process that presents a join token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Joiner {
    /// A server.
    Member,
    /// An agent, with the node ID in its data directory if it has one.
    Agent(Option<u64>),
}

/// Why a join token is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("malformed join token: copy the whole token")]
    None,
    #[error("the join token is for a different cluster")]
    Foreign,
    #[error("this server did not create the join token: connect to the server that did")]
    Unknown,
    #[error("the join token was already used; create a new one")]
    Used,
    #[error("join token expired at {} (server time: {}); create a new one", shown(*until), shown(*now))]
    Expired { until: i64, now: i64 },
    #[error("the join token is for {invited}: run `ekiden {role} join`")]
    OtherRole { invited: &'static str, role: &'static str },
    #[error(
        "the data directory belongs to node {number:016x}, but the join token is for a new node: use an empty \
         directory, or create a token with `ekiden server join-token agent --node-id {number:016x}`"
    )]
    IsSomebody { number: u64 },
    #[error("the data directory belongs to node {number:016x}, but the join token is for node {invited:016x}")]
    IsOther { number: u64, invited: u64 },
}

#[derive(Serialize, Deserialize)]
struct Kept {
    invited: Invited,
    /// Expiry time, in Unix seconds.
    until: i64,
    /// The hash of the secret.
    sha256: String,
}

/// A valid, unused join token.
pub(crate) struct Found {
    folder: PathBuf,
    id: String,
    invited: Invited,
}

/// Creates a join token in a server's data directory. Returns `None` if the directory has no CA.
pub fn invite(data_dir: &Path, invited: Invited, now: SystemTime, good_for: Duration) -> Result<Option<String>, Error> {
    let Some(authority) = Authority::load(data_dir)? else { return Ok(None) };
    let folder = folder(data_dir);
    tidy(&folder, seconds(now));
    let (id, secret) = (hex(&random::<8>()?), hex(&random::<32>()?));
    let kept = Kept { invited, until: seconds(now + good_for), sha256: hash(&secret) };
    let text = serde_json::to_string(&kept).map_err(Error::unusable)?;
    files::write(&folder, &id, &text)?;
    Ok(Some(format!("{}.{id}.{secret}", authority.fingerprint())))
}

/// Returns the CA fingerprint in a join token.
pub(crate) fn fingerprint_in(invitation: &str) -> Option<&str> {
    parts(invitation).map(|it| it[0])
}

/// Looks up a join token and validates it for `joiner`.
pub(crate) fn find(
    data_dir: &Path,
    authority: &Authority,
    invitation: &str,
    joiner: Joiner,
    now: SystemTime,
) -> Result<Result<Found, Refusal>, Error> {
    let Some([fingerprint, id, secret]) = parts(invitation) else { return Ok(Err(Refusal::None)) };
    if !authority.fingerprints().iter().any(|it| it == fingerprint) {
        return Ok(Err(Refusal::Foreign));
    }
    let folder = folder(data_dir);
    let (kept, is_used) = match files::read(&folder, id)? {
        Some(kept) => (Some(kept), false),
        None => (files::read(&folder, &format!("{id}{USED}"))?, true),
    };
    let kept = kept.and_then(|it| serde_json::from_str::<Kept>(&it).ok());
    let is_it = |it: &Kept| bool::from(it.sha256.as_bytes().ct_eq(hash(secret).as_bytes()));
    // Reveal nothing about the token without the right secret.
    let Some(kept) = kept.filter(is_it) else { return Ok(Err(Refusal::Unknown)) };
    if is_used {
        return Ok(Err(Refusal::Used));
    }
    let now = seconds(now);
    if now > kept.until {
        return Ok(Err(Refusal::Expired { until: kept.until, now }));
    }
    Ok(fits(kept.invited, joiner).map(|()| Found { folder, id: id.to_owned(), invited: kept.invited }))
}

/// Checks that the token is for this joiner. A token for a new agent cannot take over an existing node.
fn fits(invited: Invited, joiner: Joiner) -> Result<(), Refusal> {
    match (invited, joiner) {
        (Invited::Member(_), Joiner::Member) | (Invited::Agent(_), Joiner::Agent(None)) => Ok(()),
        (Invited::Agent(Some(invited)), Joiner::Agent(Some(number))) if invited == number => Ok(()),
        (Invited::Agent(None), Joiner::Agent(Some(number))) => Err(Refusal::IsSomebody { number }),
        (Invited::Agent(Some(invited)), Joiner::Agent(Some(number))) => Err(Refusal::IsOther { number, invited }),
        (Invited::Member(_), Joiner::Agent(_)) => Err(Refusal::OtherRole { invited: "a server", role: "server" }),
        (Invited::Agent(_), Joiner::Member) => Err(Refusal::OtherRole { invited: "an agent", role: "agent" }),
    }
}

impl Found {
    /// Returns the subject to certify. A new agent gets a random node ID; `admit` decides all other cases.
    pub(crate) fn subject(
        &self,
        cluster: &str,
        admit: impl FnOnce(Invited) -> Result<u64, String>,
    ) -> Result<Result<Subject, String>, Error> {
        let subject = |role, since| Subject { cluster: cluster.to_owned(), role, since };
        Ok(match self.invited {
            Invited::Member(_) => admit(self.invited).map(|id| subject(Role::Member(id), 0)),
            Invited::Agent(Some(number)) => admit(self.invited).map(|since| subject(Role::Agent(number), since)),
            Invited::Agent(None) => Ok(subject(Role::Agent(random_number()?), 0)),
        })
    }

    /// Marks the token as used. Only one of several concurrent callers succeeds.
    pub(crate) fn take(self) -> Result<Result<(), Refusal>, Error> {
        let is_first = files::rename(&self.folder, &self.id, &format!("{}{USED}", self.id))?;
        Ok(if is_first { Ok(()) } else { Err(Refusal::Used) })
    }
}

/// Splits a token into three fixed-length hex strings. The check is strict because the ID becomes a file name.
fn parts(invitation: &str) -> Option<[&str; 3]> {
    let parts: Vec<&str> = invitation.trim().split('.').collect();
    let parts: [&str; 3] = parts.try_into().ok()?;
    let is_hex = |(text, length): (&&str, usize)| {
        text.len() == length && text.bytes().all(|it| matches!(it, b'0'..=b'9' | b'a'..=b'f'))
    };
    parts.iter().zip([32, 16, 64]).all(is_hex).then_some(parts)
}

fn folder(data_dir: &Path) -> PathBuf {
    data_dir.join(crate::FOLDER).join(FOLDER)
}

fn hash(secret: &str) -> String {
    hex(&Sha256::digest(secret.as_bytes()))
}

/// Removes the files of tokens that expired long ago.
fn tidy(folder: &Path, now: i64) {
    for file in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        let kept = std::fs::read(file.path()).ok().and_then(|it| serde_json::from_slice::<Kept>(&it).ok());
        if kept.is_some_and(|it| it.until + KNOWN_FOR_S < now) {
            let _ = std::fs::remove_file(file.path());
        }
    }
}
