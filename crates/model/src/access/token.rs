//! API tokens and roles.

use crate::{Hash128, PathId, Timestamp};
use serde::{Deserialize, Serialize};
use std::fmt;

/// Maximum number of tokens, excluding login sessions.
pub const TOKENS_MAX: usize = 1_000;
/// Maximum number of login sessions, sized for a company with half-day sessions.
pub const LOGINS_MAX: usize = 10_000;
/// Maximum login sessions per user. A further login ends the oldest.
pub const LOGINS_PER_USER_MAX: usize = 10;

/// What a token allows within its scope. Each role includes the ones before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Role {
    /// See definitions, instances, logs and events.
    Viewer,
    /// Change apps, pods and groups, and lock them.
    Deployer,
    /// Run commands in containers. With the root scope, also manage nodes and servers.
    Operator,
    /// Create and revoke tokens.
    Admin,
}

impl Role {
    /// All roles, least privileged first.
    pub const ALL: [Self; 4] = [Self::Viewer, Self::Deployer, Self::Operator, Self::Admin];

    /// Returns the role's name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Viewer => "viewer",
            Self::Deployer => "deployer",
            Self::Operator => "operator",
            Self::Admin => "admin",
        }
    }

    /// Parses a role's name.
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.name() == text)
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The stored record of a token. The token itself is never stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    /// Its owner's name. Unique, except among one user's login sessions.
    pub name: String,
    /// The first 128 bits of the token's SHA-256.
    pub sum: Hash128,
    pub role: Role,
    /// The app, pod or group that it applies to.
    pub scope: PathId,
    /// When it was created.
    pub since: Timestamp,
    /// The user who created it.
    pub by: String,
    /// When it expires, in wall-clock time, if ever.
    pub until: Option<Timestamp>,
    /// It is a login session from OIDC single sign-on.
    #[serde(rename = "of_login", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_oidc_session: bool,
}

impl Token {
    /// Returns whether it has not expired.
    pub fn is_valid_at(&self, time: Timestamp) -> bool {
        self.until.is_none_or(|it| time < it)
    }

    /// Returns whether it is a non-expiring, cluster-wide admin token. At least one always exists.
    pub fn is_root_admin(&self) -> bool {
        self.role == Role::Admin && self.scope.is_root() && self.until.is_none()
    }
}

/// The properties of a new token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenOptions {
    /// See [`Token::name`].
    pub name: String,
    /// See [`Token::sum`].
    pub sum: Hash128,
    /// See [`Token::role`].
    pub role: Role,
    /// See [`Token::scope`].
    pub scope: PathId,
    /// The TTL in milliseconds, if any.
    pub for_ms: Option<u64>,
    /// Replace the existing token with this name.
    pub replaces: bool,
    /// See [`Token::is_oidc_session`]. The user's other sessions remain valid.
    #[serde(rename = "of_login", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_oidc_session: bool,
}
