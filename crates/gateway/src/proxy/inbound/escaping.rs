//! Percent-encodes the characters that clients send raw in a URL and apps accept, but that the `http` crate rejects.
//!
//! Hyper parses a URL before the gateway sees the request, so this works on the bytes that are read from the client.

mod hpack;
mod http2;

pub(super) use http2::{PathFilter, Paths};

use bytes::Bytes;
use percent_encoding::percent_encode_byte;

pub(super) const MALFORMED: &str = "the URL is malformed; percent-encode its special characters";

/// The position in the first line of an HTTP/1 request, which may arrive in pieces.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum RequestLine {
    #[default]
    Method,
    Space,
    Path,
    Query,
    End,
}

impl RequestLine {
    /// Returns the next bytes of a request with its URL encoded, or `None` if they need no change.
    ///
    /// Nothing after a line break is changed, so the framing of requests stays the same.
    pub(super) fn filter(&mut self, bytes: &[u8]) -> Option<Bytes> {
        let (mut changed, mut copied) = (Vec::<u8>::new(), 0);
        for (at, &byte) in bytes.iter().enumerate() {
            *self = match (*self, byte) {
                (Self::End, _) => break,
                (Self::Method, b'A'..=b'Z' | b'-') => Self::Method,
                (Self::Method | Self::Space, b' ') => Self::Space,
                (Self::Space, b'/' | b'h') => Self::Path,
                (Self::Method | Self::Space, _) | (_, ..=b' ') => Self::End,
                (Self::Path, b'?') => Self::Query,
                (part, _) => {
                    if needs_encoding(byte, part == Self::Query) {
                        changed.extend_from_slice(&bytes[copied..at]);
                        changed.extend_from_slice(percent_encode_byte(byte).as_bytes());
                        copied = at + 1;
                    }
                    part
                }
            };
        }
        (copied > 0).then(|| [changed.as_slice(), &bytes[copied..]].concat().into())
    }
}

/// Encodes a complete URL. Bytes beyond ASCII are encoded only if they are not UTF-8, as older clients send them.
pub(super) fn encode(url: &[u8]) -> Vec<u8> {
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
    fn changes_only_the_url_wherever_a_request_is_split() {
        for (request, expect) in [
            (
                "GET /<\"?a=\"`> HTTP/1.1\r\nx: \"<\r\n\r\nGET /<",
                "GET /%3C\"?a=%22`%3E HTTP/1.1\r\nx: \"<\r\n\r\nGET /<",
            ),
            ("\r\nGET /< HTTP/1.1", "\r\nGET /< HTTP/1.1"),
            ("GET /\n<", "GET /\n<"),
            ("ETAG: /<", "ETAG: /<"),
        ] {
            for split in 0..request.len() {
                let (mut line, (first, second)) = (RequestLine::default(), request.as_bytes().split_at(split));
                let parts = [first, second].map(|it| line.filter(it).unwrap_or_else(|| Bytes::copy_from_slice(it)));
                assert_eq!(parts.concat(), expect.as_bytes(), "{request:?} at {split}");
            }
        }
    }
}
