//! Clients that wait for what others hold, each behind a request that is not answered yet.
//!
//! Who hangs up has left the line: its place goes with its request. The order is decided by [`cluster::state::line`]; here is
//! who waits, for how long, and how much that may take of the server. `service` lets them go, one after the other.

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

/// So many wait at once; for others the answer is as if they would not.
const WAITING_MAX: usize = 100;
/// Bodies of those who wait have so many bytes together: a part of what all bodies may have.
const BODIES_SHARE: usize = 8;
/// Nobody waits longer behind one request.
const LASTS_MAX: Duration = Duration::from_hours(1);

/// Names the place of who was not served in time: who comes again with it has lost nothing.
const PLACE: &str = "ekiden-place";
/// Says how many were before it, with it.
const POSITION: &str = "ekiden-position";

/// All who wait. A clone is a handle to the same ones.
#[derive(Clone, Debug)]
pub(crate) struct Waiting {
    inside: Arc<Mutex<Inside>>,
    /// Tells everybody that somebody came, left, or was refused.
    moved: watch::Sender<()>,
    bytes_max: usize,
}

#[derive(Debug, Default)]
struct Inside {
    line: Line,
    bytes: usize,
}

/// How a client wants to wait.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Patience {
    pub(crate) until: Instant,
    /// Also for somebody's lock, and not for deployments alone.
    for_locks: bool,
    /// The place that it had before.
    place: Option<Place>,
}

/// A place in the line, as long as this lives.
pub(crate) struct Seat {
    waiting: Waiting,
    place: Place,
    bytes: usize,
}

impl Patience {
    /// What a request's query says; `None`: it waits for nobody.
    ///
    /// # Errors
    /// What it says is no duration, or no place.
    pub(crate) fn read(query: &Query) -> Result<Option<Self>, Error> {
        let wrong = |name: &str, why: String| Error::Argument(format!("parameter '{name}': {why}"));
        let for_locks = query.flag("waitForManual", false)?;
        let Some(text) = query.first("waitForLock") else {
            return if for_locks {
                Err(wrong("waitForManual", "say for how long by 'waitForLock'".to_owned()))
            } else {
                Ok(None)
            };
        };
        let lasts = parse_duration(text).map_err(|why| wrong("waitForLock", why))?.min(LASTS_MAX);
        let place = query.first("place").map(str::parse::<Place>).transpose();
        let place = place.map_err(|why| wrong("place", why.to_string()))?;
        Ok(Some(Self { until: Instant::now() + lasts, for_locks, place }))
    }

    /// For how long it still waits.
    pub(crate) fn left(&self) -> Duration {
        self.until.saturating_duration_since(Instant::now())
    }

    /// The same request for another member, which goes on where this one stopped.
    pub(crate) fn onward(&self, uri: &Uri) -> Uri {
        let place = self.place.map(|it| format!("&place={it}")).unwrap_or_default();
        // The first of each name counts.
        let query = format!("waitForLock={}ms{place}&{}", self.left().as_millis(), uri.query().unwrap_or_default());
        format!("{}?{query}", uri.path()).parse().unwrap_or_else(|_| uri.clone())
    }

    /// What this client waits for, of what is in its way; `None` where it does not wait for that.
    pub(crate) fn holders(&self, rejected: &Rejected) -> Option<Vec<Holder>> {
        match rejected {
            Rejected::Locked { deployments } => Some(deployments.iter().copied().map(Holder::Deployment).collect()),
            // A pin waits for somebody's word, which may never come.
            Rejected::Guarded(it) if self.for_locks && it.lock.pinned.is_none() => Some(vec![Holder::Lock(it.lock.id)]),
            _ => None,
        }
    }
}

impl Waiting {
    /// Beside a budget of so many bytes for all bodies.
    pub(crate) fn new(bodies_bytes_max: usize) -> Self {
        Self { inside: Arc::default(), moved: watch::Sender::new(()), bytes_max: bodies_bytes_max / BODIES_SHARE }
    }

    /// Takes a place with a body of so many bytes, the one that it had before if it says so; `None` where there is no room.
    pub(crate) fn sit(&self, patience: &mut Patience, now: Moment, bytes: usize) -> Option<Seat> {
        let mut inside = self.inside();
        if inside.line.len() >= WAITING_MAX || inside.bytes + bytes > self.bytes_max {
            return None;
        }
        // Nobody has come later than now, whatever it says.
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
    /// Tells when somebody came, left, or was refused.
    pub(crate) fn moved(&self) -> watch::Receiver<()> {
        self.waiting.moved.subscribe()
    }

    /// Says what is in its way.
    pub(crate) fn waits_for(&self, holders: Vec<Holder>) {
        self.waiting.inside().line.wait(self.place, holders);
        self.waiting.moved.send_replace(());
    }

    /// Whether it may go now.
    pub(crate) fn is_turn(&self, state: &State) -> bool {
        self.waiting.inside().line.is_turn(self.place, state)
    }

    /// The refusal, with what it needs to come again.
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
