//! Help topics, shell completion and Marathon CLI compatibility.

pub(crate) mod completions;
pub(crate) mod debug;
pub(crate) mod man;
pub(crate) mod marathon;
pub(crate) mod schema;
pub(crate) mod topic;
pub(crate) mod version;
