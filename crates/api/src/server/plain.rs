//! Responses to plain HTTP requests on a TLS port.

use crate::transport::error::Error;
use crate::transport::problem;
use crate::transport::request::is_v3;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use http::{HeaderValue, Request, StatusCode, header};

/// Redirects browsers to HTTPS. Other clients get an error, because with a redirect they would keep sending their
/// tokens in plaintext.
pub(super) fn reject(request: &Request<Body>) -> Response {
    let header = |name| request.headers().get(name).and_then(|it| it.to_str().ok()).unwrap_or_default();
    let target = request.uri().path_and_query().map_or("/", |it| it.as_str());
    let address = format!("https://{}{target}", header(header::HOST));
    let mut response = match HeaderValue::from_str(&address) {
        Ok(location) if request.method().is_safe() && header(header::ACCEPT).contains("text/html") => {
            let mut response = Response::new(Body::empty());
            *response.status_mut() = StatusCode::TEMPORARY_REDIRECT;
            response.headers_mut().insert(header::LOCATION, location);
            response
        }
        _ if is_v3(request.uri().path()) => problem::respond(Error::TlsRequired { address }),
        _ => Error::TlsRequired { address }.into_response(),
    };
    response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    response
}
