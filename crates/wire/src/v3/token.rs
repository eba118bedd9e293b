//! API tokens and the audit log.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Response of `GET /v3/tokens`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TokenList {
    /// The tokens, sorted by name.
    pub tokens: Vec<Token>,
}

/// An API token, which identifies a user and grants a role.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Token {
    /// The owner's name.
    pub name: String,
    /// `viewer`, `deployer`, `operator` or `admin`. Each role includes the previous ones.
    pub role: String,
    /// The app, pod or group that the role applies to.
    pub scope: String,
    /// The creation time.
    pub since: String,
    /// The user who created it.
    pub by: String,
    /// The expiry time. Absent means no expiry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
    /// Whether it belongs to a single sign-on session. A user can have several and ends them by logging out.
    #[serde(rename = "ofLogin", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_oidc_session: bool,
    /// The secret token. Returned only once, when it is created.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
}

/// Body of `POST /v3/tokens`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(example = TokenRequest::example())]
pub struct TokenRequest {
    /// The owner: a person, or a service such as `ci`.
    pub name: String,
    /// `viewer` (default), `deployer`, `operator` or `admin`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// An app, pod or group. Default: `/`, the whole cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scope: Option<String>,
    /// Lifetime, such as `90d`. Default: no expiry.
    #[serde(default, rename = "for", skip_serializing_if = "Option::is_none")]
    pub lasts: Option<String>,
    /// Replace an existing token with this name, instead of failing with 409.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replace: Option<bool>,
}

impl TokenRequest {
    fn example() -> Self {
        let text = |it: &str| Some(it.to_owned());
        Self { name: "ci".to_owned(), role: text("deployer"), scope: text("/pay"), lasts: text("90d"), replace: None }
    }
}

/// Response of `GET /v3/audit`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Audit {
    /// Changes and denied requests, oldest first.
    pub entries: Vec<AuditEntry>,
    /// Warnings about missing entries or signs of tampering.
    pub problems: Vec<String>,
}

/// A request that made a change or was denied.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AuditEntry {
    /// The time of the response.
    pub at: String,
    /// The token's owner, or the self-reported name if authentication is disabled. Absent if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The client's address.
    pub address: String,
    /// The HTTP method, such as `POST`.
    pub method: String,
    /// The request path, such as `/v2/apps`.
    pub path: String,
    /// The response status: 401 or 403 for a denied request.
    pub status: u16,
    /// The server that handled it, `host:port`.
    pub member: String,
    /// Number of preceding requests that were not recorded, because they were unauthenticated or the disk could not
    /// keep up.
    #[serde(rename = "leftOut", default, skip_serializing_if = "Option::is_none")]
    pub omitted: Option<u64>,
}
