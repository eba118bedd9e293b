//! Compressed files with a checksum, so that a truncated or damaged snapshot is detected when it is read.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read};
use std::path::Path;

/// The fastest level, because a container is paused while its volumes are compressed.
const LEVEL: i32 = 1;

/// The number of bytes that are read or written at a time.
const CHUNK: usize = 1 << 20;

/// A compressed file that is being written.
pub(super) type Compressed = zstd::Encoder<'static, BufWriter<File>>;

/// Creates a compressed file.
pub(super) fn create(path: &Path) -> io::Result<Compressed> {
    let file = crate::dirs::private().create(true).truncate(true).write(true).open(path)?;
    let mut compressed = zstd::Encoder::new(BufWriter::with_capacity(CHUNK, file), LEVEL)?;
    compressed.include_checksum(true)?;
    Ok(compressed)
}

/// Writes the checksum and returns the file's length.
pub(super) fn finish(compressed: Compressed) -> io::Result<u64> {
    let file = compressed.finish()?.into_inner().map_err(io::IntoInnerError::into_error)?;
    Ok(file.metadata()?.len())
}

/// Decompresses a file and passes it to `consume` in chunks, until that returns false.
pub(super) fn read_chunks(from: impl Read, mut consume: impl FnMut(Vec<u8>) -> bool) -> io::Result<()> {
    let mut from = zstd::Decoder::with_buffer(BufReader::with_capacity(CHUNK, from))?;
    loop {
        let mut chunk = Vec::with_capacity(CHUNK);
        let read = from.by_ref().take(CHUNK as u64).read_to_end(&mut chunk);
        let read = read.map_err(|it| io::Error::other(format!("the snapshot is damaged or unreadable: {it}")))?;
        if read == 0 || !consume(chunk) {
            return Ok(());
        }
    }
}
