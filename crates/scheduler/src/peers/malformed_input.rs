//! Tests that malformed input never causes a panic or unbounded memory use.

use std::collections::VecDeque;

use raft::eraftpb::{Entry, Message, MessageType};

use super::wire::{self, Decoded, FRAME_BYTES_MAX, FrameDecoder};
use crate::member::ClockReading;

struct Rng(u64);

impl Rng {
    fn below(&mut self, n: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 11) as usize % n
    }
}

/// Returns one valid frame of each kind.
fn frames() -> Vec<Vec<u8>> {
    let entry = Entry { index: 7, term: 3, data: vec![1; 30].into(), ..Entry::default() };
    let append =
        Message { msg_type: MessageType::MsgAppend, entries: vec![entry; 3].into(), term: 3, ..Message::default() };
    let mut snapshot = Message { msg_type: MessageType::MsgSnapshot, ..Message::default() };
    snapshot.mut_snapshot().data = vec![9; 100].into();
    let mut frames = vec![Vec::new(); 4];
    wire::put_messages(&mut frames[0], &mut VecDeque::from([append.clone(), append]));
    let data = wire::put_snapshot(&mut frames[1], snapshot);
    wire::put_part(&mut frames[2], &data[..50]);
    wire::put_clock(&mut frames[3], ClockReading::default());
    frames
}

#[test]
fn mutated_frames_never_panic_or_overallocate() {
    let mut rng = Rng(0x9E37_79B9_7F4A_7C15);
    for _ in 0..3_000 {
        let mut bytes: Vec<u8> = (0..6).flat_map(|_| frames()[rng.below(4)].clone()).collect();
        for _ in 0..rng.below(6) {
            let at = rng.below(bytes.len());
            match rng.below(4) {
                0 => bytes[at] = rng.below(256) as u8,
                1 => bytes.truncate(at.max(1)),
                2 => bytes.insert(at, [0, 0x7f, 0xff][rng.below(3)]),
                _ => drop(bytes.remove(at)),
            }
            if bytes.is_empty() {
                bytes.push(0);
            }
        }
        let mut from = &bytes[..];
        let mut assembly = FrameDecoder::default();
        while let Ok(frame) = wire::read_frame(&mut from) {
            assert!(frame.capacity() <= 2 * bytes.len().max(1 << 20));
            match assembly.decode(&frame) {
                Ok(Decoded::Messages(messages)) => assert!(messages.len() <= frame.len()),
                Ok(Decoded::Clock(_)) => {}
                Err(_) => break,
            }
        }
    }
}

fn content(frame: &[u8]) -> &[u8] {
    &frame[4..]
}

#[test]
fn rejects_invalid_snapshot_frames() {
    let mut head = Vec::new();
    let mut snapshot = Message { msg_type: MessageType::MsgSnapshot, ..Message::default() };
    snapshot.mut_snapshot().data = vec![0; 10].into();
    wire::put_snapshot(&mut head, snapshot.clone());
    // The declared length exceeds the limit.
    let mut endless = content(&head).to_vec();
    endless[1..9].copy_from_slice(&u64::MAX.to_be_bytes());
    assert!(FrameDecoder::default().decode(&endless).is_err());
    // A part longer than declared, and an empty part, which could repeat forever.
    for part in [&[0; 11][..], &[]] {
        let mut assembly = FrameDecoder::default();
        assembly.decode(content(&head)).unwrap();
        let mut frame = Vec::new();
        wire::put_part(&mut frame, part);
        assert!(assembly.decode(content(&frame)).is_err());
    }
    // A snapshot header that wraps another message type.
    let mut other = Vec::new();
    snapshot.set_msg_type(MessageType::MsgAppend);
    wire::put_snapshot(&mut other, snapshot);
    assert!(FrameDecoder::default().decode(content(&other)).is_err());
}

#[test]
fn rejects_too_many_empty_messages_or_entries() {
    // After the kind byte, which is also 0, every four zeros are an empty message.
    let empty = vec![0; 1 + 4 * 5_000];
    assert!(FrameDecoder::default().decode(&empty).is_err());
    // Two bytes are an empty entry.
    let entries = [0x3a, 0].repeat(70_000);
    let frame = [&[0][..], &(entries.len() as u32).to_be_bytes(), &entries].concat();
    assert!(FrameDecoder::default().decode(&frame).is_err());
}

#[test]
fn splits_backlog_into_valid_frames() {
    let entry = Entry { data: vec![1; 1 << 20].into(), ..Entry::default() };
    let message = Message { msg_type: MessageType::MsgAppend, entries: vec![entry].into(), ..Message::default() };
    let mut messages: VecDeque<_> = std::iter::repeat_n(message, 40).collect();
    let (mut assembly, mut arrived) = (FrameDecoder::default(), 0);
    while !messages.is_empty() {
        let mut bytes = Vec::new();
        wire::put_messages(&mut bytes, &mut messages);
        assert!(bytes.len() < FRAME_BYTES_MAX / 4);
        let Decoded::Messages(messages) = assembly.decode(content(&bytes)).unwrap() else { panic!("messages") };
        arrived += messages.len();
    }
    assert_eq!(arrived, 40);
}
