//! Tests of releases, previews and performance gates.

pub(crate) mod perf;
pub(crate) mod previews;
pub(crate) mod releases;
