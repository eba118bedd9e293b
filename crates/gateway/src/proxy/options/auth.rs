//! Authentication: admits a request and tells the app who sent it, or denies it.
//!
//! | Module | Purpose |
//! |---|---|
//! | `exempt` | the paths that need no authentication |
//! | `identity` | the headers that clients cannot send |
//! | `visit` | what every kind of check works with |
//! | `basic` | basic authentication |
//! | `forward` | asking another service |
//! | `oidc` | a login with the cluster's OIDC provider |

mod basic;
mod exempt;
mod forward;
mod identity;
mod oidc;
mod visit;

pub(crate) use self::identity::IdentityHeaders;
use super::Refusal;
pub(super) use exempt::is_exempt;
use model::gateway::AuthMethod;
use std::sync::Arc;
pub(crate) use visit::Visit;

/// Runs a route's checks in order.
pub(crate) async fn authenticate(visit: &mut Visit<'_>) -> Result<(), Refusal> {
    let options = Arc::clone(&visit.context.options.declared);
    for auth in &options.auth {
        let is_exempt = is_exempt(visit.context.uri.path(), &auth.except);
        match &auth.method {
            AuthMethod::Basic { secret } if is_exempt => basic::hide_password(secret, visit),
            AuthMethod::Basic { secret } => basic::check(secret, visit).await?,
            AuthMethod::Forward(forward) if is_exempt => forward::remove_listed(forward, &mut visit.head.headers),
            AuthMethod::Forward(forward) => forward::check(forward, visit).await?,
            AuthMethod::Oidc { allow } => oidc::check(allow, is_exempt, visit)?,
        }
    }
    Ok(())
}
