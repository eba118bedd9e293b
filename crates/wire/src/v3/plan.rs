//! What a change would do, before it is made.

use super::{Problem, Violation};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// Answer of `POST /v3/plan`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Plan {
    /// Names exactly this change: with it as `plan`, the same body is carried out as it was planned, or refused.
    pub token: String,
    /// To how many apps something would happen; 0: all is as wanted.
    pub changes: u32,
    /// To which ones, in the order of their turns.
    pub apps: Vec<PlannedApp>,
    /// Those that were asked for, and are as wanted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unchanged: Vec<String>,
    /// What its deployment would wait for without an end in sight, in sentences; absent: it comes to its end.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waiting: Vec<String>,
    /// Whether it was followed only so far, and would go on.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub goes_on: bool,
    /// Why it would be refused if it were asked for now: somebody holds what it changes. The rest is told as if nobody did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused: Option<Problem>,
    /// What has no effect in the definitions, or not as it may have been meant.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Violation>,
}

/// What would happen to an app.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PlannedApp {
    /// Its path.
    pub id: String,
    /// `create`, `update`, `scale`, `remove`; `finish` where it is wanted like this already, and is not like this yet.
    pub action: String,
    /// In which step of the deployment its turn comes, from 1.
    pub step: u32,
    /// The version that it has now; absent where it is new.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// What would be otherwise in its definition.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub diff: Vec<FieldChange>,
    /// How many instances would be launched.
    pub launches: u32,
    /// How many of them at once, at most.
    pub at_once: u32,
    /// How many of those that run now would end.
    pub ends: u32,
    /// How many of those that run now would stay.
    pub stays: u32,
    /// Where those that are launched would go: how many to which node.
    pub nodes: BTreeMap<String, u32>,
    /// What may not be meant.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// A field of a definition that would be otherwise.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct FieldChange {
    /// Where it stands, as `/healthChecks(0)/path`.
    pub path: String,
    /// What is there now; absent: nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<Value>,
    /// What would be there; absent: nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<Value>,
}
