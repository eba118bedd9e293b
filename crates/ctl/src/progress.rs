//! Progress output on stderr. On a terminal it is redrawn in place. Otherwise it prints one line per change, and a
//! heartbeat when nothing changes.

use crate::client::session::Session;
use crate::text;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// Longer lines would wrap, which breaks redrawing.
const WIDTH: usize = 79;

/// In line mode, reasons are printed only after this many initial poll intervals without a change. Most waits end
/// sooner.
const REASON_DELAY_POLLS: u32 = 30;

/// The state of the progress display.
#[derive(Debug)]
pub(crate) struct Progress {
    in_place: bool,
    /// In line mode, suppresses the lines for changes.
    is_terse: bool,
    drawn: usize,
    /// The lines that have been printed.
    lines: BTreeSet<String>,
    reasons: SeenReasons,
    changed_at: Instant,
    printed_at: Instant,
    began_ms: u64,
}

impl Progress {
    pub(crate) fn new(session: &Session<'_>, is_terse: bool) -> Self {
        let now = Instant::now();
        Self {
            in_place: session.draws_in_place(),
            is_terse,
            drawn: 0,
            lines: BTreeSet::new(),
            reasons: SeenReasons::default(),
            changed_at: now,
            printed_at: now,
            began_ms: session.now_ms(),
        }
    }

    /// Shows the progress and the reasons for waiting.
    pub(crate) fn show(&mut self, session: &mut Session<'_>, lines: &[String], reasons: &[String]) {
        if session.is_quiet() {
            return;
        }
        if self.in_place {
            self.draw(session, lines, reasons);
        } else {
            self.print_lines(session, lines, reasons);
        }
    }

    /// Erases the progress display.
    pub(crate) fn clear(&mut self, session: &mut Session<'_>) {
        if self.drawn > 0 {
            session.draw(&format!("\x1b[{}A\r\x1b[J", self.drawn));
            self.drawn = 0;
        }
    }

    fn draw(&mut self, session: &mut Session<'_>, lines: &[String], reasons: &[String]) {
        let waited = self.waited(session);
        let reasons = reasons.iter().map(|it| format!("  {it}"));
        let all: Vec<String> = lines.iter().map(|it| format!("{it}  ({waited})")).chain(reasons).collect();
        let up = if self.drawn > 0 { format!("\x1b[{}A\r", self.drawn) } else { String::new() };
        let lines: Vec<String> =
            all.iter().map(|it| format!("\x1b[2K{}\n", text::truncate(&text::line(it), WIDTH))).collect();
        session.draw(&format!("{up}{}\x1b[J", lines.concat()));
        self.drawn = all.len();
    }

    fn waited(&self, session: &Session<'_>) -> String {
        text::duration(Duration::from_millis(session.now_ms().saturating_sub(self.began_ms)))
    }

    fn print_lines(&mut self, session: &mut Session<'_>, lines: &[String], reasons: &[String]) {
        let clock = text::clock(session.now_ms());
        // Counts go up and down while instances crash; the heartbeat shows the current one.
        let new: Vec<&String> = lines.iter().filter(|it| self.lines.insert((*it).clone())).collect();
        if !new.is_empty() {
            for it in new.into_iter().filter(|_| !self.is_terse) {
                session.note(&format!("{clock}  {it}"));
            }
            self.changed_at = Instant::now();
            self.printed_at = self.changed_at;
            return;
        }
        if self.changed_at.elapsed() >= session.intervals().poll * REASON_DELAY_POLLS {
            for reason in self.reasons.filter_new(reasons) {
                let label = if reason.starts_with("waiting ") { "" } else { "waiting: " };
                session.note(&format!("{clock}  {label}{reason}"));
                self.printed_at = Instant::now();
            }
        }
        if self.printed_at.elapsed() >= session.intervals().heartbeat {
            let waited = self.waited(session);
            session.note(&format!("{clock}  still {}  ({waited})", lines.join("; ")));
            self.printed_at = Instant::now();
        }
    }
}

/// The reasons for a wait that have been printed.
#[derive(Debug, Default)]
pub(crate) struct SeenReasons(BTreeSet<String>);

impl SeenReasons {
    /// Returns the reasons that have not been printed yet. Reasons that differ only in their numbers count as the same.
    pub(crate) fn filter_new<'a>(&mut self, reasons: &'a [String]) -> Vec<&'a String> {
        reasons.iter().filter(|it| self.0.insert(pattern(it))).collect()
    }

    /// Returns whether a reason like this one has been printed.
    pub(crate) fn contains(&self, reason: &str) -> bool {
        self.0.contains(&pattern(reason))
    }
}

/// Strips the parts of a reason that change over time: counts, seconds, addresses, IDs, and the health check that
/// happened to precede a crash. App IDs are kept.
fn pattern(reason: &str) -> String {
    // Older servers, and failures that they stored, use the second wording.
    let suffixes = ["; last health check", "; its last health check"];
    let reason = suffixes.into_iter().find_map(|it| reason.split_once(it)).map_or(reason, |it| it.0);
    let is_stable = |word: &&str| word.starts_with('/') || !word.contains(|it: char| it.is_ascii_digit());
    reason.split(' ').filter(is_stable).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_reason_is_printed_once() {
        let mut printed = SeenReasons::default();
        for (reason, is_new) in [
            ("/web1: backing off for another 12 s", true),
            ("/web1: are starting", true),
            ("/web1: backing off for another 9 s", false),
            ("/web1: are starting", false),
            ("/web2: are starting", true),
            ("exited with code 1; last health check: refused", true),
            ("exited with code 1; its last health check: timed out", false),
            ("exited with code 1", false),
            ("cannot start 00e1-af3c", true),
            ("cannot start 00e1-bd70", false),
        ] {
            assert_eq!(printed.filter_new(&[reason.to_owned()]).len(), usize::from(is_new), "{reason}");
        }
    }
}
