//! Who a browser or a terminal belongs to.

use super::Token;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Answer of `GET /v3/session`: who asks, and what he may do.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Session {
    /// Whether a token is needed for more than this.
    pub needs_token: bool,
    /// Who asks; absent where there is no token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// What he may do; absent: nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// With what.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scope: Option<String>,
    /// Until when.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
    /// Whether he has logged in by the identity provider: to end the session ends that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub of_login: bool,
    /// By what people log in, as they call it; absent: by tokens alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provider: Option<String>,
}

/// Body of `POST /v3/session`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SessionRequest {
    /// The token that the browser shall keep.
    pub token: String,
}

/// Answer of `POST /v3/login`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LoginBegun {
    /// Where the browser goes: it comes back to `/ui/login` with what `POST /v3/login/code` wants.
    pub url: String,
}

/// Body of `POST /v3/login/code`: what the provider gave to the browser.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LoginRequest {
    /// As it stands in the address.
    pub code: String,
    /// As it stands in the address.
    pub state: String,
}

/// Answer of `POST /v3/login/device`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeviceLogin {
    /// What the person opens, anywhere …
    pub url: String,
    /// … and types there.
    pub user_code: String,
    /// The same, with the code in it; absent where the provider has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url_with_code: Option<String>,
    /// By what the device asks whether it is done. It is for nobody else.
    pub device_code: String,
    /// From one question to the next.
    pub interval_seconds: u64,
    /// So long the person may take.
    pub lasts_seconds: u64,
}

/// Body of `POST /v3/login/device/look`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeviceRequest {
    /// As it was told.
    pub device_code: String,
    /// The interval that the device keeps now, as it was told last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interval_seconds: Option<u64>,
}

/// Answer of `POST /v3/login/device/look`: one of the two.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeviceAnswer {
    /// The person has yet to say yes: ask again after so long.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interval_seconds: Option<u64>,
    /// The person has logged in, and this is the device's token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<Token>,
}
