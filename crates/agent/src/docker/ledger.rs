//! The record of the images that this agent pulled. Only those are ever removed.

use agent_core::images::Pulled;
use model::Timestamp;
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

/// The file in the agent's data directory.
const FILE: &str = "images.json";

/// Pulled images by image id. Clones share the record.
#[derive(Clone)]
pub(super) struct Ledger(Arc<Inner>);

struct Inner {
    dir: PathBuf,
    images: Mutex<BTreeMap<String, Pulled>>,
    /// Held while the file is written.
    writing: Mutex<()>,
}

impl Ledger {
    /// Loads the record. If it is unreadable, the images in it are never removed.
    pub(super) fn load(dir: &Path) -> Self {
        let path = dir.join(FILE);
        let images = std::fs::read(&path).and_then(|it| Ok(serde_json::from_slice(&it)?)).unwrap_or_else(|error| {
            if error.kind() != ErrorKind::NotFound {
                tracing::warn!(path = %path.display(), %error, "cannot read the list of pulled images; keeping them all");
            }
            BTreeMap::new()
        });
        Self(Arc::new(Inner { dir: dir.to_owned(), images: Mutex::new(images), writing: Mutex::new(()) }))
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Pulled>> {
        self.0.images.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn all(&self) -> BTreeMap<String, Pulled> {
        self.lock().clone()
    }

    /// Records a pull of `name` that gave the image `id`. An image that was already on the node is not claimed.
    pub(super) fn record_pull(&self, id: &str, name: &str, is_new: bool) {
        self.update(|images| {
            if is_new || images.contains_key(id) {
                let pulled = images.entry(id.to_owned()).or_default();
                pulled.names.insert(name.to_owned());
                pulled.last_used = Timestamp::from(SystemTime::now());
            }
        });
    }

    /// Changes the record and saves it in the background.
    pub(super) fn update(&self, change: impl FnOnce(&mut BTreeMap<String, Pulled>)) {
        change(&mut self.lock());
        let ledger = self.clone();
        tokio::task::spawn_blocking(move || {
            let _writing = ledger.0.writing.lock().unwrap_or_else(PoisonError::into_inner);
            let bytes = serde_json::json!(ledger.all()).to_string();
            if let Err(error) = crate::state::write(&ledger.0.dir, FILE, bytes.as_bytes()) {
                tracing::warn!(%error, "cannot save the list of pulled images");
            }
        });
    }
}
