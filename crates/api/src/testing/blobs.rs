//! Agents' stores of uploaded images, in memory and without compression.

use super::FakeControlPlane;
use async_trait::async_trait;
use cluster::{Blob, Digest, NodeId, StoredImage};
use control::BlobStore;
use model::protocol::{BlobRequest, BlobResponse};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The images on each node, by name. Clones share them.
#[derive(Clone, Debug, Default)]
pub(super) struct Disks(Arc<Mutex<BTreeMap<NodeId, BTreeMap<String, StoredImage>>>>);

impl Disks {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, BTreeMap<String, StoredImage>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl FakeControlPlane {
    /// Replaces the images on a node's disk, and returns the previous ones.
    pub fn replace_images_on(
        &self,
        node: &str,
        images: BTreeMap<String, StoredImage>,
    ) -> BTreeMap<String, StoredImage> {
        self.inner().blobs.lock().insert(NodeId::new(node), images).unwrap_or_default()
    }
}

pub(super) struct FakeBlobStore {
    node: NodeId,
    disks: Disks,
    received: Vec<u8>,
    committed: Vec<Blob>,
}

impl FakeBlobStore {
    pub(super) fn new(node: &NodeId, disks: Disks) -> Self {
        Self { node: node.clone(), disks, received: Vec::new(), committed: Vec::new() }
    }
}

#[async_trait]
impl BlobStore for FakeBlobStore {
    async fn send(&mut self, request: &BlobRequest) -> Result<(), String> {
        if let BlobRequest::Data(chunk) = request {
            self.received.extend(chunk);
        }
        Ok(())
    }

    async fn next_response(&mut self) -> Result<BlobResponse, String> {
        Err("the fake store keeps no content".to_owned())
    }

    async fn call(&mut self, request: &BlobRequest) -> Result<BlobResponse, String> {
        let mut disks = self.disks.lock();
        match request {
            BlobRequest::Commit(digest) => {
                let content = std::mem::take(&mut self.received);
                if Digest::from_hash(Sha256::digest(&content).into()) != *digest {
                    return Err(format!("the data does not match {digest}"));
                }
                let blob = Blob { digest: digest.clone(), bytes: content.len() as u64 };
                self.committed.push(blob.clone());
                Ok(BlobResponse::Stored(blob))
            }
            BlobRequest::Hold { name, image, sources } => {
                let held = sources.iter().filter_map(|source| disks.get(source)).flat_map(BTreeMap::values);
                let available: Vec<&Blob> = held.flat_map(StoredImage::blobs).chain(&self.committed).collect();
                if let Some(blob) = image.blobs().find(|blob| !available.contains(blob)) {
                    return Err(format!("no node has {}", blob.digest));
                }
                disks.entry(self.node.clone()).or_default().insert(name.clone(), image.clone());
                Ok(BlobResponse::Done)
            }
            BlobRequest::Sweep { keep, describe } => {
                let images = disks.entry(self.node.clone()).or_default();
                images.retain(|name, _| keep.contains(name));
                let mut described = images.clone();
                described.retain(|name, _| describe.contains(name));
                Ok(BlobResponse::Swept { complete: images.keys().cloned().collect(), described })
            }
            _ => Err("only agents send this request".to_owned()),
        }
    }
}
