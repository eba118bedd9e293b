//! Schedules snapshots and tracks transfers to followers.

use std::collections::BTreeMap;

use raft::eraftpb::{ConfState, Message, MessageType};
use raft::{RawNode, SnapshotStatus};

use super::Config;
use super::tail::{Retention, Tail};
use crate::log::{LogPosition, SnapshotFile};
use crate::machine::StateMachine;

/// How long a snapshot made for a lagging follower stays cached for others.
const CACHE_TICKS: u64 = 600;

/// Delay before retrying a failed snapshot write.
const RETRY_TICKS: u64 = 100;

/// A snapshot job. Encoding is slow, so it runs on another thread.
pub struct SnapshotJob<M: StateMachine> {
    view: M::View,
    file: SnapshotFile,
}

impl<M: StateMachine> SnapshotJob<M> {
    /// Encodes the state. Write the result, then pass it to the member as
    /// [`Input::Snapshotted`](super::Input::Snapshotted). `next_frame` is the log's next frame number when the job
    /// started.
    pub fn run(self, next_frame: u64) -> SnapshotFile {
        SnapshotFile { data: M::save(&self.view).into(), next_frame, ..self.file }
    }
}

/// The state of local snapshots and outgoing transfers.
pub(super) struct Snapshots {
    /// Position of the newest durable snapshot.
    newest: LogPosition,
    newest_bytes: usize,
    /// Bytes of entries applied since the last snapshot started.
    bytes_since: usize,
    in_progress: bool,
    /// The earliest tick for the next attempt.
    pause_until: u64,
    /// A follower needs a snapshot.
    wanted: bool,
    /// The tick at which the cached snapshot is dropped.
    cached_until: u64,
    /// The start tick of each transfer in progress, by peer.
    sending: BTreeMap<u64, u64>,
}

impl Snapshots {
    pub(super) fn new(newest: Option<&SnapshotFile>) -> Self {
        Self {
            newest: newest.map(|it| it.mark).unwrap_or_default(),
            newest_bytes: newest.map_or(0, |it| it.data.len()),
            bytes_since: 0,
            in_progress: false,
            pause_until: 0,
            wanted: false,
            cached_until: 0,
            sending: BTreeMap::new(),
        }
    }

    pub(super) fn is_due(&mut self, applied: LogPosition, wanted: bool, tick: u64, config: &Config) -> bool {
        self.wanted |= wanted;
        if self.in_progress || applied.index == 0 || tick < self.pause_until {
            return false;
        }
        let n_new = applied.index - self.newest.index;
        // Wait until the log has grown by twice the snapshot's size so that snapshots do not dominate I/O, but keep the
        // replay time at startup bounded.
        let worth_it = self.bytes_since >= self.newest_bytes * 2 || n_new / 10 >= config.snapshot_entries;
        self.wanted
            || (n_new >= config.snapshot_entries && worth_it)
            || self.bytes_since >= config.snapshot_bytes.max(self.newest_bytes / 4)
    }

    /// Counts an applied entry.
    pub(super) fn applied(&mut self, bytes: usize) {
        self.bytes_since += bytes;
    }

    pub(super) fn begin<M: StateMachine>(
        &mut self,
        mark: LogPosition,
        conf_state: &ConfState,
        view: M::View,
    ) -> SnapshotJob<M> {
        self.in_progress = true;
        self.bytes_since = 0;
        SnapshotJob {
            view,
            file: SnapshotFile {
                mark,
                voters: conf_state.voters.clone(),
                learners: conf_state.learners.clone(),
                ..SnapshotFile::default()
            },
        }
    }

    /// Handles a finished job. Returns the index up to which the log can be compacted.
    pub(super) fn finished(
        &mut self,
        file: Option<SnapshotFile>,
        tail: &mut Tail,
        keep: Retention,
        tick: u64,
    ) -> Option<u64> {
        self.in_progress = false;
        if file.is_none() {
            self.pause_until = tick + RETRY_TICKS;
        }
        // A snapshot from the leader may have superseded it.
        let file = file.filter(|it| it.mark.index >= self.newest.index)?;
        self.newest = file.mark;
        self.newest_bytes = file.data.len();
        if std::mem::take(&mut self.wanted) {
            tail.cache_snapshot(Some(file.to_raft()));
            self.cached_until = u64::MAX;
        }
        tail.compact(file.mark.index, keep);
        Some(file.mark.index)
    }

    pub(super) fn installed(&mut self, file: &SnapshotFile) {
        self.newest = file.mark;
        self.newest_bytes = file.data.len();
        self.bytes_since = 0;
    }

    /// Records the snapshot transfers among `messages`.
    pub(super) fn sending(&mut self, messages: &[Message], tick: u64) {
        for message in messages {
            if message.get_msg_type() == MessageType::MsgSnapshot {
                self.sending.insert(message.to, tick);
                self.cached_until = tick + CACHE_TICKS;
            }
        }
    }

    /// Reports a transfer's result. Until then, Raft sends that follower nothing.
    pub(super) fn sent(&mut self, raw: &mut RawNode<Tail>, peer: u64, arrived: bool) {
        if self.sending.remove(&peer).is_some() {
            raw.report_snapshot(peer, status(arrived));
        }
    }

    /// Times out transfers and drops the cached snapshot once it expires.
    pub(super) fn tick(&mut self, raw: &mut RawNode<Tail>, tick: u64, timeout: u64) {
        self.sending.retain(|peer, since| {
            let keep = *since + timeout > tick;
            if !keep {
                raw.report_snapshot(*peer, SnapshotStatus::Failure);
            }
            keep
        });
        if self.cached_until == tick {
            raw.mut_store().cache_snapshot(None);
        }
    }
}

fn status(arrived: bool) -> SnapshotStatus {
    if arrived { SnapshotStatus::Finish } else { SnapshotStatus::Failure }
}
