//! The wire format between servers, after the greeting.
//!
//! ```text
//! frame:     length u32 (big-endian, of what follows) │ kind u8 │ content
//! messages:  per message: length u32 │ protobuf                                     kind 0
//! snapshot:  data length u64 │ protobuf of the message without the data             kind 1
//! part:      the next bytes of the data; the last part completes the message        kind 2
//! clock:     wall clock u64, milliseconds │ cluster time u64                        kind 3
//! ```
//! Snapshot parts are interleaved with other messages so that they do not delay heartbeats. The sender enforces the
//! receiver's limits, because an oversized message would close the connection and then be resent.

use std::collections::VecDeque;
use std::io::{self, Read};

use bytes::Bytes;
use cluster::ClusterTime;
use protobuf::Message as _;
use raft::eraftpb::{Message, MessageType};

use crate::member::ClockReading;

/// Frame size limit, which bounds what a client can make us allocate. Twice the largest command, which is sent in its
/// own frame.
pub(super) const FRAME_BYTES_MAX: usize = 16 << 20;
/// Target size of a frame of messages.
const FRAME_BYTES: usize = 1 << 20;
/// Size of each snapshot part.
pub(super) const PART_BYTES: usize = 1 << 20;
/// Snapshot data up to this size is sent inside its message.
const INLINE_BYTES: usize = 256 << 10;
/// Snapshot size limit: several times the size for a million instances.
const SNAPSHOT_BYTES_MAX: u64 = 2 << 30;
/// Limits on messages per frame and entries per message. Empty ones take many times their encoded size in memory.
const MESSAGES_MAX: usize = 4096;
pub(crate) const ENTRIES_MAX: usize = 1 << 16;
/// The protobuf field number of a Raft message's entries.
const ENTRIES_FIELD: u32 = 7;
/// Header sizes of a frame and of each message in it.
const FRAME_HEAD: usize = 5;
const MESSAGE_HEAD: usize = 4;

const MESSAGES: u8 = 0;
const SNAPSHOT: u8 = 1;
const PART: u8 = 2;
const CLOCK: u8 = 3;

/// Appends a greeting or its response. As with agents, this frame has no kind byte.
pub(super) fn put_greeting(out: &mut Vec<u8>, greeting: &[u8]) {
    out.extend_from_slice(&(greeting.len() as u32).to_be_bytes());
    out.extend_from_slice(greeting);
}

/// Returns whether the message must be sent in parts.
pub(super) fn is_large(message: &Message) -> bool {
    message.get_snapshot().get_data().len() > INLINE_BYTES
}

/// Returns whether the message is within the receiver's limits.
pub(super) fn is_within_limits(message: &Message) -> bool {
    if is_large(message) {
        let rest = message.compute_size() as usize - message.get_snapshot().get_data().len();
        return message.get_snapshot().get_data().len() as u64 <= SNAPSHOT_BYTES_MAX && rest <= FRAME_BYTES;
    }
    frame_bytes(message) <= FRAME_BYTES_MAX && message.get_entries().len() <= ENTRIES_MAX
}

/// Returns the size of a frame that holds only this message.
pub fn frame_bytes(message: &Message) -> usize {
    FRAME_HEAD + MESSAGE_HEAD + message.compute_size() as usize
}

/// Appends one frame with as many messages as fit, and at least one.
pub(super) fn put_messages(out: &mut Vec<u8>, messages: &mut VecDeque<Message>) {
    let start = begin(out, MESSAGES);
    for _ in 0..MESSAGES_MAX {
        let Some(message) = messages.pop_front() else { break };
        let size = message.compute_size();
        out.extend_from_slice(&size.to_be_bytes());
        write(out, &message);
        let next = messages.front().map_or(0, |it| MESSAGE_HEAD + it.compute_size() as usize);
        if out.len() - start + next > FRAME_BYTES {
            break;
        }
    }
    end(out, start);
}

/// Appends the header of a large snapshot and returns the data to send in parts.
pub(super) fn put_snapshot(out: &mut Vec<u8>, mut message: Message) -> Bytes {
    let data = std::mem::take(&mut message.mut_snapshot().data);
    let start = begin(out, SNAPSHOT);
    out.extend_from_slice(&(data.len() as u64).to_be_bytes());
    message.compute_size();
    write(out, &message);
    end(out, start);
    data
}

/// Appends one part of a snapshot's data.
pub(super) fn put_part(out: &mut Vec<u8>, part: &[u8]) {
    let start = begin(out, PART);
    out.extend_from_slice(part);
    end(out, start);
}

/// Appends a clock reading.
pub(super) fn put_clock(out: &mut Vec<u8>, reading: ClockReading) {
    let start = begin(out, CLOCK);
    out.extend_from_slice(&reading.wall_ms.to_be_bytes());
    out.extend_from_slice(&reading.moment.0.to_be_bytes());
    end(out, start);
}

fn begin(out: &mut Vec<u8>, kind: u8) -> usize {
    let start = out.len();
    out.extend_from_slice(&[0, 0, 0, 0, kind]);
    start
}

fn end(out: &mut [u8], start: usize) {
    let length = (out.len() - start - 4) as u32;
    out[start..start + 4].copy_from_slice(&length.to_be_bytes());
}

/// The sizes must have been computed.
fn write(out: &mut Vec<u8>, message: &Message) {
    let mut stream = protobuf::CodedOutputStream::vec(out);
    message
        .write_to_with_cached_sizes(&mut stream)
        .and_then(|()| stream.flush())
        .expect("writing to a vector cannot fail");
}

/// Reads one frame's content, without its length.
pub(super) fn read_frame(from: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    from.read_exact(&mut length)?;
    let length = u32::from_be_bytes(length) as usize;
    if length > FRAME_BYTES_MAX {
        return Err(invalid("frame too long"));
    }
    // Allocate as bytes arrive instead of trusting the declared length.
    let mut frame = Vec::with_capacity(length.min(FRAME_BYTES));
    from.take(length as u64).read_to_end(&mut frame)?;
    if frame.len() < length { Err(io::ErrorKind::UnexpectedEof.into()) } else { Ok(frame) }
}

/// The decoded content of a frame.
#[derive(Debug, PartialEq)]
pub(super) enum Decoded {
    /// Messages in order. Empty while a snapshot is incomplete.
    Messages(Vec<Message>),
    /// The peer's clock reading.
    Clock(ClockReading),
}

/// Decodes frames and reassembles snapshots.
#[derive(Default)]
pub(super) struct FrameDecoder {
    snapshot: Option<(Message, u64, Vec<u8>)>,
}

impl FrameDecoder {
    /// Decodes one frame.
    pub(super) fn decode(&mut self, frame: &[u8]) -> io::Result<Decoded> {
        match frame.split_first() {
            Some((&MESSAGES, content)) => messages(content).map(Decoded::Messages),
            Some((&SNAPSHOT, content)) => self.head(content),
            Some((&PART, part)) => self.part(part),
            Some((&CLOCK, content)) => clock(content).map(Decoded::Clock),
            _ => Err(invalid("unknown frame kind")),
        }
    }

    fn head(&mut self, content: &[u8]) -> io::Result<Decoded> {
        let (length, message) = content.split_first_chunk::<8>().ok_or_else(|| invalid("snapshot header too short"))?;
        let (length, message) = (u64::from_be_bytes(*length), parse(message)?);
        if length > SNAPSHOT_BYTES_MAX {
            return Err(invalid("snapshot too large"));
        }
        if message.get_msg_type() != MessageType::MsgSnapshot {
            return Err(invalid("snapshot header has the wrong message type"));
        }
        // A new snapshot replaces an incomplete one.
        self.snapshot = Some((message, length, Vec::new()));
        Ok(Decoded::Messages(Vec::new()))
    }

    fn part(&mut self, part: &[u8]) -> io::Result<Decoded> {
        let Some((mut message, length, mut data)) = self.snapshot.take() else {
            return Err(invalid("snapshot part without a header"));
        };
        if (data.len() + part.len()) as u64 > length {
            return Err(invalid("snapshot longer than declared"));
        }
        if part.is_empty() && length > 0 {
            return Err(invalid("empty snapshot part"));
        }
        data.extend_from_slice(part);
        if (data.len() as u64) < length {
            self.snapshot = Some((message, length, data));
            return Ok(Decoded::Messages(Vec::new()));
        }
        message.mut_snapshot().data = data.into();
        Ok(Decoded::Messages(vec![message]))
    }
}

fn messages(mut content: &[u8]) -> io::Result<Vec<Message>> {
    let mut messages = Vec::new();
    while !content.is_empty() {
        if messages.len() == MESSAGES_MAX {
            return Err(invalid("too many messages in a frame"));
        }
        let (length, rest) = content.split_first_chunk::<4>().ok_or_else(|| invalid("truncated message length"))?;
        let (message, rest) =
            rest.split_at_checked(u32::from_be_bytes(*length) as usize).ok_or_else(|| invalid("truncated message"))?;
        messages.push(parse(message)?);
        content = rest;
    }
    Ok(messages)
}

fn clock(content: &[u8]) -> io::Result<ClockReading> {
    let (numbers, rest) = content.as_chunks::<8>();
    let [wall_ms, moment] = numbers else { return Err(invalid("clock frame must have two numbers")) };
    if !rest.is_empty() {
        return Err(invalid("clock frame too long"));
    }
    Ok(ClockReading { wall_ms: u64::from_be_bytes(*wall_ms), moment: ClusterTime(u64::from_be_bytes(*moment)) })
}

fn parse(bytes: &[u8]) -> io::Result<Message> {
    if n_entries(bytes).map_err(|_| invalid("malformed message"))? > ENTRIES_MAX {
        return Err(invalid("too many entries in a message"));
    }
    let mut message = Message::default();
    message.merge_from_bytes(bytes).map_err(|_| invalid("malformed message"))?;
    Ok(message)
}

/// Counts a message's entries without allocating them.
fn n_entries(bytes: &[u8]) -> protobuf::ProtobufResult<usize> {
    let mut stream = protobuf::CodedInputStream::from_bytes(bytes);
    let mut n = 0;
    while !stream.eof()? {
        let (field, wire_type) = stream.read_tag_unpack()?;
        n += usize::from(field == ENTRIES_FIELD);
        stream.skip_field(wire_type)?;
    }
    Ok(n)
}

fn invalid(reason: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}
