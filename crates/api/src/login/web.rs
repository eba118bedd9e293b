//! The way to the identity provider: one request after another, none for long, and no redirection is followed.

use super::Login;
use futures::future::BoxFuture;
use http_body_util::{BodyExt, Full, Limited};
use http_client::tls::{Fault, Trust};
use http_client::{Client, Proxies};
use openidconnect::{AsyncHttpClient, HttpRequest, HttpResponse};
use std::error::Error;
use std::time::Duration;

/// A provider that takes longer for an answer is away. A login needs up to five of them, and a page waits for 20 s.
const ANSWERED_WITHIN: Duration = Duration::from_secs(5);
/// No answer is longer: those with its keys have some KiB.
const ANSWER_BYTES_MAX: usize = 1024 * 1024;

/// Asks the provider.
pub(super) struct Web(Client);

/// Why there is no answer, for people.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct Silence(pub(super) String);

impl Web {
    /// It lives as long as one login, so that a CA that was renewed is read anew.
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
        let late = |_| Err(Silence(format!("no answer within {} s", ANSWERED_WITHIN.as_secs())));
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
        Some(fault @ Fault::Authority(_)) => format!("{fault}: `ca_file` names it, where it is the company's own"),
        Some(fault) => fault.to_string(),
        None => cause(error),
    }
}

/// What lies at the bottom of an error.
fn cause(error: &dyn Error) -> String {
    error.source().map_or_else(|| error.to_string(), cause)
}
