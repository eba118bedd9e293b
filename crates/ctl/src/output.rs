//! The forms in which data is printed: one place decides for all verbs.

pub(crate) mod io;
pub(crate) mod table;
pub(crate) mod terminal;

use crate::error::{Error, Kind, Result};
use clap::builder::{PossibleValue, TypedValueParser};
use perf::report::Form;
use serde_json::Value;
use serde_json_path::JsonPath;

/// How data is printed.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum Output {
    /// Columns for people.
    #[default]
    Table,
    /// The same with full ids and more columns.
    Wide,
    /// JSON, as the server says it.
    Json,
    /// The same as YAML.
    Yaml,
    /// Ids alone, one a line.
    Name,
    /// The table with its values separated by commas, in full.
    Csv,
    /// What a path leads to in the JSON, one a line.
    Path(JsonPath),
    /// A report about performance, of the verb that makes them.
    Report(Form),
}

/// The words on the command line, and what each is for.
const WORDS: [(&str, &str); 7] = [
    ("table", "Columns for people"),
    ("wide", "The same with full ids and more columns"),
    ("json", "JSON, as the server says it"),
    ("yaml", "The same as YAML"),
    ("name", "Ids alone, one a line"),
    ("csv", "The table with its values separated by commas"),
    ("jsonpath=", "What a path such as `$[*].id` leads to in the JSON, one a line"),
];

impl Output {
    /// Reads a form as typed.
    pub(crate) fn parse(typed: &str) -> Result<Self, String> {
        Ok(match typed {
            "table" => Self::Table,
            "wide" => Self::Wide,
            "json" => Self::Json,
            "yaml" => Self::Yaml,
            "name" => Self::Name,
            "csv" => Self::Csv,
            _ => {
                let words: Vec<&str> = WORDS.iter().map(|it| it.0).collect();
                let path = typed.strip_prefix("jsonpath=");
                Self::Path(path_of(path.ok_or_else(|| format!("`{typed}` is none of {}…", words.join(", ")))?)?)
            }
        })
    }

    /// Whether people read it: then what stands beside a table is printed as well.
    pub(crate) const fn is_for_people(&self) -> bool {
        matches!(self, Self::Table | Self::Wide)
    }

    /// Whether it is made of what the server says, and not of a table.
    pub(crate) const fn is_value(&self) -> bool {
        matches!(self, Self::Json | Self::Yaml | Self::Path(_))
    }

    /// Whether ids and times are in full.
    pub(crate) const fn is_full(&self) -> bool {
        matches!(self, Self::Wide | Self::Name | Self::Csv)
    }

    /// A whole answer.
    pub(crate) fn whole(&self, value: &Value) -> Result<String> {
        Ok(match self {
            Self::Yaml => yaml(value)?,
            Self::Path(path) => found(path, value),
            _ => format!("{value:#}\n"),
        })
    }

    /// One of many that come one after another.
    pub(crate) fn one(&self, value: &Value) -> Result<String> {
        Ok(match self {
            Self::Yaml => format!("---\n{}", yaml(value)?),
            Self::Path(path) => found(path, value),
            _ => format!("{value}\n"),
        })
    }
}

/// A path as users write it: `$[*].id`, or as `kubectl` has it, `{[*].id}` and `{.id}`.
fn path_of(typed: &str) -> Result<JsonPath, String> {
    let inner = typed.strip_prefix('{').and_then(|it| it.strip_suffix('}')).unwrap_or(typed);
    let whole = match inner.chars().next() {
        Some('$') => inner.to_owned(),
        Some('.' | '[') => format!("${inner}"),
        _ => format!("$.{inner}"),
    };
    JsonPath::parse(&whole).map_err(|err| format!("`{typed}` is no path: {err}; write `$[*].id`"))
}

/// What a path leads to: texts as they are, everything else as JSON.
fn found(path: &JsonPath, value: &Value) -> String {
    let line = |it: &Value| it.as_str().map_or_else(|| it.to_string(), |it| crate::text::line(it).into_owned()) + "\n";
    path.query(value).all().into_iter().map(line).collect()
}

fn yaml(value: &Value) -> Result<String> {
    let text = serde_saphyr::to_string(value);
    text.map_err(|err| Error::new(Kind::Unexpected, format!("cannot print the result as YAML: {err}")))
}

/// Values as a line of CSV (RFC 4180). A value that a spreadsheet would run as a formula gets a leading apostrophe.
pub(crate) fn csv<'a>(values: impl Iterator<Item = &'a str>) -> String {
    let cell = |value: &str| {
        let text = if is_formula(value) { format!("'{value}") } else { value.to_owned() };
        if text.contains(['"', ',', '\n', '\r']) { format!("\"{}\"", text.replace('"', "\"\"")) } else { text }
    };
    values.map(cell).collect::<Vec<_>>().join(",") + "\n"
}

/// Signed numbers and the `-` that marks an empty cell are not formulas.
fn is_formula(value: &str) -> bool {
    let is_number = value.parse::<f64>().is_ok_and(f64::is_finite);
    value.trim_start().starts_with(['=', '+', '-', '@']) && value != "-" && !is_number
}

/// Reads a form, and tells shells which there are.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Forms;

impl TypedValueParser for Forms {
    type Value = Output;

    fn parse_ref(
        &self,
        command: &clap::Command,
        arg: Option<&clap::Arg>,
        value: &std::ffi::OsStr,
    ) -> Result<Self::Value, clap::Error> {
        TypedValueParser::parse_ref(&(|it: &str| Output::parse(it)), command, arg, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(WORDS.iter().map(|(word, what)| PossibleValue::new(*word).help(*what))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn paths_are_read_as_people_write_them() {
        let value = json!([{ "id": "/a", "n": 1 }, { "id": "/b\u{1b}", "n": 2 }]);
        for (typed, expect) in [
            ("jsonpath=$[*].id", "/a\n/b\\u{1b}\n"),
            ("jsonpath={[*].id}", "/a\n/b\\u{1b}\n"),
            ("jsonpath=[?@.n == 2].n", "2\n"),
            ("jsonpath=$[0]", "{\"id\":\"/a\",\"n\":1}\n"),
            ("jsonpath=nothing", ""),
        ] {
            assert_eq!(Output::parse(typed).unwrap().whole(&value).unwrap(), expect, "{typed}");
        }
        assert!(Output::parse("jsonpath=$[").unwrap_err().contains("is no path"));
        assert!(Output::parse("xml").unwrap_err().contains("is none of table, wide"));
    }

    #[test]
    fn csv_cells_are_never_formulas() {
        for text in ["=1+1", "+A1", "-2+3", "@SUM(A1)", " =1", "\t=1", "-inf", "--help"] {
            assert_eq!(csv([text].into_iter()), format!("'{text}\n"));
        }
        assert_eq!(csv(["=A(1,\"b\")"].into_iter()), "\"'=A(1,\"\"b\"\")\"\n");
        assert_eq!(csv(["-", "-1.5", "+3", "-1e-3", "a=b"].into_iter()), "-,-1.5,+3,-1e-3,a=b\n");
    }

    #[test]
    fn values_with_commas_and_quotes_stay_one_value() {
        assert_eq!(csv(["a", "b,c", "say \"no\"", "1\n2"].into_iter()), "a,\"b,c\",\"say \"\"no\"\"\",\"1\n2\"\n");
    }
}
