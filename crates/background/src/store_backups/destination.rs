//! Opens the cluster's store with its credentials and keys.

use cluster::ClusterId;
use control::ControlPlane;
use model::{NodeDefaults, Plaintext, SnapshotKeySetting, StoreSetting};
use std::io;
use std::sync::Arc;
use store::cluster_store::{ClusterStore, StoreError};
use store::encryption::{Key, Recipient};

/// The cluster settings that decide where backups go, and who can read them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Settings {
    store: StoreSetting,
    recipient: String,
    keys: Vec<SnapshotKeySetting>,
}

pub(super) struct Destination {
    pub(super) store: ClusterStore,
    /// The public half of the recovery key.
    pub(super) recipient: Recipient,
    pub(super) data_key: Key,
    pub(super) snapshot_keys: Vec<Plaintext>,
}

/// Why something could not be copied to or from the store.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    #[error("the leader cannot decrypt the store's credentials or keys")]
    Keys,
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("{0}")]
    Agent(String),
    #[error("the store did not finish a request in time")]
    TimedOut,
}

/// Tries a store before the cluster settings are changed to it.
#[derive(Clone)]
pub struct StoreTester(Arc<dyn ControlPlane>);

impl Settings {
    pub(super) fn of(defaults: &NodeDefaults) -> Option<Self> {
        let (store, recipient) = (defaults.store.clone()?, defaults.recovery.as_ref()?.recipient.clone());
        Some(Self { store, recipient, keys: defaults.keys.clone() })
    }
}

impl Destination {
    pub(super) fn open(control: &dyn ControlPlane, defaults: &NodeDefaults) -> Result<Self, CopyError> {
        let opened = control.decrypt_settings(defaults);
        let decrypted = || {
            let (recovery, store) = (defaults.recovery.as_ref()?, opened.store.as_ref()?);
            let position = defaults.keys.iter().position(|key| key.id == recovery.data_key)?;
            let data_key = Key::parse(opened.keys[position].0.as_ref()?.expose())?;
            let config = store::Config::of(store);
            let has_credentials = config.key.is_some() || store.location.access_key_id.is_none();
            has_credentials.then_some((config, recovery.recipient.parse().ok()?, data_key))
        };
        let (config, recipient, data_key) = decrypted().ok_or(CopyError::Keys)?;
        let snapshot_keys = opened.keys.into_iter().filter_map(|key| key.0).collect();
        Ok(Self { store: ClusterStore::open(&config)?, recipient, data_key, snapshot_keys })
    }
}

impl StoreTester {
    pub const fn new(control: Arc<dyn ControlPlane>) -> Self {
        Self(control)
    }

    /// Checks that this server can list the store of these settings and, unless in a drill, write to it.
    pub async fn test(&self, cluster: ClusterId, defaults: &NodeDefaults) -> Result<(), CopyError> {
        const CONTENT: &[u8] = b"Ekiden tests the store with this object. You can delete it.";
        let store = Destination::open(&*self.0, defaults)?.store;
        store.clusters().await?;
        if !defaults.is_drill {
            let path = format!("{cluster}/check");
            store.put(&path, CONTENT, CONTENT.len() as u64).await?;
            // A bucket may forbid deletes on purpose.
            let _ = store.delete(&path).await;
        }
        Ok(())
    }
}

impl std::fmt::Debug for StoreTester {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("StoreTester").finish_non_exhaustive()
    }
}

/// Returns a snapshot key that both restic and age can use.
pub fn generate_data_key() -> Plaintext {
    Key::generate().text()
}

/// Returns the usual spelling of a public key.
pub fn parse_recipient(text: &str) -> Result<String, &'static str> {
    text.parse().map(|recipient: Recipient| recipient.to_string())
}
