//! Jobs: apps that run to their ends, and how they did.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What an app that is a job has besides.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Job {
    /// When it runs by itself, as `cron` has it; absent: when it is deployed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<String>,
    /// Where it is so late, such as `Europe/Berlin`; absent: in UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    /// When it runs next.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_run_at: Option<String>,
    /// The run that is under way.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<JobRun>,
    /// Those that ended, the newest first; in lists only the last that was not skipped.
    pub runs: Vec<JobRun>,
}

/// One time that a job ran, or was to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct JobRun {
    /// The first has 1.
    pub number: u64,
    /// The deployment that had it run; absent: it was time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployment: Option<String>,
    /// The time of the schedule for which it was; absent: somebody deployed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scheduled_for: Option<String>,
    /// The version that was wanted then.
    pub version: String,
    /// When it began.
    pub started_at: String,
    /// When it ended; absent while it is under way.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_at: Option<String>,
    /// `succeeded`, `failed`, `stopped` or `skipped`; absent while it is under way.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<String>,
    /// So many tries failed that had been started.
    pub failures: u32,
    /// The instance of the last try, as a task's id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task: Option<String>,
    /// Its exit code, where it had one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit_code: Option<i64>,
    /// Why it ended so, for people.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
}
