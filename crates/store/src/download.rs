//! Downloads of any duration.
//!
//! The S3 client limits the time of a whole request, including its body, and stops retrying after a few minutes. A
//! download therefore continues with a new request from where the last one ended, for as long as it makes progress.

use bytes::Bytes;
use futures::stream::{self, BoxStream};
use futures::{Stream, StreamExt as _};
use object_store::path::Path;
use object_store::{GetOptions, GetRange, ObjectStore};
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// The number of consecutive requests without progress after which a download fails.
const FAILURES_MAX: u32 = 6;

/// The delay after the first request without progress. It doubles after each further one.
const FIRST_DELAY: Duration = Duration::from_secs(1);

type Body = BoxStream<'static, object_store::Result<Bytes>>;

struct Download {
    objects: Arc<dyn ObjectStore>,
    path: Path,
    body: Option<Body>,
    offset: u64,
    size: u64,
}

/// Returns the `size` bytes of an object, starting with the body of a request that is already open.
pub fn resuming(
    objects: Arc<dyn ObjectStore>,
    path: Path,
    size: u64,
    body: Body,
) -> impl Stream<Item = io::Result<Bytes>> + Send + Unpin + 'static {
    let download = Download { objects, path, body: Some(body), offset: 0, size };
    stream::try_unfold(download, |mut it| async move { Ok(it.next().await?.map(|bytes| (bytes, it))) }).fuse().boxed()
}

impl Download {
    async fn next(&mut self) -> io::Result<Option<Bytes>> {
        let mut failures = 0;
        while self.offset < self.size {
            let is_new_request = self.body.is_none();
            let error = match self.read().await {
                Ok(bytes) => {
                    self.offset += bytes.len() as u64;
                    return Ok(Some(bytes));
                }
                Err(error) => error,
            };
            if is_new_request {
                failures += 1;
                if failures == FAILURES_MAX || error.kind() == io::ErrorKind::NotFound {
                    let (offset, size, cause) = (self.offset, self.size, crate::describe(&error));
                    return Err(io::Error::other(format!("download failed after {offset} of {size} bytes: {cause}")));
                }
                tokio::time::sleep(FIRST_DELAY * 2_u32.pow(failures - 1)).await;
            }
        }
        Ok(None)
    }

    /// Reads the next chunk, with a new request if necessary. A request that fails is closed.
    async fn read(&mut self) -> io::Result<Bytes> {
        let mut body = if let Some(body) = self.body.take() {
            body
        } else {
            let options = GetOptions { range: Some(GetRange::Offset(self.offset)), ..GetOptions::default() };
            self.objects.get_opts(&self.path, options).await?.into_stream()
        };
        let bytes = body.next().await.ok_or(io::ErrorKind::UnexpectedEof)??;
        self.body = Some(body);
        Ok(bytes)
    }
}
