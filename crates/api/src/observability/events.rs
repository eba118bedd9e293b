//! `GET /v2/events`: the server-sent event stream.
//!
//! Unlike in Marathon, each event from the log has its log position as its ID, and a client can resume with
//! `Last-Event-ID`. If events it missed are no longer available, a resuming client gets a `reset` event. Slow
//! subscribers are disconnected.

use crate::context::Api;
use crate::shared::metrics::Counted;
use crate::shared::told::{Frame, Position};
use crate::transport::error::Error;
use crate::transport::handlers::streamed;
use crate::transport::readers::Seated;
use crate::transport::request::Request;
use axum::response::Response;
use bytes::Bytes;
use control::{ControlPlane, EventItem, Freshness, Happened};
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
    let resume =
        request.headers.get("last-event-id").map(|it| Position::asked(it.to_str().unwrap_or_default())).transpose()?;
    let unheard_of = api.newest_before(resume).await;
    let resume = unheard_of.map(Position::behind).or(resume);
    let seated = api.readers.sit(request.address, request.connection.clone())?;
    let attached = api.notify(EventBody::EventStreamAttached { remote_address: request.peer.clone() });
    let mut reader = Reader {
        api: api.clone(),
        // An entry can hold several events, so request the last entry again.
        items: api.control.events(unheard_of.or(resume.map(|it| it.index.saturating_sub(1)))),
        notices: api.notices.subscribe(),
        ready: VecDeque::new(),
        wanted: request.query.all("event_type").map(str::to_owned).collect(),
        light: request.query.all("plan-format").any(|it| it == "light"),
        resume,
        heartbeat: tokio::time::interval(api.config.heartbeat),
        remote_address: request.peer.clone(),
        seated,
        last: resume.map_or(u64::MAX, |it| it.index),
        done: false,
        _counted: api.metrics.begin_reading(),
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
        reader.seated.waits();
        let frame = reader.next().await?;
        reader.seated.is_sent(reader.last);
        Some((Ok::<_, Infallible>(frame), reader))
    });
    Ok(streamed("text/event-stream;charset=UTF-8", frames))
}

/// One client's stream.
struct Reader {
    api: Api,
    items: BoxStream<'static, EventItem>,
    notices: broadcast::Receiver<Frame>,
    ready: VecDeque<Bytes>,
    wanted: Vec<String>,
    light: bool,
    resume: Option<Position>,
    heartbeat: tokio::time::Interval,
    remote_address: String,
    seated: Seated,
    /// The index of the last entry sent.
    last: u64,
    done: bool,
    _counted: Counted,
}

/// Notifies the other subscribers of the detachment.
impl Drop for Reader {
    fn drop(&mut self) {
        let remote_address = std::mem::take(&mut self.remote_address);
        self.api.notify(EventBody::EventStreamDetached { remote_address });
    }
}

impl Reader {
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
                () = self.seated.gone() => return None,
                notice = self.notices.recv() => match notice {
                    Ok(notice) => self.push(&notice),
                    // The oldest notices were dropped. Loop to deliver the rest immediately.
                    Err(RecvError::Lagged(_)) => {}
                    Err(RecvError::Closed) => return None,
                },
                item = self.items.next() => self.take(item?).await,
                _ = self.heartbeat.tick() => return Some(Bytes::from_static(HEARTBEAT)),
            }
        }
    }

    async fn take(&mut self, item: EventItem) {
        match item {
            EventItem::Happened(happened) => {
                self.last = happened.index;
                self.tell(&happened).await;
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

    async fn tell(&mut self, happened: &Happened) {
        let Ok(state) = self.api.control.view(Freshness::Local).await else {
            // The client reconnects and resumes from here.
            self.done = true;
            return;
        };
        let printed = self.api.told.entry(&state, happened, self.light);
        if self.wanted.is_empty() && self.resume.is_none_or(|it| it.index < happened.index) {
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
        if self.wanted.is_empty() || self.wanted.iter().any(|it| it == frame.name) {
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
        let id = Position::behind(through);
        self.ready.push_back(format!("event: reset\r\nid: {id}\r\ndata: {data}\r\n\r\n").into());
    }
}
