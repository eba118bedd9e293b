//! Secret metadata. Responses never contain a secret's value.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Response of `GET /v3/secrets`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SecretList {
    /// The secrets, sorted by path.
    pub secrets: Vec<Secret>,
}

/// A secret's metadata. Apps receive the value, but no user can read it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Secret {
    /// The path. Apps in the same group or its subgroups can use the secret.
    pub path: String,
    /// The latest version: the time at which the value was set.
    pub version: String,
    /// The user who set it.
    pub by: String,
    /// The apps and pods that use it.
    pub users: Vec<SecretUser>,
    /// The stored versions, newest first. Absent in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub versions: Option<Vec<SecretVersion>>,
    /// The deployment that rolls out the new value, if `restart` was set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployment_id: Option<String>,
}

/// An app or pod that uses a secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SecretUser {
    /// The path of the app or pod.
    pub app: String,
    /// The version in use, if it is not the latest. The next deployment or restart updates it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outdated: Option<String>,
}

/// One version of a secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SecretVersion {
    /// When it was set.
    pub version: String,
    /// The user who set it.
    pub by: String,
}

/// Body of `PUT /v3/secrets/{id}`. Used only for its schema, so that plaintext is never serialized.
#[derive(JsonSchema)]
#[schemars(example = serde_json::json!({ "value": "correct horse" }))]
#[expect(dead_code, reason = "the body is parsed field by field")]
pub struct SecretRequest {
    /// The value as text.
    #[schemars(default)]
    value: Option<String>,
    /// The value in Base64, instead of `value`.
    #[schemars(default)]
    base64: Option<String>,
    /// Let the server choose a random value, instead of `value`.
    #[schemars(default)]
    generate: Option<bool>,
    /// Restart the apps that use the secret. Otherwise they keep the old value until their next deployment or restart.
    #[schemars(default)]
    restart: Option<bool>,
}
