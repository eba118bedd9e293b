//! How the server authenticates itself to the provider in the device flow.
//!
//! Providers disagree. Dex reads the client only from the request body. Some accept only the method that is registered
//! for the client, and some reject a request that has both an `Authorization` header and a `client_id`. The server
//! therefore tries the next method when the provider rejects one.

use super::OidcConfig;
use super::http_client::TransportError;
use openidconnect::{ErrorResponseType, RequestTokenError, StandardErrorResponse};
use std::fmt::Display;

/// The ID and secret of an OAuth client.
#[derive(Clone, Copy)]
pub(super) struct Credentials<'a> {
    pub(super) id: &'a str,
    pub(super) secret: Option<&'a str>,
}

/// Where a request carries the credentials.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Method {
    /// `client_id` and any `client_secret` in the body.
    Body,
    /// HTTP Basic, and `client_id` in the body.
    BasicWithClientId,
    /// HTTP Basic only.
    Basic,
}

/// The methods that the provider's discovery document lists.
#[derive(Clone, Copy)]
pub(super) struct Supported {
    pub(super) basic: bool,
    pub(super) post: bool,
}

/// The methods to try, in order.
pub(super) fn methods(login: &OidcConfig, supported: Supported) -> &'static [Method] {
    let secret = login.device_client.as_ref().map_or(&login.client_secret, |it| &it.secret);
    match login.device_client {
        _ if secret.is_none() || !supported.basic => &[Method::Body],
        Some(_) if supported.post => &[Method::Body, Method::BasicWithClientId],
        Some(_) => &[Method::BasicWithClientId, Method::Body],
        // The web client's secret stays out of the body: Dex copies it from there into a URL for the user's browser.
        None => &[Method::BasicWithClientId, Method::Basic],
    }
}

/// Whether the provider rejected the client or the way it authenticated.
pub(super) fn is_rejection<T>(error: &RequestTokenError<TransportError, StandardErrorResponse<T>>) -> bool
where
    T: ErrorResponseType + Display + 'static,
{
    let RequestTokenError::ServerResponse(response) = error else { return false };
    matches!(response.error().to_string().as_str(), "invalid_client" | "unauthorized_client" | "invalid_request")
}
