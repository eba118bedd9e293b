//! Takes a `:path` that the HTTP/2 library would reject past it, by putting a placeholder in its place.
//!
//! Encoding the path in place would make it longer. The library's HPACK table would then evict entries that the client
//! still refers to. A placeholder is never longer than its path, so the table only keeps old entries for longer.

use super::{encode, hpack, needs_encoding};
use bytes::Bytes;
use http::Uri;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

const PREFACE_SIZE: usize = 24;
const FRAME_HEADER_SIZE: usize = 9;
/// The library rejects larger frames.
const PAYLOAD_MAX: usize = 16_384;
const HEADERS: u8 = 1;
const PADDED: u8 = 0x08;
const PRIORITY: u8 = 0x20;

/// How many paths are kept, and their total size. Both exceed what an HPACK table and the open streams usually hold.
const PATHS_MAX: usize = 512;
const PATH_BYTES_MAX: usize = 256 * 1024;

/// `?` and two letters. A valid path never starts with `?`.
type Placeholder = [u8; 3];

/// Follows the frames that a client sends.
pub(crate) struct PathFilter {
    paths: Paths,
    /// The bytes until the next frame.
    skip: usize,
    /// The beginning of a frame, which is not enough to decide on it.
    held: Vec<u8>,
}

/// The paths that were replaced on one connection.
#[derive(Clone, Default)]
pub(crate) struct Paths(Arc<Mutex<Replaced>>);

#[derive(Default)]
struct Replaced {
    recent: VecDeque<(Placeholder, Vec<u8>)>,
    bytes: usize,
    count: usize,
}

impl PathFilter {
    pub(crate) const fn new(paths: Paths) -> Self {
        Self { paths, skip: PREFACE_SIZE, held: Vec::new() }
    }

    /// Returns what to pass on instead of the next bytes, which may be nothing yet, or `None` if they need no change.
    pub(crate) fn filter(&mut self, bytes: &[u8]) -> Option<Bytes> {
        let mut passed = 0;
        if self.held.is_empty() {
            passed = self.pass(bytes);
            if passed == bytes.len() {
                return None;
            }
        }
        let mut held = std::mem::take(&mut self.held);
        held.extend_from_slice(&bytes[passed..]);
        let (mut output, mut at) = (bytes[..passed].to_vec(), 0);
        loop {
            let end = at + self.pass(&held[at..]);
            output.extend_from_slice(&held[at..end]);
            at = end;
            let Some(frame) = frame_size(&held[at..]).and_then(|size| held.get(at..at + size)) else { break };
            let Some((range, path)) = rejected_path(frame) else { break };
            output.extend_from_slice(&replace(frame, range, self.paths.insert(path)));
            at += frame.len();
        }
        self.held = if at == 0 { held } else { held[at..].to_vec() };
        Some(output.into())
    }

    /// Moves past the bytes that can be passed on unchanged, and returns their number.
    fn pass(&mut self, bytes: &[u8]) -> usize {
        let mut at = 0;
        loop {
            let skipped = self.skip.min(bytes.len() - at);
            (self.skip, at) = (self.skip - skipped, at + skipped);
            let Some(size) = frame_size(&bytes[at..]) else { return at };
            let has_headers = bytes[at + 3] == HEADERS && size <= FRAME_HEADER_SIZE + PAYLOAD_MAX;
            if has_headers && bytes.get(at..at + size).is_none_or(|it| rejected_path(it).is_some()) {
                return at;
            }
            self.skip = size;
        }
    }
}

impl Paths {
    /// Puts the encoded path in the place of its placeholder. Returns whether the URL is valid.
    pub(crate) fn restore(&self, uri: &mut Uri) -> bool {
        let target = uri.path_and_query().map(|it| it.as_str().as_bytes());
        let Some(placeholder @ [b'?', _, _]) = target else { return true };
        let path = self.lock().recent.iter().rfind(|it| it.0 == placeholder).map(|it| encode(&it.1));
        let mut parts = uri.clone().into_parts();
        parts.path_and_query = path.and_then(|it| it.try_into().ok());
        parts.path_and_query.is_some() && Uri::from_parts(parts).map(|it| *uri = it).is_ok()
    }

    fn insert(&self, path: Vec<u8>) -> Placeholder {
        let replaced = &mut *self.lock();
        // The 58 characters from `A` are valid in a query, and give far more placeholders than there are paths.
        let letter = |number: usize| b'A' + (number % 58) as u8;
        let placeholder = [b'?', letter(replaced.count / 58), letter(replaced.count)];
        replaced.count += 1;
        replaced.bytes += path.len();
        replaced.recent.push_back((placeholder, path));
        while replaced.recent.len() > PATHS_MAX || replaced.bytes > PATH_BYTES_MAX {
            replaced.bytes -= replaced.recent.pop_front().map_or(0, |it| it.1.len());
        }
        placeholder
    }

    fn lock(&self) -> MutexGuard<'_, Replaced> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the size of the frame at the start of `bytes`, once its header is complete.
fn frame_size(bytes: &[u8]) -> Option<usize> {
    let [high, middle, low, ..] = *bytes.first_chunk::<FRAME_HEADER_SIZE>()?;
    Some(FRAME_HEADER_SIZE + u32::from_be_bytes([0, high, middle, low]) as usize)
}

/// Returns the position and value of the path in a `HEADERS` frame, if the library might reject it.
fn rejected_path(frame: &[u8]) -> Option<(Range<usize>, Vec<u8>)> {
    let (is_padded, has_priority) = (frame[4] & PADDED != 0, frame[4] & PRIORITY != 0);
    let padding = if is_padded { *frame.get(FRAME_HEADER_SIZE)? } else { 0 };
    let start = FRAME_HEADER_SIZE + usize::from(is_padded) + 5 * usize::from(has_priority);
    let path = hpack::find_path(frame.get(..frame.len().checked_sub(padding.into())?)?, start)?;
    let (mut bytes, mut is_query) = (path.bytes(), false);
    let is_plain = bytes.next() == Some(b'/')
        && bytes.all(|it| {
            is_query |= it == b'?';
            it.is_ascii_graphic() && !needs_encoding(it, is_query)
        });
    let value = (!is_plain).then(|| path.bytes().collect::<Vec<_>>())?;
    (value.len() >= size_of::<Placeholder>()).then_some((path.range.clone(), value))
}

fn replace(frame: &[u8], range: Range<usize>, placeholder: Placeholder) -> Vec<u8> {
    let mut frame = [&frame[..range.start], &[placeholder.len() as u8], &placeholder, &frame[range.end..]].concat();
    let length = (frame.len() - FRAME_HEADER_SIZE) as u32;
    frame[..3].copy_from_slice(&length.to_be_bytes()[1..]);
    frame
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(kind: u8, flags: u8, payload: &[u8]) -> Vec<u8> {
        [&[0, 0, payload.len() as u8, kind, flags, 0, 0, 0, 1], payload].concat()
    }

    /// Returns requests that state their path in different ways, and a body that looks like one.
    fn connection(paths: [&[u8]; 3]) -> Vec<u8> {
        let string = |it: &[u8]| [&[it.len() as u8], it].concat();
        let [first, second, third] = paths.map(string);
        [
            vec![0; PREFACE_SIZE],
            frame(HEADERS, 0, &[&b"\x82\x86\x41\x01a\x44"[..], &first, b"\xbe"].concat()),
            frame(0, 0, &frame(HEADERS, 0, b"\x04\x03/?<")),
            frame(HEADERS, PADDED | PRIORITY, &[&b"\x02\0\0\0\0\0\x3f\xe1\x1f\x14"[..], &second, b"\0\0"].concat()),
            frame(HEADERS, 0, b"\x04\x04/\"?`"),
            frame(HEADERS, 0, &[&b"\0\x05:path"[..], &third].concat()),
        ]
        .concat()
    }

    #[test]
    fn replaces_rejected_paths_however_the_frames_are_split() {
        let sent = connection([b"/a?b=\"c\"", b"/caf\xe9", b"/a b"]);
        for size in 1..=sent.len() {
            let paths = Paths::default();
            let mut filter = PathFilter::new(paths.clone());
            let passed = sent.chunks(size).flat_map(|it| filter.filter(it).map_or_else(|| it.to_vec(), Vec::from));
            assert_eq!(passed.collect::<Vec<_>>(), connection([b"?AA", b"?AB", b"?AC"]), "{size}");
            let restored = ["?AA", "?AB", "?AC", "?AD", "/a"].map(|it| {
                let mut uri = Uri::builder().path_and_query(it).build().unwrap();
                paths.restore(&mut uri).then(|| uri.to_string())
            });
            let expect = [Some("/a?b=%22c%22"), Some("/caf%E9"), None, None, Some("/a")];
            assert_eq!(restored.each_ref().map(Option::as_deref), expect);
        }
    }

    #[test]
    fn survives_malformed_frames() {
        let mut random = fastrand::Rng::with_seed(1);
        for _ in 0..20_000 {
            let mut sent = connection([b"/<<", b"/", b"/a"]);
            for _ in 0..3 {
                let at = random.usize(PREFACE_SIZE..sent.len());
                sent[at] = random.u8(..);
            }
            PathFilter::new(Paths::default()).filter(&sent);
        }
    }

    #[test]
    fn keeps_a_bounded_number_of_paths() {
        let paths = Paths::default();
        for size in [3, 16_000] {
            for _ in 0..2 * PATHS_MAX {
                paths.insert(vec![b'/'; size]);
            }
            let kept = &paths.lock().recent;
            assert_eq!(kept.len(), PATHS_MAX.min(PATH_BYTES_MAX / size));
        }
    }
}
