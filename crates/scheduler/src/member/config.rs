//! Raft member configuration.

use raft::ReadOnlyOption;

/// One member's settings. All but `id` and `incarnation` should match across members.
#[derive(Clone, Debug)]
pub struct Config {
    /// This member's ID. Must not be 0.
    pub id: u64,
    /// The initial voters of a new group. Afterwards, the log defines membership.
    pub voters: Vec<u64>,
    /// Differs on every start, so that responses to an earlier process's requests are ignored.
    pub incarnation: u64,
    /// Ticks between leader heartbeats.
    pub heartbeat_ticks: usize,
    /// The half-open range of the election timeout in ticks. Two consecutive numbers make it deterministic.
    pub election_ticks: (usize, usize),
    /// Timeout for commands and reads, in milliseconds.
    pub request_timeout_ms: u64,
    /// A forwarded command is resent if it is not applied within this many ticks.
    pub resend_ticks: u64,
    /// Limit on waiting and in-flight commands. Further ones are rejected.
    pub proposals_max: usize,
    /// Maximum command size in bytes.
    pub payload_bytes_max: usize,
    /// Number of applied entries that triggers a snapshot.
    pub snapshot_entries: u64,
    /// Size of applied entries, in bytes, that triggers a snapshot.
    pub snapshot_bytes: usize,
    /// Entries before a snapshot to keep in memory for slightly lagging followers.
    pub keep_entries: u64,
    /// Size limit for those entries. A follower that is further behind receives the snapshot.
    pub keep_bytes: usize,
    /// Size limit for the entries in one message. A single entry may exceed it.
    pub append_bytes: usize,
    /// Ticks after which an unconfirmed snapshot transfer counts as failed.
    pub snapshot_ticks: u64,
}

impl Config {
    /// Returns the defaults for 100 ms ticks.
    pub fn new(id: u64, voters: Vec<u64>) -> Self {
        Self {
            id,
            voters,
            incarnation: 0,
            heartbeat_ticks: 1,
            election_ticks: (8, 14),
            request_timeout_ms: 10_000,
            resend_ticks: 10,
            proposals_max: 16_384,
            payload_bytes_max: 8 << 20,
            snapshot_entries: 10_000,
            snapshot_bytes: 64 << 20,
            keep_entries: 5_000,
            keep_bytes: 64 << 20,
            append_bytes: 1 << 20,
            snapshot_ticks: 300,
        }
    }

    /// Returns the raft-rs configuration. Its defaults send one entry per message and let a partitioned member disrupt
    /// the cluster.
    pub(super) fn raft(&self, applied: u64) -> raft::Config {
        raft::Config {
            id: self.id,
            applied,
            election_tick: self.election_ticks.0,
            min_election_tick: self.election_ticks.0,
            max_election_tick: self.election_ticks.1,
            heartbeat_tick: self.heartbeat_ticks,
            max_size_per_msg: self.append_bytes as u64,
            max_inflight_msgs: 256,
            check_quorum: true,
            pre_vote: true,
            // Followers learn the commit index from the next append or heartbeat. Broadcasting it immediately would
            // double the number of messages (docs/explanation/design/raft-and-storage.md).
            skip_bcast_commit: true,
            // No lease reads: a paused leader would serve stale data.
            read_only_option: ReadOnlyOption::Safe,
            max_uncommitted_size: 128 << 20,
            max_committed_size_per_ready: 16 << 20,
            ..raft::Config::default()
        }
    }
}
