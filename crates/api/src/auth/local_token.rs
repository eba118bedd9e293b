//! Creates an admin token for someone who has access to this server's data directory instead of a token.

use crate::context::Api;
use cluster::state::format_version::LOCAL_ADMIN_TOKENS;
use cluster::{Command, Hash128, PathId, Principal, Rejected, Role, TokenOptions};
use control::{Freshness, SubmitError};
use http::{Method, StatusCode};
use wire::{time, v3};

/// Why a server did not create an admin token.
#[derive(Debug, thiserror::Error)]
pub enum LocalTokenError {
    /// The first token would lock out every existing client.
    #[error("this cluster requires no token; to require one, run `ekiden auth token create NAME --role admin`")]
    NotRequired,
    /// Another token has the name.
    #[error("a token named '{0}' already exists; choose another name, or add `--replace` to revoke that token")]
    NameTaken(String),
    /// An earlier release does not accept the command from a follower.
    #[error("until all servers are upgraded, this command works only on the leader")]
    OnlyOnLeader,
    /// The cluster rejected the command or could not commit it.
    #[error(transparent)]
    Submit(#[from] SubmitError),
}

impl Api {
    /// Adds a non-expiring admin token with the hash `sum`, and records that in this server's audit log.
    ///
    /// # Errors
    /// Fails if the name is taken or the cluster has no leader.
    pub async fn add_local_admin_token(&self, name: &str, sum: Hash128, replaces: bool) -> Result<(), LocalTokenError> {
        let state = self.control.view(Freshness::Linearizable).await?;
        if !state.has_tokens() && self.config.first_token.is_none() {
            return Err(LocalTokenError::NotRequired);
        }
        let leadership = self.control.leadership();
        let principal = if leadership.leading {
            Principal::Leader
        } else if state.supports(LOCAL_ADMIN_TOKENS) {
            Principal::Member(self.control.member().await.id)
        } else {
            return Err(LocalTokenError::OnlyOnLeader);
        };
        let (role, scope) = (Role::Admin, PathId::root());
        let options =
            TokenOptions { name: name.to_owned(), sum, role, scope, for_ms: None, replaces, is_oidc_session: false };
        let (status, result) = match self.control.submit(principal, Command::AddToken { options }).await {
            Ok(_) => (StatusCode::CREATED, Ok(())),
            Err(SubmitError::Rejected(Rejected::NameHasToken { name })) => {
                (StatusCode::CONFLICT, Err(LocalTokenError::NameTaken(name)))
            }
            Err(error @ SubmitError::Rejected(_)) => (StatusCode::CONFLICT, Err(error.into())),
            Err(error) => (StatusCode::SERVICE_UNAVAILABLE, Err(error.into())),
        };
        if let Some(audit) = &self.audit {
            audit.record(v3::AuditEntry {
                at: time::print(self.control.now()),
                user: Some(name.to_owned()),
                address: "ekiden server admin-token".to_owned(),
                method: Method::POST.to_string(),
                path: "/v3/tokens".to_owned(),
                status: status.as_u16(),
                member: leadership.this_http,
                omitted: None,
            });
        }
        result
    }
}
