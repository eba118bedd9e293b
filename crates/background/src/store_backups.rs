//! Copies the cluster's state, keys and uploaded images to its store, from which `ekiden cluster restore` rebuilds it.
//!
//! Only the leader writes, and only if the cluster settings have a recovery key. Agents back up the apps' data.

mod destination;
mod images;
mod state;

pub use destination::{CopyError, StoreTester, generate_data_key, parse_recipient};
pub use images::StoreImageTask;
pub use state::{ServerFiles, StoreStateTask};

use cluster::{State, Timestamp};
use destination::Settings;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use wire::{time, v3};

/// What the tasks have found out in this leader's term. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct StoreBackups {
    state: Shared<StateProgress>,
    images: Shared<ImageProgress>,
}

#[derive(Clone, Debug, Default)]
struct StateProgress {
    stored: Option<Timestamp>,
    error: Option<String>,
}

#[derive(Clone, Debug, Default)]
struct ImageProgress {
    n_pending: u32,
    missing: Vec<String>,
    error: Option<String>,
}

/// A task's progress, which holds only for the settings with which it was made.
#[derive(Clone, Debug, Default)]
struct Shared<T>(Arc<Mutex<Option<(Settings, T)>>>);

impl StoreBackups {
    /// Returns `None` unless the cluster has a recovery key.
    pub fn status(&self, state: &State) -> Option<v3::RecoverySettings> {
        let recovery = state.node_defaults().recovery.as_ref()?;
        let settings = Settings::of(state.node_defaults())?;
        let (backup, images) = (self.state.get(&settings), self.images.get(&settings));
        let key_hash = control::truncated_sha256(recovery.recipient.as_bytes());
        Some(v3::RecoverySettings {
            key_id: model::snapshot_key_id(&key_hash.0.to_be_bytes()),
            key_confirmed: recovery.is_confirmed,
            last_backup: backup.stored.map(time::print),
            backup_error: backup.error,
            pending_images: images.n_pending,
            missing_images: images.missing,
            image_error: images.error,
        })
    }
}

impl<T: Clone + Default> Shared<T> {
    fn get(&self, settings: &Settings) -> T {
        self.lock().as_ref().filter(|(own, _)| own == settings).map(|(_, value)| value.clone()).unwrap_or_default()
    }

    fn set(&self, settings: &Settings, value: T) {
        *self.lock() = Some((settings.clone(), value));
    }

    fn clear(&self) {
        *self.lock() = None;
    }

    fn lock(&self) -> MutexGuard<'_, Option<(Settings, T)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
