//! Segment files: naming, header and scanning.
//!
//! ```text
//! magic 8 │ version u32 │ zero u32 │ sequence u64 │ first frame number u64 │ crc32 u32 │ zeros to 64
//! ```

use bytes::Bytes;

use super::Error;
use super::frame::{self, Frame, FrameRead};

/// Bytes before the first frame.
pub(super) const HEADER: usize = 64;
const MAGIC: &[u8; 8] = b"ekidenWL";
/// The segment and frame format version. Higher versions are rejected. Lower ones would be converted here.
const VERSION: u32 = 1;

/// Returns the name of the segment with this sequence number.
pub(super) fn name(sequence: u64) -> String {
    format!("segment-{sequence:016}")
}

/// Returns the sequence number in a segment's name.
pub(super) fn sequence(name: &str) -> Option<u64> {
    name.strip_prefix("segment-")?.parse().ok()
}

/// Returns a segment's header.
pub(super) fn header(sequence: u64, first_number: u64) -> [u8; HEADER] {
    let mut header = [0; HEADER];
    header[..8].copy_from_slice(MAGIC);
    header[8..12].copy_from_slice(&VERSION.to_le_bytes());
    header[16..24].copy_from_slice(&sequence.to_le_bytes());
    header[24..32].copy_from_slice(&first_number.to_le_bytes());
    let crc = crc32fast::hash(&header[..32]);
    header[32..36].copy_from_slice(&crc.to_le_bytes());
    header
}

/// The contents of one segment.
pub(super) struct Scan {
    /// The frames, in order.
    pub(super) frames: Vec<Frame>,
    /// The first frame's number, or `None` if no frame was completed.
    pub(super) first_number: Option<u64>,
    /// The highest entry index, or 0 if there are no entries.
    pub(super) last_index: u64,
    /// Where the next frame would begin.
    pub(super) end: usize,
    /// Whether there are non-zero bytes after `end`, which must be zeroed before appending.
    pub(super) dirty: bool,
}

/// Reads frames until there is no valid frame with the next number.
///
/// # Errors
/// [`Error::Corrupt`] if a valid frame follows an unreadable frame or header. Appends are synced in order, so the later
/// frame proves that the unreadable data was synced.
pub(super) fn scan(name: &str, sequence: u64, bytes: &Bytes) -> Result<Scan, Error> {
    let damaged = |offset: usize, reason| Error::Corrupt { file: name.to_owned(), offset: offset as u64, reason };
    let Some(first_number) = first_number(name, sequence, bytes)? else {
        // The segment is unused or its first append was torn, unless it contains valid frames.
        if later_frame(bytes, HEADER, sequence, 0).is_some() {
            return Err(damaged(0, "the header is unreadable"));
        }
        return Ok(Scan { frames: Vec::new(), first_number: None, last_index: 0, end: HEADER, dirty: true });
    };
    let mut frames = Vec::new();
    let mut end = HEADER;
    loop {
        match frame::read(bytes, end, sequence) {
            FrameRead::Frame { number, length, frame } if number == first_number + frames.len() as u64 => {
                frames.push(frame);
                end += length;
            }
            FrameRead::UnknownFormat => return Err(damaged(end, "the frame has an unknown format")),
            _ => break,
        }
    }
    let next = first_number + frames.len() as u64;
    if later_frame(bytes, end, sequence, next).is_some() {
        return Err(damaged(end, "a synced frame is unreadable"));
    }
    Ok(Scan {
        first_number: (!frames.is_empty()).then_some(first_number),
        last_index: highest(&frames),
        frames,
        end,
        dirty: bytes.get(end..).is_some_and(|it| it.iter().any(|it| *it != 0)),
    })
}

fn highest(frames: &[Frame]) -> u64 {
    let last = frames.iter().filter_map(|it| it.entries.last());
    last.map(|it| it.index).max().unwrap_or(0)
}

/// Reads the header. Returns `None` if it is blank, torn, or left from an earlier use of the file.
fn first_number(name: &str, sequence: u64, bytes: &[u8]) -> Result<Option<u64>, Error> {
    let Some(header) = bytes.get(..HEADER) else {
        return Ok(None);
    };
    let u32_at = |at: usize| u32::from_le_bytes(header[at..at + 4].try_into().expect("four bytes"));
    let u64_at = |at: usize| u64::from_le_bytes(header[at..at + 8].try_into().expect("eight bytes"));
    if header[..8] != *MAGIC || u32_at(32) != crc32fast::hash(&header[..32]) {
        return Ok(None);
    }
    if u32_at(8) != VERSION {
        return Err(Error::Version { file: name.to_owned(), found: u32_at(8), supported: VERSION });
    }
    Ok((u64_at(16) == sequence).then(|| u64_at(24)))
}

/// Searches from `from` for a valid frame of this segment whose number is at least `least`.
fn later_frame(bytes: &Bytes, from: usize, sequence: u64, least: u64) -> Option<usize> {
    (from.next_multiple_of(8)..bytes.len())
        .step_by(8)
        .filter(|at| frame::peek_header(bytes, *at).is_some_and(|(number, _)| number >= least))
        .find(|at| frame::verify(bytes, *at, sequence).is_some())
}
