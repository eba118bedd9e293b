//! Serves captured output in response to a log query with `exact` set.

use super::log_store::{selects_app, selects_container};
use crate::capture::{Capture, Captures, Read};
use model::Stream;
use model::protocol::{AppLogSource, LogLines, LogPosition, LogQuery, LogSkipped, LogSource, LoggedLine};

/// The `inode` of a position in a capture, which distinguishes it from a position in a log file.
const CAPTURE: u64 = u64::MAX;

/// Returns whether the query gets this container's output from a capture, so that its log file must be skipped.
pub(super) fn replaces_log(captures: &Captures, query: &LogQuery, source: &LogSource) -> bool {
    query.exact
        && match query.after.get(source) {
            Some(place) => place.inode == CAPTURE,
            None => captures.get(source.instance).is_some_and(|it| is_requested(&it, query)),
        }
}

/// Sends the captured output that follows the query's positions. Stops when `send` fails.
pub(super) fn send_captured<E>(
    captures: &Captures,
    query: &LogQuery,
    mut send: impl FnMut(LogLines) -> Result<(), E>,
) -> Result<(), E> {
    for capture in captures.all() {
        let source = source_of(&capture);
        let after = query.after.get(&source);
        if !is_requested(&capture, query) || !replaces_log(captures, query, &source) || after.is_some_and(is_end) {
            continue;
        }
        let mut offset = after.map_or(0, |it| it.offset);
        // An empty first chunk tells the client that there is a capture to wait for.
        let mut lines = Vec::from_iter(after.is_none().then(|| chunk(&capture, Stream::Stdout, Vec::new(), 0, false)));
        loop {
            let Read { chunks, end } = capture.read(offset);
            let is_drained = chunks.is_empty();
            for (stream, bytes, next) in chunks {
                lines.push(chunk(&capture, stream, bytes, next, false));
                offset = next;
            }
            lines.extend(end.is_some().then(|| chunk(&capture, Stream::Stdout, Vec::new(), offset, true)));
            if !lines.is_empty() {
                let reason = end.and_then(Result::err).map(|error| error.to_string());
                let skipped = reason.map(|reason| LogSkipped { source: source.clone(), lines: None, reason });
                send(LogLines {
                    sources: vec![AppLogSource { app: capture.app.clone(), source: source.clone() }],
                    lines: std::mem::take(&mut lines),
                    skipped: skipped.into_iter().collect(),
                    ..LogLines::default()
                })?;
            }
            if is_drained {
                break;
            }
        }
    }
    Ok(())
}

fn is_requested(capture: &Capture, query: &LogQuery) -> bool {
    // Versions are in cluster time, like the start of a deployment, so the node's clock does not matter.
    selects_app(query, &capture.app)
        && selects_container(query, &source_of(capture))
        && query.since_ns.is_none_or(|it| time_ns(capture) >= it)
}

fn source_of(capture: &Capture) -> LogSource {
    LogSource { instance: capture.instance, container: String::new() }
}

const fn time_ns(capture: &Capture) -> u64 {
    capture.version.0.saturating_mul(1_000_000)
}

const fn is_end(place: &LogPosition) -> bool {
    place.delivered > 0
}

fn chunk(capture: &Capture, stream: Stream, bytes: Vec<u8>, offset: u64, last: bool) -> LoggedLine {
    let place = LogPosition { first_entry_ns: 0, inode: CAPTURE, offset, delivered: last.into() };
    LoggedLine { from: 0, time_ns: time_ns(capture), stream, text: String::new(), place, data: Some(bytes), last }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::capture::tests::capture;
    use model::AppId;
    use std::sync::Arc;

    fn query() -> LogQuery {
        LogQuery { apps: vec![AppId::parse("/job").unwrap()], exact: true, ..LogQuery::default() }
    }

    /// Reads as a client does, and moves the query's positions on. Returns the chunks, `end` for the last, and errors.
    fn poll(captures: &Captures, query: &mut LogQuery) -> Vec<String> {
        let mut seen = Vec::new();
        let sent = send_captured(captures, &query.clone(), |batch| {
            for it in batch.lines {
                query.after.insert(batch.sources[0].source.clone(), it.place);
                seen.push(if it.last { "end".to_owned() } else { String::from_utf8(it.data.unwrap()).unwrap() });
            }
            seen.extend(batch.skipped.into_iter().map(|it| it.reason));
            Ok::<(), ()>(())
        });
        assert_eq!(sent, Ok(()));
        seen
    }

    #[test]
    fn each_chunk_and_the_end_are_sent_once() {
        let (captures, capture, mut query) = (Captures::default(), Arc::new(capture(1)), query());
        captures.insert(Arc::clone(&capture));
        assert_eq!(poll(&captures, &mut query), [""]);
        capture.append(&[(Stream::Stdout, "a\t"), (Stream::Stdout, "b"), (Stream::Stderr, "c")]).unwrap();
        assert_eq!(poll(&captures, &mut query), ["a\tb", "c"]);
        assert_eq!(poll(&captures, &mut query), [""; 0]);
        capture.finish(Err(crate::capture::OutputError::Write { cause: "the disk is full".to_owned() }));
        assert_eq!(poll(&captures, &mut query), ["end", "cannot store the output: the disk is full"]);
        assert_eq!(poll(&captures, &mut query), [""; 0]);

        captures.remove(capture.instance);
        assert!(replaces_log(&captures, &query, &source_of(&capture)), "the log would repeat the output");
    }

    #[test]
    fn other_apps_earlier_runs_and_line_queries_get_no_capture() {
        let (captures, capture) = (Captures::default(), Arc::new(capture(1)));
        captures.insert(Arc::clone(&capture));
        for mut query in [
            LogQuery { apps: vec![AppId::parse("/other").unwrap()], ..query() },
            LogQuery { since_ns: Some(1_001_000_000), ..query() },
            LogQuery { exact: false, ..query() },
            LogQuery { after: [(source_of(&capture), LogPosition::default())].into(), ..query() },
        ] {
            assert!(!replaces_log(&captures, &query, &source_of(&capture)));
            assert_eq!(poll(&captures, &mut query), [""; 0]);
        }
    }
}
