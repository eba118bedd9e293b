//! Who a request is from.
//!
//! As long as the cluster has no token, everybody says himself who he is: a claim, for others to read. From the first token
//! on a request has one, which says it. It may come in any of the forms that Marathon's and DC/OS's clients know,
//! `Authorization: Bearer TOKEN`, `token=TOKEN`, or Basic with the token as the password; and in the cookie that the web UI
//! has its browser keep.

use crate::transport::error::Error;
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use cluster::{PathId, Principal, Token};
use http::{HeaderMap, HeaderName, header};
use percent_encoding::percent_decode;
use sha2::Digest;
use std::borrow::Cow;
use std::fs::File;
use std::io::{self, Read};
use std::sync::Arc;
use wire::user::{CHARS_MAX, HEADER, is_name};

/// The name in a request's headers; empty where there is none. It stands there in UTF-8, or with `%` before the bytes
/// that a client cannot write in a header.
///
/// # Errors
/// It is no name.
pub(crate) fn claimed(headers: &HeaderMap) -> Result<String, Error> {
    let Some(claim) = headers.get(&HEADER).map(|it| it.as_bytes().trim_ascii()).filter(|it| !it.is_empty()) else {
        return Ok(String::new());
    };
    let name = percent_decode(claim).decode_utf8().ok().filter(|it| is_name(it));
    name.map(Cow::into_owned).ok_or_else(|| {
        Error::Bad(format!(
            "the header 'Ekiden-User' must name who asks: at most {CHARS_MAX} characters that can be seen"
        ))
    })
}

/// The cookie in which a browser keeps a token.
pub(crate) const COOKIE: &str = "ekiden-token";

/// Who asks.
#[derive(Clone, Debug)]
pub(crate) struct Visitor {
    /// As the cluster keeps him.
    pub(crate) principal: Principal,
    /// By which token he is known; none where nobody has one, or nobody needs one.
    pub(crate) token: Option<Arc<Token>>,
}

impl Visitor {
    /// The part of the cluster that there is for him, where that is not all of it.
    pub(crate) fn part(&self) -> Option<&PathId> {
        self.token.as_ref().map(|it| &it.scope).filter(|it| !it.is_root())
    }

    /// Whether he has logged in, and can log out.
    pub(crate) fn has_logged_in(&self) -> bool {
        self.token.as_ref().is_some_and(|it| it.of_login)
    }
}

/// Every token begins so: who finds one in a log or a repository knows what it is.
const PREFIX: &str = "ekiden_";

/// A new token: 256 random bits.
///
/// # Errors
/// The system has no random bits.
pub fn new_token() -> io::Result<String> {
    let mut bits = [0; 32];
    File::open("/dev/urandom")?.read_exact(&mut bits)?;
    Ok(format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(bits)))
}

/// Whether a text has the form of a token.
pub(crate) fn is_token(text: &str) -> bool {
    text.strip_prefix(PREFIX)
        .is_some_and(|it| it.len() == 43 && it.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it)))
}

/// The token that a request has with it, in whichever form.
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

/// What a browser keeps by this name.
pub(crate) fn cookie(headers: &HeaderMap, name: &str) -> Option<String> {
    let given = headers.get_all(header::COOKIE).iter().filter_map(|it| it.to_str().ok());
    let mut pairs = given.flat_map(|it| it.split(';')).filter_map(|it| it.trim().split_once('='));
    pairs.find(|it| it.0 == name).map(|it| it.1.to_owned())
}

/// Who a stranger turned out to be, with the answer that he gets.
#[derive(Clone, Debug)]
pub(crate) struct Known(pub(crate) String);

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::Sum;
    use control::sum_of;
    use http::{HeaderValue, StatusCode};

    #[test]
    fn who_asks_is_said_in_utf_8_or_percent_encoded() {
        let read = |claim: &[u8]| {
            let headers = HeaderMap::from_iter([(HEADER, HeaderValue::from_bytes(claim).unwrap())]);
            claimed(&headers).map_err(|it| it.answer().0)
        };
        assert_eq!(claimed(&HeaderMap::new()).unwrap(), "");
        assert_eq!(read(b" ").unwrap(), "");
        assert_eq!(read(b" anna ").unwrap(), "anna");
        assert_eq!(read("J\u{f6}rg M\u{fc}ller".as_bytes()).unwrap(), "J\u{f6}rg M\u{fc}ller");
        assert_eq!(read(b"J%C3%B6rg").unwrap(), "J\u{f6}rg");
        for claim in [&b"J\xf6rg"[..], b"%0a", b"%1b[2J", "x".repeat(CHARS_MAX + 1).as_bytes()] {
            assert_eq!(read(claim).unwrap_err(), StatusCode::BAD_REQUEST, "{claim:?}");
        }
    }

    #[test]
    fn a_token_comes_in_the_forms_that_clients_have() {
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
    fn tokens_are_new_each_time_and_kept_as_sums() {
        let (one, other) = (new_token().unwrap(), new_token().unwrap());
        assert!(is_token(&one) && is_token(&other) && one != other);
        assert!(!is_token("ekiden_") && !is_token(&one[1..]));
        // The first 128 bits of SHA-256("abc"), FIPS 180-2.
        assert_eq!(sum_of("abc"), Sum(0xba78_16bf_8f01_cfea, 0x4141_40de_5dae_2223));
    }
}
