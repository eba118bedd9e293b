//! Renders results as reports for reviewers, CI systems and monitoring.

mod html;
mod junit;
mod markdown;
pub mod numbers;
mod plot;
mod prometheus;
mod teamcity;

pub use markdown::escape_markdown;

use crate::gate::{Finding, GateResult, Verdict};
use crate::measured::Pair;

/// A report format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReportFormat {
    /// A self-contained HTML page.
    Html,
    /// A table for a pull request.
    Markdown,
    /// JUnit XML, with one test per metric.
    Junit,
    /// TeamCity statistic service messages.
    Teamcity,
    /// The Prometheus text format.
    Prometheus,
}

impl ReportFormat {
    /// All formats.
    pub const ALL: [Self; 5] = [Self::Html, Self::Markdown, Self::Junit, Self::Teamcity, Self::Prometheus];

    /// Returns the name used on the command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Html => "html",
            Self::Markdown => "markdown",
            Self::Junit => "junit",
            Self::Teamcity => "teamcity",
            Self::Prometheus => "prometheus",
        }
    }

    /// Returns the description for help output.
    pub const fn description(self) -> &'static str {
        match self {
            Self::Html => "A self-contained page with plots",
            Self::Markdown => "A table for a pull request",
            Self::Junit => "JUnit XML, with one test per metric",
            Self::Teamcity => "TeamCity service messages",
            Self::Prometheus => "Metrics in the Prometheus text format",
        }
    }

    /// Returns the report's file name.
    pub const fn file_name(self) -> &'static str {
        match self {
            Self::Html => "report.html",
            Self::Markdown => "report.md",
            Self::Junit => "junit.xml",
            Self::Teamcity => "teamcity.txt",
            Self::Prometheus => "metrics.prom",
        }
    }

    /// Renders the results for the subject called `name`.
    pub fn render(self, name: &str, judgement: &GateResult) -> String {
        match self {
            Self::Html => html::render(name, judgement),
            Self::Markdown => markdown::render(name, judgement),
            Self::Junit => junit::render(name, judgement),
            Self::Teamcity => teamcity::render(name, judgement),
            Self::Prometheus => prometheus::render(name, judgement),
        }
    }
}

/// Returns a one-line summary.
pub fn summary_line(judgement: &GateResult) -> String {
    let those = |verdict: Verdict| {
        let them = judgement.findings.iter().filter(|it| it.verdict == verdict);
        them.map(|it| format!("{} {}", it.metric, change(it)).trim_end().to_owned()).collect::<Vec<_>>().join(", ")
    };
    match judgement.verdict {
        Verdict::Pass => "no worse than its parent".to_owned(),
        Verdict::Warn => format!("slightly worse than its parent: {}", those(Verdict::Warn)),
        Verdict::Inconclusive => format!("inconclusive: {}", those(Verdict::Inconclusive)),
        Verdict::Fail => format!("worse than its parent: {}", those(Verdict::Fail)),
    }
}

/// Formats each side's median with its unit, or `-` if there is none.
pub fn medians(it: &Finding) -> Pair<String> {
    it.medians.map(|median| median.map_or_else(|| "-".to_owned(), |value| format_value(it, value)))
}

/// Formats the change from parent to child. Empty if unknown.
pub fn change(it: &Finding) -> String {
    it.ratio.map(|it| numbers::change(it.value)).unwrap_or_default()
}

/// Formats the 95% confidence interval. Empty if unknown.
pub fn interval(it: &Finding) -> String {
    it.ratio.map(|it| format!("{} … {}", numbers::change(it.low), numbers::change(it.high))).unwrap_or_default()
}

/// Formats the verdict and its explanation.
pub fn remark(it: &Finding) -> String {
    match (&it.why, it.verdict) {
        (Some(why), verdict) => format!("{}: {why}", verdict.name()),
        (None, Verdict::Fail) => {
            // The threshold is an upper bound, or a lower bound if higher is better.
            let is_beyond = it.ratio.is_some_and(|ratio| (ratio.value > it.threshold) == (it.threshold > 1.0));
            format!("fail: {}beyond {}", if is_beyond { "" } else { "may be " }, numbers::change(it.threshold))
        }
        (None, verdict) => verdict.name().to_owned(),
    }
}

/// Formats a value with its unit, or a failure rate as a percentage.
fn format_value(it: &Finding, value: f64) -> String {
    if it.counts_failures { numbers::percentage(value) } else { numbers::amount(value, &it.unit) }
}

/// Escapes text for XML and HTML, including attributes. Drops control characters.
fn escape_xml(text: &str) -> String {
    let mut res = String::with_capacity(text.len());
    for it in text.chars() {
        match it {
            '&' => res += "&amp;",
            '<' => res += "&lt;",
            '>' => res += "&gt;",
            '"' => res += "&quot;",
            '\'' => res += "&#39;",
            it if it.is_control() => {}
            it => res.push(it),
        }
    }
    res
}

#[cfg(test)]
mod tests;
