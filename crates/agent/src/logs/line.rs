//! The items that a log reader returns.

use model::Stream;

/// One line of output. A truncated line ends with a marker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Line {
    /// Its start time by Docker's clock, in Unix nanoseconds.
    pub(crate) time_ns: u64,
    pub(crate) stream: Stream,
    /// The text without its line feed. Docker has replaced invalid UTF-8.
    pub(crate) text: String,
    /// The position after this line.
    pub(crate) next: Cursor,
}

/// Lines that were, or may have been, skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Gap {
    /// The number of entries, or `None` if unknown (possibly zero).
    pub(crate) lines: Option<u64>,
    /// The number of bytes, or `None` if unknown.
    pub(crate) bytes: Option<u64>,
}

impl Gap {
    /// A gap for files that were deleted before they were read.
    pub(super) const UNKNOWN: Self = Self { lines: None, bytes: None };
}

/// An item from a reader, in log order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Item {
    Line(Line),
    Gap(Gap),
}

/// A position between two lines of a container's log. It stays valid across rotations and readers while its file
/// exists.
///
/// Inodes are reused and change on compression, so a file is identified by the time of its first entry. The inode is
/// the fallback.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Cursor {
    /// The time of the file's first entry, or 0 if none is readable.
    pub(super) first_entry_ns: u64,
    pub(super) inode: u64,
    /// Where to resume: before the earliest incomplete line, or else after the last line.
    pub(super) offset: u64,
    /// How many lines that end after `offset` were already returned, from the other stream. If the file is gone, they
    /// repeat after the gap.
    pub(super) delivered: u64,
}
