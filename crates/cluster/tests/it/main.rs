//! The cluster as its users see it: commands in, instances out.

mod access;
mod comparing;
mod deployments;
mod environments;
mod evidence;
mod flow;
mod job_runs;
mod levels;
mod nodes;
mod previews;
mod restoring;
mod run_policies;
mod scheduling;
mod secrets;
mod services;
mod storage;
mod support;
mod time;
