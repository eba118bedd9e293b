//! A member's inputs and outputs.

use raft::eraftpb::Message;

use super::{ClockReading, SnapshotJob};
use crate::log::{Frame, SnapshotFile};
use crate::machine::{Payload, StateMachine};

/// Matches a result to its request. Chosen by the caller and never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

/// An input to a member.
#[derive(Debug)]
pub enum Input {
    /// One tick has passed. [`Config`](super::Config) sets the timeouts in ticks.
    Tick,
    /// A message from a peer. The caller must have authenticated the sender.
    Peer(Message),
    /// A peer's clock reading.
    Clock(u64, ClockReading),
    /// A command. Gets exactly one result in [`Output::results`].
    Submit(Ticket, Payload),
    /// A linearizable read. Gets exactly one result in [`Output::reads`].
    Read(Ticket),
    /// Starts an election immediately.
    Campaign,
    /// Transfers leadership to the given member.
    Transfer(u64),
    /// If this member is the leader, transfers leadership to the most up-to-date voter.
    StepDown,
    /// The given peer is currently unreachable.
    Unreachable(u64),
    /// The given peer's connection closed, which suggests that it is down.
    Closed(u64),
    /// Whether the snapshot for the given peer was delivered.
    SnapshotSent(u64, bool),
    /// A [`SnapshotJob`] has finished. `None` if it failed.
    Snapshotted(Option<SnapshotFile>),
}

/// The I/O to perform before applying, in field order.
#[derive(Debug, Default)]
pub struct Ready {
    /// Pass this to [`Member::persisted`](super::Member::persisted).
    pub number: u64,
    /// Messages that can be sent before anything is written.
    pub send: Vec<Message>,
    /// A snapshot from the leader. Must be durable before the frame.
    pub install: Option<SnapshotFile>,
    /// The frame to persist. An empty frame needs no write.
    pub frame: Frame,
}

/// A command's ticket and result.
pub type CommandResult<M> = (Ticket, Result<CommandReply<<M as StateMachine>::Reply>, RequestError>);

/// The results of applying committed entries.
pub struct Output<M: StateMachine> {
    /// Command results.
    pub results: Vec<CommandResult<M>>,
    /// Reads that can now use the view, or have failed.
    pub reads: Vec<(Ticket, Result<(), RequestError>)>,
    /// Events with their log indexes.
    pub events: Vec<(u64, M::Event)>,
    /// A snapshot replaced the log up to this index, so earlier events are skipped.
    pub replaced: Option<u64>,
    /// The new view, if one is published.
    pub view: Option<M::View>,
    /// The leadership status, if it changed.
    pub status: Option<Status>,
    /// A snapshot to encode and write on another thread.
    pub snapshot_job: Option<SnapshotJob<M>>,
    /// An index and the state right after it, for comparison with other members.
    pub compared: Option<(u64, M::View)>,
    /// The log can be compacted up to this index.
    pub compact: Option<u64>,
    /// The number of entries applied.
    pub n_applied: u64,
}

/// The result of an applied command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CommandReply<R> {
    /// The command's log index.
    pub index: u64,
    /// The state machine's reply.
    pub reply: R,
}

/// Why a command or read failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    /// There is no leader. Nothing was changed, so a retry is safe.
    #[error("no leader")]
    NoLeader,
    /// The command may have been applied, or may still be.
    #[error("the outcome is unknown")]
    Unknown,
    /// This member's disk is full. Nothing was changed.
    #[error("the disk is full")]
    DiskFull,
    /// Too many requests are waiting. Nothing was changed.
    #[error("overloaded")]
    Overloaded,
    /// The command exceeds [`Config::payload_bytes_max`](super::Config::payload_bytes_max). Nothing was changed.
    #[error("the command is too large")]
    TooLarge,
}

/// Leadership as this member sees it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// Whether this member is the leader and has applied everything that earlier leaders committed.
    pub leading: bool,
    /// The current term.
    pub term: u64,
    /// The leader, if known.
    pub leader: Option<u64>,
    /// On the leader: the previous leader, and how many ticks it had been unresponsive at the election. `None` if
    /// contact was already irregular, since the silence then means little.
    pub previous_leader: Option<(u64, u64)>,
}

impl<M: StateMachine> Default for Output<M> {
    fn default() -> Self {
        Self {
            results: Vec::new(),
            reads: Vec::new(),
            events: Vec::new(),
            replaced: None,
            view: None,
            status: None,
            snapshot_job: None,
            compared: None,
            compact: None,
            n_applied: 0,
        }
    }
}
