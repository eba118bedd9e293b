//! Renders performance comparison reports.

use super::native::provenance;
use cluster::{PathId, PerfReport};
use wire::{parse, time, v3};

/// Renders a report.
pub fn perf_report(app: &PathId, it: &PerfReport) -> v3::PerfReport {
    v3::PerfReport {
        app: app.to_string(),
        at: time::print(it.at),
        provenance: provenance(&it.provenance),
        content: parse::perf_content(it).unwrap_or_default(),
    }
}
