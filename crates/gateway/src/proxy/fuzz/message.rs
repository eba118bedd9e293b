//! A complete HTTP/1 message, in a form in which two parsers' results can be compared.

use crate::proxy::headers::{COUNT_MAX, clean, list};
use bytes::Bytes;
use http::HeaderMap;
use http::header::{CONNECTION, CONTENT_LENGTH, TRANSFER_ENCODING};
use hyper::body::Frame;
use std::future::poll_fn;
use std::task::{Context, Poll};

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Message {
    first_line: String,
    headers: HeaderMap,
    body: Vec<u8>,
    trailers: Option<HeaderMap>,
}

impl Message {
    /// Reads the body. Returns `None` if it fails, or has a coding that the gateway does not forward.
    pub(super) async fn read<E>(
        first_line: String,
        mut headers: HeaderMap,
        mut poll_frame: impl FnMut(&mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, E>>>,
    ) -> Option<Self> {
        if clean(&mut headers.clone(), true).has_unknown_coding {
            return None;
        }
        let (mut body, mut trailers) = (Vec::new(), None);
        while let Some(frame) = poll_fn(&mut poll_frame).await {
            match frame.ok()?.into_data() {
                Ok(data) => body.extend_from_slice(&data),
                Err(frame) => trailers = frame.into_trailers().ok(),
            }
        }
        // Each parser drops some values of these, and neither header is forwarded as it is.
        for fields in trailers.iter_mut().chain([&mut headers]) {
            fields.remove(CONNECTION);
            fields.remove(CONTENT_LENGTH);
        }
        Some(Self { first_line, headers, body, trailers })
    }

    /// Returns whether the gateway may reject this message, which hyper has read from `bytes`, on purpose.
    pub(super) fn is_doubtful(&self, bytes: &[u8]) -> bool {
        let text = bytes.to_ascii_lowercase();
        let lines = || text.split(|byte| *byte == b'\n');
        let has_length = lines().any(|line| line.starts_with(b"content-length"));
        match list(&self.headers, &TRANSFER_ENCODING).count() {
            0 => has_length && text.windows(20).any(|digits| digits.iter().all(u8::is_ascii_digit)),
            1 => {
                let has_odd_extension = |line: &[u8]| {
                    let line = line.strip_suffix(b"\r").unwrap_or(line);
                    line.iter().skip_while(|byte| **byte != b';').any(u8::is_ascii_control)
                };
                let has_bare_line_feed = text.windows(2).any(|pair| pair[0] != b'\r' && pair[1] == b'\n');
                has_length
                    || lines().any(|line| line.len() >= 4096 || has_odd_extension(line))
                    || (self.trailers.is_some() && (has_bare_line_feed || lines().count() > 128))
            }
            _ => true,
        }
    }
}

/// Returns a limit on headers that has the effect of the gateway's. Hyper initializes that many for each message.
pub(super) fn headers_max(bytes: &[u8]) -> usize {
    bytes.split(|byte| *byte == b'\n').count().min(COUNT_MAX)
}
