//! Authentication and per-route authorization.
//!
//! Role and scope are checked here, before the body is read. `cluster` authorizes the objects named in a body when it
//! applies the command. Responses are built through [`Scoped`], which only exposes what the caller may see.

use crate::context::{Api, NOTICES_WAITING_MAX};
use crate::route::Access;
use crate::shared::definition_cache::DefinitionCache;
use crate::shared::event_cache::EventCache;
use crate::transport::error::Error;
use crate::transport::user::{ApiCaller, claimed_name, credentials, is_token};
use cluster::{AccessDenied, PathId, Principal, Rejected, Role, State, TOKENS_MAX, Token};
use control::Freshness;
use control::truncated_sha256;
use http::HeaderMap;
use std::sync::{Arc, PoisonError};
use std::time::Duration;
use tokio::sync::broadcast;
use tokio::time::interval;

/// How often long-lived responses recheck the caller's token.
const TOKEN_RECHECK_INTERVAL: Duration = Duration::from_secs(1);

impl Api {
    /// Resolves once the caller would no longer be authenticated: their token expired or was revoked, or they have none
    /// and one is now required. Used to end long-lived responses.
    pub(crate) fn until_unauthenticated(&self, caller: &ApiCaller) -> impl Future<Output = ()> + Send + 'static {
        let (control, sum) = (self.control.clone(), caller.token.as_ref().map(|it| it.sum));
        async move {
            let mut look = interval(TOKEN_RECHECK_INTERVAL);
            loop {
                look.tick().await;
                let Ok(state) = control.view(Freshness::Local).await else { continue };
                let is_known = match sum {
                    Some(sum) => state.token(sum).is_some_and(|it| it.is_valid_at(control.now())),
                    None => !state.has_tokens(),
                };
                if !is_known {
                    return;
                }
            }
        }
    }
}

impl Api {
    /// Authenticates and authorizes a request from its headers alone.
    ///
    /// # Errors
    /// Fails if the caller is unauthenticated or lacks the permission.
    pub(crate) async fn authorize(&self, rule: Access, headers: &HeaderMap, peer: &str) -> Result<ApiCaller, Error> {
        let state = self.control.view(Freshness::Local).await?;
        if !state.has_tokens() && (self.config.first_token.is_none() || rule == Access::Public) {
            return Ok(ApiCaller { principal: Principal::named(peer, claimed_name(headers)?), token: None });
        }
        let token = match credentials(headers) {
            Some(text) => self.token(&state, &text).await?,
            None => None,
        };
        let Some(token) = token else {
            return match rule {
                Access::Public => Ok(ApiCaller { principal: Principal::anonymous(peer), token: None }),
                _ => Err(Rejected::NoToken.into()),
            };
        };
        let (needs, is_far) = match rule {
            Access::Public => (Role::Viewer, false),
            Access::InScope(role) => (role, false),
            Access::ClusterWide(role) => (role, !token.scope.is_root()),
        };
        if token.role < needs || is_far {
            let path = (token.role >= needs).then(PathId::root);
            let Token { name, role, scope, .. } = Token::clone(&token);
            return Err(Rejected::Forbidden(Box::new(AccessDenied { name, role, scope, needs, path })).into());
        }
        let principal = Principal::User { address: peer.to_owned(), name: token.name.clone(), token: Some(token.sum) };
        Ok(ApiCaller { principal, token: Some(token) })
    }

    /// Looks up a token, returning `None` unless it is valid.
    async fn token(&self, state: &State, text: &str) -> Result<Option<Arc<Token>>, Error> {
        let sum = truncated_sha256(text);
        let now = self.control.now();
        let find = |state: &State| state.token(sum).filter(|it| it.is_valid_at(now)).map(Arc::clone);
        if let Some(token) = find(state) {
            return Ok(Some(token));
        }
        if !is_token(text) || self.control.leadership().leading {
            return Ok(None);
        }
        // The token may be so new that this follower does not have it yet.
        Ok(find(&*self.control.view(Freshness::Linearizable).await?))
    }

    /// Returns the API restricted to the caller's scope, or `None` if no restriction applies.
    pub(crate) fn scoped_to_caller(&self, caller: &ApiCaller) -> Option<Self> {
        let scope = caller.scope()?;
        let mut parts = self.scoped_apis.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(part) = parts.get(scope) {
            return Some(part.clone());
        }
        if parts.len() >= TOKENS_MAX {
            parts.clear();
        }
        let part = self.for_scope(scope);
        parts.insert(scope.clone(), part.clone());
        Some(part)
    }

    /// Creates the API for one scope. It has its own caches of rendered output, shared by that scope's callers.
    fn for_scope(&self, scope: &PathId) -> Self {
        Self {
            control: self.control.within(scope.clone()),
            definitions: DefinitionCache::default(),
            rendered: EventCache::default(),
            notices: broadcast::channel(NOTICES_WAITING_MAX).0,
            archive: self.archive.as_ref().map(|it| it.within(scope.clone())),
            scoped_apis: Arc::default(),
            ..self.clone()
        }
    }
}
