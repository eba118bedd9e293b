//! CA rotation: servers generate a new key on request, exchange it, and finally retire the old ones.
//!
//! There is no coordinator. Each server periodically acts on its own keys, its clock and its peers' responses, so a
//! rotation can be interrupted at any point or started twice.

use crate::authority::Authority;
use crate::identity::Identity;
use crate::{Error, files};
use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, SystemTime};

/// This file exists while a rotation request is pending. It holds the overlap in seconds.
const WANTED: &str = "rotate";

/// This file lists the servers that lacked the newest key at the last check.
const LACKING: &str = "lacking";

/// Reasons for a server to exchange keys with its peers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Outlook {
    /// Its keys have changed, which its peers may not know.
    pub is_new: bool,
    /// Old keys must be retired as soon as all servers have the newest.
    pub is_due: bool,
}

/// Requests a rotation from the server that uses this data directory. Old keys stay trusted for `overlap`.
pub fn want(data_dir: &Path, overlap: Duration) -> Result<(), Error> {
    files::write(&data_dir.join(crate::FOLDER), WANTED, &overlap.as_secs().to_string())
}

/// Returns whether a rotation request is still pending.
pub fn is_wanted(data_dir: &Path) -> Result<bool, Error> {
    Ok(files::read(&data_dir.join(crate::FOLDER), WANTED)?.is_some())
}

/// Returns the servers that lacked the newest key at the last check.
pub fn lacking(data_dir: &Path) -> Result<Vec<u64>, Error> {
    let text = files::read(&data_dir.join(crate::FOLDER), LACKING)?.unwrap_or_default();
    Ok(text.split_whitespace().filter_map(|it| it.parse().ok()).collect())
}

/// Runs one rotation step. Blocks on disk I/O.
///
/// `told` has each peer's [keys](Authority::to_pem), or is `None` if peers were not queried. Also renews the server's
/// own certificate if it is due or the trusted CAs have changed.
///
/// # Errors
/// Also fails if the data directory has no CA. The next step retries.
pub fn follow(
    member: &Identity,
    told: Option<&BTreeMap<u64, Option<String>>>,
    now: SystemTime,
) -> Result<Outlook, Error> {
    let Some(data_dir) = member.data_dir() else { return Ok(Outlook::default()) };
    let folder = data_dir.join(crate::FOLDER);
    let missing = Error::Damaged { what: "the CA key, which is missing" };
    let mut authority = Authority::load(data_dir)?.ok_or(missing)?;
    let before = authority.fingerprints();
    let wanted = files::read(&folder, WANTED)?;
    let rotated = match &wanted {
        Some(overlap) => {
            let overlap = Duration::from_secs(overlap.trim().parse().unwrap_or(crate::LIFETIME.as_secs()));
            authority.rotate(&member.subject().cluster, now, overlap)
        }
        None => Ok(()),
    };
    if let Some(told) = told {
        let mut known = BTreeMap::new();
        for (id, text) in told {
            let theirs = text.as_deref().map(Authority::from_pem).transpose()?;
            known.insert(id, theirs.as_ref().map(Authority::fingerprints).unwrap_or_default());
            if let Some(theirs) = theirs {
                authority.learn(theirs, now);
            }
        }
        let has_newest = |it: &Vec<String>| it.iter().any(|it| it == authority.fingerprint());
        let lacking: Vec<String> = known.iter().filter(|it| !has_newest(it.1)).map(|it| it.0.to_string()).collect();
        if lacking.is_empty() {
            authority.retire(now);
        }
        let lacking = lacking.join(" ");
        if files::read(&folder, LACKING)?.unwrap_or_default() != lacking {
            files::write(&folder, LACKING, &lacking)?;
        }
    }
    let is_new = authority.fingerprints() != before;
    if is_new {
        authority.store(data_dir)?;
    }
    if wanted.is_some() {
        files::remove(&folder, WANTED)?;
    }
    if member.valid().is_half_over(now) || member.believes() != authority.fingerprints() {
        member.renew(authority.papers(member.subject(), now)?)?;
    }
    rotated?;
    Ok(Outlook { is_new, is_due: authority.is_due(now) })
}
