//! Collects configuration errors.

use super::aliases::FormerKeys;
use std::fmt;

/// Configuration errors.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Violations {
    /// Pairs of key and message.
    errors: Vec<(String, String)>,
    former_keys: FormerKeys,
}

impl Violations {
    /// Creates a list with a single error.
    pub(crate) fn one(key: &str, why: impl Into<String>) -> Self {
        Self { errors: vec![(key.to_owned(), why.into())], ..Self::default() }
    }

    /// Creates an empty list that reports these keys under their former names.
    pub(super) fn naming(former_keys: FormerKeys) -> Self {
        Self { errors: Vec::new(), former_keys }
    }

    pub(crate) fn add(&mut self, key: &str, why: impl Into<String>) {
        self.errors.push((self.former_keys.as_written(key), why.into()));
    }

    /// Returns `value` if there are no errors.
    pub(crate) fn or<T>(self, value: T) -> Result<T, Self> {
        if self.errors.is_empty() { Ok(value) } else { Err(self) }
    }
}

impl fmt::Display for Violations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let problems = if self.errors.len() == 1 { "problem" } else { "problems" };
        let heading = format!("error: the configuration has {} {problems}", self.errors.len());
        f.write_str(&format_list(
            &heading,
            self.errors.iter().map(|(key, why)| format!("{key}: {}", why.replace('\n', "\n    "))),
        ))
    }
}

impl std::error::Error for Violations {}

/// Formats indented lines under a heading.
fn format_list(heading: &str, lines: impl IntoIterator<Item = String>) -> String {
    lines.into_iter().fold(format!("{heading}\n"), |text, line| text + "  " + &line + "\n")
}
