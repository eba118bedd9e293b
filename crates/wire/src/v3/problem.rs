//! Error responses.

use super::Lock;
use crate::v2::LockingDeployment;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The body of a `/v3` error response: problem details (RFC 9457).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Problem {
    /// The URL of the error code's documentation.
    #[serde(rename = "type")]
    pub kind: String,
    /// A short description of the error code.
    pub title: String,
    /// The HTTP status.
    pub status: u16,
    /// Details of this occurrence.
    pub detail: String,
    /// The error code, such as `E0142`. `ekiden explain E0142` prints its documentation.
    pub code: String,
    /// A suggested fix.
    pub hint: String,
    /// All validation errors in the request body.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub violations: Vec<Violation>,
    /// The deployments that lock the app.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deployments: Vec<LockingDeployment>,
    /// The lock or pin that blocks the change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lock: Option<Lock>,
}

/// A validation error for one field.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Violation {
    /// The field's path, such as `/container/portMappings(0)/hostPort`, or `/` for the whole body.
    pub path: String,
    /// The error message.
    pub message: String,
}
