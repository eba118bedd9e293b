//! Counts the objects in a snapshot, for `ekiden cluster snapshot`.

use crate::{SnapshotError, SnapshotHeader, Unpacked, unpack};
use model::{App, AppId};
use serde::de::{IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// A summary of a snapshot's contents.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SnapshotSummary {
    /// The header.
    #[serde(flatten)]
    pub head: SnapshotHeader,
    /// Number of nodes.
    pub n_nodes: usize,
    /// Number of instances.
    pub n_instances: usize,
    /// Number of secrets.
    pub n_secrets: usize,
    /// Number of API tokens.
    pub n_tokens: usize,
    /// The apps and pods, sorted by path.
    pub apps: Vec<SavedApp>,
}

/// An app in a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SavedApp {
    /// The app's path.
    pub id: String,
    /// The desired instance count.
    pub instances: u32,
    /// The definition's version.
    pub version: String,
}

/// Verifies a file and summarizes its contents.
///
/// # Errors
///
/// Fails if the file is not a snapshot, is corrupt or is too new.
pub fn summarize(bytes: &[u8]) -> Result<SnapshotSummary, SnapshotError> {
    let Unpacked { head, state } = unpack(bytes)?;
    let state: PartialState =
        rmp_serde::from_slice(&state).map_err(|error| SnapshotError::Unreadable(error.to_string()))?;
    let apps = state.apps.values().filter(|app| !app.removing).map(|app| SavedApp {
        id: app.id.to_string(),
        instances: app.instance_count(),
        version: app.current.version.to_string(),
    });
    Ok(SnapshotSummary {
        head,
        n_nodes: state.nodes.0,
        n_instances: state.instances.0,
        n_secrets: state.secrets.0,
        n_tokens: state.tokens.0,
        apps: apps.collect(),
    })
}

/// The fields of `cluster::State` that a summary needs. A test in `control` compares the two.
#[derive(Deserialize)]
struct PartialState {
    apps: BTreeMap<AppId, App>,
    instances: EntryCount,
    nodes: EntryCount,
    #[serde(default)]
    secrets: EntryCount,
    #[serde(default)]
    tokens: EntryCount,
}

/// The size of a map whose entries are skipped.
#[derive(Default)]
struct EntryCount(usize);

impl<'de> Deserialize<'de> for EntryCount {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self(0))
    }
}

impl<'de> Visitor<'de> for EntryCount {
    type Value = Self;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a map")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while map.next_entry::<IgnoredAny, IgnoredAny>()?.is_some() {
            self.0 += 1;
        }
        Ok(self)
    }
}
