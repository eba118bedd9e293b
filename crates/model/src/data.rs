//! Data of apps: how they are taken, and with which an app's new volumes begin
//! (`docs/decisions/0113-data-travel-by-a-store.md`).

use super::{AppId, PathId, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// The label that names the snapshot with which an app's new volumes begin: `/staging-db@latest`.
pub const DATA_LABEL: &str = "EKIDEN_DATA";

/// The label with the command line that writes an app's data to its output, inside of its container.
pub const DUMP_LABEL: &str = "EKIDEN_DUMP";

/// The label with the command line that reads from its input what [`DUMP_LABEL`] wrote.
pub const RESTORE_LABEL: &str = "EKIDEN_RESTORE";

/// The start of the command line under which taking a snapshot is logged.
pub const SNAPSHOT_COMMAND: &str = "ekiden data snapshot ";

/// The newest of a name.
const LATEST: &str = "latest";

/// A snapshot of data, or the newest one of its name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotName {
    /// Its name: what is in the same group as it, at any depth, may begin with it, as with secrets.
    pub name: PathId,
    /// When it was taken; the newest where nobody says it.
    #[serde(default)]
    pub taken: Option<Timestamp>,
}

/// A text names no snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "must be the name of a snapshot, such as /staging-db, /staging-db@latest or /staging-db@2026-12-24T13:05:00.000Z"
)]
pub struct NoSnapshotName;

impl SnapshotName {
    /// Whether the data may be given to this app.
    pub fn is_for(&self, app: &AppId) -> bool {
        self.name.parent().contains(app.as_str())
    }
}

impl FromStr for SnapshotName {
    type Err = NoSnapshotName;

    fn from_str(text: &str) -> Result<Self, NoSnapshotName> {
        let (name, taken) = text.split_once('@').unwrap_or((text, LATEST));
        let taken = if taken == LATEST { None } else { Some(taken.parse().map_err(|_| NoSnapshotName)?) };
        let name = PathId::parse(name).ok().filter(|it| !it.is_root()).ok_or(NoSnapshotName)?;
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

/// Data that were taken at one moment; what is written down beside them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DataSnapshot {
    /// Its name.
    pub name: PathId,
    /// When it was taken.
    pub taken: Timestamp,
    /// Whose data they are.
    pub app: AppId,
    /// The paths in the container of the volumes that they were in; none: a command wrote them.
    pub volumes: Vec<String>,
    /// How many there are, bytes.
    pub bytes: u64,
    /// How many are kept, bytes: they are compressed.
    pub kept_bytes: u64,
}

impl DataSnapshot {
    /// By what it is asked for.
    pub fn id(&self) -> SnapshotName {
        SnapshotName { name: self.name.clone(), taken: Some(self.taken) }
    }
}

/// Which of these labels say something that cannot be, and why. `keeps_data`: the app has a persistent volume.
pub fn wrong_data_labels(labels: &BTreeMap<String, String>, keeps_data: bool) -> Vec<(&'static str, String)> {
    let mut wrong = Vec::new();
    if let Some(text) = labels.get(DATA_LABEL) {
        if let Err(why) = text.parse::<SnapshotName>() {
            wrong.push((DATA_LABEL, why.to_string()));
        } else if !keeps_data {
            wrong.push((DATA_LABEL, "the app has no persistent volume that could begin with it".to_owned()));
        }
    }
    let is_void = |name: &&&str| labels.get(**name).is_some_and(|it| it.trim().is_empty());
    let void = [&DUMP_LABEL, &RESTORE_LABEL].into_iter().filter(is_void);
    wrong.extend(void.map(|it| (*it, "must be a command line".to_owned())));
    wrong
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_is_named_by_a_path_and_a_time() {
        let at = "2026-12-24T13:05:00.000Z";
        for (text, printed) in [
            ("staging-db", "/staging-db@latest"),
            ("/pay/db@latest", "/pay/db@latest"),
            (&format!("/pay/db@{at}"), &format!("/pay/db@{at}")),
        ] {
            assert_eq!(text.parse::<SnapshotName>().unwrap().to_string(), *printed);
        }
        for text in ["", "/", "@latest", "db@", "db@yesterday", "a b"] {
            assert_eq!(text.parse::<SnapshotName>(), Err(NoSnapshotName), "{text}");
        }
    }

    #[test]
    fn data_stay_in_the_group_of_their_name() {
        let is_for = |name: &str, app: &str| name.parse::<SnapshotName>().unwrap().is_for(&AppId::parse(app).unwrap());
        assert!(is_for("/db", "/previews/pr-7/db") && is_for("/pay/db", "/pay/previews/db"));
        assert!(!is_for("/pay/db", "/previews/pr-7/db") && !is_for("/pay/db", "/payroll/db"));
    }

    #[test]
    fn labels_that_cannot_be_are_told_together() {
        let labels = |all: &[(&str, &str)]| all.iter().map(|(a, b)| ((*a).to_owned(), (*b).to_owned())).collect();
        let wrong = |all: &[(&str, &str)], keeps| {
            wrong_data_labels(&labels(all), keeps).into_iter().map(|it| it.0).collect::<Vec<_>>()
        };
        assert!(wrong(&[(DATA_LABEL, "/db"), (DUMP_LABEL, "pg_dump app")], true).is_empty());
        assert_eq!(wrong(&[(DATA_LABEL, "/db")], false), [DATA_LABEL]);
        assert_eq!(wrong(&[(DATA_LABEL, "/"), (DUMP_LABEL, " "), (RESTORE_LABEL, "")], true).len(), 3);
    }
}
