//! Tokens, and what was done with them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Answer of `GET /v3/tokens`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TokenList {
    /// The tokens, by name.
    pub tokens: Vec<Token>,
}

/// By what a user is known, and what he may do.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Token {
    /// Whose it is.
    pub name: String,
    /// What he may do: `viewer`, `deployer`, `operator` or `admin`, each also what those before it may.
    pub role: String,
    /// With what: an app, a pod, or a group and everything in it.
    pub scope: String,
    /// When it was made.
    pub since: String,
    /// By whom.
    pub by: String,
    /// When it ends; absent: when somebody revokes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
    /// Whether it is of a login: its owner may have several, and ends them himself.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub of_login: bool,
    /// The token itself: told once, to who has it made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
}

/// Body of `POST /v3/tokens`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(example = TokenRequest::example())]
pub struct TokenRequest {
    /// Whose it is to be: a person, or a program such as `ci`.
    pub name: String,
    /// `viewer`, `deployer`, `operator` or `admin`; `viewer` unless it is said.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// An app, a pod or a group; `/`, which is everything, unless it is said.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scope: Option<String>,
    /// For how long it is good, such as `90d`; until it is revoked unless it is said.
    #[serde(default, rename = "for", skip_serializing_if = "Option::is_none")]
    pub lasts: Option<String>,
    /// Whether it takes the place of the one that this name has; that is 409 otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replace: Option<bool>,
}

impl TokenRequest {
    fn example() -> Self {
        let text = |it: &str| Some(it.to_owned());
        Self { name: "ci".to_owned(), role: text("deployer"), scope: text("/pay"), lasts: text("90d"), replace: None }
    }
}

/// Answer of `GET /v3/audit`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Audit {
    /// Who changed something or was not let, the latest last.
    pub entries: Vec<AuditEntry>,
    /// What may be missing, and where lines were changed by somebody else.
    pub problems: Vec<String>,
}

/// A request that changed something, or was refused because of who sent it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AuditEntry {
    /// When it was answered.
    pub at: String,
    /// Who sent it, by his token, or as he called himself where nobody needs one; absent where nobody knows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// From where.
    pub address: String,
    /// `POST`.
    pub method: String,
    /// `/v2/apps`.
    pub path: String,
    /// The answer's status: 401 and 403 where it was refused because of who sent it.
    pub status: u16,
    /// The member that answered, `host:port`.
    pub member: String,
    /// So many before it were not written down: strangers', or more than the disk took.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left_out: Option<u64>,
}
