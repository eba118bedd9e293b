//! Releases, environments and performance reports.

pub(crate) mod environments;
pub(crate) mod perf;
mod preview_data;
pub(crate) mod releases;
pub(crate) mod routes;
