//! Jobs: apps that run to completion.
//!
//! A job is defined like any app, plus a setting. It has an instance only while a run is in progress.

use crate::{ClusterTime, DeploymentId, InstanceId, Timestamp, Version};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::sync::Arc;

/// Number of runs retained per job.
pub const RUNS_KEPT: usize = 30;

/// A job's run history.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Runs {
    /// The run in progress.
    pub open: Option<Run>,
    /// Up to [`RUNS_KEPT`] finished runs, newest last.
    pub past: VecDeque<Arc<Run>>,
    /// The total number of runs.
    pub count: u64,
    /// The last scheduled time that was handled.
    pub ticked: Timestamp,
}

/// One run of a job, possibly skipped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// Its number, starting at 1.
    pub number: u64,
    /// Why it began.
    pub cause: RunCause,
    /// The desired version at the time.
    pub version: Version,
    /// When it began, in wall-clock time.
    pub at: Timestamp,
    /// When it began, in cluster time.
    pub begun: ClusterTime,
    /// The number of failed attempts.
    pub failures: u32,
    /// The instance of the latest attempt.
    pub instance: Option<InstanceId>,
    /// How it ended, or `None` while it is in progress.
    pub end: Option<RunEnd>,
}

/// Why a run began.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunCause {
    /// The job was deployed, or restarted.
    Deployed(DeploymentId),
    /// It was scheduled for this time.
    Scheduled(Timestamp),
}

/// How a run ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunEnd {
    pub outcome: RunOutcome,
    /// When it ended.
    pub at: Timestamp,
    /// The exit code of the last attempt, if any.
    pub exit_code: Option<i64>,
    /// A description of the outcome, or empty if there is a code. Show [`RunEnd::message`] instead.
    #[serde(rename = "message")]
    pub text: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<crate::RunSkip>,
}

impl RunEnd {
    /// Describes the outcome for display. Nothing that is stored may depend on it.
    pub fn message(&self) -> String {
        self.code.map_or_else(|| self.text.clone(), |code| code.to_string())
    }
}

/// The outcome of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunOutcome {
    /// It exited with code 0.
    Succeeded,
    /// All attempts failed.
    Failed,
    /// It was stopped or replaced.
    Stopped,
    /// It did not start, for example because the previous run was still in progress.
    Skipped,
}

impl RunOutcome {
    /// Returns the outcome's public name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::Stopped => "stopped",
            Self::Skipped => "skipped",
        }
    }

    /// Returns the outcome as a verb phrase.
    pub const fn phrase(self) -> &'static str {
        match self {
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::Stopped => "was stopped",
            Self::Skipped => "was skipped",
        }
    }
}

impl Runs {
    /// Returns the last finished run that was not skipped.
    pub fn last(&self) -> Option<&Arc<Run>> {
        let ran = |it: &&Arc<Run>| it.end.as_ref().is_some_and(|it| it.outcome != RunOutcome::Skipped);
        self.past.iter().rev().find(ran)
    }

    /// Returns whether the last run failed and none is in progress.
    pub fn has_failed(&self) -> bool {
        let end = self.last().and_then(|it| it.end.as_ref());
        self.open.is_none() && end.is_some_and(|it| it.outcome == RunOutcome::Failed)
    }

    /// Starts a run.
    pub fn begin(&mut self, cause: RunCause, version: Version, (at, begun): (Timestamp, ClusterTime)) {
        self.count += 1;
        self.open = Some(Run { number: self.count, cause, version, at, begun, failures: 0, instance: None, end: None });
    }

    /// Finishes the run in progress.
    pub fn end(&mut self, end: RunEnd) {
        let Some(run) = self.open.take() else { return };
        self.past.push_back(Arc::new(Run { end: Some(end), ..run }));
        while self.past.len() > RUNS_KEPT {
            self.past.pop_front();
        }
    }
}
