//! Prints a build's output without its secrets.

use crate::client::session::Session;
use std::collections::VecDeque;
use wire::Redactor;

/// How many lines of output an error includes if `--quiet` hid them.
const TAIL_LINES: usize = 20;

pub(super) struct Transcript<'a> {
    redactor: &'a Redactor,
    /// The start of a line. It may end in the middle of a secret.
    pending: Vec<u8>,
    tail: VecDeque<String>,
}

impl<'a> Transcript<'a> {
    pub(super) const fn new(redactor: &'a Redactor) -> Self {
        Self { redactor, pending: Vec::new(), tail: VecDeque::new() }
    }

    /// Prints the lines that this output completes.
    pub(super) fn write(&mut self, session: &mut Session<'_>, output: &[u8]) {
        for piece in output.split_inclusive(|byte| *byte == b'\n') {
            self.pending.extend(piece);
            if self.pending.pop_if(|byte| *byte == b'\n').is_some() {
                let line = std::mem::take(&mut self.pending);
                self.print(session, &String::from_utf8_lossy(&line));
            }
        }
    }

    /// Prints a whole line, and returns the last text that it showed.
    pub(super) fn print(&mut self, session: &mut Session<'_>, line: &str) -> Option<String> {
        let mut last = None;
        for text in self.redactor.clean(line).split('\r').filter(|text| !text.trim().is_empty()) {
            session.note(&format!("  {text}"));
            if self.tail.len() == TAIL_LINES {
                self.tail.pop_front();
            }
            self.tail.push_back(last.insert(text.to_owned()).clone());
        }
        last
    }

    /// Returns the last lines, if the user has not seen them.
    pub(super) fn hidden(self, session: &Session<'_>) -> impl Iterator<Item = String> + use<> {
        if session.is_quiet() { self.tail } else { VecDeque::new() }.into_iter()
    }
}
