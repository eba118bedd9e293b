//! A parser for server-sent events.

/// A server-sent event.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Event {
    /// The event type.
    pub(crate) name: String,
    /// The last event ID in the stream so far.
    pub(crate) id: Option<String>,
    pub(crate) data: String,
}

/// An incremental parser that buffers incomplete events.
#[derive(Debug, Default)]
pub(crate) struct SseParser {
    bytes: Vec<u8>,
    event: Event,
}

impl SseParser {
    /// Consumes bytes and returns the events that they complete.
    pub(crate) fn feed(&mut self, bytes: &[u8]) -> Vec<Event> {
        self.bytes.extend_from_slice(bytes);
        let mut events = Vec::new();
        if !bytes.contains(&b'\n') {
            return events;
        }
        while let Some(end) = self.bytes.iter().position(|it| *it == b'\n') {
            let line: Vec<u8> = self.bytes.drain(..=end).collect();
            let line = String::from_utf8_lossy(&line);
            events.extend(self.line(line.trim_end_matches(['\r', '\n'])));
        }
        events
    }

    /// Parses one line. An empty line ends an event, and a leading colon marks a comment.
    fn line(&mut self, line: &str) -> Option<Event> {
        if line.is_empty() {
            let next = Event { id: self.event.id.clone(), ..Event::default() };
            return Some(std::mem::replace(&mut self.event, next)).filter(|it| !it.data.is_empty());
        }
        let (field, value) = line.split_once(':').unwrap_or((line, ""));
        let value = value.strip_prefix(' ').unwrap_or(value);
        match field {
            "event" => value.clone_into(&mut self.event.name),
            "id" => self.event.id = Some(value.to_owned()),
            "data" => {
                if !self.event.data.is_empty() {
                    self.event.data.push('\n');
                }
                self.event.data.push_str(value);
            }
            _ => {}
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_events_across_chunk_boundaries() {
        let text =
            "\r\n: hello\r\nevent: a\r\nid: 1-0\r\ndata: {\"x\":\r\ndata: 1}\r\n\r\n\r\nevent: b\ndata:é\n\nevent: c\n";
        let event =
            |name: &str, data: &str| Event { name: name.to_owned(), id: Some("1-0".to_owned()), data: data.to_owned() };
        for step in 1..text.len() {
            let mut reader = SseParser::default();
            let events: Vec<_> = text.as_bytes().chunks(step).flat_map(|it| reader.feed(it)).collect();
            assert_eq!(events, [event("a", "{\"x\":\n1}"), event("b", "é")], "in chunks of {step}");
        }
    }
}
