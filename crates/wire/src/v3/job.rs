//! Jobs (apps that run to completion) and their runs.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A job's schedule and runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Job {
    /// The cron schedule. Absent if the job runs when it is deployed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<String>,
    /// The schedule's time zone, such as `Europe/Berlin`. Default: UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    /// When it runs next.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_run_at: Option<String>,
    /// The run in progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<JobRun>,
    /// Finished runs, newest first. Lists include only the last one that was not skipped.
    pub runs: Vec<JobRun>,
}

/// One run of a job, which may have been skipped.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct JobRun {
    /// The run number, starting at 1.
    pub number: u64,
    /// The deployment that triggered the run. Absent for a scheduled run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployment: Option<String>,
    /// The scheduled time. Absent if a deployment triggered the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scheduled_for: Option<String>,
    /// The desired version at the time of the run.
    pub version: String,
    /// The start time.
    pub started_at: String,
    /// The end time. Absent while the run is in progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_at: Option<String>,
    /// `succeeded`, `failed`, `stopped` or `skipped`. Absent while the run is in progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<String>,
    /// Number of attempts that started and failed.
    pub failures: u32,
    /// The task ID of the last attempt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task: Option<String>,
    /// The exit code, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit_code: Option<i64>,
    /// A readable reason for the result.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
}
