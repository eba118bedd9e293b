//! Apps, pods, groups and their instances.

pub(crate) mod cli_versions;
pub(crate) mod explain;
pub(crate) mod groups;
pub(crate) mod pods;
pub(crate) mod queries;
pub(crate) mod queue;
pub(crate) mod routes;
pub(crate) mod selector;
pub(crate) mod summaries;
pub(crate) mod tasks;
pub(crate) mod updates;
pub(crate) mod versions;
