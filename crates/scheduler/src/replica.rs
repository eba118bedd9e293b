//! The thread that owns a Raft member and its disk.
//!
//! Each iteration drains the inbox, then sends, writes and applies until the member is idle. Commands that arrive
//! during one sync are written by the next, so batches grow with load.
//!
//! - `clocks`: clock warnings for operators.
//! - `handle`: the interface for other threads.
//! - `events`: recent events, kept for subscribers that reconnect.
//! - `metrics`: Prometheus metrics.
//! - `background`: slow work that runs on another thread.

mod background;
mod clocks;
mod events;
mod handle;
mod metrics;
#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::panic::{self, AssertUnwindSafe};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::sync::{Arc, PoisonError};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use raft::eraftpb::Message;
use tokio::sync::{oneshot, watch};

pub use events::{Events, Next};
pub use handle::{Handle, ReplicaState, SubmitError};
pub use metrics::Metrics;

use crate::log::{self, Disk, Log, Recovered, SNAPSHOT_HEAD_BYTES_MAX, SnapshotFile, Spare, write_snapshot};
use crate::machine::{Payload, StateMachine, Unreadable};
use crate::member::{self, ClockReading, CommandReply, Input, Member, Now, Output, RequestError, Status, Ticket};
use crate::peers::{Inbox, PeerEvent, Peers};
use background::BackgroundWorker;
use clocks::ClockMonitor;
use events::Ring;
use handle::PendingComparison;

/// Inbox capacity. When it is full, senders block or are rejected.
const INBOX_MAX: usize = 16_384;
/// Limit on inputs per iteration, so that a flood cannot starve the member.
const ROUND_MAX: usize = 4_096;

/// How long a stopping replica may take to transfer leadership and finish pending requests.
const STOP_MAX: Duration = Duration::from_secs(1);
/// A leader with a full disk transfers leadership at most once per this interval.
const FULL_DISK_TRANSFER_INTERVAL: Duration = Duration::from_mins(1);
/// Ticks between clock broadcasts (one second).
const CLOCK_TICKS: u32 = 10;
/// Ticks before a failed segment preallocation is retried.
const SPARE_RETRY_TICKS: u32 = 30;

/// Replica configuration.
#[derive(Clone, Debug)]
pub struct Config {
    /// Raft settings.
    pub member: member::Config,
    /// Log settings.
    pub log: log::Options,
    /// The length of a tick.
    pub tick: Duration,
    /// Size limit for the event history, in bytes.
    pub events_bytes: usize,
}

/// About 50,000 instance events, or several minutes under heavy load. A subscriber that is disconnected for longer must
/// reload the state.
const EVENTS_BYTES: usize = 32 << 20;

impl Config {
    /// Returns the defaults for member `id` among `voters`.
    pub fn new(id: u64, voters: Vec<u64>) -> Self {
        let mut member = member::Config::new(id, voters);
        // The start time is unique across a member's restarts.
        member.incarnation = since_epoch().as_nanos() as u64;
        Self { member, log: log::Options::default(), tick: Duration::from_millis(100), events_bytes: EVENTS_BYTES }
    }
}

/// Why a replica failed to start or had to stop.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A log error.
    #[error(transparent)]
    Log(#[from] log::Error),
    /// An entry or snapshot was written by a newer version.
    #[error(transparent)]
    Unreadable(#[from] Unreadable),
    /// The other servers report that this one was removed.
    #[error("{reason}")]
    Removed {
        /// The reason and the fix.
        reason: String,
    },
    /// This server's state differs from the majority's.
    #[error(
        "this server's state checksum differs from the other servers' after entry {index}: its disk or memory is \
         faulty, or it ran a different binary. Its data cannot be trusted: run `ekiden server remove {member}`, \
         empty its data directory, and join it as a new server with `ekiden server join-token server`"
    )]
    Diverged {
        /// This server's ID.
        member: u64,
        /// The index at which the states were compared.
        index: u64,
    },
    /// The thread panicked.
    #[error("the replica thread panicked")]
    Panicked,
}

/// A message to the replica thread.
enum Event<M: StateMachine> {
    Submit(Payload, ReplySender<M>),
    Read(ReadSender),
    Peer(PeerEvent),
    Transfer(u64),
    StepDown,
    Snapshotted(Option<SnapshotFile>),
    Prepared(Option<Spare>),
    Stop,
}

/// A replica whose inbox exists but whose thread has not started.
pub struct ReplicaBuilder<M: StateMachine> {
    inbox: SyncSender<Event<M>>,
    events: Receiver<Event<M>>,
}

impl<M: StateMachine> ReplicaBuilder<M> {
    /// Creates the inbox. The transport needs it before the replica can start.
    #[expect(clippy::new_without_default, reason = "it opens a channel")]
    pub fn new() -> Self {
        let (inbox, events) = mpsc::sync_channel(INBOX_MAX);
        Self { inbox, events }
    }

    /// Returns the callback for transport events.
    pub fn inbox(&self) -> Inbox {
        let inbox = self.inbox.clone();
        // Events for a stopped replica are dropped.
        Arc::new(move |news| drop(inbox.send(Event::Peer(news))))
    }

    /// Opens the log and starts the thread.
    ///
    /// The thread calls `fatal` if the replica cannot continue, for example after a disk failure, an unreadable entry
    /// or a broken invariant. Nothing has been wrongly acknowledged at that point, and the process should exit.
    ///
    /// # Errors
    /// Returns an [`Error`] without starting anything.
    pub fn run(
        self,
        config: Config,
        disk: Arc<dyn Disk>,
        empty: impl FnOnce() -> M,
        peers: Peers,
        metrics: Metrics,
        fatal: impl FnOnce(Error) + Send + 'static,
    ) -> Result<Handle<M>, Error> {
        let Config { member, log, tick, events_bytes } = config;
        let (log, recovered) = Log::open(Arc::clone(&disk), log)?;
        let Recovered { snapshot, entries, .. } = &recovered;
        let through = snapshot.as_ref().map_or(0, |it| it.mark.index);
        tracing::info!(
            member = member.id,
            snapshot = through,
            entries = entries.len(),
            term = recovered.hard_state.term,
            "log opened"
        );
        let (started, id, compared) = (Instant::now(), member.id, PendingComparison::default());
        let member = Member::new(member, recovered, empty, read_clocks(started))?;
        let ring = Ring::new(events_bytes, M::weight, through);
        let (seen, receiver) = watch::channel(ReplicaState {
            status: member.status(),
            applied: through,
            view: member.machine().view(),
            moment: member.moment(read_clocks(started)),
            moment_at: Instant::now(),
            group: member.membership(),
            n_lapses: 0,
        });
        let statuses = watch::Sender::new(member.status());
        let handle = Handle {
            inbox: self.inbox.clone(),
            seen: receiver,
            statuses: statuses.subscribe(),
            events: ring.source(),
            metrics: metrics.clone(),
            compared: Arc::clone(&compared),
        };
        let replica = Replica {
            id,
            compared,
            background: BackgroundWorker::start(Arc::clone(&disk), &self.inbox),
            member,
            log,
            disk,
            peers,
            metrics,
            seen,
            statuses,
            ring,
            reply_senders: HashMap::new(),
            readers: HashMap::new(),
            next_ticket: 0,
            spare: SpareState::Ready,
            stopping: None,
            transferred_at: None,
            logged_no_space: false,
            removed: None,
            tick,
            started,
            clocks: ClockMonitor::default(),
            n_ticks: 0,
        };
        thread::Builder::new()
            .name("replica".to_owned())
            .spawn(move || {
                // After a panic the replica is only dropped, and the process exits.
                let run = AssertUnwindSafe(|| replica.run(&self.events));
                let res = panic::catch_unwind(run).unwrap_or(Err(Error::Panicked));
                if let Err(error) = res {
                    fatal(error);
                }
            })
            .expect("failed to spawn a thread");
        Ok(handle)
    }
}

struct Replica<M: StateMachine> {
    member: Member<M>,
    log: Log,
    disk: Arc<dyn Disk>,
    background: BackgroundWorker<M>,
    id: u64,
    /// The state waiting to be checksummed.
    compared: PendingComparison<M::View>,
    peers: Peers,
    metrics: Metrics,
    ring: Ring<M::Event>,
    reply_senders: HashMap<Ticket, (Instant, ReplySender<M>)>,
    readers: HashMap<Ticket, ReadSender>,
    next_ticket: u64,
    spare: SpareState,
    /// The shutdown deadline, once a stop is requested.
    stopping: Option<Instant>,
    /// When leadership was last transferred because the disk was full.
    transferred_at: Option<Instant>,
    /// Whether a lack of space for an incoming snapshot has been logged.
    logged_no_space: bool,
    /// Why this server was removed, if it was.
    removed: Option<String>,
    tick: Duration,
    /// The origin of the monotonic clock.
    started: Instant,
    clocks: ClockMonitor,
    n_ticks: u32,
    seen: watch::Sender<ReplicaState<M::View>>,
    /// Updated after `seen`.
    statuses: watch::Sender<Status>,
}

type ReplySender<M> = oneshot::Sender<Result<CommandReply<<M as StateMachine>::Reply>, RequestError>>;
type ReadSender = oneshot::Sender<Result<(), RequestError>>;

/// The state of the log's next segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SpareState {
    /// It exists or is not needed yet.
    Ready,
    Allocating,
    /// The disk is full. Commands are rejected so that the rest of the current segment is left for Raft.
    DiskFull {
        again_at: Instant,
    },
}

impl<M: StateMachine> Replica<M> {
    fn run(mut self, events: &Receiver<Event<M>>) -> Result<(), Error> {
        let mut next_tick = Instant::now() + self.tick;
        loop {
            self.perform()?;
            if self.has_finished() {
                return Ok(());
            }
            let wait = next_tick.saturating_duration_since(Instant::now());
            match events.recv_timeout(wait) {
                Ok(event) => {
                    let waiting = std::iter::once(event).chain(events.try_iter());
                    waiting.take(ROUND_MAX).for_each(|it| self.on_event(it));
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return Ok(()),
            }
            if let Some(reason) = self.removed.take() {
                return Err(Error::Removed { reason });
            }
            if Instant::now() >= next_tick {
                self.handle(Input::Tick);
                self.step_down_if_disk_full();
                self.check_clocks();
                self.sync_membership();
                // A pause of any length counts as one tick, so a suspended member listens for a leader before it
                // campaigns.
                next_tick = Instant::now() + self.tick;
            }
        }
    }

    fn has_finished(&self) -> bool {
        let idle = self.reply_senders.is_empty() && self.readers.is_empty() && !self.member.can_step_down();
        self.stopping.is_some_and(|until| idle || until <= Instant::now())
    }

    fn on_event(&mut self, event: Event<M>) {
        match event {
            // Dropping the sender tells the caller that the replica has stopped.
            Event::Submit(..) | Event::Read(_) if self.stopping.is_some() => {}
            Event::Submit(_, response) if matches!(self.spare, SpareState::DiskFull { .. }) => {
                self.metrics.refused();
                let _ = response.send(Err(RequestError::DiskFull));
            }
            Event::Submit(payload, response) => {
                let ticket = self.ticket();
                self.reply_senders.insert(ticket, (Instant::now(), response));
                self.handle(Input::Submit(ticket, payload));
            }
            Event::Read(response) => {
                let ticket = self.ticket();
                self.readers.insert(ticket, response);
                self.handle(Input::Read(ticket));
            }
            Event::Peer(PeerEvent::Messages(messages)) => {
                for message in messages {
                    if self.has_space_for(&message) {
                        self.handle(Input::Peer(message));
                    }
                }
            }
            Event::Peer(PeerEvent::Clock(peer, reading, came)) => {
                let wall_ms = reading.wall_ms.saturating_add(came.elapsed().as_millis() as u64);
                self.handle(Input::Clock(peer, ClockReading { wall_ms, ..reading }));
            }
            Event::Peer(PeerEvent::Unreachable(peer)) => self.handle(Input::Unreachable(peer)),
            Event::Peer(PeerEvent::Closed(peer)) => self.handle(Input::Closed(peer)),
            Event::Peer(PeerEvent::SnapshotSent(peer, arrived)) => {
                self.handle(Input::SnapshotSent(peer, arrived));
            }
            Event::Peer(PeerEvent::Connected(peer, address)) => {
                // Otherwise the state has the address.
                if self.member.machine().members().is_empty() {
                    self.peers.add_peer(peer, address);
                }
            }
            Event::Peer(PeerEvent::Removed(reason)) => self.removed = Some(reason),
            Event::Transfer(to) => self.handle(Input::Transfer(to)),
            Event::StepDown => self.handle(Input::StepDown),
            Event::Snapshotted(file) => self.handle(Input::Snapshotted(file)),
            Event::Prepared(Some(spare)) => {
                self.spare = SpareState::Ready;
                self.metrics.full(false);
                self.log.add_spare(spare);
            }
            Event::Prepared(None) => {
                let again_at = Instant::now() + SPARE_RETRY_TICKS * self.tick;
                self.spare = SpareState::DiskFull { again_at };
                self.metrics.full(true);
            }
            Event::Stop => {
                self.stopping.get_or_insert(Instant::now() + STOP_MAX);
                self.handle(Input::StepDown);
            }
        }
    }

    /// Returns whether there is space to persist a peer's message. While the disk is full, the rest of the segment is
    /// reserved for votes. Entries are dropped, and the leader resends them.
    fn has_space_for(&mut self, message: &Message) -> bool {
        if message.has_snapshot() {
            // An accepted snapshot must be written, so check first. The leader keeps resending it.
            let bytes = message.get_snapshot().data.len() as u64;
            let has_room = self.disk.free_bytes().is_none_or(|it| it > bytes + SNAPSHOT_HEAD_BYTES_MAX);
            if !has_room && !std::mem::replace(&mut self.logged_no_space, true) {
                tracing::warn!(bytes, "not enough disk space to accept the leader's snapshot");
            }
            self.logged_no_space &= !has_room;
            return has_room;
        }
        if !matches!(self.spare, SpareState::DiskFull { .. }) {
            return true;
        }
        let entries = message.entries.iter().map(|it| it.data.len() as u64).sum::<u64>();
        entries == 0 || entries < self.log.entry_capacity()
    }

    /// Transfers leadership if the disk is full. The new leader's disk may be full too, so this is rate-limited to keep
    /// leadership from circling forever.
    fn step_down_if_disk_full(&mut self) {
        let is_due = self.transferred_at.is_none_or(|it| it.elapsed() > FULL_DISK_TRANSFER_INTERVAL);
        if matches!(self.spare, SpareState::DiskFull { .. })
            && is_due
            && let Some(next) = self.member.next_successor()
        {
            tracing::warn!("the disk is full; transferring leadership");
            self.transferred_at = Some(Instant::now());
            self.handle(Input::Transfer(next));
        }
    }

    fn ticket(&mut self) -> Ticket {
        self.next_ticket += 1;
        Ticket(self.next_ticket)
    }

    fn handle(&mut self, input: Input) {
        self.member.handle(input, read_clocks(self.started));
    }

    fn check_clocks(&mut self) {
        let ahead_ms = self.member.clock_ahead_ms();
        for notice in self.clocks.check(read_clocks(self.started), ahead_ms) {
            notice.log();
        }
        self.n_ticks = self.n_ticks.wrapping_add(1);
        if self.n_ticks.is_multiple_of(CLOCK_TICKS) {
            self.metrics.clock(ahead_ms);
            self.peers.broadcast_clock(self.member.reading().moment);
        }
    }

    /// Updates the peer connections and publishes the membership.
    fn sync_membership(&mut self) {
        let group = self.member.membership();
        let members = self.member.machine().members();
        if !members.is_empty() {
            self.peers.set_members(&members, |it| group.contains(it));
        }
        if self.seen.borrow().group != group {
            self.metrics.group(&group);
            self.seen.send_modify(|it| it.group = group);
        }
        let n_lapses = self.member.n_lapses();
        self.seen.send_if_modified(|it| std::mem::replace(&mut it.n_lapses, n_lapses) != n_lapses);
    }

    /// Sends, writes and applies until the member is idle.
    fn perform(&mut self) -> Result<(), Error> {
        loop {
            let ready = self.member.ready();
            let idle = ready.is_none();
            if let Some(ready) = ready {
                self.peers.send(ready.send);
                if let Some(file) = ready.install {
                    tracing::info!(index = file.mark.index, bytes = file.data.len(), "installing a snapshot");
                    let next_frame = self.log.next_number();
                    write_snapshot(&*self.disk, &SnapshotFile { next_frame, ..file })?;
                }
                if !ready.frame.is_empty() {
                    let began = Instant::now();
                    self.log.append(&ready.frame)?;
                    self.metrics.record_write(ready.frame.entries.len(), began.elapsed());
                }
                let promises = self.member.persisted(ready.number);
                self.peers.send(promises);
            }
            let began = Instant::now();
            let output = self.member.apply()?;
            let (machine, member) = (self.member.machine(), self.id);
            if machine.has_diverged(member) {
                return Err(Error::Diverged { member, index: machine.compared_at() });
            }
            if output.n_applied > 0 {
                self.metrics.applied(output.n_applied, began.elapsed());
            }
            self.publish(output)?;
            if idle {
                break;
            }
        }
        let ask = match self.spare {
            SpareState::Ready => true,
            SpareState::Allocating => false,
            SpareState::DiskFull { again_at } => again_at <= Instant::now(),
        };
        if ask && let Some(preparation) = self.log.wants_spare() {
            if self.spare == SpareState::Ready {
                self.spare = SpareState::Allocating;
            } else {
                let again_at = Instant::now() + SPARE_RETRY_TICKS * self.tick;
                self.spare = SpareState::DiskFull { again_at };
            }
            self.background.prepare(preparation);
        }
        Ok(())
    }

    /// Publishes the output. The state goes first, so that a caller who gets a reply also sees its effect.
    fn publish(&mut self, output: Output<M>) -> Result<(), Error> {
        let applied = self.member.applied().index;
        if output.view.is_some() || output.status.is_some() {
            let moment = self.member.moment(read_clocks(self.started));
            let moment_at = Instant::now();
            if let Some(status) = output.status {
                tracing::info!(leader = ?status.leader, term = status.term, leading = status.leading, "leadership");
                self.metrics.status(status);
            }
            self.metrics.position(applied);
            self.seen.send_modify(|seen| {
                seen.applied = applied;
                (seen.moment, seen.moment_at) = (moment, moment_at);
                seen.status = output.status.unwrap_or(seen.status);
                if let Some(view) = output.view {
                    seen.view = view;
                }
            });
            if let Some(status) = output.status {
                self.statuses.send_replace(status);
            }
        }
        // Events follow the state, so that a subscriber on the leader sees a state that includes them.
        self.ring.push(output.replaced, output.events, applied);
        for (ticket, response) in output.results {
            if let Some((asked, sender)) = self.reply_senders.remove(&ticket) {
                self.metrics.record_result(response.is_ok(), asked.elapsed());
                // The caller may have given up.
                let _ = sender.send(response);
            }
        }
        for (ticket, res) in output.reads {
            if let Some(sender) = self.readers.remove(&ticket) {
                let _ = sender.send(res);
            }
        }
        if output.compared.is_some() {
            *self.compared.lock().unwrap_or_else(PoisonError::into_inner) = output.compared;
        }
        if let Some(index) = output.compact {
            self.log.compact(index)?;
        }
        if let Some(chore) = output.snapshot_job {
            self.background.snapshot(chore, self.log.next_number());
        }
        Ok(())
    }
}

fn read_clocks(started: Instant) -> Now {
    Now { monotonic_ms: started.elapsed().as_millis() as u64, wall_ms: since_epoch().as_millis() as u64 }
}

fn since_epoch() -> Duration {
    SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default()
}
