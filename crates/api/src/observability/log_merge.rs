//! Merges container logs from all nodes into one stream, ordered by time.
//!
//! Each agent merges its own containers. A line is emitted once every node has reported that it has no earlier one. In
//! follow mode, no line waits longer than [`REORDER_WINDOW`], so an unresponsive node cannot block the stream. A broken stream
//! resumes after the last emitted line, and newly connected nodes are added.

use crate::scoped::Scoped;
use cluster::NodeId;
use futures::StreamExt;
use futures::stream::BoxStream;
use model::protocol::{AppLogSource, LogLines, LogPosition, LogQuery, LogResponse, LogSkipped, LogSource, LoggedLine};
use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;
use tokio::time::Instant;

/// How long a line waits for earlier lines from other nodes.
const REORDER_WINDOW: Duration = Duration::from_millis(500);
/// How long to wait for the tail from all nodes.
const TAIL_TIMEOUT: Duration = Duration::from_secs(4);
/// Interval between checks for nodes to query.
const NODE_SCAN_INTERVAL: Duration = Duration::from_secs(1);
/// Target size of one batch.
const BATCH_BYTES: usize = 256 << 10;
/// Reading from a node pauses when this many bytes are buffered.
const BUFFER_BYTES_MAX: usize = 256 << 10;
/// Maximum total size of the tail across nodes.
const TAIL_BYTES_MAX: usize = 16 << 20;
/// Memory overhead per line.
const LINE_OVERHEAD_BYTES: usize = 128;

/// A log line and its source.
#[derive(Clone, Debug)]
pub(crate) struct Line {
    pub(crate) node: NodeId,
    pub(crate) from: Arc<AppLogSource>,
    pub(crate) entry: LoggedLine,
}

/// The next batch for the client.
#[derive(Clone, Debug, Default)]
pub(crate) struct LogBatch {
    pub(crate) lines: Vec<Line>,
    /// Gaps in the logs.
    pub(crate) skipped: Vec<LogSkipped>,
    /// Nodes whose streams failed, with the reason.
    pub(crate) failed: Vec<(NodeId, String)>,
    /// The backlog has been sent. Later lines are live.
    pub(crate) caught_up: bool,
}

/// The read position in each container's log, from which a client can resume.
pub(crate) type LogCursors = BTreeMap<LogSource, LogPosition>;

/// The merged log stream.
pub(crate) struct MergedLogs {
    control: Scoped,
    query: LogQuery,
    nodes: BTreeMap<NodeId, NodeLogStream>,
    cursors: LogCursors,
    next: LogBatch,
    started_at: Instant,
    scanned_at: Instant,
    has_caught_up: bool,
    /// Candidate lines for the tail, until all nodes have sent theirs.
    tail: Option<Vec<Line>>,
    /// Tail lines dropped because of the size limit.
    dropped: Option<LogSkipped>,
}

/// The log stream of one node.
#[derive(Default)]
struct NodeLogStream {
    /// The agent's responses. `None` once the stream has ended.
    responses: Option<BoxStream<'static, LogResponse>>,
    /// Lines not yet emitted.
    lines: VecDeque<Line>,
    /// Total size of `lines`.
    bytes: usize,
    /// The read positions after `lines` are emitted.
    cursors: LogCursors,
    /// Later lines from this node have at least this timestamp.
    until_ns: u64,
    caught_up: bool,
    failed: Option<String>,
    /// When the first buffered line started waiting.
    waiting_since: Option<Instant>,
}

impl Line {
    fn bytes(&self) -> usize {
        self.entry.text.len() + self.entry.data.as_ref().map_or(0, Vec::len) + LINE_OVERHEAD_BYTES
    }
}

impl LogBatch {
    fn is_empty(&self) -> bool {
        self.lines.is_empty() && self.skipped.is_empty() && self.failed.is_empty() && !self.caught_up
    }
}

impl MergedLogs {
    /// Queries all connected nodes.
    pub(crate) fn new(control: Scoped, query: LogQuery) -> Self {
        let now = Instant::now();
        let tail = (query.tail.is_some() && query.after.is_empty()).then(Vec::new);
        let mut res = Self {
            cursors: query.after.clone(),
            control,
            query,
            nodes: BTreeMap::new(),
            next: LogBatch::default(),
            started_at: now,
            scanned_at: now,
            has_caught_up: false,
            tail,
            dropped: None,
        };
        res.open_streams();
        res
    }

    /// Returns the positions after the lines emitted so far.
    pub(crate) const fn cursors(&self) -> &LogCursors {
        &self.cursors
    }

    /// Returns the next batch, or `None` at the end.
    pub(crate) async fn next(&mut self) -> Option<LogBatch> {
        loop {
            if self.query.follow && self.scanned_at.elapsed() >= NODE_SCAN_INTERVAL {
                if !self.control.leadership().leading {
                    // The client reconnects and is routed to the new leader.
                    return None;
                }
                self.open_streams();
            }
            let reported = self.take();
            if !reported.is_empty() {
                return Some(reported);
            }
            if !self.query.follow && self.nodes.values().all(|it| it.responses.is_none()) {
                return None;
            }
            let waits = self.tail.is_some() || self.nodes.values().any(|it| !it.lines.is_empty());
            let timeout = if waits { REORDER_WINDOW / 10 } else { NODE_SCAN_INTERVAL };
            tokio::select! {
                (node, response) = said(&mut self.nodes) => self.handle_response(&node, response),
                () = tokio::time::sleep(timeout) => {}
            }
        }
    }

    /// Opens a stream to each connected node that has none.
    fn open_streams(&mut self) {
        self.scanned_at = Instant::now();
        for id in self.control.answering() {
            let node = self.nodes.entry(id.clone()).or_default();
            if node.responses.is_some() {
                continue;
            }
            let is_first = self.started_at.elapsed() < NODE_SCAN_INTERVAL;
            let tail = self.query.tail.filter(|_| is_first);
            let query = LogQuery { after: self.cursors.clone(), tail, ..self.query.clone() };
            // Buffered lines are dropped and read again.
            *node = NodeLogStream {
                responses: Some(self.control.logs(&id, query)),
                failed: node.failed.take(),
                ..NodeLogStream::default()
            };
        }
    }

    fn handle_response(&mut self, id: &NodeId, response: Option<LogResponse>) {
        let Some(node) = self.nodes.get_mut(id) else { return };
        match response {
            Some(LogResponse::Lines(lines)) => {
                node.failed = None;
                node.caught_up |= lines.caught_up;
                node.until_ns = node.until_ns.max(lines.until_ns);
                let LogLines { sources, lines, places, skipped, .. } = lines;
                let sources: Vec<_> = sources.into_iter().map(Arc::new).collect();
                for entry in lines {
                    let Some(from) = sources.get(entry.from as usize).map(Arc::clone) else { continue };
                    let line = Line { node: id.clone(), from, entry };
                    node.bytes += line.bytes();
                    node.lines.push_back(line);
                }
                node.cursors.extend(places);
                self.next.skipped.extend(skipped);
            }
            Some(LogResponse::Failed { reason }) => {
                // Report a failure once, not on every retry.
                if node.failed.as_ref() != Some(&reason) {
                    self.next.failed.push((id.clone(), reason.clone()));
                    node.failed = Some(reason);
                }
            }
            Some(LogResponse::End) => {}
            None => {
                node.responses = None;
                node.caught_up = true;
                if self.query.follow {
                    (node.bytes, node.waiting_since) = (0, None);
                    node.lines.clear();
                }
            }
        }
        if !node.lines.is_empty() && node.waiting_since.is_none() {
            node.waiting_since = Some(Instant::now());
        }
        if let (Some(last), Some(tail)) = (&mut self.tail, self.query.tail) {
            last.extend(node.lines.drain(..));
            (node.bytes, node.waiting_since) = (0, None);
            let tail = usize::try_from(tail).unwrap_or(usize::MAX);
            let bytes: usize = last.iter().map(Line::bytes).sum();
            if last.len() > tail.saturating_mul(2) || bytes > TAIL_BYTES_MAX {
                truncate_to_tail(last, tail, &mut self.dropped);
            }
        }
    }

    /// Takes the lines that are ready to emit.
    fn take(&mut self) -> LogBatch {
        let mut reported = std::mem::take(&mut self.next);
        let has_caught_up = self.nodes.values().all(|it| it.caught_up) || self.started_at.elapsed() >= TAIL_TIMEOUT;
        if let Some(last) = self.tail.take_if(|_| has_caught_up) {
            reported.lines = last;
            let tail = usize::try_from(self.query.tail.unwrap_or(0)).unwrap_or(usize::MAX);
            truncate_to_tail(&mut reported.lines, tail, &mut self.dropped);
            reported.skipped.extend(self.dropped.take());
        }
        let mut bytes = 0;
        while self.tail.is_none() && bytes < BATCH_BYTES {
            let Some(line) = self.take_line() else { break };
            bytes += line.bytes();
            reported.lines.push(line);
        }
        if self.query.follow && has_caught_up && self.nodes.values().all(|it| it.lines.is_empty()) {
            reported.caught_up = !std::mem::replace(&mut self.has_caught_up, true);
        }
        for it in &reported.lines {
            self.cursors.insert(it.from.source.clone(), it.entry.place);
        }
        if self.tail.is_none() {
            for node in self.nodes.values_mut().filter(|it| it.lines.is_empty()) {
                self.cursors.append(&mut node.cursors);
            }
        }
        reported
    }

    /// Takes the earliest line if no earlier one can arrive or it has waited long enough.
    fn take_line(&mut self) -> Option<Line> {
        let first = |it: &NodeLogStream| it.lines.front().map(|it| it.entry.time_ns);
        let (earliest, id) = self.nodes.iter().filter_map(|(id, it)| Some((first(it)?, id))).min()?;
        let id = id.clone();
        let may_come = |it: &NodeLogStream| it.responses.is_some() && it.lines.is_empty() && it.until_ns < earliest;
        let waits = self.nodes.values().any(may_come);
        let node = self.nodes.get_mut(&id)?;
        let is_due = self.query.follow && node.waiting_since.is_some_and(|it| it.elapsed() >= REORDER_WINDOW);
        if waits && !is_due {
            return None;
        }
        let line = node.lines.pop_front();
        node.bytes -= line.as_ref().map_or(0, Line::bytes);
        if node.lines.is_empty() {
            node.waiting_since = None;
        }
        line
    }
}

/// Waits for the next response from a node whose buffer is not full. `None` means that its stream has ended.
async fn said(nodes: &mut BTreeMap<NodeId, NodeLogStream>) -> (NodeId, Option<LogResponse>) {
    poll_fn(|cx| {
        for (id, node) in nodes.iter_mut().filter(|it| it.1.bytes < BUFFER_BYTES_MAX) {
            if let Some(Poll::Ready(response)) = node.responses.as_mut().map(|it| it.poll_next_unpin(cx)) {
                return Poll::Ready((id.clone(), response));
            }
        }
        Poll::Pending
    })
    .await
}

/// Sorts the lines by time and keeps the last `n`, or fewer if they exceed the size limit.
fn truncate_to_tail(lines: &mut Vec<Line>, n: usize, omitted: &mut Option<LogSkipped>) {
    lines.sort_by_key(|it| it.entry.time_ns);
    lines.drain(..lines.len().saturating_sub(n));
    let mut bytes = 0;
    let fits = lines.iter().rev().take_while(|it| {
        bytes += it.bytes();
        bytes <= TAIL_BYTES_MAX
    });
    let n_over = lines.len() - fits.count();
    let Some(source) = lines.drain(..n_over).next().map(|it| it.from.source.clone()) else { return };
    let before = omitted.take().and_then(|it| it.lines).unwrap_or(0);
    let reason = format!("the requested lines exceed {} MiB in total", TAIL_BYTES_MAX >> 20);
    *omitted = Some(LogSkipped { source, lines: Some(before + n_over as u64), reason });
}
