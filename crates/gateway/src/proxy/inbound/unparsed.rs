//! Deals with an HTTP/1 request that hyper could not parse: repairs it if that is safe, and otherwise explains why not.

use super::client::Client;
use super::escaping;
use super::local::explanation;
use super::record::Record;
use crate::proxy::access_log::{self, Entry, text};
use crate::proxy::headers;
use crate::proxy::metrics::Rejection;
use bytes::Bytes;
use http::StatusCode;

/// A request that hyper rejected.
pub(super) struct Unparsed {
    pub(super) status: StatusCode,
    pub(super) error: hyper::Error,
    /// The request and whatever followed it, unless hyper has already dropped its head.
    pub(super) bytes: Option<Bytes>,
}

impl Unparsed {
    /// `buffered` is what hyper has read but not consumed, and `last_read` the size of its last read.
    pub(super) fn new(status: StatusCode, error: hyper::Error, buffered: Bytes, last_read: usize) -> Self {
        // Hyper finds some errors only after consuming the head. What remains then may be a body, which must never be
        // read as a request. Its last read had the end of that head, so less than that read remains.
        Self { status, error, bytes: Some(buffered).filter(|it| it.len() >= last_read) }
    }

    /// Percent-encodes a URL that is not UTF-8, as older clients send them.
    pub(super) fn with_escaped_url(&self) -> Option<Bytes> {
        let bytes = self.bytes.as_ref()?;
        let url = words(bytes).nth(1).filter(|it| str::from_utf8(it).is_err())?;
        let start = bytes.element_offset(url.first()?)?;
        Some([&bytes[..start], &escaping::encode(url), &bytes[start + url.len()..]].concat().into())
    }

    /// Counts and logs the request, and returns the response to it.
    pub(super) fn reject(&self, client: &Client) -> String {
        let (status, reason) = (self.status, self.reason());
        let id = text(headers::new_request_id().as_bytes());
        let body = explanation(status, reason);
        let response = format!(
            "HTTP/1.1 {status}\r\ncontent-type: text/plain; charset=utf-8\r\ncontent-length: {}\r\n\
             x-request-id: {id}\r\nconnection: close\r\n\r\n{body}",
            body.len()
        );
        client.worker.shared.metrics.reject(Rejection::BadRequest);
        if let Some(address) = client.logged_address() {
            let mut record = Record::new(&client.worker);
            record.entry = Some(Entry::new(address, "HTTP/1.1", Some(self.describe(id))));
            record.log_error(reason);
            record.log_bytes(body.len() as u64);
        }
        response
    }

    /// Hyper distinguishes the kinds of parse errors only in their messages.
    fn reason(&self) -> &'static str {
        let message = self.error.to_string();
        match self.status {
            StatusCode::URI_TOO_LONG => "the URL is too long",
            StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE => headers::TOO_LARGE,
            _ if message.contains("URI") => escaping::MALFORMED,
            _ if message.contains("content-length") || message.contains("transfer-encoding") => {
                "the length of the body is invalid or ambiguous; check Content-Length and Transfer-Encoding"
            }
            _ if message.contains("header") => "a header has an invalid name or value, or is folded over several lines",
            _ if self.bytes.as_ref().is_some_and(|it| it.starts_with(b"\x16\x03")) => "this port does not use TLS",
            _ => "the first line must be a method, a URL without spaces, and HTTP/1.1 or HTTP/1.0",
        }
    }

    /// Returns the known parts of the request, for the access log.
    fn describe(&self, id: String) -> access_log::Request {
        let bytes = self.bytes.as_deref().unwrap_or_default();
        let mut words = words(bytes);
        let (method, path) = match (words.next(), words.next()) {
            (Some(method), Some(url)) if url.starts_with(b"/") => {
                (text(method), text(url.split(|it| *it == b'?').next().unwrap_or_default()))
            }
            _ => Default::default(),
        };
        let header = |wanted: &str| {
            let mut lines = bytes.split(|it| *it == b'\n').map(<[u8]>::trim_ascii).take_while(|it| !it.is_empty());
            let value = lines.find_map(|line| {
                line.split_at_checked(wanted.len()).filter(|(name, _)| name.eq_ignore_ascii_case(wanted.as_bytes()))
            });
            value.map(|(_, value)| text(value.trim_ascii())).unwrap_or_default()
        };
        let (host, user_agent) = (header("host:"), header("user-agent:"));
        access_log::Request { method, host, path, status: self.status.as_u16(), id, user_agent }
    }
}

/// Returns the words of the first line.
fn words(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    let line = bytes.trim_ascii_start().split(|it| *it == b'\n').next().unwrap_or_default();
    line.split(|it| *it == b' ').filter(|it| !it.is_empty())
}
