//! The snapshot store: a directory or an S3-compatible bucket.
//!
//! A snapshot is two objects, its data and its description. The description is written last, and the snapshot exists if
//! the description does. An unreadable one makes the snapshot broken, not missing.

use super::download;
use agent_core::dir_name;
use futures::{StreamExt as _, TryStreamExt as _};
use model::protocol::DataState;
use model::{AppId, DataSnapshot, PathId, SnapshotName, SnapshotOrigin, Timestamp};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{GetResultPayload, ObjectStore, ObjectStoreExt as _};
use std::collections::BTreeMap;
use std::error::Error;
use std::io::Read;
use std::sync::Arc;
use tokio::io::AsyncWriteExt as _;
use tokio_util::io::{StreamReader, SyncIoBridge};

/// The extensions of a snapshot's data and of its description.
const DATA: &str = "zst";
const DESCRIPTION: &str = "json";

/// The number of descriptions that are read concurrently.
const CONCURRENT_READS: usize = 16;

/// The `statfs` types of file systems that store their data on other hosts: NFS, SMB (three types), Ceph, 9P, and FUSE,
/// which `GlusterFS` and S3 mounts use.
const NETWORK_FILE_SYSTEMS: [u32; 7] =
    [0x6969, 0x517b, 0xff53_4d42, 0xfe53_4d42, 0x00c3_6400, 0x0102_1997, 0x6573_5546];

/// A snapshot store. Clones share the connection.
#[derive(Clone, Debug)]
pub(super) struct Store {
    objects: Arc<dyn ObjectStore>,
    /// The same store, with time limits that suit large uploads.
    uploads: Arc<dyn ObjectStore>,
    prefix: Path,
    /// The directory or bucket, as configured.
    location: String,
}

impl Store {
    /// Opens the configured store, creating the directory if needed.
    pub(super) fn open(config: &store::Config) -> Result<Self, String> {
        let location = config.store.clone();
        let failed = |problem: String| format!("cannot open snapshot store {location}: {problem}");
        if !store::is_bucket(&location) {
            std::fs::create_dir_all(&location).map_err(|it| failed(it.to_string()))?;
        }
        let (objects, prefix) = config.open().map_err(failed)?;
        let (uploads, _) = config.open_for_uploads().map_err(failed)?;
        Ok(Self { objects, uploads, prefix, location })
    }

    /// Returns whether the store is a directory on this node's own disks.
    pub(super) async fn is_node_local(&self) -> bool {
        if store::is_bucket(&self.location) {
            return false;
        }
        let location = self.location.clone();
        let found = tokio::task::spawn_blocking(move || rustix::fs::statfs(location)).await;
        !matches!(found, Ok(Ok(it)) if NETWORK_FILE_SYSTEMS.contains(&(it.f_type as u32)))
    }

    fn failed(&self, action: &str, error: &dyn Error) -> String {
        format!("cannot {action} snapshot store {}: {}", self.location, store::describe(error))
    }

    fn directory(&self, name: &PathId) -> Path {
        self.prefix.clone().join(dir_name(name.as_str().trim_start_matches('/')))
    }

    fn path(&self, name: &PathId, taken: Timestamp, extension: &str) -> Path {
        self.directory(name).join(format!("{taken}.{extension}"))
    }

    /// Returns the snapshot whose description is at `path`, or `None` for unrelated objects.
    fn described_by(&self, path: &Path) -> Option<(PathId, Timestamp)> {
        let mut parts = path.as_ref().rsplit('/');
        let taken = parts.next()?.strip_suffix(DESCRIPTION)?.strip_suffix('.')?.parse().ok()?;
        // `dir_name` escapes the slashes of a name, and `Path` escapes the percent sign of that.
        let name = PathId::parse(&parts.next()?.replace("%252f", "/")).ok()?;
        (self.path(&name, taken, DESCRIPTION) == *path).then_some((name, taken))
    }

    /// Stores a file as the data of a snapshot. On success the snapshot survives a power loss.
    pub(super) async fn save(&self, snapshot: &DataSnapshot, file: &std::path::Path) -> Result<(), String> {
        let result = self.write(snapshot, file).await.map_err(|it| self.failed("write to", &*it));
        if result.is_err() {
            let _ = self.remove(&snapshot.name, snapshot.taken).await;
        }
        result
    }

    async fn write(&self, snapshot: &DataSnapshot, file: &std::path::Path) -> Result<(), Box<dyn Error + Send + Sync>> {
        let [data, description] = [DATA, DESCRIPTION].map(|it| self.path(&snapshot.name, snapshot.taken, it));
        let mut from = tokio::fs::File::open(file).await?;
        let mut to = store::writer(Arc::clone(&self.uploads), data.clone(), snapshot.kept_bytes);
        if let Err(error) = tokio::io::copy(&mut from, &mut to).await {
            // A bucket keeps, and bills for, the parts of an unfinished upload.
            let _ = to.abort().await;
            return Err(error.into());
        }
        to.shutdown().await?;
        self.sync(&data).await?;
        self.objects.put(&description, serde_json::to_vec_pretty(snapshot)?.into()).await?;
        Ok(self.sync(&description).await?)
    }

    /// Flushes a file and its two parent directories to disk, which `object_store` does not do.
    async fn sync(&self, path: &Path) -> std::io::Result<()> {
        if store::is_bucket(&self.location) {
            return Ok(());
        }
        let file = LocalFileSystem::new_with_prefix(&self.location)?.path_to_filesystem(path)?;
        for path in file.ancestors().take(3) {
            tokio::fs::File::open(path).await?.sync_all().await?;
        }
        Ok(())
    }

    /// Lists all snapshots, or those of one name.
    pub(super) async fn list(&self, name: Option<&PathId>) -> Result<Vec<(DataSnapshot, DataState)>, String> {
        if !store::is_bucket(&self.location) {
            // `object_store` lists a missing directory as empty, but its disk may have been unmounted.
            drop(tokio::fs::read_dir(&self.location).await.map_err(|it| self.failed("list", &it))?);
        }
        let prefix = name.map_or_else(|| self.prefix.clone(), |it| self.directory(it));
        let objects = self.objects.list(Some(&prefix)).map_ok(|it| (it.location, it.size));
        let sizes: BTreeMap<Path, u64> = objects.try_collect().await.map_err(|it| self.failed("list", &it))?;
        let mut reads = Vec::new();
        for (name, taken) in sizes.keys().filter_map(|it| self.described_by(it)) {
            let size = sizes.get(&self.path(&name, taken, DATA)).copied().unwrap_or_default();
            reads.push(self.inspect(name, taken, size));
        }
        let all: Vec<_> = futures::stream::iter(reads).buffered(CONCURRENT_READS).collect().await;
        Ok(all.into_iter().flatten().collect())
    }

    /// Returns a snapshot and its state, given the size of its data in the store.
    async fn inspect(&self, name: PathId, taken: Timestamp, size: u64) -> Option<(DataSnapshot, DataState)> {
        let id = SnapshotName { name: name.clone(), taken: Some(taken) };
        let path = self.path(&name, taken, DESCRIPTION);
        let bytes = async { self.objects.get(&path).await?.bytes().await };
        let problem = match bytes.await.map(|it| serde_json::from_slice::<DataSnapshot>(&it)) {
            Ok(Ok(snapshot)) if snapshot.id() == id => {
                let state = defect(&snapshot, size).map_or(DataState::Kept, DataState::Broken);
                return Some((snapshot, state));
            }
            Ok(Ok(other)) => format!("the description of {id} belongs to {}", other.id()),
            Ok(Err(error)) => format!("the description of {id} is damaged: {error}"),
            Err(error) => self.failed(&format!("read the description of {id} from"), &error),
        };
        // The app is unknown without the description. By default a snapshot is named after it.
        let app = AppId::parse(name.as_str()).ok()?;
        let origin = SnapshotOrigin::default();
        let snapshot = DataSnapshot { name, taken, app, volumes: Vec::new(), bytes: 0, kept_bytes: size, origin };
        Some((snapshot, DataState::Broken(problem)))
    }

    /// Returns the snapshot with this name and time, or the newest with this name. Never falls back to an older one.
    pub(super) async fn find(&self, name: &SnapshotName) -> Result<DataSnapshot, String> {
        let all = self.list(Some(&name.name)).await?;
        let matching = all.into_iter().filter(|it| name.taken.is_none_or(|taken| taken == it.0.taken));
        match matching.max_by_key(|it| it.0.taken) {
            Some((_, DataState::Broken(problem))) => Err(problem),
            Some((snapshot, _)) => Ok(snapshot),
            None => Err(format!("there is no such snapshot in {}; see `ekiden data list`", self.location)),
        }
    }

    /// Opens the data of a snapshot for a thread that may block.
    pub(super) async fn read(&self, snapshot: &DataSnapshot) -> Result<Box<dyn Read + Send>, String> {
        let path = self.path(&snapshot.name, snapshot.taken, DATA);
        let found = self.objects.get(&path).await.map_err(|it| self.failed("read from", &it))?;
        if let Some(problem) = defect(snapshot, found.meta.size) {
            return Err(problem);
        }
        Ok(match found.payload {
            GetResultPayload::File(file, _) => Box::new(file),
            GetResultPayload::Stream(body) => {
                let stream = download::resuming(Arc::clone(&self.objects), path, found.meta.size, body);
                Box::new(SyncIoBridge::new(StreamReader::new(stream)))
            }
        })
    }

    /// Removes a snapshot, its description first.
    pub(super) async fn remove(&self, name: &PathId, taken: Timestamp) -> Result<(), String> {
        for extension in [DESCRIPTION, DATA] {
            match self.objects.delete(&self.path(name, taken, extension)).await {
                Ok(()) | Err(object_store::Error::NotFound { .. }) => {}
                Err(error) => return Err(self.failed("delete from", &error)),
            }
        }
        Ok(())
    }
}

/// Returns why a snapshot whose data now has this size cannot be restored.
fn defect(snapshot: &DataSnapshot, size: u64) -> Option<String> {
    let (id, kept) = (snapshot.id(), snapshot.kept_bytes);
    if size != kept {
        return Some(format!("{id} is truncated: it has {size} of {kept} bytes"));
    }
    // Earlier releases stored empty dumps.
    (snapshot.volumes.is_empty() && snapshot.bytes == 0).then(|| format!("{id} is an empty dump"))
}
