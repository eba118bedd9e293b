//! Conversions between app files and definitions, for clients that cannot read app files themselves.

use super::ReleaseContent;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// Body of `POST /v3/convert/app-file`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AppFileRequest {
    /// The app file, as YAML or JSON.
    pub text: String,
    /// The entry of `environments` to apply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
    /// Report fields that have no effect as warnings instead of errors.
    #[serde(default)]
    pub lenient: bool,
}

/// Body of `POST /v3/convert/release`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PromotionRequest {
    /// The contents of the release.
    pub content: ReleaseContent,
    /// The environment to promote it to.
    pub environment: String,
}

/// The deploy request that an app file describes, or its errors.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Expansion {
    /// The body for `POST /v3/plan` and `POST /v3/deploy`. Absent if there are errors.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<Map<String, Value>>,
    /// The apps of the request as `GET /v2/apps` would return them, with default values filled in.
    pub definitions: Vec<Map<String, Value>>,
    /// The names of the file's environments.
    pub environments: Vec<String>,
    /// The first errors.
    pub errors: Vec<FileDiagnostic>,
    /// The first warnings.
    pub warnings: Vec<FileDiagnostic>,
}

/// An error or warning about a file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FileDiagnostic {
    /// The line, starting at 1, or 0 if the message concerns the whole file.
    pub line: usize,
    /// The column in characters, starting at 1.
    pub column: usize,
    /// The length in characters, or 0 if it is unknown.
    pub length: usize,
    /// The problem, and a suggested fix if there is one.
    pub message: String,
}

/// Body of `POST /v3/convert/definition`, and response of `POST /v3/convert/command`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SingleDefinition {
    /// An app definition.
    pub app: Map<String, Value>,
}

/// Body of `POST /v3/convert/compose`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ComposeRequest {
    /// The Compose file. Its variables are unset, and the files that it names are treated as missing.
    pub text: String,
}

/// A generated app file, or the errors that prevent it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct GeneratedAppFile {
    /// The app file, as YAML. Absent if there are errors.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// The paths of the secrets that must be set before the file is deployed.
    pub secrets: Vec<String>,
    /// The first errors in the input.
    pub errors: Vec<FileDiagnostic>,
    /// The parts of the input that were skipped or behave differently.
    pub warnings: Vec<FileDiagnostic>,
}

/// Body of `POST /v3/convert/command`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct CommandRequest {
    /// The definition of the app whose image, environment and secrets the command uses.
    pub app: Map<String, Value>,
    /// The program and its arguments.
    pub command: Vec<String>,
    /// The command fails if it runs longer than this.
    pub timeout_seconds: u32,
}
