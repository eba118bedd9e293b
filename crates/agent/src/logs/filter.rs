//! Log line filters.

use super::reassembly::WholeLine;
use model::Stream;
use model::pattern::LogSearch;

/// How far out of time order a log's lines can be, due to its two streams and to long lines, which carry their start
/// time. Searches look no further than this beyond `since` and `until`.
pub(super) const DISORDER_NS: u64 = 10_000_000_000;

/// Selects lines. The default selects all.
#[derive(Clone, Debug, Default)]
pub(crate) struct Filter {
    /// Inclusive start time, in Unix nanoseconds.
    pub(crate) since_ns: Option<u64>,
    /// Exclusive end time.
    pub(crate) until_ns: Option<u64>,
    /// Only this stream.
    pub(crate) stream: Option<Stream>,
    /// Only lines that match this pattern.
    pub(crate) search: Option<LogSearch>,
    /// Inverts the pattern.
    pub(crate) is_inverted: bool,
}

impl Filter {
    /// Returns whether the line matches.
    pub(super) fn passes(&self, line: &WholeLine) -> bool {
        self.since_ns.is_none_or(|it| line.time_ns >= it)
            && self.until_ns.is_none_or(|it| line.time_ns < it)
            && self.stream.is_none_or(|it| line.stream == it)
            && self.search.as_ref().is_none_or(|it| it.is_in(&line.text) != self.is_inverted)
    }

    /// Returns whether no matching line can follow this one.
    pub(super) fn ends_before(&self, line: &WholeLine) -> bool {
        self.until_ns.is_some_and(|it| line.time_ns >= it.saturating_add(DISORDER_NS))
    }

    /// Returns the time of the earliest entry that must be read.
    pub(super) fn earliest_ns(&self) -> Option<u64> {
        self.since_ns.map(|it| it.saturating_sub(DISORDER_NS))
    }
}
