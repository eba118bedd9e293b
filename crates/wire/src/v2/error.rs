//! Error responses.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The body of an error response (RAML `Error`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ErrorBody {
    /// The error message.
    #[serde(default)]
    pub message: String,
    /// Error details, such as the invalid fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub details: Option<Details>,
    /// For a 409, the deployments that lock the app.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deployments: Vec<LockingDeployment>,
}

/// A deployment that locks an app.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LockingDeployment {
    /// The deployment ID.
    pub id: String,
    /// When it was accepted. Absent if it has since finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
    /// Messages that explain what it is waiting for.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waiting: Vec<String>,
}

/// Error details, in one of Marathon's two formats.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum Details {
    /// A parser error message.
    Text(String),
    /// Validation errors by path.
    List(Vec<ErrorDetail>),
}

/// The errors for one field (RAML `ErrorDetail`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ErrorDetail {
    /// The field's path, such as `/container/portMappings(0)/hostPort`, or `/` for the whole body.
    #[serde(default)]
    pub path: String,
    /// The error messages.
    #[serde(default)]
    pub errors: Vec<String>,
}

impl ErrorDetail {
    /// Creates a detail with one error.
    pub(crate) fn new(path: &str, error: &str) -> Self {
        Self { path: path.to_owned(), errors: vec![error.to_owned()] }
    }
}
