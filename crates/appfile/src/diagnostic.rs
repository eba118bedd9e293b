//! Errors and warnings with source positions.

/// Source lines longer than this are not printed.
const MAX_LINE_LENGTH: usize = 160;

/// A source position. Lines and columns count characters from 1, and 0 means unknown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    pub line: usize,
    pub column: usize,
    /// The length in characters on that line, if known.
    pub length: usize,
}

/// An error or warning at a position in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    pub at: Position,
    pub message: String,
    /// A suggested fix.
    pub hint: Option<String>,
    /// The setting has no effect, like a misspelled field, so the user may choose to ignore it.
    pub is_ignorable: bool,
}

impl Diagnostic {
    pub fn new(at: Position, what: impl Into<String>) -> Self {
        Self { at, message: what.into(), hint: None, is_ignorable: false }
    }

    #[must_use]
    pub fn hint(self, hint: impl Into<String>) -> Self {
        Self { hint: Some(hint.into()), ..self }
    }

    #[must_use]
    pub fn ignorable(self) -> Self {
        Self { is_ignorable: true, ..self }
    }

    /// Formats the diagnostic on one line.
    pub fn line(&self, file: &str) -> String {
        let hint = self.hint.as_ref().map(|it| format!("; {it}")).unwrap_or_default();
        format!("{}: {}{hint}", self.location(file), self.message)
    }

    pub(super) fn location(&self, file: &str) -> String {
        match self.at {
            Position { line: 0, .. } => file.to_owned(),
            Position { line, column, .. } => format!("{file}:{line}:{column}"),
        }
    }

    /// Returns the source line and a marker line with the hint.
    pub(super) fn snippet(&self, text: &str) -> Vec<String> {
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
