//! Takes a body out of the bytes of a connection.

use super::head::parse_trailers;
use bytes::{Buf as _, Bytes};
use hyper::body::Frame;
use std::io::{self, ErrorKind};

/// The longest line that starts a chunk, with its extensions.
const LINE_MAX: usize = 4 * 1024;
/// By how much chunk extensions and padding may exceed the data, so that a limit on the body also limits them.
const OVERHEAD_MAX: u64 = 16 * 1024;
/// The digits of the largest chunk size. Some senders pad every size to a fixed width.
const DIGITS_MAX: usize = 16;
const TRAILERS_MAX: usize = 16 * 1024;

/// The position in a body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Decoder {
    state: State,
    /// The bytes of chunk extensions and padding, less the data that followed them.
    overhead: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// With the number of bytes that remain. Every body ends in this state.
    Sized(u64),
    UntilClose,
    ChunkSize,
    Chunk(u64),
    ChunkEnd,
    Trailers,
}

impl Decoder {
    pub(crate) const fn sized(length: u64) -> Self {
        Self::new(State::Sized(length))
    }

    pub(super) const fn chunked() -> Self {
        Self::new(State::ChunkSize)
    }

    pub(super) const fn until_close() -> Self {
        Self::new(State::UntilClose)
    }

    pub(crate) const fn remaining(self) -> Option<u64> {
        if let State::Sized(length) = self.state { Some(length) } else { None }
    }

    pub(crate) const fn has_ended(self) -> bool {
        matches!(self.state, State::Sized(0))
    }

    pub(super) const fn needs_close(self) -> bool {
        matches!(self.state, State::UntilClose)
    }

    /// Removes the next frame from `bytes`. Returns `None` if the body has ended or more bytes are needed.
    pub(crate) fn next(&mut self, bytes: &mut Bytes) -> io::Result<Option<Frame<Bytes>>> {
        while !bytes.is_empty() {
            match self.state {
                State::Sized(0) => break,
                State::Sized(length) => {
                    let (data, rest) = take(bytes, length);
                    self.state = State::Sized(rest);
                    return Ok(Some(data));
                }
                State::UntilClose => return Ok(Some(Frame::data(std::mem::take(bytes)))),
                State::ChunkSize => {
                    let Some(end) = bytes.iter().take(LINE_MAX).position(|it| *it == b'\n') else {
                        return if bytes.len() < LINE_MAX { Ok(None) } else { Err(malformed()) };
                    };
                    let (size, overhead) = chunk_size(&bytes[..end]).ok_or_else(malformed)?;
                    if self.overhead + overhead > OVERHEAD_MAX {
                        return Err(malformed());
                    }
                    self.overhead = (self.overhead + overhead).saturating_sub(size);
                    bytes.advance(end + 1);
                    self.state = if size == 0 { State::Trailers } else { State::Chunk(size) };
                }
                State::Chunk(length) => {
                    let (data, rest) = take(bytes, length);
                    self.state = if rest == 0 { State::ChunkEnd } else { State::Chunk(rest) };
                    return Ok(Some(data));
                }
                State::ChunkEnd | State::Trailers if bytes.starts_with(b"\r\n") => {
                    bytes.advance(2);
                    self.state = if self.state == State::ChunkEnd { State::ChunkSize } else { State::Sized(0) };
                }
                State::ChunkEnd if bytes[..] == *b"\r" => break,
                State::ChunkEnd => return Err(malformed()),
                State::Trailers => return self.trailers(bytes),
            }
        }
        Ok(None)
    }

    /// Handles the end of the stream, which is an error unless it is what ends the body.
    pub(crate) fn close(&mut self) -> io::Result<()> {
        if self.needs_close() {
            self.state = State::Sized(0);
        }
        if self.has_ended() { Ok(()) } else { Err(ErrorKind::UnexpectedEof.into()) }
    }

    const fn new(state: State) -> Self {
        Self { state, overhead: 0 }
    }

    fn trailers(&mut self, bytes: &mut Bytes) -> io::Result<Option<Frame<Bytes>>> {
        let allowed = bytes.slice(..bytes.len().min(TRAILERS_MAX));
        let Some((length, trailers)) = parse_trailers(&allowed).map_err(|_| malformed())? else {
            return if allowed.len() < TRAILERS_MAX { Ok(None) } else { Err(malformed()) };
        };
        // The parser also accepts a bare line feed, which another proxy may not take for the end of a line.
        let mut lines = allowed[..length].split_inclusive(|it| *it == b'\n');
        if !lines.all(|it| it.ends_with(b"\r\n")) {
            return Err(malformed());
        }
        bytes.advance(length);
        self.state = State::Sized(0);
        Ok(Some(Frame::trailers(trailers)))
    }
}

/// Takes up to `length` bytes, and returns how many are missing.
fn take(bytes: &mut Bytes, length: u64) -> (Frame<Bytes>, u64) {
    let count = length.min(bytes.len() as u64);
    (Frame::data(bytes.split_to(count as usize)), length - count)
}

/// Parses the line that starts a chunk, without its line feed. Returns the size and the number of other bytes.
fn chunk_size(line: &[u8]) -> Option<(u64, u64)> {
    let line = line.strip_suffix(b"\r")?;
    let (digits, rest) = line.split_at(line.iter().take_while(|it| it.is_ascii_hexdigit()).count());
    let is_printable = rest.iter().all(|it| *it == b'\t' || !it.is_ascii_control());
    let is_extension = rest.trim_ascii_start().first().is_none_or(|it| *it == b';');
    let size = u64::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()?;
    (is_printable && is_extension).then_some((size, (line.len() - digits.len().min(DIGITS_MAX)) as u64))
}

fn malformed() -> io::Error {
    io::Error::new(ErrorKind::InvalidData, "the chunked encoding is malformed")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Decodes a chunked body that arrives in pieces. Returns its data and trailers, and the bytes after it.
    fn decode(text: &str, piece: usize) -> io::Result<(String, Bytes)> {
        let (mut decoder, mut bytes, mut decoded) = (Decoder::chunked(), Bytes::new(), Vec::new());
        for piece in text.as_bytes().chunks(piece) {
            bytes = [&bytes, piece].concat().into();
            while let Some(frame) = decoder.next(&mut bytes)? {
                match frame.into_data() {
                    Ok(data) => decoded.extend(data),
                    Err(frame) => decoded.extend(format!("{:?}", frame.trailers_ref().unwrap()).bytes()),
                }
            }
        }
        decoder.close()?;
        Ok((String::from_utf8(decoded).unwrap(), bytes))
    }

    #[test]
    fn chunks_are_decoded_wherever_they_are_split() {
        for (text, expect) in [
            ("0\r\n\r\nnext", ""),
            ("2\r\n\r\n\r\n00A ;a=\"b c\"\r\n0123456789\r\n0;x\r\n\r\nnext", "\r\n0123456789"),
            ("1\r\na\r\n0\r\nSum: 1\r\n\r\nnext", "a{\"sum\": \"1\"}"),
        ] {
            for piece in 1..=text.len() {
                assert_eq!(decode(text, piece).unwrap(), (expect.to_owned(), "next".into()), "{text:?} by {piece}");
            }
        }
    }

    #[test]
    fn chunks_that_proxies_read_differently_are_rejected() {
        let long = format!("1;{}\r\na\r\n0\r\n\r\n", "x".repeat(LINE_MAX));
        let trailers = format!("0\r\na: {}\r\n\r\n", "x".repeat(TRAILERS_MAX));
        let sizes = ["", "+1", "-1", " 1", "0x1", "1 1", "1_0", "1;\ra", "1;a\n", "10000000000000001"];
        let sizes = sizes.map(|it| format!("{it}\r\na\r\n0\r\n\r\n"));
        let others = ["1\na\r\n0\r\n\r\n", "1\r\na\n0\r\n\r\n", "1\r\nab\r\n0\r\n\r\n", "0\r\n\n", "0\r\na: b\n\r\n"];
        for text in
            sizes.iter().map(String::as_str).chain(others).chain([&*long, &trailers, "0\r\nGET / HTTP/1.1\r\n\r\n"])
        {
            for piece in [text.len().div_ceil(30), text.len()] {
                assert_eq!(decode(text, piece).unwrap_err().kind(), ErrorKind::InvalidData, "{text:?} by {piece}");
            }
        }
    }

    #[test]
    fn cut_body_is_never_complete() {
        let text = "1\r\na\r\n0\r\nSum: 1\r\n\r\n";
        for length in 0..text.len() {
            assert_eq!(decode(&text[..length], 1).unwrap_err().kind(), ErrorKind::UnexpectedEof);
        }
        assert!(Decoder::sized(1).close().is_err());
        assert!(Decoder::until_close().close().is_ok());
    }

    #[test]
    fn extensions_and_padding_cannot_outgrow_the_data() {
        let body = |line: &str, size: usize| format!("{line}\r\n{}\r\n", "a".repeat(size)).repeat(200) + "0\r\n\r\n";
        for line in [format!("1;{:x<120}", ""), format!("{:0>120}", 1), format!("{:<120}", 1)] {
            assert_eq!(decode(&body(&line, 1), 1000).unwrap_err().kind(), ErrorKind::InvalidData, "{line}");
        }
        assert_eq!(decode(&body(&format!("100;{:x<120}", ""), 256), 1000).unwrap().0.len(), 200 * 256);
    }
}
