//! The in-memory tail of the log, which implements Raft's `Storage`.

use std::cell::Cell;
use std::collections::VecDeque;

use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::{Error, GetEntriesContext, RaftState, Result, Storage, StorageError};

use super::batch::entry_bytes;
use crate::log::{LogPosition, Recovered};

/// Limits on the entries kept in memory before a snapshot.
#[derive(Clone, Copy, Debug)]
pub(super) struct Retention {
    pub(super) entries: u64,
    pub(super) bytes: usize,
}

/// All entries since the last compaction. They have been handed to the disk, and Raft tracks how many are synced.
pub(super) struct Tail {
    hard_state: HardState,
    conf_state: ConfState,
    /// The entry before the first one.
    base: LogPosition,
    entries: VecDeque<Entry>,
    /// Total encoded size of the entries.
    bytes: usize,
    /// The snapshot to send to lagging followers.
    snapshot: Option<Snapshot>,
    /// Set when Raft requested a snapshot that was not available.
    wanted: Cell<bool>,
}

impl Tail {
    /// Creates the tail from the recovered log. `voters` is only used if there is no snapshot.
    pub(super) fn new(recovered: &mut Recovered, voters: &[u64]) -> Self {
        let snapshot = recovered.snapshot.as_ref();
        let entries: VecDeque<_> = std::mem::take(&mut recovered.entries).into();
        Self {
            hard_state: recovered.hard_state.clone(),
            conf_state: snapshot
                .map_or_else(|| ConfState::from((voters.to_vec(), Vec::new())), crate::log::SnapshotFile::conf_state),
            base: snapshot.map(|it| it.mark).unwrap_or_default(),
            bytes: entries.iter().map(entry_bytes).sum(),
            entries,
            snapshot: None,
            wanted: Cell::new(false),
        }
    }

    pub(super) fn append(&mut self, entries: &[Entry]) {
        let Some(first) = entries.first() else { return };
        let keep = first.index.checked_sub(self.base.index + 1);
        let keep = keep.expect("Raft never replaces compacted entries") as usize;
        assert!(keep <= self.entries.len(), "raft appends without gaps");
        self.bytes -= self.entries.range(keep..).map(entry_bytes).sum::<usize>();
        self.entries.truncate(keep);
        self.bytes += entries.iter().map(entry_bytes).sum::<usize>();
        self.entries.extend(entries.iter().cloned());
    }

    pub(super) fn set_hard_state(&mut self, hard_state: HardState) {
        self.hard_state = hard_state;
    }

    pub(super) fn set_conf_state(&mut self, conf_state: ConfState) {
        self.conf_state = conf_state;
    }

    pub(super) fn conf_state(&self) -> &ConfState {
        &self.conf_state
    }

    /// Replaces the log with a snapshot from the leader.
    pub(super) fn install(&mut self, mark: LogPosition, conf_state: ConfState) {
        self.base = mark;
        self.entries.clear();
        self.bytes = 0;
        self.conf_state = conf_state;
        self.hard_state.commit = self.hard_state.commit.max(mark.index);
        self.snapshot = None;
    }

    /// Drops the entries covered by the snapshot at `index`, except the most recent ones within `keep`.
    pub(super) fn compact(&mut self, index: u64, keep: Retention) {
        let behind: usize = self.entries.iter().rev().take_while(|it| it.index > index).map(entry_bytes).sum();
        while let Some(first) = self.entries.front().filter(|it| it.index <= index)
            && (first.index + keep.entries <= index || self.bytes - behind > keep.bytes)
        {
            self.bytes -= entry_bytes(first);
            self.base = LogPosition { index: first.index, term: first.term };
            self.entries.pop_front();
        }
        if self.snapshot.as_ref().is_some_and(|it| it.get_metadata().index < self.base.index) {
            self.snapshot = None;
        }
    }

    /// Sets or clears the cached snapshot for lagging followers.
    pub(super) fn cache_snapshot(&mut self, snapshot: Option<Snapshot>) {
        self.snapshot = snapshot.filter(|it| it.get_metadata().index >= self.base.index);
    }

    /// Returns whether Raft requested an unavailable snapshot since the last call.
    pub(super) fn take_wanted(&self) -> bool {
        self.wanted.take()
    }

    pub(super) fn term_at(&self, index: u64) -> Option<u64> {
        if index == self.base.index {
            return Some(self.base.term);
        }
        let at = index.checked_sub(self.base.index + 1)?;
        self.entries.get(at as usize).map(|it| it.term)
    }
}

impl Storage for Tail {
    fn initial_state(&self) -> Result<RaftState> {
        Ok(RaftState::new(self.hard_state.clone(), self.conf_state.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _context: GetEntriesContext,
    ) -> Result<Vec<Entry>> {
        if low <= self.base.index {
            return Err(Error::Store(StorageError::Compacted));
        }
        let start = (low - self.base.index - 1) as usize;
        let end = (high - self.base.index - 1) as usize;
        if end > self.entries.len() {
            return Err(Error::Store(StorageError::Unavailable));
        }
        let max_size = max_size.into().unwrap_or(u64::MAX);
        let mut size = 0;
        // Limit while iterating. With `limit_size`, each message to a lagging follower would clone the whole tail.
        let entries = self.entries.range(start..end).enumerate().take_while(|(n, it)| {
            size += entry_bytes(it) as u64;
            *n == 0 || size <= max_size
        });
        Ok(entries.map(|(_, it)| it.clone()).collect())
    }

    fn term(&self, index: u64) -> Result<u64> {
        self.term_at(index).ok_or(Error::Store(if index < self.base.index {
            StorageError::Compacted
        } else {
            StorageError::Unavailable
        }))
    }

    fn first_index(&self) -> Result<u64> {
        Ok(self.base.index + 1)
    }

    fn last_index(&self) -> Result<u64> {
        Ok(self.base.index + self.entries.len() as u64)
    }

    fn snapshot(&self, request_index: u64, to: u64) -> Result<Snapshot> {
        // A follower rejects a snapshot from before it joined, since it is not in that membership.
        let has = |it: &Snapshot| {
            let group = it.get_metadata().get_conf_state();
            group.voters.contains(&to) || group.learners.contains(&to)
        };
        match &self.snapshot {
            Some(it) if it.get_metadata().index >= request_index.max(self.base.index) && has(it) => Ok(it.clone()),
            _ => {
                self.wanted.set(true);
                Err(Error::Store(StorageError::SnapshotTemporarilyUnavailable))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tail(n: u64, bytes: usize) -> Tail {
        let mut tail = Tail::new(&mut Recovered::default(), &[1]);
        tail.append(&entries(1..=n, bytes));
        tail
    }

    fn entries(indexes: std::ops::RangeInclusive<u64>, bytes: usize) -> Vec<Entry> {
        let data = vec![7; bytes - super::super::batch::ENTRY_OVERHEAD];
        indexes.map(|index| Entry { index, term: 1, data: data.clone().into(), ..Entry::default() }).collect()
    }

    #[test]
    fn compaction_limits_retained_entries_and_bytes() {
        for (keep, first) in
            [((10, usize::MAX), 71), ((0, 0), 81), ((100, 2_000), 61), ((10, 2_000), 71), ((5, 400), 77)]
        {
            let mut tail = tail(100, 100);
            tail.compact(80, Retention { entries: keep.0, bytes: keep.1 });
            assert_eq!(tail.first_index(), Ok(first), "{keep:?}");
            assert_eq!(tail.bytes, 100 * (101 - first) as usize);
            assert_eq!(tail.last_index(), Ok(100));
        }
    }

    #[test]
    fn tracks_size_across_truncate_compact_and_install() {
        let mut tail = tail(10, 100);
        tail.append(&entries(5..=6, 1_000));
        assert_eq!(tail.bytes, 4 * 100 + 2 * 1_000);
        tail.compact(4, Retention { entries: 0, bytes: 0 });
        assert_eq!(tail.bytes, 2 * 1_000);
        tail.install(LogPosition { index: 20, term: 1 }, ConfState::default());
        assert_eq!(tail.bytes, 0);
        tail.append(&entries(21..=21, 100));
        assert_eq!(tail.bytes, 100);
    }
}
