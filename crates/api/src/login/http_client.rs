//! HTTP client for the identity provider. Requests are sequential, have a short timeout and do not follow redirects.

use super::OidcConfig;
use futures::future::BoxFuture;
use http_body_util::{BodyExt, Full, Limited};
use http_client::tls::{TlsError, Trust};
use http_client::{Client, Proxies};
use openidconnect::{AsyncHttpClient, HttpRequest, HttpResponse};
use std::error::Error;
use std::time::Duration;

/// Request timeout. A login needs up to five requests, and the UI waits for 20 s.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum response size. Key sets take a few KiB.
const RESPONSE_BYTES_MAX: usize = 1024 * 1024;

pub(super) struct OidcHttpClient(Client);

/// A failed request, with a message for the user.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct TransportError(pub(super) String);

impl OidcHttpClient {
    /// Creates a client for one login, so that a renewed CA file is picked up.
    pub(super) fn new(login: &OidcConfig) -> Result<Self, TransportError> {
        let trust = login.ca.clone().map_or(Trust::System, Trust::File);
        let uses_tls = login.issuer.starts_with("https:");
        Client::new(Proxies::from_env(), REQUEST_TIMEOUT, &trust, uses_tls).map(Self).map_err(TransportError)
    }

    pub(super) async fn send(&self, request: HttpRequest) -> Result<HttpResponse, TransportError> {
        let exchange = async {
            let response =
                self.0.request(request.map(Full::from)).await.map_err(|it| TransportError(describe_error(&it)))?;
            let (head, body) = response.into_parts();
            let body =
                Limited::new(body, RESPONSE_BYTES_MAX).collect().await.map_err(|it| TransportError(it.to_string()))?;
            Ok(HttpResponse::from_parts(head, body.to_bytes().into()))
        };
        let late = |_| Err(TransportError(format!("no response within {} s", REQUEST_TIMEOUT.as_secs())));
        tokio::time::timeout(REQUEST_TIMEOUT, exchange).await.unwrap_or_else(late)
    }
}

impl<'c> AsyncHttpClient<'c> for OidcHttpClient {
    type Error = TransportError;
    type Future = BoxFuture<'c, Result<HttpResponse, TransportError>>;

    fn call(&'c self, request: HttpRequest) -> Self::Future {
        Box::pin(self.send(request))
    }
}

fn describe_error(error: &(dyn Error + 'static)) -> String {
    match TlsError::from_error(error) {
        Some(fault @ TlsError::UnknownCa(_)) => format!("{fault}; if the provider uses a private CA, set `ca_file`"),
        Some(fault) => fault.to_string(),
        None => root_cause(error),
    }
}

fn root_cause(error: &dyn Error) -> String {
    error.source().map_or_else(|| error.to_string(), root_cause)
}
