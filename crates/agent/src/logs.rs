//! Reads container logs directly from Docker's files.
//!
//! The `json-file` driver writes one entry per line, `{"log":"text\n","stream":"stdout","time":"..."}`, to
//! `<id>-json.log`. On rotation that becomes `<id>-json.log.1`, `.1` becomes `.2`, and the oldest is deleted. With
//! compression, `.1` becomes `.1.gz` shortly after. Readers are not notified, so they keep files open and detect
//! rotation themselves.
//!
//! | Module | Purpose |
//! |---|---|
//! | `line` | a reader's output: lines, gaps and cursors |
//! | `entry` | strict parsing of one entry |
//! | `reassembly` | joining long lines that Docker split |
//! | `file`, `files` | one plain or compressed file; a container's files across rotations |
//! | `walk` | iterating over the entries of those files |
//! | `reader` | one container's lines: history, tail and follow |
//! | `start` | finding the start position without reading earlier data |
//! | `merge` | merging several containers' lines by time |
//! | `log_store` | the node's logs by app and instance, including removed containers |
//! | `serve` | responding to log queries |
//! | `exact` | sending a job's captured output instead of its lines |
//!
//! All calls block and use bounded memory. Run them on a dedicated thread, one call per batch.

mod entry;
mod exact;
mod file;
mod files;
mod filter;
mod line;
mod log_store;
mod merge;
mod reader;
mod reassembly;
mod serve;
mod start;
mod walk;

#[cfg(test)]
mod tests;

pub(crate) use log_store::LogStore;
pub(crate) use serve::serve_query;

use filter::Filter;
use line::{Cursor, Gap, Item};
use merge::Merge;
use reader::{Limits, Reader};

use std::path::{Path, PathBuf};

/// A log could not be read. Torn, rotated or removed data is not an error; it is reported as a gap.
#[derive(Debug, thiserror::Error)]
#[error("cannot read the log {}", path.display())]
pub(crate) struct Error {
    /// The file or its directory.
    pub(crate) path: PathBuf,
    /// The underlying error.
    pub(crate) source: std::io::Error,
}

/// Attaches a path to an I/O error.
fn at(path: &Path) -> impl Fn(std::io::Error) -> Error {
    |source| Error { path: path.to_owned(), source }
}
