//! Integration tests of the cluster state machine, from commands to instances.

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
