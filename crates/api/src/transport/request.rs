//! A parsed request, shared by authorization and the handlers.

use crate::images::Unpinned;

use crate::transport::connection::watch::Watch;
use crate::transport::error::{Error, Missing};
use crate::transport::origin;
use crate::transport::user::ApiCaller;
use bytes::Bytes;
use cluster::{AppId, NodeId, Principal};
use http::{HeaderMap, header};
use hyper::upgrade::OnUpgrade;
use percent_encoding::percent_decode_str;
use serde_json::{Map, Value};
use std::borrow::Cow;
use std::cmp::Reverse;
use std::net::IpAddr;
use std::time::Instant;
use wire::json;
use wire::parse::{Problems, Warning};

const JSON_REQUIRED: &str = "send JSON, with Content-Type: application/json";

/// A request as handlers see it.
#[derive(Debug)]
pub(crate) struct Request {
    /// Path parameters.
    pub(crate) params: Params,
    /// Query parameters.
    pub(crate) query: Query,
    /// Request headers.
    pub(crate) headers: HeaderMap,
    /// The complete body.
    pub(crate) body: Bytes,
    /// The client's address, for display.
    pub(crate) peer: String,
    pub(crate) caller: ApiCaller,
    /// The connection's remote address, if any.
    pub(crate) address: Option<IpAddr>,
    /// When the request arrived.
    pub(crate) received_at: Instant,
    /// Whether the request arrived over a secure connection.
    pub(crate) is_secure: bool,
    /// The connection, if any.
    pub(crate) connection: Option<Watch>,
    /// The connection, if the client requested a protocol upgrade.
    pub(crate) upgrade: Option<OnUpgrade>,
    /// The image tags that this request could not pin to a digest.
    pub(crate) unpinned: Unpinned,
}

impl Request {
    /// Returns whether the CLI of a release up to 0.4.0 sent it. They all report the same version.
    pub(crate) fn is_from_early_cli(&self) -> bool {
        self.headers.get("user-agent").is_some_and(|agent| agent == "ekiden/0.1.0")
    }

    /// Returns the caller's identity.
    pub(crate) fn principal(&self) -> Principal {
        self.caller.principal.clone()
    }

    /// Returns the app ID in the path.
    ///
    /// # Errors
    ///
    /// Fails if the ID is invalid.
    pub(crate) fn app(&self) -> Result<AppId, Error> {
        AppId::parse(&self.params.path).map_err(|error| {
            let mut problems = Problems::default();
            problems.invalid("/id", error.to_string());
            problems.into()
        })
    }

    /// Returns the node name in the path. An invalid name must not reach the log, where no server could decode it.
    ///
    /// # Errors
    ///
    /// Returns "not found" if the name is invalid.
    pub(crate) fn node(&self) -> Result<NodeId, Error> {
        let name = &self.params.name;
        let unknown = || Error::NotFound(Missing::Node, format!("Node '{}' does not exist", name.escape_debug()));
        NodeId::is_valid(name).then(|| NodeId::new(name)).ok_or_else(unknown)
    }

    /// Parses the body as JSON.
    ///
    /// # Errors
    ///
    /// Fails if the body is missing, has another content type or is invalid.
    pub(crate) fn json(&self) -> Result<Value, Error> {
        if !self.is_json() {
            return Err(Error::MediaType { details: JSON_REQUIRED });
        }
        if self.is_encoded() {
            return Err(Error::MediaType { details: "send the body without Content-Encoding" });
        }
        if self.body.trim_ascii().is_empty() {
            return Err(Error::NoBody);
        }
        json::parse(&self.body).map_err(|error| Error::NotJson { details: error.to_string() })
    }

    /// Parses the body as a JSON object.
    ///
    /// # Errors
    ///
    /// Fails like [`Request::json`], or if the body is not an object.
    pub(crate) fn object(&self) -> Result<Map<String, Value>, Error> {
        match self.json()? {
            Value::Object(fields) => Ok(fields),
            _ => Err(type_error("error.expected.jsobject")),
        }
    }

    /// Parses the body as a JSON array.
    ///
    /// # Errors
    ///
    /// Fails like [`Request::json`], or if the body is not an array.
    pub(crate) fn array(&self) -> Result<Vec<Value>, Error> {
        match self.json()? {
            Value::Array(items) => Ok(items),
            _ => Err(type_error("error.expected.jsarray")),
        }
    }

    /// Returns whether the content type is JSON. A missing type counts as JSON, except from browsers.
    fn is_json(&self) -> bool {
        let Some(essence) = essence(&self.headers) else { return !origin::is_from_browser(&self.headers) };
        essence == "application/json" || essence.ends_with("+json") && essence.starts_with("application/")
    }

    /// Returns whether the body has a content encoding, such as compression.
    fn is_encoded(&self) -> bool {
        let encoding = self.headers.get(header::CONTENT_ENCODING);
        encoding.is_some_and(|it| !it.as_bytes().trim_ascii().eq_ignore_ascii_case(b"identity"))
    }

    /// Returns whether the body is a JSON merge patch (RFC 7396), in which `null` unsets a field.
    pub(crate) fn is_merge_patch(&self) -> bool {
        essence(&self.headers).is_some_and(|it| it == "application/merge-patch+json")
    }

    /// Returns whether the client accepts this media type.
    pub(crate) fn accepts(&self, kind: &str) -> bool {
        let family = kind.split('/').next().unwrap_or_default();
        let is_family =
            |range: &str| range.split_once('/').is_some_and(|(it, any)| any == "*" && it.eq_ignore_ascii_case(family));
        let mut given = self.headers.get_all(header::ACCEPT).iter().peekable();
        given.peek().is_none()
            || given.any(|it| {
                it.to_str().unwrap_or("*/*").split(',').any(|range| {
                    let mut parts = range.split(';').map(str::trim);
                    let essence = parts.next().unwrap_or_default();
                    let refused = parts.any(|it| matches!(it, "q=0" | "q=0.0"));
                    !refused && (essence.eq_ignore_ascii_case(kind) || essence == "*/*" || is_family(essence))
                })
            })
    }

    /// Returns the client's preference for the best of these exact types: higher is better, and `None` means that none
    /// is listed. Order breaks ties in quality.
    pub(crate) fn preference(&self, kinds: &[&str]) -> Option<(u32, Reverse<usize>)> {
        let given = self.headers.get_all(header::ACCEPT).iter().filter_map(|it| it.to_str().ok());
        let ranges = given.flat_map(|it| it.split(',')).enumerate();
        let wanted = ranges.filter_map(|(n, range)| {
            let mut parts = range.split(';').map(|it| it.trim().to_ascii_lowercase());
            let essence = parts.next()?;
            let quality = parts.find_map(|it| it.strip_prefix("q=")?.parse::<f32>().ok()).unwrap_or(1.0);
            let quality = (quality * 1000.0) as u32;
            (quality > 0 && kinds.contains(&essence.as_str())).then_some((quality, Reverse(n)))
        });
        wanted.max()
    }

    /// Returns whether the client lists `text/plain` but not JSON.
    pub(crate) fn prefers_text(&self) -> bool {
        let accept = self.headers.get(header::ACCEPT).and_then(|it| it.to_str().ok()).unwrap_or_default();
        accept.contains("text/plain") && !accept.contains("application/json")
    }

    /// Rejects fields that have no effect if the query has `strict=true`.
    ///
    /// # Errors
    ///
    /// Returns those warnings as validation errors.
    pub(crate) fn check_strict(&self, warnings: &[Warning]) -> Result<(), Error> {
        if self.query.flag("strict", false)? {
            let problems = Problems::from_no_effect_warnings(warnings);
            if !problems.is_empty() {
                return Err(problems.into());
            }
        }
        Ok(())
    }
}

/// Returns the lowercase content type without parameters.
fn essence(headers: &HeaderMap) -> Option<String> {
    let content_type = headers.get(header::CONTENT_TYPE)?.to_str().unwrap_or_default();
    Some(content_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase())
}

/// Rejects content types that browsers send cross-origin without a preflight, even on routes that read no body. Form
/// encoding is allowed from other clients, because command-line tools send it by default.
///
/// # Errors
///
/// Fails for a rejected content type.
pub(crate) fn check_content_type(headers: &HeaderMap) -> Result<(), Error> {
    let is_refused = match essence(headers).as_deref() {
        Some("text/plain" | "multipart/form-data") => true,
        Some("application/x-www-form-urlencoded") => origin::is_from_browser(headers),
        _ => false,
    };
    if is_refused { Err(Error::MediaType { details: JSON_REQUIRED }) } else { Ok(()) }
}

fn type_error(error: &str) -> Error {
    let mut problems = Problems::default();
    problems.wrong_type("/", error);
    problems.into()
}

/// Decoded query parameters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Query(Vec<(String, String)>);

impl Query {
    /// Parses a form-encoded query.
    ///
    /// # Errors
    ///
    /// Fails on invalid percent-encoding or invalid UTF-8.
    pub(crate) fn parse(text: &str) -> Result<Self, Error> {
        // The form parser is lenient and would replace invalid UTF-8.
        decode(text)?;
        let pairs = form_urlencoded::parse(text.as_bytes());
        Ok(Self(
            pairs.map(|(name, value)| (name.strip_suffix("[]").unwrap_or(&name).to_owned(), value.into())).collect(),
        ))
    }

    /// Returns all values of a parameter, including the `name[]` form.
    pub(crate) fn all(&self, name: &str) -> impl Iterator<Item = &str> {
        self.0.iter().filter(move |(it, _)| it == name).map(|(_, value)| value.as_str())
    }

    /// Returns the first value of a parameter.
    pub(crate) fn first(&self, name: &str) -> Option<&str> {
        self.all(name).next()
    }

    /// Parses a Boolean parameter, ignoring case. An empty value means true.
    ///
    /// # Errors
    ///
    /// Fails for any other value.
    pub(crate) fn flag(&self, name: &str, default: bool) -> Result<bool, Error> {
        match self.first(name).map(str::to_ascii_lowercase).as_deref() {
            None => Ok(default),
            Some("true" | "") => Ok(true),
            Some("false") => Ok(false),
            Some(other) => Err(Error::Argument(format!("parameter '{name}' must be true or false, got '{other}'"))),
        }
    }
}

/// Splits a path into segments and decodes each once, so that routing and authorization see the same path.
///
/// An encoded slash is part of an ID, not a separator: `/v2/apps/%2Fa%2Fb` is the app `/a/b`, and
/// `/v2/apps/a%2Fversions` is the app `/a/versions`. Empty segments before the ID are ignored (clients turn the ID `/a`
/// into `/v2/apps//a`), as is one trailing slash.
///
/// # Errors
///
/// Rejects ambiguous paths, encoded or not: `.` and `..`, empty segments within an ID, backslashes, and percent signs
/// that remain after decoding.
pub(crate) fn segments(path: &str) -> Result<Vec<String>, Error> {
    /// `v2` and the resource.
    const BEFORE_ID: usize = 2;
    let path = path.strip_suffix('/').unwrap_or(path);
    let mut segments = Vec::new();
    for part in path.split('/') {
        let mut segment = decode(part)?.into_owned();
        if segments.len() == BEFORE_ID {
            let slashes = segment.len() - segment.trim_start_matches('/').len();
            segment.drain(..slashes);
        }
        if !segment.is_empty() || segments.len() > BEFORE_ID {
            segments.push(segment);
        }
    }
    if let Some(last) = segments.last_mut().filter(|it| it.ends_with('/')) {
        last.pop();
    }
    segments.iter().try_for_each(|it| check_segment(it))?;
    Ok(segments)
}

/// Checks that a decoded segment, which may contain slashes, is unambiguous.
fn check_segment(segment: &str) -> Result<(), Error> {
    let bad = |what: &str| Err(Error::Bad(format!("the path must not contain {what}")));
    if segment.contains('\\') {
        return bad("a backslash");
    }
    if segment.contains('%') {
        return bad("'%25' (double encoding)");
    }
    if segment.split('/').any(str::is_empty) {
        return bad("'//' within an id");
    }
    if segment.split('/').any(|it| matches!(it, "." | "..")) {
        return bad("'.' or '..'");
    }
    Ok(())
}

fn decode(text: &str) -> Result<Cow<'_, str>, Error> {
    let malformed = || {
        Error::Bad(
            "invalid URI encoding: '%' must be followed by two hexadecimal digits, and the result must be UTF-8"
                .to_owned(),
        )
    };
    let is_byte = |it: &str| it.as_bytes().get(..2).is_some_and(|it| it.iter().all(u8::is_ascii_hexdigit));
    if !text.split('%').skip(1).all(is_byte) {
        return Err(malformed());
    }
    percent_decode_str(text).decode_utf8().map_err(|_| malformed())
}

/// Path parameters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Params {
    /// The value of `{id}`, `{group}` or `{page}`. Empty if the route has none.
    pub path: String,
    /// The value of the single-segment parameter. Empty if the route has none.
    pub name: String,
}

/// Returns whether a path belongs to the native `/v3` API.
pub(crate) fn is_v3(path: &str) -> bool {
    path.trim_start_matches('/').split('/').next() == Some("v3")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_normalised_once() {
        for (path, expect) in [
            ("/v2/apps", Ok("v2|apps")),
            ("/v2/apps/", Ok("v2|apps")),
            ("//v2//apps//", Ok("v2|apps")),
            ("/v2/apps//a/b", Ok("v2|apps|a|b")),
            ("/v2/apps/a/", Ok("v2|apps|a")),
            ("/v2/apps/%61", Ok("v2|apps|a")),
            ("/v2/apps/a%00b", Ok("v2|apps|a\0b")),
            ("/v2/apps/a//b", Err(400)),
            ("/v2/apps/a/../b", Err(400)),
            ("/v2/apps/%2e%2e/b", Err(400)),
            ("/v2/apps/%2Fa%2Fb", Ok("v2|apps|a/b")),
            ("/v2/apps/%2fa%2fb/versions", Ok("v2|apps|a/b|versions")),
            ("/v2/apps/a%2Fb/c%2Fd", Ok("v2|apps|a/b|c/d")),
            ("/v2/apps/a%2F", Ok("v2|apps|a")),
            ("/v2/groups/%2F", Ok("v2|groups")),
            ("/v2/groups/%2F/versions", Ok("v2|groups|versions")),
            ("/v2%2Fapps/a", Ok("v2/apps|a")),
            ("/v2/apps/..%2F..%2Fetc", Err(400)),
            ("/v2/apps/%2F..%2Fetc", Err(400)),
            ("/v2/apps/a%2F..", Err(400)),
            ("/v2/apps/a%2F%2e%2E%2fb", Err(400)),
            ("/v2/apps/a%2F.%2Fb", Err(400)),
            ("/v2/apps/a%2F%2Fb", Err(400)),
            ("/v2/apps/a%2F/b", Err(400)),
            ("/v2/apps/a/%2Fb", Err(400)),
            ("/v2/apps/a%252Fb", Err(400)),
            ("/v2/apps/%252e%252e", Err(400)),
            ("/v2/apps/a%25", Err(400)),
            ("/v2/apps/a%5cb", Err(400)),
            ("/v2/apps/a\\b", Err(400)),
            ("/v2/apps/%ff%fe", Err(400)),
            ("/v2/apps/%", Err(400)),
            ("/v2/apps/%+1", Err(400)),
        ] {
            let found = segments(path).map(|it| it.join("|")).map_err(|it| it.status_and_body().0.as_u16());
            assert_eq!(found, expect.map(str::to_owned), "{path}");
        }
    }

    #[test]
    fn parses_common_query_forms() {
        let query = Query::parse("force=True&embed=a&embed[]=b%20c&scale&x=y+z&bad=maybe").unwrap();
        assert!(query.flag("force", false).unwrap());
        assert!(query.flag("scale", false).unwrap());
        assert!(query.flag("absent", true).unwrap());
        assert!(query.flag("bad", true).is_err());
        assert_eq!(query.all("embed").collect::<Vec<_>>(), ["a", "b c"]);
        assert_eq!(query.first("x"), Some("y z"));
        assert!(Query::parse("a=%zz").is_err());
    }
}
