//! Copies uploaded images to the store, and back to a node if every node that had one is gone.

use super::destination::{CopyError, Destination, Settings};
use super::{ImageProgress, StoreBackups};
use crate::runner::{RunsOn, Task};
use bytes::Bytes;
use cluster::{Command, ImageChange, NodeId, Principal, State, StoredImage, image_copies};
use control::{BlobStore, ControlPlane, Freshness};
use futures::stream::{self, BoxStream};
use futures::{StreamExt as _, TryStreamExt as _};
use model::protocol::{BLOB_CHUNK_BYTES, BlobRequest, BlobResponse};
use model::{Blob, Node};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use store::cluster_store::IMAGES;
use store::encryption::{self, Key};
use tokio::time::Instant;
use tokio_util::io::StreamReader;

const RETRY_DELAY: Duration = Duration::from_secs(15);

/// How often the store is listed, and searched again for an image that it lacks.
const LIST_INTERVAL: Duration = Duration::from_hours(1);

/// How long a blob stays after its last image, for the hourly backups of the state that still name it.
const UNUSED_KEPT: Duration = Duration::from_hours(48);

pub struct StoreImageTask {
    control: Arc<dyn ControlPlane>,
    results: StoreBackups,
    known: Option<(Settings, Known)>,
}

/// What the task knows about one store.
#[derive(Default)]
struct Known {
    /// The names of this cluster's objects, and when they were listed.
    listing: Option<(BTreeSet<String>, Instant)>,
    unused_since: BTreeMap<String, Instant>,
    /// The last failure of each image, or of the listing under an empty name.
    failures: BTreeMap<String, (Instant, String)>,
    /// The images that no node has, and when the store did not have them either.
    missing: BTreeMap<String, Instant>,
}

/// One run of the task.
struct Run<'a> {
    control: &'a dyn ControlPlane,
    state: &'a State,
    connected: Vec<NodeId>,
}

impl StoreImageTask {
    pub const fn new(control: Arc<dyn ControlPlane>, results: StoreBackups) -> Self {
        Self { control, results, known: None }
    }
}

impl Task for StoreImageTask {
    const RUNS_ON: RunsOn = RunsOn::Leader;
    const INTERVAL: Duration = Duration::from_secs(1);

    async fn run(&mut self) {
        let Ok(state) = self.control.view(Freshness::Local).await else { return };
        let Some(settings) = Settings::of(state.node_defaults()) else { return };
        let mut known = self.known.take().filter(|(last, _)| *last == settings).map(|last| last.1).unwrap_or_default();
        let run = Run { control: &*self.control, state: &state, connected: self.control.queryable_nodes() };
        self.results.images.set(&settings, run.progress(&known));
        if let Some((subject, result)) = run.step(&mut known).await {
            known.failures.remove(&subject);
            if let Err(error) = result {
                tracing::warn!(image = subject, %error, "cannot copy an image to or from the store");
                known.failures.insert(subject, (Instant::now(), error.to_string()));
            }
        }
        self.known = Some((settings, known));
    }

    fn reset(&mut self) {
        self.known = None;
        self.results.images.clear();
    }
}

impl Known {
    fn may_try(&self, subject: &str) -> bool {
        self.failures.get(subject).is_none_or(|(at, _)| at.elapsed() >= RETRY_DELAY)
            && self.missing.get(subject).is_none_or(|at| at.elapsed() >= LIST_INTERVAL)
    }

    fn lacks(&self, blob: &Blob) -> bool {
        self.listing.as_ref().is_none_or(|(names, _)| !names.contains(&object_name(blob)))
    }
}

impl<'a> Run<'a> {
    /// Does the most urgent piece of work, if there is any. Returns its image, and its result.
    async fn step(&self, known: &mut Known) -> Option<(String, Result<(), CopyError>)> {
        let lost = image_copies::lost(self.state);
        let restorable = lost.into_iter().filter(|(name, _)| known.may_try(name)).find_map(|(name, image)| {
            Some((name, image, *image_copies::rank_nodes(self.state, image, &self.connected).first()?))
        });
        if let Some((name, image, node)) = restorable {
            let found = self.restore(name, image, node).await;
            if matches!(found, Ok(false)) {
                known.missing.insert(name.clone(), Instant::now());
            }
            return Some((name.clone(), found.map(drop)));
        }
        if self.state.node_defaults().is_drill {
            return None;
        }
        if known.listing.as_ref().is_none_or(|(_, at)| at.elapsed() >= LIST_INTERVAL) {
            if !known.may_try("") {
                return None;
            }
            return Some((String::new(), self.list_and_prune(known).await));
        }
        let (name, image, node) = self.unsaved(known).into_iter().find(|(name, ..)| known.may_try(name))?;
        Some((name.clone(), self.save(image, &node, known).await))
    }

    /// Returns the images that the store lacks, each with a node that can send it.
    fn unsaved(&self, known: &Known) -> Vec<(&'a String, &'a StoredImage, NodeId)> {
        let lacking = self.state.stored_images().filter(|(_, image)| image.blobs().any(|blob| known.lacks(blob)));
        let with_source = lacking.filter_map(|(name, image)| {
            Some((name, &**image, image_copies::sources(self.state, image, &self.connected).pop()?))
        });
        with_source.collect()
    }

    fn progress(&self, known: &Known) -> ImageProgress {
        let lost = image_copies::lost(self.state).into_iter().map(|(name, _)| name);
        let (missing, mut pending): (Vec<&String>, Vec<&String>) =
            lost.partition(|name| known.missing.contains_key(*name));
        if !self.state.node_defaults().is_drill {
            pending.extend(self.unsaved(known).into_iter().map(|(name, ..)| name));
        }
        let mut failures = known.failures.iter().filter(|(name, _)| name.is_empty() || pending.contains(name));
        ImageProgress {
            n_pending: pending.len() as u32,
            missing: missing.into_iter().cloned().collect(),
            error: failures.next().map(|(_, (_, error))| error.clone()),
        }
    }

    async fn list_and_prune(&self, known: &mut Known) -> Result<(), CopyError> {
        let (store, directory) = (self.open()?.store, format!("{}/{IMAGES}", self.state.cluster()));
        let mut names: BTreeSet<String> = store.list(&directory).await?.into_iter().collect();
        let used: BTreeSet<String> =
            self.state.stored_images().flat_map(|(_, image)| image.blobs()).map(object_name).collect();
        let since = |name: &String| known.unused_since.get(name).copied().unwrap_or_else(Instant::now);
        let unused: BTreeMap<String, Instant> =
            names.difference(&used).map(|name| (name.clone(), since(name))).collect();
        for (name, since) in &unused {
            // A bucket may forbid deletes on purpose.
            if since.elapsed() >= UNUSED_KEPT && store.delete(&format!("{directory}/{name}")).await.is_ok() {
                names.remove(name);
            }
        }
        (known.listing, known.unused_since) = (Some((names, Instant::now())), unused);
        Ok(())
    }

    async fn save(&self, image: &StoredImage, node: &NodeId, known: &mut Known) -> Result<(), CopyError> {
        let Destination { store, data_key, .. } = self.open()?;
        let mut agent = self.control.blob_store(node).await.map_err(CopyError::Agent)?;
        let lacking: BTreeSet<&Blob> = image.blobs().filter(|blob| known.lacks(blob)).collect();
        for blob in lacking {
            // The agent deletes a damaged blob, which then fails to be read.
            agent.call(&BlobRequest::Verify(blob.digest.clone())).await.map_err(CopyError::Agent)?;
            agent.send(&BlobRequest::Read(blob.digest.clone())).await.map_err(CopyError::Agent)?;
            let content = StreamReader::new(received_chunks(&mut *agent));
            let (object, size) = data_key.recipient().encrypt_stream(content, blob.bytes)?;
            store.put(&format!("{}/{IMAGES}/{}", self.state.cluster(), object_name(blob)), object, size).await?;
            if let Some((names, _)) = &mut known.listing {
                names.insert(object_name(blob));
            }
        }
        Ok(())
    }

    /// Returns false if the store lacks a part of the image.
    async fn restore(&self, name: &str, image: &StoredImage, node: &Node) -> Result<bool, CopyError> {
        let (destination, holder) = (self.open()?, node.description.agent);
        let held = self.state.stored_images().filter(|(_, other)| other.holders.contains(&holder));
        let held: BTreeSet<&Blob> = held.flat_map(|(_, other)| other.blobs()).collect();
        let lacking: BTreeSet<&Blob> = image.blobs().filter(|blob| !held.contains(blob)).collect();
        let mut agent = self.control.blob_store(node.id()).await.map_err(CopyError::Agent)?;
        for blob in lacking {
            let Some(mut content) = self.download(&destination, blob).await? else { return Ok(false) };
            while let Some(bytes) = content.try_next().await? {
                for chunk in bytes.chunks(BLOB_CHUNK_BYTES) {
                    agent.send(&BlobRequest::Data(chunk.to_vec())).await.map_err(CopyError::Agent)?;
                }
            }
            agent.call(&BlobRequest::Commit(blob.digest.clone())).await.map_err(CopyError::Agent)?;
        }
        let hold = BlobRequest::Hold { name: name.to_owned(), image: image.clone(), sources: Vec::new() };
        agent.call(&hold).await.map_err(CopyError::Agent)?;
        tracing::info!(image = name, node = %node.id(), "restored an image from the store");
        let change = ImageChange::AddHolder { image: name.to_owned(), agent: holder };
        // If this fails, a later run repeats the copy.
        let _ = self.control.submit(Principal::Leader, Command::ChangeImages { change }).await;
        Ok(true)
    }

    /// Looks for a blob among those of this cluster, and of the clusters from which it was rebuilt.
    async fn download(
        &self,
        destination: &Destination,
        blob: &Blob,
    ) -> Result<Option<BoxStream<'static, io::Result<Bytes>>>, CopyError> {
        let mut clusters = self.state.former_ids().to_vec();
        clusters.push(self.state.cluster());
        while let Some(cluster) = clusters.pop() {
            let path = format!("{cluster}/{IMAGES}/{}", object_name(blob));
            if let Some(object) = destination.store.download(&path).await? {
                let keys = destination.snapshot_keys.iter().filter_map(|key| Key::parse(key.expose()));
                return Ok(Some(encryption::chunks(keys.collect(), object)));
            }
        }
        Ok(None)
    }

    fn open(&self) -> Result<Destination, CopyError> {
        Destination::open(self.control, self.state.node_defaults())
    }
}

fn object_name(blob: &Blob) -> String {
    format!("{}.zst.age", blob.digest.hex())
}

/// Returns the response to a [`BlobRequest::Read`].
fn received_chunks(agent: &mut dyn BlobStore) -> BoxStream<'_, io::Result<Bytes>> {
    let chunks = stream::try_unfold(agent, |agent| async move {
        match agent.next_response().await.map_err(io::Error::other)? {
            BlobResponse::Data(chunk) => Ok(Some((Bytes::from(chunk), agent))),
            BlobResponse::Done => Ok(None),
            _ => Err(io::Error::other("the agent sent an unexpected response")),
        }
    });
    // The reader asks again after the end.
    chunks.fuse().boxed()
}
