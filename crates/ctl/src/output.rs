//! The output formats that all commands share.

mod interruption;
pub(crate) mod io;
pub(crate) mod table;

use crate::error::{Error, Kind, Result};
use clap::builder::{PossibleValue, TypedValueParser};
use perf::report::ReportFormat;
use serde_json::Value;
use serde_json_path::JsonPath;

/// An output format.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum Output {
    /// A human-readable table.
    #[default]
    Table,
    /// A table with full IDs and extra columns.
    Wide,
    /// The server's response as JSON.
    Json,
    /// The server's response as YAML.
    Yaml,
    /// One ID per line.
    Name,
    /// The full table as CSV.
    Csv,
    /// The matches of a path in the JSON, one per line.
    Path(JsonPath),
    /// A report format of `ekiden perf`.
    Report(ReportFormat),
}

/// The values of `--output`, with their help text.
const FORMATS: [(&str, &str); 7] = [
    ("table", "A human-readable table"),
    ("wide", "A table with full IDs and extra columns"),
    ("json", "The server's response as JSON"),
    ("yaml", "The server's response as YAML"),
    ("name", "One ID per line"),
    ("csv", "The table as comma-separated values"),
    ("jsonpath=", "The matches of a JSONPath such as `$[*].id`, one per line"),
];

impl Output {
    /// Parses a value of `--output`.
    pub(crate) fn parse(typed: &str) -> Result<Self, String> {
        Ok(match typed {
            "table" => Self::Table,
            "wide" => Self::Wide,
            "json" => Self::Json,
            "yaml" => Self::Yaml,
            "name" => Self::Name,
            "csv" => Self::Csv,
            _ => {
                let words: Vec<&str> = FORMATS.iter().map(|it| it.0).collect();
                let path = typed.strip_prefix("jsonpath=");
                Self::Path(parse_json_path(
                    path.ok_or_else(|| format!("`{typed}` is not one of {}…", words.join(", ")))?,
                )?)
            }
        })
    }

    /// Returns whether the format is for humans, which also prints the text around a table.
    pub(crate) const fn is_human_readable(&self) -> bool {
        matches!(self, Self::Table | Self::Wide)
    }

    /// Returns whether the format prints the server's response instead of a table.
    pub(crate) const fn is_value(&self) -> bool {
        matches!(self, Self::Json | Self::Yaml | Self::Path(_))
    }

    /// Returns whether IDs and times are printed in full.
    pub(crate) const fn is_full(&self) -> bool {
        matches!(self, Self::Wide | Self::Name | Self::Csv)
    }

    /// Formats a complete response.
    pub(crate) fn format_document(&self, value: &Value) -> Result<String> {
        Ok(match self {
            Self::Yaml => yaml(value)?,
            Self::Path(path) => format_matches(path, value),
            _ => format!("{value:#}\n"),
        })
    }

    /// Formats one item of a stream.
    pub(crate) fn format_item(&self, value: &Value) -> Result<String> {
        Ok(match self {
            Self::Yaml => format!("---\n{}", yaml(value)?),
            Self::Path(path) => format_matches(path, value),
            _ => format!("{value}\n"),
        })
    }
}

/// Parses `$[*].id`, or the `kubectl` forms `{[*].id}` and `{.id}`.
fn parse_json_path(typed: &str) -> Result<JsonPath, String> {
    let inner = typed.strip_prefix('{').and_then(|it| it.strip_suffix('}')).unwrap_or(typed);
    let whole = match inner.chars().next() {
        Some('$') => inner.to_owned(),
        Some('.' | '[') => format!("${inner}"),
        _ => format!("$.{inner}"),
    };
    JsonPath::parse(&whole)
        .map_err(|err| format!("`{typed}` is not a valid JSONPath: {err}; expected one such as `$[*].id`"))
}

/// Formats the matches of a path: strings unquoted, and other values as JSON.
fn format_matches(path: &JsonPath, value: &Value) -> String {
    let line = |it: &Value| it.as_str().map_or_else(|| it.to_string(), |it| crate::text::line(it).into_owned()) + "\n";
    path.query(value).all().into_iter().map(line).collect()
}

fn yaml(value: &Value) -> Result<String> {
    let text = serde_saphyr::to_string(value);
    text.map_err(|err| Error::new(Kind::Unexpected, format!("cannot print the result as YAML: {err}")))
}

/// Formats a line of CSV (RFC 4180). A value that a spreadsheet would run as a formula gets a leading apostrophe.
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

/// Parses `--output` and lists its values for completion.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OutputParser;

impl TypedValueParser for OutputParser {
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
        Some(Box::new(FORMATS.iter().map(|(word, what)| PossibleValue::new(*word).help(*what))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn parses_jsonpath_forms() {
        let value = json!([{ "id": "/a", "n": 1 }, { "id": "/b\u{1b}", "n": 2 }]);
        for (typed, expect) in [
            ("jsonpath=$[*].id", "/a\n/b\\u{1b}\n"),
            ("jsonpath={[*].id}", "/a\n/b\\u{1b}\n"),
            ("jsonpath=[?@.n == 2].n", "2\n"),
            ("jsonpath=$[0]", "{\"id\":\"/a\",\"n\":1}\n"),
            ("jsonpath=nothing", ""),
        ] {
            assert_eq!(Output::parse(typed).unwrap().format_document(&value).unwrap(), expect, "{typed}");
        }
        assert!(Output::parse("jsonpath=$[").unwrap_err().contains("is not a valid JSONPath"));
        assert!(Output::parse("xml").unwrap_err().contains("is not one of table, wide"));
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
    fn csv_quotes_commas_and_quotes() {
        assert_eq!(csv(["a", "b,c", "say \"no\"", "1\n2"].into_iter()), "a,\"b,c\",\"say \"\"no\"\"\",\"1\n2\"\n");
    }
}
