//! Checks a YAML or JSON file against the limits on nesting and expansion, without expanding its aliases.

use super::{Diagnostic, NAME_MAX, Position};
use crate::input::{self, MAX_BYTES, MAX_DEPTH, MAX_VALUES};
use serde_saphyr::granit_parser::{ErrorKind, Event, Marker, Options, Parser};
use std::collections::BTreeMap;

/// The size of a value with its aliases expanded.
#[derive(Clone, Copy, Default)]
struct Size {
    values: usize,
    bytes: usize,
    depth: usize,
}

impl Size {
    fn add(&mut self, other: Self) {
        self.values += other.values;
        self.bytes += other.bytes;
        self.depth = self.depth.max(other.depth);
    }

    fn exceeded_limit(self) -> Option<String> {
        let depth = (self.depth > MAX_DEPTH).then(too_deep);
        let values = (self.values > MAX_VALUES).then(input::too_many_values);
        depth.or(values).or_else(|| (self.bytes > MAX_BYTES).then(input::too_much_text))
    }
}

fn too_deep() -> String {
    input::too_deep("lists and maps")
}

/// Returns how many keys and values a file's aliases stand for, without expanding them. A file that exceeds a limit
/// counts as none, because it is never expanded.
pub fn aliased_values(text: &str) -> usize {
    let mut count = 0;
    if text.contains('*') && measure(text, &mut count).is_some() { 0 } else { count }
}

impl Diagnostic {
    /// Returns the first position at which a file exceeds a limit. Syntax errors are left to the parser that builds the
    /// tree.
    pub(crate) fn exceeded_limit(text: &str) -> Option<Self> {
        measure(text, &mut 0)
    }
}

/// Returns the first exceeded limit, and adds the values that aliases stand for to `aliased`.
fn measure(text: &str, aliased: &mut usize) -> Option<Diagnostic> {
    let fault =
        |at: &Marker, what| Diagnostic::new(Position { line: at.line(), column: at.col() + 1, length: 1 }, what);
    let mut options = Options::default();
    options.simple_key_max_lookahead = NAME_MAX;
    let mut anchors: BTreeMap<usize, Size> = BTreeMap::new();
    // The lists and maps around the current event, each with its anchor and the size of its content so far.
    let mut open: Vec<(Option<usize>, Size)> = Vec::new();
    // Parsers keep a copy of every anchored value, so nested anchors add up as well.
    let (mut total, mut anchored) = (Size::default(), Size::default());
    for event in Parser::new_from_str_with_options(text, options) {
        let (event, span) = match event {
            Ok(event) => event,
            Err(err) if matches!(err.kind(), ErrorKind::RecursionLimitExceeded) => {
                return Some(fault(err.marker(), too_deep()));
            }
            Err(_) => return None,
        };
        let single = Size { values: 1, bytes: event.scalar().map_or(0, |it| it.0.len()), depth: 0 };
        let (added, finished) = match event {
            Event::Scalar(..) => (single, Some((event.anchor_id(), single))),
            Event::Alias(anchor) => {
                let size = anchors.get(&anchor).copied().unwrap_or(single);
                *aliased += size.values;
                (size, Some((None, size)))
            }
            Event::SequenceStart(..) | Event::MappingStart(..) => {
                open.push((event.anchor_id(), single));
                (single, None)
            }
            Event::SequenceEnd | Event::MappingEnd => {
                let (anchor, size) = open.pop()?;
                (Size::default(), Some((anchor, Size { depth: size.depth + 1, ..size })))
            }
            _ => continue,
        };
        total.add(Size { depth: open.len() + added.depth, ..added });
        if let Some((anchor, size)) = finished {
            if let Some(anchor) = anchor {
                anchors.insert(anchor, size);
                anchored.add(size);
            }
            if let Some((_, parent)) = open.last_mut() {
                parent.add(size);
            }
        }
        if let Some(what) = total.exceeded_limit().or_else(|| anchored.exceeded_limit()) {
            return Some(fault(&span.start, what));
        }
    }
    None
}
