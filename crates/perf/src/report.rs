//! What was found, in the forms that people, CI systems and monitoring read.

pub mod figures;
mod html;
mod junit;
mod markdown;
mod plot;
mod prometheus;
mod teamcity;

pub use markdown::escape_markdown;

use crate::gate::{Finding, Judgement, Verdict};
use crate::measured::Pair;

/// A form of a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// One page that needs nothing else.
    Html,
    /// For a pull request.
    Markdown,
    /// Each metric as a test.
    Junit,
    /// Service messages of statistic values.
    Teamcity,
    /// The text format of Prometheus.
    Prometheus,
}

impl Form {
    /// All that there are.
    pub const ALL: [Self; 5] = [Self::Html, Self::Markdown, Self::Junit, Self::Teamcity, Self::Prometheus];

    /// Its word on a command line.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Html => "html",
            Self::Markdown => "markdown",
            Self::Junit => "junit",
            Self::Teamcity => "teamcity",
            Self::Prometheus => "prometheus",
        }
    }

    /// What it is for, as people read it beside the word.
    pub const fn purpose(self) -> &'static str {
        match self {
            Self::Html => "One page with plots, which needs nothing else",
            Self::Markdown => "A table for a pull request",
            Self::Junit => "JUnit XML: each metric as a test",
            Self::Teamcity => "Service messages of TeamCity",
            Self::Prometheus => "Metrics in the text format of Prometheus",
        }
    }

    /// The file that has it.
    pub const fn file(self) -> &'static str {
        match self {
            Self::Html => "report.html",
            Self::Markdown => "report.md",
            Self::Junit => "junit.xml",
            Self::Teamcity => "teamcity.txt",
            Self::Prometheus => "metrics.prom",
        }
    }

    /// What was found about what has this name.
    pub fn render(self, name: &str, judgement: &Judgement) -> String {
        match self {
            Self::Html => html::render(name, judgement),
            Self::Markdown => markdown::render(name, judgement),
            Self::Junit => junit::render(name, judgement),
            Self::Teamcity => teamcity::render(name, judgement),
            Self::Prometheus => prometheus::render(name, judgement),
        }
    }
}

/// What it comes to, in one line.
pub fn gist(judgement: &Judgement) -> String {
    let those = |verdict: Verdict| {
        let them = judgement.findings.iter().filter(|it| it.verdict == verdict);
        them.map(|it| format!("{} {}", it.metric, change(it)).trim_end().to_owned()).collect::<Vec<_>>().join(", ")
    };
    match judgement.verdict {
        Verdict::Pass => "no worse than its parent".to_owned(),
        Verdict::Warn => format!("somewhat worse than its parent: {}", those(Verdict::Warn)),
        Verdict::Inconclusive => format!("not decided: {}", those(Verdict::Inconclusive)),
        Verdict::Fail => format!("worse than its parent: {}", those(Verdict::Fail)),
    }
}

/// The median of each side with its unit; `-` where there is none.
pub fn medians(it: &Finding) -> Pair<String> {
    it.medians.map(|median| median.map_or_else(|| "-".to_owned(), |value| figure(it, value)))
}

/// How much the child has more or less than its parent; empty where that is not known.
pub fn change(it: &Finding) -> String {
    it.ratio.map(|it| figures::change(it.value)).unwrap_or_default()
}

/// Where that lies with 95 %; empty where it is not known.
pub fn interval(it: &Finding) -> String {
    it.ratio.map(|it| format!("{} … {}", figures::change(it.low), figures::change(it.high))).unwrap_or_default()
}

/// The verdict and what is to be said of it.
pub fn remark(it: &Finding) -> String {
    match (&it.why, it.verdict) {
        (Some(why), verdict) => format!("{}: {why}", verdict.word()),
        (None, Verdict::Fail) => {
            // Forbidden is what is greater, or of a metric of which more is better, what is less.
            let is_beyond = it.ratio.is_some_and(|ratio| (ratio.value > it.threshold) == (it.threshold > 1.0));
            format!("fail: {}beyond {}", if is_beyond { "" } else { "may be " }, figures::change(it.threshold))
        }
        (None, verdict) => verdict.word().to_owned(),
    }
}

/// A value of a metric with its unit; of failures the part that failed.
fn figure(it: &Finding, value: f64) -> String {
    if it.counts_failures { figures::part(value) } else { figures::amount(value, &it.unit) }
}

/// A text in XML and HTML, in an attribute too. What XML cannot have at all is left out.
fn escaped(text: &str) -> String {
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
