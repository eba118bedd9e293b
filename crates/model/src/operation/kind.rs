//! The kinds of operation.

use super::Subject;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum OperationKind {
    /// A deployment: an update, a restart, a scaling, a rollback or a removal.
    Deploy,
    /// The deployment that gives a service and its apps a new password.
    Rotation,
    /// The part of a deployment that compares two versions of an app.
    Canary,
    /// A deployment's release commands, from the start of the first until the rollout has ended.
    Release,
    /// A user replaces an app's data.
    Import,
    /// The cluster replaces the data of a lost node with a backup.
    Restore,
    /// A volume moves to another node.
    Move,
    /// A backup that copies an app's volumes.
    Snapshot,
    /// A backup that runs an app's dump command.
    Dump,
    /// A test restore of a backup.
    Verification,
    /// A planned change of a replicated service's primary.
    Switchover,
    /// A standby replaces a primary that is down.
    Failover,
    /// The instances of an idle app stop.
    Sleep,
    /// A sleeping app starts, until it serves.
    Wake,
    /// Instances leave a node.
    Drain,
    /// An instance starts on a volume, or is being replaced there. The instance is its record.
    Start,
    /// A job runs. The run is its record.
    Job,
}

impl OperationKind {
    pub const ALL: [Self; 17] = [
        Self::Deploy,
        Self::Rotation,
        Self::Canary,
        Self::Release,
        Self::Import,
        Self::Restore,
        Self::Move,
        Self::Snapshot,
        Self::Dump,
        Self::Verification,
        Self::Switchover,
        Self::Failover,
        Self::Sleep,
        Self::Wake,
        Self::Drain,
        Self::Start,
        Self::Job,
    ];

    /// Returns its name in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Deploy => "deploy",
            Self::Rotation => "rotation",
            Self::Canary => "canary",
            Self::Release => "release",
            Self::Import => "import",
            Self::Restore => "restore",
            Self::Move => "move",
            Self::Snapshot => "snapshot",
            Self::Dump => "dump",
            Self::Verification => "verification",
            Self::Switchover => "switchover",
            Self::Failover => "failover",
            Self::Sleep => "sleep",
            Self::Wake => "wake",
            Self::Drain => "drain",
            Self::Start => "start",
            Self::Job => "job",
        }
    }

    /// Returns its name in sentences.
    pub const fn noun(self) -> &'static str {
        match self {
            Self::Deploy => "deployment",
            Self::Rotation => "password rotation",
            Self::Release => "release command",
            Self::Restore => "automatic restore",
            Self::Move => "volume move",
            Self::Sleep => "idle shutdown",
            Self::Wake => "wake-up",
            Self::Start => "instance start",
            Self::Job => "job run",
            _ => self.name(),
        }
    }

    pub(super) fn describe(self, subject: &Subject) -> String {
        match self {
            Self::Import => format!("import into {subject}"),
            Self::Release => format!("release command {subject}"),
            Self::Verification => format!("verification of a snapshot of {subject}"),
            _ => format!("{} of {subject}", self.noun()),
        }
    }

    pub const fn is_deployment(self) -> bool {
        matches!(self, Self::Deploy | Self::Rotation)
    }

    pub const fn is_backup(self) -> bool {
        matches!(self, Self::Snapshot | Self::Dump)
    }

    /// Returns whether a user can cancel it. The others take seconds, and have no safe point to return to.
    pub const fn is_cancellable(self) -> bool {
        !matches!(self, Self::Switchover | Self::Failover | Self::Sleep | Self::Wake | Self::Start | Self::Job)
    }
}
