//! Errors and warnings with source positions.

mod keys;

use super::tree::{self, Position};
use crate::error::{Error, Kind};
use std::collections::BTreeSet;

/// Source lines longer than this are not printed.
const MAX_LINE_LENGTH: usize = 160;

/// Further errors are only counted.
const MAX_REPORTED: usize = 20;

/// An error or warning at a position in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Diagnostic {
    pub(crate) at: Position,
    pub(crate) message: String,
    /// A suggested fix.
    pub(crate) hint: Option<String>,
    /// The setting has no effect, like a misspelled field, so the user may choose to ignore it.
    pub(crate) is_ignorable: bool,
}

impl Diagnostic {
    /// Rewrites a server message using the app file's keys, unless the file uses Marathon's fields.
    pub(crate) fn in_terms_of(text: &str, message: &str) -> String {
        let uses_short_forms = tree::parse(text).is_ok_and(|it| keys::uses_short_forms(&it));
        if uses_short_forms { keys::in_file_terms(message) } else { message.to_owned() }
    }

    pub(crate) fn new(at: Position, what: impl Into<String>) -> Self {
        Self { at, message: what.into(), hint: None, is_ignorable: false }
    }

    #[must_use]
    pub(crate) fn hint(self, hint: impl Into<String>) -> Self {
        Self { hint: Some(hint.into()), ..self }
    }

    #[must_use]
    pub(crate) fn ignorable(self) -> Self {
        Self { is_ignorable: true, ..self }
    }

    /// Formats the diagnostic on one line.
    pub(crate) fn line(&self, file: &str) -> String {
        let hint = self.hint.as_ref().map(|it| format!("; {it}")).unwrap_or_default();
        format!("{}: {}{hint}", self.location(file), self.message)
    }

    fn location(&self, file: &str) -> String {
        match self.at {
            Position { line: 0, .. } => file.to_owned(),
            Position { line, column, .. } => format!("{file}:{line}:{column}"),
        }
    }

    /// Returns the source line and a marker line with the hint.
    fn snippet(&self, text: &str) -> Vec<String> {
        let Position { line, column, length } = self.at;
        let source = line.checked_sub(1).and_then(|it| text.lines().nth(it));
        let Some(source) = source.filter(|it| it.chars().count() <= MAX_LINE_LENGTH) else {
            return self.hint.iter().cloned().collect();
        };
        let source = source.replace('\t', " ");
        let before = " ".repeat(column.saturating_sub(1).min(source.chars().count()));
        let left = source.chars().count().saturating_sub(column.saturating_sub(1)).max(1);
        let mark = "^".repeat(length.clamp(1, left));
        let hint = self.hint.as_ref().map(|it| format!(" {it}")).unwrap_or_default();
        vec![format!("{line:>4} | {}", source.trim_end()), format!("     | {before}{mark}{hint}")]
    }
}

/// Combines a file's diagnostics into one error.
pub(crate) fn diagnostics_error(file: &str, text: &str, faults: &[Diagnostic]) -> Error {
    let root = tree::parse(text).ok();
    let translated = faults.iter().map(|it| root.as_ref().map_or_else(|| it.clone(), |root| keys::translate(it, root)));
    // Apps that inherit a wrong value all report the same fault.
    let mut seen = BTreeSet::new();
    let faults: Vec<Diagnostic> =
        translated.filter(|it| seen.insert((it.at.line, it.at.column, it.message.clone()))).collect();
    if let [fault] = &faults[..] {
        let err = Error::new(Kind::Invalid, fault.message.clone()).at(fault.location(file));
        return fault.snippet(text).into_iter().fold(err, Error::detail);
    }
    let mut err = Error::new(Kind::Invalid, format!("{} errors in {file}", faults.len()));
    for fault in faults.iter().take(MAX_REPORTED) {
        err = err.detail(format!("{}: {}", fault.location(file), fault.message));
        err = fault.snippet(text).into_iter().fold(err, Error::detail);
    }
    if faults.len() > MAX_REPORTED { err.detail(format!("and {} more", faults.len() - MAX_REPORTED)) } else { err }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shows_source_line_and_marker() {
        let text = "apps:\n  web:\n\tinstnaces: 3\n";
        let at = Position { line: 3, column: 2, length: 9 };
        let fault = Diagnostic::new(at, "unknown field `instnaces`").hint("did you mean `instances`?");
        let expect = "\
error: unknown field `instnaces`
  at: ekiden.yaml:3:2
     3 |  instnaces: 3
       |  ^^^^^^^^^ did you mean `instances`?
";
        assert_eq!(diagnostics_error("ekiden.yaml", text, std::slice::from_ref(&fault)).to_string(), expect);
        let other = Diagnostic::new(Position::default(), "there is no app");
        let expect = "\
error: 2 errors in ekiden.yaml
  ekiden.yaml:3:2: unknown field `instnaces`
     3 |  instnaces: 3
       |  ^^^^^^^^^ did you mean `instances`?
  ekiden.yaml: there is no app
";
        assert_eq!(diagnostics_error("ekiden.yaml", text, &[fault, other]).to_string(), expect);
    }
}
