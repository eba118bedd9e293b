//! The snapshots in a store.
//!
//! A snapshot is two objects, its data and its description. The description is written last, and the snapshot exists if
//! the description does. An unreadable one makes the snapshot broken, not missing. A third object holds the result of its
//! last verification, which therefore outlives the cluster. The data of an incremental snapshot is in a
//! [`super::repository`] instead of an object.

mod listing;

pub(super) use listing::{Listing, Selection};

use super::objects::Store;
use agent_core::dir_name;
use model::protocol::{DataState, StoreLayout};
use model::{DataSnapshot, PathId, SnapshotName, Timestamp, Verification, select_snapshot};
use object_store::path::Path;
use object_store::{GetResult, GetResultPayload, ObjectStoreExt as _};
use std::error::Error;
use std::io::{self, Read};
use std::sync::Arc;
use std::time::SystemTime;
use store::{download, encryption};
use tokio::io::AsyncRead;
use tokio_util::io::{StreamReader, SyncIoBridge};

/// The extensions of a snapshot's data, of its description and of its verification result.
const DATA: &str = "zst";
const DESCRIPTION: &str = "json";
const VERIFICATION: &str = "verification.json";

const LAYOUTS: [StoreLayout; 2] = [StoreLayout::Escaped, StoreLayout::Nested];

/// The place of a snapshot's objects.
struct Key {
    name: PathId,
    taken: Timestamp,
    layout: StoreLayout,
}

impl Key {
    /// Returns the places that a snapshot can be in.
    fn all(name: &PathId, taken: Timestamp) -> [Self; 2] {
        LAYOUTS.map(|layout| Self { name: name.clone(), taken, layout })
    }
}

impl Store {
    fn directory(&self, name: &PathId, layout: StoreLayout) -> Path {
        match layout {
            StoreLayout::Escaped => self.prefix.clone().join(dir_name(name.as_str().trim_start_matches('/'))),
            StoreLayout::Nested => name.segments().fold(self.prefix.clone(), Path::join),
        }
    }

    fn path(&self, key: &Key, extension: &str) -> Path {
        self.directory(&key.name, key.layout).join(format!("{}.{extension}", key.taken))
    }

    /// Returns the snapshot whose description is at `path`, or `None` for unrelated objects.
    fn described_by(&self, path: &Path) -> Option<Key> {
        let (directory, file) = path.as_ref().strip_prefix(self.prefix.as_ref())?.rsplit_once('/')?;
        let taken = file.strip_suffix(DESCRIPTION)?.strip_suffix('.')?.parse().ok()?;
        // `dir_name` escapes the slashes of a name, and `Path` escapes the percent sign of that.
        let name = PathId::parse(&directory.replace("%252f", "/")).ok()?;
        Key::all(&name, taken).into_iter().find(|key| self.path(key, DESCRIPTION) == *path)
    }

    /// Opens the data of a snapshot, in whichever layout it is stored.
    async fn open_data(&self, snapshot: &DataSnapshot) -> object_store::Result<(Key, GetResult)> {
        let [escaped, nested] = Key::all(&snapshot.name, snapshot.taken);
        match self.objects.get(&self.path(&escaped, DATA)).await {
            Err(object_store::Error::NotFound { .. }) => {
                let found = self.objects.get(&self.path(&nested, DATA)).await?;
                Ok((nested, found))
            }
            found => Ok((escaped, found?)),
        }
    }

    /// Stores `content` as the data of a snapshot, and returns its size in the store. On success the snapshot survives
    /// a power loss.
    pub(super) async fn save(
        &self,
        snapshot: &DataSnapshot,
        content: impl AsyncRead + Send + Unpin,
        layout: StoreLayout,
    ) -> Result<u64, String> {
        match self.write(snapshot, content, layout).await {
            Ok(kept_bytes) => {
                let stored = DataSnapshot { kept_bytes, ..snapshot.clone() };
                self.save_description(&stored, layout).await.map(|()| kept_bytes)
            }
            Err(error) => {
                let _ = self.remove(&snapshot.name, snapshot.taken).await;
                Err(self.failed("write to", &error))
            }
        }
    }

    /// Stores the description of a snapshot whose data is stored. A failure removes the snapshot.
    pub(super) async fn save_description(&self, snapshot: &DataSnapshot, layout: StoreLayout) -> Result<(), String> {
        let path = self.path(&Key { name: snapshot.name.clone(), taken: snapshot.taken, layout }, DESCRIPTION);
        let write = async {
            self.uploads.put(&path, &serde_json::to_vec_pretty(snapshot)?).await?;
            Ok::<_, Box<dyn Error + Send + Sync>>(self.sync(&path).await?)
        };
        let Err(error) = write.await else { return Ok(()) };
        let _ = self.discard(snapshot).await;
        let _ = self.remove(&snapshot.name, snapshot.taken).await;
        Err(self.failed("write to", &*error))
    }

    async fn write(
        &self,
        snapshot: &DataSnapshot,
        content: impl AsyncRead + Send + Unpin,
        layout: StoreLayout,
    ) -> io::Result<u64> {
        let data = self.path(&Key { name: snapshot.name.clone(), taken: snapshot.taken, layout }, DATA);
        let (object, size) = self.encryption.apply(content, snapshot.kept_bytes)?;
        self.uploads.upload(&data, object, size).await?;
        self.sync(&data).await.map(|()| size)
    }

    /// Stores the result of a verification next to its snapshot.
    pub(super) async fn save_verification(&self, snapshot: &DataSnapshot, result: &Verification) -> Result<(), String> {
        let write = async {
            let [escaped, nested] = Key::all(&snapshot.name, snapshot.taken);
            let key = match self.objects.head(&self.path(&nested, DESCRIPTION)).await {
                Err(object_store::Error::NotFound { .. }) => {
                    self.objects.head(&self.path(&escaped, DESCRIPTION)).await.map(|_| escaped)?
                }
                found => found.map(|_| nested)?,
            };
            let path = self.path(&key, VERIFICATION);
            self.uploads.put(&path, &serde_json::to_vec_pretty(result)?).await?;
            Ok::<_, Box<dyn Error + Send + Sync>>(self.sync(&path).await?)
        };
        write.await.map_err(|it| self.failed("write the result to", &*it))
    }

    /// Returns the snapshot that a name refers to. Never falls back to an older one.
    pub(super) async fn find(&self, name: &SnapshotName) -> Result<DataSnapshot, String> {
        let all = self.select(Selection::Snapshot(name)).await?.snapshots;
        let stored = all.iter().map(|(snapshot, state)| (snapshot, *state == DataState::Kept));
        let selected = select_snapshot(name, stored).map_err(|it| it.to_string())?.map(|it| it.taken);
        match all.into_iter().find(|(snapshot, _)| Some(snapshot.taken) == selected) {
            Some((_, DataState::Broken(problem))) => Err(problem),
            Some((snapshot, _)) => Ok(snapshot),
            None => Err(format!("there is no such snapshot in {}; see `ekiden data list`", self.location)),
        }
    }

    /// Opens the data of a snapshot for a thread that may block.
    pub(super) async fn read(&self, snapshot: &DataSnapshot) -> Result<Box<dyn Read + Send>, String> {
        let (key, found) = self.open_data(snapshot).await.map_err(|it| self.failed("read from", &it))?;
        let path = self.path(&key, DATA);
        if let Some(problem) = defect(snapshot, found.meta.size) {
            return Err(problem);
        }
        let keys = self.encryption.keys.clone();
        Ok(match found.payload {
            GetResultPayload::File(file, _) => Box::new(encryption::reader(keys, file)),
            GetResultPayload::Stream(body) => {
                let stream = download::resuming(Arc::clone(&self.objects), path, found.meta.size, body);
                Box::new(encryption::reader(keys, SyncIoBridge::new(StreamReader::new(stream))))
            }
        })
    }

    /// Removes a snapshot, its description first.
    pub(super) async fn remove(&self, name: &PathId, taken: Timestamp) -> Result<(), String> {
        let keys = Key::all(name, taken);
        for key in &keys {
            match self.get(&self.path(key, DESCRIPTION)).await.map(|json| serde_json::from_slice::<DataSnapshot>(&json))
            {
                Ok(Ok(snapshot)) if snapshot.name == *name && snapshot.taken == taken => {
                    self.discard(&snapshot).await?;
                }
                Ok(_) | Err(object_store::Error::NotFound { .. }) => {}
                Err(error) => return Err(self.failed("read from", &error)),
            }
        }
        let mut paths: Vec<Path> = Vec::new();
        for extension in [DESCRIPTION, DATA, VERIFICATION] {
            paths.extend(keys.iter().map(|key| self.path(key, extension)));
        }
        paths.dedup();
        for path in paths {
            self.delete(&path).await?;
        }
        Ok(())
    }

    /// Leaves the data of an incremental snapshot to the next prune.
    async fn discard(&self, snapshot: &DataSnapshot) -> Result<(), String> {
        let Some(stored) = snapshot.restic() else { return Ok(()) };
        let Ok(repository) = self.repository(&stored.repository) else { return Ok(()) };
        repository.discard(&stored.id, SystemTime::now().into()).await
    }
}

/// Returns why a snapshot whose data now has this size cannot be restored.
fn defect(snapshot: &DataSnapshot, size: u64) -> Option<String> {
    let (id, kept) = (snapshot.id(), snapshot.kept_bytes);
    if size != kept {
        let damage = if size < kept { "is truncated" } else { "has grown" };
        return Some(format!("{id} {damage}: it has {size} of {kept} bytes"));
    }
    // Earlier releases stored empty dumps.
    (snapshot.volumes.is_empty() && snapshot.bytes == 0).then(|| format!("{id} is an empty dump"))
}
