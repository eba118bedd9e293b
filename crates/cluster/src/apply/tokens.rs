//! Creates and revokes tokens, including those for login sessions.

use super::Applier;
use crate::command::{Principal, Rejected};
use crate::event::Event;
use model::{LOGINS_MAX, LOGINS_PER_USER_MAX, TOKENS_MAX, Token, TokenOptions};
use std::cmp::Reverse;
use std::sync::Arc;

impl Applier<'_> {
    pub(super) fn add_token(&mut self, options: TokenOptions) -> Result<(), Rejected> {
        let TokenOptions { name, sum, role, scope, for_ms, replaces, is_oidc_session } = options;
        // The name is printed and logged permanently, so validate it for every caller.
        if !model::Requester::is_name(&name) {
            return Err(Rejected::NoChange);
        }
        let (since, by) = (self.time(), self.principal.display_name().to_owned());
        let until = for_ms.map(|it| since.plus_ms(it));
        let token = Arc::new(Token { name, sum, role, scope, since, by, until, is_oidc_session });
        let (good, over): (Vec<_>, Vec<_>) = self.state.tokens().map(Arc::clone).partition(|it| it.is_valid_at(since));
        let (mut own, mut others): (Vec<_>, Vec<_>) = good.into_iter().partition(|it| it.name == token.name);
        // A login must not share a name with an issued token, or the reverse.
        let is_taken =
            if is_oidc_session { own.iter().any(|it| !it.is_oidc_session) } else { !replaces && !own.is_empty() };
        if is_taken || self.state.token(sum).is_some_and(|it| it.is_valid_at(since)) {
            return Err(Rejected::NameHasToken { name: token.name.clone() });
        }
        if is_oidc_session {
            own.sort_by_key(|it| Reverse(it.since));
            others.extend(own.drain(..own.len().min(LOGINS_PER_USER_MAX - 1)));
        }
        let n_alike = others.iter().filter(|it| it.is_oidc_session == is_oidc_session).count();
        match is_oidc_session {
            true if n_alike >= LOGINS_MAX => return Err(Rejected::TooManyLogins),
            false if n_alike >= TOKENS_MAX => return Err(Rejected::TooManyTokens),
            _ => {}
        }
        if !others.iter().chain([&token]).any(|it| it.is_root_admin()) {
            return Err(Rejected::NoRootAdmin);
        }
        for it in over.into_iter().chain(own) {
            self.end_token(it);
        }
        self.state.tokens.insert(sum, Arc::clone(&token));
        self.event(Event::TokenAdded { token });
        Ok(())
    }

    pub(super) fn revoke_token(&mut self, name: &str) -> Result<(), Rejected> {
        let (own, others): (Vec<_>, Vec<_>) = self.state.tokens().map(Arc::clone).partition(|it| it.name == name);
        if own.is_empty() {
            return Err(Rejected::UnknownTokenName { name: name.to_owned() });
        }
        if !others.iter().any(|it| it.is_root_admin()) {
            return Err(Rejected::NoRootAdmin);
        }
        for it in own {
            self.end_token(it);
        }
        Ok(())
    }

    /// Ends login sessions. Issued tokens stay valid, since their owner may have no other access.
    pub(super) fn log_out(&mut self, everywhere: bool) -> Result<(), Rejected> {
        let Principal::User { token: Some(sum), .. } = self.principal else { return Err(Rejected::NoChange) };
        let own = self.state.token(sum).filter(|it| it.is_oidc_session).map(Arc::clone).ok_or(Rejected::NoChange)?;
        let is_ended = |it: &&Arc<Token>| it.sum == own.sum || everywhere && it.name == own.name;
        let ended: Vec<_> = self.state.tokens().filter(is_ended).map(Arc::clone).collect();
        for it in ended {
            self.end_token(it);
        }
        Ok(())
    }

    fn end_token(&mut self, token: Arc<Token>) {
        if self.state.tokens.remove(&token.sum).is_some() {
            self.event(Event::TokenRevoked { token });
        }
    }
}
