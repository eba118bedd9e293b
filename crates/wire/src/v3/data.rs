//! Snapshots of apps' data.

use crate::v2::Number;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Answer of `GET /v3/data`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct DataList {
    /// The snapshots, the newest first.
    pub snapshots: Vec<DataSnapshot>,
    /// Nodes whose stores could not be looked at, and why.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unreachable: Vec<SilentStore>,
}

/// Data of an app, as they were at one moment.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DataSnapshot {
    /// Its name and its time, such as `/staging-db@2026-12-24T13:05:00.000Z`.
    pub id: String,
    /// Its name: apps in the same group as it, at any depth, can begin with it.
    pub name: String,
    /// When it was taken.
    pub taken: String,
    /// Whose data they are.
    pub app: String,
    /// The paths in the container of the volumes that they were in; none: the app's dump command wrote them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<String>,
    /// MiB of data.
    pub size: Number,
    /// MiB that they take in the store.
    pub kept_size: Number,
    /// `kept`, `making`, `failed`, or `broken`: it was kept, and lacks a part.
    pub status: String,
    /// Why nothing can begin with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The nodes whose store has it: apps can begin with it there.
    pub nodes: Vec<String>,
}

/// A node whose store could not be looked at.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SilentStore {
    /// The node.
    pub node: String,
    /// Why not.
    pub reason: String,
}

/// Body of `POST /v3/data`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(example = DataRequest { app: "/staging/db".to_owned(), name: Some("/staging-db".to_owned()), ..DataRequest::default() })]
pub struct DataRequest {
    /// The app whose data are taken.
    pub app: String,
    /// What the snapshot is called; as the app, unless it is said.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Which instance's, where several have data of their own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instance: Option<String>,
    /// So many of this name are kept, from 1 to 1000; older ones are removed. 5 unless it is said.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep: Option<u32>,
}
