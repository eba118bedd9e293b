//! Turns a file's diagnostics into one error, in terms of the keys that the file uses.

mod keys;

use super::diagnostic::Diagnostic;
use super::tree;
use crate::error::{Error, Kind};
use std::collections::BTreeSet;

/// Further errors are only counted.
const MAX_REPORTED: usize = 20;

impl Diagnostic {
    /// Rewrites a server message using the app file's keys, unless the file uses Marathon's fields.
    pub(crate) fn in_terms_of(text: &str, message: &str) -> String {
        let uses_short_forms = tree::parse(text).is_ok_and(|it| keys::uses_short_forms(&it));
        if uses_short_forms { keys::in_file_terms(message) } else { message.to_owned() }
    }
}

/// Rewrites a file's diagnostics with the keys that it uses, without duplicates.
pub(crate) fn in_file_terms(text: &str, faults: &[Diagnostic]) -> Vec<Diagnostic> {
    let root = tree::parse(text).ok();
    let translated = faults.iter().map(|it| root.as_ref().map_or_else(|| it.clone(), |root| keys::translate(it, root)));
    // Apps that inherit a wrong value all report the same fault.
    let mut seen = BTreeSet::new();
    translated.filter(|it| seen.insert((it.at.line, it.at.column, it.message.clone()))).collect()
}

/// Combines a file's diagnostics into one error.
pub(crate) fn diagnostics_error(file: &str, text: &str, faults: &[Diagnostic]) -> Error {
    let faults = in_file_terms(text, faults);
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
    use crate::manifest::appfile::Position;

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
