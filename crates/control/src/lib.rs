//! What the REST surface may ask of the control plane: the seam between `api` and `scheduler`.

pub mod snapshot;

use async_trait::async_trait;
use cluster::Sum;
use cluster::{
    AppSpec, Applied, Clear, Command, Event, Moment, NodeId, PathId, Principal, Rejected, Sealed, State, Timestamp,
};
use futures::stream::BoxStream;
use hyper_util::client::legacy::connect::{Connected, Connection};
use model::protocol::{
    DataAnswer, DataQuery, ExecQuery, FromExec, ImageAnswer, LogAnswer, LogQuery, OrphanAnswer, StatsAnswer,
    StatsQuery, ToExec,
};
use sha2::{Digest, Sha256};
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

/// The control plane, as seen from its HTTP API. A clone is a handle to the same one.
#[async_trait]
pub trait ControlPlane: Send + Sync + 'static {
    /// Proposes a change and returns what it did, once it is committed and applied.
    async fn submit(&self, principal: Principal, command: Command) -> Result<Applied, SubmitError>;

    /// Returns a snapshot of the cluster.
    async fn view(&self, freshness: Freshness) -> Result<Arc<State>, SubmitError>;

    /// What happens, in the order of the log, from the entry behind `after` on; from now on where it is absent.
    ///
    /// The stream ends when this member stops to lead, and after [`EventItem::Lagged`]; a gap is its first item.
    fn events(&self, after: Option<u64>) -> BoxStream<'static, EventItem>;

    /// The nodes whose agents can be asked.
    fn answering(&self) -> Vec<NodeId>;

    /// Asks a node's agent what containers wrote. What cannot be answered is an answer too; an agent that is asked to
    /// follow says something at least every few seconds.
    fn logs(&self, node: &NodeId, query: LogQuery) -> BoxStream<'static, LogAnswer>;

    /// Asks a node's agent what its instances use. What cannot be answered is an answer too.
    fn stats(&self, node: &NodeId, query: StatsQuery) -> BoxStream<'static, StatsAnswer>;

    /// Asks a node's agent what an image's name stands for, in its registry. What cannot be answered is an answer too.
    fn image(&self, node: &NodeId, name: &str, spec: &AppSpec) -> BoxStream<'static, ImageAnswer>;

    /// Asks a node's agent what it remembers of containers that run there and that no assignment covers any more. What cannot
    /// be answered is an answer too.
    fn remembered(&self, node: &NodeId) -> BoxStream<'static, OrphanAnswer>;

    /// Has a node's agent do something with snapshots of data. What cannot be done is an answer too.
    fn data(&self, node: &NodeId, query: DataQuery) -> BoxStream<'static, DataAnswer>;

    /// Seals a value for the secret of this path: what is submitted, kept and shown has it in no other form.
    ///
    /// # Errors
    /// This member cannot; why, for people.
    fn seal(&self, path: &PathId, value: &Clear) -> Result<Sealed, String>;

    /// Has a node's agent run a command inside of a container. Its first word is whether it does.
    ///
    /// # Errors
    /// The agent cannot be asked; why, for people.
    async fn exec(&self, node: &NodeId, query: ExecQuery) -> Result<Conversation, String>;

    /// The silent nodes that are not given up, because they are so many; only the leader knows.
    fn held(&self) -> Option<Held>;

    /// Who leads, as far as this member knows.
    fn leadership(&self) -> Leadership;

    /// Opens a connection to the API of another member, by which that one knows this one; `member` is where clients find it,
    /// `host:port`.
    async fn reach(&self, member: &str) -> io::Result<Box<dyn Channel>>;
    /// Where the APIs of the other members are, `host:port`.
    fn others(&self) -> Vec<String>;

    /// How this member is, as far as it sees that itself.
    async fn member(&self) -> MemberState;

    /// Hands leadership over to the member that is best prepared, and waits until this one leads no more.
    ///
    /// # Errors
    /// This member does not lead, there is nobody to hand over to, or nobody took over in time: it goes on leading.
    async fn abdicate(&self) -> Result<(), SubmitError>;

    /// This member's wall clock: for what is shown.
    fn now(&self) -> Timestamp;

    /// The cluster's own time as it goes on since [`State::moment`]: for how long something still waits.
    fn moment(&self) -> Moment;
}

/// Nodes that are silent, and so many at once that none of them is given up: it may be the leader who is cut off.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Held {
    /// Those.
    pub silent: Vec<NodeId>,
    /// Since when there are so many.
    pub since: Timestamp,
}

/// What requests come over.
pub trait Channel: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Channel for T {}

/// With a command that runs inside of a container; it is ended when this is dropped.
pub struct Conversation {
    /// What it is told.
    pub say: mpsc::Sender<ToExec>,
    /// What comes of it, until its end.
    pub hear: BoxStream<'static, FromExec>,
}

impl fmt::Debug for Conversation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Conversation").finish_non_exhaustive()
    }
}

/// How one member is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberState {
    /// Its number among the members.
    pub id: u64,
    /// Whether it votes; else it only listens, until it has all that the others have.
    pub votes: bool,
    /// The term it is in.
    pub term: u64,
    /// The last entry that it has applied.
    pub applied: u64,
    /// By how much its wall clock is ahead of the middle one of the members' clocks, milliseconds.
    pub clock_ahead_ms: i64,
    /// Where its log is.
    pub data_dir: String,
    /// What is free there, and how much there is, bytes; nothing where the disk does not say it in time.
    pub disk: Option<(u64, u64)>,
    /// There is no room for more of the log: it refuses changes.
    pub is_full: bool,
}

/// How new a snapshot must be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// It has every change that was acknowledged before it was asked for.
    Linearizable,
    /// It is what this member has, at once; a member that was cut off has an old one.
    Local,
}

/// Why the control plane did not do as asked.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    /// The cluster's answer is no; nothing was changed.
    #[error(transparent)]
    Rejected(#[from] Rejected),
    /// This member does not lead; nothing was proposed.
    #[error("this member does not lead")]
    NotLeader {
        /// The leader's API, `host:port`, if known.
        leader: Option<String>,
    },
    /// The control plane cannot answer now; nothing was proposed.
    #[error("the control plane cannot answer now: {why}")]
    Unavailable {
        /// Why, for people.
        why: String,
    },
    /// The change was proposed, and whether it was accepted is not known: look before repeating it.
    #[error("the change was proposed, but its outcome is not known yet ({why}): look before repeating it")]
    Unknown {
        /// Why, for people.
        why: String,
    },
}

/// One element of the stream of events.
#[derive(Clone, Debug)]
pub enum EventItem {
    /// Something happened.
    Happened(Arc<Happened>),
    /// The events asked for are no longer kept: those of entries up to and with `through` are missing.
    Gap {
        /// The last entry whose events are missing.
        through: u64,
    },
    /// The reader was too slow, events were dropped, and the stream ends here.
    Lagged,
}

/// What one entry of the log did.
#[derive(Debug)]
pub struct Happened {
    /// The entry's index.
    pub index: u64,
    /// When, by the log.
    pub time: Timestamp,
    /// Who asked for it.
    pub principal: Principal,
    /// What, in order; at least one.
    pub events: Vec<Event>,
}

/// Who leads the control plane.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leadership {
    /// Whether this member does.
    pub leading: bool,
    /// The leader's API, `host:port`, if known.
    pub leader_http: Option<String>,
    /// This member's API, `host:port`, as others reach it.
    pub this_http: String,
}

/// A connection of another member.
pub struct FromMember {
    /// Which one, by its certificate.
    pub member: u64,
    /// Where it is.
    pub address: SocketAddr,
    /// By which it speaks HTTP.
    pub stream: Box<dyn Channel>,
    /// Cancelled when it shall end as soon as the request under way is answered.
    pub ends: CancellationToken,
}

/// What the cluster keeps of a token in its place.
pub fn sum_of(bytes: impl AsRef<[u8]>) -> Sum {
    let sum = Sha256::digest(bytes);
    let half = |at: usize| sum[at..at + 8].iter().fold(0, |number, it| number << 8 | u64::from(*it));
    Sum(half(0), half(8))
}

impl fmt::Debug for FromMember {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FromMember").field("member", &self.member).finish_non_exhaustive()
    }
}

// Lets the API forward requests to the leader over a channel.
impl Connection for Box<dyn Channel> {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}
