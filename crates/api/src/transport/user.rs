//! Identifies the caller of a request.
//!
//! While the cluster has no tokens, callers state their own name, which is recorded but not verified. Once a token
//! exists, every request needs one. It is accepted in the forms that Marathon and DC/OS clients use (`Authorization:
//! Bearer TOKEN`, `token=TOKEN`, or Basic with the token as the password) and in the web UI's session cookie.

use crate::transport::error::Error;
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use cluster::{PathId, Principal, Token};
use http::{HeaderMap, HeaderName, header};
use percent_encoding::percent_decode;
use std::borrow::Cow;
use std::fs::File;
use std::io::{self, Read};
use std::sync::Arc;
use wire::user::{CHARS_MAX, HEADER, is_name};

/// Returns the self-reported name, or an empty string. The header is UTF-8 and may be percent-encoded.
///
/// # Errors
///
/// Fails if the name is invalid.
pub(crate) fn claimed_name(headers: &HeaderMap) -> Result<String, Error> {
    let Some(claim) = headers.get(&HEADER).map(|it| it.as_bytes().trim_ascii()).filter(|it| !it.is_empty()) else {
        return Ok(String::new());
    };
    let name = percent_decode(claim).decode_utf8().ok().filter(|it| is_name(it));
    name.map(Cow::into_owned).ok_or_else(|| {
        Error::Bad(format!("the 'Ekiden-User' header must be a user name of at most {CHARS_MAX} printable characters"))
    })
}

/// The session cookie.
pub(crate) const COOKIE: &str = "ekiden-token";

/// The caller of a request.
#[derive(Clone, Debug)]
pub(crate) struct ApiCaller {
    /// The identity that the cluster records.
    pub(crate) principal: Principal,
    /// `None` if authentication is disabled or the endpoint is public.
    pub(crate) token: Option<Arc<Token>>,
}

impl ApiCaller {
    /// Returns the caller's scope, or `None` if it is the whole cluster.
    pub(crate) fn scope(&self) -> Option<&PathId> {
        self.token.as_ref().map(|it| &it.scope).filter(|it| !it.is_root())
    }

    /// Returns whether the token belongs to an OIDC session.
    pub(crate) fn is_oidc_session(&self) -> bool {
        self.token.as_ref().is_some_and(|it| it.is_oidc_session)
    }
}

/// Prefix that makes tokens recognizable in logs and repositories.
const PREFIX: &str = "ekiden_";

/// Generates a token with 256 random bits.
///
/// # Errors
///
/// Fails if the system's random source is unavailable.
pub fn new_token() -> io::Result<String> {
    let mut bits = [0; 32];
    File::open("/dev/urandom")?.read_exact(&mut bits)?;
    Ok(format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(bits)))
}

/// Returns whether a string has the format of a token.
pub(crate) fn is_token(text: &str) -> bool {
    text.strip_prefix(PREFIX)
        .is_some_and(|it| it.len() == 43 && it.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it)))
}

/// Extracts the token from a request, in any supported form.
pub(crate) fn credentials(headers: &HeaderMap) -> Option<String> {
    let text = |name: HeaderName| headers.get(name).and_then(|it| it.to_str().ok());
    if let Some(given) = text(header::AUTHORIZATION) {
        let (scheme, rest) = given.trim().split_once([' ', '=']).unwrap_or(("", given));
        let rest = rest.trim();
        return match scheme.to_ascii_lowercase().as_str() {
            "bearer" | "token" => Some(rest.trim_matches('"').to_owned()),
            "basic" => {
                let pair = String::from_utf8(STANDARD.decode(rest).ok()?).ok()?;
                let (name, password) = pair.split_once(':')?;
                Some(if password.is_empty() { name } else { password }.to_owned())
            }
            _ => None,
        };
    }
    cookie(headers, COOKIE)
}

/// Returns the value of a cookie.
pub(crate) fn cookie(headers: &HeaderMap, name: &str) -> Option<String> {
    let given = headers.get_all(header::COOKIE).iter().filter_map(|it| it.to_str().ok());
    let mut pairs = given.flat_map(|it| it.split(';')).filter_map(|it| it.trim().split_once('='));
    pairs.find(|it| it.0 == name).map(|it| it.1.to_owned())
}

/// Response extension with the name of the user who logged in.
#[derive(Clone, Debug)]
pub(crate) struct LoggedInUser(pub(crate) String);

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::Hash128;
    use control::truncated_sha256;
    use http::{HeaderValue, StatusCode};

    #[test]
    fn reads_user_header_as_utf8_or_percent_encoded() {
        let read = |claim: &[u8]| {
            let headers = HeaderMap::from_iter([(HEADER, HeaderValue::from_bytes(claim).unwrap())]);
            claimed_name(&headers).map_err(|it| it.status_and_body().0)
        };
        assert_eq!(claimed_name(&HeaderMap::new()).unwrap(), "");
        assert_eq!(read(b" ").unwrap(), "");
        assert_eq!(read(b" anna ").unwrap(), "anna");
        assert_eq!(read("J\u{f6}rg M\u{fc}ller".as_bytes()).unwrap(), "J\u{f6}rg M\u{fc}ller");
        assert_eq!(read(b"J%C3%B6rg").unwrap(), "J\u{f6}rg");
        for claim in [&b"J\xf6rg"[..], b"%0a", b"%1b[2J", "x".repeat(CHARS_MAX + 1).as_bytes()] {
            assert_eq!(read(claim).unwrap_err(), StatusCode::BAD_REQUEST, "{claim:?}");
        }
    }

    #[test]
    fn extracts_token_from_all_supported_forms() {
        for (name, value, expect) in [
            ("authorization", "Bearer ekiden_x", Some("ekiden_x")),
            ("authorization", "bearer  ekiden_x ", Some("ekiden_x")),
            ("authorization", "token=ekiden_x", Some("ekiden_x")),
            ("authorization", "token ekiden_x", Some("ekiden_x")),
            ("authorization", "Basic YW5uYTpla2lkZW5feA==", Some("ekiden_x")),
            ("authorization", "Basic ZWtpZGVuX3g6", Some("ekiden_x")),
            ("authorization", "Basic %%%", None),
            ("authorization", "Digest x", None),
            ("cookie", "a=b; ekiden-token=ekiden_x", Some("ekiden_x")),
            ("cookie", "other-ekiden-token=x", None),
            ("x-token", "ekiden_x", None),
        ] {
            let headers = HeaderMap::from_iter([(HeaderName::from_static(name), HeaderValue::from_static(value))]);
            assert_eq!(credentials(&headers).as_deref(), expect, "{name}: {value}");
        }
    }

    #[test]
    fn tokens_are_unique_and_hashed_with_sha256() {
        let (one, other) = (new_token().unwrap(), new_token().unwrap());
        assert!(is_token(&one) && is_token(&other) && one != other);
        assert!(!is_token("ekiden_") && !is_token(&one[1..]));
        // The first 128 bits of SHA-256("abc"), FIPS 180-2.
        assert_eq!(truncated_sha256("abc"), Hash128(0xba78_16bf_8f01_cfea, 0x4141_40de_5dae_2223));
    }
}
