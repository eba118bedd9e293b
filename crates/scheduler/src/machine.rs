//! The replicated state machine interface, and the envelope that wraps its commands.

use bytes::Bytes;
use cluster::{ClusterTime, Timestamp};
use std::collections::BTreeMap;

/// A deterministic state machine, replicated on every server.
///
/// Production uses `cluster::State`. Tests use smaller implementations.
pub trait StateMachine: Send + Sized + 'static {
    /// The result returned to the submitter once an entry is applied.
    type Reply: Send + 'static;
    /// The effects of an entry, published to subscribers.
    type Event: Clone + Send + 'static;
    /// An immutable view of the state that is cheap to create and clone.
    type View: Clone + Send + Sync + 'static;

    /// Applies a command. Must depend only on the state and the arguments.
    ///
    /// # Errors
    /// [`Unreadable`] if a newer server proposed the command. This server must stop, because skipping the command would
    /// make the replicas diverge.
    fn apply(&mut self, index: u64, stamp: Stamp, command: &[u8]) -> Result<Outcome<Self>, Unreadable>;

    /// Validates a command forwarded by another server. Once it is in the log, every server must always be able to
    /// apply it.
    ///
    /// # Errors
    /// [`Unreadable`] if the command cannot be decoded or may not be forwarded.
    fn check(command: &[u8]) -> Result<(), Unreadable>;

    /// Returns the cluster time of the last applied command, or 0 if the state machine does not track time.
    fn moment(&self) -> ClusterTime {
        ClusterTime::default()
    }

    /// Returns the desired members and their RPC addresses. An empty map keeps the initial membership.
    fn members(&self) -> BTreeMap<u64, String> {
        BTreeMap::new()
    }

    /// Returns whether this member has been removed.
    fn is_removed(&self, _member: u64) -> bool {
        false
    }

    /// Returns the index of the last state comparison, or 0 if there was none.
    fn compared_at(&self) -> u64 {
        0
    }

    /// Returns whether this member's state differs from the majority's.
    fn has_diverged(&self, _member: u64) -> bool {
        false
    }

    /// Estimates the bytes that an event keeps alive. Used to bound the event history.
    fn weight(_event: &Self::Event) -> usize {
        1
    }

    /// Returns a view of the current state.
    fn view(&self) -> Self::View;

    /// Serializes a view. Runs on a different thread from `apply` and may take seconds.
    fn save(view: &Self::View) -> Vec<u8>;

    /// Reads what [`save`](Self::save) wrote.
    ///
    /// # Errors
    /// [`Unreadable`], as for [`apply`](Self::apply).
    fn restore(data: &[u8]) -> Result<Self, Unreadable>;
}

/// When the leader proposed an entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stamp {
    /// Wall-clock time, for display. It may go backwards along the log.
    pub time: Timestamp,
    /// Cluster time. It is almost never earlier than the previous entry's; if it is, the later time applies.
    pub moment: ClusterTime,
}

/// The result of applying one entry.
pub struct Outcome<M: StateMachine> {
    /// The reply to the submitter.
    pub reply: M::Reply,
    /// The event to publish, if any.
    pub event: Option<M::Event>,
}

/// Data that this binary cannot decode.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the data was written by a newer version of Ekiden ({reason}): run this server with the same version as the \
     others"
)]
pub struct Unreadable {
    /// The decoder's error.
    pub reason: String,
}

/// The version of the envelope.
const FORMAT: u8 = 2;
/// Bytes before the command.
const HEADER: usize = 17;

/// The previous format, with a single timestamp for both wall-clock and cluster time.
const FORMAT_V1: u8 = 1;
const HEADER_V1: usize = 9;

/// A command in its envelope: format version, wall-clock time, cluster time, then the encoded command.
///
/// The timestamps have fixed offsets, so the leader can set them without decoding the command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Payload {
    bytes: Vec<u8>,
    bound_to_term: bool,
}

impl Payload {
    /// Returns an unstamped envelope, filled by `write`.
    ///
    /// # Errors
    /// Returns any error from `write`.
    pub fn new<E>(write: impl FnOnce(&mut Vec<u8>) -> Result<(), E>) -> Result<Self, E> {
        let mut bytes = Vec::with_capacity(256);
        bytes.push(FORMAT);
        bytes.extend_from_slice(&[0; HEADER - 1]);
        write(&mut bytes)?;
        Ok(Self { bytes, bound_to_term: false })
    }

    /// Binds the command to the current term. This server must be the leader, and the command fails instead of being
    /// retried if it does not enter the log in this term. Use it for commands that can go stale, such as plans and
    /// reports.
    #[must_use]
    pub fn bound_to_term(mut self) -> Self {
        self.bound_to_term = true;
        self
    }

    /// Returns whether it is [`bound_to_term`](Self::bound).
    pub(crate) fn is_bound_to_term(&self) -> bool {
        self.bound_to_term
    }

    /// Returns the length in bytes.
    pub(crate) fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Returns the encoded command.
    pub(crate) fn command(&self) -> &[u8] {
        &self.bytes[HEADER..]
    }

    /// Sets the leader's timestamps.
    pub(crate) fn stamp(mut self, stamp: Stamp) -> Bytes {
        self.bytes[1..9].copy_from_slice(&stamp.time.0.to_le_bytes());
        self.bytes[9..HEADER].copy_from_slice(&stamp.moment.0.to_le_bytes());
        self.bytes.into()
    }

    /// Wraps bytes forwarded by another server. Returns `None` if they are not a valid envelope.
    pub(crate) fn received(bytes: &[u8]) -> Option<Self> {
        (bytes.len() >= HEADER && bytes[0] == FORMAT).then(|| Self { bytes: bytes.to_vec(), bound_to_term: false })
    }

    /// Splits an envelope into its stamp and command.
    pub(crate) fn open(bytes: &[u8]) -> Result<(Stamp, &[u8]), Unreadable> {
        let unreadable = |reason: String| Unreadable { reason };
        let length = match bytes.first() {
            Some(&FORMAT_V1) => HEADER_V1,
            Some(&FORMAT) => HEADER,
            Some(other) => return Err(unreadable(format!("an entry has format {other}"))),
            None => 1,
        };
        let (header, command) =
            bytes.split_at_checked(length).ok_or_else(|| unreadable("an entry is too short".to_owned()))?;
        let number = |at: usize| header[at..at + 8].try_into().map(u64::from_le_bytes).expect("eight bytes");
        let (time, moment) = if length == HEADER { (number(1), number(9)) } else { (number(1), number(1)) };
        Ok((Stamp { time: Timestamp(time), moment: ClusterTime(moment) }, command))
    }
}
