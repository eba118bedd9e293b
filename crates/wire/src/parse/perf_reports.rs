//! Parses performance reports submitted by CI builds.

use super::Problems;
use super::deploy::{build, commit};
use super::lock::strict_result;
use super::packed::{pack, unpack};
use super::read::Object;
use crate::v3::PerfContent;
use model::{PERF_REPORT_BYTES_MAX, PerfReport, Provenance, Timestamp};
use serde_json::{Map, Value};

const VERDICTS: [&str; 4] = ["pass", "warn", "fail", "inconclusive"];

/// Parses the body of `POST /v3/perf/{id}`.
///
/// # Errors
/// Returns all validation errors.
pub fn perf_report(body: &Map<String, Value>) -> Result<PerfReport, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["content", "git", "ci"]);
    let content = body.get("content").cloned().unwrap_or_default();
    let content = serde_json::from_value::<PerfContent>(content).unwrap_or_else(|error| {
        problems.invalid("/content", format!("must be a valid performance report: {error}"));
        PerfContent { verdict: VERDICTS[0].to_owned(), ..PerfContent::default() }
    });
    if !VERDICTS.contains(&&*content.verdict) {
        problems.invalid("/content/verdict", format!("must be one of {}", VERDICTS.join(", ")));
    }
    let packed = pack(&content);
    if packed.len() > PERF_REPORT_BYTES_MAX {
        problems.invalid("/content", format!("must be at most {PERF_REPORT_BYTES_MAX} bytes after compression"));
    }
    let provenance = Provenance {
        git: object.object(&mut problems, "git").map(|it| commit(&mut problems, &it)).unwrap_or_default(),
        ci: object.object(&mut problems, "ci").map(|it| build(&mut problems, &it)).unwrap_or_default(),
        ..Provenance::default()
    };
    strict_result(problems, PerfReport { provenance: provenance.into(), at: Timestamp::default(), content: packed })
}

/// Decodes a report's content, or returns `None` if it is invalid.
pub fn perf_content(report: &PerfReport) -> Option<PerfContent> {
    unpack(&report.content)
}
