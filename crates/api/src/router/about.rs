//! API documentation endpoints: `/help`, OpenAPI, JSON schemas and `/`.

use crate::context::Api;
use crate::router::openapi;
use crate::transport::error::{Error, Missing, json, json_text};
use crate::transport::request::Request;
use crate::transport::ui;
use axum::body::Body;
use axum::response::Response;
use http::{HeaderValue, StatusCode, header};
use wire::codes::Code;

/// `GET /help`
pub(crate) fn help(page: &'static str) -> Response {
    let mut response = Response::new(Body::from(page));
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("text/html; charset=utf-8"));
    let policy = "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'; base-uri 'none'";
    headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(policy));
    response
}

/// `GET /v3/openapi.json`
pub(crate) fn openapi(document: &str) -> Response {
    json_text(StatusCode::OK, document.as_bytes().to_vec())
}

/// `GET /v3/errors/{code}`
pub(crate) fn error_page(request: &Request) -> Result<Response, Error> {
    let name = &request.params.name;
    let code = Code::parse(name)
        .ok_or_else(|| Error::NotFound(Missing::Other, format!("Unknown error code '{}'", name.escape_debug())))?;
    let mut response = Response::new(Body::from(code.page()));
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("text/markdown; charset=utf-8"));
    Ok(response)
}

/// `GET /v2/schemas/app`
pub(crate) fn app_schema() -> Response {
    json(StatusCode::OK, &openapi::app_schema())
}

/// `GET /v2/schemas/group`
pub(crate) fn group_schema() -> Response {
    json(StatusCode::OK, &openapi::group_schema())
}

/// `GET /v3/schemas/app-file`
pub(crate) fn app_file_schema() -> Response {
    json(StatusCode::OK, &appfile::schema())
}

/// `GET /`: serves the web UI to browsers and redirects other clients to it.
pub(crate) fn root(api: &Api, request: &Request) -> Response {
    if request.preference(&["text/html", "application/xhtml+xml"]).is_some() {
        return ui::page(api.config.ui, &request.headers);
    }
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::FOUND;
    response.headers_mut().insert(header::LOCATION, HeaderValue::from_static("/ui/"));
    response
}
