//! Table and detail output. Columns fit their widest cell, and numbers are right-aligned.
//!
//! Scripts read CSV by column name, so CSV keeps the released names and values when a table is reworded. A heading or
//! field name of the form `SHOWN|CSV` has a separate name in CSV, and [`Cell::in_csv`] sets a separate value.

use crate::output::csv;
use crate::text;

/// The color of a cell. The text must convey the same meaning without it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Tone {
    /// No color.
    #[default]
    Plain,
    /// Healthy or successful.
    Good,
    /// In progress or waiting.
    Busy,
    /// Failed.
    Bad,
    /// Less important.
    Muted,
}

impl Tone {
    /// Wraps text in this tone's escape sequences if `color` is set.
    pub(crate) fn paint(self, text: &str, color: bool) -> String {
        let code = match self {
            Self::Good => "32",
            Self::Busy => "33",
            Self::Bad => "31",
            Self::Muted => "2",
            Self::Plain => return text.to_owned(),
        };
        if color { format!("\x1b[{code}m{text}\x1b[0m") } else { text.to_owned() }
    }
}

/// A table cell, free of control characters.
#[derive(Clone, Debug)]
pub(crate) struct Cell {
    text: String,
    /// The text with its line breaks, if it has any. Only a card shows them.
    block: Option<String>,
    /// The value in CSV, if it differs from `text`.
    csv: Option<String>,
    tone: Tone,
    right: bool,
}

impl Cell {
    /// Creates a colored cell.
    pub(crate) fn toned(text: impl AsRef<str>, tone: Tone) -> Self {
        let text = text.as_ref();
        let block = text.contains('\n').then(|| text::block(&text.trim_end().replace('\t', "    ")).into_owned());
        Self { text: text::line(text).into_owned(), block, csv: None, tone, right: false }
    }

    /// Creates a right-aligned cell.
    pub(crate) fn right(text: impl AsRef<str>) -> Self {
        Self { right: true, ..Self::toned(text, Tone::Plain) }
    }

    /// Sets the value to print in CSV instead of the text.
    pub(crate) fn in_csv(self, value: impl AsRef<str>) -> Self {
        Self { csv: Some(text::line(value.as_ref()).into_owned()), ..self }
    }

    fn csv_value(&self) -> &str {
        self.csv.as_deref().unwrap_or(&self.text)
    }
}

impl<T: AsRef<str>> From<T> for Cell {
    fn from(text: T) -> Self {
        Self::toned(text, Tone::Plain)
    }
}

/// A table with a header row.
#[derive(Clone, Debug)]
pub(crate) struct Table {
    heading: Vec<&'static str>,
    rows: Vec<Vec<Cell>>,
}

impl Table {
    pub(crate) fn new(heading: &[&'static str]) -> Self {
        Self { heading: heading.to_vec(), rows: Vec::new() }
    }

    /// Adds a row, which must have one cell per column.
    pub(crate) fn row(&mut self, cells: Vec<Cell>) {
        debug_assert_eq!(cells.len(), self.heading.len(), "one cell per column");
        self.rows.push(cells);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Returns the first cell of each row, one per line.
    pub(crate) fn names(&self) -> String {
        self.rows.iter().filter_map(|it| it.first()).map(|it| it.text.clone() + "\n").collect()
    }

    /// Formats the table as CSV.
    pub(crate) fn csv(&self, with_heading: bool) -> String {
        let heading: Vec<String> = self.heading.iter().map(|it| column(it)).collect();
        let heading = if with_heading { csv(heading.iter().map(String::as_str)) } else { String::new() };
        let rows = self.rows.iter().map(|row| csv(row.iter().map(Cell::csv_value)));
        heading + &rows.collect::<String>()
    }

    /// Formats the table as aligned text.
    pub(crate) fn render(&self, with_heading: bool, color: bool) -> String {
        let right = |n: usize| self.rows.first().is_some_and(|row| row[n].right);
        let heading =
            || self.heading.iter().enumerate().map(|(n, it)| Cell { right: right(n), ..Cell::from(shown(it)) });
        let heading: Option<Vec<Cell>> = with_heading.then(|| heading().collect());
        let rows: Vec<&Vec<Cell>> = heading.iter().chain(&self.rows).collect();
        let width = |n: usize| rows.iter().map(|row| width(&row[n].text)).max().unwrap_or(0);
        let widths: Vec<usize> = (0..self.heading.len()).map(width).collect();
        rows.into_iter().map(|row| line(row, &widths, color)).collect()
    }
}

/// Returns the name of a column or field as tables and cards show it.
fn shown(heading: &str) -> &str {
    heading.split_once('|').map_or(heading, |it| it.0)
}

/// Returns a column's CSV name. The last column of some tables has no header.
fn column(heading: &str) -> String {
    let heading = heading.split_once('|').map_or(heading, |it| it.1);
    if heading.is_empty() { "note".to_owned() } else { heading.to_lowercase().replace(' ', "_") }
}

/// The details of one object: a title line, then one field per line.
#[derive(Clone, Debug)]
pub(crate) struct Card {
    head: Vec<Cell>,
    fields: Vec<(&'static str, Cell)>,
}

impl Card {
    /// Creates a card. `head` follows the name on the title line.
    pub(crate) fn new(name: impl AsRef<str>, head: Vec<Cell>) -> Self {
        let head = std::iter::once(Cell::from(name)).chain(head).collect();
        Self { head, fields: Vec::new() }
    }

    /// Adds a field. Names may repeat.
    pub(crate) fn field(&mut self, name: &'static str, value: impl Into<Cell>) {
        self.fields.push((name, value.into()));
    }

    /// Formats the card as text.
    pub(crate) fn render(&self, color: bool) -> String {
        /// The minimum label width, so that most cards align the same way.
        const NAME_MIN: usize = 12;
        let head: Vec<String> =
            self.head.iter().filter(|it| !it.text.is_empty()).map(|it| it.tone.paint(&it.text, color)).collect();
        let width = self.fields.iter().map(|it| width(shown(it.0))).max().unwrap_or(0).max(NAME_MIN) + 1;
        // Further lines of a value are indented, so that they cannot pass for fields.
        let line_break = format!("\n  {:width$}", "");
        let fields = self.fields.iter().map(|(name, value)| {
            let value = value.block.as_ref().unwrap_or(&value.text).replace('\n', &line_break);
            format!("  {:<width$}{value}\n", shown(name))
        });
        format!("{}\n{}", head.join("  "), fields.collect::<String>())
    }

    /// Returns only the name.
    pub(crate) fn name(&self) -> String {
        format!("{}\n", self.head[0].text)
    }

    /// Formats the card as one CSV row, joining repeated fields.
    pub(crate) fn csv(&self, with_heading: bool) -> String {
        let mut columns = vec![("name".to_owned(), self.head[0].text.clone())];
        for (name, value) in &self.fields {
            let (name, value) = (column(name), value.csv_value());
            match columns.iter_mut().find(|it| it.0 == name) {
                Some((_, there)) => there.extend(["; ", value]),
                None => columns.push((name, value.to_owned())),
            }
        }
        let heading = if with_heading { csv(columns.iter().map(|it| it.0.as_str())) } else { String::new() };
        heading + &csv(columns.iter().map(|it| it.1.as_str()))
    }
}

fn line(row: &[Cell], widths: &[usize], color: bool) -> String {
    let mut line = String::new();
    let last = row.iter().rposition(|it| !it.text.is_empty()).unwrap_or(0);
    for (n, cell) in row.iter().enumerate().take(last + 1) {
        let fill = " ".repeat(widths[n] - width(&cell.text));
        let text = cell.tone.paint(&cell.text, color && !cell.text.is_empty());
        let gap = if n == 0 { "" } else { "  " };
        line.push_str(gap);
        match (cell.right, n == last) {
            (true, _) => line.push_str(&(fill + &text)),
            (false, true) => line.push_str(&text),
            (false, false) => line.push_str(&(text + &fill)),
        }
    }
    line + "\n"
}

/// Counts each character as one column.
fn width(text: &str) -> usize {
    text.chars().count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_card_indents_the_lines_of_a_value() {
        let mut card = Card::new("/db", Vec::new());
        card.field("cmd", "set -e\n\texec \x1bdb\n");
        assert_eq!(card.render(false), "/db\n  cmd          set -e\n                   exec \\u{1b}db\n");
    }

    fn table() -> Table {
        let mut table = Table::new(&["ID", "N", "STATE", "NOTE"]);
        table.row(vec!["/demo/web".into(), Cell::right("3"), Cell::toned("Running", Tone::Good), "".into()]);
        table.row(vec!["/a".into(), Cell::right("120"), "W\x1b[2J".into(), "x".into()]);
        table
    }

    #[test]
    fn columns_are_aligned_and_lines_have_no_trailing_space() {
        let expect = "\
ID           N  STATE      NOTE
/demo/web    3  Running
/a         120  W\\u{1b}[2J  x
";
        let rendered = table().render(true, false);
        assert_eq!(rendered, expect.replace("STATE      NOTE", "STATE       NOTE"));
        assert!(rendered.lines().all(|it| it == it.trim_end()));
    }

    #[test]
    fn csv_keeps_its_own_names_and_values() {
        let mut table = Table::new(&["ID", "SUMMARY|WHAT IT MEANS"]);
        table.row(vec!["a".into(), Cell::from("exited").in_csv("ended")]);
        assert_eq!(table.render(true, false), "ID  SUMMARY\na   exited\n");
        assert_eq!(table.csv(true), "id,what_it_means\na,ended\n");

        let mut card = Card::new("a", Vec::new());
        card.field("recovery|way back", Cell::from("pending").in_csv("not yet"));
        assert_eq!(card.render(false), "a\n  recovery     pending\n");
        assert_eq!(card.csv(true), "name,way_back\na,not yet\n");
    }

    #[test]
    fn omits_header() {
        assert_eq!(table().render(false, false).lines().count(), 2);
        assert_eq!(Table::new(&["ID"]).render(false, false), "");
    }

    #[test]
    fn color_does_not_change_layout() {
        let plain = table().render(true, true).replace("\x1b[32m", "").replace("\x1b[0m", "");
        assert_eq!(plain, table().render(true, false));
    }
}
