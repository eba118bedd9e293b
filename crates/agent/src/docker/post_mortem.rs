//! Collects diagnostics from an exited instance: its containers' exit details and last log lines.

use super::{Docker, Error, READ_DEADLINE};
use agent_core::{Container, ContainerRole, Exit, fold};
use bollard::container::LogOutput;
use bollard::query_parameters::LogsOptions;
use futures::StreamExt;
use model::{InstanceId, LogLine, Stream};
use std::collections::VecDeque;
use std::path::PathBuf;

/// Number of log lines to read per container.
const LINES: usize = 200;

/// The size limit of those lines. The oldest are dropped first.
const LINES_BYTES_MAX: usize = 64 << 10;

/// The size limit of one line. Docker splits lines every 16 KiB.
const LINE_BYTES_MAX: usize = 16 << 10;

/// The diagnostics of an exited instance.
#[derive(Debug)]
pub(crate) struct PostMortem {
    /// The combined exit status.
    pub(crate) exit: Exit,
    /// Its containers, excluding a pod's network container.
    pub(crate) containers: Vec<ContainerPostMortem>,
}

/// The diagnostics of one container.
#[derive(Debug)]
pub(crate) struct ContainerPostMortem {
    /// Its name in the pod; empty for an app.
    pub(crate) name: String,
    /// Its exit status.
    pub(crate) exit: Exit,
    /// The exit time from Docker (RFC 3339, UTC), or empty if unknown.
    pub(crate) ended_at: String,
    /// Its log file, if the log driver writes one.
    pub(crate) log: Option<PathBuf>,
    /// Its last log lines.
    pub(crate) lines: Result<Vec<LogLine>, Error>,
}

impl Docker {
    /// Collects an instance's diagnostics. Returns `None` if it has no containers.
    pub(crate) async fn post_mortem(&self, instance: InstanceId) -> Result<Option<PostMortem>, Error> {
        let found = self.parts(instance).await?;
        let parts: Vec<_> = found.iter().map(|it| it.part.clone()).collect();
        let exit = match fold(&parts) {
            Container::Absent => return Ok(None),
            Container::Exited(exit) => exit,
            Container::Created => Exit::default(),
            Container::Running { .. } => {
                let message = "its container is still running".to_owned();
                return Err(Error::Refused { status: 409, message });
            }
        };
        let mut containers = Vec::new();
        for it in found {
            let name = match it.part.role {
                ContainerRole::Network { .. } => continue,
                ContainerRole::Member(name) => name,
                ContainerRole::Sole => String::new(),
            };
            let lines = self.last_lines(&it.name).await;
            let exit = if let Container::Exited(exit) = it.part.container { exit } else { Exit::default() };
            containers.push(ContainerPostMortem { name, exit, ended_at: it.part.ended_at, log: it.log, lines });
        }
        Ok(Some(PostMortem { exit, containers }))
    }

    async fn last_lines(&self, name: &str) -> Result<Vec<LogLine>, Error> {
        let options = LogsOptions {
            stdout: true,
            stderr: true,
            timestamps: true,
            tail: LINES.to_string(),
            ..LogsOptions::default()
        };
        self.call("logs", READ_DEADLINE, |it| async move {
            let mut output = std::pin::pin!(it.logs(name, Some(options)));
            let mut tail = Tail::default();
            while let Some(some) = output.next().await {
                match some? {
                    LogOutput::StdErr { message } => tail.push(Stream::Stderr, &message),
                    LogOutput::StdOut { message } | LogOutput::Console { message } => {
                        tail.push(Stream::Stdout, &message);
                    }
                    LogOutput::StdIn { .. } => {}
                }
            }
            Ok(tail.lines.into())
        })
        .await
    }
}

/// A bounded buffer of the most recent lines.
#[derive(Debug, Default)]
struct Tail {
    lines: VecDeque<LogLine>,
    bytes: usize,
    /// The streams whose last line is unfinished.
    open: Vec<Stream>,
}

impl Tail {
    /// Adds a line, or part of one, in Docker's format: a timestamp, a space and the text.
    fn push(&mut self, stream: Stream, message: &[u8]) {
        let message = String::from_utf8_lossy(message);
        let (at, text) = message.split_once(' ').unwrap_or(("", &message));
        let ends = text.ends_with('\n');
        let text = strip_escapes(text.trim_end_matches(['\n', '\r']));
        let continues = self.open.contains(&stream);
        if let Some(line) = self.lines.iter_mut().rev().find(|it| it.stream == stream).filter(|_| continues) {
            let room = LINE_BYTES_MAX.saturating_sub(line.text.len());
            let more = &text[..text.floor_char_boundary(room)];
            line.text.push_str(more);
            self.bytes += more.len();
        } else {
            self.bytes += text.len();
            self.lines.push_back(LogLine { at: at.to_owned(), stream, text });
        }
        self.open.retain(|it| *it != stream);
        if !ends {
            self.open.push(stream);
        }
        while self.bytes > LINES_BYTES_MAX
            && let Some(first) = self.lines.pop_front()
        {
            self.bytes -= first.text.len();
        }
    }
}

/// Strips ECMA-48 escape sequences and control characters.
fn strip_escapes(text: &str) -> String {
    const ESCAPE: char = '\u{1b}';
    const BELL: char = '\u{7}';
    let mut plain = String::with_capacity(text.len());
    let mut rest = text.chars();
    while let Some(it) = rest.next() {
        if it != ESCAPE {
            plain.extend((!it.is_control() || it == '\t').then_some(it));
            continue;
        }
        match rest.next() {
            // A control sequence ends with its first byte from '@' to '~'.
            Some('[') => drop(rest.find(|it| ('@'..='~').contains(it))),
            // An OSC command, such as setting the title, ends with a bell or another escape.
            Some(']') if rest.find(|it| [BELL, ESCAPE].contains(it)) == Some(ESCAPE) => drop(rest.next()),
            _ => {}
        }
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    fn taken(messages: &[(Stream, &str)]) -> Vec<(Stream, String)> {
        let mut tail = Tail::default();
        for (stream, message) in messages {
            tail.push(*stream, format!("2026-11-28T06:00:00.000000001Z {message}").as_bytes());
        }
        assert!(tail.lines.iter().all(|it| it.at == "2026-11-28T06:00:00.000000001Z"));
        tail.lines.into_iter().map(|it| (it.stream, it.text)).collect()
    }

    #[test]
    fn joins_partial_lines() {
        use Stream::{Stderr, Stdout};
        let parts = [(Stdout, "half of"), (Stderr, "an error\n"), (Stdout, " a line\n"), (Stdout, "next\r\n")];
        let lines = [(Stdout, "half of a line"), (Stderr, "an error"), (Stdout, "next")];
        assert_eq!(taken(&parts), lines.map(|(stream, text)| (stream, text.to_owned())));
        assert_eq!(taken(&[(Stdout, "no end")]), [(Stdout, "no end".to_owned())]);
    }

    #[test]
    fn drops_oldest_lines_over_limit() {
        let long = "x".repeat(10_000) + "\n";
        let many: Vec<_> = std::iter::repeat_n((Stream::Stdout, long.as_str()), 50).collect();
        let lines = taken(&many);
        assert_eq!(lines.len(), LINES_BYTES_MAX / 10_000);
        let endless: Vec<_> = std::iter::repeat_n((Stream::Stdout, "y"), 100_000).collect();
        assert_eq!(taken(&endless)[0].1.len(), LINE_BYTES_MAX);
    }

    #[test]
    fn strips_terminal_escapes() {
        for (text, expect) in [
            ("\u{1b}[31mred\u{1b}[0m and plain", "red and plain"),
            ("\u{1b}]0;title\u{7}after", "after"),
            ("\u{1b}]0;title\u{1b}\\after", "after"),
            ("tab\tbell\u{7}\u{8}", "tab\tbell"),
            ("ends in \u{1b}[", "ends in "),
            ("\u{1b}cgone", "gone"),
        ] {
            assert_eq!(strip_escapes(text), expect, "{text:?}");
        }
    }
}
