//! Data snapshots: how they are taken and how they initialize an app's new volumes.

mod selection;
mod verification;

pub use selection::{AmbiguousSnapshot, select_snapshot};
pub use verification::{Verification, VerificationOutcome};

use crate::settings::{AppSettings, Setting};
use crate::{AppId, ClusterId, InstanceId, PathId, Timestamp};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// Precedes the snapshot's name in an assignment whose data must be anonymized. An agent that cannot anonymize rejects
/// such a name, so it never serves the raw data.
const ANONYMIZE_PREFIX: &str = "anonymized copy of ";

/// The prefix of the command line that is logged when a snapshot is taken.
pub const SNAPSHOT_COMMAND: &str = "ekiden data snapshot ";

/// Selects the newest snapshot of a name.
const LATEST: &str = "latest";

/// A reference to a data snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotName {
    /// Its name. As with secrets, apps in the same group or below may use it.
    pub name: PathId,
    /// When it was taken. `None` selects the newest.
    #[serde(default)]
    pub taken: Option<Timestamp>,
}

/// The error for a malformed snapshot name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "must be the name of a snapshot, such as /staging-db, /staging-db@latest or /staging-db@2026-12-24T13:05:00.000Z"
)]
pub struct ParseSnapshotNameError;

impl SnapshotName {
    /// Returns whether this app may use the snapshot.
    pub fn is_for(&self, app: &AppId) -> bool {
        self.name.parent().contains(app.as_str())
    }
}

impl FromStr for SnapshotName {
    type Err = ParseSnapshotNameError;

    fn from_str(text: &str) -> Result<Self, ParseSnapshotNameError> {
        let (name, taken) = text.split_once('@').unwrap_or((text, LATEST));
        let taken = if taken == LATEST { None } else { Some(taken.parse().map_err(|_| ParseSnapshotNameError)?) };
        let name = PathId::parse(name).ok().filter(|it| !it.is_root()).ok_or(ParseSnapshotNameError)?;
        Ok(Self { name, taken })
    }
}

impl fmt::Display for SnapshotName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.taken {
            Some(taken) => write!(f, "{}@{taken}", self.name),
            None => write!(f, "{}@{LATEST}", self.name),
        }
    }
}

/// The metadata of a data snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DataSnapshot {
    pub name: PathId,
    /// When it was taken.
    pub taken: Timestamp,
    /// The app that it was taken from.
    pub app: AppId,
    /// The container paths of its volumes. Empty if a dump command produced it.
    pub volumes: Vec<String>,
    /// The uncompressed size.
    pub bytes: u64,
    /// The compressed size. For an incremental snapshot, that of the data which it added to the store.
    pub kept_bytes: u64,
    /// How and where it was taken.
    #[serde(default)]
    pub origin: SnapshotOrigin,
    /// How its data is stored.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub format: SnapshotFormat,
    /// The result of its last verification.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification: Option<Box<Verification>>,
    /// A verification that is running or was skipped. Only its agent knows of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification_attempt: Option<Box<Verification>>,
}

/// How a snapshot's data is stored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SnapshotFormat {
    /// In one compressed object: a dump, or an archive of volumes from before format version 12.
    #[default]
    Compressed,
    /// As a compressed archive of volumes, because an incremental snapshot was impossible.
    Fallback { reason: String },
    /// Incrementally and encrypted, in a restic repository.
    Restic(Box<ResticSnapshot>),
}

/// The place of an incremental snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResticSnapshot {
    /// The repository's directory among those of the store.
    pub repository: String,
    /// Restic's ID of the snapshot.
    pub id: String,
    /// The start of the SHA-256 hash of the repository's password.
    pub key_id: String,
    /// The file that had the password, on the node that took the snapshot.
    pub key_file: String,
    /// It has sparse files.
    pub has_holes: bool,
    /// The agent that lists it as broken only lacks its key, or restic.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub is_inaccessible: bool,
}

/// How and where a snapshot was taken. Earlier releases recorded none of this.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SnapshotOrigin {
    /// A backup schedule took it, not a user.
    pub scheduled: bool,
    /// The cluster that took it. Several clusters may share a store.
    pub cluster: Option<ClusterId>,
    /// The [`crate::Reservation::data_id`] of the volume that held the data.
    pub volume: Option<InstanceId>,
    /// It was written to a disk of the app's node.
    pub node_local: bool,
    /// Where the volume got its first data. `None` if it started empty, or if that is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub initial_data: Option<InitialData>,
    /// It is not stored, but stands for a time in a WAL archive while an agent restores that.
    #[serde(skip)]
    pub is_moment: bool,
}

/// Where a volume got its first data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum InitialData {
    /// From the snapshot that the app's definition gives to every new volume.
    Seed,
    /// From a snapshot that a user imported, or from the app's own backups.
    Import,
}

impl DataSnapshot {
    /// Returns the exact reference to this snapshot.
    pub fn id(&self) -> SnapshotName {
        SnapshotName { name: self.name.clone(), taken: Some(self.taken) }
    }

    /// Returns its place in a restic repository, if it is incremental.
    pub fn restic(&self) -> Option<&ResticSnapshot> {
        match &self.format {
            SnapshotFormat::Restic(stored) => Some(stored),
            SnapshotFormat::Compressed | SnapshotFormat::Fallback { .. } => None,
        }
    }

    /// Returns whether a verification of it is running.
    pub fn is_being_verified(&self) -> bool {
        self.verification_attempt.as_ref().is_some_and(|it| it.outcome == VerificationOutcome::Running)
    }

    /// Returns its most recent verification, whether or not that has a result.
    pub fn latest_verification(&self) -> Option<&Verification> {
        self.verification_attempt.iter().chain(&self.verification).map(Box::as_ref).max_by_key(|it| it.started)
    }

    /// Returns whether its last verification found that it cannot be restored.
    pub fn has_failed_verification(&self) -> bool {
        self.verification.as_ref().is_some_and(|it| matches!(it.outcome, VerificationOutcome::Failed(_)))
    }

    /// Returns whether its last verification succeeded.
    pub fn is_verified(&self) -> bool {
        self.verification.as_ref().is_some_and(|it| it.outcome.is_success())
    }
}

/// The snapshot that an assignment tells an agent to load into a new volume.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssignedSnapshot {
    /// The snapshot.
    pub name: SnapshotName,
    /// The data must be anonymized before any app can reach it.
    pub is_raw: bool,
}

impl AppSettings {
    /// Returns the snapshot that new volumes start from, in the settings of an assignment.
    pub fn assigned_snapshot(&self) -> Result<Option<AssignedSnapshot>, ParseSnapshotNameError> {
        let Some(text) = self.data_snapshot.text() else { return Ok(None) };
        let raw = text.strip_prefix(ANONYMIZE_PREFIX);
        Ok(Some(AssignedSnapshot { name: raw.unwrap_or(text).parse()?, is_raw: raw.is_some() }))
    }

    /// Makes the agent anonymize the snapshot that new volumes start from. An adopted orphan's is marked already.
    pub fn mark_snapshot_raw(&mut self) {
        if let Some(text) = self.data_snapshot.text().filter(|text| !text.starts_with(ANONYMIZE_PREFIX)) {
            self.data_snapshot = Setting::parse(&format!("{ANONYMIZE_PREFIX}{text}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_snapshot_names() {
        let at = "2026-12-24T13:05:00.000Z";
        for (text, printed) in [
            ("staging-db", "/staging-db@latest"),
            ("/pay/db@latest", "/pay/db@latest"),
            (&format!("/pay/db@{at}"), &format!("/pay/db@{at}")),
        ] {
            assert_eq!(text.parse::<SnapshotName>().unwrap().to_string(), *printed);
        }
        for text in ["", "/", "@latest", "db@", "db@yesterday", "a b"] {
            assert_eq!(text.parse::<SnapshotName>(), Err(ParseSnapshotNameError), "{text}");
        }
    }

    #[test]
    fn snapshots_are_scoped_to_their_group() {
        let is_for = |name: &str, app: &str| name.parse::<SnapshotName>().unwrap().is_for(&AppId::parse(app).unwrap());
        assert!(is_for("/db", "/previews/pr-7/db") && is_for("/pay/db", "/pay/previews/db"));
        assert!(!is_for("/pay/db", "/previews/pr-7/db") && !is_for("/pay/db", "/payroll/db"));
    }

    #[test]
    fn raw_snapshot_is_marked_once_and_unreadable_for_earlier_agents() {
        let name: SnapshotName = "/db".parse().unwrap();
        let mut settings = AppSettings { data_snapshot: name.clone().into(), ..AppSettings::default() };
        assert_eq!(settings.assigned_snapshot(), Ok(Some(AssignedSnapshot { name: name.clone(), is_raw: false })));
        settings.mark_snapshot_raw();
        settings.mark_snapshot_raw();
        assert_eq!(settings.assigned_snapshot(), Ok(Some(AssignedSnapshot { name, is_raw: true })));
        assert!(settings.data_snapshot.is_invalid());
    }
}
