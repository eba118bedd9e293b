//! Why something is as it is, and what would help.

use super::{AppStatus, Evidence, InstanceCounts};
use crate::v2::DeclinedOfferStep;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// Answer of `GET /v3/apps/{id}/explain`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Explanation {
    /// Which app or pod.
    pub app: String,
    /// How it is.
    #[serde(flatten)]
    pub how: AppStatus,
    /// What runs of it.
    pub instances: InstanceCounts,
    /// How many instances it misses.
    pub missing: u32,
    /// The deployment that changes it now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployment: Option<String>,
    /// Why it is so, in sentences; empty where all is well.
    pub waiting: Vec<String>,
    /// Reasons for which nodes decline, in the order in which they are looked at.
    pub reasons: Vec<DeclinedOfferStep>,
    /// Each node that does not do.
    pub nodes: Vec<NodeExplanation>,
    /// The node that lacks least; absent where one does, or there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub closest: Option<ClosestNode>,
    /// Changes of the definition with which all that is missing has a place, the smallest first. Each was tried on a copy
    /// of the cluster.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub suggestions: Vec<Suggestion>,
    /// What the instance left behind that failed last; absent if none has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evidence: Option<Evidence>,
}

/// Why a node does not do.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NodeExplanation {
    /// Which node.
    pub node: String,
    /// The reason's name.
    pub reason: String,
    /// What is missing there.
    pub detail: String,
}

/// The node that is nearest to taking one more instance.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ClosestNode {
    /// Which node.
    pub node: String,
    /// All that it lacks, such as `4192 MiB of memory`.
    pub lacks: Vec<String>,
}

/// A change that would place what is missing.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Suggestion {
    /// What is changed, in words: `mem 3900 instead of 8192`.
    pub what: String,
    /// The change as a merge patch (RFC 7396) of the definition, as `PATCH /v2/apps/{id}` takes it.
    #[schemars(with = "Map<String, Value>")]
    pub set: Value,
    /// The same on the command line; absent for a pod, which is changed from a file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
}

/// Why a deployment waits or failed, an instance ended, or a node takes nothing new.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Account {
    /// `deployment`, `instance` or `node`.
    pub kind: String,
    /// Its name.
    pub id: String,
    /// How it is, in one word.
    pub status: String,
    /// Since when, where that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
    /// Why, in sentences; what matters most comes first.
    pub because: Vec<String>,
    /// What the instance left behind that failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evidence: Option<Evidence>,
    /// What to do or to look at next: lines for a shell.
    pub next: Vec<String>,
}
