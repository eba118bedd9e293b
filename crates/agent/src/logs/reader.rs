//! Reads and follows one container's log.

use super::files::{FilePosition, Files};
use super::line::{Cursor, Gap, Item, Line};
use super::reassembly::WholeLine;
use super::walk::{Step, Walk};
use super::{Error, Filter, start};
use std::path::Path;

/// The limits of one call. The next call resumes where it stopped.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    /// Maximum lines returned.
    pub(crate) n_lines: usize,
    /// Maximum bytes scanned, including filtered lines. It can be exceeded by one line.
    pub(crate) n_bytes: u64,
}

/// The result of one poll.
#[cfg(test)]
#[derive(Debug)]
pub(crate) struct Batch {
    /// The items, in log order.
    pub(crate) items: Vec<Item>,
    /// Whether more is available now.
    pub(crate) is_more: bool,
}

/// Reads one container's log, starting at the oldest matching line unless [`Reader::tail`] or [`Reader::seek`] is
/// called.
#[derive(Debug)]
pub(crate) struct Reader {
    files: Files,
    walk: Walk,
    filter: Filter,
    cursor: Cursor,
    /// Lines to skip because the reader that made the cursor already returned them.
    n_delivered: u64,
    /// Matching lines to skip because they exceed the requested tail.
    n_surplus: u64,
    /// The reader skips ahead when it is more than this many bytes behind.
    behind_max: Option<u64>,
    /// The reader has reached the end once and is now following.
    has_caught_up: bool,
    /// The log will get no more lines.
    is_final: bool,
    /// No more lines can match the filter.
    is_over: bool,
    gap: Option<Gap>,
}

/// The result of reading one entry.
#[derive(Debug)]
pub(super) enum ReadStep {
    Item(Item),
    /// No item yet, but there may be more entries.
    Nothing,
    /// The end of the available data.
    End,
}

impl Reader {
    /// Opens the log whose active file is `current` (`<id>-json.log`), including its rotated files. They stay readable
    /// even if deleted. A missing log reads as empty.
    pub(crate) fn open(current: &Path, filter: Filter) -> Result<Self, Error> {
        let mut files = Files::open(current)?;
        let place = match filter.earliest_ns() {
            Some(time_ns) => start::since(&mut files, time_ns)?,
            None => FilePosition { file: files.first(), offset: 0 },
        };
        Ok(Self {
            files,
            walk: Walk::from(place),
            filter,
            cursor: Cursor::default(),
            n_delivered: 0,
            n_surplus: 0,
            behind_max: None,
            has_caught_up: false,
            is_final: false,
            is_over: false,
            gap: None,
        })
    }

    /// Starts at the last `n` matching lines.
    pub(crate) fn tail(&mut self, n: u64) -> Result<(), Error> {
        let (place, n_surplus) = start::tail(&mut self.files, n, &self.filter, self.is_final)?;
        self.walk = Walk::from(place);
        self.n_surplus = n_surplus;
        Ok(())
    }

    /// Resumes at a cursor. If its file is gone, starts with a gap and then the oldest line.
    pub(crate) fn seek(&mut self, cursor: Cursor) -> Result<(), Error> {
        let oldest = FilePosition { file: self.files.first(), offset: 0 };
        let mut place = oldest;
        if cursor != Cursor::default() {
            let file = self.files.find(cursor.first_entry_ns, cursor.inode)?;
            let len = file.map(|it| self.files.with(it, |file| file.len())).transpose()?;
            match file.filter(|_| len.is_some_and(|it| it >= cursor.offset)) {
                Some(file) => {
                    place = FilePosition { file, offset: cursor.offset };
                    self.n_delivered = cursor.delivered;
                }
                None => self.gap = Some(Gap::UNKNOWN),
            }
        }
        self.cursor = cursor;
        self.walk = Walk::from(place);
        Ok(())
    }

    /// Makes a following reader skip ahead whenever it falls more than `n_bytes` behind, so that a slow client sees
    /// current output. By default it reads everything.
    pub(crate) fn jump_if_behind(&mut self, n_bytes: u64) {
        self.behind_max = Some(n_bytes);
    }

    /// Marks the log as complete, so that unfinished lines are returned too.
    pub(crate) fn finish(&mut self) {
        self.is_final = true;
    }

    /// Returns whether the log was marked as complete.
    pub(super) fn is_finished(&self) -> bool {
        self.is_final
    }

    /// Returns new items, up to `limits`.
    #[cfg(test)]
    pub(crate) fn poll(&mut self, limits: Limits) -> Result<Batch, Error> {
        self.begin()?;
        let mut items = Vec::new();
        let n_walked = self.n_walked();
        while items.len() < limits.n_lines && self.n_walked() - n_walked < limits.n_bytes {
            match self.step()? {
                ReadStep::Item(item) => items.push(item),
                ReadStep::Nothing => {}
                ReadStep::End => return Ok(Batch { items, is_more: false }),
            }
        }
        Ok(Batch { items, is_more: true })
    }

    /// Returns the resume position. Resuming there reports any pending gap again.
    pub(crate) fn cursor(&mut self) -> Result<Cursor, Error> {
        let (place, n_overtaken) = self.walk.resume_position();
        if place.file < self.files.end() && self.gap.is_none() {
            let (first_entry_ns, inode) = self.files.identity(place.file)?;
            // While a new file is empty, keep the cursor in the previous one.
            if place.offset > 0 || first_entry_ns != 0 {
                // Saturate, because the count may come from a client.
                let delivered = self.n_delivered.saturating_add(n_overtaken);
                self.cursor = Cursor { first_entry_ns, inode, offset: place.offset, delivered };
            }
        }
        Ok(self.cursor)
    }

    /// Returns the number of skipped entries that were torn or malformed.
    #[cfg(test)]
    pub(crate) fn n_unreadable(&self) -> u64 {
        self.walk.n_unreadable
    }

    /// Returns the number of open files.
    #[cfg(test)]
    pub(super) fn n_files(&self) -> u64 {
        self.files.end() - self.files.first()
    }

    /// Returns the number of bytes scanned.
    pub(super) fn n_walked(&self) -> u64 {
        self.walk.n_walked
    }

    /// Prepares for a batch: picks up rotations and skips ahead if needed.
    pub(super) fn begin(&mut self) -> Result<(), Error> {
        self.refresh()?;
        // Close finished files even if a line is incomplete: deleted files use disk space while they are open.
        let (restart, _) = self.walk.resume_position();
        self.files.forget_before(self.walk.place().file, restart.file)?;
        if self.has_caught_up {
            self.check_truncation()?;
        }
        match self.behind_max {
            Some(behind_max) if self.has_caught_up => self.jump(behind_max),
            _ => Ok(()),
        }
    }

    /// Reads one entry.
    pub(super) fn step(&mut self) -> Result<ReadStep, Error> {
        if let Some(gap) = self.gap.take() {
            return Ok(ReadStep::Item(Item::Gap(gap)));
        }
        if self.is_over {
            return Ok(ReadStep::End);
        }
        match self.walk.step(&mut self.files, self.is_final)? {
            Step::Line(line) => self.emit(line),
            Step::Nothing => Ok(ReadStep::Nothing),
            Step::Gap(gap) => Ok(ReadStep::Item(Item::Gap(gap))),
            Step::End => {
                // Finish the open files before checking for rotations.
                if self.refresh()? {
                    return Ok(ReadStep::Nothing);
                }
                self.has_caught_up = true;
                // Record the file's identity.
                self.cursor()?;
                if self.is_final
                    && let Some(line) = self.walk.flush_earliest()
                {
                    return self.emit(line);
                }
                Ok(ReadStep::End)
            }
        }
    }

    /// Returns the line as an item, unless it is filtered or skipped.
    fn emit(&mut self, line: WholeLine) -> Result<ReadStep, Error> {
        if self.n_delivered > 0 {
            self.n_delivered -= 1;
            return Ok(ReadStep::Nothing);
        }
        self.is_over = self.filter.ends_before(&line);
        if !self.filter.passes(&line) {
            return Ok(ReadStep::Nothing);
        }
        if self.n_surplus > 0 {
            self.n_surplus -= 1;
            return Ok(ReadStep::Nothing);
        }
        let next = self.cursor()?;
        let WholeLine { time_ns, stream, text } = line;
        Ok(ReadStep::Item(Item::Line(Line { time_ns, stream, text, next })))
    }

    /// Opens newer files, and returns whether there were any.
    fn refresh(&mut self) -> Result<bool, Error> {
        let n_before = self.files.end();
        self.files.refresh()?;
        Ok(self.files.end() > n_before)
    }

    /// Restarts a truncated file, reporting a gap for anything unread.
    fn check_truncation(&mut self) -> Result<(), Error> {
        let place = self.walk.place();
        if place.file < self.files.end() && self.files.with(place.file, |it| it.is_rewritten(place.offset))? {
            self.walk.jump_to(FilePosition { file: place.file, offset: 0 });
            self.gap = Some(Gap::UNKNOWN);
        }
        Ok(())
    }

    /// Skips to near the end if the reader is too far behind.
    fn jump(&mut self, behind_max: u64) -> Result<(), Error> {
        let place = self.walk.place();
        if self.files.bytes_after(place)? <= behind_max {
            return Ok(());
        }
        // Leave a small backlog, so that the reader does not skip again right away.
        let target = start::near_end(&mut self.files, behind_max / 8, place)?;
        if target > place {
            let counted = start::count_entries(&mut self.files, place, target)?.map(|(n_entries, n_bytes)| {
                let n_lines = (n_entries + self.walk.n_open()).saturating_sub(self.n_delivered);
                Gap { lines: Some(n_lines), bytes: Some(n_bytes) }
            });
            self.walk.jump_to(target);
            (self.n_delivered, self.n_surplus) = (0, 0);
            // A pending gap of unknown size stays unknown.
            self.gap = counted.filter(|_| self.gap.is_none()).or(Some(Gap::UNKNOWN));
        }
        Ok(())
    }
}
