//! Parses the head of a request or response, and decides where its body ends (RFC 9112, 6.3).

use super::decoder::Decoder;
use crate::proxy::headers::{COUNT_MAX, TOO_LARGE, items};
use bytes::{Buf as _, Bytes};
use http::header::{CONNECTION, CONTENT_LENGTH, EXPECT, TRANSFER_ENCODING};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response, StatusCode, Uri, Version};
use http::{request, response};
use httparse::{Error, Header, ParserConfig, Status};
use hyper::ext::ReasonPhrase;
use std::mem::MaybeUninit;

/// Room for this many headers is on the stack.
const COUNT_USUAL: usize = 64;
/// The longest URL that the `http` crate takes.
const URL_MAX: usize = u16::MAX as usize - 1;

/// A parsed head.
pub(crate) struct Message<T> {
    pub(crate) head: T,
    pub(crate) body: Decoder,
    /// The connection can carry another message after this one.
    pub(crate) is_persistent: bool,
    pub(crate) expects_continue: bool,
}

/// Why a head was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Malformed {
    FirstLine,
    Url,
    UrlTooLong,
    Header,
    Length,
    /// `chunked` is repeated, or is not the last transfer coding.
    Coding,
    /// An HTTP/1.0 response has a transfer coding.
    Http10Coding,
    TooLarge,
}

/// What the headers say about the message's framing and its connection.
#[derive(Default)]
struct Fields {
    length: Option<u64>,
    has_invalid_length: bool,
    /// Whether the last transfer coding is `chunked`, if there is one.
    is_chunked: Option<bool>,
    /// Another coding follows `chunked`.
    has_inner_chunks: bool,
    has_close: bool,
    has_keep_alive: bool,
    expects_continue: bool,
}

type Parsed<T> = Result<Option<Message<T>>, Malformed>;
type Slots<'h, 'b> = &'h mut [MaybeUninit<Header<'b>>];

/// Removes a request's head from `bytes` if it is complete. Changes nothing otherwise.
pub(crate) fn parse_request(bytes: &mut Bytes, bytes_max: usize, count_max: usize) -> Parsed<request::Parts> {
    parse(bytes, bytes_max, count_max, |bytes, slots| {
        let mut raw = httparse::Request::new(&mut []);
        let mut config = ParserConfig::default();
        config.allow_multiple_spaces_in_request_line_delimiters(true);
        let length = match config.parse_request_with_uninit_headers(&mut raw, bytes, slots) {
            Ok(Status::Complete(length)) => length,
            Ok(Status::Partial) => return Ok(None),
            Err(Error::Token) if raw.method.is_some() && raw.path.is_none() => return Err(Malformed::Url),
            Err(error) => return Err(Malformed::of(error, raw.version)),
        };
        let url = raw.path.unwrap_or_default().as_bytes();
        if url.len() > URL_MAX {
            return Err(Malformed::UrlTooLong);
        }
        let mut head = Request::new(()).into_parts().0;
        head.method = Method::from_bytes(raw.method.unwrap_or_default().as_bytes()).or(Err(Malformed::FirstLine))?;
        head.uri = Uri::from_maybe_shared(bytes.slice_ref(url)).or(Err(Malformed::Url))?;
        head.version = version(raw.version);
        // The gateway adds up to six.
        head.headers = HeaderMap::with_capacity(raw.headers.len() + 6);
        let fields = collect(bytes, raw.headers, &mut head.headers)?;
        let body = match fields.is_chunked {
            _ if fields.has_invalid_length || fields.has_inner_chunks => return Err(Malformed::Length),
            None => Decoder::sized(fields.length.unwrap_or(0)),
            Some(true) if head.version == Version::HTTP_11 => Decoder::chunked(),
            Some(_) => return Err(Malformed::Length),
        };
        let is_persistent = fields.is_persistent(head.version);
        let expects_continue = fields.expects_continue && head.version == Version::HTTP_11 && !body.has_ended();
        Ok(Some((length, Message { head, body, is_persistent, expects_continue })))
    })
}

/// Removes a response's head from `bytes` if it is complete. `is_head` says that the request's method was `HEAD`.
pub(crate) fn parse_response(bytes: &mut Bytes, bytes_max: usize, is_head: bool) -> Parsed<response::Parts> {
    parse(bytes, bytes_max, COUNT_MAX, |bytes, slots| {
        let mut raw = httparse::Response::new(&mut []);
        // Browsers accept these too.
        let mut config = ParserConfig::default();
        config.allow_spaces_after_header_name_in_responses(true).allow_obsolete_multiline_headers_in_responses(true);
        config.ignore_invalid_headers_in_responses(true);
        let parsed = config.parse_response_with_uninit_headers(&mut raw, bytes, slots);
        let Status::Complete(length) = parsed.map_err(|it| Malformed::of(it, raw.version))? else { return Ok(None) };
        let mut head = Response::new(()).into_parts().0;
        head.status = StatusCode::from_u16(raw.code.unwrap_or(0)).or(Err(Malformed::FirstLine))?;
        head.version = version(raw.version);
        if raw.reason != head.status.canonical_reason()
            && let Ok(reason) = ReasonPhrase::try_from(raw.reason.unwrap_or_default().as_bytes())
        {
            head.extensions.insert(reason);
        }
        head.headers = HeaderMap::with_capacity(raw.headers.len() + 1);
        let fields = collect(bytes, raw.headers, &mut head.headers)?;
        let is_bodiless = is_head || matches!(head.status.as_u16(), ..200 | 204 | 304);
        let body = match fields.is_chunked {
            _ if is_bodiless => Decoder::sized(0),
            Some(_) if head.version == Version::HTTP_10 => return Err(Malformed::Http10Coding),
            Some(_) if fields.has_inner_chunks => return Err(Malformed::Coding),
            Some(true) => Decoder::chunked(),
            Some(false) => Decoder::until_close(),
            None if fields.has_invalid_length => Decoder::sized(listed_length(&head.headers)?),
            None => fields.length.map_or_else(Decoder::until_close, Decoder::sized),
        };
        // Some apps send the body that they announce even so, and it would be taken for the next response.
        let has_length = fields.has_invalid_length || fields.length.is_some_and(|length| length > 0);
        let may_send_more = is_bodiless && (fields.is_chunked.is_some() || (has_length && !is_head));
        let is_persistent = fields.is_persistent(head.version) && !body.needs_close() && !may_send_more;
        Ok(Some((length, Message { head, body, is_persistent, expects_continue: false })))
    })
}

/// Parses the trailers of a chunked body, and returns their length with the empty line.
pub(super) fn parse_trailers(bytes: &Bytes) -> Result<Option<(usize, HeaderMap)>, Malformed> {
    let mut slots = [httparse::EMPTY_HEADER; 2 * COUNT_USUAL];
    let parsed = httparse::parse_headers(bytes, &mut slots).or(Err(Malformed::Header))?;
    let Status::Complete((length, raw)) = parsed else { return Ok(None) };
    let mut trailers = HeaderMap::new();
    collect(bytes, raw, &mut trailers)?;
    Ok(Some((length, trailers)))
}

fn parse<T>(
    bytes: &mut Bytes,
    bytes_max: usize,
    count_max: usize,
    attempt: impl for<'b> Fn(&'b Bytes, Slots<'_, 'b>) -> Result<Option<(usize, Message<T>)>, Malformed>,
) -> Parsed<T> {
    let mut parsed = attempt(bytes, &mut [const { MaybeUninit::uninit() }; COUNT_USUAL]);
    if matches!(parsed, Err(Malformed::TooLarge)) {
        parsed = attempt(bytes, &mut vec![MaybeUninit::uninit(); count_max]);
    }
    match parsed? {
        Some((length, message)) if length <= bytes_max => {
            bytes.advance(length);
            Ok(Some(message))
        }
        None if bytes.len() <= bytes_max => Ok(None),
        _ => Err(Malformed::TooLarge),
    }
}

/// Adds headers to a map. A `Connection` header that names no other header is left out, since it ends here.
fn collect(bytes: &Bytes, raw: &[Header<'_>], headers: &mut HeaderMap) -> Result<Fields, Malformed> {
    let mut fields = Fields::default();
    for header in raw {
        let name = HeaderName::from_bytes(header.name.as_bytes()).or(Err(Malformed::Header))?;
        if name == CONNECTION && header.value.eq_ignore_ascii_case(b"keep-alive") {
            fields.has_keep_alive = true;
            continue;
        }
        let value = HeaderValue::from_maybe_shared(bytes.slice_ref(header.value));
        let value = value.or_else(|_| unfold(header.value))?;
        match name {
            CONTENT_LENGTH => {
                let length = number(value.as_bytes());
                fields.has_invalid_length |= length.is_none() || fields.length.is_some_and(|it| Some(it) != length);
                fields.length = length;
            }
            TRANSFER_ENCODING => {
                for coding in items(&value) {
                    fields.has_inner_chunks |= fields.is_chunked == Some(true);
                    fields.is_chunked = Some(coding.eq_ignore_ascii_case("chunked"));
                }
            }
            CONNECTION => {
                fields.has_close |= items(&value).any(|it| it.eq_ignore_ascii_case("close"));
                fields.has_keep_alive |= items(&value).any(|it| it.eq_ignore_ascii_case("keep-alive"));
            }
            EXPECT => fields.expects_continue = value.as_bytes().eq_ignore_ascii_case(b"100-continue"),
            _ => {}
        }
        headers.append(name, value);
    }
    Ok(fields)
}

/// Joins the lines of a folded value.
fn unfold(value: &[u8]) -> Result<HeaderValue, Malformed> {
    let lines: Vec<&[u8]> = value.split(|it| *it == b'\n').map(<[u8]>::trim_ascii).collect();
    HeaderValue::from_bytes(&lines.join(&b' ')).or(Err(Malformed::Header))
}

/// Returns the length of a response that states it several times, such as `5, 5`.
fn listed_length(headers: &HeaderMap) -> Result<u64, Malformed> {
    let mut lengths = headers.get_all(CONTENT_LENGTH).iter().flat_map(items).map(|it| number(it.as_bytes()));
    lengths.next().flatten().filter(|first| lengths.all(|it| it == Some(*first))).ok_or(Malformed::Length)
}

/// Parses decimal digits without a sign. More than 19 may overflow, and the next gateway would reset the stream.
fn number(text: &[u8]) -> Option<u64> {
    if !(1..=19).contains(&text.len()) {
        return None;
    }
    text.iter().try_fold(0, |sum, it| Some(sum * 10 + u64::from(char::from(*it).to_digit(10)?)))
}

fn version(minor: Option<u8>) -> Version {
    if minor == Some(1) { Version::HTTP_11 } else { Version::HTTP_10 }
}

impl Fields {
    fn is_persistent(&self, version: Version) -> bool {
        // A proxy before this one may have used the other length.
        let has_two_lengths = self.is_chunked.is_some() && self.length.is_some();
        !self.has_close && !has_two_lengths && (version == Version::HTTP_11 || self.has_keep_alive)
    }
}

impl Malformed {
    /// `version` is set if the parser got that far.
    const fn of(error: Error, version: Option<u8>) -> Self {
        match error {
            Error::TooManyHeaders => Self::TooLarge,
            _ if version.is_some() => Self::Header,
            _ => Self::FirstLine,
        }
    }

    /// Returns the status and explanation for a request.
    pub(crate) const fn describe(self) -> (StatusCode, &'static str) {
        let reason = match self {
            Self::UrlTooLong => return (StatusCode::URI_TOO_LONG, "the URL is too long"),
            Self::TooLarge => return (StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE, TOO_LARGE),
            Self::FirstLine => "the first line must be a method, a URL without spaces, and HTTP/1.1 or HTTP/1.0",
            Self::Url => "the URL is malformed; percent-encode its special characters",
            Self::Header => "a header has an invalid name or value, or is folded over several lines",
            Self::Length | Self::Coding | Self::Http10Coding => {
                "the length of the body is invalid or ambiguous; check Content-Length and Transfer-Encoding"
            }
        };
        (StatusCode::BAD_REQUEST, reason)
    }

    /// Returns the explanation for an app's response.
    pub(crate) const fn describe_response(self) -> &'static str {
        match self {
            Self::FirstLine | Self::Url | Self::UrlTooLong | Self::Header => {
                "the app's response has an invalid status or header"
            }
            Self::Length => "the app's response has an invalid or ambiguous Content-Length",
            Self::Coding => "the app's response has an invalid Transfer-Encoding; chunked must come once, and last",
            Self::Http10Coding => {
                "the app sent an HTTP/1.0 response with Transfer-Encoding; a chunked response needs HTTP/1.1"
            }
            Self::TooLarge => "the headers of the app's response are too large or too many",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the body's size, and whether the connection persists.
    fn request(version: &str, headers: &str) -> Result<(Option<u64>, bool), Malformed> {
        let mut bytes = Bytes::from(format!("POST / HTTP/{version}\r\n{headers}\r\n\r\nbody"));
        let message = parse_request(&mut bytes, 1000, COUNT_MAX)?.unwrap();
        assert_eq!(bytes, "body");
        Ok((message.body.remaining(), message.is_persistent))
    }

    fn response(status: &str, headers: &str) -> Result<(Option<u64>, bool), Malformed> {
        let mut bytes = Bytes::from(format!("HTTP/{status} X\r\n{headers}\r\n\r\n"));
        parse_response(&mut bytes, 1000, false).map(Option::unwrap).map(|it| (it.body.remaining(), it.is_persistent))
    }

    #[test]
    fn ambiguous_request_lengths_are_rejected() {
        for headers in [
            "Content-Length: 4\r\nContent-Length: 5",
            "Content-Length: 4\r\nContent-Length: 5\r\nContent-Length: 5",
            "Content-Length: 4, 4",
            "Content-Length: +4",
            "Content-Length: -4",
            "Content-Length: 0x4",
            "Content-Length: 4 4",
            "Content-Length:",
            "Content-Length: 18446744073709551616",
            "Content-Length: 18446744073709551615",
            "Content-Length: 00000000000000000004",
            "Transfer-Encoding: identity",
            "Transfer-Encoding: xchunked",
            "Transfer-Encoding:",
            "Transfer-Encoding: chunked, gzip",
            "Transfer-Encoding: chunked,",
            "Transfer-Encoding: chunked, chunked",
            "Transfer-Encoding: chunked, identity, Chunked",
            "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked",
            "Transfer-Encoding: chunked\r\nTransfer-Encoding: identity",
            "Transfer-Encoding: chunked\r\nContent-Length: x",
        ] {
            assert_eq!(request("1.1", headers), Err(Malformed::Length), "{headers}");
        }
        assert_eq!(request("1.0", "Transfer-Encoding: chunked"), Err(Malformed::Length));
        for headers in
            ["Content-Length : 4", "A: b\r\n Content-Length: 4", " Content-Length: 4", "A: b\rContent-Length: 4"]
        {
            assert_eq!(request("1.1", headers), Err(Malformed::Header), "{headers}");
        }
    }

    #[test]
    fn requests_end_and_persist_as_their_headers_say() {
        for (version, headers, expect) in [
            ("1.1", "A: b", (Some(0), true)),
            ("1.1", "Content-Length: 04\r\ncontent-length: 4", (Some(4), true)),
            ("1.1", "Transfer-Encoding: gzip, CHUNKED", (None, true)),
            ("1.1", "Content-Length: 4\r\nTransfer-Encoding: chunked", (None, false)),
            ("1.1", "Connection: keep-alive\r\nConnection: a, Close", (Some(0), false)),
            ("1.0", "A: b", (Some(0), false)),
            ("1.0", "Connection: Keep-Alive", (Some(0), true)),
        ] {
            assert_eq!(request(version, headers), Ok(expect), "{headers}");
        }
    }

    #[test]
    fn responses_end_and_persist_as_their_status_and_headers_say() {
        for (status, headers, expect) in [
            ("1.1 200", "A: b", Ok((None, false))),
            ("1.1 200", "Content-Length: 4, 4", Ok((Some(4), true))),
            ("1.1 200", "Content-Length: 4, 5", Err(Malformed::Length)),
            ("1.1 200", "Transfer-Encoding: chunked", Ok((None, true))),
            ("1.1 200", "Transfer-Encoding: gzip\r\nContent-Length: 4", Ok((None, false))),
            ("1.0 200", "Transfer-Encoding: chunked", Err(Malformed::Http10Coding)),
            ("1.0 200", "Content-Length: 4", Ok((Some(4), false))),
            ("1.1 304", "Content-Length: 0", Ok((Some(0), true))),
            ("1.1 304", "Content-Length: 4", Ok((Some(0), false))),
        ] {
            assert_eq!(response(status, headers), expect, "{status} {headers}");
        }
    }

    #[test]
    fn limits_apply_to_complete_and_incomplete_heads() {
        let head = format!("GET / HTTP/1.1\r\n{}\r\n", "a: b\r\n".repeat(100));
        let parse = |text: &str, bytes_max, count_max| {
            parse_request(&mut Bytes::from(text.to_owned()), bytes_max, count_max).map(|it| it.is_some())
        };
        assert_eq!(parse(&head, head.len(), 100), Ok(true));
        assert_eq!(parse(&head, head.len(), 99), Err(Malformed::TooLarge));
        assert_eq!(parse(&head, head.len() - 1, 100), Err(Malformed::TooLarge));
        assert_eq!(parse(&head[..50], 50, 100), Ok(false));
        assert_eq!(parse(&head[..51], 50, 100), Err(Malformed::TooLarge));
    }
}
