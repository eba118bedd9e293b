//! Commands for logins, tokens and contexts.

pub(crate) mod audit;
pub(crate) mod context;
pub(crate) mod login;
pub(crate) mod logout;
pub(crate) mod token;
pub(crate) mod whoami;

use super::apps::policy;
use crate::client::session::Session;
use crate::error::Result;
use clap::Subcommand;

/// The subcommands of `ekiden auth`.
#[derive(Clone, Debug, Subcommand)]
pub enum Auth {
    /// Log in with OIDC single sign-on
    Login(login::Login),
    /// Log out of this session or all sessions
    Logout(logout::Logout),
    /// Show your identity and permissions
    Whoami(whoami::Whoami),
    /// Create, list and revoke API tokens
    #[command(subcommand)]
    Token(token::Token),
    /// Manage the permissions and quotas of groups
    #[command(subcommand)]
    Policy(policy::Policy),
    /// Show the audit log
    Audit(audit::Audit),
}

impl Auth {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::Login(_) => login::Login::run(session).await,
            Self::Logout(it) => it.run(session).await,
            Self::Whoami(_) => whoami::Whoami::run(session).await,
            Self::Token(it) => it.run(session).await,
            Self::Policy(it) => it.run(session).await,
            Self::Audit(it) => it.run(session).await,
        }
    }
}
