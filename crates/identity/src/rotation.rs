//! CA rotation: servers generate a new key on request, exchange it, and finally retire the old ones.
//!
//! There is no coordinator. Each server periodically acts on its own keys, its clock and its peers' responses, so a
//! rotation can be interrupted at any point or started twice.

use crate::ca::Ca;
use crate::identity::Identity;
use crate::{Error, files};
use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, SystemTime};

/// This file exists while a rotation request is pending. It holds the overlap in seconds.
const REQUEST_FILE: &str = "rotate";

/// This file lists the servers that lacked the newest key at the last check.
const LACKING_FILE: &str = "lacking";

/// Reasons for a server to exchange keys with its peers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RotationStatus {
    /// Its keys have changed, which its peers may not know.
    pub keys_changed: bool,
    /// Old keys must be retired as soon as all servers have the newest.
    pub retirement_due: bool,
}

/// Requests a rotation from the server that uses this data directory. Old keys stay trusted for `overlap`.
pub fn request_rotation(data_dir: &Path, overlap: Duration) -> Result<(), Error> {
    files::write(&data_dir.join(crate::IDENTITY_DIR), REQUEST_FILE, &overlap.as_secs().to_string())
}

/// Returns whether a rotation request is still pending.
pub fn is_requested(data_dir: &Path) -> Result<bool, Error> {
    Ok(files::read(&data_dir.join(crate::IDENTITY_DIR), REQUEST_FILE)?.is_some())
}

/// Returns the servers that lacked the newest key at the last check.
pub fn servers_lacking_key(data_dir: &Path) -> Result<Vec<u64>, Error> {
    let text = files::read(&data_dir.join(crate::IDENTITY_DIR), LACKING_FILE)?.unwrap_or_default();
    Ok(text.split_whitespace().filter_map(|it| it.parse().ok()).collect())
}

/// Runs one rotation step. Blocks on disk I/O.
///
/// `reported` has each peer's [keys](Ca::to_pem), or is `None` if peers were not queried. Also renews the server's
/// own certificate if it is due or the trusted CAs have changed.
///
/// # Errors
/// Also fails if the data directory has no CA. The next step retries.
pub fn advance(
    member: &Identity,
    reported: Option<&BTreeMap<u64, Option<String>>>,
    now: SystemTime,
) -> Result<RotationStatus, Error> {
    let Some(data_dir) = member.data_dir() else { return Ok(RotationStatus::default()) };
    let directory = data_dir.join(crate::IDENTITY_DIR);
    let missing = Error::Damaged { what: "the CA key, which is missing" };
    let mut authority = Ca::load(data_dir)?.ok_or(missing)?;
    let before = authority.fingerprints();
    let wanted = files::read(&directory, REQUEST_FILE)?;
    let rotated = match &wanted {
        Some(overlap) => {
            let overlap = Duration::from_secs(overlap.trim().parse().unwrap_or(crate::LIFETIME.as_secs()));
            authority.rotate(&member.subject().cluster, now, overlap)
        }
        None => Ok(()),
    };
    if let Some(reported) = reported {
        let mut known = BTreeMap::new();
        for (id, text) in reported {
            let theirs = text.as_deref().map(Ca::from_pem).transpose()?;
            known.insert(id, theirs.as_ref().map(Ca::fingerprints).unwrap_or_default());
            if let Some(theirs) = theirs {
                authority.merge(theirs, now);
            }
        }
        let has_newest = |it: &Vec<String>| it.iter().any(|it| it == authority.fingerprint());
        let lacking: Vec<String> = known.iter().filter(|it| !has_newest(it.1)).map(|it| it.0.to_string()).collect();
        if lacking.is_empty() {
            authority.retire(now);
        }
        let lacking = lacking.join(" ");
        if files::read(&directory, LACKING_FILE)?.unwrap_or_default() != lacking {
            files::write(&directory, LACKING_FILE, &lacking)?;
        }
    }
    let keys_changed = authority.fingerprints() != before;
    if keys_changed {
        authority.store(data_dir)?;
    }
    if wanted.is_some() {
        files::remove(&directory, REQUEST_FILE)?;
    }
    if member.validity().is_half_over(now) || member.trusted_cas() != authority.fingerprints() {
        member.renew(authority.issue_credentials(member.subject(), now)?)?;
    }
    rotated?;
    Ok(RotationStatus { keys_changed, retirement_due: authority.has_expired_keys(now) })
}
