//! What a comparison of builds has shown, as a build tells it.

use super::Problems;
use super::lock::without_void;
use super::order::{build, commit};
use super::packed::{pack, unpack};
use super::read::Object;
use crate::v3::PerfContent;
use cluster::{PERF_REPORT_BYTES_MAX, PerfReport, Provenance, Timestamp};
use serde_json::{Map, Value};

const VERDICTS: [&str; 4] = ["pass", "warn", "fail", "inconclusive"];

/// Reads the body of `POST /v3/perf/{id}`.
///
/// # Errors
/// Everything that is wrong with it.
pub fn perf_report(body: &Map<String, Value>) -> Result<PerfReport, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["content", "git", "ci"]);
    let content = body.get("content").cloned().unwrap_or_default();
    let content = serde_json::from_value::<PerfContent>(content).unwrap_or_else(|error| {
        problems.invalid("/content", format!("must say what was found: {error}"));
        PerfContent { verdict: VERDICTS[0].to_owned(), ..PerfContent::default() }
    });
    if !VERDICTS.contains(&&*content.verdict) {
        problems.invalid("/content/verdict", format!("must be one of {}", VERDICTS.join(", ")));
    }
    let packed = pack(&content);
    if packed.len() > PERF_REPORT_BYTES_MAX {
        problems.invalid("/content", format!("must have no more than {PERF_REPORT_BYTES_MAX} bytes when it is packed"));
    }
    let provenance = Provenance {
        git: object.object(&mut problems, "git").map(|it| commit(&mut problems, &it)).unwrap_or_default(),
        ci: object.object(&mut problems, "ci").map(|it| build(&mut problems, &it)).unwrap_or_default(),
        ..Provenance::default()
    };
    without_void(problems, PerfReport { provenance: provenance.into(), at: Timestamp::default(), content: packed })
}

/// What is in a report; nothing of what cannot be read.
pub fn found(report: &PerfReport) -> Option<PerfContent> {
    unpack(&report.content)
}
