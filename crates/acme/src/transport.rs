//! Carries `instant-acme`'s requests over our HTTP client, which applies proxies and `ca_file`.

use crate::error::Error;
use bytes::Bytes;
use futures::future::BoxFuture;
use http::{HeaderMap, Request, Response, StatusCode, header};
use http_body_util::{BodyExt, Full, Limited};
use http_client::tls::TlsError;
use instant_acme::{BodyWrapper, BytesResponse, HttpClient};
use link::causes::with_causes;
use model::Timestamp;
use std::time::{Duration, SystemTime};

/// Timeout for one request, including its response body.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum size of a response. A certificate chain has a few kilobytes.
const RESPONSE_BYTES_MAX: usize = 128 << 10;

/// The HTTP client for one CA.
#[derive(Clone, Debug)]
pub(crate) struct Transport(pub(crate) http_client::Client);

impl Transport {
    async fn exchange(self, request: Request<BodyWrapper<Bytes>>) -> Result<Response<Full<Bytes>>, Error> {
        let host = request.uri().authority().map(ToString::to_string).unwrap_or_default();
        let failed = |why: String| Error::temporary(format!("cannot reach the CA at {host}: {why}"));
        let (parts, body) = request.into_parts();
        let Ok(body) = body.collect().await;
        let exchange = async {
            let response = self.0.request(Request::from_parts(parts, Full::new(body.to_bytes()))).await;
            let (parts, body) = response.map_err(|it| describe(&it))?.into_parts();
            let body = Limited::new(body, RESPONSE_BYTES_MAX).collect().await.map_err(|it| with_causes(&*it))?;
            Ok::<_, String>((parts, body.to_bytes()))
        };
        let timed_out = |_| Err(format!("no response within {} s", REQUEST_TIMEOUT.as_secs()));
        let (parts, body) =
            tokio::time::timeout(REQUEST_TIMEOUT, exchange).await.unwrap_or_else(timed_out).map_err(failed)?;
        // The library drops the `Retry-After` header of an error, and expects JSON even from a load balancer.
        if parts.status == StatusCode::TOO_MANY_REQUESTS || parts.status.is_server_error() {
            let reason = match serde_json::from_slice::<instant_acme::Problem>(&body) {
                Ok(problem) if problem.detail.is_some() => Error::from(&problem).reason,
                _ => format!("the CA at {host} responded with {}", parts.status),
            };
            return Err(Error { retry_after: retry_after(&parts.headers), ..Error::temporary(reason) });
        }
        Ok(Response::from_parts(parts, Full::new(body)))
    }
}

impl HttpClient for Transport {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> BoxFuture<'static, Result<BytesResponse, instant_acme::Error>> {
        let exchange = self.clone().exchange(request);
        Box::pin(async { exchange.await.map(BytesResponse::from).map_err(|it| instant_acme::Error::Other(it.into())) })
    }
}

fn describe(error: &(dyn std::error::Error + 'static)) -> String {
    let hint = |it| format!("{it}; for a private CA, set `acme.ca_file`");
    TlsError::from_error(error).map_or_else(|| with_causes(error), hint)
}

fn retry_after(headers: &HeaderMap) -> Option<Timestamp> {
    let text = headers.get(header::RETRY_AFTER)?.to_str().ok()?.trim();
    match text.parse::<u64>() {
        Ok(seconds) => Some(Timestamp::from(SystemTime::now()).plus_ms(seconds.saturating_mul(1000))),
        Err(_) => httpdate::parse_http_date(text).ok().map(Timestamp::from),
    }
}
