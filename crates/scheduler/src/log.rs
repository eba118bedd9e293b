//! The Raft write-ahead log.
//!
//! ```text
//! LOCK                        allows one process per directory
//! OWNER                       server ID, cluster name and initial servers
//! segment-0000000000000007    frames, oldest segment first
//! segment-0000000000000008    the last segment is appended to
//! spare-9                     zeros, or a segment made obsolete by a snapshot
//! snapshot-0000000000120000   the state up to that index
//! ```
//! A *frame* holds the hard state and entries that Raft persists together, with one write and one sync. Frames are
//! numbered consecutively across segments, and a snapshot records the next number. This lets recovery distinguish a
//! torn tail, which was never acknowledged and is truncated, from corruption, which is reported with file, offset and
//! fix.
//!
//! **Invariant:** once [`Log::append`] returns `Ok`, the frame survives power loss. If it returns an error, the process
//! must exit, because the disk's contents are unknown.
//!
//! # Layout
//! - [`Disk`] is the file system interface. [`Dir`] is the real one, and [`Memory`] simulates crashes.
//! - `frame`, `segment` and `snapshot` define the file formats.
//! - `recover` reads the files at startup.

mod disk;
mod frame;
mod memory;
mod recover;
mod segment;
mod snapshot;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use raft::eraftpb::{Entry, HardState};

pub use disk::{Dir, DirIdentity, Disk};
pub use frame::{Frame, LogPosition};
pub use memory::Memory;
pub use snapshot::{HEAD_BYTES_MAX as SNAPSHOT_HEAD_BYTES_MAX, SnapshotFile, write as write_snapshot};

/// An error opening or writing the log.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Another process has locked the directory.
    #[error("{directory} is in use by another process")]
    Locked {
        /// The data directory.
        directory: String,
    },
    /// The directory belongs to another server.
    #[error(
        "{directory} belongs to {owner}, not {claimed}: check the cluster name, server ID and data directory in the \
         configuration"
    )]
    WrongOwner {
        /// The data directory.
        directory: String,
        /// The recorded owner.
        owner: String,
        /// The server that tried to open it.
        claimed: String,
    },
    /// A file system operation failed.
    #[error("cannot {operation} {file}")]
    Io {
        operation: &'static str,
        file: String,
        /// The cause.
        source: io::Error,
    },
    /// Durable data is corrupt. No files were modified.
    #[error(
        "{file} is corrupt at byte {offset}: {reason}. If the other servers have a quorum, replace this one: run \
         `ekiden server remove`, empty its data directory, and rejoin with `ekiden server join-token server`. \
         Otherwise, restore the cluster from a backup"
    )]
    Corrupt {
        file: String,
        /// The byte offset in the file.
        offset: u64,
        /// A description of the corruption.
        reason: &'static str,
    },
    /// A newer binary wrote the file.
    #[error("{file} has format version {found}, but this binary supports {supported}; run the newer version")]
    Version {
        file: String,
        /// The version in the file.
        found: u32,
        /// The version this binary supports.
        supported: u32,
    },
}

impl Error {
    /// Returns a function for `map_err`.
    fn io(operation: &'static str, file: &str) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io { operation, file: file.to_owned(), source }
    }
}

/// Log storage options.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Size of a new segment in bytes. A larger frame gets its own segment.
    pub segment_bytes: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self { segment_bytes: 16 << 20 }
    }
}

/// The state recovered at startup.
#[derive(Debug, Default)]
pub struct Recovered {
    /// Term, vote and commit index. The commit index is at least the snapshot's.
    pub hard_state: HardState,
    /// The newest snapshot.
    pub snapshot: Option<SnapshotFile>,
    /// The contiguous entries after the snapshot.
    pub entries: Vec<Entry>,
}

/// Limit on segments kept for reuse, not counting the one being preallocated.
const SPARES_MAX: usize = 2;

/// Returns whether `name` is a segment or snapshot file.
fn has_entries(name: &str) -> bool {
    segment::sequence(name).is_some() || snapshot::index(name).is_some()
}

/// One server's log, open for appending.
pub struct Log {
    disk: Arc<dyn Disk>,
    options: Options,
    /// Oldest first; the last one is appended to.
    segments: VecDeque<Segment>,
    spares: Vec<Spare>,
    /// Where the next frame goes in the last segment.
    offset: u64,
    next_number: u64,
    next_spare: u64,
    /// The latest hard state. Repeated at the start of each segment so that older segments can be deleted.
    hard_state: HardState,
    /// A snapshot that recovery found to supersede the log. The next frame records it.
    superseded: Option<LogPosition>,
    buffer: Vec<u8>,
}

struct Segment {
    sequence: u64,
    bytes: u64,
    /// The highest entry index in the segment, or 0 if it has no entries.
    last_index: u64,
}

/// A file ready to become a segment.
#[derive(Debug)]
pub struct Spare {
    name: String,
    bytes: u64,
}

impl Log {
    /// Opens the log, truncates a torn tail, and returns the recovered state.
    ///
    /// # Errors
    /// [`Error::Corrupt`], [`Error::Version`] or [`Error::Io`]. The files are left unchanged.
    pub fn open(disk: Arc<dyn Disk>, options: Options) -> Result<(Self, Recovered), Error> {
        recover::open(disk, options)
    }

    /// Writes a frame and makes it durable.
    ///
    /// # Errors
    /// On [`Error::Io`], the process must exit without responding to anyone and without retrying.
    pub fn append(&mut self, frame: &Frame) -> Result<(), Error> {
        if let Some(hard_state) = &frame.hard_state {
            self.hard_state = hard_state.clone();
        }
        let superseded = self.superseded.take().map(|mark| Frame {
            hard_state: Some(self.hard_state.clone()),
            snapshot: frame.snapshot.or(Some(mark)),
            entries: frame.entries.clone(),
        });
        let frame = superseded.as_ref().unwrap_or(frame);
        let sequence = self.segments.back().map_or(0, |it| it.sequence);
        self.buffer.clear();
        frame.encode(sequence, self.next_number, &mut self.buffer);
        let room = self.segments.back().map_or(0, |it| it.bytes - self.offset);
        if self.buffer.len() as u64 > room {
            self.begin_segment(frame)?;
        } else {
            let name = segment::name(sequence);
            self.disk.write_at(&name, self.offset, &self.buffer).map_err(Error::io("write", &name))?;
            self.disk.sync(&name).map_err(Error::io("sync", &name))?;
            self.offset += self.buffer.len() as u64;
        }
        self.next_number += 1;
        let last = self.segments.back_mut().expect("a segment exists after an append");
        let highest = frame.entries.last().map_or(0, |it| it.index);
        last.last_index = last.last_index.max(highest);
        Ok(())
    }

    /// Writes a frame as the first of a new segment.
    fn begin_segment(&mut self, frame: &Frame) -> Result<(), Error> {
        let sequence = self.segments.back().map_or(1, |it| it.sequence + 1);
        let first = Frame { hard_state: Some(self.hard_state.clone()), ..frame.clone() };
        self.buffer.clear();
        self.buffer.extend_from_slice(&segment::header(sequence, self.next_number));
        first.encode(sequence, self.next_number, &mut self.buffer);

        let bytes = self.options.segment_bytes.max(self.buffer.len() as u64);
        let spare = match self.spares.iter().position(|it| it.bytes >= bytes) {
            Some(at) => self.spares.swap_remove(at),
            None => self.preallocation(bytes).run()?,
        };
        let name = segment::name(sequence);
        self.disk.rename(&spare.name, &name).map_err(Error::io("rename", &spare.name))?;
        self.disk.write_at(&name, 0, &self.buffer).map_err(Error::io("write", &name))?;
        self.disk.sync(&name).map_err(Error::io("sync", &name))?;
        self.disk.sync_dir().map_err(Error::io("sync the directory of", &name))?;
        self.offset = self.buffer.len() as u64;
        self.segments.push_back(Segment { sequence, bytes: spare.bytes, last_index: 0 });
        Ok(())
    }

    /// Recycles the segments that have no entries after `index`.
    ///
    /// Call only when a snapshot at or after `index` is durable.
    ///
    /// # Errors
    /// [`Error::Io`], as for [`append`](Self::append).
    pub fn compact(&mut self, index: u64) -> Result<(), Error> {
        let mut moved = Vec::new();
        while self.segments.len() > 1 && self.segments[0].last_index <= index {
            let segment = self.segments.pop_front().expect("more than one");
            let name = segment::name(segment.sequence);
            if self.spares.len() + moved.len() < SPARES_MAX && segment.bytes == self.options.segment_bytes {
                let spare = self.next_spare_name();
                self.disk.rename(&name, &spare).map_err(Error::io("rename", &name))?;
                moved.push(Spare { name: spare, bytes: segment.bytes });
            } else {
                self.disk.remove(&name).map_err(Error::io("remove", &name))?;
            }
        }
        if !moved.is_empty() {
            // Sync before a spare is overwritten, or power loss could restore its old name with new content.
            self.disk.sync_dir().map_err(Error::io("sync the directory of", &moved[0].name))?;
            self.spares.append(&mut moved);
        }
        Ok(())
    }

    /// Returns a preallocation job if a spare segment is needed. Run it on another thread and pass the result to
    /// [`add_spare`](Self::add_spare). Otherwise an append allocates the next segment inline.
    pub fn wants_spare(&mut self) -> Option<Preallocation> {
        let half_full = self.segments.back().is_none_or(|it| self.offset > it.bytes / 2);
        (self.spares.is_empty() && half_full).then(|| self.preallocation(self.options.segment_bytes))
    }

    /// Adds a preallocated segment.
    pub fn add_spare(&mut self, spare: Spare) {
        self.spares.push(spare);
    }

    /// Returns how many bytes of entries still fit in the last segment if no other can be allocated. A quarter of the
    /// segment is reserved for other writes.
    pub fn entry_capacity(&self) -> u64 {
        self.segments.back().map_or(0, |it| (it.bytes - it.bytes / 4).saturating_sub(self.offset))
    }

    /// Returns the number that the next frame will have.
    pub fn next_number(&self) -> u64 {
        self.next_number
    }

    fn preallocation(&mut self, bytes: u64) -> Preallocation {
        Preallocation { disk: Arc::clone(&self.disk), spare: Spare { name: self.next_spare_name(), bytes } }
    }

    fn next_spare_name(&mut self) -> String {
        self.next_spare += 1;
        format!("spare-{}", self.next_spare)
    }
}

/// A job that preallocates a segment.
pub struct Preallocation {
    disk: Arc<dyn Disk>,
    spare: Spare,
}

impl Preallocation {
    /// Fills a file with zeros, which takes tens of milliseconds.
    ///
    /// # Errors
    /// [`Error::Io`], most likely a full disk. The log itself is not affected yet.
    pub fn run(self) -> Result<Spare, Error> {
        self.disk.allocate(&self.spare.name, self.spare.bytes).map_err(Error::io("allocate", &self.spare.name))?;
        Ok(self.spare)
    }
}
