//! The agent's data directory: its lock, node ID and saved assignments.
//!
//! The saved assignments are only a cache: Docker has the actual state, and the servers have the desired state. An
//! unreadable file is moved aside and never prevents startup.

use crate::dirs::{make_private, private};
use agent_core::SavedState;
use serde::{Deserialize, Serialize};
use std::fs::{self, File, TryLockError};
use std::io::{Read, Write};
use std::path::{Path, PathBuf};

const LOCK: &str = "lock";
const ID: &str = "id";
const ASSIGNMENTS: &str = "assignments";

/// The format version of the assignments file.
const FORMAT: u32 = 1;

/// Why the data directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Another agent is using it.
    #[error("another agent is using the directory {}; each agent needs its own data_dir", dir.display())]
    InUse {
        /// The directory.
        dir: PathBuf,
    },
    /// The directory and the certificate belong to different nodes.
    #[error(
        "{} belongs to node {known:016x}, but its certificate is for node {certified:016x}: join again with a token \
         from `ekiden server join-token agent --node-id {known:016x}`", dir.display()
    )]
    WrongNode {
        /// The directory.
        dir: PathBuf,
        /// The node ID in the directory.
        known: u64,
        /// The node ID in the certificate.
        certified: u64,
    },
    /// A file could not be read or written.
    #[error("cannot access {}", path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The underlying error.
        source: std::io::Error,
    },
}

/// The data directory, exclusively locked until this is dropped.
#[derive(Debug)]
pub(crate) struct Dir {
    path: PathBuf,
    /// The permanent node ID, which distinguishes agents with the same name.
    pub(crate) id: u64,
    _lock: File,
}

#[derive(Serialize, Deserialize)]
struct SavedFile<S> {
    format: u32,
    saved: S,
}

/// Returns the node ID in a data directory, if it has one.
pub fn node_id_of(dir: &Path) -> Option<u64> {
    fs::read_to_string(dir.join(ID)).ok().and_then(|it| u64::from_str_radix(it.trim(), 16).ok())
}

/// Returns whether an agent is running with this data directory.
pub fn is_in_use(dir: &Path) -> bool {
    File::open(dir.join(LOCK)).is_ok_and(|it| matches!(it.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

impl Dir {
    /// Locks the directory for node `certified`, creating it if needed.
    pub(crate) fn open(path: &Path, certified: u64) -> Result<Self, Error> {
        let at = |path: &Path| {
            let path = path.to_owned();
            move |source| Error::Io { path, source }
        };
        make_private(path).map_err(at(path))?;
        let file = path.join(LOCK);
        let lock = private().create(true).truncate(false).write(true).open(&file).map_err(at(&file))?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(Error::InUse { dir: path.to_owned() }),
            Err(TryLockError::Error(source)) => return Err(Error::Io { path: file, source }),
        }
        match node_id_of(path) {
            Some(known) if known != certified => {
                return Err(Error::WrongNode { dir: path.to_owned(), known, certified });
            }
            Some(_) => {}
            None => write(path, ID, format!("{certified:016x}\n").as_bytes()).map_err(at(&path.join(ID)))?,
        }
        Ok(Self { path: path.to_owned(), id: certified, _lock: lock })
    }

    /// Loads the saved state, or the default if it is unreadable.
    pub(crate) fn load(&self) -> SavedState {
        let file = self.path.join(ASSIGNMENTS);
        let Ok(bytes) = fs::read(&file) else { return SavedState::default() };
        match decode(&bytes) {
            Ok(saved) => saved,
            Err(problem) => {
                tracing::warn!(file = %file.display(), %problem, "cannot read the saved assignments; starting without them");
                let _ = fs::rename(&file, self.path.join("assignments.bad"));
                SavedState::default()
            }
        }
    }

    /// Returns a handle for saving from a blocking thread.
    pub(crate) fn writer(&self) -> StateWriter {
        StateWriter { path: self.path.clone() }
    }
}

/// Saves the agent's state.
#[derive(Clone, Debug)]
pub(crate) struct StateWriter {
    path: PathBuf,
}

impl StateWriter {
    /// Saves the state. Blocks on disk I/O.
    pub(crate) fn save(&self, saved: &SavedState) -> Result<(), Error> {
        let at = |source| Error::Io { path: self.path.join(ASSIGNMENTS), source };
        let kept = SavedFile { format: FORMAT, saved };
        let bytes = rmp_serde::to_vec_named(&kept).map_err(std::io::Error::other).map_err(at)?;
        write(&self.path, ASSIGNMENTS, &with_checksum(bytes)).map_err(at)
    }
}

/// Appends a checksum, so that a torn file is detected.
pub(crate) fn with_checksum(mut bytes: Vec<u8>) -> Vec<u8> {
    let sum = crc32fast::hash(&bytes);
    bytes.extend(sum.to_be_bytes());
    bytes
}

/// Returns the content before the checksum, unless it is damaged.
pub(crate) fn without_checksum(bytes: &[u8]) -> Option<&[u8]> {
    bytes.split_last_chunk().filter(|(content, sum)| crc32fast::hash(content).to_be_bytes() == **sum).map(|it| it.0)
}

/// Why saved assignments cannot be read.
#[derive(Debug, thiserror::Error)]
enum DecodeError {
    #[error("checksum mismatch")]
    Checksum,
    #[error("unsupported format version {version}")]
    Format { version: u32 },
    #[error(transparent)]
    Encoding(#[from] rmp_serde::decode::Error),
}

fn decode(bytes: &[u8]) -> Result<SavedState, DecodeError> {
    let legacy = || bytes.split_last_chunk().filter(|(content, sum)| fnv1a(content).to_be_bytes() == **sum);
    let content = without_checksum(bytes).or_else(|| legacy().map(|it| it.0)).ok_or(DecodeError::Checksum)?;
    let kept: SavedFile<SavedState> = rmp_serde::from_slice(content)?;
    if kept.format == FORMAT { Ok(kept.saved) } else { Err(DecodeError::Format { version: kept.format }) }
}

/// The checksum that release 46e03b3 wrote: 64-bit FNV-1a.
fn fnv1a(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3))
}

/// Writes a file atomically: syncs a temporary file, then renames it.
pub(crate) fn write(dir: &Path, name: &str, bytes: &[u8]) -> std::io::Result<()> {
    let new = dir.join(format!("{name}.new"));
    let mut file = private().create(true).truncate(true).write(true).open(&new)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(&new, dir.join(name))?;
    File::open(dir)?.sync_all()
}

/// Returns a random ID for this process, or 0 if no randomness is available.
pub(crate) fn random_id() -> u64 {
    random().unwrap_or(0)
}

fn random() -> std::io::Result<u64> {
    let mut bytes = [0; 8];
    File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(u64::from_be_bytes(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_wait::until;
    use model::ClusterId;

    fn saved() -> SavedState {
        SavedState { cluster: Some(ClusterId(7)), generation: 9, ..SavedState::default() }
    }

    #[test]
    fn directory_has_one_agent_and_one_id() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(node_id_of(dir.path()), None);
        let first = Dir::open(dir.path(), 7).unwrap();
        assert!(matches!(Dir::open(dir.path(), 7), Err(Error::InUse { .. })));
        drop(first);
        until("a different ID is rejected", || {
            matches!(Dir::open(dir.path(), 8), Err(Error::WrongNode { known: 7, certified: 8, .. }))
        });
        until("its own ID is accepted", || Dir::open(dir.path(), 7).is_ok_and(|it| it.id == 7));
        assert_eq!(node_id_of(dir.path()), Some(7));
    }

    #[test]
    fn saved_state_survives_restart() {
        let dir = tempfile::tempdir().unwrap();
        let agent = Dir::open(dir.path(), 7).unwrap();
        assert_eq!(agent.load(), SavedState::default());
        agent.writer().save(&saved()).unwrap();
        assert_eq!(agent.load(), saved());
    }

    #[test]
    fn ignores_damaged_file() {
        let dir = tempfile::tempdir().unwrap();
        let agent = Dir::open(dir.path(), 7).unwrap();
        agent.writer().save(&saved()).unwrap();
        let whole = fs::read(dir.path().join(ASSIGNMENTS)).unwrap();
        for n in 0..whole.len() {
            let mut flipped = whole.clone();
            flipped[n] ^= 1;
            for damaged in [&whole[..n], &flipped[..]] {
                fs::write(dir.path().join(ASSIGNMENTS), damaged).unwrap();
                assert_eq!(agent.load(), SavedState::default(), "byte {n}");
            }
        }
    }
}
