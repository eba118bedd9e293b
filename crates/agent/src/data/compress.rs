//! Compressed files with a checksum, so that a truncated or damaged snapshot is detected when it is read.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read};
use std::path::Path;
use store::encryption::Undecryptable;

/// The fastest level, because a container is paused while its volumes are compressed.
const LEVEL: i32 = 1;

/// The number of bytes that are read or written at a time.
const CHUNK: usize = 1 << 20;

/// A compressed file that is being written.
pub(super) type Compressed = zstd::Encoder<'static, BufWriter<File>>;

/// The size of a snapshot's data, and its compressed size, in bytes.
pub(super) type Sizes = (u64, u64);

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

/// Reads a whole file, and returns how it is damaged, if it is.
///
/// # Errors
///
/// Fails if `from` does, which proves nothing about the file.
pub(super) fn find_damage(from: impl Read) -> io::Result<Option<String>> {
    let mut source = Watched { from, has_failed: false };
    let read = io::copy(&mut zstd::Decoder::new(&mut source)?, &mut io::sink());
    match read {
        Ok(_) => Ok(None),
        Err(error) if source.has_failed => Err(error),
        Err(error) => Ok(Some(error.to_string())),
    }
}

/// A reader that remembers whether it has failed, other than on damaged data.
struct Watched<R> {
    from: R,
    has_failed: bool,
}

impl<R: Read> Read for Watched<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let is_damage = |error: &io::Error| Undecryptable::of(error) == Some(Undecryptable::Damaged);
        self.from.read(buffer).inspect_err(|error| self.has_failed |= !is_damage(error))
    }
}
