//! Serves the web UI's static files.
//!
//! The binary supplies the files ([`crate::Config::ui`]). They are stored gzip-compressed, which nearly every browser
//! accepts. Asset names include a content hash, so assets are immutable; `index.html` is revalidated on every load.

use crate::transport::compress;
use crate::transport::error::{Error, Missing};
use axum::body::Body;
use axum::response::Response;
use flate2::read::GzDecoder;
use http::{HeaderMap, HeaderValue, StatusCode, header};
use std::io::Read;

/// A static file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Asset {
    /// `index.html`, or a file name under `/ui/assets/`.
    pub name: &'static str,
    /// An alphanumeric hash of the content.
    pub hash: &'static str,
    /// The gzip-compressed content.
    pub gzip: &'static [u8],
}

/// The name of the entry page.
pub const INDEX_PAGE: &str = "index.html";

/// The page shown by a binary built without the web UI.
const NOT_BUILT: &str = "<!doctype html>\n<html lang=\"en\"><meta charset=\"utf-8\"><title>Ekiden</title>\n<p>This binary was built \
         without the web UI: in a clone, run <code>make ui</code> and build it again. If you used <code>cargo \
         install</code>, install Node.js 20.19 or newer and npm, then repeat <code>cargo install</code> with \
         <code>--force</code>.</p>\n<p>The API works without the UI: see the <a href=\"/help\">list of \
         routes</a>.</p></html>\n";

/// Content security policy: only same-origin resources, no inline scripts or styles, and no framing.
const CSP: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
    manifest-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
    require-trusted-types-for 'script'; trusted-types 'none'";

/// Serves the entry page for any UI path. Routing happens in the browser.
pub(crate) fn page(assets: &[Asset], headers: &HeaderMap) -> Response {
    let mut response = match assets.iter().find(|it| it.name == INDEX_PAGE) {
        Some(page) => file(page, headers),
        None => Response::new(Body::from(NOT_BUILT)),
    };
    let sent = response.headers_mut();
    sent.insert(header::CONTENT_TYPE, HeaderValue::from_static("text/html; charset=utf-8"));
    sent.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    // `/` serves the page only to browsers.
    sent.append(header::VARY, HeaderValue::from_static("accept"));
    add_security_headers(sent);
    response
}

/// Serves an asset.
///
/// # Errors
///
/// Fails if there is no asset with this name.
pub(crate) fn asset(assets: &[Asset], name: &str, headers: &HeaderMap) -> Result<Response, Error> {
    let found = assets.iter().find(|it| it.name == name && it.name != INDEX_PAGE);
    let found = found.ok_or_else(|| Error::NotFound(Missing::Other, format!("The web UI has no file '{name}'")))?;
    let mut response = file(found, headers);
    let sent = response.headers_mut();
    sent.insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type(found.name)));
    sent.insert(header::CACHE_CONTROL, HeaderValue::from_static("public, max-age=31536000, immutable"));
    add_security_headers(sent);
    Ok(response)
}

/// Returns the file, or 304 if the client has it cached.
fn file(asset: &Asset, headers: &HeaderMap) -> Response {
    let tag = format!("\"{}\"", asset.hash);
    let known = headers.get_all(header::IF_NONE_MATCH).iter().filter_map(|it| it.to_str().ok());
    let is_known = known.flat_map(|it| it.split(',')).any(|it| it.trim().trim_start_matches("W/") == tag);
    let mut response = if is_known {
        let mut response = Response::new(Body::empty());
        *response.status_mut() = StatusCode::NOT_MODIFIED;
        response
    } else if compress::is_accepted(headers) {
        let mut response = Response::new(Body::from(asset.gzip));
        response.headers_mut().insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
        response
    } else {
        let mut plain = Vec::new();
        if let Err(error) = GzDecoder::new(asset.gzip).read_to_end(&mut plain) {
            tracing::error!(%error, name = asset.name, "cannot decompress web UI asset");
        }
        Response::new(Body::from(plain))
    };
    // The ETag is weak because it covers both encodings.
    if let Ok(tag) = HeaderValue::from_str(&format!("W/{tag}")) {
        response.headers_mut().insert(header::ETAG, tag);
    }
    response.headers_mut().append(header::VARY, HeaderValue::from_static("accept-encoding"));
    response
}

fn add_security_headers(headers: &mut HeaderMap) {
    headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(CSP));
    headers.insert(header::REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    headers.insert("cross-origin-opener-policy", HeaderValue::from_static("same-origin"));
}

fn content_type(name: &str) -> &'static str {
    match name.rsplit_once('.').map_or("", |it| it.1) {
        "js" => "text/javascript; charset=utf-8",
        "css" => "text/css; charset=utf-8",
        "svg" => "image/svg+xml",
        "png" => "image/png",
        "html" => "text/html; charset=utf-8",
        "json" | "map" => "application/json",
        "txt" => "text/plain; charset=utf-8",
        _ => "application/octet-stream",
    }
}
