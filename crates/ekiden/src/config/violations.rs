//! Collects configuration errors.

use std::fmt;

/// Configuration errors, as pairs of key and message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Violations(Vec<(String, String)>);

impl Violations {
    /// Creates a list with a single error.
    pub(crate) fn one(key: &str, why: impl Into<String>) -> Self {
        Self(vec![(key.to_owned(), why.into())])
    }

    pub(crate) fn add(&mut self, key: &str, why: impl Into<String>) {
        self.0.push((key.to_owned(), why.into()));
    }

    /// Returns `value` if there are no errors.
    pub(crate) fn or<T>(self, value: T) -> Result<T, Self> {
        if self.0.is_empty() { Ok(value) } else { Err(self) }
    }
}

impl fmt::Display for Violations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let problems = if self.0.len() == 1 { "problem" } else { "problems" };
        let heading = format!("error: the configuration has {} {problems}", self.0.len());
        f.write_str(&format_list(
            &heading,
            self.0.iter().map(|(key, why)| format!("{key}: {}", why.replace('\n', "\n    "))),
        ))
    }
}

impl std::error::Error for Violations {}

/// Formats indented lines under a heading.
fn format_list(heading: &str, lines: impl IntoIterator<Item = String>) -> String {
    lines.into_iter().fold(format!("{heading}\n"), |text, line| text + "  " + &line + "\n")
}
