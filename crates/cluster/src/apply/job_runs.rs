//! Commands that start and finish job runs, and the apps that wait for them.

mod base_data;
pub(crate) mod gates;
pub(crate) mod job_plan;
pub(crate) mod jobs;
pub(crate) mod release_jobs;
mod removed_databases;
