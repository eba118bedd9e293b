//! Changes whose clients wait for others: each is made when its turn has come.

use crate::context::Api;
use crate::router::routes::Endpoint;
use crate::shared::line::{Patience, Seat};
use crate::transport::error::Error;
use crate::transport::request::Request;
use axum::response::Response;
use cluster::Event;
use control::{ControlPlane, EventItem, SubmitError};
use futures::StreamExt;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// Whoever comes is let in only behind those who may go already; they take no longer, or have trouble of their own.
const GRACE: Duration = Duration::from_secs(2);

impl Api {
    /// Does what is asked for as soon as nobody holds it, if its client waits for that; in the order in which they came.
    pub(super) async fn dispatch_in_turn<D: Send + Sync + 'static>(
        &self,
        endpoint: Endpoint,
        request: &Arc<Request>,
        drawn: &Arc<D>,
        patience: Option<&mut Patience>,
    ) -> Result<Response, Error> {
        let now = self.control.moment();
        let seat = patience.and_then(|it| Some((self.waiting.sit(it, now, request.body.len())?, it)));
        let Some((seat, patience)) = seat else { return self.dispatch(endpoint, request, drawn).await };
        let mut refused = None;
        // Who was not refused yet tries in any case: the answer says what is in the way.
        let mut until = patience.until.max(Instant::now() + GRACE);
        loop {
            if !self.turn_comes(&seat, until).await?
                && let Some(refused) = refused
            {
                return Ok(seat.sign(self.explain(refused).await));
            }
            let rejected = match self.dispatch(endpoint, request, drawn).await {
                Err(Error::Submit(SubmitError::Rejected(it))) => it,
                answer => return answer,
            };
            let Some(holders) = patience.holders(&rejected) else { return Err(rejected.into()) };
            seat.waits_for(holders);
            (refused, until) = (Some(rejected), patience.until);
        }
    }

    /// Waits until it is this one's turn; whether that came in time.
    async fn turn_comes(&self, seat: &Seat, until: Instant) -> Result<bool, Error> {
        let mut moved = seat.moved();
        let mut events = self.control.events(None);
        loop {
            moved.mark_unchanged();
            // Events are told before this member shows the state that has them: only what is certainly true has them all.
            if seat.is_turn(&*self.state().await?) {
                return Ok(true);
            }
            loop {
                tokio::select! {
                    biased;
                    () = self.shutdown.cancelled() => return Err(Error::Busy { what: "requests at the end of this member" }),
                    () = sleep_until(until) => return Ok(false),
                    event = events.next() => match event {
                        Some(EventItem::Happened(it)) if !it.events.iter().any(ends_hold) => {}
                        Some(EventItem::Happened(_) | EventItem::Gap { .. }) => break,
                        // This member leads no more, which the next attempt will tell; or there was too much to hear.
                        None | Some(EventItem::Lagged) => return Ok(true),
                    },
                    _ = moved.changed() => break,
                }
            }
        }
    }
}

/// Whether something may change now that could not before.
const fn ends_hold(event: &Event) -> bool {
    matches!(event, Event::DeploymentEnded { .. } | Event::LockEnded { .. })
}
