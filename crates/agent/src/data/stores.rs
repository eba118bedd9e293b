//! The snapshot stores of a node: the current one, and the earlier ones that it still reads.
//!
//! An operation uses one store from start to end, even if the cluster settings change meanwhile.

use super::Data;
use super::objects::Store;
use super::snapshots::{Listing, Selection};
use super::store_plan::{KnownStores, OwnStore, PlannedStore, StorePlan};
use crate::dirs::Dirs;
use futures::future::join_all;
use model::protocol::{DataResponse, DataState, DeliveredDefaults, DeliveredSecret, DeliveredStore, StoreReport};
use model::{DataSnapshot, SnapshotName, select_snapshot};
use std::path::Path;
use std::sync::{Arc, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;
use tokio::time::timeout;

/// How long an earlier store may take for its first response. Servers of earlier releases wait ten seconds in all.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(7);

/// A store that is opened on first use.
#[derive(Debug)]
pub(super) struct LazyStore {
    pub(super) planned: PlannedStore,
    opened: OnceLock<Store>,
}

/// The stores and keys in effect.
#[derive(Debug)]
pub(super) struct Stores {
    plan: StorePlan,
    known: KnownStores,
    /// The current store, and then the earlier ones.
    all: Vec<Arc<LazyStore>>,
    /// The cluster's snapshot keys.
    pub(super) keys: Vec<DeliveredSecret>,
}

/// What the stores returned for one request.
pub(super) struct Gathered<T> {
    /// The results, that of the current store first.
    pub(super) found: Vec<(Data, T)>,
    /// The errors of earlier stores.
    pub(super) errors: Vec<String>,
}

impl LazyStore {
    fn new(planned: PlannedStore) -> Arc<Self> {
        Arc::new(Self { planned, opened: OnceLock::new() })
    }

    /// A failed open is retried on the next call.
    fn open(&self) -> Result<&Store, String> {
        if let Some(store) = self.opened.get() {
            return Ok(store);
        }
        let url = &self.planned.config.store;
        if self.planned.lacks_credentials {
            return Err(format!(
                "the agent has not received the credentials of snapshot store {url}: it has reached no server since it \
                 started, or the servers cannot decrypt them"
            ));
        }
        if self.planned.is_shared && !store::is_bucket(url) && !Path::new(url).is_dir() {
            return Err(format!("snapshot store {url} is not a directory on this node; mount or create it"));
        }
        let mut store = Store { encryption: self.planned.encryption.clone(), ..Store::open(&self.planned.config)? };
        if self.planned.is_read_only {
            store.uploads = Arc::new(store::Uploader::read_only(self.planned.config.clone()));
        }
        Ok(self.opened.get_or_init(|| store))
    }
}

impl Stores {
    /// Returns the stores that the last agent process used.
    pub(super) fn load(own: &store::Config, dirs: &Dirs) -> Self {
        let saved = std::fs::read(dirs.known_stores_path()).ok();
        let known: KnownStores = saved.and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default();
        Self::new(own, dirs, &known.defaults(), &known)
    }

    fn new(config: &store::Config, dirs: &Dirs, defaults: &DeliveredDefaults, known: &KnownStores) -> Self {
        let default_url = dirs.default_store();
        let own =
            OwnStore { config, default_url: &default_url, has_default_directory: Path::new(&default_url).is_dir() };
        let plan = StorePlan::new(&own, defaults, &known.used);
        let all = [&plan.current].into_iter().chain(&plan.earlier).cloned().map(LazyStore::new).collect();
        Self { known: known.updated(defaults, &plan), plan, all, keys: defaults.keys.clone() }
    }

    pub(super) fn current(&self) -> Arc<LazyStore> {
        Arc::clone(&self.all[0])
    }
}

impl Data {
    /// Applies the cluster settings to all later operations.
    pub(crate) fn apply_defaults(&self, defaults: &DeliveredDefaults) {
        let mut stores = self.stores();
        let mut new = Stores::new(&self.inner.config, &self.inner.dirs, defaults, &stores.known);
        // The settings arrive with each new connection. An unchanged bucket keeps its cache of descriptions.
        for store in new.all.iter_mut().filter(|store| store::is_bucket(&store.planned.config.store)) {
            if let Some(open) = stores.all.iter().find(|open| open.planned == store.planned) {
                *store = Arc::clone(open);
            }
        }
        let has_moved = new.plan.current != stores.plan.current;
        *stores = new;
        let url = stores.plan.current.config.store.clone();
        drop(stores);
        if has_moved {
            tracing::info!(store = url, "using a snapshot store");
            // They start again within a second. The slots keep the WAL until then.
            self.stop_archivers();
        }
        let data = self.clone();
        tokio::task::spawn_blocking(move || data.save_known_stores());
    }

    fn save_known_stores(&self) {
        // Whoever writes last has read last.
        let _turn = self.inner.saving_stores.lock().unwrap_or_else(PoisonError::into_inner);
        let json = serde_json::to_vec_pretty(&self.stores().known).unwrap_or_default();
        let dirs = &self.inner.dirs;
        if std::fs::read(dirs.known_stores_path()).is_ok_and(|saved| saved == json) {
            return;
        }
        if let Err(error) = dirs.save_known_stores(&json) {
            tracing::warn!(%error, "cannot save the list of snapshot stores for the next start");
        }
    }

    pub(super) fn stores(&self) -> MutexGuard<'_, Stores> {
        self.inner.stores.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the store of this operation.
    pub(super) fn store(&self) -> Result<&Store, String> {
        self.store.open()
    }

    /// Returns a handle for operations on the current store.
    pub(super) fn in_current_store(&self) -> Self {
        self.with_store(self.stores().current())
    }

    /// Returns a handle for each store, that of the current one first.
    pub(super) fn in_each_store(&self) -> Vec<Self> {
        self.stores().all.iter().map(|store| self.with_store(Arc::clone(store))).collect()
    }

    fn with_store(&self, store: Arc<LazyStore>) -> Self {
        Self { inner: Arc::clone(&self.inner), store }
    }

    /// Sends a request to every store. Fails only if the current one does, so that a dead earlier store stops no backup.
    pub(super) async fn gather<T, F>(&self, request: impl Fn(Self) -> F) -> Result<Gathered<T>, String>
    where
        F: Future<Output = Result<T, String>>,
    {
        let stores = self.in_each_store();
        let earlier: Vec<_> = stores[1..].iter().map(|data| data.if_responding(request(data.clone()))).collect();
        let (current, earlier) = tokio::join!(request(stores[0].clone()), join_all(earlier));
        let mut gathered = Gathered { found: vec![(stores[0].clone(), current?)], errors: Vec::new() };
        for (data, result) in stores[1..].iter().zip(earlier) {
            match result {
                Ok(found) => gathered.found.push((data.clone(), found)),
                Err(error) => gathered.errors.push(data.earlier_store_failed(&error)),
            }
        }
        Ok(gathered)
    }

    pub(super) async fn list_stores(&self, selection: Selection<'_>) -> Result<Gathered<Listing>, String> {
        self.gather(|data| async move {
            let mut listing = data.store()?.select(selection).await?;
            data.mark_inaccessible(&mut listing.snapshots).await?;
            Ok(listing)
        })
        .await
    }

    /// Returns a handle for the store that has a snapshot or a moment, or else for the current one.
    pub(super) async fn in_store_of(&self, name: &SnapshotName) -> Result<Self, String> {
        let stores = self.in_each_store();
        if let [only] = &stores[..] {
            return Ok(only.clone());
        }
        // A restore must work while the current store is down, and has time to wait for a slow one.
        let listings: Vec<_> = stores
            .iter()
            .map(
                |data| async move { Ok::<_, String>(data.store()?.select(Selection::Snapshot(name)).await?.snapshots) },
            )
            .collect();
        let listings = join_all(listings).await;
        let mut failure = listings.iter().enumerate().find_map(|(index, listing)| {
            let error = listing.as_ref().err()?;
            Some(if index == 0 { error.clone() } else { stores[index].earlier_store_failed(error) })
        });
        if let (None, Some(failure)) = (name.taken, &failure) {
            // That store may have a newer snapshot of the name.
            return Err(failure.clone());
        }
        let listed = listings.iter().flatten().flatten().map(|(snapshot, state)| (snapshot, *state == DataState::Kept));
        let taken = select_snapshot(name, listed).map_err(|error| error.to_string())?.map(|snapshot| snapshot.taken);
        let holder = |must_be_intact: bool| {
            let is_selected = |(snapshot, state): &(DataSnapshot, DataState)| {
                Some(snapshot.taken) == taken && (!must_be_intact || *state == DataState::Kept)
            };
            listings.iter().position(|listing| listing.iter().flatten().any(is_selected))
        };
        if let Some(index) = holder(true).or_else(|| holder(false)) {
            return Ok(stores[index].clone());
        }
        for data in &stores {
            match data.has_moment(name).await {
                Ok(true) => return Ok(data.clone()),
                Ok(false) => {}
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        failure.map_or_else(|| Ok(stores[0].clone()), Err)
    }

    /// Checks the node's stores, or only whether it could use `candidate`.
    pub(super) async fn check_stores(&self, candidate: Option<&DeliveredStore>) -> DataResponse {
        let mut report = {
            let stores = self.stores();
            StoreReport {
                url: stores.plan.current.config.store.clone(),
                is_override: stores.plan.is_override,
                unlisted: stores.known.unlisted(&stores.plan),
                ..StoreReport::default()
            }
        };
        report.key_id = self.encryption_key_id().await;
        match candidate {
            Some(_) if report.is_override => {}
            Some(store) => {
                let data = self.with_store(LazyStore::new(PlannedStore::current(store, &self.inner.config)));
                match data.check_store().await {
                    Ok(limitation) => report.limitations.extend(limitation),
                    Err(error) => report.write_error = Some(error),
                }
            }
            None => {
                let stores = self.in_each_store();
                let reads: Vec<_> = stores[1..].iter().map(Self::read_error).collect();
                let (written, read) = tokio::join!(stores[0].check_store(), join_all(reads));
                report.limitations.extend(written.clone().ok().flatten());
                report.write_error = written.and(stores[0].require_cluster_key()).err();
                report.read_errors = read.into_iter().flatten().collect();
            }
        }
        DataResponse::Stores(Box::new(report))
    }

    async fn read_error(&self) -> Option<String> {
        let error = self.if_responding(async { Ok(()) }).await.err()?;
        Some(self.earlier_store_failed(&error))
    }

    /// Runs `request`, which may take long in a large store, unless the store seems to be gone.
    async fn if_responding<T>(&self, request: impl Future<Output = Result<T, String>>) -> Result<T, String> {
        let (url, seconds) = (&self.store.planned.config.store, RESPONSE_TIMEOUT.as_secs());
        let silence = |_| Err(format!("snapshot store {url} did not respond within {seconds} s"));
        timeout(RESPONSE_TIMEOUT, self.store()?.probe()).await.unwrap_or_else(silence)?;
        request.await
    }

    fn earlier_store_failed(&self, error: &str) -> String {
        if !self.store.planned.is_shared {
            return error.to_owned();
        }
        let url = &self.store.planned.config.store;
        format!(
            "{error}; if this earlier store is gone for good, run `ekiden cluster settings set --forget-store {url}`"
        )
    }
}
