//! Tests of jobs.

mod build_sources;
pub(crate) mod job_triggers;
pub(crate) mod jobs;
pub(crate) mod release_commands;
