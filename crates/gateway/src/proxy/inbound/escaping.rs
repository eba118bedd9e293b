//! Percent-encodes the characters that clients send raw in a URL and apps accept, but that the `http` crate rejects.
//!
//! On HTTP/2, hyper parses a URL before the gateway sees the request, so this works on the bytes from the client.

mod hpack;
mod http2;

pub(crate) use http2::{PathFilter, Paths};

use bytes::Bytes;
use percent_encoding::percent_encode_byte;

/// Returns an HTTP/1 request with its URL encoded. Nothing after the first line changes, so its framing stays the same.
pub(crate) fn encode_first_line(request: &[u8]) -> Bytes {
    let url = first_words(request).nth(1);
    let start = url.and_then(|it| request.element_offset(it.first()?)).unwrap_or(0);
    let url = url.unwrap_or_default();
    [&request[..start], &encode(url), &request[start + url.len()..]].concat().into()
}

/// Returns the words of an HTTP/1 request's first line.
pub(super) fn first_words(request: &[u8]) -> impl Iterator<Item = &[u8]> {
    let line = request.split(|it| *it == b'\n').next().unwrap_or_default();
    line.split(|it| *it == b' ').filter(|it| !it.is_empty())
}

/// Encodes a complete URL. Bytes beyond ASCII are encoded only if they are not UTF-8, as older clients send them.
pub(crate) fn encode(url: &[u8]) -> Vec<u8> {
    let (is_utf8, mut is_query, mut encoded) = (str::from_utf8(url).is_ok(), false, Vec::new());
    for &byte in url {
        is_query |= byte == b'?';
        if needs_encoding(byte, is_query) || !(is_utf8 || byte.is_ascii()) {
            encoded.extend_from_slice(percent_encode_byte(byte).as_bytes());
        } else {
            encoded.push(byte);
        }
    }
    encoded
}

const fn needs_encoding(byte: u8, is_query: bool) -> bool {
    matches!((byte, is_query), (b'<' | b'>', _) | (b'"', true) | (b'`', false))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encodes_exactly_what_the_parser_rejects() {
        for byte in (b'!'..=b'~').chain(0x80..=0xff) {
            for url in [vec![b'/', byte], vec![b'/', b'?', byte]] {
                let is_valid = |url: &[u8]| http::Uri::try_from(url).is_ok();
                assert!(is_valid(&encode(&url)), "{url:?}");
                assert_eq!(encode(&url) == url, is_valid(&url), "{url:?}");
            }
        }
    }

    #[test]
    fn changes_only_the_url() {
        for (request, expect) in [
            (
                "GET /<\"?a=\"`> HTTP/1.1\r\nx: \"<\r\n\r\nGET /<",
                "GET /%3C\"?a=%22`%3E HTTP/1.1\r\nx: \"<\r\n\r\nGET /<",
            ),
            ("GET /\n<", "GET /\n<"),
            ("GET\n/<", "GET\n/<"),
        ] {
            assert_eq!(encode_first_line(request.as_bytes()), expect);
        }
    }
}
