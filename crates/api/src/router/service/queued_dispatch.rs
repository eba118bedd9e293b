//! Dispatches requests that wait for locks or deployments, in arrival order.

use crate::context::Api;
use crate::route::Action;
use crate::shared::wait_queue::{QueueSlot, WaitOptions};
use crate::transport::error::Error;
use crate::transport::request::Request;
use axum::response::Response;
use cluster::Event;
use control::{EventItem, SubmitError};
use futures::StreamExt;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// Minimum time that a new request waits for earlier requests that may already proceed.
const GRACE: Duration = Duration::from_secs(2);

impl Api {
    /// Dispatches a request. If it is blocked and the client wants to wait, retries when its turn comes.
    pub(super) async fn dispatch_queued<D: Send + Sync + 'static>(
        &self,
        action: Action,
        request: &Arc<Request>,
        drawn: &Arc<D>,
        timeout: Option<&mut WaitOptions>,
    ) -> Result<Response, Error> {
        let now = self.control.moment();
        let seat = timeout.and_then(|it| Some((self.waiting.enqueue(it, now, request.body.len())?, it)));
        let Some((seat, timeout)) = seat else { return self.dispatch(action, request, drawn).await };
        let mut refused = None;
        // Always make a first attempt, because its rejection identifies the holders.
        let mut until = timeout.deadline.max(Instant::now() + GRACE);
        loop {
            if !self.wait_for_turn(&seat, until).await?
                && let Some(refused) = refused
            {
                return Ok(seat.retry_response(self.explain_rejection(refused).await));
            }
            let rejected = match self.dispatch(action, request, drawn).await {
                Err(Error::Submit(SubmitError::Rejected(it))) => it,
                response => return response,
            };
            let Some(holders) = timeout.holders(&rejected) else { return Err(rejected.into()) };
            seat.waits_for(holders);
            (refused, until) = (Some(rejected), timeout.deadline);
        }
    }

    /// Waits for this request's turn. Returns `false` on timeout.
    async fn wait_for_turn(&self, seat: &QueueSlot, until: Instant) -> Result<bool, Error> {
        let mut moved = seat.changes();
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
                        Some(EventItem::Batch(it)) if !it.events.iter().any(may_unblock) => {}
                        Some(EventItem::Batch(_) | EventItem::Gap { .. }) => break,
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
const fn may_unblock(event: &Event) -> bool {
    matches!(event, Event::DeploymentEnded { .. } | Event::LockEnded { .. } | Event::OperationChanged { .. })
}
