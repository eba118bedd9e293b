//! Finds the backup to restore, and checks that the cluster that wrote it has stopped.

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::hosts::PEER_PORT;
use crate::hosts::host::Host;
use crate::hosts::script::{self, Script};
use crate::text;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sha2::{Digest as _, Sha256};
use snapshot_file::SnapshotSummary;
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::time::{Duration, Instant, SystemTime};
use store::cluster_backup::{CA_FILE, ClusterBackup, STATE_FILE};
use store::cluster_store::{BACKUP_INTERVAL, ClusterStore, HISTORY, LATEST, StoreError};
use store::encryption::{Key, Undecryptable};
use wire::v3::SnapshotStore;

/// A cluster whose last backup is older has stopped. The margin allows for a wrong clock on this machine.
const STOPPED_AFTER: Duration = Duration::from_mins(10);

/// Within this time a running cluster writes a backup, even if one attempt fails.
const WATCH_TIME: Duration = BACKUP_INTERVAL.saturating_mul(2);
const WATCH_INTERVAL: Duration = Duration::from_secs(5);

/// The number of earlier backups that an error names.
const ALTERNATIVES_MAX: usize = 3;

/// The backup to restore.
pub(super) struct Found {
    pub(super) path: String,
    pub(super) backup: ClusterBackup,
    pub(super) summary: SnapshotSummary,
    store: ClusterStore,
    /// The newest backups of this cluster under all its IDs, each with the time of its last change.
    watched: Vec<(String, SystemTime)>,
    watched_since: Instant,
}

/// The newest backup under one cluster ID.
struct Latest {
    id: String,
    modified: SystemTime,
    opened: Result<ClusterBackup, Undecryptable>,
}

/// Why no backup is clearly the right one.
#[derive(Debug, PartialEq, Eq)]
enum Doubt<'a> {
    NoBackup,
    WrongKey,
    Damaged(&'a str),
    /// The key opens the first ID's backup, but not the newer one of the second.
    NewerWithOtherKey(&'a str, &'a str),
    Several(Vec<&'a str>),
}

/// Opens the backup at `chosen`, or else the newest one.
pub(super) async fn find(location: &SnapshotStore, key: &Key, chosen: Option<&str>) -> Result<Found> {
    let store = open(location)?;
    let (all, watched_since) = (read_latest(&store, key).await.map_err(unreadable)?, Instant::now());
    let (path, backup) = match (chosen, choose(&all)) {
        (Some(path), _) => (path.to_owned(), read(&store, key, path).await?),
        (None, Ok((id, backup))) => (format!("{id}/{LATEST}"), backup.clone()),
        (None, Err(doubt)) => return Err(explain(&store, &location.url, doubt).await),
    };
    let summary = snapshot_file::summarize(backup.file(STATE_FILE))
        .map_err(|error| Error::new(Kind::Invalid, format!("cannot restore {path}: {error}")))?;
    let origin = |id: &String, backup: &ClusterBackup| backup.manifest.former_ids.first().unwrap_or(id).clone();
    let own_origin = origin(&summary.head.id, &backup);
    let is_related = |latest: &&Latest| {
        latest.id == summary.head.id
            || latest.opened.as_ref().is_ok_and(|other| origin(&latest.id, other) == own_origin)
    };
    let watched = all.iter().filter(is_related).map(|latest| (format!("{}/{LATEST}", latest.id), latest.modified));
    let watched = watched.collect();
    Ok(Found { path, backup, summary, store, watched, watched_since })
}

impl Found {
    /// Returns the fingerprints of the cluster's CA certificates.
    pub(super) fn ca_fingerprints(&self) -> BTreeSet<String> {
        let pem = String::from_utf8_lossy(self.backup.file(CA_FILE));
        let blocks = pem.split("-----BEGIN CERTIFICATE-----").skip(1).filter_map(|rest| rest.split('-').next());
        let certificates =
            blocks.filter_map(|block| STANDARD.decode(block.split_whitespace().collect::<String>()).ok());
        let fingerprint = |der: Vec<u8>| {
            Sha256::digest(der)[..16].iter().fold(String::new(), |mut hex, byte| {
                let _ = write!(hex, "{byte:02x}");
                hex
            })
        };
        certificates.map(fingerprint).collect()
    }

    /// Fails if the old cluster still runs, because both would then run its jobs and accept writes.
    pub(super) async fn require_stopped(&self, session: &mut Session<'_>, host: &Host, force: bool) -> Result<()> {
        if !force {
            self.require_silent_hosts(host).await?;
        }
        let is_recent =
            |(_, modified): &&(String, SystemTime)| !modified.elapsed().is_ok_and(|age| age > STOPPED_AFTER);
        let recent: Vec<_> = self.watched.iter().filter(is_recent).collect();
        if recent.is_empty() {
            return Ok(());
        }
        let time = text::duration(WATCH_TIME);
        session.note(&format!(
            "the backup is recent; watching the store for {time} to be sure that the cluster has stopped"
        ));
        loop {
            let is_last = self.watched_since.elapsed() >= WATCH_TIME;
            for (path, modified) in &recent {
                if self.store.modified(path).await.map_err(unreadable)? != Some(*modified) {
                    return Err(still_runs(&format!("it has just written {path}")));
                }
            }
            if is_last {
                return Ok(());
            }
            tokio::time::sleep(WATCH_INTERVAL).await;
        }
    }

    /// Without a leader the cluster writes no backups, but its containers keep running.
    async fn require_silent_hosts(&self, host: &Host) -> Result<()> {
        let manifest = &self.backup.manifest;
        let gateways = manifest.nodes.iter().map(|node| format!("{}:{PEER_PORT}", node.address));
        let addresses = manifest.servers.iter().cloned().chain(gateways);
        let listening = host.ssh.run(&Script::reading(&[script::RESTORE]).call("listening", addresses)).await?;
        let listening: BTreeSet<&str> = listening.lines().collect();
        if listening.is_empty() {
            return Ok(());
        }
        let addresses = text::list(listening.into_iter().map(str::to_owned));
        Err(still_runs(&format!("its old hosts accept connections at {addresses}"))
            .detail("if other machines have those addresses by now, add --force"))
    }
}

fn still_runs(evidence: &str) -> Error {
    Error::new(Kind::Locked, format!("the cluster still runs: {evidence}"))
        .detail("a host that has survived has newer data than the store; to keep it, see \"Disaster recovery\" in the manual")
        .hint("power off all of its hosts, or test the backups with --drill")
}

fn open(location: &SnapshotStore) -> Result<ClusterStore> {
    if !store::is_bucket(&location.url) && !std::path::Path::new(&location.url).is_absolute() {
        return Err(Error::new(Kind::Usage, "--from must be s3://bucket/prefix or an absolute path"));
    }
    let SnapshotStore { url, endpoint, region, access_key_id, secret_access_key } = location.clone();
    let mut config = store::Config { store: url, endpoint, region, key: None };
    if let Some((id, secret)) = access_key_id.zip(secret_access_key) {
        config = config.with_access_key(&id, &secret);
    }
    ClusterStore::open(&config).map_err(unreadable)
}

#[expect(clippy::needless_pass_by_value, reason = "it is an argument of `map_err`")]
fn unreadable(error: StoreError) -> Error {
    Error::new(Kind::Unreachable, error.to_string())
        .hint("check --from, --endpoint, --region, --access-key-id and --secret-access-key-file")
}

async fn read_latest(store: &ClusterStore, key: &Key) -> Result<Vec<Latest>, StoreError> {
    let mut all = Vec::new();
    for id in store.clusters().await? {
        let path = format!("{id}/{LATEST}");
        // The time is read first, so that any later backup changes it.
        if let Some((modified, object)) = store.modified(&path).await?.zip(store.get(&path).await?) {
            all.push(Latest { id, modified, opened: ClusterBackup::decrypt(key, &object) });
        } else if !store.list(&format!("{id}/{HISTORY}")).await?.is_empty() {
            all.push(Latest { id, modified: SystemTime::UNIX_EPOCH, opened: Err(Undecryptable::Damaged) });
        }
    }
    Ok(all)
}

async fn read(store: &ClusterStore, key: &Key, path: &str) -> Result<ClusterBackup> {
    let object = store.get(path).await.map_err(unreadable)?.ok_or_else(|| {
        Error::new(Kind::NotFound, format!("the store has no backup {path}")).hint("give its path under _cluster/")
    })?;
    ClusterBackup::decrypt(key, &object).map_err(|why| Error::new(Kind::Invalid, format!("cannot open {path}: {why}")))
}

/// Returns the backup of the cluster's last ID. It never falls back to an older one, which would lose changes unnoticed.
fn choose(all: &[Latest]) -> Result<(&str, &ClusterBackup), Doubt<'_>> {
    let opened = all.iter().filter_map(|latest| latest.opened.as_ref().ok());
    let former: BTreeSet<&String> = opened.flat_map(|backup| &backup.manifest.former_ids).collect();
    let current = || all.iter().filter(|latest| !former.contains(&latest.id));
    if let Some(damaged) = current().find(|latest| latest.opened == Err(Undecryptable::Damaged)) {
        return Err(Doubt::Damaged(&damaged.id));
    }
    let usable: Vec<_> = current().filter_map(|latest| Some((latest, latest.opened.as_ref().ok()?))).collect();
    match usable[..] {
        [] if all.is_empty() => Err(Doubt::NoBackup),
        [] => Err(Doubt::WrongKey),
        [(only, backup)] => match current().find(|other| other.modified > only.modified) {
            Some(newer) => Err(Doubt::NewerWithOtherKey(&only.id, &newer.id)),
            None => Ok((&only.id, backup)),
        },
        _ => Err(Doubt::Several(usable.iter().map(|(latest, _)| latest.id.as_str()).collect())),
    }
}

async fn explain(store: &ClusterStore, url: &str, doubt: Doubt<'_>) -> Error {
    let option = |id: &str, name: &str| format!("--backup {id}/{name}");
    match doubt {
        Doubt::NoBackup => Error::new(Kind::NotFound, format!("{url} has no backup of a cluster"))
            .detail("a cluster writes one only if it was given the store with --store, not with --snapshot-store")
            .hint("check the bucket and the prefix in --from"),
        Doubt::WrongKey => Error::new(Kind::Denied, format!("the recovery key opens no backup in {url}"))
            .hint("pass the key that the cluster had last"),
        Doubt::Damaged(id) => {
            let history = store.list(&format!("{id}/{HISTORY}")).await.unwrap_or_default();
            let earlier =
                history.iter().rev().take(ALTERNATIVES_MAX).map(|name| option(id, &format!("{HISTORY}/{name}")));
            let error = Error::new(Kind::Invalid, format!("the backup {id}/{LATEST} in {url} is damaged or missing"));
            earlier.fold(error, Error::detail).hint("choose an earlier backup with --backup; later changes are lost")
        }
        Doubt::NewerWithOtherKey(own, newer) => Error::new(
            Kind::Denied,
            format!("the newest backup in {url}, {newer}/{LATEST}, needs another recovery key"),
        )
        .hint(format!("pass that key; if it belongs to another cluster, add {}", option(own, LATEST))),
        Doubt::Several(ids) => {
            let error = Error::new(Kind::Usage, format!("{url} has the backups of several clusters with this key"));
            let error = ids.into_iter().map(|id| option(id, LATEST)).fold(error, Error::detail);
            error.hint("choose one with --backup; --dry-run describes it")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use store::cluster_backup::Manifest;

    fn latest(id: &str, time: u64, opened: Result<&[&str], Undecryptable>) -> Latest {
        let backup = |former: &[&str]| ClusterBackup {
            manifest: Manifest {
                former_ids: former.iter().map(|id| (*id).to_owned()).collect(),
                ..Manifest::default()
            },
            ..ClusterBackup::default()
        };
        Latest {
            id: id.to_owned(),
            modified: SystemTime::UNIX_EPOCH + Duration::from_secs(time),
            opened: opened.map(backup),
        }
    }

    #[test]
    fn never_chooses_an_older_backup_by_itself() {
        use Undecryptable::{Damaged, OtherKey};
        for (all, expected) in [
            (vec![], Err(Doubt::NoBackup)),
            (vec![latest("a", 1, Ok(&[]))], Ok("a")),
            (vec![latest("a", 1, Err(OtherKey))], Err(Doubt::WrongKey)),
            // The old cluster has returned, and has written after its successor.
            (vec![latest("a", 9, Ok(&[])), latest("b", 2, Ok(&["a"]))], Ok("b")),
            (vec![latest("a", 1, Err(Damaged)), latest("b", 2, Ok(&["a"]))], Ok("b")),
            (vec![latest("a", 1, Ok(&[])), latest("b", 2, Err(Damaged))], Err(Doubt::Damaged("b"))),
            (vec![latest("a", 1, Ok(&[])), latest("b", 2, Err(OtherKey))], Err(Doubt::NewerWithOtherKey("a", "b"))),
            (vec![latest("a", 2, Ok(&[])), latest("b", 1, Err(OtherKey))], Ok("a")),
            (vec![latest("b", 2, Ok(&["a"])), latest("c", 3, Ok(&["a"]))], Err(Doubt::Several(vec!["b", "c"]))),
        ] {
            assert_eq!(choose(&all).map(|(id, _)| id), expected);
        }
    }
}
