//! Looks up a user's groups in Microsoft Graph.
//!
//! Entra ID omits the groups from the ID token of a user who is in more than 200, and sends an overage claim instead.

use super::http_client::OidcHttpClient;
use super::{LoginError, OidcConfig, claim, claims};
use http::{Request, StatusCode, header};
use openidconnect::AccessToken;
use serde::Deserialize;
use serde_json::{Map, Value, json};

#[derive(Deserialize)]
struct Memberships {
    value: Vec<String>,
}

/// Whether the token marks `groups_claim` as omitted.
pub(super) fn has_overage(token: &Map<String, Value>, groups_claim: &str) -> bool {
    let is_distributed = token.get("_claim_names").is_some_and(|it| it.get(groups_claim).is_some());
    let is_flagged = groups_claim == "groups" && claims::flag(token, "hasgroups") == Some(true);
    (is_distributed || is_flagged) && claim(token, groups_claim).is_none()
}

/// Returns the object IDs of the user's groups.
///
/// `host` comes from the discovery document. The URL in the token is not used, because it can name the retired Azure AD
/// Graph API.
pub(super) async fn groups(
    web: &OidcHttpClient,
    login: &OidcConfig,
    host: Option<&str>,
    token: &AccessToken,
) -> Result<Vec<String>, LoginError> {
    let describe = |why: &str| format!("{} left your groups out of the ID token, and {why}", login.name);
    let unfit = |why: &str| LoginError::Misconfigured(describe(why));
    let host =
        host.ok_or_else(|| unfit("they cannot be looked up; configure it to send only the groups that have a role"))?;
    // Only an issuer on loopback can use plain HTTP.
    let scheme = if login.issuer.starts_with("http:") { "http" } else { "https" };
    let request = Request::post(format!("{scheme}://{host}/v1.0/me/getMemberObjects"))
        .header(header::AUTHORIZATION, format!("Bearer {}", token.secret()))
        .header(header::CONTENT_TYPE, "application/json")
        .body(json!({ "securityEnabledOnly": false }).to_string().into_bytes())
        .map_err(|it| unfit(&format!("the request to Microsoft Graph is invalid: {it}")))?;
    let unavailable =
        |why: String| LoginError::Unavailable(describe(&format!("Microsoft Graph at {host} is unavailable: {why}")));
    let response = web.send(request).await.map_err(|it| unavailable(it.0))?;
    match response.status() {
        StatusCode::OK => match serde_json::from_slice::<Memberships>(response.body()) {
            Ok(memberships) => Ok(memberships.value),
            Err(error) => Err(unfit(&format!("the response of Microsoft Graph is invalid: {error}"))),
        },
        status if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS => {
            Err(unavailable(status.to_string()))
        }
        status => Err(unfit(&format!(
            "Microsoft Graph responded with {status}; add \"User.Read\" to `scopes`, or emit only the groups that are \
             assigned to the application"
        ))),
    }
}
