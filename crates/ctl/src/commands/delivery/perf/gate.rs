//! Shared logic of all comparisons: block counts, thresholds and reporting.

use super::blocks::{self, Sides};
use super::output::{ComparisonReport, ReportFormatParser, Subject};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::Output;
use crate::output::table::Tone;
use crate::text;
use clap::Args;
use perf::gate::{AnalysisSchedule, Rule, Rules, Verdict, evaluate};
use perf::measured::Measurements;
use perf::{reading, report};
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// The default maximum number of blocks.
const BLOCKS_MAX: usize = 80;

/// More blocks run only if the total stays within [`TIME_BUDGET`]. Longer runs vary less.
const BLOCKS_USUAL: usize = 20;
const TIME_BUDGET: Duration = Duration::from_mins(5);

/// The options for evaluating and reporting a comparison.
#[derive(Clone, Debug, Args)]
pub(super) struct Gate {
    /// The initial number of blocks; each runs parent, child, child, parent
    #[arg(long, default_value_t = 5, value_name = "N", value_parser = clap::value_parser!(u32).range(2..))]
    blocks: u32,
    /// The maximum number of blocks if the result is inconclusive [default: 20, or up to 80 within 5 minutes]
    #[arg(long, value_name = "N")]
    max_blocks: Option<u32>,
    /// The number of unmeasured warm-up runs of each build
    #[arg(long, default_value_t = 1, value_name = "N")]
    warm_up: u32,
    /// Warn if a metric is worse by this much
    #[arg(long, default_value = "5%", value_name = "PERCENT", value_parser = parse_percent)]
    warn: f64,
    /// Fail if a metric is worse by this much
    #[arg(long, default_value = "10%", value_name = "PERCENT", value_parser = parse_percent)]
    fail: f64,
    /// Override the thresholds of one metric: `p95,warn=10%,fail=20%` or `peak-memory,warn-only`
    #[arg(long = "metric", value_name = "NAME,RULE…", value_parser = MetricRule::parse)]
    own: Vec<MetricRule>,
    /// Write reports in all formats to this directory
    #[arg(long, value_name = "DIR")]
    report: Option<PathBuf>,
    /// The output format
    #[arg(short, long, value_parser = ReportFormatParser, default_value = "table", value_name = "FORMAT")]
    output: Output,
}

/// The value of `--metric`.
#[derive(Clone, Debug)]
struct MetricRule {
    metric: String,
    warn: Option<f64>,
    fail: Option<f64>,
    warns_only: bool,
}

impl MetricRule {
    fn parse(typed: &str) -> Result<Self, String> {
        let mut parts = typed.split(',');
        let metric = parts.next().unwrap_or_default().to_owned();
        if !reading::is_name(&metric) {
            return Err(format!("`{metric}` is not a valid metric name"));
        }
        let mut own = Self { metric, warn: None, fail: None, warns_only: false };
        for it in parts {
            match it.split_once('=') {
                Some(("warn", it)) => own.warn = Some(parse_percent(it)?),
                Some(("fail", it)) => own.fail = Some(parse_percent(it)?),
                None if it == "warn-only" => own.warns_only = true,
                _ => {
                    return Err(format!(
                        "`{it}` is not a valid rule; use a form such as warn=5%, fail=10% or warn-only"
                    ));
                }
            }
        }
        Ok(own)
    }
}

/// Parses a percentage such as `5%` into a fraction.
fn parse_percent(typed: &str) -> Result<f64, String> {
    let number = typed.strip_suffix('%').and_then(|it| it.parse::<f64>().ok());
    number
        .filter(|it| it.is_finite() && *it > 0.0)
        .map(|it| it / 100.0)
        .ok_or_else(|| format!("`{typed}` is not a positive percentage, such as 5%"))
}

impl Gate {
    /// Runs the comparison, reports it, and fails if the child is worse. Metrics in `only_warn` can fail only if the
    /// user names them.
    pub(super) async fn compare(
        &self,
        session: &mut Session<'_>,
        sides: &mut impl Sides,
        subject: &Subject,
        only_warn: &[&str],
    ) -> Result<()> {
        let looks = AnalysisSchedule::new(self.blocks as usize, self.max_blocks.map_or(BLOCKS_MAX, |it| it as usize));
        let (rules, mut measured) = (self.rules(only_warn), Measurements::default());
        let interrupted = session.interrupted();
        let ended = tokio::select! {
            ended = self.measure(session, sides, &rules, looks, &mut measured) => ended,
            () = interrupted => Err(Error::new(Kind::Interrupted, "interrupted")),
        };
        if ended.as_ref().is_err_and(|it| it.kind != Kind::Interrupted || measured.n_blocks() == 0) {
            return ended;
        }
        let judgement = evaluate(&measured, &rules, looks.count());
        let reported = ComparisonReport { subject, judgement: &judgement };
        if let Some(dir) = &self.report {
            reported.write(session, dir)?;
        }
        reported.store(session).await;
        reported.print(session, &self.output)?;
        ended?;
        let gist = report::summary_line(&judgement);
        let after = format!("{gist}  {}", text::count(judgement.n_blocks, "block"));
        match judgement.verdict {
            Verdict::Fail => return Err(Error::new(Kind::Regression, gist)),
            Verdict::Pass => session.note_toned("✓ ", Tone::Good, &after),
            Verdict::Warn | Verdict::Inconclusive => session.note_toned("warning: ", Tone::Busy, &after),
        }
        Ok(())
    }

    /// Measures until the result is conclusive or the block limit is reached.
    async fn measure(
        &self,
        session: &mut Session<'_>,
        sides: &mut impl Sides,
        rules: &Rules,
        looks: AnalysisSchedule,
        measured: &mut Measurements,
    ) -> Result<()> {
        sides.prepare(session).await?;
        blocks::warm_up(sides, session, self.warm_up).await?;
        let began = Instant::now();
        while let Some(n_blocks) = looks.next(measured.n_blocks()) {
            let takes = began.elapsed() * n_blocks as u32 / (measured.n_blocks() as u32).max(1);
            if self.max_blocks.is_none() && n_blocks > BLOCKS_USUAL && takes > TIME_BUDGET {
                break;
            }
            while measured.n_blocks() < n_blocks {
                blocks::add(sides, session, measured, rules, n_blocks).await?;
                self.check_names(measured)?;
            }
            if !evaluate(measured, rules, looks.count()).is_open {
                break;
            }
        }
        Ok(())
    }

    /// Rejects rules for unknown metrics, which would otherwise go unnoticed until a regression is missed.
    fn check_names(&self, measured: &Measurements) -> Result<()> {
        let names: Vec<&str> = measured.series().iter().map(|it| it.metric.as_str()).collect();
        let Some(it) = self.own.iter().find(|it| !names.contains(&it.metric.as_str())) else { return Ok(()) };
        let err = Error::new(Kind::Usage, format!("unknown metric `{}`", it.metric));
        Err(err.hint(format!("available metrics: {}", names.join(", "))))
    }

    fn rules(&self, only_warn: &[&str]) -> Rules {
        let default_rule = Rule { warn: self.warn, fail: self.fail, is_critical: true };
        let milder = only_warn.iter().map(|it| ((*it).to_owned(), Rule { is_critical: false, ..default_rule }));
        let own = self.own.iter().map(|it| {
            let (warn, fail) = (it.warn.unwrap_or(default_rule.warn), it.fail.unwrap_or(default_rule.fail));
            (it.metric.clone(), Rule { warn, fail, is_critical: !it.warns_only })
        });
        Rules { default_rule, overrides: milder.chain(own).collect() }
    }
}
