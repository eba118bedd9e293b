//! The agent's directory: its lock, its id, and what it was last told.
//!
//! The kept assignments are a convenience, not the truth: Docker knows what runs, the cluster knows what should. A
//! file that cannot be read is set aside and the agent begins without (INV-R8).

use crate::dirs::{make_private, private};
use agent_core::Saved;
use serde::{Deserialize, Serialize};
use std::fs::{self, File, TryLockError};
use std::io::{Read, Write};
use std::path::{Path, PathBuf};

const LOCK: &str = "lock";
const ID: &str = "id";
const KEPT: &str = "assignments";

/// The kept file's format.
const FORMAT: u32 = 1;

/// Why the agent's directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Another agent uses it.
    #[error("another agent runs with the directory {}; each agent needs its own data_dir", dir.display())]
    InUse {
        /// The directory.
        dir: PathBuf,
    },
    /// It is the directory of another node than its certificate is for.
    #[error(
        "{} is the directory of node {known:016x}, and its certificate is for node {certified:016x}: join again with an \
         invitation for that node (`ekiden server invite agent --node-id {known:016x}`)", dir.display()
    )]
    Other {
        /// The directory.
        dir: PathBuf,
        /// Whose it is.
        known: u64,
        /// Whom the certificate is for.
        certified: u64,
    },
    /// A file could not be read or written.
    #[error("cannot use {}", path.display())]
    Io {
        /// Which file.
        path: PathBuf,
        /// Why.
        source: std::io::Error,
    },
}

/// The agent's directory, for itself alone as long as this lives (INV-F8).
#[derive(Debug)]
pub(crate) struct Dir {
    path: PathBuf,
    /// Tells two agents of one name apart, for good.
    pub(crate) id: u64,
    _lock: File,
}

#[derive(Serialize, Deserialize)]
struct Kept<S> {
    format: u32,
    saved: S,
}

/// Whose directory it is; `None`: nobody's yet.
pub fn identity_of(dir: &Path) -> Option<u64> {
    fs::read_to_string(dir.join(ID)).ok().and_then(|it| u64::from_str_radix(it.trim(), 16).ok())
}

/// Returns whether an agent is running with this data directory.
pub fn is_in_use(dir: &Path) -> bool {
    File::open(dir.join(LOCK)).is_ok_and(|it| matches!(it.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

impl Dir {
    /// Takes the directory for the agent that is certified; makes it if it is missing.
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
        match identity_of(path) {
            Some(known) if known != certified => return Err(Error::Other { dir: path.to_owned(), known, certified }),
            Some(_) => {}
            None => write(path, ID, format!("{certified:016x}\n").as_bytes()).map_err(at(&path.join(ID)))?,
        }
        Ok(Self { path: path.to_owned(), id: certified, _lock: lock })
    }

    /// What was kept; nothing if it cannot be read.
    pub(crate) fn load(&self) -> Saved {
        let file = self.path.join(KEPT);
        let Ok(bytes) = fs::read(&file) else { return Saved::default() };
        match decode(&bytes) {
            Ok(saved) => saved,
            Err(problem) => {
                tracing::warn!(file = %file.display(), problem, "cannot read what was kept; going on without");
                let _ = fs::rename(&file, self.path.join("assignments.bad"));
                Saved::default()
            }
        }
    }

    /// A hand that keeps, for a thread that may wait for the disk.
    pub(crate) fn keeper(&self) -> Keeper {
        Keeper { path: self.path.clone() }
    }
}

/// Writes what is to be kept.
#[derive(Clone, Debug)]
pub(crate) struct Keeper {
    path: PathBuf,
}

impl Keeper {
    /// Keeps this; waits for the disk.
    pub(crate) fn keep(&self, saved: &Saved) -> Result<(), Error> {
        let at = |source| Error::Io { path: self.path.join(KEPT), source };
        let kept = Kept { format: FORMAT, saved };
        let bytes = rmp_serde::to_vec_named(&kept).map_err(std::io::Error::other).map_err(at)?;
        write(&self.path, KEPT, &with_sum(bytes)).map_err(at)
    }
}

/// The content, and behind it a sum of it, so that a torn file is known as one.
fn with_sum(mut bytes: Vec<u8>) -> Vec<u8> {
    let sum = crc32fast::hash(&bytes);
    bytes.extend(sum.to_be_bytes());
    bytes
}

fn decode(bytes: &[u8]) -> Result<Saved, String> {
    let current = bytes.split_last_chunk().filter(|(content, sum)| crc32fast::hash(content).to_be_bytes() == **sum);
    let legacy = || bytes.split_last_chunk().filter(|(content, sum)| fnv1a(content).to_be_bytes() == **sum);
    let content = current.map(|it| it.0).or_else(|| legacy().map(|it| it.0)).ok_or("its checksum is wrong")?;
    let kept: Kept<Saved> = rmp_serde::from_slice(content).map_err(|it| it.to_string())?;
    if kept.format == FORMAT { Ok(kept.saved) } else { Err(format!("its format is {}", kept.format)) }
}

/// The checksum that release 46e03b3 wrote: 64-bit FNV-1a.
fn fnv1a(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3))
}

/// Writes a file whole or not at all: a new one, synced, takes the old one's name.
pub(crate) fn write(dir: &Path, name: &str, bytes: &[u8]) -> std::io::Result<()> {
    let new = dir.join(format!("{name}.new"));
    let mut file = private().create(true).truncate(true).write(true).open(&new)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(&new, dir.join(name))?;
    File::open(dir)?.sync_all()
}

/// 64 random bits, for a process to be known by; 0 where the machine has none to give.
pub(crate) fn draw() -> u64 {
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
    use crate::patience::until;
    use model::ClusterId;

    fn saved() -> Saved {
        Saved { cluster: Some(ClusterId(7)), generation: 9, ..Saved::default() }
    }

    #[test]
    fn a_directory_has_one_agent_and_one_id() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(identity_of(dir.path()), None);
        let first = Dir::open(dir.path(), 7).unwrap();
        assert!(matches!(Dir::open(dir.path(), 7), Err(Error::InUse { .. })));
        drop(first);
        until("another id is refused", || {
            matches!(Dir::open(dir.path(), 8), Err(Error::Other { known: 7, certified: 8, .. }))
        });
        until("its own is taken", || Dir::open(dir.path(), 7).is_ok_and(|it| it.id == 7));
        assert_eq!(identity_of(dir.path()), Some(7));
    }

    #[test]
    fn what_was_kept_is_there_after_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let agent = Dir::open(dir.path(), 7).unwrap();
        assert_eq!(agent.load(), Saved::default());
        agent.keeper().keep(&saved()).unwrap();
        assert_eq!(agent.load(), saved());
    }

    #[test]
    fn a_damaged_file_is_set_aside() {
        let dir = tempfile::tempdir().unwrap();
        let agent = Dir::open(dir.path(), 7).unwrap();
        agent.keeper().keep(&saved()).unwrap();
        let whole = fs::read(dir.path().join(KEPT)).unwrap();
        for n in 0..whole.len() {
            let mut flipped = whole.clone();
            flipped[n] ^= 1;
            for damaged in [&whole[..n], &flipped[..]] {
                fs::write(dir.path().join(KEPT), damaged).unwrap();
                assert_eq!(agent.load(), Saved::default(), "byte {n}");
            }
        }
    }
}
