//! Frame reader that enforces a size limit, a deadline and a shared memory budget.

use super::Error;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, BufReader};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout_at};

/// Frames up to this size bypass the [`Budget`], so heartbeats and acknowledgements get through when it is exhausted.
pub const SMALL_FRAME_BYTES: usize = 64 << 10;

/// Base timeout for a frame, from when its length is read.
const FRAME_TIMEOUT: Duration = Duration::from_secs(10);

/// The timeout is extended by the frame's transfer time at this rate. Slower connections are unusable.
const BYTES_PER_SECOND_MIN: u64 = 256 << 10;

/// Read buffer size.
const READ_BYTES: usize = 8 << 10;

/// Limits the total size of the frames being read across connections. Clones share the budget.
///
/// A frame reserves its length before its payload is read and releases it once decoded. A connection that waits past
/// the frame deadline is closed. This bounds the memory that unauthenticated clients can hold with partial frames.
#[derive(Clone, Debug)]
pub struct Budget {
    free: Arc<Semaphore>,
}

impl Budget {
    /// Creates a budget. It must be at least the largest allowed frame, or such a frame can never be read.
    pub fn new(bytes: usize) -> Self {
        Self { free: Arc::new(Semaphore::new(bytes)) }
    }

    /// Returns the number of unreserved bytes.
    pub fn free_bytes(&self) -> usize {
        self.free.available_permits()
    }
}

/// A frame payload. Holds its share of the budget until dropped.
#[derive(Debug)]
pub struct Frame {
    /// The output of [`encode`](super::encode).
    pub bytes: Bytes,
    _permit: Option<OwnedSemaphorePermit>,
}

/// Reads the frames of one connection. [`Reader::next`] is cancel safe.
#[derive(Debug)]
pub(super) struct Reader<R> {
    stream: BufReader<R>,
    pub(super) max_frame_bytes: usize,
    timeout: Duration,
    budget: Option<Budget>,
    head: BytesMut,
    partial: Option<PartialFrame>,
}

/// A frame whose length has been read.
#[derive(Debug)]
struct PartialFrame {
    length: usize,
    deadline: Instant,
    permit: Option<OwnedSemaphorePermit>,
    bytes: BytesMut,
}

impl<R: AsyncRead + Unpin> Reader<R> {
    pub(super) fn new(stream: R, max_frame_bytes: usize, budget: Option<Budget>) -> Self {
        let stream = BufReader::with_capacity(READ_BYTES, stream);
        Self {
            stream,
            max_frame_bytes,
            timeout: FRAME_TIMEOUT,
            budget,
            head: BytesMut::with_capacity(4),
            partial: None,
        }
    }

    pub(super) async fn next(&mut self) -> Result<Frame, Error> {
        let partial = match &mut self.partial {
            Some(it) => it,
            none => {
                while self.head.len() < 4 {
                    let missing = 4 - self.head.len();
                    if self.stream.read_buf(&mut (&mut self.head).limit(missing)).await? == 0 {
                        return Err(if self.head.is_empty() { Error::Closed } else { truncated_frame() });
                    }
                }
                let length = self.head.get_u32() as usize;
                if length > self.max_frame_bytes {
                    return Err(Error::TooLong { bytes: length, max: self.max_frame_bytes });
                }
                let timeout = self.timeout + Duration::from_secs(length as u64 / BYTES_PER_SECOND_MIN);
                let deadline = Instant::now() + timeout;
                none.insert(PartialFrame { length, deadline, permit: None, bytes: BytesMut::new() })
            }
        };
        let deadline = partial.deadline;
        let filled = partial.fill(&mut self.stream, self.budget.as_ref());
        timeout_at(deadline, filled).await.map_err(|_| Error::TooSlow)??;
        let PartialFrame { permit, bytes, .. } = self.partial.take().ok_or(Error::Closed)?;
        Ok(Frame { bytes: bytes.freeze(), _permit: permit })
    }
}

impl PartialFrame {
    async fn fill<R: AsyncRead + Unpin>(&mut self, from: &mut R, budget: Option<&Budget>) -> Result<(), Error> {
        if let Some(budget) = budget.filter(|_| self.length > SMALL_FRAME_BYTES)
            && self.permit.is_none()
        {
            let place = Arc::clone(&budget.free).acquire_many_owned(self.length as u32).await;
            self.permit = Some(place.expect("a budget is never closed"));
        }
        while self.bytes.len() < self.length {
            let missing = self.length - self.bytes.len();
            if self.bytes.len() == self.bytes.capacity() {
                // Allocate as data arrives instead of trusting the declared length.
                self.bytes.reserve(missing.min(self.bytes.len().max(READ_BYTES)));
            }
            if from.read_buf(&mut (&mut self.bytes).limit(missing)).await? == 0 {
                return Err(truncated_frame());
            }
        }
        Ok(())
    }
}

fn truncated_frame() -> Error {
    Error::Io(std::io::Error::new(std::io::ErrorKind::UnexpectedEof, "truncated frame"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncWriteExt, DuplexStream, duplex};

    /// Just too short to extend the timeout.
    const LONG: usize = (256 << 10) - 1;

    fn head(length: usize) -> [u8; 4] {
        (length as u32).to_be_bytes()
    }

    fn reader(budget: &Budget) -> (DuplexStream, Reader<DuplexStream>) {
        let (left, right) = duplex(2 * LONG);
        (left, Reader::new(right, LONG, Some(budget.clone())))
    }

    /// Polls once and cancels, like a losing `select!` branch.
    async fn cancelled(reader: &mut Reader<DuplexStream>) {
        tokio::select! {
            biased;
            frame = reader.next() => panic!("incomplete frame was returned: {frame:?}"),
            () = tokio::task::yield_now() => {}
        }
    }

    #[tokio::test]
    async fn partial_reads_are_cancel_safe() {
        let budget = Budget::new(LONG);
        let (mut left, mut right) = reader(&budget);
        let content: Vec<u8> = (0..LONG).map(|it| it as u8).collect();
        let bytes = [&head(LONG)[..], &content, &head(1), b"x"].concat();
        for piece in bytes[..bytes.len() - 6].chunks(LONG / 3 - 1) {
            left.write_all(piece).await.unwrap();
            cancelled(&mut right).await;
        }
        assert_eq!(budget.free_bytes(), 0);
        left.write_all(&bytes[bytes.len() - 6..]).await.unwrap();
        assert_eq!(right.next().await.unwrap().bytes, content);
        assert_eq!(budget.free_bytes(), LONG);
        assert_eq!(&right.next().await.unwrap().bytes[..], b"x");
        drop(left);
        assert!(matches!(right.next().await, Err(Error::Closed)));
    }

    #[tokio::test]
    async fn allocates_as_data_arrives() {
        let (mut left, mut right) = reader(&Budget::new(LONG));
        left.write_all(&head(LONG)).await.unwrap();
        left.write_all(&[7; 100]).await.unwrap();
        cancelled(&mut right).await;
        assert!(right.partial.as_ref().unwrap().bytes.capacity() <= READ_BYTES);
    }

    #[tokio::test]
    async fn partial_frames_stay_within_budget_and_time_out() {
        let budget = Budget::new(2 * LONG);
        let mut connections: Vec<_> = (0..20).map(|_| reader(&budget)).collect();
        for (left, right) in &mut connections {
            right.timeout = Duration::ZERO;
            left.write_all(&head(LONG)).await.unwrap();
            left.write_all(&vec![7; LONG - 1]).await.unwrap();
        }
        for (_, right) in &mut connections {
            assert!(matches!(right.next().await, Err(Error::TooSlow)));
        }
        let held = connections.iter().filter_map(|it| it.1.partial.as_ref()).map(|it| it.bytes.len()).sum::<usize>();
        assert_eq!((held, budget.free_bytes()), (2 * (LONG - 1), 0));
        // Small frames bypass the budget.
        let (mut left, mut right) = reader(&budget);
        left.write_all(&[&head(5)[..], b"alive"].concat()).await.unwrap();
        assert_eq!(&right.next().await.unwrap().bytes[..], b"alive");
        drop(connections);
        assert_eq!(budget.free_bytes(), 2 * LONG);
    }

    #[tokio::test]
    async fn rejects_oversized_frame_before_reading_it() {
        let (mut left, mut right) = reader(&Budget::new(LONG));
        left.write_all(&head(LONG + 1)).await.unwrap();
        let refused = right.next().await.unwrap_err();
        assert!(matches!(refused, Error::TooLong { bytes, max: LONG } if bytes == LONG + 1), "{refused}");
    }
}
