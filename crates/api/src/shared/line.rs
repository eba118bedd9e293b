//! Queue of open requests that wait for a lock or deployment.
//!
//! A client that disconnects leaves the queue. [`cluster::state::line`] decides the order; this module tracks the waiters,
//! their deadlines and their memory use. `service` releases them one at a time.

use crate::transport::error::Error;
use crate::transport::request::Query;
use axum::response::{IntoResponse, Response};
use cluster::state::line::{Holder, Line, Place};
use cluster::{Moment, Rejected, State};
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
const LASTS_MAX: Duration = Duration::from_hours(1);

/// Response header with the queue ticket of a request that timed out. A retry with this ticket keeps its position.
const PLACE: &str = "ekiden-place";
/// Response header with the request's position in the queue.
const POSITION: &str = "ekiden-position";

/// The queue of waiting requests. Clones share state.
#[derive(Clone, Debug)]
pub(crate) struct Waiting {
    inside: Arc<Mutex<Inside>>,
    /// Notifies waiters when a request joins, leaves or is rejected.
    moved: watch::Sender<()>,
    bytes_max: usize,
}

#[derive(Debug, Default)]
struct Inside {
    line: Line,
    bytes: usize,
}

/// A client's wait options.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Patience {
    pub(crate) until: Instant,
    /// Wait for user locks as well as deployments.
    for_locks: bool,
    /// The ticket from an earlier attempt.
    place: Option<Place>,
}

/// A position in the queue, released on drop.
pub(crate) struct Seat {
    waiting: Waiting,
    place: Place,
    bytes: usize,
}

impl Patience {
    /// Parses the query. Returns `None` if the client does not want to wait.
    ///
    /// # Errors
    ///
    /// Fails if the duration or the ticket is invalid.
    pub(crate) fn read(query: &Query) -> Result<Option<Self>, Error> {
        let wrong = |name: &str, why: String| Error::Argument(format!("parameter '{name}': {why}"));
        let for_locks = query.flag("waitForManual", false)?;
        let Some(text) = query.first("waitForLock") else {
            return if for_locks {
                Err(wrong("waitForManual", "requires a duration in 'waitForLock'".to_owned()))
            } else {
                Ok(None)
            };
        };
        let lasts = parse_duration(text).map_err(|why| wrong("waitForLock", why))?.min(LASTS_MAX);
        let place = query.first("place").map(str::parse::<Place>).transpose();
        let place = place.map_err(|why| wrong("place", why.to_string()))?;
        Ok(Some(Self { until: Instant::now() + lasts, for_locks, place }))
    }

    /// Returns the remaining wait time.
    pub(crate) fn left(&self) -> Duration {
        self.until.saturating_duration_since(Instant::now())
    }

    /// Returns the URI for forwarding the request to another server, with the remaining time and the ticket.
    pub(crate) fn onward(&self, uri: &Uri) -> Uri {
        let place = self.place.map(|it| format!("&place={it}")).unwrap_or_default();
        // The first occurrence of a parameter wins.
        let query = format!("waitForLock={}ms{place}&{}", self.left().as_millis(), uri.query().unwrap_or_default());
        format!("{}?{query}", uri.path()).parse().unwrap_or_else(|_| uri.clone())
    }

    /// Returns the holders to wait for, or `None` if the client does not wait for this kind of rejection.
    pub(crate) fn holders(&self, rejected: &Rejected) -> Option<Vec<Holder>> {
        match rejected {
            Rejected::Locked { deployments } => Some(deployments.iter().copied().map(Holder::Deployment).collect()),
            // Never wait for a pin: it lasts until a user removes it.
            Rejected::Guarded(it) if self.for_locks && it.lock.pinned.is_none() => Some(vec![Holder::Lock(it.lock.id)]),
            _ => None,
        }
    }
}

impl Waiting {
    /// Creates a queue, given the byte budget for all request bodies.
    pub(crate) fn new(bodies_bytes_max: usize) -> Self {
        Self { inside: Arc::default(), moved: watch::Sender::new(()), bytes_max: bodies_bytes_max / BODIES_SHARE }
    }

    /// Enqueues a request with a body of `bytes`, at its previous position if it has a ticket. Returns `None` if the
    /// queue is full.
    pub(crate) fn sit(&self, patience: &mut Patience, now: Moment, bytes: usize) -> Option<Seat> {
        let mut inside = self.inside();
        if inside.line.len() >= WAITING_MAX || inside.bytes + bytes > self.bytes_max {
            return None;
        }
        // Ignore tickets from the future.
        let mut place = patience.place.filter(|it| it.since <= now).unwrap_or(Place { since: now, n: 0 });
        while inside.line.has(place) {
            place.n = place.n.wrapping_add(1);
        }
        inside.line.wait(place, []);
        inside.bytes += bytes;
        patience.place = Some(place);
        Some(Seat { waiting: self.clone(), place, bytes })
    }

    fn inside(&self) -> MutexGuard<'_, Inside> {
        self.inside.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Seat {
    /// Subscribes to changes in the queue.
    pub(crate) fn moved(&self) -> watch::Receiver<()> {
        self.waiting.moved.subscribe()
    }

    /// Records what blocks this request.
    pub(crate) fn waits_for(&self, holders: Vec<Holder>) {
        self.waiting.inside().line.wait(self.place, holders);
        self.waiting.moved.send_replace(());
    }

    /// Returns whether the request may proceed.
    pub(crate) fn is_turn(&self, state: &State) -> bool {
        self.waiting.inside().line.is_turn(self.place, state)
    }

    /// Converts the error to a response with the headers needed for a retry.
    pub(crate) fn sign(&self, error: Error) -> Response {
        let position = self.waiting.inside().line.position(self.place);
        let mut response = error.into_response();
        for (name, value) in [(PLACE, self.place.to_string()), (POSITION, position.to_string())] {
            if let Ok(value) = HeaderValue::from_str(&value) {
                response.headers_mut().insert(name, value);
            }
        }
        response
    }
}

impl Drop for Seat {
    fn drop(&mut self) {
        let mut inside = self.waiting.inside();
        inside.line.leave(self.place);
        inside.bytes -= self.bytes;
        drop(inside);
        self.waiting.moved.send_replace(());
    }
}
