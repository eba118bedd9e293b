//! What comparisons of builds have shown.

use super::Provenance;
use crate::v2::Number;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Answer of `GET /v3/perf`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct PerfReportList {
    /// The reports, the newest first.
    pub reports: Vec<PerfReport>,
}

/// What a comparison of a build with the one before has shown.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct PerfReport {
    /// The app.
    pub app: String,
    /// When it was told.
    pub at: String,
    /// The commit and the build that was judged.
    #[serde(flatten)]
    pub provenance: Provenance,
    /// What was found.
    #[serde(flatten)]
    pub content: PerfContent,
}

/// What was found by a comparison.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PerfContent {
    /// `pass`, `warn`, `fail`, or `inconclusive`.
    pub verdict: String,
    /// From how many blocks of runs.
    pub blocks: u32,
    /// The commit that it was compared with; absent where nobody knows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent_sha: Option<String>,
    /// Each metric.
    pub metrics: Vec<PerfMetric>,
}

/// What was found of one metric.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PerfMetric {
    /// Its name, such as `latency-p95`.
    pub name: String,
    /// What it is counted in.
    #[serde(default)]
    pub unit: String,
    /// The median of the build before; absent where there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent: Option<Number>,
    /// The median of the one that was judged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub child: Option<Number>,
    /// The second over the first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ratio: Option<Number>,
    /// Where the interval begins in which that lies with 95 %.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub low: Option<Number>,
    /// Where it ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub high: Option<Number>,
    /// The ratios from which it warns and fails: below 1 where more is better.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub limits: Vec<Number>,
    /// What came of it, as of the whole.
    pub verdict: String,
    /// Why no more can be said.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
}

/// Body of `POST /v3/perf/{id}`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(example = PerfReportRequest::example())]
pub struct PerfReportRequest {
    /// What was found.
    pub content: PerfContent,
    /// The commit and the build that was judged.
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
