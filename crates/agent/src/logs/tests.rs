//! Tests of the log reader against files written by a mock of Docker's log driver.

mod entry;
mod follow;
mod history;
mod merge;
mod mock_driver;
mod random;
mod store;

use super::line::Line;
use super::*;
use mock_driver::MockLogDriver;
use model::Stream;

/// Limits that no test log reaches.
const ALL: Limits = Limits { n_lines: usize::MAX, n_bytes: u64::MAX };

/// Reads everything that is currently available.
fn drain(reader: &mut Reader) -> Vec<Item> {
    reader.poll(ALL).unwrap().items
}

/// Returns the lines. Panics on a gap.
fn lines(items: Vec<Item>) -> Vec<Line> {
    let line = |item| match item {
        Item::Line(line) => line,
        Item::Gap(gap) => panic!("{gap:?}"),
    };
    items.into_iter().map(line).collect()
}

/// Returns each line's text, with gaps in brackets.
fn texts(items: &[Item]) -> Vec<String> {
    let text = |item: &Item| match item {
        Item::Line(line) => line.text.clone(),
        Item::Gap(Gap { lines: Some(n), .. }) => format!("[{n}]"),
        Item::Gap(_) => "[some]".to_owned(),
    };
    items.iter().map(text).collect()
}

/// Returns `line 3`, `line 4` and so on.
fn numbered(numbers: std::ops::Range<u64>) -> Vec<String> {
    numbers.map(|n| format!("line {n}")).collect()
}

/// Reads all of a finished log.
fn read_all(engine: &MockLogDriver, filter: Filter) -> Vec<Line> {
    let mut reader = Reader::open(&engine.path, filter).unwrap();
    reader.finish();
    lines(drain(&mut reader))
}
