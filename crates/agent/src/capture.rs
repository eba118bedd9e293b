//! Byte-exact copies of the output of job containers, for `ekiden run`.
//!
//! Docker's log files cannot serve this purpose: they rotate and replace bytes that are not UTF-8. A capture is an unnamed
//! file, so it disappears with the agent process. It holds frames: one byte for the stream, the payload length as two
//! bytes, and the payload.

use model::{AppId, InstanceId, Stream, Version};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The size limit of one capture. It also never takes more than half of the free disk space.
const MAX_BYTES: u64 = 4 << 30;
/// How long a capture is kept if no client has started to read it, or after a client has read all of it.
const KEEP_UNUSED: Duration = Duration::from_mins(2);
/// How long a capture is kept for a client that has paused reading.
const KEEP_FOR_READER: Duration = Duration::from_hours(1);

const HEADER_BYTES: usize = 3;
/// How much one read takes from the file. It must hold the largest frame.
const READ_BYTES: u64 = 128 << 10;

/// The captures of a node. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Captures(Arc<Mutex<BTreeMap<InstanceId, Arc<Capture>>>>);

/// The output of one container.
#[derive(Debug)]
pub(crate) struct Capture {
    pub(crate) app: AppId,
    pub(crate) instance: InstanceId,
    /// The app version that the instance was launched for.
    pub(crate) version: Version,
    file: File,
    limit: u64,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    len: u64,
    end: Option<Result<(), OutputError>>,
    expires_at: Instant,
}

/// The result of one read.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Read {
    /// Runs of bytes from one stream, each with the offset that follows it.
    pub(crate) chunks: Vec<(Stream, Vec<u8>, u64)>,
    /// Set when nothing follows. An error explains why the capture is incomplete.
    pub(crate) end: Option<Result<(), OutputError>>,
}

/// Why a process's output is incomplete. Every reader of a capture gets a copy.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum OutputError {
    #[error("the output exceeds the limit of {limit_mib} MiB")]
    TooLarge { limit_mib: u64 },
    #[error("cannot store the output: {cause}")]
    Write { cause: String },
    #[error("cannot read the stored output: {cause}")]
    Read { cause: String },
    #[error("the read position is invalid")]
    InvalidPosition,
    #[error("lost the connection to the Docker daemon: {cause}")]
    DockerLost { cause: String },
    #[error("the Docker daemon closed the output while the container was running")]
    ClosedEarly,
    #[error("the node read the output too slowly, and Docker may have discarded its end")]
    ReadTooSlowly,
    #[error("the client disconnected")]
    ClientDisconnected,
}

impl Captures {
    pub(crate) fn insert(&self, capture: Arc<Capture>) {
        self.lock().insert(capture.instance, capture);
    }

    pub(crate) fn remove(&self, instance: InstanceId) {
        self.lock().remove(&instance);
    }

    pub(crate) fn get(&self, instance: InstanceId) -> Option<Arc<Capture>> {
        self.lock().get(&instance).cloned()
    }

    /// All captures, oldest first.
    pub(crate) fn all(&self) -> Vec<Arc<Capture>> {
        self.lock().values().cloned().collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<InstanceId, Arc<Capture>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Capture {
    /// Creates an empty capture on the file system of `dir`.
    pub(crate) fn create(dir: &Path, app: AppId, instance: InstanceId, version: Version) -> io::Result<Self> {
        fs::create_dir_all(dir)?;
        let path = dir.join(format!("{instance}.output"));
        let file = File::options().mode(0o600).read(true).write(true).create(true).truncate(true).open(&path)?;
        fs::remove_file(&path)?;
        let disk = rustix::fs::fstatvfs(&file)?;
        let limit = MAX_BYTES.min(disk.f_bavail.saturating_mul(disk.f_frsize) / 2);
        let state = Mutex::new(State { len: 0, end: None, expires_at: Instant::now() + KEEP_UNUSED });
        Ok(Self { app, instance, version, file, limit, state })
    }

    /// Appends output. There is only one writer.
    pub(crate) fn append(&self, output: &[(Stream, impl AsRef<[u8]>)]) -> Result<(), OutputError> {
        let mut frames = Vec::new();
        for (stream, bytes) in output {
            for payload in bytes.as_ref().chunks(u16::MAX.into()) {
                frames.push(u8::from(*stream == Stream::Stderr));
                frames.extend_from_slice(&(payload.len() as u16).to_be_bytes());
                frames.extend_from_slice(payload);
            }
        }
        let start = self.lock().len;
        let len = start + frames.len() as u64;
        if len > self.limit {
            return Err(OutputError::TooLarge { limit_mib: self.limit >> 20 });
        }
        self.file.write_all_at(&frames, start).map_err(|error| OutputError::Write { cause: error.to_string() })?;
        self.lock().len = len;
        Ok(())
    }

    /// Records that nothing more will be appended.
    pub(crate) fn finish(&self, end: Result<(), OutputError>) {
        self.lock().end = Some(end);
    }

    /// Reads the frames that start at `offset`, up to [`READ_BYTES`].
    pub(crate) fn read(&self, offset: u64) -> Read {
        let (len, end) = {
            let mut state = self.lock();
            let is_done = offset >= state.len && state.end.is_some();
            state.expires_at = Instant::now() + if is_done { KEEP_UNUSED } else { KEEP_FOR_READER };
            (state.len, state.end.clone())
        };
        if offset >= len {
            return Read { chunks: Vec::new(), end };
        }
        let mut block = vec![0; READ_BYTES.min(len - offset) as usize];
        let chunks = match self.file.read_exact_at(&mut block, offset) {
            Ok(()) => decode(&block, offset),
            Err(error) => {
                return Read { chunks: Vec::new(), end: Some(Err(OutputError::Read { cause: error.to_string() })) };
            }
        };
        let end = chunks.is_empty().then_some(Err(OutputError::InvalidPosition));
        Read { chunks, end }
    }

    /// Completes when no client needs the capture any longer.
    pub(crate) async fn expired(&self) {
        loop {
            let left = self.lock().expires_at.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return;
            }
            // A read can also move the expiry closer.
            sleep(left.min(KEEP_UNUSED)).await;
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Decodes the whole frames of a block that was read at `offset`, and joins neighbours of the same stream.
fn decode(mut block: &[u8], mut offset: u64) -> Vec<(Stream, Vec<u8>, u64)> {
    let mut chunks: Vec<(Stream, Vec<u8>, u64)> = Vec::new();
    while let Some((&[tag, high, low], rest)) = block.split_first_chunk::<HEADER_BYTES>()
        && let Some((payload, rest)) = rest.split_at_checked(u16::from_be_bytes([high, low]).into())
    {
        let stream = if tag == 0 { Stream::Stdout } else { Stream::Stderr };
        offset += (HEADER_BYTES + payload.len()) as u64;
        match chunks.last_mut() {
            Some((last, bytes, next)) if *last == stream => {
                bytes.extend_from_slice(payload);
                *next = offset;
            }
            _ => chunks.push((stream, payload.to_vec(), offset)),
        }
        block = rest;
    }
    chunks
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use model::{ClusterId, Timestamp};

    /// An empty capture of instance `n` of `/job`, launched for version 1000.
    pub(crate) fn capture(n: u64) -> Capture {
        let dir = tempfile::tempdir().unwrap();
        let instance = InstanceId::derive(ClusterId(1), n, 0);
        let capture = Capture::create(dir.path(), AppId::parse("/job").unwrap(), instance, Timestamp(1000)).unwrap();
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0, "the file has no name");
        capture
    }

    #[test]
    fn returns_any_bytes_unchanged_and_in_order() {
        let mut random = fastrand::Rng::with_seed(29);
        let capture = capture(1);
        let (mut written, mut read, mut offset) = (Vec::new(), Vec::new(), 0);
        for _ in 0..40 {
            let stream = if random.bool() { Stream::Stdout } else { Stream::Stderr };
            let mut bytes = vec![0; [0, 1, 100, 16_384, 65_535, 65_536, 150_000][random.usize(..7)]];
            random.fill(&mut bytes);
            capture.append(&[(stream, &bytes)]).unwrap();
            written.extend(bytes.into_iter().map(|it| (stream, it)));
        }
        capture.finish(Ok(()));
        let end = loop {
            let Read { chunks, end } = capture.read(offset);
            for (stream, bytes, next) in chunks {
                read.extend(bytes.into_iter().map(|it| (stream, it)));
                offset = next;
            }
            if let Some(end) = end {
                break end;
            }
        };
        assert_eq!(end, Ok(()));
        assert!(read == written, "{} of {} bytes", read.len(), written.len());
    }

    #[test]
    fn rejects_output_beyond_the_limit() {
        let capture = Capture { limit: 1 << 20, ..capture(1) };
        let half = [(Stream::Stdout, vec![0; 600_000])];
        assert_eq!(capture.append(&half), Ok(()));
        assert_eq!(capture.append(&half).unwrap_err().to_string(), "the output exceeds the limit of 1 MiB");
    }

    #[test]
    fn reports_an_offset_inside_a_frame() {
        let capture = capture(1);
        capture.append(&[(Stream::Stdout, b"abcdef")]).unwrap();
        assert!(matches!(capture.read(4).end, Some(Err(_))));
    }

    #[tokio::test(start_paused = true)]
    async fn is_kept_longer_for_a_paused_reader() {
        for (is_read, kept) in [(false, KEEP_UNUSED), (true, KEEP_FOR_READER)] {
            let (began, capture) = (Instant::now(), capture(1));
            if is_read {
                capture.read(0);
            }
            capture.expired().await;
            assert_eq!(began.elapsed().as_secs(), kept.as_secs());
        }
    }
}
