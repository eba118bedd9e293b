//! Streams large JSON responses in chunks, serialized on blocking threads as the client reads.

use crate::transport::error::json_text;
use crate::transport::panics::contain;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::stream::{self, StreamExt};
use http::{HeaderValue, StatusCode, header};
use std::io;

/// Target chunk size.
const CHUNK_BYTES: usize = 64 * 1024;

/// The remaining items and their serializer.
struct ChunkWriter<I, P> {
    items: I,
    write: P,
}

/// A chunk, and the writer for the rest.
type Chunk<I, P> = (Vec<u8>, Option<ChunkWriter<I, P>>);

impl<T, I, P> ChunkWriter<I, P>
where
    I: Iterator<Item = T> + Send + 'static,
    P: FnMut(T, &mut Vec<u8>) -> Result<(), serde_json::Error> + Send + 'static,
{
    /// Serializes the next chunk on a blocking thread.
    async fn next(self) -> io::Result<Chunk<I, P>> {
        let printed = tokio::task::spawn_blocking(move || contain(move || self.fill())).await;
        Ok(printed.map_err(io::Error::other)?.map_err(io::Error::other)??)
    }

    fn fill(mut self) -> Result<Chunk<I, P>, serde_json::Error> {
        let mut text = Vec::with_capacity(CHUNK_BYTES);
        while text.len() < CHUNK_BYTES {
            let Some(item) = self.items.next() else { return Ok((text, None)) };
            (self.write)(item, &mut text)?;
        }
        Ok((text, Some(self)))
    }
}

/// Streams the items as one JSON document. A response that fits in one chunk is sent whole.
pub(crate) async fn stream_json<T>(
    items: impl Iterator<Item = T> + Send + 'static,
    write: impl FnMut(T, &mut Vec<u8>) -> Result<(), serde_json::Error> + Send + 'static,
) -> Response {
    let (first, rest) = match (ChunkWriter { items, write }).next().await {
        Ok((whole, None)) => return json_text(StatusCode::OK, whole),
        Ok((first, Some(rest))) => (first, rest),
        Err(error) => {
            // Unreachable in practice, because wire types always serialize.
            tracing::error!(%error, "cannot serialize response");
            return StatusCode::INTERNAL_SERVER_ERROR.into_response();
        }
    };
    let rest = stream::unfold(Some(rest), |rest| async move {
        Some(match rest?.next().await {
            Ok((chunk, rest)) => (Ok(Bytes::from(chunk)), rest),
            Err(error) => (Err(error), None),
        })
    });
    let first = stream::iter([Ok(Bytes::from(first))]);
    let mut response = Response::new(Body::from_stream(first.chain(rest)));
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}
