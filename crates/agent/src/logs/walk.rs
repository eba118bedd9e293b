//! Iterates over the entries in a log's files.

use super::entry::Entry;
use super::file::ENTRY_LEN_MAX;
use super::files::{FilePosition, Files};
use super::reassembly::{Reassembler, WholeLine};
use super::{Error, Gap};

/// The read size.
const BLOCK_LEN: usize = 64 * 1024;

/// The current position and the buffered data.
#[derive(Debug, Default)]
pub(super) struct Walk {
    place: FilePosition,
    /// The buffer. Unconsumed data lies between `taken`, which corresponds to `place`, and `filled`.
    block: Vec<u8>,
    taken: usize,
    filled: usize,
    pieces: Reassembler,
    /// Whether an overlong entry is being skipped.
    is_skipping: bool,
    /// The number of bytes consumed.
    pub(super) n_walked: u64,
    /// The number of torn or malformed entries.
    pub(super) n_unreadable: u64,
}

/// The result of one step.
#[derive(Debug)]
pub(super) enum Step {
    /// A complete line.
    Line(WholeLine),
    /// Progress without a complete line.
    Nothing,
    /// Files, or part of one, may be missing here.
    Gap(Gap),
    /// The end of the available data.
    End,
}

impl Walk {
    /// Starts at `place`, which must be the start of an entry.
    pub(super) fn from(place: FilePosition) -> Self {
        Self { place, ..Self::default() }
    }

    /// Moves to `place`, discarding incomplete lines.
    pub(super) fn jump_to(&mut self, place: FilePosition) {
        *self = Self { n_walked: self.n_walked, n_unreadable: self.n_unreadable, ..Self::from(place) };
    }

    /// Returns the position of the next entry.
    pub(super) fn place(&self) -> FilePosition {
        self.place
    }

    /// Returns the resume position that loses no incomplete line, and the number of lines completed after it.
    pub(super) fn resume_position(&self) -> (FilePosition, u64) {
        self.pieces.earliest().unwrap_or((self.place, 0))
    }

    /// Returns the number of incomplete lines.
    pub(super) fn n_open(&self) -> u64 {
        self.pieces.len()
    }

    /// Returns the earliest incomplete line without waiting for its rest.
    pub(super) fn flush_earliest(&mut self) -> Option<WholeLine> {
        self.pieces.flush_earliest()
    }

    /// Reads the next entry. An unterminated entry is held back only at the end of the newest file, and only unless
    /// `is_final` is set.
    pub(super) fn step(&mut self, files: &mut Files, is_final: bool) -> Result<Step, Error> {
        if self.place.file < files.first() {
            self.move_to(files.first());
        }
        if self.place.file >= files.end() {
            return Ok(Step::End);
        }
        let is_newest = self.place.file + 1 == files.end();
        // Bytes already searched for a line feed.
        let mut n_seen = 0;
        loop {
            let rest = &self.block[self.taken..self.filled];
            if let Some(n) = position_of_line_feed(&rest[n_seen..]) {
                let len = n_seen + n + 1;
                return Ok(self.take(len, len - 1));
            }
            n_seen = rest.len();
            if n_seen > ENTRY_LEN_MAX {
                self.is_skipping = true;
                self.advance(n_seen);
                return Ok(Step::Nothing);
            }
            if self.fill_buffer(files)? > 0 {
                continue;
            }
            if is_newest && !is_final {
                return Ok(Step::End);
            }
            if n_seen > 0 {
                return Ok(self.take(n_seen, n_seen));
            }
            if is_newest {
                return Ok(Step::End);
            }
            let next = self.place.file + 1;
            let is_gap =
                files.with(self.place.file, |it| Ok(it.is_damaged))? || files.with(next, |it| Ok(it.follows_gap))?;
            if is_gap && let Some(line) = self.pieces.flush_earliest() {
                // The rest of this line is in the gap; later pieces belong to other lines.
                return Ok(Step::Line(line));
            }
            self.move_to(next);
            return Ok(if is_gap { Step::Gap(Gap::UNKNOWN) } else { Step::Nothing });
        }
    }

    /// Reads more data into the buffer and returns its length.
    fn fill_buffer(&mut self, files: &mut Files) -> Result<usize, Error> {
        self.block.copy_within(self.taken..self.filled, 0);
        (self.taken, self.filled) = (0, self.filled - self.taken);
        if self.block.len() < self.filled + BLOCK_LEN {
            self.block.resize(self.filled + BLOCK_LEN, 0);
        }
        let offset = self.place.offset + self.filled as u64;
        let n = files.with(self.place.file, |it| it.read_at(offset, &mut self.block[self.filled..]))?;
        self.filled += n;
        Ok(n)
    }

    /// Consumes an entry of `len` bytes, including any line feed.
    fn take(&mut self, len: usize, len_of_entry: usize) -> Step {
        let from = self.place;
        let raw = &self.block[self.taken..self.taken + len_of_entry];
        let step = if std::mem::take(&mut self.is_skipping) {
            None
        } else {
            let entry = Entry::parse(raw).or_else(|| {
                self.n_unreadable += 1;
                Entry::salvage(raw)
            });
            Some(entry.and_then(|it| self.pieces.push(it, from)))
        };
        self.n_unreadable += u64::from(step.is_none());
        self.advance(len);
        step.flatten().map_or(Step::Nothing, Step::Line)
    }

    fn advance(&mut self, len: usize) {
        self.taken += len;
        self.place.offset += len as u64;
        self.n_walked += len as u64;
    }

    fn move_to(&mut self, file: u64) {
        self.place = FilePosition { file, offset: 0 };
        (self.taken, self.filled) = (0, 0);
        self.is_skipping = false;
    }
}

/// Finds a line feed eight bytes at a time, because this scans all container output.
pub(super) fn position_of_line_feed(bytes: &[u8]) -> Option<usize> {
    const ONES: u64 = u64::from_ne_bytes([0x01; 8]);
    const HIGHS: u64 = u64::from_ne_bytes([0x80; 8]);
    const LINE_FEEDS: u64 = u64::from_ne_bytes([b'\n'; 8]);
    let (words, rest) = bytes.as_chunks::<8>();
    for (n, word) in words.iter().enumerate() {
        // Only a zero byte borrows without having its high bit set.
        let zeroed = u64::from_le_bytes(*word) ^ LINE_FEEDS;
        let found = zeroed.wrapping_sub(ONES) & !zeroed & HIGHS;
        if found != 0 {
            return Some(n * 8 + found.trailing_zeros() as usize / 8);
        }
    }
    let n_before = words.len() * 8;
    rest.iter().position(|it| *it == b'\n').map(|it| n_before + it)
}
