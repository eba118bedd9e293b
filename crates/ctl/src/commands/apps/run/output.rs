//! Copies the output of a run to stdout and stderr, and checks that all of it arrived.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::client::sse::Event;
use crate::client::stream::Stream;
use crate::error::{Error, Kind, Result};
use crate::output::table::Tone;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use std::collections::BTreeMap;
use wire::v3::{JobRun, LogLines, LogNotice, LoggedLine};

/// How many idle polls to wait for the rest of a finished run's output: 30 seconds.
const END_POLLS: u32 = 300;
/// How many polls to wait if a finished run has sent nothing. Older agents send nothing for a run without output.
const START_POLLS: u32 = 30;

/// The output of one deployment's run.
pub(super) struct Output {
    request: Request,
    stream: Stream,
    received: Received,
    /// How many bytes the log stream has delivered.
    offset: u64,
    pub(super) printed: Printed,
}

/// How many bytes have been printed. A terminal's output arrives both in its sessions and in the log stream.
#[derive(Debug, Default)]
pub(super) struct Printed(u64);

impl Printed {
    /// Returns the part of the bytes at `offset` that is still to be printed, and advances past them.
    pub(super) fn rest_of<'a>(&mut self, offset: &mut u64, bytes: &'a [u8]) -> &'a [u8] {
        let n_seen = self.0.saturating_sub(*offset).min(bytes.len() as u64);
        *offset += bytes.len() as u64;
        self.0 = self.0.max(*offset);
        &bytes[n_seen as usize..]
    }
}

/// The output received so far.
#[derive(Debug, Default)]
struct Received {
    /// The attempts, by task ID.
    tasks: BTreeMap<String, Task>,
    notices: Vec<LogNotice>,
    n_chunks: u64,
    /// The run's last attempt, once it is known. Newer tasks belong to later runs.
    last_task: Option<String>,
}

/// How much of one attempt's output has arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Task {
    /// Exact bytes; more will follow.
    Open,
    /// Exact bytes, up to the end.
    Closed,
    /// Log lines, because the node has no exact copy.
    Lines,
    /// Log lines that show signs of replaced or removed bytes.
    AlteredLines,
}

impl Output {
    pub(super) fn new(deployment: &str) -> Self {
        let request = Request::get("/v3/logs").with("deployment", deployment).with_flag("exact", true);
        Self {
            request,
            stream: Stream::new(false, None),
            received: Received::default(),
            offset: 0,
            printed: Printed::default(),
        }
    }

    /// Returns whether a container of the run may be writing output.
    pub(super) fn is_active(&self) -> bool {
        self.received.tasks.values().any(|it| *it != Task::Closed)
    }

    /// Copies the output that is new since the last call.
    pub(super) async fn copy(&mut self, session: &mut Session<'_>) -> Result<()> {
        let Self { request, stream, received, offset, printed } = self;
        let write = |session: &mut Session<'_>, event: &Event| {
            let batch: LogLines = serde_json::from_str(&event.data).map_err(|it| malformed(&it))?;
            for line in &batch.lines {
                let bytes = received.accept(line)?;
                let bytes = printed.rest_of(offset, &bytes);
                if line.stream == "stderr" { session.raw_error(bytes) } else { session.raw(bytes) }?;
            }
            for notice in batch.notices {
                if !received.notices.contains(&notice) {
                    received.notices.push(notice);
                }
            }
            Ok(())
        };
        match stream.read(session, request, write).await {
            // The next call resumes at the same position.
            Err(err) if matches!(err.kind, Kind::Unreachable | Kind::Temporary) => Ok(()),
            result => result,
        }
    }

    /// Copies the rest of a finished run's output. Returns why it is incomplete, if it is.
    pub(super) async fn finish(&mut self, session: &mut Session<'_>, run: &JobRun) -> Result<Option<String>> {
        self.received.last_task.clone_from(&run.task);
        let mut idle_polls = 0;
        loop {
            let n_chunks = self.received.n_chunks;
            self.copy(session).await?;
            // Without an exit code the container did not start, or the run was cut short and fails anyway.
            if run.exit_code.is_none() && run.result.as_deref() != Some("succeeded") {
                return Ok(None);
            }
            idle_polls = if self.received.n_chunks == n_chunks { idle_polls + 1 } else { 0 };
            if idle_polls >= self.received.polls_to_wait() {
                break;
            }
            tokio::time::sleep(session.intervals().poll).await;
        }
        let problem = self.received.problem();
        if let Some(warning) = self.received.warning().filter(|_| problem.is_none()) {
            session.note_toned("warning: ", Tone::Busy, warning);
        }
        Ok(problem)
    }
}

impl Received {
    /// Records a chunk or a log line, and returns the bytes to print.
    fn accept(&mut self, line: &LoggedLine) -> Result<Vec<u8>> {
        if self.last_task.as_ref().is_some_and(|last| line.instance > *last) {
            return Ok(Vec::new());
        }
        self.n_chunks += 1;
        let task = self.tasks.entry(line.instance.clone()).or_insert(Task::Lines);
        if let Some(data) = &line.data {
            *task = if line.last { Task::Closed } else { Task::Open };
            return STANDARD.decode(data).map_err(|it| malformed(&it));
        }
        let is_cut = line.text.len() > 64_000 && line.text.ends_with(" bytes more]");
        if is_cut || line.text.contains(char::REPLACEMENT_CHARACTER) {
            *task = Task::AlteredLines;
        }
        Ok(format!("{}\n", line.text).into_bytes())
    }

    fn has(&self, state: Task) -> bool {
        self.tasks.values().any(|it| *it == state)
    }

    fn lacks_last_task(&self) -> bool {
        self.last_task.as_ref().is_some_and(|it| !self.tasks.contains_key(it))
    }

    /// Returns the number of idle polls after which no more output is expected.
    fn polls_to_wait(&self) -> u32 {
        match (self.has(Task::Open), self.lacks_last_task()) {
            (true, _) => END_POLLS,
            (false, true) => START_POLLS,
            (false, false) => 0,
        }
    }

    /// Returns why the output is incomplete or altered, if it is.
    fn problem(&self) -> Option<String> {
        let is_ours = |id: &String| self.tasks.keys().chain(&self.last_task).any(|it| it.ends_with(id.as_str()));
        if let Some(notice) = self.notices.iter().find(|it| it.instance.as_ref().is_some_and(is_ours)) {
            return Some(notice.message.split_once(": ").map_or(&*notice.message, |it| it.1).to_owned());
        }
        if self.has(Task::Open) {
            return Some("the node stopped sending it; its agent may have restarted".to_owned());
        }
        if self.has(Task::AlteredLines) {
            return Some(
                "it was read from the container's log, which cannot hold binary data or very long lines".into(),
            );
        }
        let unreachable = self.notices.iter().find(|it| it.node.is_some());
        unreachable.filter(|_| self.has(Task::Lines) || self.lacks_last_task()).map(|it| it.message.clone())
    }

    /// Returns why the output could not be verified, if so.
    fn warning(&self) -> Option<&'static str> {
        if self.has(Task::Lines) {
            return Some("the raw output is unavailable, so the container's log lines were printed instead");
        }
        self.lacks_last_task().then_some("the node sent no output; its agent may be disconnected or out of date")
    }
}

fn malformed(error: &dyn std::fmt::Display) -> Error {
    Error::new(Kind::Unexpected, format!("the server sent malformed output: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chunk(task: &str, bytes: &[u8], last: bool) -> LoggedLine {
        LoggedLine { instance: task.to_owned(), data: Some(STANDARD.encode(bytes)), last, ..LoggedLine::default() }
    }

    fn line(task: &str, text: &str) -> LoggedLine {
        LoggedLine { instance: task.to_owned(), text: text.to_owned(), ..LoggedLine::default() }
    }

    fn notice(instance: Option<&str>, node: Option<&str>) -> LogNotice {
        let (instance, node) = (instance.map(str::to_owned), node.map(str::to_owned));
        LogNotice { message: "skipped: reason".to_owned(), instance, node, lines: None }
    }

    fn receive(lines: &[LoggedLine], notices: Vec<LogNotice>) -> (Vec<u8>, Received) {
        let mut received = Received { notices, last_task: Some("job.2".to_owned()), ..Received::default() };
        let printed = lines.iter().flat_map(|it| received.accept(it).unwrap()).collect();
        (printed, received)
    }

    #[test]
    fn output_from_two_sources_is_printed_once() {
        let (mut printed, mut offsets) = (Printed::default(), [0, 0]);
        let chunks = [(0, "ab"), (1, "a"), (1, "bcd"), (0, "c"), (0, "de")];
        assert_eq!(chunks.map(|(n, text)| printed.rest_of(&mut offsets[n], text.as_bytes())).concat(), b"abcde");
    }

    #[test]
    fn prints_every_attempt_unchanged_and_no_later_run() {
        let lines = [chunk("job.1", b"\xff\t", true), chunk("job.2", b"\x1b\0", true), chunk("job.3", b"x", false)];
        let unrelated = vec![notice(Some("0"), None), notice(None, Some("other-node"))];
        let (printed, received) = receive(&lines, unrelated);
        assert_eq!(printed, b"\xff\t\x1b\0");
        assert_eq!((received.problem(), received.warning(), received.polls_to_wait()), (None, None, 0));
    }

    #[test]
    fn missing_or_altered_output_is_a_problem() {
        for (lines, notices) in [
            (vec![chunk("job.2", b"a", false)], vec![]),
            (vec![chunk("job.2", b"a", true)], vec![notice(Some("2"), None)]),
            (vec![line("job.2", "a\u{fffd}")], vec![]),
            (vec![line("job.2", &format!("{}… [9 bytes more]", "a".repeat(65_536)))], vec![]),
            (vec![line("job.2", "a")], vec![notice(None, Some("node"))]),
            (vec![], vec![notice(None, Some("node"))]),
        ] {
            assert!(receive(&lines, notices.clone()).1.problem().is_some(), "{notices:?}");
        }
    }

    #[test]
    fn log_lines_of_an_older_agent_are_printed_with_a_warning() {
        let (printed, received) = receive(&[line("job.2", "7\tpaid")], Vec::new());
        assert_eq!((printed.as_slice(), received.problem()), (&b"7\tpaid\n"[..], None));
        assert!(received.warning().is_some());
    }
}
