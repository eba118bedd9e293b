//! `GET /v2/events`: the server-sent event stream.
//!
//! Unlike in Marathon, each event from the log has its log position as its ID, and a client can resume with
//! `Last-Event-ID`. If events it missed are no longer available, a resuming client gets a `reset` event. Slow
//! subscribers are disconnected.

use crate::context::Api;
use crate::shared::event_cache::{Frame, Position};
use crate::shared::metrics::GaugeGuard;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::response::streamed;
use crate::transport::subscribers::Subscription;
use axum::response::Response;
use bytes::Bytes;
use control::{EventBatch, EventItem, Freshness};
use futures::stream::{self, BoxStream, StreamExt};
use std::collections::VecDeque;
use std::convert::Infallible;
use tokio::sync::broadcast::{self, error::RecvError};
use wire::time;
use wire::v2::EventBody;

/// An empty line, which clients ignore but which keeps the connection alive.
const HEARTBEAT: &[u8] = b"\r\n";

/// Opens an event stream.
pub(crate) async fn stream(api: &Api, request: &Request) -> Result<Response, Error> {
    if !request.accepts("text/event-stream") {
        return Err(Error::NotAcceptable);
    }
    let resume = request
        .headers
        .get("last-event-id")
        .map(|it| Position::from_last_event_id(it.to_str().unwrap_or_default()))
        .transpose()?;
    let unheard_of = api.latest_index_if_ahead(resume).await;
    let resume = unheard_of.map(Position::after).or(resume);
    let slot = api.readers.subscribe(request.address, request.connection.clone())?;
    let attached = api.notify(EventBody::EventStreamAttached { remote_address: request.peer.clone() });
    let mut reader = Subscriber {
        api: api.clone(),
        // An entry can hold several events, so request the last entry again.
        items: api.control.events(unheard_of.or(resume.map(|it| it.index.saturating_sub(1)))),
        notices: api.notices.subscribe(),
        ready: VecDeque::new(),
        event_types: request.query.all("event_type").map(str::to_owned).collect(),
        light: request.query.all("plan-format").any(|it| it == "light"),
        resume,
        heartbeat: tokio::time::interval(api.config.heartbeat),
        remote_address: request.peer.clone(),
        slot,
        last: resume.map_or(u64::MAX, |it| it.index),
        done: false,
        _counted: api.metrics.track_subscriber(),
    };
    reader.heartbeat.reset();
    // A subscriber's first event is its own attachment.
    if let Some(attached) = attached {
        reader.push(&attached);
    }
    if let Some(through) = unheard_of {
        reader.push_reset(through);
    }

    let frames = stream::unfold(reader, |mut reader| async move {
        reader.slot.mark_caught_up();
        let frame = reader.next().await?;
        reader.slot.mark_sent(reader.last);
        Some((Ok::<_, Infallible>(frame), reader))
    });
    Ok(streamed("text/event-stream;charset=UTF-8", frames))
}

/// One client's stream.
struct Subscriber {
    api: Api,
    items: BoxStream<'static, EventItem>,
    notices: broadcast::Receiver<Frame>,
    ready: VecDeque<Bytes>,
    event_types: Vec<String>,
    light: bool,
    resume: Option<Position>,
    heartbeat: tokio::time::Interval,
    remote_address: String,
    slot: Subscription,
    /// The index of the last entry sent.
    last: u64,
    done: bool,
    _counted: GaugeGuard,
}

/// Notifies the other subscribers of the detachment.
impl Drop for Subscriber {
    fn drop(&mut self) {
        let remote_address = std::mem::take(&mut self.remote_address);
        self.api.notify(EventBody::EventStreamDetached { remote_address });
    }
}

impl Subscriber {
    /// Returns the next bytes to send, or `None` at the end.
    async fn next(&mut self) -> Option<Bytes> {
        loop {
            if let Some(text) = self.ready.pop_front() {
                return Some(text);
            }
            if self.done {
                return None;
            }
            tokio::select! {
                () = self.api.shutdown.cancelled() => return None,
                () = self.slot.evicted() => return None,
                notice = self.notices.recv() => match notice {
                    Ok(notice) => self.push(&notice),
                    // The oldest notices were dropped. Loop to deliver the rest immediately.
                    Err(RecvError::Lagged(_)) => {}
                    Err(RecvError::Closed) => return None,
                },
                item = self.items.next() => self.on_item(item?).await,
                _ = self.heartbeat.tick() => return Some(Bytes::from_static(HEARTBEAT)),
            }
        }
    }

    async fn on_item(&mut self, item: EventItem) {
        match item {
            EventItem::Batch(batch) => {
                self.last = batch.index;
                self.push_batch(&batch).await;
            }
            EventItem::Gap { through } => self.push_reset(through),
            EventItem::Lagged => {
                self.ready.push_back(Bytes::from_static(
                    b": too slow, events were dropped; reconnect with Last-Event-ID\r\n\r\n",
                ));
                self.done = true;
            }
        }
    }

    async fn push_batch(&mut self, batch: &EventBatch) {
        let Ok(state) = self.api.control.view(Freshness::Local).await else {
            // The client reconnects and resumes from here.
            self.done = true;
            return;
        };
        let printed = self.api.rendered.entry(&state, batch, self.light);
        if self.event_types.is_empty() && self.resume.is_none_or(|it| it.index < batch.index) {
            // Without a filter, send the shared rendering of the whole entry.
            self.ready.extend((!printed.text.is_empty()).then(|| printed.text.clone()));
            return;
        }
        let resume = self.resume;
        for frame in printed.frames.iter().filter(|it| it.position > resume) {
            self.push(frame);
        }
    }

    fn push(&mut self, frame: &Frame) {
        if self.event_types.is_empty() || self.event_types.iter().any(|it| it == frame.name) {
            self.ready.push_back(frame.text.clone());
        }
    }

    /// Notifies a resuming client that some events are no longer available.
    fn push_reset(&mut self, through: u64) {
        let data = serde_json::json!({
            "eventType": "reset",
            "timestamp": time::print(self.api.control.now()),
            "message": "some events are no longer available: reload any state that you cache",
            "missingThrough": through,
        });
        let id = Position::after(through);
        self.ready.push_back(format!("event: reset\r\nid: {id}\r\ndata: {data}\r\n\r\n").into());
    }
}
