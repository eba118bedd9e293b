//! Secrets: what can be told of them. No type here has a value in it that was set.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Answer of `GET /v3/secrets`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SecretList {
    /// The secrets, by path.
    pub secrets: Vec<Secret>,
}

/// A value that apps have and nobody reads.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Secret {
    /// Its path: apps of its group may have it, and of those in it.
    pub path: String,
    /// The newest value's version: when it was set.
    pub version: String,
    /// Who has set it.
    pub by: String,
    /// Those that have it.
    pub users: Vec<SecretUser>,
    /// The values that are kept, newest first; where one secret is asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub versions: Option<Vec<SecretVersion>>,
    /// The deployment that gives the new value to its users; where that was asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployment_id: Option<String>,
}

/// An app or a pod that has a secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SecretUser {
    /// Which one.
    pub app: String,
    /// The version that it has, where that is not the newest: it gets that when it is deployed or restarted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outdated: Option<String>,
}

/// One value of a secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SecretVersion {
    /// When it was set.
    pub version: String,
    /// By whom.
    pub by: String,
}

/// Body of `PUT /v3/secrets/{id}`. It is only described: what has a value in clear is not printed.
#[derive(JsonSchema)]
#[schemars(example = serde_json::json!({ "value": "correct horse" }))]
#[expect(dead_code, reason = "it is read field by field")]
pub struct SecretRequest {
    /// The value, where it is a text.
    #[schemars(default)]
    value: Option<String>,
    /// The value in base64; instead of `value`.
    #[schemars(default)]
    base64: Option<String>,
    /// Whether the apps that have the secret get new instances with the new value; they keep the old one otherwise, until
    /// they are deployed or restarted.
    #[schemars(default)]
    restart: Option<bool>,
}
