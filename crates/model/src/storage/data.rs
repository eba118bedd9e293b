//! Data snapshots: how they are taken and how they initialize an app's new volumes.

mod selection;
mod verification;

pub use selection::{AmbiguousSnapshot, select_snapshot};
pub use verification::{Verification, VerificationOutcome};

use crate::{AppId, BACKUP_CHECK_LABEL, BACKUP_SCHEDULE_LABEL, BackupPolicy, ClusterId, InstanceId, PathId, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// The label that names the snapshot that initializes new volumes, such as `/staging-db@latest`.
pub const DATA_LABEL: &str = "EKIDEN_DATA";

/// The label with the command that dumps an app's data to stdout. It runs in the container.
pub const DUMP_LABEL: &str = "EKIDEN_DUMP";

/// The label with the command that reads the output of [`DUMP_LABEL`] from stdin.
pub const RESTORE_LABEL: &str = "EKIDEN_RESTORE";

/// The label with the command that removes sensitive data from a preview's copy. It has no effect on other apps.
pub const ANONYMIZE_LABEL: &str = "EKIDEN_ANONYMIZE";

/// Precedes the value of [`DATA_LABEL`] in an assignment whose data must be anonymized. An agent that cannot anonymize
/// rejects such a value, so it never serves the raw data.
pub const ANONYMIZE_PREFIX: &str = "anonymized copy of ";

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
    /// Its name.
    pub name: PathId,
    /// When it was taken.
    pub taken: Timestamp,
    /// The app that it was taken from.
    pub app: AppId,
    /// The container paths of its volumes. Empty if a dump command produced it.
    pub volumes: Vec<String>,
    /// The uncompressed size.
    pub bytes: u64,
    /// The compressed size.
    pub kept_bytes: u64,
    /// How and where it was taken.
    #[serde(default)]
    pub origin: SnapshotOrigin,
    /// The result of its last verification.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification: Option<Box<Verification>>,
    /// A verification that is running or was skipped. Only its agent knows of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification_attempt: Option<Box<Verification>>,
}

/// How and where a snapshot was taken. Earlier releases recorded none of this.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SnapshotOrigin {
    /// A backup schedule took it, not a user.
    pub scheduled: bool,
    /// The cluster that took it. Several clusters may share a store.
    pub cluster: Option<ClusterId>,
    /// The reservation that held the data.
    pub volume: Option<InstanceId>,
    /// It was written to a disk of the app's node.
    pub node_local: bool,
    /// Where the volume got its first data. `None` if it started empty, or if that is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub initial_data: Option<InitialData>,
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

    /// Returns whether a verification of it is running.
    pub fn is_being_verified(&self) -> bool {
        self.verification_attempt.as_ref().is_some_and(|it| it.outcome == VerificationOutcome::Running)
    }

    /// Returns its most recent verification, whether or not that has a result.
    pub fn latest_verification(&self) -> Option<&Verification> {
        self.verification_attempt.iter().chain(&self.verification).map(Box::as_ref).max_by_key(|it| it.started)
    }

    /// Returns whether its last verification succeeded.
    pub fn is_verified(&self) -> bool {
        self.verification.as_ref().is_some_and(|it| it.outcome.is_success())
    }
}

/// Returns the invalid data labels, each with its error. `keeps_data` is true if the app has a persistent volume.
pub fn invalid_data_labels(labels: &BTreeMap<String, String>, keeps_data: bool) -> Vec<(&'static str, String)> {
    let mut wrong = Vec::new();
    if let Some(text) = labels.get(DATA_LABEL) {
        if let Err(why) = text.parse::<SnapshotName>() {
            wrong.push((DATA_LABEL, why.to_string()));
        } else if !keeps_data {
            wrong.push((DATA_LABEL, "the app has no persistent volume to load the snapshot into".to_owned()));
        }
    }
    let is_void = |name: &&&str| labels.get(**name).is_some_and(|it| it.trim().is_empty());
    let void = [&DUMP_LABEL, &RESTORE_LABEL, &ANONYMIZE_LABEL, &BACKUP_CHECK_LABEL].into_iter().filter(is_void);
    wrong.extend(void.map(|it| (*it, "must be a command line".to_owned())));
    if labels.contains_key(ANONYMIZE_LABEL) && !keeps_data {
        wrong.push((ANONYMIZE_LABEL, "the app has no persistent volume to anonymize".to_owned()));
    }
    match BackupPolicy::of(labels) {
        Ok(Some(_)) if !keeps_data && !labels.contains_key(DUMP_LABEL) => {
            let why = "the app has no data to back up; give it a persistent volume or a dump command";
            wrong.push((BACKUP_SCHEDULE_LABEL, why.to_owned()));
        }
        result => wrong.extend(result.err()),
    }
    wrong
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
    fn reports_all_invalid_labels() {
        let labels = |all: &[(&str, &str)]| all.iter().map(|(a, b)| ((*a).to_owned(), (*b).to_owned())).collect();
        let wrong = |all: &[(&str, &str)], keeps| {
            invalid_data_labels(&labels(all), keeps).into_iter().map(|it| it.0).collect::<Vec<_>>()
        };
        assert!(wrong(&[(DATA_LABEL, "/db"), (DUMP_LABEL, "pg_dump app")], true).is_empty());
        assert_eq!(wrong(&[(DATA_LABEL, "/db")], false), [DATA_LABEL]);
        assert_eq!(wrong(&[(DATA_LABEL, "/"), (DUMP_LABEL, " "), (RESTORE_LABEL, "")], true).len(), 3);
    }
}
