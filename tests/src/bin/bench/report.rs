//! Formats benchmark results for the terminal and for `docs/reference/benchmarks.md`.

use std::fmt::Write as _;
use std::path::Path;

const INTRODUCTION: &str = "# Benchmarks

`make bench` runs all benchmarks and writes this page; `make bench ONLY=\"plan commands\"` reruns only the named sections.
Compared systems take turns on one host whose cores also run the load generator, so ratios matter more than absolute figures.
The [design notes](../explanation/design/raft-and-storage.md#where-the-time-goes) have profiles, and [Guarantees](../explanation/guarantees.md#failover-times) has the failover times.

## Headline figures

Each figure links to its method.

";

const COLUMNS: &str = "| Metric | Result | Target | |\n|---|---|---|---|\n";

/// A measurement and its optional target.
pub(crate) struct Row {
    what: String,
    value: f64,
    unit: &'static str,
    bound: Option<(Bound, f64)>,
    is_headline: bool,
}

#[derive(Clone, Copy)]
enum Bound {
    AtLeast,
    AtMost,
}

impl Row {
    pub(crate) fn at_least(what: impl Into<String>, value: f64, bound: f64, unit: &'static str) -> Self {
        Self { bound: Some((Bound::AtLeast, bound)), ..Self::plain(what, value, unit) }
    }

    pub(crate) fn at_most(what: impl Into<String>, value: f64, bound: f64, unit: &'static str) -> Self {
        Self { bound: Some((Bound::AtMost, bound)), ..Self::plain(what, value, unit) }
    }

    /// A measurement without a target.
    pub(crate) fn plain(what: impl Into<String>, value: f64, unit: &'static str) -> Self {
        Self { what: what.into(), value, unit, bound: None, is_headline: false }
    }

    /// Moves the row from its section to the top of the page, if `is_headline` is set.
    pub(crate) fn headline_if(self, is_headline: bool) -> Self {
        Self { is_headline, ..self }
    }

    /// Moves the row from its section to the top of the page.
    pub(crate) fn headline(self) -> Self {
        self.headline_if(true)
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

    /// Returns only the result tables, for stdout.
    pub(crate) fn summary(&self) -> String {
        let mut text = String::new();
        for it in &self.sections {
            let _ = writeln!(text, "## {}\n\n{}", it.title, figures(it.rows.iter()));
        }
        text
    }

    /// Writes the page with its sections in `order`. `when` is the time of measurement. Sections that were not run, and
    /// the hardware section if it is `None`, are copied from the existing page.
    pub(crate) fn write(&self, path: &Path, hardware: Option<&str>, when: &str, order: &[&str]) -> std::io::Result<()> {
        let before = std::fs::read_to_string(path).unwrap_or_default();
        let mut text = format!("{INTRODUCTION}{COLUMNS}");
        let mut sections = vec![hardware.map(str::to_owned).or_else(|| existing_section(&before, "Hardware"))];
        for &title in order {
            let link = format!("](#{})", anchor(title));
            if let Some(section) = self.sections.iter().find(|it| it.title == title) {
                for [what, rest @ ..] in section.rows.iter().filter(|it| it.is_headline).map(Row::cells) {
                    let _ = writeln!(text, "| [{what}{link} | {} |", rest.join(" | "));
                }
                sections.push(Some(section.markdown(when)));
            } else {
                text.extend(before.split_inclusive('\n').filter(|it| it.starts_with("| [") && it.contains(&link)));
                sections.push(existing_section(&before, title));
            }
        }
        for section in sections.into_iter().flatten() {
            let _ = writeln!(text, "\n{}", section.trim_end());
        }
        std::fs::write(path, text)
    }
}

impl Section {
    fn markdown(&self, when: &str) -> String {
        let figures = figures(self.rows.iter().filter(|it| !it.is_headline));
        format!("## {}\n\n{}Measured {when}.\n\n{figures}{}", self.title, self.method, self.raw)
    }
}

fn figures<'a>(rows: impl Iterator<Item = &'a Row>) -> String {
    let mut text = COLUMNS.to_owned();
    for row in rows {
        let _ = writeln!(text, "| {} |", row.cells().join(" | "));
    }
    text
}

/// Returns the fragment that links to a heading.
fn anchor(title: &str) -> String {
    title.to_lowercase().replace(|it: char| !it.is_alphanumeric() && !matches!(it, ' ' | '-'), "").replace(' ', "-")
}

/// Returns the section with this title from an existing document, including its heading.
fn existing_section(document: &str, title: &str) -> Option<String> {
    let start = document.find(&format!("## {title}\n"))?;
    let rest = &document[start..];
    let end = rest[3..].find("\n## ").map_or(rest.len(), |it| it + 3);
    Some(rest[..end].to_owned())
}
