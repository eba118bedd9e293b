//! Helpers that handlers share to build responses and read path parameters.

use crate::transport::error::{Error, json};
use crate::transport::request::Request;
use ::cluster::{AppId, Applied, ClusterId, DeploymentId, PathId, SharedService, State, Version};
use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use futures::Stream;
use http::{HeaderValue, StatusCode, header};
use std::convert::Infallible;
use std::fmt::Write;
use wire::parse::{Problems, Warning};
use wire::{time, v2};

/// Returns a 200 response with a JSON body.
#[expect(clippy::unnecessary_wraps, reason = "handlers return its result directly")]
pub(crate) fn ok(body: &impl serde::Serialize) -> Result<Response, Error> {
    Ok(json(StatusCode::OK, body))
}

/// Returns a streaming response.
pub(crate) fn streamed<S>(kind: &'static str, pieces: S) -> Response
where
    S: Stream<Item = Result<Bytes, Infallible>> + Send + 'static,
{
    let mut response = Response::new(Body::from_stream(pieces));
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(kind));
    // Disable buffering in proxies.
    headers.insert("x-accel-buffering", HeaderValue::from_static("no"));
    response
}

/// Returns the response to a change: its version and deployment.
pub(crate) fn deployment_result(status: StatusCode, applied: &Applied) -> Response {
    let body = v2::DeploymentResult {
        deployment_id: deployment_of(applied).to_string(),
        version: time::print(applied.version.unwrap_or_default()),
    };
    let mut response = json(status, &body);
    add_deployment(&mut response, &body.deployment_id);
    response
}

/// Returns a change's deployment ID. A no-op gets one too, because clients require it.
pub(crate) fn deployment_of(applied: &Applied) -> DeploymentId {
    applied.deployment.unwrap_or_else(|| DeploymentId::derive(ClusterId(0), applied.index, 0))
}

pub(crate) fn add_deployment(response: &mut Response, id: &str) {
    if let Ok(id) = HeaderValue::from_str(id) {
        response.headers_mut().insert("marathon-deployment-id", id);
    }
}

/// Sets `Location` to a new app's URL.
pub(crate) fn add_location(response: &mut Response, request: &Request, app: &AppId) {
    add_location_of(response, request, &format!("/v2/apps{app}"));
}

/// Sets `Location` to `path`, using the request's scheme and host.
pub(crate) fn add_location_of(response: &mut Response, request: &Request, path: &str) {
    let host = request.headers.get(header::HOST).and_then(|it| it.to_str().ok());
    let scheme = if request.is_secure { "https" } else { "http" };
    let base = host.map_or_else(String::new, |it| format!("{scheme}://{it}"));
    if let Ok(location) = HeaderValue::from_str(&format!("{base}{path}")) {
        response.headers_mut().insert(header::LOCATION, location);
    }
}

/// Adds a warning for each Consul service name that two apps now share, each route or name problem, each app that lost settings,
/// and each app that starts on new volumes.
pub(crate) fn with_applied_warnings(mut warnings: Vec<Warning>, applied: &Applied) -> Vec<Warning> {
    for SharedService { app, service, other } in &applied.shared_services {
        tracing::warn!(%app, service, %other, "two apps share a Consul service name");
        let message = format!("shares the Consul service name '{service}' with app '{other}'");
        warnings.push(Warning { path: app.to_string(), message, has_no_effect: false });
    }
    for (app, message) in applied.route_problems.iter().chain(&applied.name_problems) {
        warnings.push(Warning { path: app.to_string(), message: message.clone(), has_no_effect: false });
    }
    for event in &applied.events {
        if let cluster::Event::SettingsDropped { app, labels } = event {
            let message = wire::settings::dropped_warning(labels);
            warnings.push(Warning { path: app.to_string(), message, has_no_effect: false });
        }
    }
    for (app, notice) in &applied.volume_notices {
        let message = render::volume_notice(app.as_str(), *notice);
        warnings.push(Warning { path: app.to_string(), message, has_no_effect: false });
    }
    warnings
}

/// Reports warnings in a response header.
pub(crate) fn add_warnings(response: &mut Response, warnings: &[Warning]) {
    /// Clients and proxies limit headers to a few KiB.
    const BYTES_MAX: usize = 2048;
    let mut text = String::new();
    for (n, it) in warnings.iter().enumerate() {
        if text.len() + it.path.len() + it.message.len() > BYTES_MAX {
            let _ = write!(text, "; and {} more", warnings.len() - n);
            break;
        }
        let separator = if n == 0 { "" } else { "; " };
        let _ = write!(text, "{separator}{}: {}", printable(&it.path), printable(&it.message));
    }
    if let (false, Ok(text)) = (text.is_empty(), HeaderValue::from_str(&text)) {
        response.headers_mut().insert("x-ekiden-warnings", text);
    }
}

/// Escapes everything but printable ASCII, for use in a header.
fn printable(text: &str) -> String {
    let mut printable = String::new();
    for it in text.chars() {
        if it.is_ascii_graphic() || it == ' ' {
            printable.push(it);
        } else {
            printable.extend(it.escape_default());
        }
    }
    printable
}

/// Parses the group or other resource path in the request's URL.
pub(crate) fn path_of(request: &Request) -> Result<PathId, Error> {
    PathId::parse(&request.params.path).map_err(|error| {
        let mut problems = Problems::default();
        problems.invalid("/id", error.to_string());
        problems.into()
    })
}

/// Parses a version timestamp.
pub(crate) fn parse_version(text: &str) -> Result<Version, Error> {
    time::parse(text).ok_or_else(|| {
        Error::Argument(format!("Invalid timestamp provided '{text}'. Expecting ISO-8601 datetime string."))
    })
}

/// Looks up a user-visible app. Pods are excluded.
pub(crate) fn app_of<'a>(state: &'a State, id: &AppId) -> Result<&'a ::cluster::App, Error> {
    state.live_app(id).map(AsRef::as_ref).filter(|it| is_visible(it)).ok_or_else(|| Error::no_app(id))
}

/// Returns whether `app` appears in the app API.
pub(crate) fn is_visible(app: &::cluster::App) -> bool {
    !app.removing && app.current.spec.run.pod.is_none()
}
