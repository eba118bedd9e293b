//! The formats of an image build, which the CLI and the agent share.
//!
//! | Module | Purpose |
//! |---|---|
//! | `dockerfile` | Turns a Dockerfile into the steps of a build on a node |
//! | `context` | Packs the files of such a build |
//! | `ignore` | Matches `.dockerignore` patterns |
//! | `saved` | Reads the output of `docker save` |

pub mod context;
pub mod dockerfile;
mod ignore;
mod saved;

pub use ignore::Ignore;
pub use saved::SavedImage;

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The size limit of a [`BuildRequest`] as JSON.
pub const REQUEST_BYTES_MAX: usize = 1 << 20;

/// What a node needs for a build, apart from its files.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct BuildRequest {
    /// The text of the Dockerfile.
    pub dockerfile: String,
    /// The stage to build. Defaults to the last one.
    pub target: Option<String>,
    pub args: BTreeMap<String, String>,
    pub secrets: BTreeMap<String, Vec<u8>>,
}
