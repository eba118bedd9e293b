//! Releases: named build results that are promoted from one environment to the next.

use crate::{Provenance, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Number of releases retained per project. The oldest are dropped first.
pub const RELEASES_KEPT: usize = 100;

/// Maximum number of releases across all projects.
pub const RELEASES_MAX: usize = 1_000;

/// Maximum encoded size of a release, apart from the allowance for its files.
pub const RELEASE_BYTES_MAX: usize = 128 << 10;

/// A release of a project.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Release {
    /// Its name, such as `1.4.0`.
    pub name: String,
    /// The commit and the build.
    pub provenance: Arc<Provenance>,
    /// When it was created.
    pub at: Timestamp,
    /// The commit time, by the committer's clock, or 0 if unknown.
    pub committed_at: Timestamp,
    /// The app file, images and notes, encoded by the API. Opaque to this crate.
    #[serde(with = "serde_bytes")]
    pub content: Vec<u8>,
    /// The uploaded images among those in `content`. The cluster keeps them as long as the release.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub uploaded_images: BTreeSet<String>,
}
