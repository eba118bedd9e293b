//! Finds a reader's start position without reading earlier data.

use super::Error;
use super::entry::Entry;
use super::file::{ENTRY_LEN_MAX, LogFile};
use super::files::{FilePosition, Files};
use super::filter::Filter;
use super::reassembly::{PIECE_LEN, Reassembler};
use super::walk::{Step, Walk, position_of_line_feed};

/// The largest window for scanning backwards, which holds two entries of maximum length.
const WINDOW_LEN: u64 = 2 * ENTRY_LEN_MAX as u64;

/// The first window for a tail, enough for a typical request of 100 lines.
const FIRST_WINDOW_LEN: u64 = 32 * 1024;

/// Binary-searches for a position at or shortly before the first entry from `time_ns` on. Logs are in time order, apart
/// from [`super::filter::DISORDER_NS`] and clock changes.
pub(super) fn since(files: &mut Files, time_ns: u64) -> Result<FilePosition, Error> {
    let mut file = files.first();
    for number in files.first()..files.end() {
        let first_entry_ns = files.with(number, LogFile::first_entry_ns)?;
        if first_entry_ns != 0 && first_entry_ns <= time_ns {
            file = number;
        }
    }
    if file == files.end() {
        return Ok(FilePosition { file, offset: 0 });
    }
    // Everything before `low` is older.
    let (mut low, mut high) = (0, files.with(file, |it| it.len())?);
    while high - low > WINDOW_LEN {
        let middle = low + (high - low) / 2;
        let start = entry_from(files, FilePosition { file, offset: middle })?;
        match time_at(files, FilePosition { file, offset: start }, high)? {
            Some((time, end)) if time < time_ns => low = end,
            _ => high = middle,
        }
    }
    line_boundary(files, FilePosition { file, offset: low }, FilePosition { file: files.first(), offset: 0 })
}

/// Scans backwards for a position followed by at least `n` matching lines. Also returns the number of excess lines.
pub(super) fn tail(files: &mut Files, n: u64, filter: &Filter, is_final: bool) -> Result<(FilePosition, u64), Error> {
    let oldest = FilePosition { file: files.first(), offset: 0 };
    let mut end = FilePosition { file: files.end(), offset: 0 };
    let mut n_found = 0;
    let mut is_last = true;
    let mut len = FIRST_WINDOW_LEN;
    while end > oldest && (is_last || n_found < n) {
        let start = window_start(files, end, len)?;
        let start = line_boundary(files, start, oldest)?;
        n_found += count(files, start, end, filter, is_final && is_last)?;
        (end, is_last) = (start, false);
        len = WINDOW_LEN.min(len * 2);
    }
    Ok((end, n_found.saturating_sub(n)))
}

/// Returns a line boundary about `distance` bytes before the end of the log, but not before `lower`.
pub(super) fn near_end(files: &mut Files, distance: u64, lower: FilePosition) -> Result<FilePosition, Error> {
    let mut left = distance;
    for number in (lower.file..files.end()).rev() {
        let len = files.with(number, |it| it.len())?;
        if len >= left {
            let offset = entry_from(files, FilePosition { file: number, offset: len - left })?;
            return line_boundary(files, FilePosition { file: number, offset }, lower).map(|it| it.max(lower));
        }
        left -= len;
    }
    Ok(lower)
}

/// Counts the entries and bytes between two positions. Returns `None` if data is missing there.
pub(super) fn count_entries(
    files: &mut Files,
    from: FilePosition,
    to: FilePosition,
) -> Result<Option<(u64, u64)>, Error> {
    let (mut n_entries, mut n_bytes) = (0, 0);
    let mut buf = vec![0; WINDOW_LEN as usize];
    for number in from.file..=to.file.min(files.end().saturating_sub(1)) {
        let mut offset = if number == from.file { from.offset } else { 0 };
        if number > from.file && files.with(number, |it| Ok(it.follows_gap))? {
            return Ok(None);
        }
        loop {
            let left = if number == to.file { to.offset.saturating_sub(offset) } else { u64::MAX };
            let room = left.min(WINDOW_LEN) as usize;
            let n = files.with(number, |it| it.read_at(offset, &mut buf[..room]))?;
            if n == 0 {
                break;
            }
            let mut rest = &buf[..n];
            while let Some(n) = position_of_line_feed(rest) {
                n_entries += 1;
                rest = &rest[n + 1..];
            }
            offset += n as u64;
            n_bytes += n as u64;
        }
        if files.with(number, |it| Ok(it.is_damaged))? {
            return Ok(None);
        }
    }
    Ok(Some((n_entries, n_bytes)))
}

/// Returns the start of the first entry within `len` bytes before `end`, widening the window until it holds one.
fn window_start(files: &mut Files, mut end: FilePosition, mut len: u64) -> Result<FilePosition, Error> {
    if end.offset == 0 {
        let file = end.file - 1;
        end = FilePosition { file, offset: files.with(file, |it| it.len())? };
    }
    while len < end.offset {
        let offset = entry_from(files, FilePosition { file: end.file, offset: end.offset - len })?;
        if offset < end.offset {
            return Ok(FilePosition { file: end.file, offset });
        }
        len *= 2;
    }
    Ok(FilePosition { file: end.file, offset: 0 })
}

/// Counts the complete matching lines between two positions.
fn count(
    files: &mut Files,
    from: FilePosition,
    to: FilePosition,
    filter: &Filter,
    is_final: bool,
) -> Result<u64, Error> {
    let mut walk = Walk::from(from);
    let mut n = 0;
    while walk.place() < to {
        match walk.step(files, is_final)? {
            Step::Line(line) => n += u64::from(filter.passes(&line)),
            Step::Nothing | Step::Gap(_) => {}
            Step::End => break,
        }
    }
    if is_final {
        while let Some(line) = walk.flush_earliest() {
            n += u64::from(filter.passes(&line));
        }
    }
    Ok(n)
}

/// Returns the offset of the first entry at or after `place`, or the end of the file.
fn entry_from(files: &mut Files, place: FilePosition) -> Result<u64, Error> {
    let Some(mut offset) = place.offset.checked_sub(1) else { return Ok(0) };
    let mut buf = vec![0; 16 * 1024];
    loop {
        let n = files.with(place.file, |it| it.read_at(offset, &mut buf))?;
        if let Some(n) = position_of_line_feed(&buf[..n]) {
            return Ok(offset + n as u64 + 1);
        }
        if n == 0 {
            return Ok(offset.max(place.offset));
        }
        offset += n as u64;
    }
}

/// Returns the time and end offset of the first readable entry between `place` and `end`.
fn time_at(files: &mut Files, place: FilePosition, end: u64) -> Result<Option<(u64, u64)>, Error> {
    let mut offset = place.offset;
    let mut buf = vec![0; ENTRY_LEN_MAX.min(end.saturating_sub(offset) as usize)];
    let n = files.with(place.file, |it| it.read_at(offset, &mut buf))?;
    for raw in buf[..n].split_inclusive(|it| *it == b'\n') {
        offset += raw.len() as u64;
        if let Some(entry) = Entry::parse(raw) {
            return Ok(Some((entry.time_ns, offset)));
        }
    }
    Ok(None)
}

/// Moves `place` back to the first piece of any split line that spans it. Such pieces are long entries in the preceding
/// window.
fn line_boundary(files: &mut Files, mut place: FilePosition, lower: FilePosition) -> Result<FilePosition, Error> {
    while place > lower {
        let mut pieces = Reassembler::default();
        for (from, stretch) in read_window(files, place)? {
            let mut from = from;
            let entries = stretch.split_inclusive(|it| *it == b'\n');
            // The other stream's last entry may be short.
            if !stretch.is_empty() && (pieces.len() > 0 || entries.clone().any(|it| it.len() > PIECE_LEN)) {
                for raw in entries {
                    if let Some(entry) = Entry::parse(raw) {
                        pieces.push(entry, from);
                    }
                    from.offset += raw.len() as u64;
                }
            }
        }
        match pieces.earliest() {
            Some((first, _)) => place = first,
            None => return Ok(place),
        }
    }
    Ok(lower)
}

/// Reads the entries in the window before `place`, which may span files.
fn read_window(files: &mut Files, place: FilePosition) -> Result<Vec<(FilePosition, Vec<u8>)>, Error> {
    let mut stretches = Vec::new();
    let (mut file, mut end, mut room) = (place.file, place.offset, WINDOW_LEN);
    loop {
        let start = end.saturating_sub(room);
        let offset = entry_from(files, FilePosition { file, offset: start })?.min(end);
        let mut stretch = vec![0; (end - offset) as usize];
        let n = files.with(file, |it| it.read_at(offset, &mut stretch))?;
        stretch.truncate(n);
        stretches.push((FilePosition { file, offset }, stretch));
        room -= end - start;
        if room == 0 || file == files.first() {
            break;
        }
        file -= 1;
        end = files.with(file, |it| it.len())?;
    }
    stretches.reverse();
    Ok(stretches)
}
