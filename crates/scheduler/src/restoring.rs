//! Restores a cluster from a backup, as a single server with a new ID.
//!
//! [`cluster::restored`] adjusts the state so that agents accept it. This module writes it out as the server's log.

use crate::control::random_cluster;
use crate::log::{Dir, Error as LogError, Frame, Log, LogPosition, Options, Recovered, SnapshotFile, write_snapshot};
use crate::machine::StateMachine;
use crate::recovery::chown_to_dir_owner;
use crate::route_certificates::key_purpose;
use cluster::rebuilt::Purpose;
use cluster::restored::first_entry;
use cluster::{Ciphertext, Member, PathId, State, Timestamp};
use identity::Keyring;
use raft::eraftpb::HardState;
use std::path::Path;
use std::sync::Arc;
use std::time::SystemTime;

/// The first term of the new log. Servers of the old cluster, with higher terms, are not members of it.
const TERM: u64 = 1;

/// Why a restore failed. Nothing was changed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The directory already contains a log.
    #[error("{directory} already contains a server's log: move it aside and restore into an empty directory")]
    NotEmpty {
        /// The data directory.
        directory: String,
    },
    /// The system clock is behind the backup, so agents would ignore the restored cluster's assignments.
    #[error("the system clock is earlier than the time of the backup: correct the clock and try again")]
    Clock,
    /// A log error.
    #[error(transparent)]
    Log(#[from] LogError),
}

/// Initializes an empty directory as the only server of `cluster`, with `state`. Returns the server's ID. `now` is the
/// system time.
///
/// # Errors
/// See [`Error`].
pub fn restore(path: &Path, cluster: &str, state: State, now: SystemTime) -> Result<u64, Error> {
    write_log(path, cluster, state, now, |restored| restored)
}

/// Like [`restore`], for a cluster that has lost all its hosts. See [`State::rebuilt`].
pub fn rebuild(path: &Path, cluster: &str, state: State, now: SystemTime, purpose: Purpose) -> Result<u64, Error> {
    write_log(path, cluster, state, now, |restored| restored.rebuilt(random_cluster(), purpose))
}

fn write_log(
    path: &Path,
    cluster: &str,
    state: State,
    now: SystemTime,
    adjust: impl FnOnce(State) -> State,
) -> Result<u64, Error> {
    let now = Timestamp(now.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_millis() as u64);
    let (entry, id) = (first_entry(now), state.restoring_member());
    if entry <= state.index() || now < state.time() {
        return Err(Error::Clock);
    }
    let dir = Arc::new(Dir::open(path)?);
    let (_, Recovered { snapshot, entries, .. }) = Log::open(Arc::clone(&dir) as _, Options::default())?;
    if snapshot.is_some() || !entries.is_empty() {
        return Err(Error::NotEmpty { directory: path.display().to_string() });
    }
    let disk = dir.claim(cluster, id, &[])?.disk;
    // The server records its addresses once it is the leader.
    let state = adjust(state.restored(entry, Member { disk, ..Member::default() }));
    let mark = LogPosition { index: state.index(), term: TERM };
    let data = State::save(&state.view()).into();
    write_snapshot(&*dir, &SnapshotFile { mark, voters: vec![id], learners: Vec::new(), next_frame: 1, data })?;
    let (mut log, _) = Log::open(dir, Options::default())?;
    let hard_state = HardState { term: TERM, commit: mark.index, ..HardState::default() };
    log.append(&Frame { hard_state: Some(hard_state), snapshot: Some(mark), entries: Vec::new() })?;
    let io = |source| LogError::Io {
        operation: "change the owner of the files in",
        file: path.display().to_string(),
        source,
    };
    chown_to_dir_owner(path).map_err(io)?;
    Ok(id)
}

/// Returns the paths of the secrets, and then the certificates and the settings, that `keys` cannot decrypt.
pub fn undecryptable_secrets(state: &State, keys: &Keyring) -> Vec<String> {
    let opens = |path: &PathId, sealed: &Ciphertext| keys.decrypt(path.as_str(), sealed.as_bytes()).is_ok();
    let closed = state.secrets().filter(|it| it.values.values().any(|value| !opens(&it.path, &value.sealed)));
    let certificates = state.certificates().records.iter().filter(|(name, record)| {
        record.issued.as_ref().is_some_and(|it| keys.decrypt(&key_purpose(name), it.key.as_bytes()).is_err())
    });
    let mut names: Vec<String> = closed.map(|secret| secret.path.to_string()).collect();
    names.extend(certificates.map(|(name, _)| format!("the certificate for {name}")));
    if state.node_defaults().edge_dns.secret().is_some_and(|sealed| !opens(&model::EdgeDns::secret_path(), sealed)) {
        names.push("the credentials for the edges' DNS records".to_owned());
    }
    if !state.node_defaults().notifications.secrets().all(|sealed| opens(&model::notification::secret_path(), sealed)) {
        names.push("the URLs of notifications".to_owned());
    }
    names
}
