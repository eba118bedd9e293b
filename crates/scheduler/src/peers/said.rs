//! Exposes the peer wire format for tests that send arbitrary messages.

use super::News;
use super::wire::{self, Assembly, Came, PART_BYTES};
use raft::eraftpb::Message;
use std::collections::VecDeque;
use std::time::Instant;

/// Decodes bytes from peer `from`, stopping at the first invalid frame.
pub fn heard(from: u64, mut bytes: &[u8]) -> Vec<News> {
    let (mut assembly, mut news) = (Assembly::default(), Vec::new());
    while let Ok(frame) = wire::read_frame(&mut bytes) {
        match assembly.take(&frame) {
            Ok(Came::Messages(messages)) => news.push(News::Messages(messages)),
            Ok(Came::Clock(reading)) => news.push(News::Clock(from, reading, Instant::now())),
            Err(_) => break,
        }
    }
    news
}

/// Encodes messages as the transport would.
pub fn said(messages: Vec<Message>) -> Vec<u8> {
    let mut bytes = Vec::new();
    for message in messages.into_iter().filter(wire::is_taken) {
        if wire::is_large(&message) {
            let data = wire::put_snapshot(&mut bytes, message);
            data.chunks(PART_BYTES).for_each(|it| wire::put_part(&mut bytes, it));
        } else {
            wire::put_messages(&mut bytes, &mut VecDeque::from([message]));
        }
    }
    bytes
}
