//! Decides which snapshot stores a node uses, from its own configuration and the cluster settings.

use super::encryption::Encryption;
use model::StoreLocation;
use model::protocol::{DeliveredDefaults, DeliveredSecret, DeliveredStore};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A store as this node uses it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PlannedStore {
    pub(super) config: store::Config,
    /// It comes from the cluster settings. Its directory is never created, since a missing one is not mounted.
    pub(super) is_shared: bool,
    /// The cluster has credentials for it, which this process has not received.
    pub(super) lacks_credentials: bool,
    pub(super) is_read_only: bool,
    pub(super) encryption: Encryption,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct StorePlan {
    /// Gets new snapshots and WAL.
    pub(super) current: PlannedStore,
    /// Whether the node's own configuration names `current`.
    pub(super) is_override: bool,
    /// The stores that are only read and cleaned up, newest first.
    pub(super) earlier: Vec<PlannedStore>,
}

/// What the agent saves of the settings, so that it uses the same stores when it starts without a server. It has no
/// credentials and no keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct KnownStores {
    store: Option<StoreLocation>,
    earlier_stores: Vec<StoreLocation>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    data_key: Option<String>,
    #[serde(default, skip_serializing_if = "model::is_default")]
    is_read_only: bool,
    /// The URLs of the stores that have been this node's current one, unless a user has given them up.
    pub(super) used: BTreeSet<String>,
}

/// The node's own `[data]` section.
pub(super) struct OwnStore<'a> {
    pub(super) config: &'a store::Config,
    /// The store in the agent's data directory.
    pub(super) default_url: &'a str,
    pub(super) has_default_directory: bool,
}

impl StorePlan {
    pub(super) fn new(own: &OwnStore<'_>, defaults: &DeliveredDefaults, used: &BTreeSet<String>) -> Self {
        let encryption = Encryption::of(defaults);
        let configured = PlannedStore {
            config: own.config.clone(),
            is_shared: false,
            lacks_credentials: false,
            is_read_only: false,
            encryption: encryption.only_for_reading(),
        };
        let is_override = own.config.store != own.default_url;
        let mut earlier: Vec<&DeliveredStore> = defaults.earlier_stores.iter().collect();
        if is_override {
            // The cluster's stores may be out of this node's reach, so it reads only those that it has written to.
            earlier.splice(..0, &defaults.store);
            earlier.retain(|store| used.contains(&store.location.url) && store.location.url != own.config.store);
        }
        let plan_earlier = |store| PlannedStore {
            is_read_only: defaults.is_read_only,
            encryption: encryption.only_for_reading(),
            ..PlannedStore::earlier(store, own.config)
        };
        let mut earlier: Vec<_> = earlier.into_iter().map(plan_earlier).collect();
        let Some(shared) = defaults.store.as_ref().filter(|_| !is_override) else {
            return Self { current: configured, is_override, earlier };
        };
        earlier.extend(own.has_default_directory.then_some(configured));
        Self { current: PlannedStore { encryption, ..PlannedStore::current(shared, own.config) }, is_override, earlier }
    }
}

impl PlannedStore {
    /// The node's own endpoint, region and credentials override the cluster's.
    pub(super) fn current(store: &DeliveredStore, own: &store::Config) -> Self {
        let mut planned = Self::earlier(store, own);
        planned.config.endpoint = own.endpoint.clone().or(planned.config.endpoint);
        planned.config.region = own.region.clone().or(planned.config.region);
        planned.config.key = own.key.clone().or(planned.config.key);
        planned
    }

    /// The node's own values are meant for the current store, so here they only fill gaps.
    fn earlier(store: &DeliveredStore, own: &store::Config) -> Self {
        let mut config = store::Config::of(store);
        config.key = config.key.or_else(|| own.key.clone());
        let lacks_credentials = store.location.access_key_id.is_some() && config.key.is_none();
        Self { config, is_shared: true, lacks_credentials, is_read_only: false, encryption: Encryption::default() }
    }
}

impl KnownStores {
    /// Returns the saved settings as if a server had sent them without their secrets.
    pub(super) fn defaults(&self) -> DeliveredDefaults {
        let store = |location: &StoreLocation| DeliveredStore {
            location: location.clone(),
            secret_access_key: DeliveredSecret(None),
        };
        DeliveredDefaults {
            store: self.store.as_ref().map(store),
            earlier_stores: self.earlier_stores.iter().map(store).collect(),
            data_key: self.data_key.clone(),
            is_read_only: self.is_read_only,
            ..DeliveredDefaults::default()
        }
    }

    pub(super) fn updated(&self, defaults: &DeliveredDefaults, plan: &StorePlan) -> Self {
        let location = |store: &DeliveredStore| StoreLocation {
            // Only whether there are credentials is saved.
            access_key_id: store.location.access_key_id.as_ref().map(|_| String::new()),
            ..store.location.clone()
        };
        let mut used = self.used.clone();
        used.retain(|url| !defaults.forgotten_stores.contains(url));
        if plan.is_override || plan.current.is_shared {
            used.insert(plan.current.config.store.trim_end_matches('/').to_owned());
        }
        let earlier_stores = defaults.earlier_stores.iter().map(location).collect();
        let (data_key, is_read_only) = (defaults.data_key.clone(), defaults.is_read_only);
        Self { store: defaults.store.as_ref().map(location), earlier_stores, data_key, is_read_only, used }
    }

    /// Returns the stores that may hold snapshots of this node, but that it no longer reads.
    pub(super) fn unlisted(&self, plan: &StorePlan) -> Vec<String> {
        let read = plan.earlier.iter().chain([&plan.current]).map(|store| store.config.store.trim_end_matches('/'));
        let read: BTreeSet<&str> = read.collect();
        self.used.iter().filter(|url| !read.contains(url.as_str())).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Plaintext;

    const DEFAULT: &str = "/agent/snapshots";

    fn bucket(name: &str) -> DeliveredStore {
        let access_key_id = Some("the-id".to_owned());
        let location = StoreLocation { url: format!("s3://{name}"), endpoint: None, region: None, access_key_id };
        DeliveredStore { location, secret_access_key: DeliveredSecret(Some(Plaintext::new(*b"the-secret"))) }
    }

    fn defaults() -> DeliveredDefaults {
        DeliveredDefaults { store: Some(bucket("new")), earlier_stores: vec![bucket("old")], ..Default::default() }
    }

    fn plan(own_url: &str, defaults: &DeliveredDefaults, known: &KnownStores) -> StorePlan {
        let config = store::Args::default().check(own_url).unwrap();
        StorePlan::new(
            &OwnStore { config: &config, default_url: DEFAULT, has_default_directory: true },
            defaults,
            &known.used,
        )
    }

    fn urls(plan: &StorePlan) -> Vec<&str> {
        [&plan.current].into_iter().chain(&plan.earlier).map(|store| store.config.store.as_str()).collect()
    }

    #[test]
    fn a_node_keeps_reading_the_stores_that_it_had_before() {
        let (defaults, nothing) = (defaults(), KnownStores::default());
        assert_eq!(urls(&plan(DEFAULT, &DeliveredDefaults::default(), &nothing)), [DEFAULT]);
        let following = plan(DEFAULT, &defaults, &nothing);
        assert_eq!(urls(&following), ["s3://new", "s3://old", DEFAULT]);
        assert_eq!(urls(&plan("/own", &defaults, &nothing)), ["/own"]);
        assert_eq!(urls(&plan("/own", &defaults, &nothing.updated(&defaults, &following))), ["/own", "s3://new"]);
    }

    #[test]
    fn a_restart_without_servers_waits_for_credentials_instead_of_using_another_store() {
        let (defaults, nothing) = (defaults(), KnownStores::default());
        let known = nothing.updated(&defaults, &plan(DEFAULT, &defaults, &nothing));
        assert!(!serde_json::to_string(&known).unwrap().contains("the-"));
        let restarted = plan(DEFAULT, &known.defaults(), &known);
        assert_eq!((urls(&restarted)[0], restarted.current.lacks_credentials), ("s3://new", true));
    }

    #[test]
    fn a_store_that_a_cluster_restore_has_dropped_is_reported_until_a_user_forgets_it() {
        let (defaults, nothing) = (defaults(), KnownStores::default());
        let known = nothing.updated(&defaults, &plan(DEFAULT, &defaults, &nothing));
        for (forgotten_stores, unlisted) in [(vec![], vec!["s3://new"]), (vec!["s3://new".to_owned()], vec![])] {
            let restored = DeliveredDefaults { forgotten_stores, ..DeliveredDefaults::default() };
            let plan = plan(DEFAULT, &restored, &known);
            assert_eq!(known.updated(&restored, &plan).unlisted(&plan), unlisted);
        }
    }
}
