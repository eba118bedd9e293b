//! Imports: an app's data is replaced with a snapshot, and its old volumes are kept until that has succeeded.

use crate::{App, InstanceId, SnapshotName, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The latest import of an app, running or finished.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Import {
    /// The index of the log entry that started it. It loads every volume that was created since that entry.
    pub entry: u64,
    /// What it loads. `None` gives the app empty volumes.
    pub source: Option<ImportSource>,
    /// When it started.
    pub started: Timestamp,
    /// The volumes that the app used before, and uses again if the import fails.
    pub previous: Vec<InstanceId>,
    /// The new volumes on which an instance has become healthy.
    pub loaded: BTreeSet<InstanceId>,
    /// How it finished. `None` while it runs.
    pub outcome: Option<ImportOutcome>,
    /// What the app's last successful import loaded.
    pub baseline: Option<Baseline>,
    /// The leader started it because a node stayed lost.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub is_automatic: bool,
    /// The roles of the previous volumes of a replicated service, which it gets back if the import fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replication: Option<std::sync::Arc<crate::Replication>>,
}

/// The snapshot that an import loads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportSource {
    /// The name that the user gave, which may mean the latest snapshot.
    pub requested: SnapshotName,
    /// The time of the snapshot that was validated.
    pub taken: Timestamp,
}

/// Which volumes an import replaces, and on what condition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportOptions {
    /// The only volume to replace. `None` replaces all of the app's volumes.
    pub volume: Option<InstanceId>,
    /// Replace a volume even if its instance may still be running.
    pub force: bool,
}

/// How an import finished.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ImportOutcome {
    /// The app runs on the new volumes.
    Succeeded,
    /// The app is back on its previous volumes because of this error.
    Failed(String),
    /// A user cancelled the import or removed the app.
    Cancelled,
}

/// The data that `ekiden data reset` restores after an import.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Baseline {
    /// The imported snapshot. `None` if the app was cleared.
    pub snapshot: Option<SnapshotName>,
    /// The text of the app's `data.snapshot` at that time. A definition with a different one takes precedence.
    pub label: Option<String>,
}

impl ImportSource {
    /// The exact snapshot.
    pub fn snapshot(&self) -> SnapshotName {
        SnapshotName { name: self.requested.name.clone(), taken: Some(self.taken) }
    }
}

impl Import {
    /// Whether this import loads the volume, as opposed to a volume that existed before.
    pub const fn loads(&self, volume: InstanceId) -> bool {
        volume.index() >= self.entry
    }
}

impl App {
    /// The import that is in progress.
    pub fn running_import(&self) -> Option<&Import> {
        self.import.as_deref().filter(|it| it.outcome.is_none())
    }

    /// The snapshot that `ekiden data reset` loads. `None` means empty volumes.
    pub fn initial_snapshot(&self) -> Option<SnapshotName> {
        let defined = &self.current.spec.policy.settings.data_snapshot;
        match self.import.as_ref().and_then(|it| it.baseline.as_ref()) {
            Some(baseline) if baseline.label.as_deref() == defined.text() => baseline.snapshot.clone(),
            _ => defined.get().cloned(),
        }
    }
}
