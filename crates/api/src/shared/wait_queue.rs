//! Queue of open requests that wait for a lock or deployment.
//!
//! A client that disconnects leaves the queue. [`cluster::state::line`] decides the order; this module tracks the waiters,
//! their deadlines and their memory use. `service` releases them one at a time.

use crate::transport::error::Error;
use crate::transport::request::Query;
use axum::response::{IntoResponse, Response};
use cluster::state::wait_queue::{Blocker, QueueTicket, WaitQueue};
use cluster::{ClusterTime, Rejected, State};
use http::{HeaderValue, Uri};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;
use wire::time::parse_duration;

/// Maximum number of waiters. Further requests are treated as if they had not asked to wait.
const WAITING_MAX: usize = 100;
/// Waiting requests may use one part in this many of the request body budget.
const BODIES_SHARE: usize = 8;
/// Maximum wait per request.
const WAIT_MAX: Duration = Duration::from_hours(1);

/// Response header with the queue ticket of a request that timed out. A retry with this ticket keeps its position.
const TICKET_HEADER: &str = "ekiden-place";
/// Response header with the request's position in the queue.
const POSITION_HEADER: &str = "ekiden-position";

/// The queue of waiting requests. Clones share state.
#[derive(Clone, Debug)]
pub(crate) struct WaitingRequests {
    inner: Arc<Mutex<WaitQueueInner>>,
    /// Notifies waiters when a request joins, leaves or is rejected.
    changed: watch::Sender<()>,
    bytes_max: usize,
}

#[derive(Debug, Default)]
struct WaitQueueInner {
    line: WaitQueue,
    bytes: usize,
}

/// A client's wait options.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct WaitOptions {
    pub(crate) deadline: Instant,
    /// Wait for user locks as well as deployments.
    for_locks: bool,
    /// The ticket from an earlier attempt.
    place: Option<QueueTicket>,
}

/// A position in the queue, released on drop.
pub(crate) struct QueueSlot {
    queue: WaitingRequests,
    place: QueueTicket,
    bytes: usize,
}

impl WaitOptions {
    /// Parses the query. Returns `None` if the client does not want to wait.
    ///
    /// # Errors
    ///
    /// Fails if the duration or the ticket is invalid.
    pub(crate) fn parse(query: &Query) -> Result<Option<Self>, Error> {
        let wrong = |name: &str, why: String| Error::Argument(format!("parameter '{name}': {why}"));
        let for_locks = query.flag("waitForManual", false)?;
        let Some(text) = query.first("waitForLock") else {
            return if for_locks {
                Err(wrong("waitForManual", "requires a duration in 'waitForLock'".to_owned()))
            } else {
                Ok(None)
            };
        };
        let lasts = parse_duration(text).map_err(|why| wrong("waitForLock", why))?.min(WAIT_MAX);
        let place = query.first("place").map(str::parse::<QueueTicket>).transpose();
        let place = place.map_err(|why| wrong("place", why.to_string()))?;
        Ok(Some(Self { deadline: Instant::now() + lasts, for_locks, place }))
    }

    /// Returns the remaining wait time.
    pub(crate) fn remaining(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }

    /// Returns the URI for forwarding the request to another server, with the remaining time and the ticket.
    pub(crate) fn forwarded_uri(&self, uri: &Uri) -> Uri {
        let place = self.place.map(|it| format!("&place={it}")).unwrap_or_default();
        // The first occurrence of a parameter wins.
        let query =
            format!("waitForLock={}ms{place}&{}", self.remaining().as_millis(), uri.query().unwrap_or_default());
        format!("{}?{query}", uri.path()).parse().unwrap_or_else(|_| uri.clone())
    }

    /// Returns the holders to wait for, or `None` if the client does not wait for this kind of rejection.
    pub(crate) fn holders(&self, rejected: &Rejected) -> Option<Vec<Blocker>> {
        match rejected {
            Rejected::Locked { deployments } => Some(deployments.iter().copied().map(Blocker::Deployment).collect()),
            Rejected::InProgress(conflict) => conflict.operation.map(|id| vec![Blocker::Operation(id)]),
            // Never wait for a pin: it lasts until a user removes it.
            Rejected::LockConflict(it) if self.for_locks && it.lock.pinned.is_none() => {
                Some(vec![Blocker::Lock(it.lock.id)])
            }
            _ => None,
        }
    }
}

impl WaitingRequests {
    /// Creates a queue, given the byte budget for all request bodies.
    pub(crate) fn new(bodies_bytes_max: usize) -> Self {
        Self { inner: Arc::default(), changed: watch::Sender::new(()), bytes_max: bodies_bytes_max / BODIES_SHARE }
    }

    /// Enqueues a request with a body of `bytes`, at its previous position if it has a ticket. Returns `None` if the
    /// queue is full.
    pub(crate) fn enqueue(&self, timeout: &mut WaitOptions, now: ClusterTime, bytes: usize) -> Option<QueueSlot> {
        let mut inside = self.inner();
        if inside.line.len() >= WAITING_MAX || inside.bytes + bytes > self.bytes_max {
            return None;
        }
        // Ignore tickets from the future.
        let mut place = timeout.place.filter(|it| it.since <= now).unwrap_or(QueueTicket { since: now, n: 0 });
        while inside.line.has(place) {
            place.n = place.n.wrapping_add(1);
        }
        inside.line.wait(place, []);
        inside.bytes += bytes;
        timeout.place = Some(place);
        Some(QueueSlot { queue: self.clone(), place, bytes })
    }

    fn inner(&self) -> MutexGuard<'_, WaitQueueInner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl QueueSlot {
    /// Subscribes to changes in the queue.
    pub(crate) fn changes(&self) -> watch::Receiver<()> {
        self.queue.changed.subscribe()
    }

    /// Records what blocks this request.
    pub(crate) fn waits_for(&self, holders: Vec<Blocker>) {
        self.queue.inner().line.wait(self.place, holders);
        self.queue.changed.send_replace(());
    }

    /// Returns whether the request may proceed.
    pub(crate) fn is_turn(&self, state: &State) -> bool {
        self.queue.inner().line.is_turn(self.place, state)
    }

    /// Converts the error to a response with the headers needed for a retry.
    pub(crate) fn retry_response(&self, error: Error) -> Response {
        let position = self.queue.inner().line.position(self.place);
        let mut response = error.into_response();
        for (name, value) in [(TICKET_HEADER, self.place.to_string()), (POSITION_HEADER, position.to_string())] {
            if let Ok(value) = HeaderValue::from_str(&value) {
                response.headers_mut().insert(name, value);
            }
        }
        response
    }
}

impl Drop for QueueSlot {
    fn drop(&mut self) {
        let mut inside = self.queue.inner();
        inside.line.leave(self.place);
        inside.bytes -= self.bytes;
        drop(inside);
        self.queue.changed.send_replace(());
    }
}
