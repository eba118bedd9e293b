//! HTTP client for the identity provider. Requests are sequential, have a short timeout and do not follow redirects.

use super::Login;
use futures::future::BoxFuture;
use http_body_util::{BodyExt, Full, Limited};
use http_client::tls::{Fault, Trust};
use http_client::{Client, Proxies};
use openidconnect::{AsyncHttpClient, HttpRequest, HttpResponse};
use std::error::Error;
use std::time::Duration;

/// Request timeout. A login needs up to five requests, and the UI waits for 20 s.
const ANSWERED_WITHIN: Duration = Duration::from_secs(5);
/// Maximum response size. Key sets take a few KiB.
const ANSWER_BYTES_MAX: usize = 1024 * 1024;

pub(super) struct Web(Client);

/// A failed request, with a message for the user.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct Silence(pub(super) String);

impl Web {
    /// Creates a client for one login, so that a renewed CA file is picked up.
    pub(super) fn new(login: &Login) -> Result<Self, Silence> {
        let trust = login.ca.clone().map_or(Trust::System, Trust::File);
        let uses_tls = login.issuer.starts_with("https:");
        Client::new(Proxies::from_env(), ANSWERED_WITHIN, &trust, uses_tls).map(Self).map_err(Silence)
    }

    pub(super) async fn ask(&self, request: HttpRequest) -> Result<HttpResponse, Silence> {
        let exchange = async {
            let answer = self.0.request(request.map(Full::from)).await.map_err(|it| Silence(why(&it)))?;
            let (head, body) = answer.into_parts();
            let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await.map_err(|it| Silence(it.to_string()))?;
            Ok(HttpResponse::from_parts(head, body.to_bytes().into()))
        };
        let late = |_| Err(Silence(format!("no response within {} s", ANSWERED_WITHIN.as_secs())));
        tokio::time::timeout(ANSWERED_WITHIN, exchange).await.unwrap_or_else(late)
    }
}

impl<'c> AsyncHttpClient<'c> for Web {
    type Error = Silence;
    type Future = BoxFuture<'c, Result<HttpResponse, Silence>>;

    fn call(&'c self, request: HttpRequest) -> Self::Future {
        Box::pin(self.ask(request))
    }
}

fn why(error: &(dyn Error + 'static)) -> String {
    match Fault::of(error) {
        Some(fault @ Fault::Authority(_)) => format!("{fault}; if the provider uses a private CA, set `ca_file`"),
        Some(fault) => fault.to_string(),
        None => cause(error),
    }
}

fn cause(error: &dyn Error) -> String {
    error.source().map_or_else(|| error.to_string(), cause)
}
