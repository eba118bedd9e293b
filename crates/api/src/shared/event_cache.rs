//! Caches rendered Marathon events, so that each is serialized once for all subscribers.
//!
//! Some event fields come from the state, such as a node's address or an app's previous health checks. The first
//! subscriber to reach a log entry renders it from the current state, and the others receive the same bytes.

use crate::transport::error::Error;
use bytes::Bytes;
use cluster::{State, Timestamp};
use control::EventBatch;
use std::collections::BTreeMap;
use std::fmt;
use std::io::Write;
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};
use wire::time;
use wire::v2::{Event, EventBody};

/// Cache size, which serves subscribers that lag slightly.
const CACHE_BYTES_MAX: usize = 16 << 20;

/// An event's position: the log index, the event in that entry, and the Marathon event derived from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Position {
    pub(crate) index: u64,
    pub(crate) event: u32,
    pub(crate) part: u32,
}

impl Position {
    /// Returns the position after all events of a log entry.
    pub(crate) const fn after(index: u64) -> Self {
        Self { index, event: u32::MAX, part: u32::MAX }
    }

    /// Parses the [`Display`](fmt::Display) format.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut parts = text.splitn(3, '-');
        let index = parts.next()?.parse().ok()?;
        let mut number = || parts.next()?.parse().ok();
        Some(Self { index, event: number()?, part: number()? })
    }

    /// Parses a client's `Last-Event-ID`.
    pub(crate) fn from_last_event_id(text: &str) -> Result<Self, Error> {
        Self::parse(text).ok_or_else(|| {
            let text = text.escape_debug();
            Error::Bad(format!("Last-Event-ID must be an event ID from this stream, such as 42-0-1, got '{text}'"))
        })
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}", self.index, self.event, self.part)
    }
}

/// A rendered event. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Frame {
    pub(crate) name: &'static str,
    /// `None` for an event that is not from the log.
    pub(crate) position: Option<Position>,
    /// The complete server-sent event.
    pub(crate) text: Bytes,
    /// The JSON payload.
    pub(crate) data: Bytes,
}

impl Frame {
    /// Renders an event that is not from the log. Logs an error and returns `None` if serialization fails.
    pub(crate) fn new(at: Timestamp, body: EventBody) -> Option<Self> {
        let mut page = FrameBuffer::default();
        page.write(at, body, None);
        page.finish().1.pop()
    }
}

/// The rendered events of one log entry.
#[derive(Debug)]
pub(crate) struct RenderedEntry {
    /// All frames, concatenated.
    pub(crate) text: Bytes,
    pub(crate) frames: Vec<Frame>,
}

/// Recently rendered log entries. Clones share the cache.
#[derive(Clone, Debug, Default)]
pub(crate) struct EventCache(Arc<Mutex<EventCacheInner>>);

#[derive(Debug, Default)]
struct EventCacheInner {
    /// Keyed by log index and whether plans use the light format.
    entries: BTreeMap<(u64, bool), Arc<RenderedEntry>>,
    n_bytes: usize,
}

impl EventCache {
    /// Returns the rendered events of a log entry. `state` must include the entry. `light` omits the placeholder groups
    /// from plans.
    pub(crate) fn entry(&self, state: &State, batch: &EventBatch, light: bool) -> Arc<RenderedEntry> {
        // Hold the lock while rendering, so that each entry is rendered once.
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (batch.index, light);
        if let Some(printed) = kept.entries.get(&key) {
            return Arc::clone(printed);
        }
        let printed = Arc::new(render(state, batch, light));
        kept.n_bytes += printed.text.len();
        kept.entries.insert(key, Arc::clone(&printed));
        while kept.n_bytes > CACHE_BYTES_MAX
            && let Some((_, oldest)) = kept.entries.pop_first()
        {
            kept.n_bytes -= oldest.text.len();
        }
        printed
    }
}

fn render(state: &State, batch: &EventBatch, light: bool) -> RenderedEntry {
    let mut page = FrameBuffer::default();
    for (n, event) in (0..).zip(&batch.events) {
        let bodies = render::events(state, &batch.principal, event, light);
        for (part, body) in (0..).zip(bodies) {
            page.write(batch.time, body, Some(Position { index: batch.index, event: n, part }));
        }
    }
    let (text, frames) = page.finish();
    RenderedEntry { text, frames }
}

/// A buffer of consecutive frames.
#[derive(Default)]
struct FrameBuffer {
    text: Vec<u8>,
    frames: Vec<FrameSpan>,
}

/// A frame's location in the buffer.
struct FrameSpan {
    name: &'static str,
    position: Option<Position>,
    text: Range<usize>,
    data: Range<usize>,
}

impl FrameBuffer {
    /// Appends a frame. If serialization fails, which it should not, logs an error and skips the frame.
    fn write(&mut self, at: Timestamp, body: EventBody, position: Option<Position>) {
        let (name, start) = (body.name(), self.text.len());
        match self.try_write(&Event { timestamp: time::print(at), body }, position) {
            Ok(data) => self.frames.push(FrameSpan { name, position, text: start..self.text.len(), data }),
            Err(error) => {
                tracing::error!(%error, name, "cannot serialize event");
                self.text.truncate(start);
            }
        }
    }

    /// Returns the range of the JSON payload.
    fn try_write(&mut self, event: &Event, position: Option<Position>) -> std::io::Result<Range<usize>> {
        write!(self.text, "event: {}\r\n", event.body.name())?;
        if let Some(position) = position {
            write!(self.text, "id: {position}\r\n")?;
        }
        self.text.extend_from_slice(b"data: ");
        let start = self.text.len();
        serde_json::to_writer(&mut self.text, event)?;
        let data = start..self.text.len();
        self.text.extend_from_slice(b"\r\n\r\n");
        Ok(data)
    }

    fn finish(self) -> (Bytes, Vec<Frame>) {
        let all = Bytes::from(self.text);
        let frames = self.frames.into_iter().map(|it| Frame {
            name: it.name,
            position: it.position,
            text: all.slice(it.text),
            data: all.slice(it.data),
        });
        (all.clone(), frames.collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_round_trip() {
        for position in [Position { index: 42, event: 0, part: 7 }, Position::after(u64::MAX)] {
            assert_eq!(Position::parse(&position.to_string()), Some(position));
        }
        for text in ["", "x", "../", "1", "1-2", "-1-0-0", "1-2-3-4", "99999999999999999999-0-0", "1-2-", "1 -2-3"] {
            assert_eq!(Position::parse(text), None, "{text:?}");
        }
    }
}
