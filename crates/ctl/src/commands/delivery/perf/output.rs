//! Prints, writes and stores the result of a comparison.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::table::{Cell, Table, Tone};
use crate::output::{self, Output};
use clap::builder::{PossibleValue, TypedValueParser};
use perf::gate::{Finding, GateResult, Verdict};
use perf::reading::Better;
use perf::report::{self, ReportFormat, numbers::plain};
use serde::Serialize;
use serde_json::{Map, Value, json};
use std::path::Path;
use wire::v2::Number;
use wire::v3::{PerfContent, PerfMetric};

/// The subject of a comparison.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Subject {
    /// The name in reports.
    pub(super) name: String,
    /// The parent's app version, or empty.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) parent_version: String,
    /// The parent's commit, or empty.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) parent_sha: String,
    /// The app under which the cluster stores the result, if any.
    #[serde(skip)]
    pub(super) app: Option<String>,
}

/// A comparison's subject and result.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(tag = "kind", rename = "Comparison/v1")]
pub(super) struct ComparisonReport<'a> {
    #[serde(flatten)]
    pub(super) subject: &'a Subject,
    #[serde(flatten)]
    pub(super) judgement: &'a GateResult,
}

/// The columns of `report.csv`. Consumers depend on these names.
const COLUMNS: [&str; 14] = [
    "APP",
    "METRIC",
    "UNIT",
    "PARENT VERSION",
    "PARENT SHA",
    "CHILD SHA",
    "PARENT MEDIAN",
    "CHILD MEDIAN",
    "RATIO",
    "CI LOW",
    "CI HIGH",
    "BLOCKS",
    "THRESHOLD",
    "VERDICT",
];

impl ComparisonReport<'_> {
    /// Prints the result to stdout.
    pub(super) fn print(&self, session: &mut Session<'_>, output: &Output) -> Result<()> {
        match output {
            Output::Report(form) => session.data(&form.render(&self.subject.name, self.judgement)),
            Output::Csv => session.table(&self.columns(session), ""),
            _ if session.is_json() => session.json(self),
            _ => session.table(&self.table(), ""),
        }
    }

    /// Writes all report formats to a directory.
    pub(super) fn write(&self, session: &mut Session<'_>, dir: &Path) -> Result<()> {
        let failed = |err| Error::new(Kind::Unexpected, format!("cannot write to {}: {err}", dir.display()));
        let directory = session.path("").join(dir);
        std::fs::create_dir_all(&directory).map_err(failed)?;
        for form in ReportFormat::ALL {
            std::fs::write(directory.join(form.file_name()), form.render(&self.subject.name, self.judgement))
                .map_err(failed)?;
        }
        std::fs::write(directory.join("report.csv"), self.columns(session).csv(true)).map_err(failed)?;
        session.note(&format!("wrote reports to {}", dir.display()));
        Ok(())
    }

    /// Stores the result in the cluster for the web UI. A failure does not fail the comparison.
    pub(super) async fn store(&self, session: &mut Session<'_>) {
        let Some(app) = &self.subject.app else { return };
        let number = |it: Option<f64>| it.filter(|it| it.is_finite()).map(Number);
        let metric = |it: &Finding| PerfMetric {
            name: it.metric.clone(),
            unit: if it.counts_failures { "%".to_owned() } else { it.unit.clone() },
            parent: number(it.medians.parent.map(|value| display_value(it, value))),
            child: number(it.medians.child.map(|value| display_value(it, value))),
            limits: [it.rule.warn, it.rule.fail].map(|part| limit(it, part)).into(),
            ratio: number(it.ratio.map(|it| it.value)),
            low: number(it.ratio.map(|it| it.low)),
            high: number(it.ratio.map(|it| it.high)),
            verdict: it.verdict.name().to_owned(),
            why: it.why.clone(),
        };
        let content = PerfContent {
            verdict: self.judgement.verdict.name().to_owned(),
            blocks: self.judgement.n_blocks as u32,
            parent_sha: Some(self.subject.parent_sha.clone()).filter(|it| !it.is_empty()),
            metrics: self.judgement.findings.iter().map(metric).collect(),
        };
        let mut body = Map::from_iter([("content".to_owned(), json!(content))]);
        body.extend(session.provenance());
        let request = Request::post(format!("/v3/perf{app}"), Value::Object(body).to_string());
        if let Err(err) = session.request::<Value>(request).await {
            session.note(&format!("cannot store the result in the cluster: {err}"));
        }
    }

    fn table(&self) -> Table {
        let mut table = Table::new(&["METRIC", "PARENT", "CHILD", "CHANGE", "95 %", "VERDICT"]);
        for it in &self.judgement.findings {
            let sides = report::medians(it);
            let tone = match it.verdict {
                Verdict::Pass => Tone::Good,
                Verdict::Warn | Verdict::Inconclusive => Tone::Busy,
                Verdict::Fail => Tone::Bad,
            };
            let [parent, child, change] = [sides.parent, sides.child, report::change(it)].map(Cell::right);
            let verdict = Cell::toned(report::remark(it), tone);
            table.row(vec![(&it.metric).into(), parent, child, change, Cell::right(report::interval(it)), verdict]);
        }
        table
    }

    fn columns(&self, session: &Session<'_>) -> Table {
        // Only CI identifies the child's commit reliably. A work tree may have uncommitted changes.
        let origin = session.provenance();
        let sha = origin.get("ci").and(origin.get("git")).and_then(|it| it.get("sha")).and_then(|it| it.as_str());
        let mut table = Table::new(&COLUMNS);
        for it in &self.judgement.findings {
            let number = |it: Option<f64>| it.map(plain).unwrap_or_default();
            let ratio = [it.ratio.map(|it| it.value), it.ratio.map(|it| it.low), it.ratio.map(|it| it.high)];
            let [ratio, low, high] = ratio.map(number);
            let cells = [
                self.subject.name.clone(),
                it.metric.clone(),
                it.unit.clone(),
                self.subject.parent_version.clone(),
                self.subject.parent_sha.clone(),
                sha.unwrap_or_default().to_owned(),
                number(it.medians.parent),
                number(it.medians.child),
                ratio,
                low,
                high,
                self.judgement.n_blocks.to_string(),
                plain(it.threshold),
                it.verdict.name().to_owned(),
            ];
            table.row(cells.map(Cell::from).into());
        }
        table
    }
}

/// Converts a failure ratio to a percentage, and leaves other values unchanged.
fn display_value(it: &Finding, value: f64) -> f64 {
    if it.counts_failures { value * 100.0 } else { value }
}

/// Returns the ratio at which a metric is worse by the fraction `part`.
fn limit(it: &Finding, part: f64) -> Number {
    Number(if it.better == Better::More { 1.0 / (1.0 + part) } else { 1.0 + part })
}

/// Parses the standard output formats and the report formats.
#[derive(Clone, Copy, Debug)]
pub(super) struct ReportFormatParser;

impl TypedValueParser for ReportFormatParser {
    type Value = Output;

    fn parse_ref(
        &self,
        command: &clap::Command,
        arg: Option<&clap::Arg>,
        value: &std::ffi::OsStr,
    ) -> Result<Output, clap::Error> {
        match ReportFormat::ALL.into_iter().find(|it| value == it.name()) {
            Some(form) => Ok(Output::Report(form)),
            None => output::OutputParser.parse_ref(command, arg, value),
        }
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        let reports = ReportFormat::ALL.into_iter().map(|it| PossibleValue::new(it.name()).help(it.description()));
        Some(Box::new(output::OutputParser.possible_values().into_iter().flatten().chain(reports)))
    }
}
