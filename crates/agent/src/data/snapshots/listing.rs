//! Lists the snapshots in a store with few requests.
//!
//! A listing of some names reads only their directories. It reads a description once, for as long as the store lists the
//! same version of it, and checks each restic repository with two requests, however many snapshots that has.

use super::{DATA, DESCRIPTION, Key, LAYOUTS, VERIFICATION, defect};
use crate::data::objects::Store;
use crate::data::repository::Objects;
use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use model::protocol::DataState;
use model::{AppId, DataSnapshot, PathId, SnapshotName, SnapshotOrigin};
use object_store::ObjectMeta;
use object_store::path::Path;
use std::collections::{BTreeMap, BTreeSet};

/// At 150 ms per request, this many reads 10,000 descriptions in 24 seconds.
const CONCURRENT_READS: usize = 64;

/// The objects that a store has listed.
type Listed = BTreeMap<Path, ObjectMeta>;

/// The snapshots to list.
#[derive(Clone, Copy, Debug)]
pub(in crate::data) enum Selection<'a> {
    All,
    Names(&'a [PathId]),
    /// One snapshot, or all of its name if it has no time.
    Snapshot(&'a SnapshotName),
}

#[derive(Debug, Default)]
pub(in crate::data) struct Listing {
    pub(in crate::data) snapshots: Vec<(DataSnapshot, DataState)>,
    /// Why a description cannot be read. Its snapshot is listed as broken, but may be intact.
    pub(in crate::data) read_error: Option<String>,
}

impl Selection<'_> {
    fn includes(self, key: &Key) -> bool {
        match self {
            Self::All => true,
            Self::Names(names) => names.contains(&key.name),
            Self::Snapshot(name) => name.name == key.name && name.taken.is_none_or(|taken| taken == key.taken),
        }
    }
}

impl Store {
    /// Lists all snapshots, or those of one name.
    pub(in crate::data) async fn list(&self, name: Option<&PathId>) -> Result<Vec<(DataSnapshot, DataState)>, String> {
        let selection = name.map_or(Selection::All, |name| Selection::Names(std::slice::from_ref(name)));
        Ok(self.select(selection).await?.snapshots)
    }

    pub(in crate::data) async fn select(&self, selection: Selection<'_>) -> Result<Listing, String> {
        self.require_directory().await?;
        let listed = match selection {
            Selection::All => self.all_objects().await,
            Selection::Names(names) => self.objects_of(names).await,
            Selection::Snapshot(name) => self.objects_of(std::slice::from_ref(&name.name)).await,
        };
        let listed = listed.map_err(|error| self.failed("list", &error))?;
        let keys = listed.keys().filter_map(|path| self.described_by(path));
        let keys: Vec<Key> = keys.filter(|key| selection.includes(key)).collect();
        let mut reads = stream::iter(keys).map(|key| self.inspect(key, &listed)).buffer_unordered(CONCURRENT_READS);
        let mut listing = Listing::default();
        while let Some(read) = reads.try_next().await? {
            listing.snapshots.extend(read.snapshots);
            listing.read_error = listing.read_error.or(read.read_error);
            // Thousands of cached descriptions must not keep the agent's other tasks waiting.
            tokio::task::consume_budget().await;
        }
        listing.snapshots.sort_by_key(|(snapshot, _)| snapshot.taken);
        self.check_repositories(&mut listing.snapshots).await?;
        Ok(listing)
    }

    /// Checks with one request that the store can be listed.
    pub(in crate::data) async fn probe(&self) -> Result<(), String> {
        self.require_directory().await?;
        let listed = self.objects.list_with_delimiter(Some(&self.prefix.clone().join("_probe"))).await;
        listed.map(drop).map_err(|error| self.failed("list", &error))
    }

    /// `object_store` lists a missing directory as empty, but its disk may have been unmounted.
    async fn require_directory(&self) -> Result<(), String> {
        if store::is_bucket(&self.location) {
            return Ok(());
        }
        tokio::fs::read_dir(&self.location).await.map(drop).map_err(|error| self.failed("list", &error))
    }

    /// Leaves out the repositories and WAL archives, whose directories begin with an underscore.
    async fn all_objects(&self) -> object_store::Result<Listed> {
        let mut directories = self.objects.list_with_delimiter(Some(&self.prefix)).await?.common_prefixes;
        directories.retain(|directory| directory.filename().is_some_and(|name| !name.starts_with('_')));
        let lists: Vec<_> = directories.iter().map(|directory| self.objects.list(Some(directory))).collect();
        let objects = stream::iter(lists).flatten_unordered(CONCURRENT_READS);
        let listed: Listed = objects.map_ok(|object| (object.location.clone(), object)).try_collect().await?;
        self.cache.lock().retain(|path, _| listed.contains_key(path));
        Ok(listed)
    }

    /// Leaves out subdirectories, which belong to longer names.
    async fn objects_of(&self, names: &[PathId]) -> object_store::Result<Listed> {
        let directories: BTreeSet<Path> =
            names.iter().flat_map(|name| LAYOUTS.map(|layout| self.directory(name, layout))).collect();
        let lists = stream::iter(directories).map(|directory| async move {
            let objects = self.objects.list_with_delimiter(Some(&directory)).await?.objects;
            let listed: Listed = objects.into_iter().map(|object| (object.location.clone(), object)).collect();
            self.cache.forget_removed(&directory, &listed);
            Ok(listed)
        });
        lists.buffer_unordered(CONCURRENT_READS).try_concat().await
    }

    async fn get_listed(&self, object: &ObjectMeta) -> object_store::Result<Bytes> {
        if let Some((_, bytes)) = self.cache.lock().get(&object.location).filter(|(cached, _)| cached == object) {
            return Ok(bytes.clone());
        }
        let bytes = self.get(&object.location).await?;
        // A file's entry stays the same if it is rewritten within one timestamp tick.
        if store::is_bucket(&self.location) {
            // The response shares the connection's much larger buffer.
            self.cache.lock().insert(object.location.clone(), (object.clone(), Bytes::copy_from_slice(&bytes)));
        }
        Ok(bytes)
    }

    /// Lists one snapshot, without checking its repository.
    async fn inspect(&self, key: Key, listed: &Listed) -> Result<Listing, String> {
        let id = SnapshotName { name: key.name.clone(), taken: Some(key.taken) };
        let size = listed.get(&self.path(&key, DATA)).map_or(0, |object| object.size);
        let description = self.get_listed(&listed[&self.path(&key, DESCRIPTION)]).await;
        let mut read_error = None;
        let problem = match description.map(|json| serde_json::from_slice::<DataSnapshot>(&json)) {
            Ok(Ok(mut snapshot)) if snapshot.id() == id => {
                if let Some(result) = listed.get(&self.path(&key, VERIFICATION)) {
                    match self.get_listed(result).await {
                        // A damaged result only means that the snapshot is verified again.
                        Ok(bytes) => snapshot.verification = serde_json::from_slice(&bytes).ok(),
                        Err(object_store::Error::NotFound { .. }) => {}
                        // Without its result, retention could remove the last verified backup.
                        Err(error) => return Err(self.failed("read a verification result from", &error)),
                    }
                }
                let defect = if snapshot.restic().is_some() { None } else { defect(&snapshot, size) };
                let state = defect.map_or(DataState::Kept, DataState::Broken);
                return Ok(Listing { snapshots: vec![(snapshot, state)], read_error });
            }
            // It belongs to another store, whose prefix is inside this one.
            Ok(Ok(other)) if other.name != key.name && key.name.as_str().ends_with(other.name.as_str()) => {
                return Ok(Listing::default());
            }
            Ok(Ok(other)) => format!("the description of {id} belongs to {}", other.id()),
            Ok(Err(error)) => format!("the description of {id} is damaged: {error}"),
            Err(error) => {
                let problem = self.failed(&format!("read the description of {id} from"), &error);
                match error {
                    object_store::Error::NotFound { .. } => {}
                    // The bucket is failing, and each further description would wait for its own retries.
                    object_store::Error::Generic { .. } if store::is_bucket(&self.location) => return Err(problem),
                    _ => read_error = Some(problem.clone()),
                }
                problem
            }
        };
        // The app is unknown without the description. By default a snapshot is named after it.
        let Ok(app) = AppId::parse(key.name.as_str()) else { return Ok(Listing { snapshots: Vec::new(), read_error }) };
        let snapshot = DataSnapshot {
            app,
            name: key.name,
            taken: key.taken,
            volumes: Vec::new(),
            bytes: 0,
            kept_bytes: size,
            origin: SnapshotOrigin::default(),
            verification: None,
            verification_attempt: None,
            format: model::SnapshotFormat::default(),
        };
        Ok(Listing { snapshots: vec![(snapshot, DataState::Broken(problem))], read_error })
    }

    /// Marks the incremental snapshots that cannot be restored, as far as that shows without reading their data.
    async fn check_repositories(&self, snapshots: &mut [(DataSnapshot, DataState)]) -> Result<(), String> {
        let names: BTreeSet<String> =
            snapshots.iter().filter_map(|(snapshot, _)| Some(snapshot.restic()?.repository.clone())).collect();
        let repositories: Vec<_> = names.iter().filter_map(|name| self.repository(name).ok()).collect();
        let lists = stream::iter(repositories).map(|repository| async move {
            let (exists, ids) = tokio::try_join!(repository.exists(), repository.list("snapshots"))?;
            Ok::<_, String>((repository.name, if exists { ids } else { Objects::new() }))
        });
        let present: BTreeMap<String, Objects> = lists.buffer_unordered(CONCURRENT_READS / 2).try_collect().await?;
        for (snapshot, state) in snapshots {
            let Some(stored) = snapshot.restic() else { continue };
            if present.get(&stored.repository).is_none_or(|ids| !ids.contains_key(&stored.id)) {
                *state = DataState::Broken(match self.repository(&stored.repository) {
                    Ok(repository) => format!("the data of {} is missing from {}", snapshot.id(), repository.path()),
                    Err(problem) => format!("the description of {} is damaged: {problem}", snapshot.id()),
                });
            }
        }
        Ok(())
    }
}
