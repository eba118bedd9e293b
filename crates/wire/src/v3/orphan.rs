//! Containers that no assignment covers any more, and what becomes of them when they are adopted.

use super::Problem;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Answer of `GET /v3/orphans`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OrphanList {
    /// The orphans, by node.
    pub orphans: Vec<Orphan>,
}

/// A container of this cluster that no assignment covers any more. It is left as it is until somebody removes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Orphan {
    /// The instance whose container it is.
    pub id: String,
    /// The node on whose engine it is.
    pub node: String,
    /// The app's path, as the container's label has it.
    pub app: String,
    /// The name of the node whose agent made it, as its label has it.
    pub made_by: String,
    /// Whether it runs.
    pub running: bool,
    /// Why nobody speaks of it.
    pub reason: String,
    /// When it was found.
    pub since: String,
    /// Somebody ordered that it be ended and removed.
    pub removing: bool,
}

/// Answer of `GET` and `POST /v3/orphans/adoption`: what adopting orphans would do, or what it does.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Adoption {
    /// The apps whose instances they are, by id.
    pub apps: Vec<AdoptedApp>,
    /// Those that cannot be adopted, whatever their app is.
    pub left: Vec<LeftOrphan>,
}

/// An app whose orphans are adopted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AdoptedApp {
    /// Its path.
    pub id: String,
    /// Those orphans: the instances whose containers they are.
    pub orphans: Vec<String>,
    /// What the newest of them runs.
    pub image: String,
    /// Whether the cluster does not know the app: they bring it back.
    pub returns: bool,
    /// How many instances it has then.
    pub instances: u32,
    /// How many are started besides.
    pub started: u32,
    /// How many are stopped, because they took the places of these, or are out of date.
    pub stopped: u32,
    /// Why the cluster refuses it; absent: it does not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused: Option<Problem>,
}

/// An orphan that cannot be adopted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LeftOrphan {
    /// The instance whose container it is.
    pub id: String,
    /// The node on whose engine it is.
    pub node: String,
    /// The app's path, as the container's label has it.
    pub app: String,
    /// Why, in a sentence.
    pub why: String,
}
