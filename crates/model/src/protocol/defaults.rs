//! The cluster settings in transit to an agent, and the agent's report on its snapshot stores.

use super::secrets::plaintext;
use crate::{Ciphertext, NodeDefaults, Plaintext, StoreLocation, StoreSetting};
use serde::{Deserialize, Serialize};

/// [`NodeDefaults`] with their secrets decrypted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeliveredDefaults {
    pub exec: bool,
    pub store: Option<DeliveredStore>,
    pub earlier_stores: Vec<DeliveredStore>,
    pub forgotten_stores: Vec<String>,
    pub keys: Vec<DeliveredSecret>,
    /// The ID of the key that encrypts dumps, archives and WAL in `store`, if they are encrypted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data_key: Option<String>,
    /// Whether `earlier_stores` must not be changed.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub is_read_only: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeliveredStore {
    pub location: StoreLocation,
    pub secret_access_key: DeliveredSecret,
}

/// A secret, or `None` if it is unset or the server cannot decrypt it yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeliveredSecret(#[serde(with = "plaintext::one")] pub Option<Plaintext>);

/// The result of a check of a node's snapshot stores.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreReport {
    /// The store for new snapshots.
    pub url: String,
    /// Whether the node's own configuration names that store.
    pub is_override: bool,
    /// The ID of the key for new snapshots, if the node has one.
    pub key_id: Option<String>,
    /// Why the node cannot write to the store.
    pub write_error: Option<String>,
    /// The earlier stores that cannot be listed, and why.
    pub read_errors: Vec<String>,
    /// The URLs of stores that the node has used, but that it no longer reads and no user has given up.
    pub unlisted: Vec<String>,
    /// What the store lacks, although it passed the check.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub limitations: Vec<String>,
}

impl DeliveredDefaults {
    pub fn new(defaults: &NodeDefaults, decrypt: impl Fn(&Ciphertext) -> Option<Plaintext>) -> Self {
        let store = |store: &StoreSetting| DeliveredStore {
            location: store.location.clone(),
            secret_access_key: DeliveredSecret(store.secret_access_key.as_ref().and_then(&decrypt)),
        };
        Self {
            exec: defaults.exec,
            store: defaults.store.as_ref().map(store),
            earlier_stores: defaults.earlier_stores.iter().map(store).collect(),
            forgotten_stores: defaults.forgotten_stores.clone(),
            keys: defaults.keys.iter().map(|key| DeliveredSecret(decrypt(&key.sealed))).collect(),
            data_key: defaults.recovery.as_ref().map(|recovery| recovery.data_key.clone()),
            is_read_only: defaults.is_drill,
        }
    }

    /// Returns the settings for agents. In a drill, they write their backups to their own disks.
    #[must_use]
    pub fn for_agents(mut self) -> Self {
        if self.is_read_only {
            self.earlier_stores.splice(..0, self.store.take());
        }
        self
    }

    /// Returns whether every secret is present.
    pub fn is_complete(&self) -> bool {
        let mut stores = self.store.iter().chain(&self.earlier_stores);
        stores.all(|store| store.location.access_key_id.is_none() || store.secret_access_key.0.is_some())
            && self.keys.iter().all(|key| key.0.is_some())
    }
}
