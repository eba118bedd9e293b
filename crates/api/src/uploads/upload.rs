//! `GET /v3/images/upload`: streams an image's missing blobs from a WebSocket to two nodes.
//!
//! [`v3::UploadRequest`] describes the messages. The server holds one message at a time, and the agents verify each
//! blob. A blob counts as present only if it is part of an image that the caller may use, so that knowing a digest
//! gives no access to its content.

use super::manifest;
use super::session::{self, keeping_alive, next_message, reply};
use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::socket::Socket;
use axum::response::Response;
use cluster::image_copies::{rank_nodes, sources};
use cluster::{AppId, Command, Digest, IMAGE_COPIES, NodeId, Principal, State, StoredImage};
use control::BlobStore;
use futures::future::try_join_all;
use model::protocol::{BlobRequest, BlobResponse};
use std::collections::{BTreeMap, BTreeSet};
use tokio_tungstenite::tungstenite::Message;
use wire::v3::{self, UploadReply};

pub(super) async fn start(api: &Api, request: &Request) -> Result<Response, Error> {
    let (app, principal) = (session::owner(request)?, request.principal());
    session::accept(api, request, app, |api, app, socket| Box::pin(receive_image(api, principal, app, socket))).await
}

/// The blobs of an upload that the cluster has.
#[derive(Default)]
pub(super) struct Present {
    pub(super) sizes: BTreeMap<Digest, u64>,
    /// The nodes that have some of them.
    pub(super) sources: BTreeSet<NodeId>,
}

impl Present {
    fn find(state: &State, image: &StoredImage, connected: &[NodeId]) -> Self {
        let wanted: BTreeSet<&Digest> = image.blobs().map(|blob| &blob.digest).collect();
        let mut present = Self::default();
        for (_, other) in state.stored_images() {
            let shared = other.blobs().filter(|blob| wanted.contains(&blob.digest));
            let new: Vec<_> = shared.filter(|blob| !present.sizes.contains_key(&blob.digest)).collect();
            let holders = if new.is_empty() { Vec::new() } else { sources(state, other, connected) };
            if !holders.is_empty() {
                present.sizes.extend(new.into_iter().map(|blob| (blob.digest.clone(), blob.bytes)));
                present.sources.extend(holders);
            }
        }
        present
    }
}

/// A node that receives the upload.
pub(super) struct Target {
    node: NodeId,
    agent: u64,
    store: Box<dyn BlobStore>,
}

async fn receive_image(
    api: &Api,
    principal: Principal,
    app: &AppId,
    socket: &mut Socket,
) -> Result<UploadReply, String> {
    let Message::Text(text) = next_message(socket).await? else { return Err("expected a JSON message".to_owned()) };
    let request: v3::UploadRequest =
        serde_json::from_str(&text).map_err(|error| format!("invalid request: {error}"))?;
    let image = manifest::parse(app, &request.configs)?;
    let state = api.state().await.map_err(|error| error.to_string())?;
    let mut targets = keeping_alive(socket, connect(api, &state, &image)).await?;
    let Present { mut sizes, sources } = Present::find(&state, &image, &api.control.answering());
    drop(state);

    let digests = image.blobs().map(|blob| blob.digest.clone());
    let missing: BTreeSet<Digest> = digests.filter(|digest| !sizes.contains_key(digest)).collect();
    reply(socket, &UploadReply::Missing(missing.iter().map(Digest::to_string).collect())).await?;
    for digest in missing {
        let bytes = receive_blob(socket, &mut targets, &digest).await?;
        sizes.insert(digest, bytes);
    }
    let present = Present { sizes, sources };
    let image = keeping_alive(socket, store(api, principal, app, image, present, &mut targets)).await?;
    Ok(UploadReply::Stored { image, nodes: targets.iter().map(|target| target.node.to_string()).collect() })
}

/// Has the targets fetch the blobs that they lack, records the image, and returns its name.
pub(super) async fn store(
    api: &Api,
    principal: Principal,
    app: &AppId,
    mut image: StoredImage,
    Present { sizes, sources }: Present,
    targets: &mut [Target],
) -> Result<String, String> {
    let name = manifest::name(app, &image);
    for variant in &mut image.variants {
        for blob in variant.layers.iter_mut().chain([&mut variant.config]) {
            blob.bytes = *sizes.get(&blob.digest).ok_or_else(|| format!("Docker did not export {}", blob.digest))?;
        }
    }

    let hold = BlobRequest::Hold { name: name.clone(), image: image.clone(), sources: sources.into_iter().collect() };
    call_all(targets, &hold).await?;
    image.holders = targets.iter().map(|target| target.agent).collect();
    let command = Command::AddImage { name: name.clone(), image: Box::new(image) };
    api.control.submit(principal, command).await.map_err(|error| error.to_string())?;
    Ok(name)
}

/// Connects to the best nodes that respond. Fails if too few do for the image to survive the loss of one.
pub(super) async fn connect(api: &Api, state: &State, image: &StoredImage) -> Result<Vec<Target>, String> {
    let n_wanted = state.reliable_agents().len().clamp(1, IMAGE_COPIES);
    let (mut targets, mut reason) = (Vec::new(), "the other agents are not connected".to_owned());
    for node in rank_nodes(state, image, &api.control.answering()) {
        match api.control.blob_store(node.id()).await {
            Ok(store) => targets.push(Target { node: node.id().clone(), agent: node.description.agent, store }),
            Err(error) => reason = error,
        }
        if targets.len() == n_wanted {
            return Ok(targets);
        }
    }
    Err(format!("only {} of the {n_wanted} nodes that it needs can store it: {reason}", targets.len()))
}

/// Passes a blob to the targets, and returns its uncompressed size once they have verified it.
async fn receive_blob(socket: &mut Socket, targets: &mut [Target], digest: &Digest) -> Result<u64, String> {
    loop {
        let Message::Binary(chunk) = next_message(socket).await? else { return Err(format!("expected {digest}")) };
        if chunk.is_empty() {
            break;
        }
        let data = BlobRequest::Data(chunk.into());
        try_join_all(targets.iter_mut().map(|target| target.store.send(&data))).await?;
    }
    match keeping_alive(socket, call_all(targets, &BlobRequest::Commit(digest.clone()))).await?.pop() {
        Some(BlobResponse::Stored(blob)) => Ok(blob.bytes),
        _ => Err("an agent sent an unexpected response".to_owned()),
    }
}

async fn call_all(targets: &mut [Target], request: &BlobRequest) -> Result<Vec<BlobResponse>, String> {
    try_join_all(targets.iter_mut().map(|target| target.store.call(request))).await
}
