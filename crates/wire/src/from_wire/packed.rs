//! What is kept for people alone: packed, for nothing is decided by it.

use flate2::Compression;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::io::{Read as _, Write as _};

/// What was packed has no more bytes: whoever reads it knows what may come.
const UNPACKED_BYTES_MAX: u64 = 16 * cluster::RELEASE_BYTES_MAX as u64;

/// Packs it.
pub(super) fn pack(it: &impl Serialize) -> Vec<u8> {
    let mut packer = DeflateEncoder::new(Vec::new(), Compression::default());
    // Nothing can fail that is written to memory.
    let text = serde_json::to_vec(it).unwrap_or_default();
    packer.write_all(&text).and_then(|()| packer.finish()).unwrap_or_default()
}

/// What was packed; nothing of what cannot be read.
pub(super) fn unpack<T: DeserializeOwned>(packed: &[u8]) -> Option<T> {
    let mut text = Vec::new();
    DeflateDecoder::new(packed).take(UNPACKED_BYTES_MAX).read_to_end(&mut text).ok()?;
    serde_json::from_slice(&text).ok()
}
