//! Reads request bodies within a memory budget shared by all connections.
//!
//! Bodies can come from unauthenticated clients, so their total size is bounded. The first 64 KiB of each, enough for
//! nearly all requests, comes from a reserved part of the budget. A flood of large bodies therefore cannot block
//! ordinary app changes. The budget is released when the request completes.

use crate::transport::error::Error;
use axum::body::Body;
use bytes::{Bytes, BytesMut};
use http::{HeaderMap, header};
use http_body_util::BodyExt;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Bytes of each body that come from the reserved part.
pub(crate) const SHORT_BYTES_MAX: usize = 64 * 1024;
/// The reserved part is the budget divided by this.
const SHORT_SHARE: usize = 4;
/// The initial allocation, which fits nearly all bodies.
const INITIAL_BYTES: usize = 4 * 1024;

/// The body memory budget. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct BodyBudget {
    short: Arc<Semaphore>,
    long: Arc<Semaphore>,
    timeout: Duration,
}

/// A complete body and its share of the budget.
#[derive(Debug, Default)]
pub(crate) struct BufferedBody {
    bytes: BytesMut,
    permits: Vec<OwnedSemaphorePermit>,
    n_reserved: usize,
}

impl BodyBudget {
    /// Creates a budget of `bytes_max` in total, with a read timeout per body.
    pub(crate) fn new(bytes_max: usize, timeout: Duration) -> Self {
        let short = bytes_max / SHORT_SHARE;
        Self { short: Arc::new(Semaphore::new(short)), long: Arc::new(Semaphore::new(bytes_max - short)), timeout }
    }

    /// Reads a body of at most `bytes_max`.
    ///
    /// # Errors
    /// Fails if the body is too large or too slow, or the budget is exhausted.
    pub(crate) async fn read(&self, headers: &HeaderMap, body: Body, bytes_max: usize) -> Result<BufferedBody, Error> {
        let declared = headers.get(header::CONTENT_LENGTH).and_then(|it| it.to_str().ok()?.parse::<usize>().ok());
        if declared.is_some_and(|it| it > bytes_max) {
            return Err(Error::TooLarge { bytes_max });
        }
        // Reject early if the declared length cannot fit.
        if declared.is_some_and(|it| it.saturating_sub(SHORT_BYTES_MAX) > self.long.available_permits()) {
            return Err(Error::Busy { what: "bodies" });
        }
        let most = declared.unwrap_or(bytes_max);
        match tokio::time::timeout(self.timeout, self.collect(body, most, bytes_max)).await {
            Ok(held) => held,
            Err(_) => Err(Error::Timeout),
        }
    }

    async fn collect(&self, mut body: Body, most: usize, bytes_max: usize) -> Result<BufferedBody, Error> {
        let mut held = BufferedBody::default();
        while let Some(frame) = body.frame().await {
            let frame = frame.map_err(|error| Error::Bad(format!("the body could not be read: {error}")))?;
            let Ok(data) = frame.into_data() else { continue };
            let needed = held.bytes.len() + data.len();
            if needed > bytes_max {
                return Err(Error::TooLarge { bytes_max });
            }
            self.reserve(&mut held, needed, most)?;
            // Copy, because a tiny frame could keep a large buffer alive.
            held.bytes.extend_from_slice(&data);
        }
        Ok(held)
    }

    /// Reserves at least `needed` bytes, doubling the reservation up to `most`.
    fn reserve(&self, held: &mut BufferedBody, needed: usize, most: usize) -> Result<(), Error> {
        if needed <= held.n_reserved {
            return Ok(());
        }
        let wanted = needed.max(held.n_reserved * 2).max(INITIAL_BYTES).min(most.max(needed));
        let busy = |_| Error::Busy { what: "bodies" };
        let of_short = wanted.min(SHORT_BYTES_MAX) - held.n_reserved.min(SHORT_BYTES_MAX);
        let of_long = wanted - held.n_reserved - of_short;
        for (budget, bytes) in [(&self.short, of_short), (&self.long, of_long)] {
            if bytes > 0 {
                // The cast is safe because bodies are at most a few MiB.
                held.permits.push(Arc::clone(budget).try_acquire_many_owned(bytes as u32).map_err(busy)?);
            }
        }
        held.bytes.reserve(wanted - held.bytes.len());
        held.n_reserved = wanted;
        Ok(())
    }
}

impl BufferedBody {
    /// Returns the body and the permits that hold its budget.
    pub(crate) fn into_parts(self) -> (Bytes, Vec<OwnedSemaphorePermit>) {
        (self.bytes.freeze(), self.permits)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::stream;
    use std::convert::Infallible;

    const MIB: usize = 1 << 20;

    fn body(bytes: usize) -> Body {
        let chunks = (0..bytes / 1024).map(|_| Ok::<_, Infallible>(Bytes::from_static(&[b'x'; 1024])));
        Body::from_stream(stream::iter(chunks.collect::<Vec<_>>()))
    }

    /// Returns the available bytes in the reserved and the general part.
    fn left(bodies: &BodyBudget) -> (usize, usize) {
        (bodies.short.available_permits(), bodies.long.available_permits())
    }

    async fn read(bodies: &BodyBudget, bytes: usize) -> Result<BufferedBody, u16> {
        bodies.read(&HeaderMap::new(), body(bytes), 4 * MIB).await.map_err(|it| it.status_and_body().0.as_u16())
    }

    #[tokio::test]
    async fn large_bodies_do_not_starve_small_ones() {
        let bodies = BodyBudget::new(16 * MIB, Duration::from_secs(10));
        let full = left(&bodies);
        let mut held = Vec::new();
        let refused = loop {
            match read(&bodies, 4 * MIB).await {
                Ok(it) => held.push(it),
                Err(status) => break status,
            }
        };
        assert_eq!((held.len(), refused), (3, 503));
        let drawn: usize = held.iter().map(|it| it.n_reserved).sum();
        let kept: usize = held.iter().map(|it| it.bytes.capacity()).sum();
        assert!(drawn <= 16 * MIB && kept <= drawn + MIB, "{kept} bytes are allocated, {drawn} are reserved");
        assert_eq!(read(&bodies, SHORT_BYTES_MAX).await.unwrap().into_parts().0.len(), SHORT_BYTES_MAX);
        drop(held);
        assert_eq!(left(&bodies), full);
        assert!(read(&bodies, 4 * MIB).await.is_ok());
    }

    #[tokio::test]
    async fn rejects_oversized_declared_body_early() {
        let bodies = BodyBudget::new(4 * MIB, Duration::from_secs(10));
        let mut headers = HeaderMap::new();
        headers.insert(header::CONTENT_LENGTH, (4 * MIB).into());
        let never = Body::from_stream(stream::pending::<Result<Bytes, Infallible>>());
        let refused = bodies.read(&headers, never, 4 * MIB).await.unwrap_err();
        assert_eq!(refused.status_and_body().0, 503);
    }

    #[tokio::test]
    async fn declared_but_unsent_body_reserves_nothing() {
        let bodies = BodyBudget::new(16 * MIB, Duration::from_millis(20));
        let full = left(&bodies);
        let mut headers = HeaderMap::new();
        headers.insert(header::CONTENT_LENGTH, (4 * MIB).into());
        let never = Body::from_stream(stream::pending::<Result<Bytes, Infallible>>());
        let reading = bodies.read(&headers, never, 4 * MIB);
        tokio::pin!(reading);
        assert!(futures::poll!(&mut reading).is_pending(), "the read is pending");
        assert_eq!(left(&bodies), full);
        assert_eq!(reading.await.unwrap_err().status_and_body().0, 408);
    }

    #[tokio::test]
    async fn small_body_reserves_initial_allocation() {
        let bodies = BodyBudget::new(16 * MIB, Duration::from_secs(10));
        let (short, _) = left(&bodies);
        let held = read(&bodies, 1024).await.unwrap();
        assert_eq!(short - left(&bodies).0, INITIAL_BYTES);
        assert_eq!(held.into_parts().0.len(), 1024);
        assert!(read(&bodies, 5 * MIB).await.is_err_and(|it| it == 413));
        assert_eq!(left(&bodies).0, short);
    }
}
