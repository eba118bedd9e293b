//! Performance reports, retained to show trends.

use crate::{Provenance, Timestamp};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Number of reports retained per app. The oldest are dropped first.
pub const PERF_REPORTS_KEPT: usize = 100;

/// Maximum number of reports across all apps.
pub const PERF_REPORTS_MAX: usize = 2_000;

/// Maximum encoded size of a report.
pub const PERF_REPORT_BYTES_MAX: usize = 16 << 10;

/// The result of comparing a build's performance with the previous build.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PerfReport {
    /// The commit and build that were measured.
    pub provenance: Arc<Provenance>,
    /// When it was submitted.
    pub at: Timestamp,
    /// The metrics and verdict, encoded by the API. Opaque to this crate.
    #[serde(with = "serde_bytes")]
    pub content: Vec<u8>,
}
