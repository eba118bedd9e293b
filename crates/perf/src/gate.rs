//! The performance gate: decides each metric's verdict and whether more blocks are needed.

use crate::measured::{Gap, Measurements, Pair, Series};
use crate::reading::{Better, Value};
use crate::statistics::{self, Estimate, TAIL};
use serde::Serialize;
use std::collections::BTreeMap;

/// Regression thresholds. 0.1 is 10%; for a higher-is-better metric, it applies to the reciprocal.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Rule {
    /// A significant regression that may be this large causes a warning. At most `fail`.
    pub warn: f64,
    /// A significant regression that may be this large fails.
    pub fail: f64,
    /// Whether the metric can fail the gate. Other metrics only warn and never cause more blocks to run.
    pub is_critical: bool,
}

impl Default for Rule {
    fn default() -> Self {
        Self { warn: 0.05, fail: 0.1, is_critical: true }
    }
}

/// The rules for all metrics.
#[derive(Clone, Debug, Default)]
pub struct Rules {
    /// The rule for metrics without an override.
    pub default_rule: Rule,
    /// Overrides by metric name.
    pub overrides: BTreeMap<String, Rule>,
}

impl Rules {
    /// Returns the rule for a metric.
    pub fn for_metric(&self, metric: &str) -> Rule {
        *self.overrides.get(metric).unwrap_or(&self.default_rule)
    }
}

/// The schedule of interim analyses: after the first blocks, then each time the block count doubles, up to the maximum.
///
/// Testing after every block would inflate false positives, so there are few analyses and they share the significance
/// level.
#[derive(Clone, Copy, Debug)]
pub struct AnalysisSchedule {
    first: usize,
    max: usize,
}

impl AnalysisSchedule {
    /// Creates a schedule. The minimum is two blocks, because one gives no estimate of variance.
    pub fn new(first: usize, most: usize) -> Self {
        let first = first.max(2);
        Self { first, max: most.max(first) }
    }

    /// Returns the block count at the next analysis, or `None` after the last.
    pub fn next(self, n_blocks: usize) -> Option<usize> {
        match n_blocks {
            n if n < self.first => Some(self.first),
            n if n < self.max => Some(self.max.min(2 * n)),
            _ => None,
        }
    }

    /// Returns the maximum number of analyses.
    pub fn count(self) -> usize {
        std::iter::successors(self.next(0), |it| self.next(*it)).count()
    }
}

/// The verdict for a metric or for the whole comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    /// No significant regression, or one that is below the warning threshold.
    Pass,
    /// A regression that is below the failure threshold or not significant enough to fail.
    Warn,
    /// No conclusion: no work was done, or the noise is as large as the threshold.
    Inconclusive,
    /// A significant regression that may exceed the failure threshold.
    Fail,
}

impl Verdict {
    /// Returns the lowercase name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Pass => "pass",
            Self::Warn => "warn",
            Self::Inconclusive => "inconclusive",
            Self::Fail => "fail",
        }
    }
}

/// The child's value as a multiple of the parent's.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Ratio {
    /// The point estimate. Infinite if the parent's value is zero.
    pub value: f64,
    /// Lower bound of the 95% confidence interval.
    pub low: f64,
    /// Upper bound of that interval.
    pub high: f64,
}

/// The result for one metric.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Finding {
    /// The metric's name.
    pub metric: String,
    pub unit: String,
    /// Whether lower or higher values are better.
    pub better: Better,
    /// Whether the values are failure rates.
    pub counts_failures: bool,
    /// Each side's median, or its overall failure rate. `None` without data.
    pub medians: Pair<Option<f64>>,
    /// `None` if it cannot be estimated.
    pub ratio: Option<Ratio>,
    /// The failure threshold, as a ratio.
    pub threshold: f64,
    /// The rule applied.
    pub rule: Rule,
    pub verdict: Verdict,
    /// Why the result is inconclusive or uncertain.
    pub why: Option<String>,
    /// Each side's values, block by block.
    pub blocks: Vec<Pair<Vec<f64>>>,
}

/// The results for all metrics.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct GateResult {
    /// The worst verdict of any metric. Non-critical metrics contribute only warnings.
    pub verdict: Verdict,
    /// Whether more blocks could change the verdict.
    #[serde(skip)]
    pub is_open: bool,
    /// Number of blocks.
    pub n_blocks: usize,
    /// The metrics, in the order in which they were first reported.
    pub findings: Vec<Finding>,
}

/// Evaluates the measurements. `n_looks` is the maximum number of analyses; see [`AnalysisSchedule::count`].
pub fn evaluate(measured: &Measurements, rules: &Rules, n_looks: usize) -> GateResult {
    let seen: Vec<_> = measured.series().iter().map(|it| (it, rules.for_metric(&it.metric), estimate(it))).collect();
    let critical = seen.iter().filter(|(_, rule, _)| rule.is_critical).filter_map(|it| it.2.as_ref().ok());
    let mut chances = statistics::holm(&critical.map(|it| it.p).collect::<Vec<_>>()).into_iter();
    let is_rare = |chance: f64| chance * n_looks as f64 <= TAIL;
    let judged: Vec<(Finding, bool)> = seen
        .into_iter()
        .map(|(series, rule, estimate)| {
            let chance = if rule.is_critical && estimate.is_ok() { chances.next() } else { None };
            let sure = Significance {
                worse: chance.is_some_and(is_rare),
                within_threshold: is_rare(miss_probability(series, rule)),
            };
            evaluate_metric(series, rule, estimate, sure)
        })
        .collect();
    let weight = |it: &Finding| match it.verdict {
        Verdict::Inconclusive if !it.rule.is_critical => Verdict::Pass,
        verdict => verdict,
    };
    let verdict = judged.iter().map(|it| weight(&it.0)).max().unwrap_or(Verdict::Inconclusive);
    GateResult {
        verdict,
        is_open: verdict != Verdict::Fail && judged.iter().any(|(it, is_open)| it.rule.is_critical && *is_open),
        n_blocks: measured.n_blocks(),
        findings: judged.into_iter().map(|it| it.0).collect(),
    }
}

/// Conclusions that hold after correcting for multiple analyses and metrics.
#[derive(Clone, Copy, Debug)]
struct Significance {
    /// The child is worse.
    worse: bool,
    /// Any regression is below the failure threshold.
    within_threshold: bool,
}

/// Estimates a metric's regression as a log ratio, or returns why that is impossible.
fn estimate(series: &Series) -> Result<Estimate, String> {
    let reported = |gap: Gap| {
        let n_gaps = series.blocks.iter().filter(|it| Series::log_ratio(it) == Err(gap)).count();
        format!("{n_gaps} of {} blocks", series.blocks.len())
    };
    if let Some(Pair { parent, child }) = series.failures() {
        return statistics::rates(parent, child).ok_or_else(|| "one side made no attempts".to_owned());
    }
    let changes = changes(series).map_err(|gap| match gap {
        Gap::NotReported => format!("not reported by both sides in {}", reported(gap)),
        Gap::Idle => format!("no work was done in {}", reported(gap)),
    })?;
    statistics::mean(&changes).ok_or_else(|| "one block is too few to estimate noise".to_owned())
}

/// Returns the regression in each block, as a log ratio.
fn changes(series: &Series) -> Result<Vec<f64>, Gap> {
    let worse = match series.better {
        Better::Less => 1.0,
        Better::More => -1.0,
    };
    Ok(series.log_ratios()?.into_iter().map(|it| worse * it).collect())
}

/// Returns the probability that a regression at the threshold would look this small by chance.
fn miss_probability(series: &Series, rule: Rule) -> f64 {
    if series.failures().is_some() {
        // Failures are too rare to ever rule out a small increase, so do not wait for that.
        return 0.0;
    }
    let below = |changes: Vec<f64>| changes.into_iter().map(|it| rule.fail.ln_1p() - it).collect::<Vec<f64>>();
    changes(series).ok().and_then(|it| statistics::mean(&below(it))).map_or(1.0, |it| it.p)
}

/// Returns the result for one metric and whether more blocks could change its verdict.
fn evaluate_metric(
    series: &Series,
    rule: Rule,
    estimate: Result<Estimate, String>,
    sure: Significance,
) -> (Finding, bool) {
    let is_rate = series.failures().is_some();
    let (verdict, is_open, why) = match &estimate {
        Ok(it) => decide(it, rule, sure, is_rate),
        // More blocks help only if there are too few.
        Err(why) => (Verdict::Inconclusive, series.blocks.len() < 2, Some(why.clone())),
    };
    let ratio = |it: Estimate| match series.better {
        Better::Less => Ratio { value: it.value.exp(), low: it.low.exp(), high: it.high.exp() },
        Better::More => Ratio { value: (-it.value).exp(), low: (-it.high).exp(), high: (-it.low).exp() },
    };
    let figures = |it: &Vec<Value>| it.iter().map(|it| it.as_f64()).collect::<Vec<f64>>();
    let blocks: Vec<Pair<Vec<f64>>> = series.blocks.iter().map(|it| it.map(figures)).collect();
    let medians = match series.failures() {
        Some(it) => it.map(|(failed, of)| (*of > 0).then(|| *failed as f64 / *of as f64)),
        None => Pair {
            parent: median(blocks.iter().flat_map(|it| &it.parent)),
            child: median(blocks.iter().flat_map(|it| &it.child)),
        },
    };
    let finding = Finding {
        metric: series.metric.clone(),
        unit: series.unit.clone(),
        better: series.better,
        counts_failures: is_rate,
        medians,
        ratio: estimate.ok().map(ratio),
        threshold: match series.better {
            Better::Less => 1.0 + rule.fail,
            Better::More => 1.0 / (1.0 + rule.fail),
        },
        rule,
        verdict,
        why,
        blocks,
    };
    (finding, is_open)
}

/// Returns the verdict for an estimate, whether more blocks could change it, and an explanation.
fn decide(it: &Estimate, rule: Rule, sure: Significance, is_rate: bool) -> (Verdict, bool, Option<String>) {
    let (warn, fail) = (rule.warn.min(rule.fail).ln_1p(), rule.fail.ln_1p());
    // A threshold is met only if the whole interval is below it, so a regression exactly at the threshold is caught
    // reliably, not in half of all runs. A significant regression whose interval reaches a threshold has an estimate
    // above half of it.
    match (it.low > 0.0, it.high) {
        (true, high) if high >= fail => match (rule.is_critical, sure.worse) {
            (true, true) => (Verdict::Fail, false, None),
            (true, false) => (Verdict::Warn, true, Some("not significant enough to fail".to_owned())),
            (false, _) => (Verdict::Warn, false, None),
        },
        (true, high) if high >= warn => (Verdict::Warn, !sure.within_threshold, None),
        // As above, an increase in a failure rate can never be ruled out.
        (false, high) if high >= fail && !is_rate => {
            (Verdict::Inconclusive, true, Some("too noisy to rule out a regression".to_owned()))
        }
        _ => (Verdict::Pass, !sure.within_threshold, None),
    }
}

fn median<'a>(values: impl Iterator<Item = &'a f64>) -> Option<f64> {
    let mut sorted: Vec<f64> = values.copied().collect();
    sorted.sort_by(f64::total_cmp);
    let at = |n: usize| sorted.get(n).copied();
    Some(f64::midpoint(at(sorted.len().checked_sub(1)? / 2)?, at(sorted.len() / 2)?))
}

#[cfg(test)]
mod tests;
