//! Dispatches requests that wait for locks or deployments, in arrival order.

use crate::context::Api;
use crate::route::Action;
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

/// Minimum time that a new request waits for earlier requests that may already proceed.
const GRACE: Duration = Duration::from_secs(2);

impl Api {
    /// Dispatches a request. If it is blocked and the client wants to wait, retries when its turn comes.
    pub(super) async fn dispatch_in_turn<D: Send + Sync + 'static>(
        &self,
        action: Action,
        request: &Arc<Request>,
        drawn: &Arc<D>,
        patience: Option<&mut Patience>,
    ) -> Result<Response, Error> {
        let now = self.control.moment();
        let seat = patience.and_then(|it| Some((self.waiting.sit(it, now, request.body.len())?, it)));
        let Some((seat, patience)) = seat else { return self.dispatch(action, request, drawn).await };
        let mut refused = None;
        // Always make a first attempt, because its rejection identifies the holders.
        let mut until = patience.until.max(Instant::now() + GRACE);
        loop {
            if !self.turn_comes(&seat, until).await?
                && let Some(refused) = refused
            {
                return Ok(seat.sign(self.explain(refused).await));
            }
            let rejected = match self.dispatch(action, request, drawn).await {
                Err(Error::Submit(SubmitError::Rejected(it))) => it,
                answer => return answer,
            };
            let Some(holders) = patience.holders(&rejected) else { return Err(rejected.into()) };
            seat.waits_for(holders);
            (refused, until) = (Some(rejected), patience.until);
        }
    }

    /// Waits for this request's turn. Returns `false` on timeout.
    async fn turn_comes(&self, seat: &Seat, until: Instant) -> Result<bool, Error> {
        let mut moved = seat.moved();
        let mut events = self.control.events(None);
        loop {
            moved.mark_unchanged();
            // Events are published before the local state contains them, so use a linearizable read.
            if seat.is_turn(&*self.state().await?) {
                return Ok(true);
            }
            loop {
                tokio::select! {
                    biased;
                    () = self.shutdown.cancelled() => return Err(Error::Busy { what: "requests during server shutdown" }),
                    () = sleep_until(until) => return Ok(false),
                    event = events.next() => match event {
                        Some(EventItem::Happened(it)) if !it.events.iter().any(ends_hold) => {}
                        Some(EventItem::Happened(_) | EventItem::Gap { .. }) => break,
                        // Leadership was lost, which the next attempt reports, or the subscription lagged.
                        None | Some(EventItem::Lagged) => return Ok(true),
                    },
                    _ = moved.changed() => break,
                }
            }
        }
    }
}

/// Returns whether the event may unblock a request.
const fn ends_hold(event: &Event) -> bool {
    matches!(event, Event::DeploymentEnded { .. } | Event::LockEnded { .. })
}
