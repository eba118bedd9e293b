//! Sessions and single sign-on.

use super::Token;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Response of `GET /v3/session`: the caller's identity and permissions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Session {
    /// Whether the API requires authentication.
    pub needs_token: bool,
    /// The caller's name. Absent without a token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The caller's role. Absent if the caller has no access.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// The path that the role applies to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scope: Option<String>,
    /// The token's expiry time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
    /// Whether this is a single sign-on session. Ending it revokes its token.
    #[serde(rename = "ofLogin", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_oidc_session: bool,
    /// The identity provider's display name. Absent if single sign-on is not configured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provider: Option<String>,
    /// Whether all servers and agents can pass input to a job. Absent if the caller has no access.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub can_attach: bool,
    /// The URL of the web UI and the API under the cluster's domain, once it has a certificate. Absent if the caller has
    /// no access.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public_url: Option<String>,
}

/// Body of `POST /v3/session`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SessionRequest {
    /// The token to store in the session cookie.
    pub token: String,
}

/// Response of `POST /v3/login`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "LoginBegun")]
pub struct LoginRedirect {
    /// The authorization URL. The provider redirects back to `/ui/login` with the parameters for `POST /v3/login/code`.
    pub url: String,
}

/// Body of `POST /v3/login/code`: the parameters of the provider's redirect.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LoginRequest {
    /// The `code` query parameter.
    pub code: String,
    /// The `state` query parameter.
    pub state: String,
}

/// Response of `POST /v3/login/device`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeviceLogin {
    /// The verification URL, which the user can open on any device.
    pub url: String,
    /// The code that the user enters there.
    pub user_code: String,
    /// The verification URL with the code included, if the provider supports it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url_with_code: Option<String>,
    /// The code for polling. Keep it secret.
    pub device_code: String,
    /// The polling interval.
    pub interval_seconds: u64,
    /// Time until the codes expire.
    #[serde(rename = "lastsSeconds")]
    pub expires_in_seconds: u64,
}

/// Body of `POST /v3/login/device/look`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeviceRequest {
    /// The device code from `POST /v3/login/device`.
    pub device_code: String,
    /// The most recently received polling interval.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interval_seconds: Option<u64>,
}

/// Response of `POST /v3/login/device/look`. Exactly one field is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "DeviceAnswer")]
pub struct DevicePollResponse {
    /// The login is pending. Poll again after this interval.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interval_seconds: Option<u64>,
    /// The token, once the user has logged in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<Token>,
}
