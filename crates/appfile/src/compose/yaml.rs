//! Builds the tree of a Compose file from YAML events.
//!
//! This differs from the app file reader in three ways. A value behind an alias keeps the position where it is written, so
//! a position identifies one scalar. Every scalar becomes the string that Compose makes of it. The `!reset` and `!override`
//! tags are recorded.

use super::scalar;
use crate::{Data, Diagnostic, Field, Node, Position};
use serde_saphyr::granit_parser::{Event, Parser, ScalarStyle, ScanError, Span, StrInput, Tag};
use std::collections::{BTreeMap, BTreeSet};

/// Information that the tree does not hold.
#[derive(Debug, Default)]
pub(super) struct Annotations {
    /// Warnings about unquoted scalars that YAML does not read as written.
    pub(super) surprises: BTreeMap<Position, String>,
    /// Keys whose value is tagged `!reset`.
    pub(super) resets: BTreeSet<Position>,
    /// Keys whose value is tagged `!override`.
    pub(super) overrides: BTreeSet<Position>,
}

/// Parses a Compose file and expands its aliases and merge keys.
pub(super) fn parse(text: &str) -> Result<(Node, Annotations), Diagnostic> {
    // This also bounds the recursion and the copies below.
    Diagnostic::exceeded_limit(text).map_or(Ok(()), Err)?;
    let mut reader =
        Reader { parser: Parser::new_from_str(text), anchors: BTreeMap::new(), annotations: Annotations::default() };
    let root = reader.document().map_err(|fault| Diagnostic::false_space(text, 1..=fault.at.line).unwrap_or(fault))?;
    root.check_spaces(text)?;
    Ok((root, reader.annotations))
}

struct Reader<'a> {
    parser: Parser<'a, StrInput<'a>>,
    anchors: BTreeMap<usize, Node>,
    annotations: Annotations,
}

impl<'a> Reader<'a> {
    fn next(&mut self) -> Result<(Event<'a>, Position), Diagnostic> {
        match self.parser.next_event() {
            Some(Ok((event, span))) => {
                // A block map starts where its first key does; the length tells the two apart.
                let length = if matches!(event, Event::Scalar(..)) { span.len() } else { 0 };
                Ok((event, place(&span, length)))
            }
            Some(Err(err)) => Err(syntax_error(&err)),
            None => Ok((Event::StreamEnd, Position::default())),
        }
    }

    /// Reads the only document that is not empty.
    fn document(&mut self) -> Result<Node, Diagnostic> {
        let mut root = Node::new(Position::default(), Data::Null);
        loop {
            match self.next()? {
                (Event::StreamEnd, _) => return Ok(root),
                (event, at) if event.is_node() => match self.node(event, at)? {
                    node if node.is_null() => {}
                    node if root.is_null() => root = node,
                    _ => {
                        let hint = "merge them with `docker compose config --no-interpolate`, then import the result";
                        return Err(Diagnostic::new(at, "the file has more than one YAML document").hint(hint));
                    }
                },
                _ => {}
            }
        }
    }

    /// Reads the value that starts with `event`.
    fn node(&mut self, event: Event<'a>, at: Position) -> Result<Node, Diagnostic> {
        let anchor = event.anchor_id();
        let data = match event {
            Event::Alias(anchor) => {
                let node = self.anchors.get(&anchor).cloned();
                return node.ok_or_else(|| Diagnostic::new(at, "an alias refers to the value that contains it"));
            }
            Event::Scalar(text, style, _, tag) => self.scalar(&text, style, tag.as_deref(), at),
            Event::SequenceStart(..) => self.list()?,
            Event::MappingStart(..) => self.map()?,
            _ => return Err(Diagnostic::new(at, "invalid YAML: expected a value")),
        };
        let node = Node::new(at, data);
        self.anchors.extend(anchor.map(|it| (it, node.clone())));
        Ok(node)
    }

    fn scalar(&mut self, text: &str, style: ScalarStyle, tag: Option<&Tag>, at: Position) -> Data {
        if style != ScalarStyle::Plain || tag.is_some_and(|it| it.is_yaml_core_schema_tag("str")) {
            return Data::Text(text.to_owned());
        }
        let Some(value) = scalar::resolve(text) else { return Data::Null };
        self.annotations.surprises.extend(scalar::surprise(text, &value).map(|it| (at, it)));
        Data::Text(value)
    }

    fn list(&mut self) -> Result<Data, Diagnostic> {
        let mut items = Vec::new();
        loop {
            let (event, at) = self.next()?;
            if matches!(event, Event::SequenceEnd) {
                return Ok(Data::List(items));
            }
            let is_reset = has_tag(&event, "!reset");
            let item = self.node(event, at)?;
            items.extend((!is_reset).then_some(item));
        }
    }

    fn map(&mut self) -> Result<Data, Diagnostic> {
        let (mut fields, mut names, mut merged) = (Vec::new(), BTreeSet::new(), Vec::new());
        loop {
            let (event, at) = self.next()?;
            if matches!(event, Event::MappingEnd) {
                break;
            }
            let is_merge = event.scalar() == Some(("<<", ScalarStyle::Plain));
            let written = event.scalar().map(|it| it.0.to_owned());
            let key = self.node(event, at)?;
            let name = written.or_else(|| key.as_written().map(str::to_owned));
            let name = name.ok_or_else(|| Diagnostic::new(at, "a key must be a string"))?;
            if !names.insert(name.clone()) {
                return Err(Diagnostic::new(at, format!("duplicate key `{name}`")));
            }
            let (event, value_at) = self.next()?;
            self.annotations.resets.extend(has_tag(&event, "!reset").then_some(at));
            self.annotations.overrides.extend(has_tag(&event, "!override").then_some(at));
            let node = self.node(event, value_at)?;
            if is_merge {
                merged =
                    merged_fields(node).ok_or_else(|| Diagnostic::new(at, "`<<` takes a map or a list of maps"))?;
            } else {
                fields.push(Field { name, at, node });
            }
        }
        // The map's own keys win over merged ones, and earlier merged maps win over later ones.
        merged.retain(|it| names.insert(it.name.clone()));
        merged.append(&mut fields);
        Ok(Data::Map(merged))
    }
}

/// The entries that a merge key adds.
fn merged_fields(node: Node) -> Option<Vec<Field>> {
    let fields = |node: Node| if let Data::Map(fields) = node.data { Some(fields) } else { None };
    match node.data {
        Data::List(maps) => Some(maps.into_iter().map(fields).collect::<Option<Vec<_>>>()?.concat()),
        _ => fields(node),
    }
}

fn has_tag(event: &Event<'_>, name: &str) -> bool {
    event.tag().is_some_and(|it| it.original() == name)
}

fn place(span: &Span, length: usize) -> Position {
    Position { line: span.start.line(), column: span.start.col() + 1, length }
}

fn syntax_error(err: &ScanError) -> Diagnostic {
    Diagnostic::new(place(&Span::empty(*err.marker()), 1), format!("invalid YAML: {}", err.info()))
}
