//! Encrypts objects in the age format, so that `age --decrypt` reads them without Ekiden.
//!
//! A store may also hold objects from before it was encrypted. Readers distinguish them by their first line.

#![allow(deprecated, reason = "most installed versions of the age program support only X25519 keys")]

use age::secrecy::ExposeSecret as _;
use age::stream::StreamWriter;
use age::{DecryptError, Decryptor, Encryptor, x25519};
use bytes::Bytes;
use futures::stream::{self, BoxStream};
use futures::{Stream, StreamExt as _};
use model::Plaintext;
use std::fmt;
use std::io::{self, BufReader, Cursor, ErrorKind, Read, Write};
use std::str::FromStr;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::task::spawn_blocking;
use tokio_util::io::{StreamReader, SyncIoBridge};

const FIRST_LINE: &[u8] = b"age-encryption.org/v1\n";

/// The format adds a tag to each chunk of the content.
const AGE_CHUNK_BYTES: u64 = 64 << 10;
const AGE_TAG_BYTES: u64 = 16;

/// The number of bytes that a blocking thread handles at a time.
const STEP_BYTES: usize = 1 << 20;

/// An object that is encrypted while it is read.
pub type Encrypted<'a> = StreamReader<BoxStream<'a, io::Result<Bytes>>, Bytes>;

/// A private key, written as `AGE-SECRET-KEY-1…`.
#[derive(Clone)]
pub struct Key(Arc<x25519::Identity>);

/// A public key, written as `age1…`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recipient(x25519::Recipient);

/// Why an encrypted object cannot be read. It is the inner error of an [`io::Error`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Undecryptable {
    #[error("it is encrypted with another key")]
    OtherKey,
    #[error("its encrypted data is damaged or truncated")]
    Damaged,
}

impl Key {
    pub fn generate() -> Self {
        Self(Arc::new(x25519::Identity::generate()))
    }

    /// Returns `None` unless `text` is a private key.
    pub fn parse(text: &[u8]) -> Option<Self> {
        Some(Self(Arc::new(str::from_utf8(text).ok()?.parse().ok()?)))
    }

    pub fn text(&self) -> Plaintext {
        Plaintext::new(self.0.to_string().expose_secret().as_bytes())
    }

    pub fn recipient(&self) -> Recipient {
        Recipient(self.0.to_public())
    }
}

impl PartialEq for Key {
    fn eq(&self, other: &Self) -> bool {
        self.recipient() == other.recipient()
    }
}

impl Eq for Key {}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Key({})", self.recipient())
    }
}

impl Recipient {
    /// Encrypts an object that is in memory.
    pub fn encrypt(&self, content: &[u8]) -> io::Result<Vec<u8>> {
        age::encrypt(&self.0, content).map_err(io::Error::other)
    }

    /// Encrypts `content` while it is read. Also returns the size of the result, provided that it has `size` bytes.
    pub fn encrypt_stream<'a>(
        &self,
        content: impl AsyncRead + Send + Unpin + 'a,
        size: u64,
    ) -> io::Result<(Encrypted<'a>, u64)> {
        let encryptor = Encryptor::with_recipients(std::iter::once(&self.0 as _)).map_err(io::Error::other)?;
        let output = Output::default();
        let writer = encryptor.wrap_output(output.clone())?;
        let header = output.take();
        let encrypted_size = header.len() as u64 + size + size.div_ceil(AGE_CHUNK_BYTES).max(1) * AGE_TAG_BYTES;
        let body = stream::try_unfold((content, Some(writer)), move |(mut content, writer)| {
            let output = output.clone();
            async move {
                let Some(writer) = writer else { return Ok(None) };
                let mut chunk = Vec::with_capacity(STEP_BYTES);
                (&mut content).take(STEP_BYTES as u64).read_to_end(&mut chunk).await?;
                let writer = spawn_blocking(move || write_or_finish(writer, &chunk)).await??;
                Ok::<_, io::Error>(Some((output.take(), (content, writer))))
            }
        });
        Ok((StreamReader::new(stream::iter([Ok(header)]).chain(body).fuse().boxed()), encrypted_size))
    }
}

impl FromStr for Recipient {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.parse().map(Self).map_err(|_| "expected an age public key, such as age1…")
    }
}

impl fmt::Display for Recipient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Undecryptable {
    /// Returns the reason, unless it was the source of the object that failed.
    pub fn of(error: &io::Error) -> Option<Self> {
        error.get_ref()?.downcast_ref().copied()
    }
}

/// Decrypts an object that is in memory and must be encrypted.
pub fn decrypt(key: &Key, object: &[u8]) -> Result<Vec<u8>, Undecryptable> {
    age::decrypt(&*key.0, object).map_err(|error| match error {
        DecryptError::NoMatchingKeys => Undecryptable::OtherKey,
        _ => Undecryptable::Damaged,
    })
}

/// Returns the content of an object, which is decrypted if it is encrypted. Nothing is read before the first call.
pub fn reader(keys: Vec<Key>, object: impl Read + Send + 'static) -> impl Read + Send + 'static {
    Content { unopened: Some((keys, Box::new(object))), opened: None }
}

/// Like [`reader`], for an object that arrives in chunks.
pub fn chunks(
    keys: Vec<Key>,
    object: impl Stream<Item = io::Result<Bytes>> + Send + Unpin + 'static,
) -> BoxStream<'static, io::Result<Bytes>> {
    let content = reader(keys, SyncIoBridge::new(StreamReader::new(object)));
    let chunks = stream::try_unfold(content, |mut content| async move {
        spawn_blocking(move || {
            let mut chunk = Vec::with_capacity(STEP_BYTES);
            Read::take(&mut content, STEP_BYTES as u64).read_to_end(&mut chunk)?;
            Ok::<_, io::Error>((!chunk.is_empty()).then(|| (Bytes::from(chunk), content)))
        })
        .await?
    });
    chunks.fuse().boxed()
}

/// An empty chunk ends the object.
fn write_or_finish(mut writer: StreamWriter<Output>, chunk: &[u8]) -> io::Result<Option<StreamWriter<Output>>> {
    if chunk.is_empty() {
        return writer.finish().map(|_| None);
    }
    writer.write_all(chunk)?;
    Ok(Some(writer))
}

/// What a writer has encrypted so far. The writer gives no access to the buffer that it owns.
#[derive(Clone, Default)]
struct Output(Arc<Mutex<Vec<u8>>>);

impl Output {
    fn take(&self) -> Bytes {
        std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner)).into()
    }
}

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

type Source = Box<dyn Read + Send>;

/// Both fields are `None` after the header could not be read.
struct Content {
    unopened: Option<(Vec<Key>, Source)>,
    opened: Option<Source>,
}

impl Read for Content {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if let Some((keys, object)) = self.unopened.take() {
            self.opened = Some(open(&keys, object).map_err(mark_damage)?);
        }
        let opened = self.opened.as_mut().ok_or_else(|| io::Error::other("the object could not be opened"))?;
        opened.read(buffer).map_err(mark_damage)
    }
}

fn open(keys: &[Key], mut object: Source) -> io::Result<Source> {
    let mut start = Vec::new();
    Read::take(&mut object, FIRST_LINE.len() as u64).read_to_end(&mut start)?;
    let is_encrypted = start == FIRST_LINE;
    let object = Read::chain(Cursor::new(start), object);
    if !is_encrypted {
        return Ok(Box::new(object));
    }
    let identities = keys.iter().map(|key| &*key.0 as _);
    match Decryptor::new_buffered(BufReader::new(object)).and_then(|header| header.decrypt(identities)) {
        Ok(content) => Ok(Box::new(content)),
        Err(DecryptError::Io(error)) => Err(error),
        Err(DecryptError::NoMatchingKeys) => Err(io::Error::other(Undecryptable::OtherKey)),
        Err(_) => Err(io::Error::other(Undecryptable::Damaged)),
    }
}

/// The age library reports damage with these kinds, which neither a file nor a download uses.
fn mark_damage(error: io::Error) -> io::Error {
    match error.kind() {
        ErrorKind::InvalidData | ErrorKind::UnexpectedEof => io::Error::other(Undecryptable::Damaged),
        _ => error,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::TryStreamExt as _;

    fn read(key: &Key, object: impl Read + Send + 'static) -> Result<Vec<u8>, Option<Undecryptable>> {
        let mut content = Vec::new();
        let result = reader(vec![Key::generate(), key.clone()], object).read_to_end(&mut content);
        result.map(|_| content).map_err(|error| Undecryptable::of(&error))
    }

    #[tokio::test]
    async fn a_stream_has_the_announced_size_and_its_content() {
        let key = Key::generate();
        for size in [0, 1, 65_535, 65_536, 65_537, STEP_BYTES, STEP_BYTES + 1] {
            let content: Vec<u8> = (0..size).map(|index| (index % 251) as u8).collect();
            let (mut encrypted, announced) = key.recipient().encrypt_stream(&content[..], size as u64).unwrap();
            let mut object = Vec::new();
            encrypted.read_to_end(&mut object).await.unwrap();
            assert_eq!(object.len() as u64, announced, "{size}");
            let parts: Vec<_> = object.chunks(7_000).map(|part| Ok(Bytes::copy_from_slice(part))).collect();
            let read = chunks(vec![key.clone()], stream::iter(parts)).map_ok(Vec::from).try_concat().await.unwrap();
            assert!(read == content, "{size}");
        }
    }

    #[test]
    fn an_unencrypted_object_is_read_as_it_is() {
        for object in [&b""[..], b"age", b"(\xb5/\xfd and more than the length of the first line"] {
            assert_eq!(read(&Key::generate(), object).as_deref(), Ok(object));
        }
    }

    #[test]
    fn tells_damage_from_another_key_and_from_a_failed_download() {
        struct Failing;
        impl Read for Failing {
            fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
                Err(io::Error::other("connection reset"))
            }
        }
        let key = Key::generate();
        let object = key.recipient().encrypt(&vec![7; 70_000]).unwrap();
        assert_eq!(read(&Key::generate(), Cursor::new(object.clone())), Err(Some(Undecryptable::OtherKey)));
        let last_chunk = 70_000 - 65_536 + 16;
        for length in [30, 1_000, object.len() - last_chunk, object.len() - 1] {
            let start = || Cursor::new(object[..length].to_vec());
            assert_eq!(read(&key, start()), Err(Some(Undecryptable::Damaged)), "{length}");
            assert_eq!(read(&key, Read::chain(start(), Failing)), Err(None), "{length}");
        }
        let mut changed = object;
        changed[1_000] ^= 1;
        assert_eq!(read(&key, Cursor::new(changed)), Err(Some(Undecryptable::Damaged)));
    }
}
