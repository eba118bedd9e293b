//! Reassembles long lines.
//!
//! Docker reads output into a 16 KiB buffer. If that fills without a line feed, Docker writes it as an entry without
//! one. The rest follows in later entries of the same stream, possibly after entries of the other stream or in the next
//! file. A shorter entry without a line feed is the complete last line of a closed stream (moby,
//! `daemon/logger/copier.go`).
//!
//! Docker replaces a character that spans a split, and it cannot be recovered.

use super::entry::Entry;
use super::files::FilePosition;
use model::Stream;

/// The length of a non-final piece. It can be longer in the file, where invalid UTF-8 becomes three bytes.
pub(super) const PIECE_LEN: usize = 16 * 1024;

/// Lines are truncated to four pieces. Thousands of longer ones would fill a client's memory.
pub(super) const TEXT_LEN_MAX: usize = 64 * 1024;

/// A reassembled line.
#[derive(Debug)]
pub(super) struct WholeLine {
    pub(super) time_ns: u64,
    pub(super) stream: Stream,
    pub(super) text: String,
}

/// The incomplete lines, at most one per stream.
#[derive(Debug, Default)]
pub(super) struct Reassembler {
    open: [Option<PartialLine>; 2],
}

#[derive(Debug)]
struct PartialLine {
    whole: WholeLine,
    /// The number of truncated bytes.
    n_cut: u64,
    from: FilePosition,
    /// Lines of the other stream completed since this one began.
    n_overtaken: u64,
}

impl Reassembler {
    /// Adds the entry at `from`, and returns the line that it completes, if any.
    pub(super) fn push(&mut self, entry: Entry<'_>, from: FilePosition) -> Option<WholeLine> {
        let Entry { log, stream, time_ns } = entry;
        let (text, is_last) = match log.strip_suffix('\n') {
            Some(text) => (text, true),
            None => (&*log, log.len() < PIECE_LEN),
        };
        let (mine, other) = match (&mut self.open, stream) {
            ([mine, other], Stream::Stdout) | ([other, mine], Stream::Stderr) => (mine, other),
        };
        let mut open = mine.take().unwrap_or_else(|| {
            let whole = WholeLine { time_ns, stream, text: String::with_capacity(text.len()) };
            PartialLine { whole, n_cut: 0, from, n_overtaken: 0 }
        });
        open.add(text);
        if !is_last {
            *mine = Some(open);
            return None;
        }
        if let Some(other) = other {
            other.n_overtaken += 1;
        }
        Some(open.close())
    }

    /// Returns the start of the earliest incomplete line and the number of lines completed since.
    pub(super) fn earliest(&self) -> Option<(FilePosition, u64)> {
        self.open.iter().flatten().map(|it| (it.from, it.n_overtaken)).min()
    }

    /// Returns the number of incomplete lines.
    pub(super) fn len(&self) -> u64 {
        self.open.iter().flatten().count() as u64
    }

    /// Returns the earliest incomplete line without waiting for its rest.
    pub(super) fn flush_earliest(&mut self) -> Option<WholeLine> {
        let [stdout, stderr] = &self.open;
        let is_first = |one: &Option<PartialLine>, other: &Option<PartialLine>| {
            one.as_ref().is_some_and(|it| other.as_ref().is_none_or(|other| it.from < other.from))
        };
        let n = usize::from(!is_first(stdout, stderr));
        let open = self.open[n].take()?;
        if let Some(other) = &mut self.open[1 - n] {
            other.n_overtaken += 1;
        }
        Some(open.close())
    }
}

impl PartialLine {
    /// Appends text up to the length limit.
    fn add(&mut self, text: &str) {
        let room = if self.n_cut > 0 { 0 } else { TEXT_LEN_MAX - self.whole.text.len() };
        let (kept, cut) = text.split_at(text.floor_char_boundary(room));
        self.whole.text.push_str(kept);
        self.n_cut += cut.len() as u64;
    }

    fn close(mut self) -> WholeLine {
        if self.n_cut > 0 {
            self.whole.text += &truncation_marker(self.n_cut);
        }
        self.whole
    }
}

/// Returns the marker for the end of a truncated line.
pub(super) fn truncation_marker(n_bytes: u64) -> String {
    format!("… [{n_bytes} bytes more]")
}
