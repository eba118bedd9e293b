//! Serves log queries from servers.
//!
//! A thread reads the files in batches and blocks while the connection is full, so a slow client costs only one
//! sleeping thread.

use super::log_store::{LogStore, StoredLog};
use super::{Cursor, Filter, Gap, Item, Limits, Merge, Reader, exact};
use crate::capture::Captures;
use crate::docker::Docker;
use identity::Stream;
use link::causes::with_causes;
use link::{Error, Link};
use model::pattern::LogSearch;
use model::protocol::{AppLogSource, LogLines, LogPosition, LogQuery, LogResponse, LogSkipped, LogSource, LoggedLine};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant, SystemTime};
use tokio::sync::mpsc;
use tokio::time::timeout;

/// The send timeout. It is long because a client may pause.
const SEND_TIMEOUT: Duration = Duration::from_mins(5);
/// Maximum containers per query, since each holds files open. The most recently written are chosen.
const CONTAINERS_MAX: usize = 256;
/// The size of one batch.
const LIMITS: Limits = Limits { n_lines: 1_000, n_bytes: 256 << 10 };
/// The polling interval at the end of the files.
const POLL_EVERY: Duration = Duration::from_millis(100);
/// The interval between checks for new containers, and between keepalives.
const RESCAN_INTERVAL: Duration = Duration::from_secs(1);
/// A following reader skips ahead when it is more than this many bytes behind.
const BEHIND_MAX: u64 = 8 << 20;
/// The allowance for the delay between Docker timestamping a line and writing it, in nanoseconds.
const WRITE_DELAY_NS: u64 = 50_000_000;
/// A file's modification time can be this much earlier than its last line.
const MTIME_PRECISION: Duration = Duration::from_secs(2);

/// Streams the requested logs until they end or the server disconnects.
pub(crate) async fn serve_query(
    store: &LogStore,
    docker: &Docker,
    query: LogQuery,
    link: Link<Stream>,
) -> Result<(), Error> {
    store.refresh(docker).await;
    let (responses, mut inbox) = mpsc::channel(2);
    let (store, captures) = (store.clone(), docker.captures().clone());
    std::thread::Builder::new()
        .name("logs".to_owned())
        .spawn(move || stream_logs(&store, &captures, query, &responses))?;
    let (mut sender, mut receiver) = link.split();
    loop {
        let answer = tokio::select! {
            answer = inbox.recv() => answer,
            // The server sends nothing more, so any read result means that it disconnected.
            _ = receiver.receive_encoded() => return Ok(()),
        };
        let Some(answer) = answer else { return Ok(()) };
        timeout(SEND_TIMEOUT, sender.send(&answer)).await.map_err(|_| Error::TooSlow)??;
    }
}

/// Sends the requested logs until they end or the receiver is dropped.
fn stream_logs(log_store: &LogStore, captures: &Captures, query: LogQuery, responses: &mpsc::Sender<LogResponse>) {
    if exact::send_captured(captures, &query, |it| responses.blocking_send(LogResponse::Lines(it)).map_err(drop))
        .is_err()
    {
        return;
    }
    let search = match query.pattern.as_deref().map(LogSearch::new).transpose() {
        Ok(it) => it,
        Err(error) => return drop(responses.blocking_send(LogResponse::Failed { reason: error.to_string() })),
    };
    let filter = Filter {
        since_ns: query.since_ns,
        until_ns: query.until_ns,
        stream: query.stream,
        search,
        is_inverted: query.invert,
    };
    let mut telling = LogStreamer {
        log_store,
        captures,
        filter,
        merge: Merge::default(),
        apps: BTreeMap::new(),
        finished: BTreeSet::new(),
        skipped: Vec::new(),
        is_first: true,
        query,
    };
    // The only error is a disconnected client.
    let _ = telling.run(responses);
}

struct LogStreamer<'a> {
    log_store: &'a LogStore,
    captures: &'a Captures,
    query: LogQuery,
    filter: Filter,
    merge: Merge<LogSource>,
    /// The logs that were opened.
    apps: BTreeMap<LogSource, AppLogSource>,
    /// The logs that will get no more lines.
    finished: BTreeSet<LogSource>,
    skipped: Vec<LogSkipped>,
    is_first: bool,
}

/// The client disconnected.
struct Disconnected;

impl LogStreamer<'_> {
    fn run(&mut self, responses: &mpsc::Sender<LogResponse>) -> Result<(), Disconnected> {
        self.rescan();
        let (mut looked, mut reported) = (Instant::now(), Instant::now());
        loop {
            let now_ns = now_ns();
            let merged = self.merge.poll(LIMITS);
            let is_more = merged.is_more;
            self.skipped.extend(merged.failed.into_iter().map(|(source, error)| LogSkipped {
                source,
                lines: None,
                reason: with_causes(&error),
            }));
            let caught_up = self.is_first && !is_more;
            let mut lines = self.lines(merged.items);
            lines.until_ns = match lines.lines.last() {
                Some(last) if is_more => last.time_ns,
                _ => now_ns.saturating_sub(WRITE_DELAY_NS),
            };
            lines.caught_up = caught_up;
            if caught_up {
                self.is_first = false;
                lines.places = self.merge.cursors().into_iter().map(|(key, it)| (key, it.into())).collect();
            }
            if !lines.lines.is_empty()
                || !lines.skipped.is_empty()
                || caught_up
                || reported.elapsed() >= RESCAN_INTERVAL
            {
                reported = Instant::now();
                responses.blocking_send(LogResponse::Lines(lines)).map_err(|_| Disconnected)?;
            }
            if is_more {
                continue;
            }
            if !self.query.follow {
                return responses.blocking_send(LogResponse::End).map_err(|_| Disconnected);
            }
            if responses.is_closed() {
                return Err(Disconnected);
            }
            std::thread::sleep(POLL_EVERY);
            if looked.elapsed() >= RESCAN_INTERVAL {
                looked = Instant::now();
                self.rescan();
            }
        }
    }

    /// Opens newly matching logs and marks those that have ended.
    fn rescan(&mut self) {
        let mut found = self.log_store.find(&self.query);
        let needs_log = |source: &LogSource| !exact::replaces_log(self.captures, &self.query, source);
        found.retain(|it| needs_log(&it.source));
        if let Some(since_ns) = self.query.since_ns.filter(|_| !self.query.follow) {
            // The logs of a job's many earlier runs would make the resume position too long to send.
            let since = SystemTime::UNIX_EPOCH + Duration::from_nanos(since_ns);
            found.retain(|it| modified(it).is_none_or(|at| at + MTIME_PRECISION >= since));
        }
        if self.is_first {
            for source in self.log_store.without_file(&self.query).into_iter().filter(needs_log) {
                let reason = "its log driver writes no file: try `docker logs` on its node".to_owned();
                self.skipped.push(LogSkipped { source, lines: None, reason });
            }
            found.sort_by_cached_key(|it| std::cmp::Reverse(modified(it)));
            for it in found.drain(CONTAINERS_MAX.min(found.len())..) {
                let reason = format!(
                    "only the {CONTAINERS_MAX} most recently active containers are read at once: specify an \
                         instance"
                );
                self.skipped.push(LogSkipped { source: it.source, lines: None, reason });
            }
        }
        for it in found {
            if it.is_retained && self.apps.contains_key(&it.source) && self.finished.insert(it.source.clone()) {
                self.merge.finish(&it.source);
            }
            if self.apps.contains_key(&it.source) || self.apps.len() >= CONTAINERS_MAX {
                continue;
            }
            let from = AppLogSource { app: it.app.clone(), source: it.source.clone() };
            self.apps.insert(it.source.clone(), from);
            match self.open(&it) {
                Ok(reader) => self.merge.add(it.source, reader),
                Err(error) => {
                    let reason = with_causes(&error);
                    self.skipped.push(LogSkipped { source: it.source, lines: None, reason });
                }
            }
        }
    }

    fn open(&mut self, it: &StoredLog) -> Result<Reader, super::Error> {
        let mut reader = Reader::open(&it.path, self.filter.clone())?;
        if it.is_retained || !self.query.follow {
            reader.finish();
            self.finished.insert(it.source.clone());
        }
        if self.query.follow {
            reader.jump_if_behind(BEHIND_MAX);
        }
        if let Some(place) = self.query.after.get(&it.source) {
            reader.seek((*place).into())?;
        } else if let Some(tail) = self.query.tail.filter(|_| self.is_first) {
            reader.tail(tail)?;
        }
        Ok(reader)
    }

    fn lines(&mut self, items: Vec<(LogSource, Item)>) -> LogLines {
        let mut res = LogLines { skipped: std::mem::take(&mut self.skipped), ..LogLines::default() };
        let mut numbers: BTreeMap<LogSource, u32> = BTreeMap::new();
        for (source, item) in items {
            match item {
                Item::Gap(Gap { lines, .. }) => {
                    let reason = "they were written faster than they could be read, or were deleted".to_owned();
                    res.skipped.push(LogSkipped { source, lines, reason });
                }
                Item::Line(line) => {
                    let from = *numbers.entry(source.clone()).or_insert_with(|| {
                        res.sources.extend(self.apps.get(&source).cloned());
                        res.sources.len().saturating_sub(1) as u32
                    });
                    let place = line.next.into();
                    res.lines.push(LoggedLine {
                        from,
                        time_ns: line.time_ns,
                        stream: line.stream,
                        text: line.text,
                        place,
                        data: None,
                        last: false,
                    });
                }
            }
        }
        res
    }
}

impl From<Cursor> for LogPosition {
    fn from(it: Cursor) -> Self {
        Self { first_entry_ns: it.first_entry_ns, inode: it.inode, offset: it.offset, delivered: it.delivered }
    }
}

impl From<LogPosition> for Cursor {
    fn from(it: LogPosition) -> Self {
        Self { first_entry_ns: it.first_entry_ns, inode: it.inode, offset: it.offset, delivered: it.delivered }
    }
}

fn modified(found: &StoredLog) -> Option<SystemTime> {
    std::fs::metadata(&found.path).and_then(|it| it.modified()).ok()
}

fn now_ns() -> u64 {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_nanos()).unwrap_or(u64::MAX)
}
