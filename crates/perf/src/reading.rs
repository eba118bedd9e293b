//! One run's value for one metric.

use serde::Serialize;

/// The keyword that starts a metric line in a benchmark's output.
pub const LINE_PREFIX: &str = "ekiden-metric";

/// Maximum length of a metric name.
const NAME_CHARS_MAX: usize = 100;

/// Whether lower or higher values are better.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Better {
    /// Lower is better, as for latency.
    #[default]
    Less,
    /// Higher is better, as for throughput.
    More,
}

/// A measured value.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Value {
    /// An amount. Zero means that no work was done.
    Amount(f64),
    /// A failure rate.
    Failures {
        /// Number of failures, at most `of`.
        failed: u64,
        /// Number of attempts. Zero means that no work was done.
        of: u64,
    },
}

impl Value {
    /// Returns the amount, or the fraction of attempts that failed.
    pub fn as_f64(self) -> f64 {
        match self {
            Self::Amount(it) => it,
            Self::Failures { failed, of } => failed as f64 / of as f64,
        }
    }
}

/// One run's value for one metric.
#[derive(Clone, Debug, PartialEq)]
pub struct Reading {
    /// The name: letters, digits and `-_.:/`.
    pub metric: String,
    /// The unit. Reports scale `s` and `bytes` to larger or smaller units.
    pub unit: String,
    /// Whether lower or higher values are better.
    pub better: Better,
    /// The measured value.
    pub value: Value,
}

impl Reading {
    /// Parses `ekiden-metric NAME VALUE [UNIT] [less|more]`, or returns `None` for any other line. A value such as
    /// `3/1200` means failures per attempts.
    ///
    /// # Errors
    ///
    /// Returns a message if the line starts with the keyword but is malformed.
    pub fn parse(line: &str) -> Option<Result<Self, String>> {
        let words: Vec<&str> = line.split_whitespace().collect();
        let (mark, rest) = words.split_first()?;
        (*mark == LINE_PREFIX).then(|| Self::from_fields(rest))
    }

    fn from_fields(words: &[&str]) -> Result<Self, String> {
        let form = || format!("expected `{LINE_PREFIX} NAME VALUE [UNIT] [less|more]`");
        let [name, value, rest @ ..] = words else { return Err(form()) };
        let (unit, better) = match rest {
            [] => ("", None),
            [word] => parse_direction(word).map_or((*word, None), |it| ("", Some(it))),
            [unit, word] => (*unit, Some(parse_direction(word).ok_or_else(form)?)),
            _ => return Err(form()),
        };
        if !is_name(name) {
            return Err(format!("invalid name `{name}`: use letters, digits and -_.:/"));
        }
        let value = parse_value(value).ok_or_else(|| {
            format!("invalid value `{value}`: use a number such as 12.5, or failures per attempts such as 3/1200")
        })?;
        if better == Some(Better::More) && matches!(value, Value::Failures { .. }) {
            return Err(format!("`{name}` counts failures, so more cannot be better"));
        }
        Ok(Self { metric: (*name).to_owned(), unit: unit.to_owned(), better: better.unwrap_or_default(), value })
    }
}

/// Returns whether this is a valid metric name.
pub fn is_name(it: &str) -> bool {
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "-_.:/".contains(it);
    !it.is_empty() && it.len() <= NAME_CHARS_MAX && it.chars().all(is_plain)
}

fn parse_direction(word: &str) -> Option<Better> {
    match word {
        "less" => Some(Better::Less),
        "more" => Some(Better::More),
        _ => None,
    }
}

fn parse_value(typed: &str) -> Option<Value> {
    if let Some((failed, of)) = typed.split_once('/') {
        let (failed, of) = (failed.parse().ok()?, of.parse().ok()?);
        return (failed <= of).then_some(Value::Failures { failed, of });
    }
    typed.parse().ok().filter(|it: &f64| it.is_finite()).map(Value::Amount)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_metric_lines() {
        let read = |line: &str| {
            let it = Reading::parse(line).unwrap().unwrap();
            (it.metric, it.value, it.unit, it.better)
        };
        let is = |name: &str, value, unit: &str, better| (name.to_owned(), value, unit.to_owned(), better);
        let failures = Value::Failures { failed: 3, of: 1200 };
        for (line, expect) in [
            ("ekiden-metric p95 12.5 ms", is("p95", Value::Amount(12.5), "ms", Better::Less)),
            ("  ekiden-metric rps 1e3 req/s more\r", is("rps", Value::Amount(1000.0), "req/s", Better::More)),
            ("ekiden-metric score 7 more", is("score", Value::Amount(7.0), "", Better::More)),
            ("ekiden-metric errors 3/1200 requests", is("errors", failures, "requests", Better::Less)),
        ] {
            assert_eq!(read(line), expect, "{line}");
        }
        for line in ["", "p95 12.5", "ekiden-metrics p95 12.5", "said ekiden-metric p95 1"] {
            assert_eq!(Reading::parse(line), None, "{line}");
        }
    }

    #[test]
    fn rejects_malformed_metric_lines() {
        for (line, why) in [
            ("ekiden-metric p95", "expected `ekiden-metric NAME VALUE"),
            ("ekiden-metric p95 1 ms up", "expected `ekiden-metric NAME VALUE"),
            ("ekiden-metric p,95 1", "invalid name `p,95`"),
            ("ekiden-metric p95 12,5", "invalid value `12,5`"),
            ("ekiden-metric p95 NaN", "invalid value `NaN`"),
            ("ekiden-metric errors 7/3", "invalid value `7/3`"),
            ("ekiden-metric errors 3/7 more", "cannot be better"),
        ] {
            let output = Reading::parse(line).unwrap().unwrap_err();
            assert!(output.contains(why), "{line}: {output}");
        }
    }
}
