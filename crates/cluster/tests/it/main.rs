//! Integration tests of the cluster state machine, from commands to instances.

mod access;
mod certificates;
mod consistency_check;
mod costs;
mod deployments;
mod diagnostics;
mod environments;
mod format_versions;
mod job_runs;
mod nodes;
mod preview_data;
mod previews;
mod recorded_logs;
mod recovery;
mod release_stats;
mod restoring;
mod routes;
mod run_policies;
mod scheduling;
mod secrets;
mod service_names;
mod services;
mod storage;
mod support;
mod time;
