//! Authentication and per-route authorization.
//!
//! Role and scope are checked here, before the body is read. `cluster` authorizes the objects named in a body when it
//! applies the command. Responses are built through [`Scoped`], which only exposes what the caller may see.

use crate::context::{Api, NOTICES_WAITING_MAX};
use crate::route::Access;
use crate::shared::printed::Definitions;
use crate::shared::told::Told;
use crate::transport::error::Error;
use crate::transport::user::{Visitor, claimed, credentials, is_token};
use cluster::{PathId, Principal, Refusal, Rejected, Role, State, TOKENS_MAX, Token};
use control::sum_of;
use control::{ControlPlane, Freshness};
use http::HeaderMap;
use std::sync::{Arc, PoisonError};
use std::time::Duration;
use tokio::sync::broadcast;
use tokio::time::interval;

/// How often long-lived responses recheck the caller's token.
const LOOK: Duration = Duration::from_secs(1);

impl Api {
    /// Resolves once the caller would no longer be authenticated: their token expired or was revoked, or they have none
    /// and one is now required. Used to end long-lived responses.
    pub(crate) fn until_unknown(&self, visitor: &Visitor) -> impl Future<Output = ()> + Send + 'static {
        let (control, sum) = (self.control.clone(), visitor.token.as_ref().map(|it| it.sum));
        async move {
            let mut look = interval(LOOK);
            loop {
                look.tick().await;
                let Ok(state) = control.view(Freshness::Local).await else { continue };
                let is_known = match sum {
                    Some(sum) => state.token(sum).is_some_and(|it| it.holds(control.now())),
                    None => !state.has_users(),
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
    pub(crate) async fn admit(&self, rule: Access, headers: &HeaderMap, peer: &str) -> Result<Visitor, Error> {
        let state = self.control.view(Freshness::Local).await?;
        if !state.has_users() && (self.config.first_token.is_none() || rule == Access::Everybody) {
            return Ok(Visitor { principal: Principal::named(peer, claimed(headers)?), token: None });
        }
        let token = match credentials(headers) {
            Some(text) => self.token(&state, &text).await?,
            None => None,
        };
        let Some(token) = token else {
            return match rule {
                Access::Everybody => Ok(Visitor { principal: Principal::at(peer), token: None }),
                _ => Err(Rejected::NoToken.into()),
            };
        };
        let (needs, is_far) = match rule {
            Access::Everybody => (Role::Viewer, false),
            Access::Of(role) => (role, false),
            Access::OfAll(role) => (role, !token.scope.is_root()),
        };
        if token.role < needs || is_far {
            let path = (token.role >= needs).then(PathId::root);
            let Token { name, role, scope, .. } = Token::clone(&token);
            return Err(Rejected::Forbidden(Box::new(Refusal { name, role, scope, needs, path })).into());
        }
        let principal = Principal::User { address: peer.to_owned(), name: token.name.clone(), token: Some(token.sum) };
        Ok(Visitor { principal, token: Some(token) })
    }

    /// Looks up a token, returning `None` unless it is valid.
    async fn token(&self, state: &State, text: &str) -> Result<Option<Arc<Token>>, Error> {
        let sum = sum_of(text);
        let now = self.control.now();
        let find = |state: &State| state.token(sum).filter(|it| it.holds(now)).map(Arc::clone);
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
    pub(crate) fn seen_by(&self, visitor: &Visitor) -> Option<Self> {
        let scope = visitor.part()?;
        let mut parts = self.parts.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(part) = parts.get(scope) {
            return Some(part.clone());
        }
        if parts.len() >= TOKENS_MAX {
            parts.clear();
        }
        let part = self.within(scope);
        parts.insert(scope.clone(), part.clone());
        Some(part)
    }

    /// Creates the API for one scope. It has its own caches of rendered output, shared by that scope's callers.
    fn within(&self, scope: &PathId) -> Self {
        Self {
            control: self.control.within(scope.clone()),
            definitions: Definitions::default(),
            told: Told::default(),
            notices: broadcast::channel(NOTICES_WAITING_MAX).0,
            archive: self.archive.as_ref().map(|it| it.within(scope.clone())),
            parts: Arc::default(),
            ..self.clone()
        }
    }
}
