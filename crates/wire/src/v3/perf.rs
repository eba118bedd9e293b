//! Performance comparison reports.

use super::Provenance;
use crate::v2::Number;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Response of `GET /v3/perf`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct PerfReportList {
    /// The reports, newest first.
    pub reports: Vec<PerfReport>,
}

/// A performance comparison of a build with its parent.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct PerfReport {
    /// The app.
    pub app: String,
    /// When the report was submitted.
    pub at: String,
    /// The commit and build under test.
    #[serde(flatten)]
    pub provenance: Provenance,
    /// The results.
    #[serde(flatten)]
    pub content: PerfContent,
}

/// The results of a comparison.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PerfContent {
    /// `pass`, `warn`, `fail`, or `inconclusive`.
    pub verdict: String,
    /// Number of blocks of runs.
    pub blocks: u32,
    /// The baseline commit, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent_sha: Option<String>,
    /// Results per metric.
    pub metrics: Vec<PerfMetric>,
}

/// The result for one metric.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PerfMetric {
    /// Its name, such as `latency-p95`.
    pub name: String,
    /// The unit.
    #[serde(default)]
    pub unit: String,
    /// The baseline's median, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent: Option<Number>,
    /// The candidate's median.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub child: Option<Number>,
    /// The ratio of the candidate to the baseline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ratio: Option<Number>,
    /// Lower bound of the ratio's 95% confidence interval.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub low: Option<Number>,
    /// Upper bound of that interval.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub high: Option<Number>,
    /// The ratios at which the metric warns and fails. Below 1 if higher is better.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub limits: Vec<Number>,
    /// The verdict for this metric, with the same values as the overall verdict.
    pub verdict: String,
    /// Why the result is inconclusive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
}

/// Body of `POST /v3/perf/{id}`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(example = PerfReportRequest::example())]
pub struct PerfReportRequest {
    /// The results.
    pub content: PerfContent,
    /// The commit and build under test.
    #[serde(flatten)]
    pub provenance: Provenance,
}

impl PerfReportRequest {
    fn example() -> Self {
        let metric = PerfMetric {
            name: "latency-p95".to_owned(),
            unit: "ms".to_owned(),
            parent: Some(Number(12.5)),
            child: Some(Number(12.7)),
            ratio: Some(Number(1.016)),
            low: Some(Number(0.99)),
            high: Some(Number(1.04)),
            limits: vec![Number(1.05), Number(1.1)],
            verdict: "pass".to_owned(),
            why: None,
        };
        let content = PerfContent { verdict: "pass".to_owned(), blocks: 5, parent_sha: None, metrics: vec![metric] };
        Self { content, ..Self::default() }
    }
}
