//! Tokens: by what users are known to the API, and what each of them may do.

use super::{PathId, Sum, Timestamp};
use serde::{Deserialize, Serialize};
use std::fmt;

/// So many tokens there are at once, without those of logins.
pub const TOKENS_MAX: usize = 1_000;
/// So many logins there are at once: a company's, each for half a day.
pub const LOGINS_MAX: usize = 10_000;
/// One person is logged in at so many places at once; for one more the oldest login ends.
pub const LOGINS_OF_ONE_MAX: usize = 10;

/// What the owner of a token may do in its scope: also what those before it may.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Role {
    /// See definitions, instances, logs and events.
    Viewer,
    /// Change apps, pods and groups, and lock them.
    Deployer,
    /// Run commands inside of containers; and look after nodes and members, where all is in the scope.
    Operator,
    /// Make and revoke tokens.
    Admin,
}

impl Role {
    /// All of them, the least first.
    pub const ALL: [Self; 4] = [Self::Viewer, Self::Deployer, Self::Operator, Self::Admin];

    /// As users write it.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Viewer => "viewer",
            Self::Deployer => "deployer",
            Self::Operator => "operator",
            Self::Admin => "admin",
        }
    }

    /// Reads what users write.
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.name() == text)
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// What the cluster keeps of a token. The token itself only its owner has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    /// Whose it is, as others see him: no two tokens have one name, but those of one person's logins.
    pub name: String,
    /// The first 128 bits of the token's SHA-256: nobody can make the token of it.
    pub sum: Sum,
    /// What its owner may do …
    pub role: Role,
    /// … with what: an app, a pod, or a group and everything in it.
    pub scope: PathId,
    /// When it was made.
    pub since: Timestamp,
    /// By whom.
    pub by: String,
    /// When it ends, by the members' wall clocks; absent: when somebody revokes it.
    pub until: Option<Timestamp>,
    /// Its owner has logged in by the company's identity provider, which said who he is.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub of_login: bool,
}

impl Token {
    /// Whether it is still good.
    pub fn holds(&self, time: Timestamp) -> bool {
        self.until.is_none_or(|it| time < it)
    }

    /// Whether its owner looks after all tokens, for ever: there is always such a one.
    pub fn is_masters(&self) -> bool {
        self.role == Role::Admin && self.scope.is_root() && self.until.is_none()
    }
}

/// What somebody wants a token to be.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenTerms {
    /// As [`Token::name`].
    pub name: String,
    /// As [`Token::sum`].
    pub sum: Sum,
    /// As [`Token::role`].
    pub role: Role,
    /// As [`Token::scope`].
    pub scope: PathId,
    /// It ends after so long, milliseconds; absent: when somebody revokes it.
    pub for_ms: Option<u64>,
    /// It takes the place of the one that has this name.
    pub replaces: bool,
    /// As [`Token::of_login`]: it stands beside the others of the same person.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub of_login: bool,
}
