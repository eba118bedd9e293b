//! Instances of apps and pods.

use crate::{AppId, CheckResult, ClusterTime, Health, InstanceId, NodeId, Readiness, Resources, Timestamp, Version};
use serde::{Deserialize, Serialize};

/// One placed copy of an app.
///
/// Only control plane commands write [`Instance::goal`], and only agent reports write [`Instance::condition`]. Neither
/// moves backward, except that a stop for [`StopReason::Lost`] can be withdrawn.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Instance {
    /// Its ID, which is also its container's name.
    pub id: InstanceId,
    /// The app it belongs to.
    pub app: AppId,
    /// The app version that it was launched with.
    pub version: Version,
    /// The [`crate::AppVersion::run`] it was launched with.
    pub run: Version,
    /// The node it was placed on.
    pub node: NodeId,
    /// The resources allocated to it until its removal is confirmed.
    pub resources: Resources,
    /// Its host ports, in the order of the app's ports that need one.
    pub ports: Vec<u16>,
    /// Its desired state.
    pub goal: Goal,
    /// A repeated stop request has shortened its grace period.
    #[serde(rename = "hurried", default)]
    pub expedited: bool,
    /// It is marked to move to a better node, if there is one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub moves: bool,
    /// Its last reported state.
    pub condition: Condition,
    /// The combined result of its health checks.
    pub health: Health,
    /// Each health check's results, in the app's order; empty before the first.
    pub checks: Vec<CheckResult>,
    /// The version of the health checks that produced these results.
    #[serde(rename = "judged_by", default)]
    pub checks_version: Version,
    /// The version of the health checks assigned to it. A rollout updates this instance by instance.
    #[serde(default)]
    pub follows: Version,
    /// Since when it has been running, healthy and ready.
    #[serde(default)]
    pub since: Since,
    /// Why the new health checks on trial are failing.
    #[serde(default)]
    pub trial: Option<String>,
    /// The result of its readiness check.
    pub readiness: Readiness,
    /// Its volume reservation, for resident apps.
    pub reservation: Option<InstanceId>,
    /// The reservations of other apps that it mounts.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub shared: crate::SharedReservations,
    /// When it was placed, in wall-clock time.
    pub launched_at: Timestamp,
    /// When it was placed, in cluster time.
    #[serde(default)]
    pub launched: ClusterTime,
    /// When its agent last reported startup progress. Initially the launch time.
    #[serde(rename = "news_at")]
    pub last_update_at: ClusterTime,
    /// When it was reported running, in wall-clock time.
    pub started_at: Option<Timestamp>,
    /// When it was reported running, in cluster time.
    #[serde(default)]
    pub started: Option<ClusterTime>,
    /// The container's IP address, if any.
    pub ip: Option<String>,
    /// The agent's status message.
    pub message: String,
}

/// The cluster times since which each state has held without interruption. `None` if it does not hold.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Since {
    /// Its container has been running, not counting the wait for its ports.
    pub running: Option<ClusterTime>,
    /// All its health checks have succeeded.
    pub healthy: Option<ClusterTime>,
    /// It has been ready.
    pub ready: Option<ClusterTime>,
}

/// An instance's desired state. A stop is final, unless its reason is [`StopReason::Lost`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Goal {
    /// It should be running.
    Run,
    /// It should be stopped and its container removed.
    Stop(StopReason),
}

/// Why an instance is stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum StopReason {
    /// A newer version took its place.
    Replaced,
    /// The app has more instances than desired.
    Surplus,
    /// The app was deleted.
    Removed,
    /// A user killed it.
    Killed,
    /// Its health checks failed too often.
    Unhealthy,
    /// It exited on its own, and its container must be removed.
    Ended,
    /// It was given up while its node was lost. If the node returns, it stops only once its app does not need it.
    Lost,
    /// It did not start in time.
    Stuck,
    /// It is replaced on another node because of a drain or move.
    Drained,
    /// It belongs to a job and timed out.
    Overdue,
}

/// An instance's observed state. It never moves backward.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Condition {
    /// Placed; its agent has not seen it running yet.
    Staging,
    /// Its container is running.
    Running,
    /// Its container exited or failed to start.
    Ended(Termination),
}

/// How an instance ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Termination {
    /// The kind of exit.
    pub kind: TerminationKind,
    /// The container's exit code, if any.
    pub exit_code: Option<i64>,
    /// A description of the exit.
    pub message: String,
}

/// The kinds of instance exit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum TerminationKind {
    /// It exited on its own with code 0.
    Finished,
    /// It exited on its own with another code.
    Failed,
    /// The kernel's OOM killer ended it.
    OutOfMemory,
    /// It failed to start because of its image, ports or configuration.
    NotStarted,
    /// The cluster stopped it.
    Killed,
    /// Its health checks failed too often.
    Unhealthy,
    /// Its container disappeared or, if there is an exit code, died with its host.
    Vanished,
}

impl TerminationKind {
    /// Returns whether this becomes the app's last failure and may cause a backoff.
    pub const fn is_failure(self) -> bool {
        !matches!(self, Self::Killed)
    }
}

impl Instance {
    /// Returns whether it should run and has not exited, and so counts toward the desired instances.
    pub const fn is_desired(&self) -> bool {
        matches!(self.goal, Goal::Run) && !self.has_ended()
    }

    /// Returns whether its container has exited.
    pub const fn has_ended(&self) -> bool {
        matches!(self.condition, Condition::Ended(_))
    }

    /// Returns whether its container is running.
    pub const fn is_running(&self) -> bool {
        matches!(self.condition, Condition::Running)
    }

    /// Returns since when it has been running, healthy (if `checked`) and ready (if `asked`), or `None` if it is not.
    pub fn good_since(&self, checked: bool, asked: bool) -> Option<ClusterTime> {
        let Since { running, healthy, ready } = self.since;
        let mut since = running.filter(|_| self.is_running() && !self.awaits_port())?;
        if checked {
            since = since.max(healthy?);
        }
        if asked {
            since = since.max(ready?);
        }
        Some(since)
    }

    /// Returns whether it is running and, if the app has health checks, healthy or below the failure threshold.
    pub fn is_serving(&self, has_checks: bool) -> bool {
        let passes_checks = !has_checks || self.health == Health::Healthy || self.is_below_threshold();
        self.is_running() && !self.awaits_port() && passes_checks
    }

    /// Returns whether it runs, but the port of one of its routes has not accepted a connection yet.
    pub const fn awaits_port(&self) -> bool {
        self.readiness.closed_port.is_some()
    }

    /// Returns whether it is unhealthy but below the failure threshold.
    pub fn is_below_threshold(&self) -> bool {
        self.health == Health::Unhealthy
            && !self.checks.is_empty()
            && self.checks.iter().all(|it| it.alive || it.below_threshold)
    }
}
