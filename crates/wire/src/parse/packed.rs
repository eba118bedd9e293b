//! Compresses stored data that is only displayed and never affects decisions.

use flate2::Compression;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::io::{Read as _, Write as _};

/// Limit on the decompressed size.
pub(super) const UNPACKED_BYTES_MAX: u64 = 16 * model::RELEASE_BYTES_MAX as u64;

/// Serializes and compresses a value.
pub(super) fn pack(it: &impl Serialize) -> Vec<u8> {
    let mut packer = DeflateEncoder::new(Vec::new(), Compression::default());
    // Writing to memory cannot fail.
    let text = serde_json::to_vec(it).unwrap_or_default();
    packer.write_all(&text).and_then(|()| packer.finish()).unwrap_or_default()
}

/// Reverses `pack`. Returns `None` if the data is invalid.
pub(super) fn unpack<T: DeserializeOwned>(packed: &[u8]) -> Option<T> {
    let mut text = Vec::new();
    DeflateDecoder::new(packed).take(UNPACKED_BYTES_MAX).read_to_end(&mut text).ok()?;
    serde_json::from_slice(&text).ok()
}
