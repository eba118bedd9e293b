//! What comparisons of builds have shown, kept so that it can be looked at over time.

use super::{Provenance, Timestamp};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// So many reports of each app are kept; the oldest are forgotten first.
pub const PERF_REPORTS_KEPT: usize = 100;

/// So many there are of all apps together.
pub const PERF_REPORTS_MAX: usize = 2_000;

/// What is in a report has no more bytes, packed.
pub const PERF_REPORT_BYTES_MAX: usize = 16 << 10;

/// What a comparison of a build with the one before has shown.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PerfReport {
    /// The commit and the build that was judged.
    pub provenance: Arc<Provenance>,
    /// When it was told.
    pub at: Timestamp,
    /// Metrics and verdict, as the API packs them. Nothing is decided by it.
    #[serde(with = "serde_bytes")]
    pub content: Vec<u8>,
}
