//! Synchronizes the keys that every server holds outside the Raft log: the CA key and the secret encryption keys.
//!
//! Servers request each other's keys periodically, and immediately after a change. A server can tell from the caller's
//! certificate whether the caller has newer keys.

use crate::vault::Vault;
use identity::registry::{CertRequest, CertResponse, Grant};
use identity::rotation::{self, RotationStatus};
use identity::{Error, Identity};
use link::{Error as LinkError, Greeting, Link};
use prometheus::{IntGauge, Registry};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tokio::time::{Instant, interval, sleep, timeout};

/// How often the local key files and certificate are checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Sync interval when nothing has changed. Well below the delay before a new key is used to encrypt secrets.
const SYNC_INTERVAL: Duration = Duration::from_mins(10);

/// Timeout for a key request. The next round retries it.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Minimum delay between rounds.
const MIN_SYNC_DELAY: Duration = Duration::from_secs(1);

/// Keeps this server's keys in sync with the other servers.
pub(crate) struct KeySync {
    pub(crate) own: Identity,
    pub(crate) vault: Arc<Vault>,
    pub(crate) metrics: Metrics,
}

/// Metrics for this server's certificate.
pub(crate) struct Metrics {
    expiry: IntGauge,
    authorities: IntGauge,
}

impl Metrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        let gauge = |name: &str, help: &str| {
            let it = IntGauge::new(name, help).expect("the name is valid");
            registry.register(Box::new(it.clone())).expect("registered once");
            it
        };
        Self {
            expiry: gauge(
                "ekiden_link_certificate_until_seconds",
                "Expiry time of the server's cluster RPC certificate, in seconds since the Unix epoch.",
            ),
            authorities: gauge(
                "ekiden_link_authorities",
                "Number of CAs that the server trusts. More than one during a CA rotation.",
            ),
        }
    }

    fn measure(&self, own: &Identity) {
        self.expiry.set(own.validity().to);
        self.authorities.set(own.trusted_cas().len() as i64);
    }
}

impl KeySync {
    /// Runs until the server stops. `members` returns the server addresses by ID, or an empty map while they are
    /// unknown.
    pub(crate) async fn run(self, members: impl Fn() -> BTreeMap<u64, String> + Send) {
        let mut look = interval(CHECK_INTERVAL);
        let mut asked: Option<Instant> = None;
        let mut failure = None;
        loop {
            self.metrics.measure(&self.own);
            let called = tokio::select! {
                _ = look.tick() => false,
                () = self.vault.missing().notified() => true,
            };
            let mut followed = self.apply_keys(None).await;
            let is_due = |it: &RotationStatus| it.keys_changed || it.retirement_due;
            let is_due =
                called || followed.as_ref().is_ok_and(is_due) || asked.is_none_or(|it| it.elapsed() > SYNC_INTERVAL);
            let members = members();
            if is_due && !members.is_empty() {
                let reported = self.fetch_all(members).await;
                asked = Some(Instant::now());
                followed = self.apply_keys(Some(reported)).await;
                sleep(MIN_SYNC_DELAY).await;
            }
            let words = match followed {
                Ok(it) if it.retirement_due => Some(
                    "the old CA is still trusted past its deadline because some servers do not have the new one; run \
                     `ekiden server ca` to list them"
                        .to_owned(),
                ),
                Ok(_) => None,
                Err(error) => Some(error.to_string()),
            };
            if let Some(error) = words.as_ref().filter(|_| words != failure) {
                tracing::error!(error, valid = %self.own.validity(), "cannot update this server's keys and certificate");
            }
            failure = words;
        }
    }

    /// Applies the keys received from other servers and any changes on disk.
    async fn apply_keys(&self, reported: Option<BTreeMap<u64, Option<Grant>>>) -> Result<RotationStatus, Error> {
        let (own, vault) = (self.own.clone(), Arc::clone(&self.vault));
        let before = (own.trusted_cas(), own.validity());
        let follow = move || {
            let grants = || reported.iter().flat_map(BTreeMap::values).flatten();
            let secrets: Vec<String> = grants().filter_map(|it| it.keys.clone()).collect();
            let learnt = vault.merge_keys(&secrets);
            let authority = |it: Option<Grant>| it.and_then(|it| it.authority);
            let reported = reported.map(|it| it.into_iter().map(|(id, it)| (id, authority(it))).collect());
            let followed = rotation::advance(&own, reported.as_ref(), SystemTime::now());
            learnt.and(followed)
        };
        let outlook = tokio::task::spawn_blocking(follow).await.unwrap_or_else(|_| Ok(RotationStatus::default()))?;
        let now = (self.own.trusted_cas(), self.own.validity());
        if now != before {
            tracing::info!(authorities = ?now.0, valid = %now.1, "this server has a new certificate");
        }
        Ok(outlook)
    }

    /// Requests the keys of every other server.
    async fn fetch_all(&self, members: BTreeMap<u64, String>) -> BTreeMap<u64, Option<Grant>> {
        let mut reported = BTreeMap::new();
        for (member, address) in
            members.into_iter().filter(|it| self.own.subject().role != identity::Role::Member(it.0))
        {
            let response = timeout(REQUEST_TIMEOUT, self.fetch(member, &address)).await;
            reported.insert(member, response.ok().and_then(|it| it.ok()?.ok()));
        }
        reported
    }

    async fn fetch(&self, member: u64, address: &str) -> Result<CertResponse, LinkError> {
        let mut link = Link::new(self.own.connect(address, Some(member)).await?);
        link.send(&Greeting::<(), _>::Certify(CertRequest::for_keys())).await?;
        link.receive().await
    }
}
