//! The responses that the gateway makes itself. Each states its reason and is logged.

use super::client::Origin;
use super::record::log_entry;
use super::response::{Active, ResponseBody};
use crate::proxy::call::{Failure, Report};
use crate::proxy::headers::INTERNAL;
use crate::proxy::metrics::Rejection;
use http::header::{CONTENT_TYPE, LOCATION};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Method, Response, StatusCode};

/// A response that the gateway makes itself.
pub(super) enum LocalResponse {
    Reject(Rejection, StatusCode, &'static str),
    Fail(Failure),
    /// The app's response cannot be forwarded, for this reason.
    Unforwardable(&'static str),
    Redirect(HeaderValue),
    Challenge(String),
}

pub(super) fn respond(local: LocalResponse, head: &Parts, mut active: Active) -> Response<ResponseBody> {
    let mut headers = HeaderMap::new();
    let metrics = &active.client.worker.shared.metrics;
    // Requests to a service address have no entry until the gateway responds to one.
    if active.record.entry.is_none() {
        active.record.entry = active.client.logged_address().map(|it| log_entry(head, it));
    }
    let (status, text) = match local {
        LocalResponse::Reject(rejection, status, reason) => {
            metrics.reject(rejection);
            (status, Err(reason))
        }
        LocalResponse::Fail(failure) => {
            if failure == Failure::Denied {
                metrics.reject(Rejection::Denied);
            }
            if matches!(active.client.origin, Origin::Peer { .. }) {
                headers.insert(&INTERNAL, Report::Failed(failure).encode());
            }
            let (status, reason) = failure.describe();
            (status, Err(reason))
        }
        LocalResponse::Unforwardable(reason) => (StatusCode::BAD_GATEWAY, Err(reason)),
        LocalResponse::Redirect(location) => {
            headers.insert(LOCATION, location);
            let status = StatusCode::PERMANENT_REDIRECT;
            (status, Ok(explanation(status, "the route requires HTTPS")))
        }
        LocalResponse::Challenge(response) => (StatusCode::OK, Ok(response)),
    };
    let text = text.unwrap_or_else(|reason| {
        active.record.log_error(reason);
        explanation(status, reason)
    });
    active.record.count_response(status.as_u16(), None);
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    let text = if head.method == Method::HEAD { String::new() } else { text };
    let mut response = Response::new(ResponseBody::text(text, active));
    (*response.status_mut(), *response.headers_mut()) = (status, headers);
    response
}

/// Returns the body of a response.
pub(super) fn explanation(status: StatusCode, reason: &str) -> String {
    format!("{status}: {reason} (Ekiden gateway)\n")
}
