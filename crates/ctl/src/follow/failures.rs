//! Formats failures with their causes and fixes, and prints each once while a deployment keeps trying.

use super::{OnCertainFailure, Wait};
use crate::client::session::Session;
use crate::progress::{Progress, SeenReasons};
use wire::v3::{Diagnosis, FailureDiagnostics};

/// The failures that have been printed during a wait.
#[derive(Debug, Default)]
pub(super) struct FailureLog {
    printed: SeenReasons,
    has_mentioned_flag: bool,
}

impl FailureLog {
    /// Prints the failures that are new, once for each app and cause.
    pub(super) fn print(
        &mut self,
        session: &mut Session<'_>,
        progress: &mut Progress,
        (evidence, diagnoses): (&[FailureDiagnostics], &[Diagnosis]),
        wait: &Wait,
    ) {
        let mut lines = Vec::new();
        for crash in evidence.iter().filter(|it| has_details(it)) {
            if self.is_new(&crash.app, &crash.message) {
                lines.extend(failure_lines(crash));
            }
        }
        // The cause of an exit quotes a log line, and those arrive shortly after the exit.
        let awaits_logs = |app: &str| evidence.iter().any(|it| it.app == app && !has_details(it));
        for it in diagnoses.iter().filter(|it| it.kind != "exit" || !awaits_logs(&it.app)) {
            if self.is_new(&it.app, &it.fix) {
                lines.extend([format!("{} is failing: {}", it.app, it.cause), format!("  fix: {}", it.fix)]);
            }
        }
        let would_stop = !lines.is_empty() && !diagnoses.is_empty() && !evidence.is_empty();
        if would_stop && wait.on_certain_failure == OnCertainFailure::Unspecified && !self.has_mentioned_flag {
            self.has_mentioned_flag = true;
            lines.push("still waiting, because it may recover; --fail-fast stops at the first failure".to_owned());
        }
        if !lines.is_empty() {
            progress.clear(session);
        }
        for line in lines {
            session.note(&line);
        }
    }

    /// Returns whether a failure like this one has been printed.
    pub(super) fn has_printed(&self, crash: &FailureDiagnostics) -> bool {
        self.printed.contains(&format!("{} {}", crash.app, crash.message))
    }

    fn is_new(&mut self, app: &str, message: &str) -> bool {
        !self.printed.filter_new(&[format!("{app} {message}")]).is_empty()
    }
}

/// Formats the causes and fixes. They name their apps if `are_named`.
pub(crate) fn diagnosis_lines(all: &[Diagnosis], are_named: bool) -> Vec<String> {
    let lines = |it: &Diagnosis| {
        let app = if are_named { format!("{}: ", it.app) } else { String::new() };
        [format!("cause: {app}{}", it.cause), format!("fix: {}", it.fix)]
    };
    all.iter().flat_map(lines).collect()
}

/// Returns whether one of the server's reasons for a wait only repeats this failure.
pub(crate) fn repeats(reason: &str, failure: &FailureDiagnostics) -> bool {
    let own = reason.strip_prefix(&failure.app).and_then(|it| it.strip_prefix(": "));
    own.unwrap_or(reason).starts_with("last failure on ")
}

/// Formats an instance's failure and its last log lines.
pub(crate) fn failure_lines(it: &FailureDiagnostics) -> Vec<String> {
    let mut lines = vec![format!("last failure of {} on {}: {}", it.app, it.node, it.message)];
    let mut facts = Vec::new();
    facts.extend(it.container.as_ref().map(|it| format!("container {it}")));
    facts.extend(it.exit_code.map(|it| format!("exit code {it}")));
    facts.extend(it.signal.as_ref().map(|it| format!("signal {it}")));
    facts.extend(it.out_of_memory.then(|| "out of memory".to_owned()));
    if !facts.is_empty() {
        lines.push(format!("  {}", facts.join(", ")));
    }
    lines.extend(it.error.as_ref().map(|it| format!("  Docker: {it}")));
    if let Some(health) = &it.health {
        let body = health.body.as_ref().map(|it| format!(": {}", it.trim_end())).unwrap_or_default();
        lines.push(format!("  last health check: {}{body}", health.cause));
    }
    lines.extend(it.missing.as_ref().map(|it| format!("  {it}")));
    if !it.lines.is_empty() {
        let (n, all) = (it.lines.len(), it.lines.len() + it.more_lines as usize);
        lines.push(format!("  last lines of {} ({n} of {all}):", it.task));
        lines.extend(it.lines.iter().map(|it| format!("    {}  {}", time_of_day(&it.at), it.text)));
    }
    lines
}

/// Returns the time of day of a timestamp: `2026-11-28T06:12:01.123456789Z` gives `06:12:01`.
fn time_of_day(at: &str) -> &str {
    at.split_once('T').and_then(|(_, it)| it.get(..8)).unwrap_or(at)
}

/// Returns whether any details of the failure are available.
pub(super) fn has_details(it: &FailureDiagnostics) -> bool {
    !it.lines.is_empty() || it.exit_code.is_some() || it.missing.is_some()
}
