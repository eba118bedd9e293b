//! Operations: one record for each long-running change (`docs/explanation/design/operations.md`).
//!
//! A record has what all kinds share: the claims, what the change waits for, and its outcome. The steps of a change stay
//! with its own state machine, to which [`Work`] points.

mod claim;
mod kind;
mod outcome;
mod table;
mod work;

pub use claim::{Claim, Resource, Subject};
pub use kind::OperationKind;
pub use outcome::{OperationEnd, OperationFailure, OperationOutcome};
pub use table::{Decision, can_meet, decide};
pub use work::{Backup, BackupRequest, BackupSource, BackupStage, OperationChange, VerificationRequest, Work};

use crate::{App, AppId, ClusterTime, DeploymentId, InstanceId, NodeId, OperationId, PathId, SnapshotName, Timestamp};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// How many ended operations of each kind are retained.
pub const OPERATIONS_KEPT: usize = 200;

/// A long-running change, in progress or ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    /// A deploy or rotation has the ID of its deployment.
    pub id: OperationId,
    pub kind: OperationKind,
    /// What it changes. For a deployment of several apps, the first one.
    pub subject: Subject,
    /// What it needs, sorted. A deployment gives up the claim on an app when it is done with that app.
    pub claims: Arc<[Claim]>,
    pub work: Work,
    /// The user who asked for it, or empty if the cluster began it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub by: String,
    pub requested_at: Timestamp,
    /// When it last began to wait, to run or to restart its apps.
    pub since: ClusterTime,
    /// Whether it has had to wait at any time.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub has_waited: bool,
    /// Empty unless it is waiting.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waiting_for: Vec<Conflict>,
    /// The volume that an import or move has switched to. It then has no claims, and ends when its apps are healthy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restarts_on: Option<InstanceId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<OperationEnd>,
}

/// Another change that has a conflicting claim.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Conflict {
    /// What both need.
    pub subject: Subject,
    pub kind: OperationKind,
    /// `None` for a kind that has no records.
    pub operation: Option<OperationId>,
}

impl Conflict {
    /// Words the rejection of a change that met it.
    pub fn refusal(&self) -> String {
        let subject = &self.subject;
        match self.kind {
            OperationKind::Import | OperationKind::Restore => {
                format!("an import into {subject} is in progress; wait for it, or run `ekiden data cancel {subject}`")
            }
            OperationKind::Move => format!(
                "a volume of {subject} is being moved; wait for that, or run `ekiden volume move {subject} --cancel`"
            ),
            OperationKind::Snapshot | OperationKind::Dump => format!("another snapshot of {subject} is in progress"),
            OperationKind::Verification => format!("another verification is running on {subject}"),
            OperationKind::Switchover => format!("a switchover of {subject} is in progress"),
            _ => format!("wait for {self}"),
        }
    }
}

/// Completes "waiting for".
impl fmt::Display for Conflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let subject = &self.subject;
        match self.kind {
            OperationKind::Release => write!(f, "a release command that uses {subject}, and its rollout"),
            OperationKind::Job => write!(f, "the job {subject} to finish"),
            OperationKind::Start => write!(f, "the instance of {subject} to start"),
            kind => write!(f, "the {}", kind.describe(subject)),
        }
    }
}

impl App {
    /// Returns how its data is backed up.
    pub fn backup_kind(&self) -> OperationKind {
        if self.current.spec.policy.settings.data_dump.get().is_some() {
            OperationKind::Dump
        } else {
            OperationKind::Snapshot
        }
    }
}

impl Operation {
    /// Returns whether it is waiting or running.
    pub const fn is_active(&self) -> bool {
        self.end.is_none()
    }

    pub const fn is_waiting(&self) -> bool {
        !self.waiting_for.is_empty()
    }

    pub const fn is_running(&self) -> bool {
        self.is_active() && !self.is_waiting()
    }

    /// Returns whether it has switched volumes, and only its apps' restart remains.
    pub const fn is_restarting(&self) -> bool {
        self.is_active() && self.restarts_on.is_some()
    }

    pub const fn is_cancellable(&self) -> bool {
        self.is_active() && self.kind.is_cancellable() && !self.is_restarting()
    }

    pub fn outcome(&self) -> Option<&OperationOutcome> {
        self.end.as_ref().map(|end| &end.outcome)
    }

    /// Returns the app that it changes. A drain has none.
    pub const fn app(&self) -> Option<&AppId> {
        self.subject.app()
    }

    /// Returns the deployment that it is, or is a part of.
    pub const fn deployment(&self) -> Option<DeploymentId> {
        if let Work::Deployment(id) = self.work { Some(id) } else { None }
    }

    /// Returns the details of a snapshot or dump.
    pub fn backup(&self) -> Option<&Backup> {
        if let Work::Backup(backup) = &self.work { Some(backup) } else { None }
    }

    /// Returns the snapshot that it takes or verifies.
    pub fn snapshot(&self) -> Option<SnapshotName> {
        match &self.work {
            Work::Backup(backup) => Some(backup.request.snapshot()),
            Work::Verification(request) => Some(request.snapshot.clone()),
            _ => None,
        }
    }

    /// Returns the node whose agent does the work of a backup or verification, once that has started.
    pub fn agent_node(&self) -> Option<&NodeId> {
        match &self.work {
            Work::Backup(backup) => backup.source.as_ref().map(|source| &source.node),
            Work::Verification(request) => Some(&request.node),
            _ => None,
        }
    }

    /// Names it, as in `volume move of /shop/db`.
    pub fn title(&self) -> String {
        let title = self.kind.describe(&self.subject);
        match self.claims.len() {
            n @ 2.. if self.kind == OperationKind::Deploy => format!("{title} and {} more", n - 1),
            _ => title,
        }
    }

    /// Returns its subject and those of its claims, possibly with repetitions.
    pub fn subjects(&self) -> impl Iterator<Item = &Subject> {
        std::iter::once(&self.subject).chain(self.claims.iter().map(|claim| &claim.subject))
    }

    /// Returns its claims on one subject.
    pub fn claims_on(&self, subject: &Subject) -> &[Claim] {
        let rest = &self.claims[self.claims.partition_point(|claim| claim.subject < *subject)..];
        &rest[..rest.partition_point(|claim| claim.subject == *subject)]
    }

    /// Returns whether it changes or claims an app at or under `path`.
    pub fn concerns(&self, path: &PathId) -> bool {
        self.subjects().filter_map(Subject::app).any(|app| path.covers(app.as_str()))
    }

    /// Returns the part that is visible within `scope`, if any. Nodes are visible to everyone.
    pub fn within(&self, scope: &PathId) -> Option<Self> {
        let is_visible = |subject: &Subject| subject.app().is_none_or(|app| scope.covers(app.as_str()));
        let subject = if self.kind.is_deployment() {
            self.subjects().find(|subject| is_visible(subject))?
        } else {
            is_visible(&self.subject).then_some(&self.subject)?
        };
        let hide = |conflict: &Conflict| {
            let shown = if is_visible(&conflict.subject) { &conflict.subject } else { subject };
            Conflict { subject: shown.clone(), ..*conflict }
        };
        Some(Self {
            subject: subject.clone(),
            claims: self.claims.iter().filter(|claim| is_visible(&claim.subject)).cloned().collect(),
            waiting_for: self.waiting_for.iter().map(hide).collect(),
            ..self.clone()
        })
    }
}
