//! Turns a file's diagnostics into one error, in terms of the keys that the file uses.

mod keys;

use super::diagnostic::Diagnostic;
use super::tree;
use crate::text;
use std::collections::BTreeSet;
use std::fmt;

/// Further errors are only counted.
const MAX_REPORTED: usize = 20;

/// The errors in a file, with their source lines.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileError {
    /// The only error, or the number of errors.
    pub message: String,
    /// The position of the only error, as in `ekiden.yaml:3:2`.
    pub at: Option<String>,
    /// Further lines.
    pub details: Vec<String>,
}

impl fmt::Display for FileError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&text::block(&self.message))?;
        if let Some(at) = &self.at {
            write!(f, "\n  at: {}", text::line(at))?;
        }
        self.details.iter().try_for_each(|detail| write!(f, "\n  {}", text::line(detail)))
    }
}

impl std::error::Error for FileError {}

impl Diagnostic {
    /// Rewrites a server message using the app file's keys, unless the file uses Marathon's fields.
    pub fn in_terms_of(text: &str, message: &str) -> String {
        let uses_short_forms = tree::parse(text).is_ok_and(|it| keys::uses_short_forms(&it));
        if uses_short_forms { keys::in_file_terms(message) } else { message.to_owned() }
    }
}

/// Rewrites a file's diagnostics with the keys that it uses, without duplicates.
pub fn in_file_terms(text: &str, faults: &[Diagnostic]) -> Vec<Diagnostic> {
    let root = tree::parse(text).ok();
    let translated = faults.iter().map(|it| root.as_ref().map_or_else(|| it.clone(), |root| keys::translate(it, root)));
    // Apps that inherit a wrong value all report the same fault.
    let mut seen = BTreeSet::new();
    translated.filter(|it| seen.insert((it.at.line, it.at.column, it.message.clone()))).collect()
}

/// Combines a file's diagnostics into one error.
pub fn diagnostics_error(file: &str, text: &str, faults: &[Diagnostic]) -> FileError {
    let faults = in_file_terms(text, faults);
    if let [fault] = &faults[..] {
        return FileError {
            message: fault.message.clone(),
            at: Some(fault.location(file)),
            details: fault.snippet(text),
        };
    }
    let mut details = Vec::new();
    for fault in faults.iter().take(MAX_REPORTED) {
        details.push(format!("{}: {}", fault.location(file), fault.message));
        details.extend(fault.snippet(text));
    }
    if faults.len() > MAX_REPORTED {
        details.push(format!("and {} more", faults.len() - MAX_REPORTED));
    }
    FileError { message: format!("{} errors in {file}", faults.len()), at: None, details }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Position;

    #[test]
    fn shows_source_line_and_marker() {
        let text = "apps:\n  web:\n\tinstnaces: 3\n";
        let at = Position { line: 3, column: 2, length: 9 };
        let fault = Diagnostic::new(at, "unknown field `instnaces`").hint("did you mean `instances`?");
        let expect = "\
unknown field `instnaces`
  at: ekiden.yaml:3:2
     3 |  instnaces: 3
       |  ^^^^^^^^^ did you mean `instances`?";
        assert_eq!(diagnostics_error("ekiden.yaml", text, std::slice::from_ref(&fault)).to_string(), expect);
        let other = Diagnostic::new(Position::default(), "there is no app");
        let expect = "\
2 errors in ekiden.yaml
  ekiden.yaml:3:2: unknown field `instnaces`
     3 |  instnaces: 3
       |  ^^^^^^^^^ did you mean `instances`?
  ekiden.yaml: there is no app";
        assert_eq!(diagnostics_error("ekiden.yaml", text, &[fault, other]).to_string(), expect);
    }
}
