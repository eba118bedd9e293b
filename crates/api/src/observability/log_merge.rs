//! Merges container logs from all nodes into one stream, ordered by time.
//!
//! Each agent merges its own containers. A line is emitted once every node has reported that it has no earlier one. In
//! follow mode, no line waits longer than [`HOLD`], so an unresponsive node cannot block the stream. A broken stream
//! resumes after the last emitted line, and newly connected nodes are added.

use crate::scoped::Scoped;
use cluster::NodeId;
use control::ControlPlane;
use futures::StreamExt;
use futures::stream::BoxStream;
use model::protocol::{LogAnswer, LogFrom, LogLines, LogPlace, LogQuery, LogSkipped, LogSource, LoggedLine};
use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;
use tokio::time::Instant;

/// How long a line waits for earlier lines from other nodes.
const HOLD: Duration = Duration::from_millis(500);
/// How long to wait for the tail from all nodes.
const GATHER: Duration = Duration::from_secs(4);
/// Interval between checks for nodes to query.
const LOOK_ROUND: Duration = Duration::from_secs(1);
/// Target size of one batch.
const TOLD_BYTES: usize = 256 << 10;
/// Reading from a node pauses when this many bytes are buffered.
const WAITING_BYTES: usize = 256 << 10;
/// Maximum total size of the tail across nodes.
const LAST_BYTES_MAX: usize = 16 << 20;
/// Memory overhead per line.
const LINE_BYTES: usize = 128;

/// A log line and its source.
#[derive(Clone, Debug)]
pub(crate) struct Line {
    pub(crate) node: NodeId,
    pub(crate) from: Arc<LogFrom>,
    pub(crate) said: LoggedLine,
}

/// The next batch for the client.
#[derive(Clone, Debug, Default)]
pub(crate) struct Told {
    pub(crate) lines: Vec<Line>,
    /// Gaps in the logs.
    pub(crate) skipped: Vec<LogSkipped>,
    /// Nodes whose streams failed, with the reason.
    pub(crate) failed: Vec<(NodeId, String)>,
    /// The backlog has been sent. Later lines are live.
    pub(crate) caught_up: bool,
}

/// The read position in each container's log, from which a client can resume.
pub(crate) type Places = BTreeMap<LogSource, LogPlace>;

/// The merged log stream.
pub(crate) struct Merged {
    control: Scoped,
    query: LogQuery,
    nodes: BTreeMap<NodeId, Node>,
    places: Places,
    next: Told,
    begun: Instant,
    looked: Instant,
    has_caught_up: bool,
    /// Candidate lines for the tail, until all nodes have sent theirs.
    last: Option<Vec<Line>>,
    /// Tail lines dropped because of the size limit.
    left_out: Option<LogSkipped>,
}

/// The log stream of one node.
#[derive(Default)]
struct Node {
    /// The agent's responses. `None` once the stream has ended.
    answers: Option<BoxStream<'static, LogAnswer>>,
    /// Lines not yet emitted.
    lines: VecDeque<Line>,
    /// Total size of `lines`.
    bytes: usize,
    /// The read positions after `lines` are emitted.
    places: Places,
    /// Later lines from this node have at least this timestamp.
    until_ns: u64,
    caught_up: bool,
    failed: Option<String>,
    /// When the first buffered line started waiting.
    waits_since: Option<Instant>,
}

impl Line {
    fn bytes(&self) -> usize {
        self.said.text.len() + self.said.data.as_ref().map_or(0, Vec::len) + LINE_BYTES
    }
}

impl Told {
    fn is_empty(&self) -> bool {
        self.lines.is_empty() && self.skipped.is_empty() && self.failed.is_empty() && !self.caught_up
    }
}

impl Merged {
    /// Queries all connected nodes.
    pub(crate) fn new(control: Scoped, query: LogQuery) -> Self {
        let now = Instant::now();
        let last = (query.tail.is_some() && query.after.is_empty()).then(Vec::new);
        let mut res = Self {
            places: query.after.clone(),
            control,
            query,
            nodes: BTreeMap::new(),
            next: Told::default(),
            begun: now,
            looked: now,
            has_caught_up: false,
            last,
            left_out: None,
        };
        res.look();
        res
    }

    /// Returns the positions after the lines emitted so far.
    pub(crate) const fn places(&self) -> &Places {
        &self.places
    }

    /// Returns the next batch, or `None` at the end.
    pub(crate) async fn next(&mut self) -> Option<Told> {
        loop {
            if self.query.follow && self.looked.elapsed() >= LOOK_ROUND {
                if !self.control.leadership().leading {
                    // The client reconnects and is routed to the new leader.
                    return None;
                }
                self.look();
            }
            let told = self.take();
            if !told.is_empty() {
                return Some(told);
            }
            if !self.query.follow && self.nodes.values().all(|it| it.answers.is_none()) {
                return None;
            }
            let waits = self.last.is_some() || self.nodes.values().any(|it| !it.lines.is_empty());
            let patience = if waits { HOLD / 10 } else { LOOK_ROUND };
            tokio::select! {
                (node, answer) = said(&mut self.nodes) => self.hear(&node, answer),
                () = tokio::time::sleep(patience) => {}
            }
        }
    }

    /// Opens a stream to each connected node that has none.
    fn look(&mut self) {
        self.looked = Instant::now();
        for id in self.control.answering() {
            let node = self.nodes.entry(id.clone()).or_default();
            if node.answers.is_some() {
                continue;
            }
            let is_first = self.begun.elapsed() < LOOK_ROUND;
            let tail = self.query.tail.filter(|_| is_first);
            let query = LogQuery { after: self.places.clone(), tail, ..self.query.clone() };
            // Buffered lines are dropped and read again.
            *node =
                Node { answers: Some(self.control.logs(&id, query)), failed: node.failed.take(), ..Node::default() };
        }
    }

    fn hear(&mut self, id: &NodeId, answer: Option<LogAnswer>) {
        let Some(node) = self.nodes.get_mut(id) else { return };
        match answer {
            Some(LogAnswer::Lines(lines)) => {
                node.failed = None;
                node.caught_up |= lines.caught_up;
                node.until_ns = node.until_ns.max(lines.until_ns);
                let LogLines { sources, lines, places, skipped, .. } = lines;
                let sources: Vec<_> = sources.into_iter().map(Arc::new).collect();
                for said in lines {
                    let Some(from) = sources.get(said.from as usize).map(Arc::clone) else { continue };
                    let line = Line { node: id.clone(), from, said };
                    node.bytes += line.bytes();
                    node.lines.push_back(line);
                }
                node.places.extend(places);
                self.next.skipped.extend(skipped);
            }
            Some(LogAnswer::Failed { reason }) => {
                // Report a failure once, not on every retry.
                if node.failed.as_ref() != Some(&reason) {
                    self.next.failed.push((id.clone(), reason.clone()));
                    node.failed = Some(reason);
                }
            }
            Some(LogAnswer::End) => {}
            None => {
                node.answers = None;
                node.caught_up = true;
                if self.query.follow {
                    (node.bytes, node.waits_since) = (0, None);
                    node.lines.clear();
                }
            }
        }
        if !node.lines.is_empty() && node.waits_since.is_none() {
            node.waits_since = Some(Instant::now());
        }
        if let (Some(last), Some(tail)) = (&mut self.last, self.query.tail) {
            last.extend(node.lines.drain(..));
            (node.bytes, node.waits_since) = (0, None);
            let tail = usize::try_from(tail).unwrap_or(usize::MAX);
            let bytes: usize = last.iter().map(Line::bytes).sum();
            if last.len() > tail.saturating_mul(2) || bytes > LAST_BYTES_MAX {
                keep_last(last, tail, &mut self.left_out);
            }
        }
    }

    /// Takes the lines that are ready to emit.
    fn take(&mut self) -> Told {
        let mut told = std::mem::take(&mut self.next);
        let has_caught_up = self.nodes.values().all(|it| it.caught_up) || self.begun.elapsed() >= GATHER;
        if let Some(last) = self.last.take_if(|_| has_caught_up) {
            told.lines = last;
            let tail = usize::try_from(self.query.tail.unwrap_or(0)).unwrap_or(usize::MAX);
            keep_last(&mut told.lines, tail, &mut self.left_out);
            told.skipped.extend(self.left_out.take());
        }
        let mut bytes = 0;
        while self.last.is_none() && bytes < TOLD_BYTES {
            let Some(line) = self.take_line() else { break };
            bytes += line.bytes();
            told.lines.push(line);
        }
        if self.query.follow && has_caught_up && self.nodes.values().all(|it| it.lines.is_empty()) {
            told.caught_up = !std::mem::replace(&mut self.has_caught_up, true);
        }
        for it in &told.lines {
            self.places.insert(it.from.source.clone(), it.said.place);
        }
        if self.last.is_none() {
            for node in self.nodes.values_mut().filter(|it| it.lines.is_empty()) {
                self.places.append(&mut node.places);
            }
        }
        told
    }

    /// Takes the earliest line if no earlier one can arrive or it has waited long enough.
    fn take_line(&mut self) -> Option<Line> {
        let first = |it: &Node| it.lines.front().map(|it| it.said.time_ns);
        let (earliest, id) = self.nodes.iter().filter_map(|(id, it)| Some((first(it)?, id))).min()?;
        let id = id.clone();
        let may_come = |it: &Node| it.answers.is_some() && it.lines.is_empty() && it.until_ns < earliest;
        let waits = self.nodes.values().any(may_come);
        let node = self.nodes.get_mut(&id)?;
        let is_due = self.query.follow && node.waits_since.is_some_and(|it| it.elapsed() >= HOLD);
        if waits && !is_due {
            return None;
        }
        let line = node.lines.pop_front();
        node.bytes -= line.as_ref().map_or(0, Line::bytes);
        if node.lines.is_empty() {
            node.waits_since = None;
        }
        line
    }
}

/// Waits for the next response from a node whose buffer is not full. `None` means that its stream has ended.
async fn said(nodes: &mut BTreeMap<NodeId, Node>) -> (NodeId, Option<LogAnswer>) {
    poll_fn(|cx| {
        for (id, node) in nodes.iter_mut().filter(|it| it.1.bytes < WAITING_BYTES) {
            if let Some(Poll::Ready(answer)) = node.answers.as_mut().map(|it| it.poll_next_unpin(cx)) {
                return Poll::Ready((id.clone(), answer));
            }
        }
        Poll::Pending
    })
    .await
}

/// Sorts the lines by time and keeps the last `n`, or fewer if they exceed the size limit.
fn keep_last(lines: &mut Vec<Line>, n: usize, left_out: &mut Option<LogSkipped>) {
    lines.sort_by_key(|it| it.said.time_ns);
    lines.drain(..lines.len().saturating_sub(n));
    let mut bytes = 0;
    let fits = lines.iter().rev().take_while(|it| {
        bytes += it.bytes();
        bytes <= LAST_BYTES_MAX
    });
    let n_over = lines.len() - fits.count();
    let Some(source) = lines.drain(..n_over).next().map(|it| it.from.source.clone()) else { return };
    let before = left_out.take().and_then(|it| it.lines).unwrap_or(0);
    let reason = format!("the requested lines exceed {} MiB in total", LAST_BYTES_MAX >> 20);
    *left_out = Some(LogSkipped { source, lines: Some(before + n_over as u64), reason });
}
