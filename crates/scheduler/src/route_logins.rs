//! Tells the edges where the visitors of routes log in, and which keys sign their sessions.

use crate::control::Control;
use model::gateway::RouteSecret;
use model::gateway::login::LoginService;
use std::time::Duration;

/// Far below the hour after which a new key is first used.
const REFRESH_INTERVAL: Duration = Duration::from_mins(1);

/// Publishes the login service immediately, and returns a future that keeps its keys current.
///
/// Every server runs it, so that a new leader's first table already has the service.
pub fn offer_route_logins(
    control: Control,
    url: String,
    session_ttl: Duration,
    recheck_interval: Duration,
) -> impl Future<Output = ()> + Send {
    let recheck_s = (recheck_interval < session_ttl).then_some(recheck_interval.as_secs());
    let publish = move || {
        let service = control.hub().vault().public_keys(session_ttl).map(|keys| LoginService {
            url: url.clone(),
            keys,
            recheck_s,
        });
        // An empty value makes the edges keep what they have.
        let encoded = service.and_then(|it| rmp_serde::to_vec_named(&it).ok()).unwrap_or_default();
        control.publisher().set_login_service(RouteSecret(encoded));
    };
    publish();
    async move {
        loop {
            tokio::time::sleep(REFRESH_INTERVAL).await;
            publish();
        }
    }
}
