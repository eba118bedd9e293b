//! Releases: what a build made, kept under a name by which it is brought to one environment after the other.

use super::{Provenance, Timestamp};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// So many releases of each project are kept; the oldest are forgotten first.
pub const RELEASES_KEPT: usize = 100;

/// So many there are of all projects together.
pub const RELEASES_MAX: usize = 1_000;

/// What a release says of itself has no more bytes, packed.
pub const RELEASE_BYTES_MAX: usize = 128 << 10;

/// A release of a project.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Release {
    /// Its name, such as `1.4.0`.
    pub name: String,
    /// The commit and the build.
    pub provenance: Arc<Provenance>,
    /// When it was made.
    pub at: Timestamp,
    /// When its commit was, by the clock of whoever made that; 0: nobody says it.
    pub committed_at: Timestamp,
    /// App file, images and notes, as the API packs them. Nothing is decided by it.
    #[serde(with = "serde_bytes")]
    pub content: Vec<u8>,
}
