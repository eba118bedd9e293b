//! Uploads an image to the cluster. [`UploadRequest`] describes the protocol.

use crate::client::remote::{Request, Socket};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::table::Tone;
use crate::text;
use futures::{Sink, SinkExt as _, Stream, StreamExt as _};
use image_build::SavedImage;
use std::collections::BTreeSet;
use std::io::{self, BufWriter, Write};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::{self, Message};
use wire::v3::{UploadReply, UploadRequest};

/// The size of a message. A slow connection must send one within the server's timeout of a minute.
pub(super) const CHUNK_BYTES: usize = 256 << 10;

/// The number of compressed chunks that may wait for the network.
const CHUNKS_WAITING: usize = 8;

/// How long the server may take to send or to accept a message. It reads nothing while a node verifies a layer.
const SERVER_TIMEOUT: Duration = Duration::from_mins(10);

/// The same while the client only waits. The server then sends a ping every few seconds.
pub(super) const REPLY_TIMEOUT: Duration = Duration::from_mins(2);

const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// Uploads the blobs that the cluster lacks, and returns the image's name. `variants` has an image for each architecture.
pub(super) async fn upload(session: &mut Session<'_>, app: &str, variants: &Arc<[SavedImage]>) -> Result<String> {
    let socket: Socket = session.socket(&Request::get("/v3/images/upload").with("app", app)).await?;
    let (mut sender, mut receiver) = socket.split();
    let failed = |reason: String| Error::new(Kind::Temporary, format!("cannot upload the image of {app}: {reason}"));
    let request = UploadRequest { configs: variants.iter().map(|variant| variant.config.clone()).collect() };
    send(&mut sender, Message::text(serde_json::json!(request).to_string())).await.map_err(failed)?;
    let UploadReply::Missing(missing) = next_reply(&mut receiver, REPLY_TIMEOUT).await.map_err(failed)? else {
        return Err(failed(UNEXPECTED.to_owned()));
    };
    let blobs = locate(app, variants, &missing)?;
    let layers: BTreeSet<&String> = variants.iter().flat_map(SavedImage::layer_digests).collect();
    let n_missing = missing.iter().filter(|digest| layers.contains(digest)).count();
    let mut sent_bytes = 0;
    let early_reply = tokio::select! {
        biased;
        // The server's reply explains a failure better than the closed connection does.
        reply = next_reply(&mut receiver, Duration::MAX) => Some(reply),
        sent = send_blobs(session, &mut sender, variants, &blobs, &mut sent_bytes) => sent.err().map(Err),
    };
    let reply = match early_reply {
        Some(reply) => reply,
        None => next_reply(&mut receiver, REPLY_TIMEOUT).await,
    };
    let UploadReply::Stored { image, nodes } = reply.map_err(failed)? else {
        return Err(failed(UNEXPECTED.to_owned()));
    };
    let _ = timeout(PROGRESS_INTERVAL, sender.close()).await;
    let (all, size, nodes) = (text::count(layers.len(), "layer"), text::bytes(sent_bytes), nodes.join(" and "));
    session.note_toned("✓ ", Tone::Good, &format!("uploaded {app}: {n_missing} of {all}, {size}; stored on {nodes}"));
    Ok(image)
}

/// Stores the images that nodes have built, one for each architecture, as one image of `app`. Returns its name.
pub(super) async fn combine(session: &Session<'_>, app: &str, configs: &[String]) -> Result<String> {
    let mut socket = session.socket(&Request::get("/v3/images/upload").with("app", app)).await?;
    let failed = |reason: String| Error::new(Kind::Temporary, format!("cannot store the image of {app}: {reason}"));
    let request = UploadRequest { configs: configs.to_vec() };
    send(&mut socket, Message::text(serde_json::json!(request).to_string())).await.map_err(failed)?;
    loop {
        match next_reply(&mut socket, REPLY_TIMEOUT).await.map_err(failed)? {
            UploadReply::Missing(missing) if missing.is_empty() => {}
            UploadReply::Stored { image, .. } => return Ok(image),
            _ => return Err(failed("the nodes that have its layers are not connected".to_owned())),
        }
    }
}

pub(super) const UNEXPECTED: &str = "the server sent an unexpected message";
pub(super) const LOST: &str = "the connection to the server was lost";

/// Returns each digest with the index of a variant that has its blob. A retry would not bring back one that is absent.
fn locate<'a>(app: &str, variants: &[SavedImage], digests: &'a [String]) -> Result<Vec<(&'a str, usize)>> {
    let mut blobs = Vec::new();
    for digest in digests {
        let Some(variant) = variants.iter().position(|variant| variant.has(digest)) else {
            let what = format!("cannot upload the image of {app}: `docker save` left out the layer {digest}");
            return Err(Error::new(Kind::Unexpected, what)
                .detail("some versions of Docker's containerd image store omit layers that images share")
                .hint("upgrade Docker and pull the base image again, or build with its classic image store"));
        };
        blobs.push((digest.as_str(), variant));
    }
    Ok(blobs)
}

async fn send_blobs(
    session: &mut Session<'_>,
    sender: &mut (impl Sink<Message> + Unpin),
    variants: &Arc<[SavedImage]>,
    blobs: &[(&str, usize)],
    sent_bytes: &mut u64,
) -> Result<(), String> {
    let mut reported_at = Instant::now();
    for &(digest, variant) in blobs {
        let (chunks, mut compressed) = mpsc::channel(CHUNKS_WAITING);
        let (variants, wanted) = (Arc::clone(variants), digest.to_owned());
        let compressing = tokio::task::spawn_blocking(move || {
            variants[variant].compress(&wanted, BufWriter::with_capacity(CHUNK_BYTES, Chunks(chunks)))
        });
        while let Some(chunk) = compressed.recv().await {
            *sent_bytes += chunk.len() as u64;
            send(sender, Message::binary(chunk)).await?;
            if reported_at.elapsed() >= PROGRESS_INTERVAL {
                reported_at = Instant::now();
                session.note(&format!("  {} uploaded", text::bytes(*sent_bytes)));
            }
        }
        let result = compressing.await.map_err(io::Error::other).and_then(|result| result);
        result.map_err(|error| format!("cannot read {digest}: {error}"))?;
        send(sender, Message::binary(Vec::new())).await?;
    }
    Ok(())
}

pub(super) async fn send(sender: &mut (impl Sink<Message> + Unpin), message: Message) -> Result<(), String> {
    let sent = timeout(SERVER_TIMEOUT, sender.send(message)).await;
    if matches!(sent, Ok(Ok(()))) { Ok(()) } else { Err(LOST.to_owned()) }
}

async fn next_reply(
    receiver: &mut (impl Stream<Item = tungstenite::Result<Message>> + Unpin),
    silence_max: Duration,
) -> Result<UploadReply, String> {
    next_reply_with(receiver, silence_max, |_| {}).await
}

/// Passes the binary messages before the reply to `output`.
pub(super) async fn next_reply_with(
    receiver: &mut (impl Stream<Item = tungstenite::Result<Message>> + Unpin),
    silence_max: Duration,
    mut output: impl FnMut(&[u8]),
) -> Result<UploadReply, String> {
    loop {
        let Ok(Some(Ok(message))) = timeout(silence_max, receiver.next()).await else { return Err(LOST.to_owned()) };
        if let Message::Binary(bytes) = &message {
            output(bytes);
        } else if let Message::Text(text) = message {
            return match serde_json::from_str(&text).map_err(|_| UNEXPECTED.to_owned())? {
                UploadReply::Failed(reason) => Err(reason),
                reply => Ok(reply),
            };
        }
    }
}

/// Passes what is written to it to an async task.
struct Chunks(mpsc::Sender<Vec<u8>>);

impl Write for Chunks {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let chunk = &bytes[..bytes.len().min(CHUNK_BYTES)];
        // An empty message would end the blob.
        if !chunk.is_empty() {
            self.0.blocking_send(chunk.to_vec()).map_err(|_| io::ErrorKind::BrokenPipe)?;
        }
        Ok(chunk.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_omitted_layer_fails_permanently_and_only_if_the_cluster_needs_it() {
        let mut archive = tar::Builder::new(tempfile::tempfile().unwrap());
        for (path, content) in [
            ("manifest.json", r#"[{"Config": "config", "Layers": ["blobs/base", "blobs/top"]}]"#),
            ("config", r#"{"rootfs": {"diff_ids": ["base", "top"]}}"#),
            ("blobs/top", "files"),
        ] {
            let mut header = tar::Header::new_gnu();
            header.set_size(content.len() as u64);
            archive.append_data(&mut header, path, content.as_bytes()).unwrap();
        }
        let variants = [SavedImage::read(archive.into_inner().unwrap()).unwrap()];
        let digests = ["top", "base"].map(str::to_owned);
        assert_eq!(locate("/web", &variants, &digests[..1]).unwrap(), [("top", 0)]);
        let error = locate("/web", &variants, &digests).unwrap_err();
        assert_eq!(error.kind, Kind::Unexpected);
        assert!(error.message.contains("left out the layer base"), "{error:?}");
    }
}
