//! How `/v3` says no.

use super::Lock;
use crate::v2::LockingDeployment;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Body of every answer below `/v3` with a status from 400 on: problem details (RFC 9457).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Problem {
    /// Where the page of its code is.
    #[serde(rename = "type")]
    pub kind: String,
    /// What its code means, in a few words.
    pub title: String,
    /// The HTTP status.
    pub status: u16,
    /// What is wrong in this case.
    pub detail: String,
    /// Its code, such as `E0142`: `ekiden explain E0142` prints its page.
    pub code: String,
    /// What may help.
    pub hint: String,
    /// All that is wrong with the body, each with its place.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub violations: Vec<Violation>,
    /// The deployments that hold an app.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deployments: Vec<LockingDeployment>,
    /// The lock or pin that stands in the way.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lock: Option<Lock>,
}

/// What is wrong at one place of a body.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Violation {
    /// Where, as `/container/portMappings(0)/hostPort`; `/` for the whole.
    pub path: String,
    /// What.
    pub message: String,
}
