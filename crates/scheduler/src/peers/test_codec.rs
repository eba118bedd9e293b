//! Exposes the peer wire format for tests that send arbitrary messages.

use super::PeerEvent;
use super::wire::{self, Decoded, FrameDecoder, PART_BYTES};
use raft::eraftpb::Message;
use std::collections::VecDeque;
use std::time::Instant;

/// Decodes bytes from peer `from`, stopping at the first invalid frame.
pub fn decode_events(from: u64, mut bytes: &[u8]) -> Vec<PeerEvent> {
    let (mut assembly, mut news) = (FrameDecoder::default(), Vec::new());
    while let Ok(frame) = wire::read_frame(&mut bytes) {
        match assembly.decode(&frame) {
            Ok(Decoded::Messages(messages)) => news.push(PeerEvent::Messages(messages)),
            Ok(Decoded::Clock(reading)) => news.push(PeerEvent::Clock(from, reading, Instant::now())),
            Err(_) => break,
        }
    }
    news
}

/// Encodes messages as the transport would.
pub fn encode_messages(messages: Vec<Message>) -> Vec<u8> {
    let mut bytes = Vec::new();
    for message in messages.into_iter().filter(wire::is_within_limits) {
        if wire::is_large(&message) {
            let data = wire::put_snapshot(&mut bytes, message);
            data.chunks(PART_BYTES).for_each(|it| wire::put_part(&mut bytes, it));
        } else {
            wire::put_messages(&mut bytes, &mut VecDeque::from([message]));
        }
    }
    bytes
}
