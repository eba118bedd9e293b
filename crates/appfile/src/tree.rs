//! Parses JSON or YAML into a tree with source positions.

mod limits;

pub use limits::aliased_values;

use super::aliases;
use super::diagnostic::Diagnostic;
pub use super::diagnostic::Position;
use crate::input::{self, MAX_DEPTH, MAX_VALUES};
use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Number, Value};
use serde_saphyr::{Location, Spanned};
use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;

/// A value and its position.
#[derive(Clone, Debug, PartialEq)]
pub struct Node {
    pub at: Position,
    pub data: Data,
    /// The source text of a number or boolean, so that `1.10` survives where a string is expected.
    written: String,
}

/// The value of a node.
#[derive(Clone, Debug, PartialEq)]
pub enum Data {
    Null,
    Bool(bool),
    Number(Number),
    Text(String),
    List(Vec<Node>),
    Map(Vec<Field>),
}

/// A map entry.
#[derive(Clone, Debug, PartialEq)]
pub struct Field {
    pub name: String,
    /// The position of the key.
    pub at: Position,
    pub node: Node,
}

impl Node {
    pub fn new(at: Position, data: Data) -> Self {
        Self { at, data, written: String::new() }
    }

    pub fn text(at: Position, text: impl Into<String>) -> Self {
        Self::new(at, Data::Text(text.into()))
    }

    pub fn number(at: Position, number: impl Into<Number>) -> Self {
        let number = number.into();
        Self { at, written: number.to_string(), data: Data::Number(number) }
    }

    pub fn list(at: Position, items: Vec<Self>) -> Self {
        Self::new(at, Data::List(items))
    }

    /// Creates a map whose fields share its position.
    pub fn map<const N: usize>(at: Position, fields: [(&str, Self); N]) -> Self {
        let field = |(name, node): (&str, Self)| Field { name: name.to_owned(), at, node };
        Self::new(at, Data::Map(fields.into_iter().map(field).collect()))
    }

    /// Converts a JSON value, giving every node the position `at`.
    pub fn from_json(at: Position, value: &Value) -> Self {
        let data = match value {
            Value::Null => Data::Null,
            Value::Bool(it) => Data::Bool(*it),
            Value::Number(it) => Data::Number(it.clone()),
            Value::String(it) => Data::Text(it.clone()),
            Value::Array(items) => Data::List(items.iter().map(|it| Self::from_json(at, it)).collect()),
            Value::Object(fields) => {
                let field =
                    |(name, it): (&String, &Value)| Field { name: name.clone(), at, node: Self::from_json(at, it) };
                Data::Map(fields.iter().map(field).collect())
            }
        };
        let written =
            if matches!(value, Value::Bool(_) | Value::Number(_)) { value.to_string() } else { String::new() };
        Self { at, data, written }
    }

    /// Converts to JSON, dropping positions.
    pub fn to_json(&self) -> Value {
        match &self.data {
            Data::Null => Value::Null,
            Data::Bool(it) => Value::Bool(*it),
            Data::Number(it) => Value::Number(it.clone()),
            Data::Text(it) => Value::String(it.clone()),
            Data::List(items) => items.iter().map(Self::to_json).collect(),
            Data::Map(fields) => {
                Value::Object(fields.iter().map(|it| (it.name.clone(), it.node.to_json())).collect::<Map<_, _>>())
            }
        }
    }

    pub const fn is_null(&self) -> bool {
        matches!(self.data, Data::Null)
    }

    /// Returns the fields, if this is a map.
    pub fn fields(&self) -> Option<&[Field]> {
        let Data::Map(fields) = &self.data else { return None };
        #[cfg(test)]
        tests::FIELDS_VISITED.set(tests::FIELDS_VISITED.get() + fields.len());
        Some(fields)
    }

    /// Returns a field's value unless it is absent or null.
    pub fn get(&self, name: &str) -> Option<&Self> {
        let field = self.fields()?.iter().find(|it| it.name == name);
        field.map(|it| &it.node).filter(|it| !it.is_null())
    }

    pub fn as_text(&self) -> Option<&str> {
        if let Data::Text(text) = &self.data { Some(text) } else { None }
    }

    /// Returns a scalar's source text, such as `no`, `1.10` or `8080`.
    pub fn as_written(&self) -> Option<&str> {
        match &self.data {
            Data::Text(text) => Some(text),
            Data::Bool(_) | Data::Number(_) => Some(&self.written),
            _ => None,
        }
    }

    /// Names the type for error messages.
    pub const fn kind(&self) -> &'static str {
        match self.data {
            Data::Null => "nothing",
            Data::Bool(_) => "a boolean",
            Data::Number(_) => "a number",
            Data::Text(_) => "a string",
            Data::List(_) => "a list",
            Data::Map(_) => "a map",
        }
    }

    /// Returns the position of a Marathon error path such as `/container/portMappings(0)/hostPort`, or of its closest
    /// existing ancestor.
    pub fn position_of(&self, path: &str) -> Position {
        let parts = path.split(['/', '(', ')']).filter(|it| !it.is_empty());
        let (mut node, mut place) = (self, self.at);
        for part in parts {
            let next = match &node.data {
                Data::Map(fields) => fields.iter().find(|it| it.name == part).map(|it| (it.at, &it.node)),
                Data::List(items) => part.parse().ok().and_then(|it: usize| items.get(it)).map(|it| (it.at, it)),
                _ => None,
            };
            let Some((at, it)) = next else { break };
            (node, place) = (it, at);
        }
        place
    }

    /// Rejects a file that is valid YAML only by accident: a character that looks like a space has become part of a key,
    /// or has turned `key: value` into a single string.
    pub fn check_spaces(&self, text: &str) -> Result<(), Diagnostic> {
        let line = self.line_with_false_space(&text.lines().collect::<Vec<_>>());
        line.and_then(|it| Diagnostic::false_space(text, it..=it)).map_or(Ok(()), Err)
    }

    fn line_with_false_space(&self, lines: &[&str]) -> Option<usize> {
        let is_false = |it: char| input::false_space(it).is_some();
        let is_joined = |text: &str| text.split_once(':').is_some_and(|it| it.1.starts_with(is_false));
        match &self.data {
            // Only an unquoted string at the start of a line can have been meant as a key or a list item.
            Data::Text(text) if is_joined(text) || text.trim_start_matches('-').starts_with(is_false) => {
                let line = lines.get(self.at.line.checked_sub(1)?)?.trim_start_matches(' ');
                let is_alone = !line.is_empty() && self.at.length > 0 && text.starts_with(line);
                (is_alone && !text.contains('\n')).then_some(self.at.line)
            }
            Data::List(items) => items.iter().find_map(|it| it.line_with_false_space(lines)),
            Data::Map(fields) => fields.iter().find_map(|it| {
                let is_damaged = it.name.starts_with(is_false) || it.name.ends_with(is_false) || is_joined(&it.name);
                if is_damaged { Some(it.at.line) } else { it.node.line_with_false_space(lines) }
            }),
            _ => None,
        }
    }

    /// Applies `over` as a merge patch (RFC 7396): maps merge recursively, and null removes a key.
    #[must_use]
    pub fn merged(self, over: Self) -> Self {
        let (Data::Map(fields), Data::Map(more)) = (self.data, &over.data) else { return over };
        let mut remaining: BTreeMap<&str, &Field> = more.iter().map(|it| (it.name.as_str(), it)).collect();
        let merge = |field: Field| match remaining.remove(field.name.as_str()) {
            None => Some(field),
            Some(new) if new.node.is_null() => None,
            Some(new) => {
                let node = field.node.spelled_like(new).merged(new.node.clone());
                Some(Field { name: field.name, at: new.at, node })
            }
        };
        let mut fields: Vec<Field> = fields.into_iter().filter_map(merge).collect();
        fields.extend(more.iter().filter(|it| remaining.contains_key(it.name.as_str())).cloned());
        Self::new(over.at, Data::Map(fields))
    }

    /// Renames the keys that `over` sets under their other name, so that a merge overrides them.
    fn spelled_like(mut self, over: &Field) -> Self {
        let Data::Map(fields) = &mut self.data else { return self };
        for &(form, current, _) in aliases::ALIASES.iter().filter(|(form, ..)| *form == over.name) {
            let is_this_key = |field: &Field| aliases::current(form, &field.name) == current;
            if let Some(overriding) = over.node.fields().unwrap_or_default().iter().find(|field| is_this_key(field))
                && !fields.iter().any(|field| field.name == overriding.name)
                && let Some(field) = fields.iter_mut().find(|field| is_this_key(field))
            {
                field.name.clone_from(&overriding.name);
            }
        }
        self
    }
}

impl Diagnostic {
    /// Finds a character that looks like a space where the syntax needs a real one: in the indentation, after a list dash,
    /// or next to the colon of a key. Parsers report these on a later line, or as something else.
    pub fn false_space(text: &str, lines: RangeInclusive<usize>) -> Option<Self> {
        let in_line = |(line, number): (&str, usize)| {
            let is_indent = |it: char| it.is_whitespace() || it == '-' || input::false_space(it).is_some();
            let content = line.trim_start_matches(is_indent);
            let indent = 0..line.len() - content.len();
            let colon = content.find(':').filter(|_| !content.starts_with('#')).map(|it| indent.end + it);
            line.char_indices().zip(1..).find_map(|((offset, character), column)| {
                let name = input::false_space(character)?;
                let touches_colon = colon.is_some_and(|it| offset == it + 1 || offset + character.len_utf8() == it);
                (indent.contains(&offset) || touches_colon).then(|| {
                    let what = format!("this line has {name} (U+{:04X})", u32::from(character));
                    Self::new(Position { line: number, column, length: 1 }, what)
                        .hint("replace it with an ordinary space")
                })
            })
        };
        text.lines().zip(1..=*lines.end()).skip(lines.start().saturating_sub(1)).find_map(in_line)
    }
}

/// The maximum length of a key, including quotes.
const NAME_MAX: usize = 64 * 1024;

/// Parses a file as JSON if it starts with a brace or bracket, and as YAML otherwise.
pub fn parse(text: &str) -> Result<Node, Diagnostic> {
    Diagnostic::exceeded_limit(text).map_or(Ok(()), Err)?;
    let root = parse_syntax(text).map_err(|fault| Diagnostic::false_space(text, 1..=fault.at.line).unwrap_or(fault))?;
    root.check_spaces(text)?;
    Ok(root)
}

fn parse_syntax(text: &str) -> Result<Node, Diagnostic> {
    if text.trim_start().starts_with(['{', '[']) {
        let value: Result<Value, _> = serde_json::from_str(text);
        value.map_err(|err| json_error(&err))?;
    }
    let options = serde_saphyr::options! {
        with_snippet: false,
        strict_booleans: true,
        // The limits have been checked. The parser's own budget must not reject anything within them.
        budget: serde_saphyr::budget! {
            max_depth: MAX_DEPTH,
            max_nodes: 2 * MAX_VALUES,
            max_events: 4 * MAX_VALUES,
            max_aliases: MAX_VALUES,
            max_anchors: MAX_VALUES,
            max_merge_keys: MAX_VALUES,
            enforce_alias_anchor_ratio: false,
            simple_key_max_lookahead: NAME_MAX,
        },
    };
    let tree: Spanned<Tree> = serde_saphyr::from_str_with_options(text, options).map_err(|err| yaml_error(&err))?;
    Ok(node(text, tree))
}

fn json_error(err: &serde_json::Error) -> Diagnostic {
    let (line, column) = (err.line(), err.column());
    let why = err.to_string();
    let why = why.strip_suffix(&format!(" at line {line} column {column}")).unwrap_or(&why);
    Diagnostic::new(Position { line, column, length: 1 }, format!("invalid JSON: {why}"))
}

fn yaml_error(err: &serde_saphyr::Error) -> Diagnostic {
    let place = err.location().map(|it| place(&it)).unwrap_or_default();
    let why = err.to_string();
    let (why, _) = why.rsplit_once(" at line ").unwrap_or((&why, ""));
    let what = match err {
        serde_saphyr::Error::DuplicateMappingKey { .. } => {
            let name = why.strip_prefix("duplicate mapping key: ").and_then(|it| it.split(',').next());
            format!("`{}` is defined twice", name.unwrap_or("a field"))
        }
        serde_saphyr::Error::MultipleDocuments { .. } => {
            "multiple YAML documents are not supported; use one file for each".to_owned()
        }
        _ => format!("invalid YAML: {why}"),
    };
    Diagnostic::new(Position { length: place.length.max(1), ..place }, what)
}

/// Inserts `node` at `path` unless that is already set. Returns whether it did.
pub(super) fn insert_at(fields: &mut Vec<Field>, at: Position, path: &[&str], node: Node) -> bool {
    let [name, rest @ ..] = path else { return false };
    let index = fields.iter().position(|it| it.name == *name).unwrap_or_else(|| {
        fields.push(Field { name: (*name).to_owned(), at, node: Node::new(at, Data::Null) });
        fields.len() - 1
    });
    let there = &mut fields[index].node;
    if rest.is_empty() {
        let is_free = there.is_null();
        if is_free {
            *there = node;
        }
        return is_free;
    }
    if there.is_null() {
        *there = Node::new(at, Data::Map(Vec::new()));
    }
    match &mut there.data {
        Data::Map(inner) => insert_at(inner, at, rest, node),
        _ => false,
    }
}

fn place(it: &Location) -> Position {
    Position { line: it.line() as usize, column: it.column() as usize, length: it.span().len() as usize }
}

/// A value with the parser's own spans.
enum Tree {
    Leaf(Data),
    List(Vec<Spanned<Tree>>),
    Map(Vec<(Spanned<String>, Spanned<Tree>)>),
}

fn node(text: &str, tree: Spanned<Tree>) -> Node {
    let at = place(&tree.referenced);
    match tree.value {
        Tree::List(items) => Node::list(at, items.into_iter().map(|it| node(text, it)).collect()),
        Tree::Map(fields) => {
            let field = |(name, it): (Spanned<String>, _)| Field {
                at: place(&name.referenced),
                name: name.value,
                node: node(text, it),
            };
            Node::new(at, Data::Map(fields.into_iter().map(field).collect()))
        }
        Tree::Leaf(data @ (Data::Bool(_) | Data::Number(_))) => {
            let span = tree.defined.span();
            let range = span.byte_offset().zip(span.byte_len()).map(|(it, n)| it as usize..(it + n) as usize);
            let written = range.and_then(|it| text.get(it)).unwrap_or_default().to_owned();
            Node { at, data, written }
        }
        Tree::Leaf(data) => Node::new(at, data),
    }
}

impl<'de> Deserialize<'de> for Tree {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(TreeVisitor)
    }
}

struct TreeVisitor;

impl<'de> Visitor<'de> for TreeVisitor {
    type Value = Tree;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    fn visit_unit<E>(self) -> Result<Tree, E> {
        Ok(Tree::Leaf(Data::Null))
    }

    fn visit_bool<E>(self, it: bool) -> Result<Tree, E> {
        Ok(Tree::Leaf(Data::Bool(it)))
    }

    fn visit_i64<E>(self, it: i64) -> Result<Tree, E> {
        Ok(Tree::Leaf(Data::Number(it.into())))
    }

    fn visit_u64<E>(self, it: u64) -> Result<Tree, E> {
        Ok(Tree::Leaf(Data::Number(it.into())))
    }

    fn visit_f64<E>(self, it: f64) -> Result<Tree, E> {
        Ok(Tree::Leaf(Number::from_f64(it).map_or(Data::Null, Data::Number)))
    }

    fn visit_str<E>(self, it: &str) -> Result<Tree, E> {
        Ok(Tree::Leaf(Data::Text(it.to_owned())))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Tree, A::Error> {
        let mut list = Vec::new();
        while let Some(it) = items.next_element()? {
            list.push(it);
        }
        Ok(Tree::List(list))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Tree, A::Error> {
        let mut map = Vec::new();
        while let Some(it) = fields.next_entry()? {
            map.push(it);
        }
        Ok(Tree::Map(map))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use std::cell::Cell;

    thread_local! {
        pub(super) static FIELDS_VISITED: Cell<usize> = const { Cell::new(0) };
    }

    impl Node {
        /// Counts the map entries that `work` scans, as a measure of effort that does not depend on a clock.
        pub(crate) fn count_visits(work: impl FnOnce()) -> usize {
            FIELDS_VISITED.set(0);
            work();
            FIELDS_VISITED.get()
        }
    }

    #[test]
    fn any_number_of_aliases_may_share_an_anchor() {
        let root = parse(&format!("a: &a {{ b: 1 }}\nall: [{}]", "*a, { <<: *a }, ".repeat(200))).unwrap();
        assert_eq!(root.to_json()["all"], json!(vec![json!({ "b": 1 }); 400]));
    }

    #[test]
    fn rejects_excessive_nesting() {
        let json = |depth| "[".repeat(depth) + &"]".repeat(depth);
        // An unoptimized build needs the stack size of a main thread for this.
        let thread = std::thread::Builder::new().stack_size(8 << 20);
        assert!(thread.spawn(move || parse(&json(MAX_DEPTH)).is_ok()).unwrap().join().unwrap());
        for depth in [MAX_DEPTH + 1, 200, 20_000] {
            for text in [json(depth), format!("a: {}", json(depth)), "- ".repeat(depth)] {
                let what = parse(&text).unwrap_err().message;
                assert_eq!(what, "lists and maps are nested deeper than the limit of 64 levels", "{depth}");
            }
        }
    }

    #[test]
    fn reports_lookalike_spaces_on_their_line() {
        for (text, line, column) in [
            ("project:~ demo\napps:\n  web: {}\n", 1, 9),
            ("apps:\n~~web:\n    image: x\n", 2, 1),
            ("env:\n  ~A: b\n", 2, 3),
            ("env:\n  A~: b\n", 2, 4),
            ("web:\n  image:~x\n", 2, 9),
            ("run:\n  -~a\n", 2, 4),
            ("{\n~\"a\": 1}", 2, 1),
        ] {
            let fault = parse(&text.replace('~', "\u{a0}")).unwrap_err();
            let expected = ("this line has a no-break space (U+00A0)", line, column);
            assert_eq!((&*fault.message, fault.at.line, fault.at.column), expected, "{text}");
        }
        let text = "# a:~b\na: prix~:~5\nb: |\n  c:~d\ne:\n- \"f:~g\"\n".replace('~', "\u{a0}");
        assert!(parse(&text).is_ok(), "values and comments may contain them");
    }

    #[test]
    fn parses_json_and_yaml_alike() {
        let yaml = "id: /a\ncpus: 0.5\nenv:\n  NO: no\n  V: 1.10\nargs: [a, \"1\"]\ntty: true\nuser:\n";
        let expect = json!({
            "id": "/a", "cpus": 0.5, "env": { "NO": "no", "V": 1.1 }, "args": ["a", "1"], "tty": true, "user": null,
        });
        assert_eq!(parse(yaml).unwrap().to_json(), expect);
        // Uses tab indentation and escapes that only JSON allows.
        let text = "{\n\t\"id\":\"\\/a\",\"x\":[1,-2.5,1e3],\"e\":\"\\ud83d\\ude00\"}";
        assert_eq!(parse(text).unwrap().to_json(), serde_json::from_str::<Value>(text).unwrap());
    }

    #[test]
    fn keeps_positions_and_source_text() {
        let tree = parse("apps:\n  web:\n    env: { V: 1.10, ON: true }\n").unwrap();
        let env = tree.get("apps").and_then(|it| it.get("web")).and_then(|it| it.get("env")).unwrap();
        assert_eq!(env.get("V").and_then(Node::as_written), Some("1.10"));
        assert_eq!(env.get("ON").and_then(Node::as_written), Some("true"));
        assert_eq!(tree.position_of("/apps/web/env/V"), Position { line: 3, column: 12, length: 1 });
        assert_eq!(tree.position_of("/apps/web/none/of/it").line, 2, "the closest existing ancestor");
    }

    #[test]
    fn resolves_marathon_error_paths() {
        let tree = parse("[{\"a\": [\n1,\n2]}]").unwrap();
        assert_eq!(tree.position_of("(0)/a(1)").line, 3);
    }

    #[test]
    fn reports_syntax_errors_with_positions() {
        for (text, what, line, column) in [
            ("{\"a\": 0.5.}", "invalid JSON: expected `,` or `}`", 1, 10),
            ("a: 1\na: 2\n", "`a` is defined twice", 2, 1),
            ("{\"a\": 1, \"a\": 2}", "`a` is defined twice", 1, 10),
            ("a:\n  b: 1\n c: 2\n", "invalid YAML: while parsing a block mapping, did not find expected key", 3, 2),
            ("a: 1\n---\nb: 1\n", "multiple YAML documents are not supported; use one file for each", 3, 1),
        ] {
            let fault = parse(text).unwrap_err();
            assert_eq!((&*fault.message, fault.at.line, fault.at.column), (what, line, column), "{text}");
        }
    }

    #[test]
    fn rejects_alias_bomb() {
        let mut bomb = "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n".to_owned();
        for n in 1..9 {
            let aliases = vec![format!("*a{}", n - 1); 10].join(", ");
            bomb.extend([format!("a{n}: &a{n} ["), aliases, "]\n".to_owned()]);
        }
        assert_eq!(parse(&bomb).unwrap_err().message, input::too_many_values());
    }

    #[test]
    fn merges_trees() {
        let merged = |a: &str, b: &str| parse(a).unwrap().merged(parse(b).unwrap()).to_json();
        assert_eq!(
            merged("a: {b: 1, c: 2}\nd: 3", "a: {b: 4, c: null, e: 5}"),
            json!({ "a": { "b": 4, "e": 5 }, "d": 3 })
        );
        assert_eq!(merged("a: [1, 2]", "a: [3]"), json!({ "a": [3] }));
    }
}
