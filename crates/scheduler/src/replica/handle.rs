//! The handle to a running replica.

use std::sync::mpsc::{SyncSender, TrySendError};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Instant;

use cluster::ClusterTime;
use tokio::sync::{oneshot, watch};

use super::Event;
use super::events::{Events, Source};
use super::metrics::Metrics;
use crate::machine::{Payload, StateMachine};
use crate::member::{CommandReply, Membership, RequestError, Status};

/// Why a command failed or has an unknown outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    /// The member reported an error.
    #[error(transparent)]
    Refused(#[from] RequestError),
    /// The replica has stopped. The command may have been applied.
    #[error("this server has stopped")]
    Stopped,
}

/// An index and the state at it, waiting to be checksummed.
pub(super) type PendingComparison<V> = Arc<Mutex<Option<(u64, V)>>>;

/// A replica's published state.
#[derive(Clone, Debug)]
pub struct ReplicaState<V> {
    /// The leadership status.
    pub status: Status,
    /// The last entry that `view` contains.
    pub applied: u64,
    /// The state.
    pub view: V,
    /// The Raft membership.
    pub group: Membership,
    /// How often this member recently lost contact with its peers.
    pub n_lapses: u32,
    /// Cluster time at `moment_at`.
    pub(super) moment: ClusterTime,
    pub(super) moment_at: Instant,
}

impl<V> ReplicaState<V> {
    /// Returns the current cluster time.
    pub fn moment(&self) -> ClusterTime {
        self.moment.plus_ms(self.moment_at.elapsed().as_millis() as u64)
    }
}

/// A handle to a running replica. The replica stops when the last one is dropped, or by [`stop`](Handle::stop).
pub struct Handle<M: StateMachine> {
    pub(super) inbox: SyncSender<Event<M>>,
    pub(super) seen: watch::Receiver<ReplicaState<M::View>>,
    pub(super) statuses: watch::Receiver<Status>,
    pub(super) compared: PendingComparison<M::View>,
    pub(super) events: Source<M::Event>,
    pub(super) metrics: Metrics,
}

impl<M: StateMachine> Clone for Handle<M> {
    fn clone(&self) -> Self {
        Self {
            inbox: self.inbox.clone(),
            seen: self.seen.clone(),
            statuses: self.statuses.clone(),
            compared: Arc::clone(&self.compared),
            events: self.events.clone(),
            metrics: self.metrics.clone(),
        }
    }
}

impl<M: StateMachine> Handle<M> {
    /// Submits a command and waits until it is applied locally.
    ///
    /// # Errors
    /// The outcome is unknown after `RequestError::Unknown` or [`SubmitError::Stopped`]. After any other [`SubmitError`],
    /// nothing was changed.
    pub async fn submit(&self, payload: Payload) -> Result<CommandReply<M::Reply>, SubmitError> {
        let (response, receiver) = oneshot::channel();
        self.send(Event::Submit(payload, response)).inspect_err(|_| self.metrics.refused())?;
        Ok(receiver.await.map_err(|_| SubmitError::Stopped)??)
    }

    /// Performs a linearizable read: returns a state that includes everything acknowledged before the call.
    ///
    /// # Errors
    /// Returns a [`SubmitError`] if the read cannot be confirmed.
    pub async fn read(&self) -> Result<M::View, SubmitError> {
        let (response, receiver) = oneshot::channel();
        self.send(Event::Read(response))?;
        receiver.await.map_err(|_| SubmitError::Stopped)??;
        Ok(self.local())
    }

    /// Returns the local state immediately. It may be stale, and a follower publishes it once per tick.
    pub fn local(&self) -> M::View {
        self.seen.borrow().view.clone()
    }

    /// Takes the index and state that are waiting to be checksummed, if any.
    pub fn take_compared(&self) -> Option<(u64, M::View)> {
        self.compared.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// Returns the leadership status.
    pub fn status(&self) -> Status {
        self.seen.borrow().status
    }

    /// Returns the cluster time.
    pub fn moment(&self) -> ClusterTime {
        self.seen.borrow().moment()
    }

    /// Returns how many milliseconds the system clock is ahead of the servers' median.
    pub fn clock_ahead_ms(&self) -> i64 {
        self.metrics.clock_ahead_ms()
    }

    /// Returns whether commands are rejected because the disk is full.
    pub fn is_full(&self) -> bool {
        self.metrics.is_full()
    }

    /// Subscribes to leadership changes only.
    pub fn statuses(&self) -> watch::Receiver<Status> {
        self.statuses.clone()
    }

    /// Waits until this member does not lead in `term`, or the replica has stopped.
    pub async fn deposed(&self, term: u64) {
        let _ = self.statuses().wait_for(|it| !it.leading || it.term != term).await;
    }

    /// Subscribes to state and status changes. Every write wakes the subscriber, so a task that exists per connection
    /// should use [`statuses`](Self::statuses).
    pub fn watch(&self) -> watch::Receiver<ReplicaState<M::View>> {
        self.seen.clone()
    }

    /// Subscribes to the events after index `after`, or from now on.
    pub fn events(&self, after: Option<u64>) -> Events<M::Event> {
        Events::new(self.events.clone(), after)
    }

    /// Transfers leadership to `to` if this member is the leader.
    pub fn transfer(&self, to: u64) {
        let _ = self.send(Event::Transfer(to));
    }

    /// If this member is the leader, transfers leadership to the most up-to-date voter, if any.
    pub fn step_down(&self) {
        let _ = self.send(Event::StepDown);
    }

    /// Waits until the replica has stopped.
    pub async fn stopped(&self) {
        let mut statuses = self.statuses();
        while statuses.changed().await.is_ok() {}
    }

    /// Stops the replica, after up to one second to transfer leadership and finish pending requests.
    pub fn stop(&self) {
        let inbox = self.inbox.clone();
        if inbox.try_send(Event::Stop).is_err() {
            // The inbox is full or closed. Send from a thread, because an async caller must not block.
            thread::spawn(move || inbox.send(Event::Stop));
        }
    }

    fn send(&self, event: Event<M>) -> Result<(), SubmitError> {
        self.inbox.try_send(event).map_err(|error| match error {
            TrySendError::Full(_) => RequestError::Overloaded.into(),
            TrySendError::Disconnected(_) => SubmitError::Stopped,
        })
    }
}
