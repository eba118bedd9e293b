//! Snapshot files, which replace the log up to an index.
//!
//! ```text
//! magic 8 │ version u32 │ crc32 u32 │ index u64 │ term u64 │ next frame u64 │ data length u64
//! voters u32, voter u64 …, learners u32, learner u64 …, data
//! ```
//! The checksum covers everything after itself. No snapshot is taken during a joint configuration.

use std::io;

use bytes::Bytes;
use raft::eraftpb::{ConfState, Snapshot};

use super::frame::LogPosition;
use super::{Disk, Error};

const MAGIC: &[u8; 8] = b"ekidenSN";
const VERSION: u32 = 1;
/// Prefix of files that are being written. Leftovers are removed at startup.
pub(super) const UNFINISHED: &str = "unfinished-";

/// Upper bound on the header size, for any number of members.
pub const HEAD_BYTES_MAX: u64 = 1 << 16;

/// The serialized state machine and its log position.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SnapshotFile {
    /// The last included entry.
    pub mark: LogPosition,
    /// The voters' IDs.
    pub voters: Vec<u64>,
    /// The learners' IDs.
    pub learners: Vec<u64>,
    /// The log's next frame number at the time. A log that ends earlier has lost frames.
    pub next_frame: u64,
    /// The serialized state.
    pub data: Bytes,
}

impl SnapshotFile {
    /// Converts to the message that Raft sends to a lagging follower.
    pub fn to_raft(&self) -> Snapshot {
        let mut snapshot = Snapshot { data: self.data.clone(), ..Snapshot::default() };
        let metadata = snapshot.mut_metadata();
        metadata.index = self.mark.index;
        metadata.term = self.mark.term;
        metadata.set_conf_state(self.conf_state());
        snapshot
    }

    /// Converts a snapshot received from the leader. `next_frame` refers to the receiver's log.
    pub fn from_raft(snapshot: &Snapshot, next_frame: u64) -> Self {
        let metadata = snapshot.get_metadata();
        Self {
            mark: LogPosition { index: metadata.index, term: metadata.term },
            voters: metadata.get_conf_state().voters.clone(),
            learners: metadata.get_conf_state().learners.clone(),
            next_frame,
            data: snapshot.data.clone(),
        }
    }

    /// Returns the Raft membership at the snapshot's position.
    pub fn conf_state(&self) -> ConfState {
        ConfState::from((self.voters.clone(), self.learners.clone()))
    }
}

/// Returns the name of the snapshot up to `index`.
fn name(index: u64) -> String {
    format!("snapshot-{index:016}")
}

/// Returns the index in a snapshot's name.
pub(super) fn index(name: &str) -> Option<u64> {
    name.strip_prefix("snapshot-")?.parse().ok()
}

/// Writes a snapshot atomically, then removes older ones.
///
/// May run on any thread, concurrently with appends.
///
/// # Errors
/// On [`Error::Io`], no data is lost, but the log must not be compacted.
pub fn write(disk: &dyn Disk, snapshot: &SnapshotFile) -> Result<(), Error> {
    let name = name(snapshot.mark.index);
    let unfinished = format!("{UNFINISHED}{name}");
    let io = |operation| Error::io(operation, &name);
    // A file left by an earlier attempt may be longer than this one.
    disk.remove(&unfinished).map_err(io("remove"))?;
    if let Err(error) = write_unfinished(disk, &unfinished, snapshot) {
        // Free the space, since the disk may be full.
        let _ = disk.remove(&unfinished);
        return Err(io("write")(error));
    }
    disk.rename(&unfinished, &name).map_err(io("rename"))?;
    disk.sync_dir().map_err(io("sync the directory of"))?;
    for old in disk.list().map_err(io("list"))? {
        if index(&old).is_some_and(|it| it < snapshot.mark.index) {
            disk.remove(&old).map_err(io("remove a snapshot older than"))?;
        }
    }
    Ok(())
}

fn write_unfinished(disk: &dyn Disk, name: &str, snapshot: &SnapshotFile) -> io::Result<()> {
    let head = head(snapshot);
    disk.write_at(name, 0, &head)?;
    disk.write_at(name, head.len() as u64, &snapshot.data)?;
    disk.sync(name)
}

fn head(snapshot: &SnapshotFile) -> Vec<u8> {
    let mut head = Vec::with_capacity(128);
    head.extend_from_slice(MAGIC);
    head.extend_from_slice(&VERSION.to_le_bytes());
    head.extend_from_slice(&[0; 4]);
    for number in [snapshot.mark.index, snapshot.mark.term, snapshot.next_frame, snapshot.data.len() as u64] {
        head.extend_from_slice(&number.to_le_bytes());
    }
    for members in [&snapshot.voters, &snapshot.learners] {
        head.extend_from_slice(&(members.len() as u32).to_le_bytes());
        for member in members {
            head.extend_from_slice(&member.to_le_bytes());
        }
    }
    let mut crc = crc32fast::Hasher::new();
    crc.update(&head[16..]);
    crc.update(&snapshot.data);
    head[12..16].copy_from_slice(&crc.finalize().to_le_bytes());
    head
}

/// Loads the newest snapshot, if there is one.
///
/// # Errors
/// [`Error::Corrupt`] if it fails verification. It was synced before being renamed, so this is corruption, and silently
/// falling back to an older snapshot would lose acknowledged changes.
pub(super) fn load(disk: &dyn Disk, names: &[String]) -> Result<Option<SnapshotFile>, Error> {
    let Some(name) = names.iter().max_by_key(|it| index(it)).filter(|it| index(it).is_some()) else {
        return Ok(None);
    };
    let bytes = Bytes::from(disk.read(name).map_err(Error::io("read", name))?);
    let damaged = |reason| Error::Corrupt { file: name.clone(), offset: 0, reason };
    if bytes.len() < 48 || bytes[..8] != *MAGIC {
        return Err(damaged("the header is unreadable"));
    }
    let version = u32::from_le_bytes(bytes[8..12].try_into().expect("four bytes"));
    if version != VERSION {
        return Err(Error::Version { file: name.clone(), found: version, supported: VERSION });
    }
    if bytes[12..16] != crc32fast::hash(&bytes[16..]).to_le_bytes() {
        return Err(damaged("the checksum does not match"));
    }
    parse(&bytes).map(Some).ok_or_else(|| damaged("the lengths are inconsistent"))
}

fn parse(bytes: &Bytes) -> Option<SnapshotFile> {
    let mut at = 16;
    let mut take = |n: usize| {
        let it = bytes.get(at..at + n)?;
        at += n;
        Some(it)
    };
    let mut number = || take(8)?.try_into().ok().map(u64::from_le_bytes);
    let (index, term, next_frame, length) = (number()?, number()?, number()?, number()?);
    let mut members = || {
        let n = u32::from_le_bytes(take(4)?.try_into().ok()?);
        (0..n).map(|_| take(8)?.try_into().ok().map(u64::from_le_bytes)).collect::<Option<Vec<_>>>()
    };
    let (voters, learners) = (members()?, members()?);
    (bytes.len() == at + length as usize).then(|| SnapshotFile {
        mark: LogPosition { index, term },
        voters,
        learners,
        next_frame,
        data: bytes.slice(at..),
    })
}
