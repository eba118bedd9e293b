//! The cluster settings: what applies to every node whose own configuration does not override it.

use super::domain::{Domain, DomainChange};
use super::edge_dns::{EdgeDns, EdgeDnsChange};
use crate::gateway::{AuthMethod, IpRange, PreviewProtection};
use crate::notification::{ChannelError, NotificationChange, NotificationSettings};
use crate::{Ciphertext, NodeDescription, NodeId, PathId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// A key is named by a fast hash, so it must be too long to guess.
pub const SNAPSHOT_KEY_CHARACTERS_MIN: usize = 32;

/// What a snapshot records in place of a key file if its key is the cluster's.
pub const CLUSTER_KEY_SOURCE: &str = "the cluster settings";

/// Agents list every earlier store with each query.
const EARLIER_STORES_MAX: usize = 8;

/// The limit on keys, and on the names of forgotten stores. Agents get all of them in one message.
const ENTRIES_MAX: usize = 64;

/// The cluster settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeDefaults {
    /// Whether users may run commands in containers.
    pub exec: bool,
    /// The store for new snapshots and WAL. Without one, each node uses its own directory.
    pub store: Option<StoreSetting>,
    /// The stores that it has replaced, newest first. Nodes still list and restore what these hold.
    pub earlier_stores: Vec<StoreSetting>,
    /// The URLs of the stores that a user has given up, oldest first.
    pub forgotten_stores: Vec<String>,
    /// The keys of volume snapshots. The first encrypts new ones, and none is ever removed.
    pub keys: Vec<SnapshotKeySetting>,
    /// Set if the store also holds the cluster's state, keys and images, and everything in it is encrypted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery: Option<RecoverySetting>,
    /// The cluster is a copy that tests a restore, so it only reads the stores. No command changes this.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub is_drill: bool,
    /// Who may reach the routes of environments.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub previews: PreviewProtection,
    /// The domain of the web UI, the API and previews.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub domain: Option<Domain>,
    /// Only the servers use this; agents never receive it.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub edge_dns: EdgeDns,
    /// Only the servers use these; agents never receive them.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub notifications: NotificationSettings,
}

/// Identifies a snapshot store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreLocation {
    /// A directory, or `s3://bucket/prefix`.
    pub url: String,
    pub endpoint: Option<String>,
    pub region: Option<String>,
    /// Set if the cluster has credentials for the store.
    pub access_key_id: Option<String>,
}

/// A snapshot store and its encrypted credentials.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreSetting {
    pub location: StoreLocation,
    pub secret_access_key: Option<Ciphertext>,
}

/// An encrypted key of volume snapshots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotKeySetting {
    /// The name by which snapshots refer to it.
    pub id: String,
    pub sealed: Ciphertext,
}

/// The keys of a store from which the cluster can be rebuilt.
///
/// Nodes need the data key, so it must not open the cluster's state. Only the user has the recovery key, which opens the
/// state, and the state contains the data key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoverySetting {
    /// The public half of the recovery key.
    pub recipient: String,
    /// The ID of the snapshot key that encrypts dumps, archives, WAL and images.
    pub data_key: String,
    /// Whether a user has shown a copy of the recovery key.
    pub is_confirmed: bool,
}

/// A change of [`NodeDefaults`]. What it omits stays as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DefaultsChange {
    pub exec: Option<bool>,
    pub store: Option<StoreChange>,
    /// Keys to add. The first encrypts from now on.
    pub keys: Vec<SnapshotKeySetting>,
    /// The URL of a store that nodes must no longer read.
    pub forget_store: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery: Option<RecoverySetting>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preview_auth: Option<PreviewAuthChange>,
    /// The client addresses that may reach previews. An empty list admits all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preview_allow: Option<Vec<IpRange>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub domain: Option<DomainChange>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub edge_dns: Vec<EdgeDnsChange>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notifications: Vec<NotificationChange>,
}

/// How the visitors of previews authenticate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PreviewAuthChange {
    Require(AuthMethod),
    Remove,
}

/// Where new snapshots go.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StoreChange {
    Use(StoreSetting),
    UseNodeDirectories,
}

/// Why a [`DefaultsChange`] is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DefaultsError {
    #[error("a snapshot store needs a snapshot key, and the cluster has none yet")]
    NoKey,
    #[error("a recovery key needs a store; set one with `ekiden cluster settings set --store URL`")]
    NoStore,
    #[error("the agent on {0} is too old to encrypt backups; upgrade it, or remove the node")]
    OldAgent(NodeId),
    #[error("a restore drill cannot have a recovery key, because it never writes to the store")]
    Drill,
    #[error("{0} is the current snapshot store; set another one first")]
    StoreInUse(String),
    #[error(
        "the limit of {EARLIER_STORES_MAX} earlier snapshot stores is reached; give one up with `ekiden cluster \
         settings set --forget-store URL`"
    )]
    TooManyStores,
    #[error("the limit of {ENTRIES_MAX} snapshot keys is reached")]
    TooManyKeys,
    #[error("a domain opens the API to the edges' clients, so it needs tokens; run `ekiden auth token create` first")]
    DomainWithoutTokens,
    #[error("the edges' DNS records need names: set `--domain` or `--dns-names`, or use `--edge-dns none`")]
    NoDnsNames,
    #[error(
        "{host} would serve the web UI, but '{app}' has a route for it; change that route or choose another domain"
    )]
    ApiHostTaken { host: String, app: crate::AppId },
    #[error("the secret '{0}' protects previews; change that first with `ekiden cluster settings set --preview-auth`")]
    SecretUsed(PathId),
    #[error(transparent)]
    Channel(#[from] ChannelError),
}

impl NodeDefaults {
    /// Returns the path for which the settings' secrets are encrypted. No user can name it, because of its underscore.
    pub fn secret_path() -> PathId {
        PathId::root().child("_settings")
    }

    /// Returns whether users may run commands on a node.
    pub fn allow_exec_on(&self, node: &NodeDescription) -> bool {
        node.grants.allow_exec() || self.exec && node.follows_defaults() && !node.grants.forbid_exec()
    }

    /// Returns the settings for a restore drill, without those that would reach the original's users or services.
    #[must_use]
    pub fn for_drill(&self) -> Self {
        Self {
            is_drill: true,
            notifications: NotificationSettings::default(),
            edge_dns: EdgeDns::default(),
            ..self.clone()
        }
    }

    /// Returns the settings after a change. A replaced store or key stays, so that no snapshot becomes unreadable.
    pub fn changed(&self, change: DefaultsChange) -> Result<Self, DefaultsError> {
        let mut new = self.clone();
        new.exec = change.exec.unwrap_or(self.exec);
        match change.preview_auth {
            Some(PreviewAuthChange::Require(method)) => new.previews.auth = Some(method),
            Some(PreviewAuthChange::Remove) => new.previews.auth = None,
            None => {}
        }
        match change.domain {
            Some(DomainChange::Use(domain)) => new.domain = Some(domain),
            Some(DomainChange::Remove) => new.domain = None,
            None => {}
        }
        for change in change.edge_dns {
            new.edge_dns.apply(change);
        }
        if new.edge_dns.provider.is_some() && new.edge_dns.names.is_empty() && new.domain.is_none() {
            return Err(DefaultsError::NoDnsNames);
        }
        if let Some(allow) = change.preview_allow {
            new.previews.allow = allow;
        }
        for change in change.notifications {
            new.notifications.apply(change)?;
        }
        let mut ids = BTreeSet::new();
        new.keys = change.keys.into_iter().chain(new.keys).filter(|key| ids.insert(key.id.clone())).collect();
        if let Some(store) = change.store {
            new.earlier_stores.splice(..0, new.store.take());
            if let StoreChange::Use(store) = store {
                new.earlier_stores.retain(|earlier| !earlier.location.is_same_store(&store.location));
                new.forgotten_stores.retain(|url| *url != store.location.url);
                new.store = Some(store);
            }
        }
        if let Some(url) = change.forget_store {
            new.forget(url)?;
        }
        new.set_recovery(change.recovery)?;
        if new.store.is_some() && new.keys.is_empty() {
            return Err(DefaultsError::NoKey);
        }
        if new.earlier_stores.len() > EARLIER_STORES_MAX {
            return Err(DefaultsError::TooManyStores);
        }
        if new.keys.len() > ENTRIES_MAX {
            return Err(DefaultsError::TooManyKeys);
        }
        Ok(new)
    }

    fn set_recovery(&mut self, recovery: Option<RecoverySetting>) -> Result<(), DefaultsError> {
        match recovery {
            Some(_) if self.is_drill => return Err(DefaultsError::Drill),
            Some(_) if self.store.is_none() => return Err(DefaultsError::NoStore),
            Some(new) if self.keys.iter().all(|key| key.id != new.data_key) => return Err(DefaultsError::NoKey),
            Some(new) => self.recovery = Some(new),
            None if self.store.is_none() => self.recovery = None,
            None => {}
        }
        Ok(())
    }

    /// The store need not be an earlier one: a node may have used it on its own.
    fn forget(&mut self, url: String) -> Result<(), DefaultsError> {
        let is_named = |store: &StoreSetting| store.location.url == url;
        if self.store.as_ref().is_some_and(is_named) && !self.earlier_stores.iter().any(is_named) {
            return Err(DefaultsError::StoreInUse(url));
        }
        self.earlier_stores.retain(|store| !is_named(store));
        self.forgotten_stores.retain(|other| *other != url);
        self.forgotten_stores.push(url);
        let excess = self.forgotten_stores.len().saturating_sub(ENTRIES_MAX);
        self.forgotten_stores.drain(..excess);
        Ok(())
    }
}

impl StoreLocation {
    /// Returns whether both name the same objects, whatever their credentials.
    pub fn is_same_store(&self, other: &Self) -> bool {
        self.url == other.url && self.endpoint == other.endpoint
    }
}

impl fmt::Display for StoreLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.endpoint {
            Some(endpoint) => write!(f, "{} at {endpoint}", self.url),
            None => f.write_str(&self.url),
        }
    }
}

/// Returns the name of the snapshot key with this SHA-256 hash: the first eight digits.
pub fn snapshot_key_id(sha256: &[u8]) -> String {
    format!("{:08x}", sha256.iter().take(4).fold(0, |id, byte| id << 8 | u32::from(*byte)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(id: &str) -> SnapshotKeySetting {
        SnapshotKeySetting { id: id.to_owned(), sealed: Ciphertext::new(vec![1]) }
    }

    fn to(url: &str) -> DefaultsChange {
        let location = StoreLocation { url: url.to_owned(), endpoint: None, region: None, access_key_id: None };
        let store = Some(StoreChange::Use(StoreSetting { location, secret_access_key: None }));
        DefaultsChange { store, ..DefaultsChange::default() }
    }

    fn forget(url: &str) -> DefaultsChange {
        DefaultsChange { forget_store: Some(url.to_owned()), ..DefaultsChange::default() }
    }

    fn earlier(defaults: &NodeDefaults) -> Vec<&str> {
        defaults.earlier_stores.iter().map(|store| store.location.url.as_str()).collect()
    }

    #[test]
    fn keeps_every_replaced_store_and_key_until_a_user_forgets_the_store() {
        let mut defaults = NodeDefaults::default();
        assert_eq!(defaults.changed(to("/a")), Err(DefaultsError::NoKey));
        for (url, id) in [("/a", "1"), ("/b", "2"), ("/c", "3"), ("/a", "1"), ("/a", "1")] {
            defaults = defaults.changed(DefaultsChange { keys: vec![key(id)], ..to(url) }).unwrap();
        }
        assert_eq!(earlier(&defaults), ["/c", "/b"]);
        assert_eq!(defaults.keys, ["1", "3", "2"].map(key));
        assert_eq!(defaults.changed(forget("/a")), Err(DefaultsError::StoreInUse("/a".to_owned())));

        let unset = DefaultsChange { store: Some(StoreChange::UseNodeDirectories), ..forget("/b") };
        let defaults = defaults.changed(unset).unwrap();
        assert_eq!((&defaults.store, earlier(&defaults)), (&None, vec!["/a", "/c"]));
        assert_eq!(defaults.forgotten_stores, ["/b"]);
        assert!(defaults.changed(to("/b")).unwrap().forgotten_stores.is_empty());
    }

    #[test]
    fn recovery_follows_the_store_and_ends_without_one() {
        let recovery = RecoverySetting { recipient: "age1".to_owned(), data_key: "1".to_owned(), is_confirmed: false };
        let enable = |change| DefaultsChange { recovery: Some(recovery.clone()), ..change };
        let defaults = NodeDefaults { keys: vec![key("2")], ..NodeDefaults::default() };
        assert_eq!(defaults.changed(enable(DefaultsChange::default())), Err(DefaultsError::NoStore));
        assert_eq!(defaults.changed(enable(to("/a"))), Err(DefaultsError::NoKey));

        let defaults = defaults.changed(DefaultsChange { keys: vec![key("1")], ..enable(to("/a")) }).unwrap();
        assert_eq!(defaults.changed(to("/b")).unwrap().recovery.as_ref(), Some(&recovery));
        let unset = DefaultsChange { store: Some(StoreChange::UseNodeDirectories), ..DefaultsChange::default() };
        assert_eq!(defaults.changed(unset).unwrap().recovery, None);
        assert_eq!(NodeDefaults { is_drill: true, ..defaults }.changed(enable(to("/a"))), Err(DefaultsError::Drill));
    }

    #[test]
    fn a_drill_has_no_setting_that_reaches_outside() {
        let mut defaults = NodeDefaults::default();
        defaults.notifications.heartbeat = Some(Ciphertext::new(vec![1]));
        defaults.edge_dns.provider = Some(crate::EdgeDnsProvider::Hook);
        assert_eq!(defaults.for_drill(), NodeDefaults { is_drill: true, ..NodeDefaults::default() });
    }

    #[test]
    fn rejects_a_change_instead_of_dropping_the_oldest_store() {
        let mut defaults = NodeDefaults { keys: vec![key("1")], ..NodeDefaults::default() };
        for number in 0..=EARLIER_STORES_MAX {
            defaults = defaults.changed(to(&format!("/{number}"))).unwrap();
        }
        assert_eq!(defaults.changed(to("/new")), Err(DefaultsError::TooManyStores));
    }

    #[test]
    fn no_secret_can_have_the_path_of_the_settings() {
        assert!(PathId::parse(NodeDefaults::secret_path().as_str()).is_err());
    }
}
