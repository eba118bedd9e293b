//! WAL archives in the snapshot store.
//!
//! | Path under `_wal/<app>` | Contents |
//! |---|---|
//! | `<archive>/base/<first segment>-<last segment>-<time>.tar.zst` | the output of `pg_basebackup` |
//! | `<archive>/wal/<segment>[-<time of its seal>].zst` | a WAL segment |
//! | `<archive>/<timeline>.history` | PostgreSQL's timeline history |
//! | `summaries/<archive>-<timeline>.json` | the windows, so that showing them need not list every segment |

use super::catalog::{Catalog, History, Object, Span};
use crate::data::objects::{CONCURRENT_REQUESTS, Store};
use agent_core::dir_name;
use bytes::Bytes;
use futures::{Stream, StreamExt as _, TryStreamExt as _};
use model::{AppId, ArchiveId, ClusterId, PathId, RecoveryWindow, Timestamp};
use object_store::ObjectStoreExt as _;
use object_store::path::Path;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use store::{download, encryption};
use tokio::io::AsyncRead;

/// No snapshot can have this name.
const ROOT: &str = "_wal";
const SUMMARIES: &str = "summaries";

/// The state of an archive. Each timeline's primary writes its own, and that of the newest timeline counts.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Summary {
    pub(super) app: AppId,
    pub(super) archive: ArchiveId,
    pub(super) cluster: ClusterId,
    pub(super) service: String,
    pub(super) segment_bytes: u64,
    pub(super) timeline: u32,
    /// The WAL position up to which nothing more is needed from a server.
    pub(super) position: u64,
    pub(super) updated: Timestamp,
    /// The period since the last seal, if nothing was committed in it.
    pub(super) idle: Option<Span>,
    pub(super) spans: Vec<Span>,
}

#[derive(Clone, Debug)]
pub(super) struct Archive {
    store: Store,
    app_dir: Path,
    pub(super) id: ArchiveId,
}

impl Summary {
    pub(super) fn windows(&self) -> impl Iterator<Item = RecoveryWindow> {
        self.spans.iter().map(|span| RecoveryWindow {
            app: self.app.clone(),
            archive: self.archive,
            cluster: self.cluster,
            service: self.service.clone(),
            from: span.from,
            until: span.until,
        })
    }
}

/// Returns the summary of every archive in the store.
pub(super) async fn all_summaries(store: &Store) -> Result<Vec<Summary>, String> {
    let listed = store.objects.list_with_delimiter(Some(&store.prefix.clone().join(ROOT))).await;
    let app_dirs = listed.map_err(|error| store.failed("list", &error))?.common_prefixes;
    let reads = futures::stream::iter(app_dirs).map(|app_dir| read_summaries(store, app_dir));
    reads.buffered(CONCURRENT_REQUESTS).try_concat().await
}

/// Returns the summaries of the apps that these names may refer to: each is `APP` or `APP.ARCHIVE`.
pub(super) async fn named_summaries(store: &Store, names: &[PathId]) -> Result<Vec<Summary>, String> {
    let mut app_dirs = BTreeSet::new();
    for name in names {
        app_dirs.insert(app_dir(store, name.as_str()));
        app_dirs.extend(name.as_str().rsplit_once('.').map(|(app, _)| app_dir(store, app)));
    }
    let reads = futures::stream::iter(app_dirs).map(|app_dir| read_summaries(store, app_dir));
    reads.buffered(CONCURRENT_REQUESTS).try_concat().await
}

fn app_dir(store: &Store, app: &str) -> Path {
    store.prefix.clone().join(ROOT).join(dir_name(app.trim_start_matches('/')))
}

async fn read_summaries(store: &Store, app_dir: Path) -> Result<Vec<Summary>, String> {
    let read = async {
        let mut newest: BTreeMap<ArchiveId, Summary> = BTreeMap::new();
        let listed = store.objects.list_with_delimiter(Some(&app_dir.join(SUMMARIES))).await?.objects;
        for object in listed.iter().filter(|object| object.location.extension() == Some("json")) {
            let bytes = store.objects.get(&object.location).await?.bytes().await?;
            match serde_json::from_slice::<Summary>(&bytes) {
                Ok(summary) if newest.get(&summary.archive).is_some_and(|other| other.timeline > summary.timeline) => {}
                Ok(summary) => drop(newest.insert(summary.archive, summary)),
                Err(error) => {
                    tracing::warn!(path = %object.location, %error, "the summary of a WAL archive is damaged");
                }
            }
        }
        Ok::<_, object_store::Error>(newest.into_values().collect())
    };
    read.await.map_err(|error| store.failed("read from", &error))
}

impl Archive {
    pub(super) fn new(store: &Store, app: &AppId, id: ArchiveId) -> Self {
        Self { store: store.clone(), app_dir: app_dir(store, app.as_str()), id }
    }

    /// Returns the summaries of all archives of its app.
    pub(super) async fn summaries_of_app(&self) -> Result<Vec<Summary>, String> {
        read_summaries(&self.store, self.app_dir.clone()).await
    }

    /// Returns another archive of its app.
    pub(super) fn sibling(&self, id: ArchiveId) -> Self {
        Self { id, ..self.clone() }
    }

    pub(super) async fn catalog(&self, segment_bytes: u64) -> Result<Catalog, String> {
        let objects = self.list().await?;
        let history = match objects.iter().filter_map(|object| History::parse_file_name(&object.key)).max() {
            Some(timeline) => {
                let text = self.get(&History::file_name(timeline)).await?;
                History { timeline, text: String::from_utf8_lossy(&text).into_owned() }
            }
            None => History { timeline: 1, text: String::new() },
        };
        let mut catalog = Catalog::new(segment_bytes, history);
        for object in objects {
            catalog.add(object);
        }
        Ok(catalog)
    }

    pub(super) async fn get(&self, key: &str) -> Result<Vec<u8>, String> {
        let chunks = self.open(key).await?.map_ok(Vec::from);
        chunks.try_concat().await.map_err(|error| self.store.failed("read from", &error))
    }

    pub(super) async fn open(&self, key: &str) -> Result<impl Stream<Item = io::Result<Bytes>> + Send + use<>, String> {
        let path = self.path(key);
        let found = self.store.objects.get(&path).await.map_err(|error| self.store.failed("read from", &error))?;
        let object = download::resuming(Arc::clone(&self.store.objects), path, found.meta.size, found.into_stream());
        Ok(encryption::chunks(self.store.encryption.keys.clone(), object))
    }

    /// Stores an object. It then survives a power loss, and until then it does not exist.
    pub(super) async fn put(&self, object: &Object, content: impl AsyncRead + Send + Unpin) -> Result<(), String> {
        let encrypted = self.store.encryption.apply(content, object.bytes);
        let (content, size) = encrypted.map_err(|error| self.store.failed("write to", &error))?;
        self.write(&self.path(&object.key), content, size).await
    }

    pub(super) async fn save_summary(&self, summary: &Summary) -> Result<(), String> {
        let json = serde_json::to_vec_pretty(summary).map_err(|error| error.to_string())?;
        self.write(&self.summary_path(summary.timeline), json.as_slice(), json.len() as u64).await
    }

    pub(super) async fn remove(&self, keys: &[String]) -> Result<(), String> {
        for batch in keys.chunks(CONCURRENT_REQUESTS) {
            let paths: Vec<Path> = batch.iter().map(|key| self.path(key)).collect();
            futures::future::try_join_all(paths.iter().map(|path| self.store.delete(path))).await?;
        }
        Ok(())
    }

    /// Removes the archive. Its last summary goes last, so that an interrupted removal is repeated.
    pub(super) async fn remove_all(&self, summary: Summary) -> Result<(), String> {
        let timelines = 1..=summary.timeline;
        self.save_summary(&Summary { spans: Vec::new(), ..summary }).await?;
        let keys: Vec<String> = self.list().await?.into_iter().map(|object| object.key).collect();
        self.remove(&keys).await?;
        for timeline in timelines {
            self.store.delete(&self.summary_path(timeline)).await?;
        }
        Ok(())
    }

    fn directory(&self) -> Path {
        self.app_dir.clone().join(self.id.to_string())
    }

    fn path(&self, key: &str) -> Path {
        key.split('/').fold(self.directory(), Path::join)
    }

    fn summary_path(&self, timeline: u32) -> Path {
        self.app_dir.clone().join(SUMMARIES).join(format!("{}-{timeline}.json", self.id))
    }

    async fn list(&self) -> Result<Vec<Object>, String> {
        let directory = self.directory();
        let prefix = format!("{directory}/");
        let objects = self.store.objects.list(Some(&directory)).map_ok(|found| Object {
            key: found.location.as_ref().trim_start_matches(&prefix).to_owned(),
            bytes: found.size,
        });
        objects.try_collect().await.map_err(|error| self.store.failed("list", &error))
    }

    async fn write(&self, path: &Path, content: impl AsyncRead + Unpin, bytes: u64) -> Result<(), String> {
        let uploaded = self.store.uploads.upload_atomically(path, content, bytes).await;
        uploaded.map_err(|error| self.store.failed("write to", &error))
    }
}

/// Compresses a file of an archive, with a checksum.
pub(super) fn compress(content: &[u8]) -> io::Result<Vec<u8>> {
    let mut encoder = zstd::Encoder::new(Vec::new(), 1)?;
    encoder.include_checksum(true)?;
    io::Write::write_all(&mut encoder, content)?;
    encoder.finish()
}

/// Runs work that needs the CPU for too long for the event loop.
pub(super) async fn compute<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await?
}
