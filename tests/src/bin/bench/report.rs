//! Formats benchmark results for the terminal and for `docs/reference/benchmarks.md`.

use std::fmt::Write as _;
use std::path::Path;

/// A measurement and its optional target.
pub(crate) struct Row {
    what: String,
    value: f64,
    unit: &'static str,
    bound: Option<(Bound, f64)>,
}

#[derive(Clone, Copy)]
enum Bound {
    AtLeast,
    AtMost,
}

impl Row {
    pub(crate) fn at_least(what: impl Into<String>, value: f64, bound: f64, unit: &'static str) -> Self {
        Self { what: what.into(), value, unit, bound: Some((Bound::AtLeast, bound)) }
    }

    pub(crate) fn at_most(what: impl Into<String>, value: f64, bound: f64, unit: &'static str) -> Self {
        Self { what: what.into(), value, unit, bound: Some((Bound::AtMost, bound)) }
    }

    /// A measurement without a target.
    pub(crate) fn plain(what: impl Into<String>, value: f64, unit: &'static str) -> Self {
        Self { what: what.into(), value, unit, bound: None }
    }

    fn cells(&self) -> [String; 4] {
        let (bound, verdict) = match self.bound {
            None => (String::new(), ""),
            Some((Bound::AtLeast, it)) => {
                (format!("≥ {}", figure(it)), if self.value >= it { "met" } else { "**missed**" })
            }
            Some((Bound::AtMost, it)) => {
                (format!("≤ {}", figure(it)), if self.value <= it { "met" } else { "**missed**" })
            }
        };
        [self.what.clone(), format!("{} {}", figure(self.value), self.unit), bound, verdict.to_owned()]
    }
}

/// Formats a number with a precision that suits its magnitude.
pub(crate) fn figure(value: f64) -> String {
    match value {
        v if v >= 100.0 => format!("{v:.0}"),
        v if v >= 1.0 => format!("{v:.2}"),
        v => format!("{v:.3}"),
    }
}

struct Section {
    title: String,
    method: String,
    rows: Vec<Row>,
    raw: String,
}

/// All results of a run, in measurement order.
#[derive(Default)]
pub(crate) struct Table {
    sections: Vec<Section>,
}

impl Table {
    /// Starts a section.
    pub(crate) fn section(&mut self, title: &str) {
        eprintln!("== {title}");
        let title = title.to_owned();
        self.sections.push(Section { title, method: String::new(), rows: Vec::new(), raw: String::new() });
    }

    /// Describes the current section's method, in Markdown.
    pub(crate) fn describe_method(&mut self, text: &str) {
        if let Some(section) = self.sections.last_mut() {
            section.method.push_str(text.trim());
            section.method.push('\n');
        }
    }

    /// Prints a progress message.
    #[expect(clippy::unused_self, reason = "all terminal output goes through the table")]
    pub(crate) fn progress(&self, what: &str) {
        eprintln!("   {what} …");
    }

    /// Adds a row to the current section and prints it.
    pub(crate) fn push(&mut self, row: Row) {
        let [what, value, bound, verdict] = row.cells();
        eprintln!("   {what}: {value}  {bound}  {verdict}");
        if let Some(section) = self.sections.last_mut() {
            section.rows.push(row);
        }
    }

    /// Adds a table of raw measurements to the current section.
    pub(crate) fn raw(&mut self, caption: &str, heads: &[&str], lines: &[Vec<String>]) {
        let Some(section) = self.sections.last_mut() else { return };
        let _ = writeln!(section.raw, "\n{caption}:\n\n| {} |\n|{}", heads.join(" | "), "---|".repeat(heads.len()));
        for line in lines {
            let _ = writeln!(section.raw, "| {} |", line.join(" | "));
        }
    }

    /// Returns each section's title and Markdown. `when` is the time of measurement.
    fn markdown(&self, when: &str) -> Vec<(&str, String)> {
        self.sections.iter().map(|it| (it.title.as_str(), it.markdown(when))).collect()
    }

    /// Returns only the result tables, for stdout.
    pub(crate) fn summary(&self) -> String {
        self.sections.iter().fold(String::new(), |text, it| format!("{text}## {}\n\n{}\n", it.title, it.figures()))
    }

    /// Writes `head` and then the sections in `order`. Sections that were not rerun are copied from the existing file.
    pub(crate) fn write(&self, path: &Path, head: &str, when: &str, order: &[&str]) -> std::io::Result<()> {
        let before = std::fs::read_to_string(path).unwrap_or_default();
        let measured = self.markdown(when);
        let mut text = head.to_owned();
        for &title in order {
            let now = measured.iter().find(|(it, _)| *it == title).map(|(_, text)| text.clone());
            if let Some(section) = now.or_else(|| existing_section(&before, title)) {
                text.push('\n');
                text.push_str(section.trim_end());
                text.push('\n');
            }
        }
        std::fs::write(path, text)
    }

    /// Replaces or appends the measured sections, and leaves the rest of the file as it is.
    pub(crate) fn update(&self, path: &Path, when: &str) -> std::io::Result<()> {
        let mut text = std::fs::read_to_string(path)?;
        for (title, section) in self.markdown(when) {
            let section = format!("{}\n", section.trim_end());
            text = match existing_section(&text, title) {
                Some(old) => text.replacen(&old, &section, 1),
                None => format!("{text}\n{section}"),
            };
        }
        std::fs::write(path, text)
    }
}

impl Section {
    fn markdown(&self, when: &str) -> String {
        format!("## {}\n\n{}Measured {when}.\n\n{}{}", self.title, self.method, self.figures(), self.raw)
    }

    fn figures(&self) -> String {
        let mut text = "| Metric | Result | Target | |\n|---|---|---|---|\n".to_owned();
        for row in &self.rows {
            let _ = writeln!(text, "| {} |", row.cells().join(" | "));
        }
        text
    }
}

/// Returns the section with this title from an existing document, including its heading.
fn existing_section(document: &str, title: &str) -> Option<String> {
    let start = document.find(&format!("## {title}\n"))?;
    let rest = &document[start..];
    let end = rest[3..].find("\n## ").map_or(rest.len(), |it| it + 3);
    Some(rest[..end].to_owned())
}
